// SPDX-License-Identifier: GPL-2.0-or-later
//
// Imports a text in memory.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "checkers/checkers.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/tools/import/import.hpp"

namespace lvs::import_from::test {

using Files = std::map<std::string, std::string>;

inline Imported import(const std::string& text, Format format = Format::keepalived, const Files& files = {}) {
    const auto read = [&files](const std::string& pattern) {
        const auto found = files.find(pattern);
        return found == files.end() ? std::vector<SourceFile>() : std::vector<SourceFile>{{pattern, found->second}};
    };
    return import_text(format, {"/etc/keepalived/keepalived.conf", text}, checkers::kinds(), {"d1", read});
}

// The configuration that lvsd reads in the result.
inline model::Config config_of(const Imported& imported) {
    auto loaded = config::parse(imported.toml, "lvsd.toml", checkers::kinds());
    for (const auto& diagnostic : loaded.diagnostics)
        ADD_FAILURE() << config::to_string(diagnostic) << "\n" << imported.toml;
    return loaded.config.value_or(model::Config());
}

// The remarks that matter, one a line.
inline std::string complaints(const Imported& imported) {
    std::string out;
    for (const auto& remark : imported.remarks)
        if (remark.matters) out += to_string(remark).substr(remark.file.rfind('/') + 1) + "\n";
    return out;
}

inline std::string instance(const std::string& settings) {
    return "vrrp_instance VI {\ninterface eth0\nvirtual_router_id 51\n" + settings + "\n}\n";
}
inline model::VirtualRouter router(const std::string& settings) {
    return config_of(import(instance(settings))).routers.at(0);
}

}  // namespace lvs::import_from::test
