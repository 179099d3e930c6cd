// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads a file that may be too long to be read whole, such as the kernel's list of connections.
#pragma once

#include <fstream>
#include <string>

#include "lvsd/base/io/clock.hpp"

namespace lvs {

// Calls `visit` with each line, until it returns false or the monotonic time `end` has come. A missing file has no lines.
// Returns true if `visit` has accepted all lines.
template <class Visit>
bool each_line_until(Time end, const char* path, Visit visit) {
    constexpr std::size_t kLinesBetweenClocks = 1024;

    std::ifstream file(path);
    std::size_t count = 0;
    for (std::string line; std::getline(file, line);) {
        ++count;
        if (!visit(line) || (count % kLinesBetweenClocks == 0 && monotonic_now() > end)) return false;
    }
    return true;
}

}  // namespace lvs
