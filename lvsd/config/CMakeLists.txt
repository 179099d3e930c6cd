# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
# toml++ is used header-only and by parse.cpp alone: it costs seconds per translation unit.
lvs_library(lvs_config parse.cpp expand.cpp groups.cpp directors.cpp add_server.cpp prescan.cpp report.cpp names.cpp
    sections.cpp metrics_and_notify.cpp read.cpp read_item.cpp build.cpp build_router.cpp build_route.cpp
    validate_plane.cpp validate_route.cpp validate.cpp validate_acme.cpp validate_router.cpp validate_via.cpp
    validate_load.cpp print.cpp diff.cpp schema_json.cpp validate_full_nat.cpp validate_select.cpp manual.cpp
    io/files.cpp foreign_keywords.cpp providers.cpp witness.cpp)
target_link_libraries(lvs_config PUBLIC lvs_model PRIVATE lvs_files lvs_providers_names lvs_regex Boost::json)
