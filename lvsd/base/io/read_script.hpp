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

// Reads at most 256 KiB. It opens no device or pipe, and reads nothing from /proc, whose files have the size 0.
[[nodiscard]] inline std::optional<std::string> read_script(const std::string& path) {
    const auto resolved = resolve_path(path);
    if (!resolved || !S_ISREG(resolved->about.st_mode)) return std::nullopt;

    const auto file = resolved->open(O_RDONLY | O_NONBLOCK);
    if (!file) return std::nullopt;
    return beginning_of(*file, std::min<std::size_t>(static_cast<std::size_t>(resolved->about.st_size), 256U << 10U));
}

}  // namespace lvs
