// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gives a new file the owner, the group and the mode of the one that it will replace.
#pragma once

#include <sys/stat.h>

#include <string>
#include <string_view>

namespace lvs::cluster {

// `path` is a private file of this process with the content `text`. It needs CAP_CHOWN, or CAP_SETUID and CAP_SETGID.
// Without these the file stays with this user, and no other group gets the rights of the model's group. It blocks.
void copy_owner_and_mode(const struct stat& model, const std::string& path, std::string_view text);

}  // namespace lvs::cluster
