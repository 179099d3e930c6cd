// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out whether a process has a file open for writing. Header-only, for lvsd-runner.
#pragma once

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include <cerrno>
#include <csignal>
#include <cstdint>

namespace lvs {

enum class Writers : std::uint8_t { none, some, unknown };

// A read lease of fcntl(2). The kernel grants it only while the file has no writer, and new writers wait until it ends.
// So hold it only for one read. The file of another user needs CAP_LEASE.
class ReadLease {
public:
    // `fd` is open for reading only, and outlives this object.
    explicit ReadLease(int fd) : fd_(fd) {
        // A waiting writer causes a signal. SIGIO, the default, would end this process; SIGURG is ignored.
        if (is_remote(fd) || ::fcntl(fd, F_SETSIG, SIGURG) != 0) return;
        if (::fcntl(fd, F_SETLEASE, F_RDLCK) == 0)
            writers_ = Writers::none;
        else if (errno == EAGAIN)
            writers_ = Writers::some;
    }
    ~ReadLease() {
        if (writers_ == Writers::none) (void)::fcntl(fd_, F_SETLEASE, F_UNLCK);
    }
    ReadLease(const ReadLease&) = delete;
    ReadLease& operator=(const ReadLease&) = delete;

    // Unknown: the file system has no leases, or this process may not take one.
    [[nodiscard]] Writers writers() const { return writers_; }

private:
    // These file systems can refuse a lease although there is no writer.
    static bool is_remote(int fd) {
        struct statfs about {};
        if (::fstatfs(fd, &about) != 0) return true;
        const auto type = static_cast<std::uint32_t>(about.f_type);
        return type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC;
    }

    int fd_;
    Writers writers_ = Writers::unknown;
};

}  // namespace lvs
