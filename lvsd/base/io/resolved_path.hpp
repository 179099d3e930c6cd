// SPDX-License-Identifier: GPL-2.0-or-later
//
// The one way in which root uses a path that the configuration names. resolve_path() walks it by descriptors:
//
//   - While only root can change each part, it goes on as root, also through symbolic links.
//   - From the first part that another user can change, it goes on with the rights of that user. If several users can
//     change the path, it has only the rights that they share. So a link gives its maker no new right.
//   - Root runs no program that another user can change.
//
// There is one exception. A real folder of root counts as root's for reading and writing, even if a group may rename
// it. On Ubuntu that is true of every folder in /var/log.
//
// All functions block on the disk, and any thread may call them. An error with a code comes from the kernel. An error
// without a code is a refusal by this rule: a sentence with the cure.
// tests/lint/paths.py finds code that goes around it.
#pragma once

#include <sys/stat.h>

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/file_identity.hpp"

namespace lvs {

// The rights with which a part of a path is used.
struct PathRights {
    std::optional<FileIdentity> identity{};  // absent: those of this process
    std::string because_of{};                // the part that this identity can change

    // Makes a system call with these rights, and returns its result. A negative result becomes an error.
    // That error has the errno. It is a refusal if root cannot take the identity, or gets EACCES under it.
    [[nodiscard]] Result<int> call(const std::function<int()>& system_call) const;
};

// The end of a walk: the last part of the path, or the first part that does not exist.
struct ResolvedPath {
    std::filesystem::path location{};  // absolute, and without links
    Fd folder{};                       // O_PATH
    std::string name{};                // in `folder`
    Fd file{};                         // O_PATH; closed if there is no such entry
    struct stat about {};              // describes `file`
    bool lacks_folder = false;         // `name` does not exist, and the path goes on below it

    PathRights folder_rights{};  // for changing the entry
    PathRights file_rights{};    // for opening it; these are fewer if somebody else may have put it there
    std::string foreign_part{};  // the first part that somebody else can change; empty: only root can change the path

    // Opens or creates the entry. `flags` and `mode` are those of open(2), and O_CLOEXEC and O_NOCTTY are implied.
    // It fails with ENOENT if a folder is missing, or if the entry is missing and `flags` lacks O_CREAT.
    [[nodiscard]] Result<Fd> open(int flags, mode_t mode = 0) const;

    // Returns an error unless `folder_rights` allow making and removing this entry.
    [[nodiscard]] Result<void> check_folder_writable() const;
};

enum class LastLink : std::uint8_t { follow, stay };

// Walks `path`, which may be relative. A part that does not exist is no error. It follows at most 40 links.
// It fails with the kernel's errno, such as ENOTDIR or ELOOP, or with a refusal by the rule.
[[nodiscard]] Result<ResolvedPath> resolve_path(const std::string& path, LastLink last_link = LastLink::follow);

// Resolves `path`, and opens it with the `flags` and `mode` of open(2). Fails with the errno, or with a refusal.
[[nodiscard]] Result<Fd> open_path(const std::string& path, int flags, mode_t mode = 0);

// Returns an error unless the rule and the kernel allow making and removing an entry at `path`. It changes nothing.
[[nodiscard]] Result<void> check_replaceable(const std::string& path, LastLink last_link = LastLink::follow);

// Returns the content of a regular file of at most `max_bytes`, by the rule. It never waits for a pipe or a device.
// A larger file or another kind of file gives a refusal. A missing one gives ENOENT.
[[nodiscard]] Result<std::string> read_path(const std::string& path, std::size_t max_bytes = 64U << 20U);

// Returns the sorted matches of a pattern of glob(7). For a folder that it cannot list, it returns the pattern of that
// folder. So the caller gets an error when it reads that: no file is missed silently, and nobody learns the names.
[[nodiscard]] std::vector<std::string> paths_matching(const std::string& pattern);

// Returns a refusal if another user can change the code that root would run for `argv` (code_files() of script.hpp).
// It begins with the action: "run /opt/check as root: ...". An error of the kernel means that nobody could run it.
[[nodiscard]] Result<void> check_root_may_run(const std::vector<std::string>& argv);

// Returns an error without a code, whose context is a whole sentence for the operator.
[[nodiscard]] inline std::unexpected<Error> refusal(std::string sentence) {
    return std::unexpected(Error{{}, std::move(sentence)});
}

// Returns true if the error has no code: it comes from refusal(), and not from the kernel.
[[nodiscard]] inline bool is_refusal(const Error& error) {
    return !error.code;
}

// Returns the reason of an error of these functions, to follow a colon: "No such file or directory", or the refusal.
[[nodiscard]] std::string reason_of(const Error& error);

// Returns the error with the action that has failed, such as "read /etc/lvsd/key". The action goes before the sentence
// of a refusal. In an error with a code, it replaces the context.
[[nodiscard]] std::unexpected<Error> fail_to(const std::string& action, const Error& error);

// Returns the name in /proc by which system calls that take no O_PATH descriptor reach this very file.
[[nodiscard]] std::string proc_path(const Fd& file);

}  // namespace lvs
