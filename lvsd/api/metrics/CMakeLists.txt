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

lvs_library(lvs_metrics exposition.cpp families.cpp page.cpp)
target_link_libraries(lvs_metrics PUBLIC lvs_status)

lvs_library(lvs_metrics_io io/client.cpp io/listen_socket.cpp)
target_link_libraries(lvs_metrics_io PUBLIC lvs_metrics lvs_runtime Threads::Threads)

# lvsd links nothing of the rest.
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_metrics_http connection_table.cpp http.cpp ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp)
target_link_libraries(lvs_metrics_http PUBLIC lvs_metrics Boost::headers)
add_executable(lvsd-metrics io/main.cpp)
target_link_libraries(lvsd-metrics PRIVATE lvs_metrics_http lvs_sandbox Threads::Threads)
install(TARGETS lvsd-metrics DESTINATION ${LVSD_LIBEXECDIR})
