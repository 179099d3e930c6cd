# SPDX-License-Identifier: GPL-2.0-or-later
# The Debian packages: `cmake --build --preset release --target package` makes lvsd_*.deb, lvsd-ipvs-dkms_*.deb
# and lvsd-snmp_*.deb. If the target `page` was built before, it also makes cockpit-lvsd_*.deb.
# Each part installs its own files. This file adds those that only a package has: its control files, its
# documentation by Debian's rules, the first configuration file, and the sources of the kernel module.
set(DOCS ${CMAKE_CURRENT_BINARY_DIR})
# The release that this is built on and for. An upgrade to the next Debian brings the package that was built there.
cmake_host_system_information(RESULT DEBIAN_VERSION QUERY DISTRIB_VERSION_ID)
cmake_host_system_information(RESULT DEBIAN_SUITE QUERY DISTRIB_VERSION_CODENAME)
set(LVSD_RELEASE 1+deb${DEBIAN_VERSION})
set(LVSD_IPVS_SOURCES /usr/src/lvsd-ipvs-${LVSD_VERSION})
string(REPLACE - ~ LVSD_DEB_VERSION ${LVSD_VERSION}) # dpkg sorts 1.0.0~rc1 before 1.0.0

configure_file(changelog.Debian.in ${DOCS}/changelog.Debian @ONLY)
configure_file(${PROJECT_SOURCE_DIR}/CHANGELOG ${DOCS}/changelog COPYONLY)
lvs_compressed(${DOCS}/changelog.Debian)
lvs_compressed(${DOCS}/changelog)

set(lvsd_COMPONENT lvsd)
set(lvsd-ipvs-dkms_COMPONENT dkms)
set(cockpit-lvsd_COMPONENT cockpit)
foreach(package lvsd lvsd-ipvs-dkms cockpit-lvsd)
    set(options COMPONENT ${${package}_COMPONENT} EXCLUDE_FROM_ALL)
    install(FILES copyright ${DOCS}/changelog.Debian.gz ${DOCS}/changelog.gz
        DESTINATION /usr/share/doc/${package} ${options})
endforeach()
foreach(package lvsd lvsd-ipvs-dkms lvsd-snmp)
    foreach(script postinst prerm postrm)
        configure_file(${package}.${script} ${DOCS}/${package}/${script} @ONLY
            FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
    endforeach()
endforeach()

# Only the package brings a configuration file: an installation by hand must not overwrite one.
file(WRITE ${DOCS}/lvsd/conffiles "/etc/lvsd/lvsd.toml\n/etc/logrotate.d/lvsd\n")
install(FILES ../systemd/lvsd.logrotate DESTINATION /etc/logrotate.d RENAME lvsd COMPONENT lvsd EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/etc/start.toml DESTINATION /etc/lvsd RENAME lvsd.toml
    COMPONENT lvsd EXCLUDE_FROM_ALL)

set(MODULE ${PROJECT_SOURCE_DIR}/ipvs/kmod)
install(DIRECTORY ${MODULE}/ DESTINATION ${LVSD_IPVS_SOURCES} COMPONENT dkms EXCLUDE_FROM_ALL
    FILES_MATCHING PATTERN "*.[ch]" PATTERN "Kbuild" PATTERN "Makefile" PATTERN "*.md")
configure_file(${MODULE}/dkms.conf ${DOCS}/dkms.conf @ONLY)
install(FILES ${DOCS}/dkms.conf DESTINATION ${LVSD_IPVS_SOURCES} COMPONENT dkms EXCLUDE_FROM_ALL)
install(PROGRAMS ${MODULE}/dkms-keep-stock DESTINATION ${LVSD_IPVS_SOURCES} COMPONENT dkms EXCLUDE_FROM_ALL)
install(PROGRAMS ${PROJECT_SOURCE_DIR}/ipvs/lvsd-ipvs DESTINATION /usr/sbin COMPONENT dkms EXCLUDE_FROM_ALL)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/ipvs/lvsd-ipvs)
execute_process(COMMAND sh ${PROJECT_SOURCE_DIR}/ipvs/lvsd-ipvs modprobe-rules OUTPUT_FILE ${DOCS}/zz-lvsd-ipvs.conf
    COMMAND_ERROR_IS_FATAL ANY)
install(FILES ${DOCS}/zz-lvsd-ipvs.conf DESTINATION ${LVSD_SYSTEM_LIB}/modprobe.d COMPONENT dkms EXCLUDE_FROM_ALL)
lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsd-ipvs.7 dkms)
lvs_manual(${PROJECT_SOURCE_DIR}/etc/man/lvsd-ipvs.8 dkms)

set(LVSD_PAGE ${PROJECT_BINARY_DIR}/share/cockpit/lvsd)
install(DIRECTORY ${LVSD_PAGE} DESTINATION /usr/share/cockpit COMPONENT cockpit EXCLUDE_FROM_ALL)
configure_file(page.cmake.in page.cmake @ONLY)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_BINARY_DIR}/page.cmake)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_VENDOR "lvsd")
set(CPACK_PACKAGE_CONTACT "lvsd maintainers <maintainers@lvsd.invalid>")
set(CPACK_PACKAGE_VERSION ${LVSD_DEB_VERSION})
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_COMPONENTS_ALL lvsd dkms cockpit)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_PACKAGE_RELEASE ${LVSD_RELEASE})
set(CPACK_DEBIAN_PACKAGE_SOURCE lvsd) # so all packages may use the libraries in /usr/lib/lvsd
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CMAKE_BUILD_RPATH})

set(CPACK_DEBIAN_LVSD_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_LVSD_PACKAGE_NAME lvsd)
set(CPACK_DEBIAN_LVSD_PACKAGE_SECTION net)
set(CPACK_DEBIAN_LVSD_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_LVSD_PACKAGE_DEPENDS "systemd (>= 252) | systemd-standalone-sysusers, kmod") # the latter in a container
set(CPACK_DEBIAN_LVSD_PACKAGE_RECOMMENDS "lvsd-ipvs-dkms, curl, dbus, ipvsadm, iproute2, logrotate, nftables, uacme")
set(CPACK_DEBIAN_LVSD_PACKAGE_SUGGESTS "cockpit-lvsd, lvsd-snmp, openssh-client, polkitd")
set(CPACK_COMPONENT_LVSD_DESCRIPTION
    "Linux Virtual Server daemon: VRRP, health checks, IPVS
lvsd runs on a pair of directors. It keeps a virtual IP address on one of
them with VRRP, checks the real servers, and balances the traffic over the
healthy ones with the kernel's IPVS. It has one TOML configuration file and
a systemd service. lvsctl and D-Bus show and change its state.")
set(CPACK_DEBIAN_LVSD_PACKAGE_CONTROL_EXTRA
    "${DOCS}/lvsd/postinst;${DOCS}/lvsd/prerm;${DOCS}/lvsd/postrm;${DOCS}/lvsd/conffiles")

set(CPACK_DEBIAN_DKMS_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_DKMS_PACKAGE_NAME lvsd-ipvs-dkms)
set(CPACK_DEBIAN_DKMS_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_DKMS_PACKAGE_SECTION kernel)
set(CPACK_DEBIAN_DKMS_PACKAGE_DEPENDS "dkms, kmod")
set(CPACK_DEBIAN_DKMS_PACKAGE_SUGGESTS "lvsd, ipvsadm")
set(CPACK_COMPONENT_DKMS_DESCRIPTION
    "IPVS kernel module of lvsd (DKMS)
This IPVS module replaces the kernel's own. It has the same netlink
interface for every client, and stays fast with many services, servers and
connections. lvsd-ipvs(8) switches between the two modules. Removing this
package restores the kernel's own.")
set(CPACK_DEBIAN_DKMS_PACKAGE_CONTROL_EXTRA
    "${DOCS}/lvsd-ipvs-dkms/postinst;${DOCS}/lvsd-ipvs-dkms/prerm;${DOCS}/lvsd-ipvs-dkms/postrm")

if(TARGET lvsd-snmp)
    list(APPEND CPACK_COMPONENTS_ALL snmp)
    install(FILES copyright ${DOCS}/changelog.Debian.gz ${DOCS}/changelog.gz
        DESTINATION /usr/share/doc/lvsd-snmp COMPONENT snmp EXCLUDE_FROM_ALL)
endif()
set(CPACK_DEBIAN_SNMP_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_SNMP_PACKAGE_NAME lvsd-snmp)
set(CPACK_DEBIAN_SNMP_PACKAGE_SECTION net)
set(CPACK_DEBIAN_SNMP_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_SNMP_PACKAGE_DEPENDS "lvsd (= ${LVSD_DEB_VERSION}-${LVSD_RELEASE})")
set(CPACK_DEBIAN_SNMP_PACKAGE_RECOMMENDS "snmpd")
set(CPACK_COMPONENT_SNMP_DESCRIPTION
    "SNMP subagent for lvsd
It gives snmpd the virtual routers, services and servers of lvsd as objects
and traps of KEEPALIVED-MIB, so monitors for keepalived go on working. It
also sends a trap when an urgent alert begins and ends.")
set(CPACK_DEBIAN_SNMP_PACKAGE_CONTROL_EXTRA "${DOCS}/lvsd-snmp/postinst;${DOCS}/lvsd-snmp/prerm;${DOCS}/lvsd-snmp/postrm")

set(CPACK_DEBIAN_COCKPIT_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COCKPIT_PACKAGE_NAME cockpit-lvsd)
set(CPACK_DEBIAN_COCKPIT_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_COCKPIT_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_COCKPIT_PACKAGE_DEPENDS "lvsd")
set(CPACK_DEBIAN_COCKPIT_PACKAGE_RECOMMENDS "cockpit, cockpit-bridge (>= 287), dbus") # lvsd's own listener needs none
set(CPACK_COMPONENT_COCKPIT_DESCRIPTION
    "web page of lvsd, for Cockpit or for its own listener
The page shows the directors, the virtual services and their servers in a
browser. In Cockpit it also drains servers, hands over to the other director,
and applies a changed configuration. Without Cockpit, lvsd can serve it
read-only.")
include(CPack)

if(CMAKE_GENERATOR STREQUAL "Ninja")
    add_subdirectory(portable)
endif()
