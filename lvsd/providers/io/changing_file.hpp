// SPDX-License-Identifier: GPL-2.0-or-later
//
// A file that is read again only after it has changed. It is found by its path each time, so a rename or a swapped
// symbolic link counts like a write.
#pragma once

#include <optional>
#include <string>
#include <tuple>

#include "lvsd/base/base.hpp"

namespace lvs::providers {

class ChangingFile {
public:
    ChangingFile(std::string path, std::size_t max_bytes) : path_(std::move(path)), max_bytes_(max_bytes) {}

    // Returns the text, or the error of read_file(), unless the file is as it was at the last call. That costs one
    // stat(2). It can return the same text again.
    [[nodiscard]] std::optional<Result<std::string>> read_if_changed();

private:
    using Stamp = std::tuple<std::uint64_t, std::uint64_t, std::int64_t, std::int64_t>;  // device, inode, size, ctime

    std::string path_;
    std::size_t max_bytes_;
    std::optional<Stamp> stamp_;  // absent: the next call reads the file
    std::error_code last_error_;
};

}  // namespace lvs::providers
