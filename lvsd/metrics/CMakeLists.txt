# SPDX-License-Identifier: GPL-2.0-or-later
# The page needs no files at run time. It lacks the lines that load Cockpit, and the script that changes things.
set(PAGE_FILES "")
foreach(name index.html page.css page.js http.js view.js services.js charts.js elements.js)
    set(file ${PROJECT_SOURCE_DIR}/etc/cockpit/${name})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
    file(READ ${file} text)
    string(REGEX REPLACE "[^\n]* data-cockpit[^\n]*\n" "" text "${text}")
    string(REPLACE index.html "" path /${name})
    string(APPEND PAGE_FILES "{\"${path}\", R\"file(${text})file\"},\n")
endforeach()
configure_file(page_files.cpp.in page_files.cpp @ONLY)

lvs_library(lvs_metrics exposition.cpp families.cpp page.cpp ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp)
target_link_libraries(lvs_metrics PUBLIC lvs_state)

lvs_library(lvs_metrics_io io/listen_socket.cpp io/server.cpp)
target_link_libraries(lvs_metrics_io PUBLIC lvs_metrics lvs_runtime Threads::Threads)
