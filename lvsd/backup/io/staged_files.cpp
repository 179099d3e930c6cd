// SPDX-License-Identifier: GPL-2.0-or-later
#include <fcntl.h>
#include <fmt/core.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <ranges>

#include "lvsd/backup/io/backup.hpp"
#include "lvsd/cluster/io/file_owner.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::backup {
namespace {

constexpr auto kUnchanged = static_cast<id_t>(-1);

id_t numeric_id(const std::string& name) {
    id_t out = kUnchanged;
    const auto* end = name.data() + name.size();
    return std::from_chars(name.data(), end, out).ptr == end ? out : kUnchanged;
}

}  // namespace

StagedFiles::~StagedFiles() {
    for (const auto& [hidden, place] : files_)
        ::unlink(hidden.c_str());
    for (const auto& folder : std::views::reverse(folders_))
        ::rmdir(folder.c_str());
}

unsigned StagedFiles::set_owner(int fd, const std::string& path, const Entry& entry) {
    if (entry.user.empty()) return entry.mode;
    const auto* user = ::getpwnam(entry.user.c_str());
    const auto* group = ::getgrnam(entry.group.c_str());
    const auto user_id = user != nullptr ? user->pw_uid : numeric_id(entry.user);
    const auto group_id = group != nullptr ? group->gr_gid : numeric_id(entry.group);
    if (::fchown(fd, user_id, group_id) == 0 && user_id != kUnchanged && group_id != kUnchanged) return entry.mode;
    notes_.push_back(fmt::format("{} cannot get its owner {}:{} on this machine.", path, entry.user, entry.group));
    return cluster::without_group_rights(entry.mode);
}

Result<void> StagedFiles::make_folder(const std::string& path, unsigned mode) {
    if (::access(path.c_str(), F_OK) == 0) return {};
    if (auto made = make_folder(std::filesystem::path(path).parent_path()); !made) return made;
    if (::access(path.c_str(), F_OK) == 0) return {};  // it ends with "/" or ".."
    if (::mkdir(path.c_str(), 0700) != 0) return fail_errno(errno, "cannot make " + path);
    folders_.push_back(path);
    const Fd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (const auto model = models_.find(name_of_file(path)); model != models_.end())
        mode = set_owner(folder.get(), path, model->second) & 0775U;
    if (::fchmod(folder.get(), mode) != 0) return fail_errno(errno, "cannot make " + path);
    sync_directory_of(path);
    return {};
}

Result<void> StagedFiles::add(const std::string& path, const Entry& entry, bool is_secret) {
    const std::string folder = std::filesystem::path(path).parent_path();
    if (auto made = make_folder(folder); !made) return made;
    auto hidden = folder + "/.lvsd-XXXXXX";
    const Fd file(::mkostemp(hidden.data(), O_CLOEXEC));
    if (!file) return fail_errno(errno, "cannot write " + path);
    files_.emplace_back(hidden, path);
    for (std::string_view rest = entry.text; !rest.empty();) {
        const auto size = ::write(file.get(), rest.data(), rest.size());
        if (size < 0) return fail_errno(errno, "cannot write " + path);
        rest.remove_prefix(static_cast<std::size_t>(size));
    }
    auto mode = set_owner(file.get(), path, entry);
    if (is_secret && (mode & S_IROTH) != 0 && !config::is_restricted(folder)) mode &= 0700U;
    if (::fchmod(file.get(), mode) != 0 || ::fsync(file.get()) != 0) return fail_errno(errno, "cannot write " + path);
    return {};
}

Result<void> StagedFiles::commit() {
    for (const auto& [hidden, place] : files_)
        if (std::filesystem::exists(place) && !std::filesystem::is_regular_file(place))
            return refusal(fmt::format("cannot write {}: it is no plain file", place));
    for (const auto& [hidden, place] : files_) {
        if (::rename(hidden.c_str(), place.c_str()) != 0) return fail_errno(errno, "cannot replace " + place);
        sync_directory_of(place);
    }
    files_.clear();
    folders_.clear();
    return {};
}

}  // namespace lvs::backup
