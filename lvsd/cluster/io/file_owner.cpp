// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/io/file_owner.hpp"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "lvsd/runtime/fd.hpp"

namespace lvs::cluster {
namespace {

constexpr const char* kAcl = "system.posix_acl_access";

// An ACL includes the mode.
bool copy_mode_and_acl(const Permissions& model, const Fd& file) {
    if (!model.acl.empty()) return ::fsetxattr(file.get(), kAcl, model.acl.data(), model.acl.size(), 0) == 0;
    ::fremovexattr(file.get(), kAcl);  // it may have inherited one from its folder
    return ::fchmod(file.get(), model.mode) == 0;
}

// Only this thread takes the other identity. The kernel then forbids core dumps of the process, which is undone here.
Fd create_as_owner(const Permissions& model, int folder, const char* name) {
    const int was_dumpable = ::prctl(PR_GET_DUMPABLE);
    ::setfsgid(model.group);
    ::setfsuid(model.owner);
    Fd file(::openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    const bool is_done = ::fchown(file.get(), model.owner, model.group) == 0 && copy_mode_and_acl(model, file);
    ::setfsuid(::geteuid());
    ::setfsgid(::getegid());
    ::prctl(PR_SET_DUMPABLE, was_dumpable);
    if (!is_done) return Fd();
    return file;
}

// The systemd unit has no CAP_CHOWN, so the owner must create the file. It gets a folder for that, inside a private one.
bool replace_as_owner(const Permissions& model, const std::string& path, std::string_view text) {
    const auto outer = path + ".d", inner = outer + "/.open";
    std::error_code ignored;
    std::filesystem::remove_all(outer, ignored);  // after a crash
    if (::mkdir(outer.c_str(), 0700) != 0) return false;
    ::mkdir(inner.c_str(), 0700);
    const Fd folder(::open(inner.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    ::fchmod(folder.get(), 0777);  // if one of these fails, so does the write
    const auto file = create_as_owner(model, folder.get(), "file");
    const bool is_written =
        ::write(file.get(), text.data(), text.size()) == std::ssize(text) && ::fsync(file.get()) == 0;
    const bool is_done = is_written && ::renameat(folder.get(), "file", AT_FDCWD, path.c_str()) == 0;
    std::filesystem::remove_all(outer, ignored);
    return is_done;
}

}  // namespace

std::optional<Permissions> permissions_of(const std::string& path) {
    struct stat about {};
    if (::stat(path.c_str(), &about) != 0) return std::nullopt;
    std::string acl(XATTR_SIZE_MAX, '\0');
    const auto size = ::getxattr(path.c_str(), kAcl, acl.data(), acl.size());
    acl.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
    return Permissions{about.st_uid, about.st_gid, about.st_mode & 0777U, acl};
}

mode_t without_group_rights(mode_t mode) {
    const mode_t as_others = (mode & 0007U) << 3U;
    return mode & (0707U | as_others);
}

void copy_permissions(const Permissions& model, const std::string& path, std::string_view text) {
    const Fd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
    const bool has_group = ::fchown(file.get(), static_cast<uid_t>(-1), model.group) == 0;
    if (!has_group || !copy_mode_and_acl(model, file)) ::fchmod(file.get(), without_group_rights(model.mode));
    if (::fchown(file.get(), model.owner, model.group) != 0) (void)replace_as_owner(model, path, text);
}

}  // namespace lvs::cluster
