// SPDX-License-Identifier: GPL-2.0-or-later
//
// The file with the operator's overrides, in the state directory. It survives restarts of lvsd and of the machine.
// lvsd replaces the whole file at once, so a crash or a full disk leaves either the old or the new one.
#pragma once

#include <map>
#include <set>
#include <string>

#include "lvsd/engine/engine.hpp"

namespace lvs::director {

using OverrideMap = std::map<engine::ServerId, engine::Overrides>;

struct StoredOverrides {
    OverrideMap servers;
    std::set<std::string> held;  // virtual routers that are not to be master here
    bool has_left = false;       // this director is to announce nothing
};

// Times are written as wall-clock times; `offset` is wall_offset_ns().
[[nodiscard]] std::string encode_overrides(const OverrideMap& servers, const std::set<std::string>& held,
                                           std::int64_t offset, bool has_left = false);
[[nodiscard]] Result<StoredOverrides> parse_overrides(std::string_view text, std::int64_t offset);

}  // namespace lvs::director
