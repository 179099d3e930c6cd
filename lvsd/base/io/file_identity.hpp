// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets one thread of root use the file system with the rights of another user (credentials(7), "filesystem user ID").
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

namespace lvs {

// The IDs by which the kernel grants access to files. The default has only the rights that everybody has.
struct FileIdentity {
    // No account has this ID, and containers map it.
    // The user nobody would not do, because it runs scripts and owns files.
    static constexpr id_t kAnonymous = 65535;

    uid_t user = kAnonymous;
    gid_t group = kAnonymous;          // new files get this group
    std::vector<gid_t> groups{};       // all groups of the user
    std::string name = "other users";  // for messages: "user alice"
};

// Returns the identity of `user` from /etc/passwd and /etc/group. A user who is not listed there has no groups.
// It asks no name service, because health checks and trackers must not wait for one.
[[nodiscard]] FileIdentity file_identity_of(uid_t user);

// Returns the rights that all members of `group` have.
// The user is kAnonymous. A group that /etc/group lacks is no error; it is named by its number.
[[nodiscard]] FileIdentity file_identity_of_group(gid_t group);

// Returns an identity with no more rights than either of these has.
// It has the groups that both have. Its user is theirs if that is the same, and otherwise kAnonymous.
[[nodiscard]] FileIdentity common_rights(const FileIdentity& first, const FileIdentity& second);

// While this object lives, the calling thread has that identity. Do not nest two of them.
// The destructor preserves errno.
class ScopedFileIdentity {
public:
    // Nothing changes if `identity` is absent, or if the process does not run as root.
    explicit ScopedFileIdentity(const std::optional<FileIdentity>& identity);
    ~ScopedFileIdentity();
    ScopedFileIdentity(const ScopedFileIdentity&) = delete;
    ScopedFileIdentity& operator=(const ScopedFileIdentity&) = delete;

    // True if root lacks CAP_SETUID or CAP_SETGID. The thread then still has the rights of root, and must not go on.
    [[nodiscard]] bool has_failed() const { return has_failed_; }

private:
    bool is_switched_ = false;
    bool has_failed_ = false;
    std::vector<gid_t> own_groups_;
    int parent_death_signal_ = 0;
};

}  // namespace lvs
