// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/file_identity.hpp"

#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/text.hpp"

namespace lvs {
namespace {

// The first four fields of a line in passwd(5) or group(5), without the password.
struct AccountLine {
    std::string name;
    id_t id = 0;
    std::string detail;  // the primary group of a user, or the members of a group
};

std::vector<AccountLine> read_account_lines(const std::string& path) {
    const auto text = read_file(path).value_or("");

    std::vector<AccountLine> accounts;
    for (auto line : lines_of(text)) {
        const auto next_field = [&line] {
            const auto field = line.substr(0, line.find(':'));
            line.remove_prefix(std::min(field.size() + 1, line.size()));
            return std::string(field);
        };
        const auto name = next_field();
        next_field();
        const auto id = parse_number(next_field());
        if (id) accounts.push_back({name, static_cast<id_t>(*id), next_field()});
    }
    return accounts;
}

// setgroups(3) would change every thread of the process.
bool set_thread_groups(const std::vector<gid_t>& groups) {
    return ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0;
}

// These calls report no error, and return the former ID. So a second call shows whether the first one has worked.
bool set_thread_ids(uid_t user, gid_t group) {
    ::setfsgid(group);
    ::setfsuid(user);
    return static_cast<gid_t>(::setfsgid(group)) == group && static_cast<uid_t>(::setfsuid(user)) == user;
}

// It is read only once, because the flag belongs to the process, and another thread may have switched just now.
int dumpable_at_start() {
    static const int dumpable = ::prctl(PR_GET_DUMPABLE);
    return dumpable;
}

}  // namespace

FileIdentity file_identity_of(uid_t user) {
    const auto users = read_account_lines("/etc/passwd");
    const auto account = std::ranges::find(users, user, &AccountLine::id);
    if (account == users.end()) return {.user = user, .name = "user " + std::to_string(user)};

    const auto primary = static_cast<gid_t>(parse_number(account->detail).value_or(FileIdentity::kAnonymous));
    FileIdentity identity{.user = user, .group = primary, .groups = {primary}, .name = "user " + account->name};

    for (const auto& group : read_account_lines("/etc/group")) {
        const auto members = split_words(group.detail, ",");
        if (std::ranges::count(members, account->name) != 0) identity.groups.push_back(group.id);
    }
    return identity;
}

FileIdentity file_identity_of_group(gid_t group) {
    const auto groups = read_account_lines("/etc/group");
    const auto found = std::ranges::find(groups, group, &AccountLine::id);
    return {.groups = {group}, .name = "group " + (found != groups.end() ? found->name : std::to_string(group))};
}

FileIdentity common_rights(const FileIdentity& first, const FileIdentity& second) {
    auto common = first.user == second.user ? first : FileIdentity();
    common.groups = first.groups;
    std::erase_if(common.groups, [&second](gid_t group) { return std::ranges::count(second.groups, group) == 0; });
    return common;
}

ScopedFileIdentity::ScopedFileIdentity(const std::optional<FileIdentity>& identity) {
    if (!identity || ::geteuid() != 0) return;

    own_groups_.resize(static_cast<std::size_t>(::getgroups(0, nullptr)));
    LVS_ASSERT(::getgroups(static_cast<int>(own_groups_.size()), own_groups_.data()) >= 0);
    ::prctl(PR_GET_PDEATHSIG, &parent_death_signal_);
    dumpable_at_start();

    is_switched_ = true;
    has_failed_ = !set_thread_groups(identity->groups) || !set_thread_ids(identity->user, identity->group);
}

ScopedFileIdentity::~ScopedFileIdentity() {
    if (!is_switched_) return;
    const int error = errno;

    set_thread_ids(::geteuid(), ::getegid());
    set_thread_groups(own_groups_);

    // Each change of the identity resets these two (prctl(2)).
    ::prctl(PR_SET_PDEATHSIG, parent_death_signal_);
    ::prctl(PR_SET_DUMPABLE, dumpable_at_start());
    errno = error;
}

}  // namespace lvs
