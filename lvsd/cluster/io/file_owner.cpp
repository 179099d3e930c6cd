// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/io/file_owner.hpp"

#include <fcntl.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "lvsd/runtime/fd.hpp"

namespace lvs::cluster {
namespace {

// Only this thread takes the other identity. The kernel then forbids core dumps of the process, which is undone here.
Fd create_as_owner(const struct stat& model, int folder, const char* name) {
    const int was_dumpable = ::prctl(PR_GET_DUMPABLE);
    ::setfsgid(model.st_gid);
    ::setfsuid(model.st_uid);
    Fd file(::openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    const bool is_done =
        ::fchown(file.get(), model.st_uid, model.st_gid) == 0 && ::fchmod(file.get(), model.st_mode & 0777U) == 0;
    ::setfsuid(::geteuid());
    ::setfsgid(::getegid());
    ::prctl(PR_SET_DUMPABLE, was_dumpable);
    if (!is_done) return Fd();
    return file;
}

// The systemd unit has no CAP_CHOWN, so the owner must create the file. It gets a folder for that, inside a private one.
bool replace_as_owner(const struct stat& model, const std::string& path, std::string_view text) {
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

void copy_owner_and_mode(const struct stat& model, const std::string& path, std::string_view text) {
    const bool has_group = ::chown(path.c_str(), static_cast<uid_t>(-1), model.st_gid) == 0;
    ::chmod(path.c_str(), model.st_mode & (has_group || (model.st_mode & S_IROTH) != 0 ? 0777U : 0700U));
    if (::chown(path.c_str(), model.st_uid, model.st_gid) != 0) (void)replace_as_owner(model, path, text);
}

}  // namespace lvs::cluster
