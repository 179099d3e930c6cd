// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/io/programs.hpp"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <set>

#include "lvsd/base/io/processes.hpp"
#include "lvsd/base/io/read_script.hpp"
#include "lvsd/base/script.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/host/preflight/configured_paths.hpp"

namespace lvs::preflight {
namespace {

struct User {
    std::string name;
    uid_t id = 0;
    std::vector<gid_t> groups;
};

// The user that programs run as. Falls back to "nobody" if `name` does not exist.
User find_user(const std::string& name) {
    const auto* entry = ::getpwnam(name.c_str());
    if (entry == nullptr) entry = ::getpwnam("nobody");
    if (entry == nullptr) return {.name = name, .id = 65534, .groups = {}};
    User out{.name = entry->pw_name, .id = entry->pw_uid, .groups = std::vector<gid_t>(64)};
    int count = static_cast<int>(out.groups.size());
    ::getgrouplist(entry->pw_name, entry->pw_gid, out.groups.data(), &count);
    out.groups.resize(static_cast<std::size_t>(std::clamp(count, 0, 64)));
    return out;
}

// Checks only the permission bits, not access control lists.
bool has_execute_bit(const struct stat& info, const User& user) {
    const auto mode = info.st_mode;
    if (user.id == 0) return S_ISDIR(mode) || (mode & 0111U) != 0;
    if (info.st_uid == user.id) return (mode & S_IXUSR) != 0;
    if (std::ranges::find(user.groups, info.st_gid) != user.groups.end()) return (mode & S_IXGRP) != 0;
    return (mode & S_IXOTH) != 0;
}

// Why the program cannot run. Empty if it can, or if the caller lacks the permission to find out.
std::string problem_with(const std::string& program, const User& user) {
    std::filesystem::path part;
    for (const auto& name : std::filesystem::path(program)) {
        part /= name;
        struct stat info {};
        if (::stat(part.c_str(), &info) != 0) {
            if (errno == EACCES && ::geteuid() != 0) return "";
            return fmt::format("{} does not exist", program);
        }
        const bool is_last = part == program;
        if (is_last && !S_ISREG(info.st_mode)) return fmt::format("{} is not a program", program);
        if (!has_execute_bit(info, user))
            return fmt::format("user {} may not run {}, because of the permissions of {}", user.name, program,
                               part.string());
    }
    return "";
}

// The text of the program if it is a script, otherwise its command line.
std::string text_of(const std::vector<std::string>& argv) {
    if (const auto text = read_script(argv.front()); text && text->starts_with("#!")) return *text;
    return fmt::format("{}", fmt::join(argv, " "));
}

class ProgramCheck {
public:
    explicit ProgramCheck(std::string path) : path_(std::move(path)) {}

    void check(const std::string& where, const std::vector<std::string>& argv, const User& user) {
        if (const auto failure = problem_with(argv.front(), user); !failure.empty()) {
            out_.push_back({path_, 0, 0, fmt::format("{}: {}", where, failure)});
            return;
        }

        for (const auto& program : wrapped_programs(argv))
            if (const auto failure = problem_with(program, user); !failure.empty())
                out_.push_back({path_, 0, 0, fmt::format("{}: {}", where, failure)});
        for (const auto& fault : script_faults(argv, read_script))
            out_.push_back({path_, 0, 0, fmt::format("{}: {}", where, fault.text)});
    }

    void check_tracker(const model::Tracker& tracker, const User& user) {
        if (tracker.kind == model::TrackerKind::process && ::geteuid() == 0 && processes_are_hidden())
            out_.push_back({path_, 0, 0,
                            fmt::format("[tracker.{}]: access to the processes of other users is denied; mount /proc "
                                        "with `hidepid=invisible` or without `hidepid`",
                                        tracker.name)});

        if (tracker.kind != model::TrackerKind::script || tracker.script.empty()) return;
        const auto where = fmt::format("[tracker.{}]", tracker.name);
        const auto process = user.id == 0 ? std::nullopt : signalled_process(text_of(tracker.script));
        if (!process) return;
        out_.push_back({path_, 0, 0,
                        fmt::format("{}: the script sends signal 0 to look for a process. This always fails, because "
                                    "user {} may not signal processes of other users; use `process = \"{}\"` instead "
                                    "of `script`",
                                    where, user.name, process->empty() ? "NAME" : *process)});
    }

    [[nodiscard]] std::vector<config::Diagnostic> take() { return std::move(out_); }

private:
    std::string path_;
    std::vector<config::Diagnostic> out_;
};

}  // namespace

std::optional<std::string> signalled_process(std::string_view command) {
    const auto words = split_words<std::string>(command, " \t\r\n\"'`;|&<>()");  // also at quotes and operators
    const auto is_signal_0 = [&](std::size_t at) {
        if (words[at] == "-0") return true;
        return at + 1 < words.size() && (words[at] == "-s" || words[at] == "-n") && words[at + 1] == "0";
    };

    for (std::size_t at = 0; at + 1 < words.size(); ++at) {
        const auto program = words[at].substr(words[at].rfind('/') + 1);
        if (program != "killall" && program != "pkill" && program != "kill") continue;

        bool sends_0 = false;
        std::size_t next = at + 1;
        for (; next < words.size() && (words[next].starts_with('-') || words[next] == "0"); ++next)
            sends_0 = sends_0 || is_signal_0(next);
        if (!sends_0) continue;
        return program == "kill" || next == words.size() ? "" : words[next];
    }
    return std::nullopt;
}

std::vector<config::Diagnostic> program_warnings(const model::Config& config, const std::string& path) {
    std::map<std::string, User> users;  // a name service can be slow
    const auto user_named = [&users](const std::string& name) -> const User& {
        if (!users.contains(name)) users.emplace(name, find_user(name));
        return users.at(name);
    };

    ProgramCheck programs(path);
    for (const auto& program : configured_paths(config))
        if (program.use == PathUse::run) programs.check(program.where, program.argv, user_named(program.user));
    for (const auto& tracker : config.trackers)
        programs.check_tracker(tracker, user_named(tracker.user.empty() ? config.global.checker_user : tracker.user));
    return programs.take();
}

std::vector<config::Diagnostic> account_warnings(const model::Config& config, const std::string& path) {
    std::vector<config::Diagnostic> warnings;
    std::set<std::string> seen;
    for (const auto& service : config.services)
        for (const auto& account : service.may_drain) {
            if (!seen.insert(account).second) continue;

            const bool is_group = account.starts_with('@');
            const auto name = is_group ? account.substr(1) : account;
            const bool exists = is_group ? ::getgrnam(name.c_str()) != nullptr : ::getpwnam(name.c_str()) != nullptr;
            if (exists) continue;

            warnings.push_back(
                {path, 0, 0,
                 fmt::format("[virtual_service.{}]: `may_drain` names the {} {}, which this machine does "
                             "not have; create it, or correct the name",
                             service.name, is_group ? "group" : "user", name)});
        }
    return warnings;
}

}  // namespace lvs::preflight
