# SPDX-License-Identifier: GPL-2.0-or-later
# CPack runs this when it has installed the files of each package into a folder.

# Links a program again, by the command of the build. These libraries go inside:
#   Boost, fmt, protobuf   each distribution has another version, under another name
#   libstdc++              that of RHEL 9 is too old
#   ncurses                that of RHEL has no symbol versions, so the loader would warn at each start
function(link_portable name output)
    execute_process(COMMAND ${LVSD_NINJA} -t commands -s bin/${name} WORKING_DIRECTORY ${LVSD_BUILD}
        OUTPUT_VARIABLE command COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX REPLACE " (-l|/[^ ]*/lib)(boost_[a-z]+|protobuf-lite|ncursesw|tinfo)([.]so[.0-9]*)?" " -l:lib\\2.a" command "${command}")
    string(REGEX REPLACE " /[^ ]*/libfmt[.]so[.0-9]*" " packaging/portable/libportable_missing.a" command "${command}")
    string(REGEX REPLACE " -Wl,-rpath,[^ ]*" "" command "${command}")
    set(options "-s -static-libstdc++ -Wl,--as-needed,--gc-sections,--exclude-libs,ALL,--wrap=arc4random")
    string(REPLACE " -o bin/${name} " " -o '${output}' ${options} " command "${command}")
    execute_process(COMMAND sh -c "${command}" WORKING_DIRECTORY ${LVSD_BUILD} COMMAND_ERROR_IS_FATAL ANY)
endfunction()

function(exchange_programs root)
    set(linked ${CPACK_PACKAGE_DIRECTORY}/bin)
    file(MAKE_DIRECTORY ${linked})
    file(GLOB_RECURSE files ${root}/*)
    foreach(file IN LISTS files)
        cmake_path(GET file FILENAME name)
        file(READ ${file} magic LIMIT 4 HEX)
        if(magic STREQUAL "7f454c46" AND name MATCHES "[.]so$")
            file(RPATH_REMOVE FILE ${file})
            if(CPACK_GENERATOR STREQUAL "RPM")
                file(CHMOD ${file} PERMISSIONS ${CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS}) # rpm wants 0755
            endif()
        elseif(magic STREQUAL "7f454c46")
            if(NOT EXISTS ${linked}/${name})
                link_portable(${name} ${linked}/${name})
            endif()
            file(COPY_FILE ${linked}/${name} ${file})
            file(CHMOD ${file} PERMISSIONS ${CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS})
        endif()
    endforeach()
endfunction()

function(move_folder from to)
    if(EXISTS ${from})
        file(COPY ${from}/ DESTINATION ${to})
        file(REMOVE_RECURSE ${from})
    endif()
endfunction()

# A package owns only the folders that are named after lvsd. Its configuration is what it has in /etc; CPack would take
# every file with an absolute destination for that.
macro(list_for_rpm component root)
    set(CPACK_ABSOLUTE_DESTINATION_FILES "")
    set(CPACK_ABSOLUTE_DESTINATION_FILES_${component} "")
    file(GLOB_RECURSE paths LIST_DIRECTORIES true RELATIVE ${root} ${root}/*)
    foreach(path IN LISTS paths)
        if(IS_DIRECTORY ${root}/${path} AND NOT path MATCHES "lvsd")
            list(APPEND CPACK_RPM_EXCLUDE_FROM_AUTO_FILELIST_ADDITION /${path})
        elseif(NOT IS_DIRECTORY ${root}/${path} AND path MATCHES "^etc/")
            list(APPEND CPACK_RPM_${component}_USER_FILELIST "%config(noreplace) /${path}")
        endif()
    endforeach()
endmacro()

foreach(component IN LISTS CPACK_COMPONENTS_ALL)
    set(root ${CPACK_TEMPORARY_DIRECTORY}/${component})
    file(REMOVE ${root}/usr/lib/lvsd/libstdc++.so.6)
    exchange_programs(${root})
    move_folder(${root}/lib ${root}/usr/lib)
    if(CPACK_GENERATOR STREQUAL "RPM")
        move_folder(${root}/usr/share/zsh/vendor-completions ${root}/usr/share/zsh/site-functions)
        list_for_rpm(${component} ${root})
    endif()
endforeach()

set(doc ${CPACK_TEMPORARY_DIRECTORY}/lvsd/usr/share/doc/lvsd)
file(COPY_FILE ${LVSD_SOURCE}/LICENSE ${doc}/LICENSE)
foreach(library fmt ncurses protobuf) # the licences of Boost and libstdc++ ask for no notice with a program
    file(COPY_FILE /usr/share/doc/lib${library}-dev/copyright ${doc}/copyright.${library})
endforeach()
