# SPDX-License-Identifier: GPL-2.0-or-later
# The target `page`. It is no part of `all`, because only it needs Node.js.
set(types ${PROJECT_BINARY_DIR}/generated/status.d.ts)
add_custom_command(OUTPUT ${types} COMMAND print_types > ${types} DEPENDS print_types VERBATIM)
add_custom_target(page-types DEPENDS ${types})

file(GLOB sources CONFIGURE_DEPENDS *.json *.ts src/* static/*)
set(bundle ${PROJECT_BINARY_DIR}/share/cockpit/lvsd/page.js)
add_custom_command(OUTPUT ${bundle} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build ${PROJECT_BINARY_DIR}
    DEPENDS build ${sources} ${types} COMMENT "Building the page" VERBATIM)
add_custom_target(page DEPENDS ${bundle})
add_dependencies(page page-types)
