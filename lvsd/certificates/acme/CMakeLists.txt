# SPDX-License-Identifier: GPL-2.0-or-later
# The messages between lvsd and lvsd-acme, that program, and the library that it loads into uacme.
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_acme acme.cpp)
target_link_libraries(lvs_acme PUBLIC lvs_base PRIVATE Boost::headers)
add_executable(lvsd-acme io/main.cpp)
target_link_libraries(lvsd-acme PRIVATE lvs_acme lvs_files lvs_tls lvs_sandbox)
add_library(lvsd-acme-preload MODULE io/preload.cpp)
set_target_properties(lvsd-acme-preload PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_dependencies(lvsd-acme lvsd-acme-preload)
install(TARGETS lvsd-acme lvsd-acme-preload DESTINATION ${LVSD_LIBEXECDIR})
