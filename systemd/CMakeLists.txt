# SPDX-License-Identifier: GPL-2.0-or-later
# lvs_compressed(FILE): FILE.gz in the build, as Debian wants its documentation. The time is not in it.
function(lvs_compressed file)
    get_filename_component(name ${file} NAME)
    add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz
        COMMAND gzip -9nc ${file} > ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz DEPENDS ${file})
    add_custom_target(compressed_${name} ALL DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz)
    add_dependencies(lvsd-all compressed_${name}) # an installation wants it
endfunction()

# lvs_manual(FILE [COMPONENT]): a page of the manual; its section is the file's ending.
function(lvs_manual file)
    lvs_compressed(${file})
    get_filename_component(name ${file} NAME)
    string(REGEX REPLACE ".*[.]" "" section ${name})
    set(component lvsd)
    if(ARGC GREATER 1)
        set(component ${ARGV1} EXCLUDE_FROM_ALL)
    endif()
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz DESTINATION ${LVSD_SHARE}/man/man${section}
        COMPONENT ${component})
endfunction()

configure_file(lvsd.service lvsd.service @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/lvsd.service DESTINATION ${LVSD_SYSTEM_LIB}/systemd/system)
cmake_path(APPEND CMAKE_INSTALL_PREFIX ${LVSD_LIBEXECDIR} lvsd-runner OUTPUT_VARIABLE LVSD_RUNNER)
configure_file(lvsd-scripts@.service lvsd-scripts@.service @ONLY)
install(FILES lvsd-scripts.socket ${CMAKE_CURRENT_BINARY_DIR}/lvsd-scripts@.service
    DESTINATION ${LVSD_SYSTEM_LIB}/systemd/system)
install(FILES lvsd.sysusers DESTINATION ${LVSD_USR_LIB}/sysusers.d RENAME lvsd.conf)
install(FILES lvsd.tmpfiles DESTINATION ${LVSD_USR_LIB}/tmpfiles.d RENAME lvsd.conf)
install(FILES lvsd.modules DESTINATION ${LVSD_USR_LIB}/modules-load.d RENAME lvsd.conf)
install(FILES ${PROJECT_SOURCE_DIR}/etc/dbus-1/org.linuxvirtualserver.Lvsd1.conf
    DESTINATION ${LVSD_SHARE}/dbus-1/system.d)
install(FILES ${PROJECT_SOURCE_DIR}/etc/completion/lvsctl.bash
    DESTINATION ${LVSD_SHARE}/bash-completion/completions RENAME lvsctl)
install(FILES ${PROJECT_SOURCE_DIR}/etc/completion/_lvsctl DESTINATION ${LVSD_SHARE}/zsh/vendor-completions)
install(FILES ${PROJECT_SOURCE_DIR}/etc/completion/lvsctl.fish DESTINATION ${LVSD_SHARE}/fish/vendor_completions.d)
install(FILES lvsd.catalog DESTINATION ${LVSD_USR_LIB}/systemd/catalog)
install(FILES ${PROJECT_SOURCE_DIR}/etc/prometheus/lvsd.rules.yml ${PROJECT_SOURCE_DIR}/etc/grafana/lvsd.json
    DESTINATION ${LVSD_SHARE}/doc/lvsd)
install(CODE "set(LVSD_DOC ${LVSD_SHARE}/doc/lvsd)" SCRIPT install_pages.cmake)

# lvsd itself prints the manual and the schema of its configuration.
add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/lvsd.toml.5
    COMMAND lvsd --print-manual > ${CMAKE_CURRENT_BINARY_DIR}/lvsd.toml.5 DEPENDS lvsd)
add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/lvsd.schema.json
    COMMAND lvsd --print-schema > ${CMAKE_CURRENT_BINARY_DIR}/lvsd.schema.json DEPENDS lvsd)
add_custom_target(lvsd_schema ALL DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/lvsd.schema.json)
add_dependencies(lvsd-all lvsd_schema)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/lvsd.schema.json DESTINATION ${LVSD_SHARE}/lvsd)

# The D-Bus interfaces, for those who generate code from them; polkit's actions, and the rule for the group.
foreach(interface Manager VirtualRouter VirtualService RealServer Check)
    set(name org.linuxvirtualserver.Lvsd1.${interface})
    set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}.xml)
    add_custom_command(OUTPUT ${file} COMMAND lvsd --print-dbus-interface ${name} > ${file} DEPENDS lvsd)
    list(APPEND LVSD_INTERFACES ${file})
endforeach()
add_custom_target(lvsd_interfaces ALL DEPENDS ${LVSD_INTERFACES})
add_dependencies(lvsd-all lvsd_interfaces)
install(FILES ${LVSD_INTERFACES} DESTINATION ${LVSD_SHARE}/dbus-1/interfaces)
install(FILES ${PROJECT_SOURCE_DIR}/etc/polkit-1/org.linuxvirtualserver.lvsd.policy
    DESTINATION ${LVSD_SHARE}/polkit-1/actions)
install(FILES ${PROJECT_SOURCE_DIR}/etc/polkit-1/lvsd.rules DESTINATION ${LVSD_SHARE}/polkit-1/rules.d)

lvs_manual(${CMAKE_CURRENT_BINARY_DIR}/lvsd.toml.5)
lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsctl.1)
lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsd.8)
lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsd-import.1)
install(FILES ${PROJECT_SOURCE_DIR}/etc/lvsd.toml ${PROJECT_SOURCE_DIR}/etc/examples/pre-commit-config.yaml
    ${PROJECT_SOURCE_DIR}/etc/examples/announce-bird.conf ${PROJECT_SOURCE_DIR}/etc/examples/announce-frr.conf
    ${PROJECT_SOURCE_DIR}/etc/examples/announce-router.conf ${PROJECT_SOURCE_DIR}/etc/examples/announce-exabgp.conf
    DESTINATION ${LVSD_SHARE}/doc/lvsd/examples)
install(FILES lvsd.logrotate DESTINATION ${LVSD_SHARE}/doc/lvsd/examples)
install(PROGRAMS ${PROJECT_SOURCE_DIR}/etc/examples/pre-commit DESTINATION ${LVSD_SHARE}/doc/lvsd/examples)

if(TARGET lvsd-snmp)
    configure_file(lvsd-snmp.service lvsd-snmp.service @ONLY)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/lvsd-snmp.service DESTINATION ${LVSD_SYSTEM_LIB}/systemd/system COMPONENT snmp)
    lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsd-snmp.8 snmp)
endif()
