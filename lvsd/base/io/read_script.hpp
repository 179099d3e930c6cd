// SPDX-License-Identifier: GPL-2.0-or-later
//
// The ReadScript of lvsd/base/script.hpp for the files of this machine.
#pragma once

#include <fcntl.h>

#include <algorithm>
#include <optional>
#include <string>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs {

// Returns the first 256 KiB of a regular file. Returns nothing if the path leads to no such file, or if it cannot be
// opened. The text is empty after a read error, and for the files of /proc, which have the size 0.
[[nodiscard]] inline std::optional<std::string> read_script(const std::string& path) {
    const auto resolved = resolve_path(path);
    if (!resolved || !S_ISREG(resolved->about.st_mode)) return std::nullopt;

    const auto file = resolved->open(O_RDONLY | O_NONBLOCK);
    if (!file) return std::nullopt;
    return beginning_of(*file, std::min<std::size_t>(static_cast<std::size_t>(resolved->about.st_size), 256U << 10U));
}

}  // namespace lvs
