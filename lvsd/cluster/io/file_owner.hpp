// SPDX-License-Identifier: GPL-2.0-or-later
//
// The permissions of a file, and how a new file gets those of the one that it will replace. The functions block.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>
#include <string_view>

namespace lvs::cluster {

struct Permissions {
    uid_t owner = 0;
    gid_t group = 0;
    mode_t mode = 0;    // at most 0777. With an ACL, the bits of the group are its mask (acl(5))
    std::string acl{};  // the attribute system.posix_acl_access; empty: there is none
};
[[nodiscard]] std::optional<Permissions> permissions_of(const std::string& path);  // absent: stat(2) fails

// The mode for a copy that cannot get the group or the ACL. It gives the group no more than everybody has.
[[nodiscard]] mode_t without_group_rights(mode_t mode);

// `path` is a private file of this process with the content `text`. It needs CAP_CHOWN, or CAP_SETUID and CAP_SETGID.
// Without these the file stays with this user, and no other group gets the rights of the model's group.
void copy_permissions(const Permissions& model, const std::string& path, std::string_view text);

}  // namespace lvs::cluster
