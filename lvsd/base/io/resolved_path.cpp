// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/resolved_path.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <fnmatch.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/magic.h>
#include <linux/xattr.h>

#include <cerrno>
#include <climits>
#include <deque>
#include <set>
#include <utility>

#include "lvsd/base/io/read_script.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/script.hpp"
#include "lvsd/base/text.hpp"

namespace lvs {
namespace {

constexpr int kMaxLinks = 40;  // as in path_resolution(7)
constexpr std::string_view kWildcards = "*?[\\";

// In a user namespace, the files of the real root appear under another ID. The owner of / has that ID, too.
bool is_root(uid_t user) {
    struct stat top {};
    return user == 0 || (::stat("/", &top) == 0 && user == top.st_uid);
}

// Returns the rights that all have who may write to this file without owning it. Absent: there are no such users.
std::optional<FileIdentity> other_writers(const Fd& file, const struct stat& about) {
    if ((about.st_mode & S_IWOTH) != 0) return FileIdentity();
    if ((about.st_mode & S_IWGRP) == 0) return std::nullopt;

    // With an ACL, the bit of the group stands for any user that it names (acl(5)).
    if (::getxattr(proc_path(file).c_str(), XATTR_NAME_POSIX_ACL_ACCESS, nullptr, 0) > 0) return FileIdentity();
    if (about.st_gid == 0) return std::nullopt;
    return file_identity_of_group(about.st_gid);
}

bool is_in_proc(const Fd& file) {
    struct statfs file_system {};
    return ::fstatfs(file.get(), &file_system) == 0 && file_system.f_type == PROC_SUPER_MAGIC;
}

void restrict_to(PathRights& rights, const FileIdentity& identity, const std::string& part) {
    if (!rights.identity) rights.because_of = part;
    rights.identity = rights.identity ? common_rights(*rights.identity, identity) : identity;
}

// One walk along a path. openat2(2) cannot do this, and RestrictSUIDSGID of the systemd unit forbids it anyway.
class PathWalk {
public:
    Result<ResolvedPath> run(const std::string& path, LastLink last_link) {
        prepend(path);
        for (;;) {
            if (const auto opened = open_next_entry(); !opened) return std::unexpected(opened.error());
            judge_entry();

            const bool is_last = names_.empty();
            const bool is_link = S_ISLNK(at_.about.st_mode);
            if (is_link && (!is_last || last_link == LastLink::follow)) {
                if (const auto followed = follow_link(); !followed) return std::unexpected(followed.error());
            } else if (is_last || !at_.file) {
                at_.lacks_folder = !is_last;
                return std::move(at_);
            } else {
                enter_folder();
            }
        }
    }

private:
    // An absolute path begins with the name "/", which openat(2) finds from any folder.
    void prepend(const std::string& path) {
        const auto names = split_words<std::string>(path, "/");
        names_.insert(names_.begin(), names.begin(), names.end());
        if (path.starts_with('/')) names_.emplace_front("/");
    }

    Result<void> open_next_entry() {
        at_.name = names_.front();
        names_.pop_front();
        at_.location = (folder_location_ / at_.name).lexically_normal();

        // Only with O_DIRECTORY does the kernel mount a folder of autofs.
        const auto opened = at_.folder_rights.call([this] {
            constexpr int kFlags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
            const int folder = ::openat(at_.folder.get(), at_.name.c_str(), kFlags | O_DIRECTORY);
            return folder >= 0 ? folder : ::openat(at_.folder.get(), at_.name.c_str(), kFlags);
        });
        if (!opened && opened.error().code != std::errc::no_such_file_or_directory)
            return std::unexpected(opened.error());

        at_.file.reset(opened.value_or(-1));
        at_.about = {};
        if (at_.file && ::fstat(at_.file.get(), &at_.about) != 0) return fail_errno(errno, "");

        // The kernel opens /proc/self to this process, whatever its identity is.
        const auto& rights = at_.folder_rights;
        if (rights.identity && is_in_proc(at_.file))
            return refusal(fmt::format("{} can change {}, and it leads into /proc; name the file in /proc itself",
                                       rights.identity->name, rights.because_of));
        return {};
    }

    // Finds out who can have put the entry into its folder, and who can change its content.
    void judge_entry() {
        at_.file_rights = at_.folder_rights;
        if (folder_writers_) judge_entry_of_shared_folder();

        const auto& entry = at_.about;
        const bool has_other_owner = !is_root(entry.st_uid) && !S_ISLNK(entry.st_mode);
        const bool has_other_writers = S_ISREG(entry.st_mode) && other_writers(at_.file, entry);
        if (has_other_owner || has_other_writers) note_foreign(at_.location);
        if (has_other_owner && S_ISDIR(entry.st_mode)) restrict_to_owner();
    }

    void judge_entry_of_shared_folder() {
        const auto& entry = at_.about;
        const bool is_hard_link = !S_ISDIR(entry.st_mode) && entry.st_nlink > 1;

        // In a sticky folder such as /tmp, nobody else can replace an entry of root.
        if (is_folder_sticky_ && at_.file && is_root(entry.st_uid) && !is_hard_link) return;
        note_foreign(folder_location_);
        if (!at_.file || S_ISDIR(entry.st_mode)) return;

        // Any writer of the folder can have given this name to a file of root.
        if (is_hard_link || is_root(entry.st_uid))
            restrict_to(at_.file_rights, *folder_writers_, folder_location_);
        else
            restrict_to_owner();
    }

    void restrict_to_owner() {
        const auto& present = at_.file_rights.identity;
        if (present && present->user == at_.about.st_uid) return;
        restrict_to(at_.file_rights, file_identity_of(at_.about.st_uid), at_.location);
    }

    void note_foreign(const std::string& part) {
        if (at_.foreign_part.empty()) at_.foreign_part = part;
    }

    Result<void> follow_link() {
        ++links_;
        if (links_ > kMaxLinks) return fail_errno(ELOOP, "");

        // The text of this link is "/", whichever files that process sees.
        if (at_.name == "root" && is_in_proc(at_.file))
            return refusal(at_.location.string() +
                           " leads to the mounts of a process; mount the folder where lvsd runs");

        std::string target(PATH_MAX, '\0');
        const auto size = ::readlinkat(at_.file.get(), "", target.data(), target.size());
        if (size <= 0) return fail_errno(size == 0 ? ENOENT : errno, "");
        target.resize(static_cast<std::size_t>(size));

        at_.folder_rights = at_.file_rights;
        prepend(target);
        return {};
    }

    // If the entry is no folder, the next openat(2) fails with ENOTDIR.
    void enter_folder() {
        folder_writers_ = other_writers(at_.file, at_.about);
        is_folder_sticky_ = (at_.about.st_mode & S_ISVTX) != 0;
        folder_location_ = at_.location;
        at_.folder_rights = at_.file_rights;
        at_.folder = std::move(at_.file);
    }

    std::deque<std::string> names_;  // the rest of the path
    int links_ = 0;
    ResolvedPath at_;

    // These describe `at_.folder`.
    std::filesystem::path folder_location_;
    std::optional<FileIdentity> folder_writers_;
    bool is_folder_sticky_ = false;
};

bool is_absent(const Error& error) {
    return error.code == std::errc::no_such_file_or_directory || error.code == std::errc::not_a_directory;
}

// Returns the entries of `folder` that match one level of a pattern. A plain name needs no right to list the folder.
Result<std::vector<std::string>> names_matching(const std::string& folder, const std::string& pattern) {
    std::vector<std::string> names;
    if (pattern.find_first_of(kWildcards) == std::string::npos) {
        const auto entry = resolve_path(folder + pattern, LastLink::stay);
        if (!entry) return std::unexpected(entry.error());
        if (entry->file) names.push_back(pattern);
        return names;
    }

    auto opened = open_path(folder + '.', O_RDONLY | O_DIRECTORY);
    if (!opened) return std::unexpected(opened.error());
    DIR* list = ::fdopendir(opened->get());
    if (list == nullptr) return fail_errno(errno, "");
    (void)opened->release();

    while (const auto* entry = ::readdir(list))
        if (::fnmatch(pattern.c_str(), entry->d_name, FNM_PERIOD) == 0) names.emplace_back(entry->d_name);
    ::closedir(list);
    return names;
}

}  // namespace

Result<int> PathRights::call(const std::function<int()>& system_call) const {
    const ScopedFileIdentity switched(identity);
    if (switched.has_failed())
        return refusal(
            fmt::format("{} can change {}, and lvsd cannot take these rights; give it CAP_SETUID and CAP_SETGID",
                        identity->name, because_of));

    const int result = system_call();
    if (result >= 0) return result;

    const int error = errno;
    if (error != EACCES || !identity || ::geteuid() != 0) return fail_errno(error, "");
    return refusal(
        fmt::format("{0} can change {1}, so lvsd has only the rights of {0} there, and permission is denied; use a "
                    "folder that only root can change (chown root, chmod go-w), or let {0} use the file",
                    identity->name, because_of));
}

Result<Fd> ResolvedPath::open(int flags, mode_t mode) const {
    flags |= O_CLOEXEC | O_NOCTTY;
    if (lacks_folder || (!file && (flags & O_CREAT) == 0)) return fail_errno(ENOENT, "");

    // The writers of a shared folder could replace a file of root there. So they gain nothing if we only write to it.
    const bool reveals_nothing = (flags & O_ACCMODE) == O_WRONLY && about.st_nlink == 1 && is_root(about.st_uid);
    const auto& rights = reveals_nothing ? folder_rights : file_rights;

    const auto opened = rights.call([&] {
        if (file) return ::open(proc_path(file).c_str(), flags & ~O_CREAT, mode);
        return ::openat(folder.get(), name.c_str(), flags | O_EXCL, mode);
    });
    if (opened) return Fd(*opened);

    if (file && ::access("/proc/self/fd", F_OK) != 0) return refusal("lvsd needs /proc to open it; mount /proc");
    return std::unexpected(opened.error());
}

Result<void> ResolvedPath::check_folder_writable() const {
    const auto allowed = folder_rights.call([this] { return ::faccessat(folder.get(), ".", W_OK | X_OK, AT_EACCESS); });
    if (!allowed) return std::unexpected(allowed.error());
    return {};
}

Result<ResolvedPath> resolve_path(const std::string& path, LastLink last_link) {
    std::error_code error;
    const auto absolute = std::filesystem::absolute(path, error);
    if (error) return fail_errno(error.value(), "");
    return PathWalk().run(absolute, last_link);
}

Result<Fd> open_path(const std::string& path, int flags, mode_t mode) {
    const auto resolved = resolve_path(path);
    if (!resolved) return std::unexpected(resolved.error());
    return resolved->open(flags, mode);
}

Result<void> check_replaceable(const std::string& path, LastLink last_link) {
    const auto place = resolve_path(path, last_link);
    if (!place) return std::unexpected(place.error());
    return place->check_folder_writable();
}

Result<std::string> read_path(const std::string& path, std::size_t max_bytes) {
    const auto file = open_path(path, O_RDONLY | O_NONBLOCK);
    if (!file) return std::unexpected(file.error());

    struct stat about {};
    if (::fstat(file->get(), &about) != 0) return fail_errno(errno, "");
    if (!S_ISREG(about.st_mode)) return refusal("it is not a regular file");

    auto text = read_up_to(*file, max_bytes + 1);
    if (text && text->size() > max_bytes) return refusal(fmt::format("it has more than {} bytes", max_bytes));
    return text;
}

std::vector<std::string> paths_matching(const std::string& pattern) {
    // Each level is listed with its own rights. The folders end with a slash, unless they are the working directory.
    const auto fixed_size = pattern.rfind('/', pattern.find_first_of(kWildcards)) + 1;  // npos + 1 is 0
    std::set<std::string> paths{pattern.substr(0, fixed_size)};
    const auto levels = split_words<std::string>(pattern.substr(fixed_size), "/");
    std::set<std::string> unreadable;

    for (const auto& level : levels) {
        const auto* separator = &level == &levels.back() ? "" : "/";
        for (const auto& folder : std::exchange(paths, {})) {
            const auto names = names_matching(folder, level);
            if (!names && !is_absent(names.error())) unreadable.insert(folder + level);
            for (const auto& name : names.value_or(std::vector<std::string>()))
                paths.insert(folder + name + separator);
        }
    }

    paths.merge(unreadable);
    return {paths.begin(), paths.end()};
}

Result<void> check_root_may_run(const std::vector<std::string>& argv) {
    for (const auto& file : code_files(argv, read_script)) {
        const auto resolved = resolve_path(file);
        if (!resolved) return fail_to("run " + file, resolved.error());
        if (resolved->foreign_part.empty()) continue;

        return refusal(
            fmt::format("run {} as root: another user can change {}; let only root change the program and its folders "
                        "(chown root, chmod go-w), or set another `user`",
                        file, resolved->foreign_part));
    }
    return {};
}

std::string reason_of(const Error& error) {
    return is_refusal(error) ? error.context : error.code.message();
}

std::unexpected<Error> fail_to(const std::string& action, const Error& error) {
    return is_refusal(error) ? fail_in(action, error) : std::unexpected(Error{error.code, action});
}

std::string proc_path(const Fd& file) {
    return fmt::format("/proc/self/fd/{}", file.get());
}

}  // namespace lvs
