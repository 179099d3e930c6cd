// SPDX-License-Identifier: GPL-2.0-or-later
//
// Replaces and removes a set of files, by the rule of resolved_path.hpp. `apply`, `restore` and `backup` use it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/io/resolved_path.hpp"

namespace lvs {

struct Permissions {
    struct Owner {
        uid_t user = 0;
        gid_t group = 0;
    };
    mode_t mode = 0600;            // at most 0777; with an ACL, the bits of the group are its mask (acl(5))
    std::optional<Owner> owner{};  // absent: the user whose rights apply to the folder
    std::string acl{};             // the attribute system.posix_acl_access; empty: there is none
};

// Returns the permissions of a file or a folder. Absent: it does not exist, or cannot be reached.
[[nodiscard]] std::optional<Permissions> permissions_of(const std::string& path);

// Returns true if the folder of `path` belongs to this process's user, and nobody else may write there. In a folder such
// as /tmp, another user could have planted the file.
[[nodiscard]] bool is_in_own_folder(const std::string& path);

// Returns the mode for a copy that cannot get the group or the ACL. It gives the group no more than everybody has.
[[nodiscard]] mode_t without_group_rights(mode_t mode);

// Whether a write fails if the rule would refuse to read the new file.
// Only a file of the command line needs no such test.
enum class ReadBack : std::uint8_t { no, yes };

// No file changes until all new texts are on the disk, under hidden names beside their places. Without commit(), the
// destructor removes these and the new folders. The functions block, and their errors name the path.
class FileTransaction {
public:
    FileTransaction() = default;
    ~FileTransaction();
    FileTransaction(const FileTransaction&) = delete;
    FileTransaction& operator=(const FileTransaction&) = delete;

    // Makes `path` and the folders above it, as far as they are missing. Below the folder of another user, they belong
    // to that user.
    // It makes them at once, with `permissions`; existing folders do not change.
    [[nodiscard]] Result<void> make_folders(const std::string& path, const Permissions& permissions);

    // Stages a regular file, and makes missing folders with mode 0755. A symbolic link stays, and its target is
    // replaced. Another owner needs CAP_CHOWN, or CAP_SETUID and CAP_SETGID. Without these the file stays with this
    // user, and no other group gets the rights of the wanted one.
    // It fails if something other than a regular file is at `path`.
    [[nodiscard]] Result<void> write(const std::string& path, std::string_view text, const Permissions& permissions,
                                     ReadBack read_back = ReadBack::yes);

    // Stages the removal of a file, or of a link itself. A missing one is no error.
    // It fails if the path cannot be walked, or if its folder may not be changed.
    [[nodiscard]] Result<void> remove(const std::string& path);

    // Carries out the changes in the order of their staging. Each one is atomic and outlives a loss of power. After an
    // error or a crash the first ones are done, so a caller with several files keeps a journal.
    [[nodiscard]] Result<void> commit();

private:
    // It has no descriptor, because a transaction can have more files than a process may open.
    struct Change {
        std::string path;
        std::optional<std::string> staged_name;  // absent: the file must go
    };

    [[nodiscard]] Result<ResolvedPath> resolve_making_folders(const std::string& path, const Permissions& permissions);
    [[nodiscard]] static Result<void> carry_out(const Change& change);

    std::vector<Change> changes_;
    std::vector<std::string> new_folders_;
};

// Creates or replaces one file atomically, by FileTransaction::write() and commit(). After an error the old file stays.
[[nodiscard]] Result<void> replace_file(const std::string& path, std::string_view text, const Permissions& permissions,
                                        ReadBack read_back = ReadBack::yes);

}  // namespace lvs
