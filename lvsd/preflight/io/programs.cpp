// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/preflight/io/programs.hpp"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "lvsd/base/script.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/runtime/processes.hpp"
#include "lvsd/runtime/read_script.hpp"
#include "lvsd/runtime/runtime.hpp"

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
    constexpr std::uintmax_t kMax = 65536;
    std::error_code error;
    if (std::filesystem::file_size(argv.front(), error) <= kMax && !error)
        if (const auto text = read_file(argv.front()); text && text->starts_with("#!")) return *text;
    return fmt::format("{}", fmt::join(argv, " "));
}

class ProgramCheck {
public:
    explicit ProgramCheck(std::string path) : path_(std::move(path)) {}

    void check(const std::string& where, const std::vector<std::string>& argv, const User& user) {
        if (argv.empty() || argv.front().empty()) return;
        programs_.insert(argv.front());
        if (const auto failure = problem_with(argv.front(), user); !failure.empty())
            return out_.push_back({path_, 0, 0, fmt::format("{}: {}", where, failure)});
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
        if (const auto* command = param<std::vector<std::string>>(tracker.check.params, "command")) {
            const auto* own = param<std::string>(tracker.check.params, "user");
            check(fmt::format("[tracker.{}]: check", tracker.name), *command, own == nullptr ? user : find_user(*own));
        }
        if (tracker.kind != model::TrackerKind::script || tracker.script.empty()) return;
        const auto where = fmt::format("[tracker.{}]", tracker.name);
        check(where, tracker.script, user);
        const auto process = user.id == 0 ? std::nullopt : signalled_process(text_of(tracker.script));
        if (!process) return;
        out_.push_back({path_, 0, 0,
                        fmt::format("{}: the script sends signal 0 to look for a process. This always fails, because "
                                    "user {} may not signal processes of other users; use `process = \"{}\"` instead "
                                    "of `script`",
                                    where, user.name, process->empty() ? "NAME" : *process)});
    }

    [[nodiscard]] std::vector<config::Diagnostic> take() { return std::move(out_); }
    [[nodiscard]] const std::set<std::string>& programs() const { return programs_; }

private:
    std::set<std::string> programs_;
    std::string path_;
    std::vector<config::Diagnostic> out_;
};

ProgramCheck check_programs(const model::Config& config, const std::string& path) {
    ProgramCheck programs(path);
    const auto checker = find_user(config.global.checker_user);
    const auto notified = find_user(config.notify.user);
    for (const auto& tracker : config.trackers)
        programs.check_tracker(tracker, tracker.user.empty() ? checker : find_user(tracker.user));
    programs.check("[acme]: `dns_hook`", config.acme.dns_hook, find_user("lvsd-acme"));
    programs.check("[notify]", config.notify.command, notified);
    for (const auto& router : config.routers)
        programs.check(fmt::format("[virtual_router.{}]: `notify`", router.name), router.notify, notified);
    for (const auto& router : config.routers)
        programs.check(fmt::format("[virtual_router.{}]: `claim`", router.name), router.claim, notified);
    std::set<model::Check> seen;  // thousands of servers can share one
    for (const auto& service : config.services) {
        const auto where = [&service](const char* key) {
            return fmt::format("[virtual_service.{}]: {}", service.name, key);
        };
        if (!service.notify.empty()) programs.check(where("`notify`"), service.notify, notified);
        for (const auto& server : service.servers)
            for (const auto& check : server.checks) {
                const auto* command = param<std::vector<std::string>>(check.params, "command");
                if (command == nullptr || !seen.insert(check).second) continue;
                const auto* user = param<std::string>(check.params, "user");
                programs.check(where("check"), *command, user == nullptr ? checker : find_user(*user));
            }
    }
    return programs;
}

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
    return check_programs(config, path).take();
}

std::set<std::string> programs_in(const model::Config& config) {
    return check_programs(config, "").programs();
}

}  // namespace lvs::preflight
