// SPDX-License-Identifier: GPL-2.0-or-later
//
// The ReadScript of lvsd/base/script.hpp for the files of this machine.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

namespace lvs {

// Reads at most 256 KiB. It opens no device or pipe, and reads nothing from /proc, whose files have the size 0.
[[nodiscard]] inline std::optional<std::string> read_script(const std::string& path) {
    std::error_code error;
    const auto size = std::filesystem::file_size(path, error);
    if (error) return std::nullopt;
    std::string text(std::min<std::uintmax_t>(size, 256U << 10U), '\0');
    std::ifstream file(path, std::ios::binary);
    if (!file.read(text.data(), std::ssize(text))) return std::nullopt;
    return text;
}

}  // namespace lvs
