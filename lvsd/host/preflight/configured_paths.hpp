// SPDX-License-Identifier: GPL-2.0-or-later
//
// The paths that lvsd uses while it runs.
// The parser reads all other files of a configuration, and lists them in its Sources.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::preflight {

enum class PathUse : std::uint8_t { read, append, listen, run };

struct ConfiguredPath {
    std::string where;  // for messages: "[tracker.ready]: `file`"
    PathUse use = PathUse::read;
    std::string path;

    // Only for a program: its command line, which begins with `path`, and the name of its user.
    std::vector<std::string> argv{};
    std::string user{};

    // True if both use one path in the same way, wherever the configuration says so.
    [[nodiscard]] bool is_same_use(const ConfiguredPath& other) const;
};

// A path that lvsd cannot or will not use on this machine.
struct PathFault {
    ConfiguredPath path;
    std::string sentence;  // begins with `path.where`, and names the cure
};

// Returns these paths, except certificates, which have faults of their own. A check that many servers share comes once.
[[nodiscard]] std::vector<ConfiguredPath> configured_paths(const model::Config& config);

}  // namespace lvs::preflight
