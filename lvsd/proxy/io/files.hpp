// SPDX-License-Identifier: GPL-2.0-or-later
//
// The files that lvsd opens for lvsd-proxy, by the rule of lvsd/base/io/resolved_path.hpp. These functions can block on
// the disk.
#pragma once

#include "lvsd/base/io/fd.hpp"
#include "lvsd/proxy/wire.hpp"

namespace lvs::proxy {

// Appends the regular, world-readable files of up to 4,096 bytes, and skips links and hidden files. `folder` ends with
// a slash. A missing folder counts as empty. It fails if it cannot read the folder, or after 256 entries if there are
// more.
[[nodiscard]] Result<void> read_folder(const std::string& folder, wire::Files& out);

struct LogFile {
    Fd fd;
    std::uint64_t inode = 0;
    friend bool operator==(const LogFile& a, const LogFile& b) { return a.inode == b.inode; }
};

// Opens a regular file for appending, or creates it.
[[nodiscard]] Result<LogFile> open_log(const std::string& path);

// Returns the error that open_log() would have in this process, or success. It creates and changes nothing.
[[nodiscard]] Result<void> check_log(const std::string& path);

}  // namespace lvs::proxy
