// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/file_transaction.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/limits.h>
#include <linux/xattr.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <ranges>

#include "lvsd/base/io/runtime.hpp"

namespace lvs {
namespace {

Fd open_folder(const Fd& parent, const char* name) {
    return Fd(::openat(parent.get(), name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

// Some file systems cannot sync a folder, so a failure is no error.
void sync_folder(const ResolvedPath& place) {
    (void)place.folder_rights.call([&place] { return ::fsync(open_folder(place.folder, ".").get()); });
}

Result<int> unlink_beside(const ResolvedPath& place, const std::string& name, int flags = 0) {
    return place.folder_rights.call([&] { return ::unlinkat(place.folder.get(), name.c_str(), flags); });
}

// An ACL includes the mode.
bool set_mode_and_acl(const Fd& file, const Permissions& wanted) {
    if (!wanted.acl.empty())
        return ::fsetxattr(file.get(), XATTR_NAME_POSIX_ACL_ACCESS, wanted.acl.data(), wanted.acl.size(), 0) == 0;

    ::fremovexattr(file.get(), XATTR_NAME_POSIX_ACL_ACCESS);  // it may have inherited one from its folder
    return ::fchmod(file.get(), wanted.mode) == 0;
}

// Sets as much as this thread may. The owner comes last, because only the owner may change the rest.
void set_permissions(const Fd& file, const Permissions& wanted) {
    constexpr auto kUnchanged = static_cast<id_t>(-1);
    const auto owner = wanted.owner.value_or(Permissions::Owner{kUnchanged, kUnchanged});

    const bool has_group = ::fchown(file.get(), kUnchanged, owner.group) == 0;
    if (!has_group || !set_mode_and_acl(file, wanted)) ::fchmod(file.get(), without_group_rights(wanted.mode));
    static_cast<void>(!::fchown(file.get(), owner.user, kUnchanged));
}

bool has_owner(const Fd& file, const Permissions::Owner& owner) {
    struct stat about {};
    return ::fstat(file.get(), &about) == 0 && about.st_uid == owner.user && about.st_gid == owner.group;
}

bool is_own_private_folder(const Fd& folder) {
    struct stat about {};
    return ::fstat(folder.get(), &about) == 0 && about.st_uid == ::geteuid() && (about.st_mode & 077U) == 0;
}

Result<Fd> create_file(const PathRights& creator, const Fd& folder, const char* name, const Permissions& wanted) {
    const auto created = creator.call([&] {
        Fd file(::openat(folder.get(), name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
        if (file) set_permissions(file, wanted);
        return file.release();
    });
    if (!created) return std::unexpected(created.error());
    return Fd(*created);
}

// The systemd unit has no CAP_CHOWN, so the owner must create the file.
// It gets a folder for that, inside a private one.
Result<Fd> create_file_as_owner(const Fd& folder, const std::string& name, const Permissions& wanted) {
    // If one of these steps fails, so does the creation. A crash may have left all three entries.
    const auto outer_name = name + ".d";
    ::mkdirat(folder.get(), outer_name.c_str(), 0700);
    const auto outer = open_folder(folder, outer_name.c_str());
    if (!is_own_private_folder(outer)) return fail_errno(EEXIST, "");

    ::mkdirat(outer.get(), ".open", 0700);
    const auto inner = open_folder(outer, ".open");
    ::fchmod(inner.get(), 0777);
    ::unlinkat(inner.get(), "file", 0);

    const PathRights owner{FileIdentity{.user = wanted.owner->user, .group = wanted.owner->group}};
    auto file = create_file(owner, inner, "file", wanted);
    if (file && ::renameat(inner.get(), "file", folder.get(), name.c_str()) != 0) file = fail_errno(errno, "");

    ::unlinkat(outer.get(), ".open", AT_REMOVEDIR);
    ::unlinkat(folder.get(), outer_name.c_str(), AT_REMOVEDIR);
    return file;
}

// Creates the empty file `name` beside `place`.
Result<Fd> create_staged_file(const ResolvedPath& place, const std::string& name, const Permissions& wanted) {
    if (const auto allowed = place.check_folder_writable(); !allowed) return std::unexpected(allowed.error());
    (void)unlink_beside(place, name);  // a crash may have left it

    if (!wanted.owner) return create_file(place.folder_rights, place.folder, name.c_str(), wanted);

    if (auto user = place.folder_rights; user.identity && user.identity->user == wanted.owner->user) {
        user.identity->group = wanted.owner->group;
        return create_file(user, place.folder, name.c_str(), wanted);
    }

    // The user of the folder must never own this file, not even for a moment. It may be a secret of somebody else.
    auto file = create_file(PathRights(), place.folder, name.c_str(), wanted);
    if (!file || has_owner(*file, *wanted.owner)) return file;

    auto with_owner = create_file_as_owner(place.folder, name, wanted);
    return with_owner ? std::move(with_owner) : std::move(file);
}

}  // namespace

std::optional<Permissions> permissions_of(const std::string& path) {
    const auto resolved = resolve_path(path);
    if (!resolved || !resolved->file) return std::nullopt;

    std::string acl(XATTR_SIZE_MAX, '\0');
    const auto size =
        ::getxattr(proc_path(resolved->file).c_str(), XATTR_NAME_POSIX_ACL_ACCESS, acl.data(), acl.size());
    acl.resize(size < 0 ? 0 : static_cast<std::size_t>(size));

    const auto& about = resolved->about;
    return Permissions{.mode = about.st_mode & 0777U, .owner = {{about.st_uid, about.st_gid}}, .acl = acl};
}

bool is_in_own_folder(const std::string& path) {
    const auto folder = std::filesystem::path(path).replace_filename(".");
    struct stat about {};
    if (::stat(folder.c_str(), &about) != 0) return false;

    return about.st_uid == ::geteuid() && (about.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

mode_t without_group_rights(mode_t mode) {
    const mode_t as_others = (mode & 0007U) << 3U;
    return mode & (0707U | as_others);
}

FileTransaction::~FileTransaction() {
    for (const auto& change : changes_) {
        const auto place = resolve_path(change.path);
        if (place && change.staged_name) (void)unlink_beside(*place, *change.staged_name);
    }

    // A folder that has got a file stays.
    for (const auto& folder : std::views::reverse(new_folders_))
        if (const auto place = resolve_path(folder, LastLink::stay))
            (void)unlink_beside(*place, place->name, AT_REMOVEDIR);
}

Result<ResolvedPath> FileTransaction::resolve_making_folders(const std::string& path, const Permissions& permissions) {
    // Another user could remove each new folder at once.
    constexpr int kMaxNewFolders = 128;

    for (int count = 0; count < kMaxNewFolders; ++count) {
        auto place = resolve_path(path);
        if (!place || !place->lacks_folder) return place;

        const auto made = place->folder_rights.call([&] {
            if (::mkdirat(place->folder.get(), place->name.c_str(), 0700) != 0) return -1;
            set_permissions(open_folder(place->folder, place->name.c_str()), permissions);
            return 0;
        });
        if (!made) return std::unexpected(made.error());

        sync_folder(*place);
        new_folders_.push_back(place->location);
    }
    return fail_errno(ENAMETOOLONG, "");
}

Result<void> FileTransaction::make_folders(const std::string& path, const Permissions& permissions) {
    const auto place = resolve_making_folders(std::filesystem::path(path) / ".", permissions);
    if (!place) return fail_to("make " + path, place.error());
    return {};
}

Result<void> FileTransaction::write(const std::string& path, std::string_view text, const Permissions& permissions,
                                    ReadBack read_back) {
    const auto action = "write " + path;
    const auto place = resolve_making_folders(path, {.mode = 0755});
    if (!place) return fail_to(action, place.error());
    if (place->file && !S_ISREG(place->about.st_mode)) return refusal(action + ": it is not a regular file");

    // No pattern of `include` matches this name. It has a number, because two paths can lead to one file.
    const auto staged_name = fmt::format(".{}.lvsd{}", place->name, changes_.size());
    const auto file = create_staged_file(*place, staged_name, permissions);
    if (!file) return fail_to(action, file.error());
    changes_.push_back({path, staged_name});

    if (const auto written = write_all(*file, text); !written) return fail_to(action, written.error());
    if (::fsync(file->get()) != 0) return fail_errno(errno, action);

    if (read_back == ReadBack::no) return {};
    const auto again = open_path(place->location.parent_path() / staged_name, O_RDONLY | O_NONBLOCK);
    if (!again && is_refusal(again.error())) return fail_to(action + " so that lvsd can read it", again.error());
    return {};
}

Result<void> FileTransaction::remove(const std::string& path) {
    const auto place = resolve_path(path, LastLink::stay);
    if (!place) return fail_to("remove " + path, place.error());
    if (!place->file) return {};

    if (const auto allowed = place->check_folder_writable(); !allowed)
        return fail_to("remove " + path, allowed.error());
    changes_.push_back({path, std::nullopt});
    return {};
}

Result<void> FileTransaction::carry_out(const Change& change) {
    const auto place = resolve_path(change.path, change.staged_name ? LastLink::follow : LastLink::stay);
    if (!place) return std::unexpected(place.error());

    const auto done = place->folder_rights.call([&] {
        const int folder = place->folder.get();
        if (change.staged_name) return ::renameat(folder, change.staged_name->c_str(), folder, place->name.c_str());
        return place->file ? ::unlinkat(folder, place->name.c_str(), 0) : 0;
    });
    if (!done) return std::unexpected(done.error());

    sync_folder(*place);
    return {};
}

Result<void> FileTransaction::commit() {
    for (const auto& change : changes_)
        if (const auto done = carry_out(change); !done)
            return fail_to((change.staged_name ? "replace " : "remove ") + change.path, done.error());

    changes_.clear();
    new_folders_.clear();
    return {};
}

Result<void> replace_file(const std::string& path, std::string_view text, const Permissions& permissions,
                          ReadBack read_back) {
    FileTransaction transaction;
    if (auto staged = transaction.write(path, text, permissions, read_back); !staged) return staged;
    return transaction.commit();
}

}  // namespace lvs
