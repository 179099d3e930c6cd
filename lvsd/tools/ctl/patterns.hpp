// SPDX-License-Identifier: GPL-2.0-or-later
//
// Matches names against shell patterns: web*. Private to lvs_ctl.
#pragma once

#include <fnmatch.h>

#include <algorithm>
#include <string>
#include <vector>

namespace lvs::ctl {

// True if the name matches one of the patterns, or if there are none. A name also matches itself: as a pattern,
// the brackets of [2001:db8::7]:80 stand for one character.
[[nodiscard]] inline bool matches(const std::vector<std::string>& patterns, const std::string& name) {
    return patterns.empty() || std::ranges::any_of(patterns, [&name](const std::string& pattern) {
               return pattern == name || ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
           });
}

}  // namespace lvs::ctl
