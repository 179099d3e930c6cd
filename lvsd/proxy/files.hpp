// SPDX-License-Identifier: GPL-2.0-or-later
//
// The files that lvsd opens for lvsd-proxy. Both functions can wait for a disk. lvsd is root and others may own these
// folders, so they follow no symbolic link.
#pragma once

#include "lvsd/proxy/wire.hpp"
#include "lvsd/runtime/fd.hpp"

namespace lvs::proxy {

// Appends the small files that everybody may read. `folder` ends with a slash. A missing folder is an empty one.
[[nodiscard]] Result<void> read_folder(const std::string& folder, wire::Files& out);

struct LogFile {
    Fd fd;
    std::uint64_t inode = 0;
    friend bool operator==(const LogFile& a, const LogFile& b) { return a.inode == b.inode; }
};
// Opens a regular file for appending, or creates it.
[[nodiscard]] Result<LogFile> open_log(const std::string& path);

}  // namespace lvs::proxy
