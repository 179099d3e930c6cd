# SPDX-License-Identifier: GPL-2.0-or-later
# Installs the guides and the reference pages into LVSD_DOC. Their links are written for the source tree: here they get the
# installed names, and a link to a file that is not installed becomes the name of that file.
cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH root)
cmake_path(ABSOLUTE_PATH LVSD_DOC BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}")
file(INSTALL ${root}/etc/messages.md ${root}/lvsd/api/dbus/api.md DESTINATION ${LVSD_DOC})
file(INSTALL ${root}/docs/ DESTINATION ${LVSD_DOC}/guides FILES_MATCHING REGEX "[.](md|svg|png)$" PATTERN __pycache__ EXCLUDE)

file(GLOB_RECURSE pages "$ENV{DESTDIR}${LVSD_DOC}/*.md")
foreach(page IN LISTS pages)
    file(READ ${page} text)
    string(REPLACE "](../docs/" "](guides/" text "${text}")
    string(REPLACE "](../../../docs/" "](guides/" text "${text}")
    string(REPLACE "](../etc/" "](../" text "${text}")
    string(REPLACE "](../lvsd/api/dbus/api.md" "](../api.md" text "${text}")
    string(REGEX REPLACE "\\[([^]\n]+)\\]\\([./]+/((ipvs|SECURITY)[^)#]+)[^)]*\\)" "\\1 (`\\2` in lvsd's sources)" text "${text}")
    file(WRITE ${page} "${text}")
endforeach()
