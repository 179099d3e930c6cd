// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands plan and apply, and the commands that set and remove overrides of servers, of routers and of the
// whole director.
#include <fmt/core.h>

#include <boost/json.hpp>
#include <filesystem>
#include <thread>

#include "lvsd/ctl/cells.hpp"
#include "lvsd/ctl/command.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kLong = 120'000'000;  // microseconds; lvsd needs long to plan a large file

// lvsd reads the file and has another working directory, so it needs an absolute path.
std::string absolute(const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
}

std::string readable(const json::value& plan) {
    std::string out;
    if (const auto& notice = plan.at("notice").as_string(); !notice.empty())
        out += printable(std::string_view(notice)) + '\n';
    for (const auto& line : plan.at("lines").as_array())
        out += printable(json::value_to<std::string>(line)) + '\n';
    if (const auto* checks = plan.as_object().if_contains("checks"))
        for (const auto& check : checks->as_array())
            out += "  " + printable(std::string_view(check.at("text").as_string())) + '\n';
    return out.empty() ? "Nothing would change.\n" : out;
}

// ---- plan and apply ---------------------------------------------------------------------------------------

class Plan : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "configuration file; default: the file lvsd was started with");
        app.footer("This changes nothing. Exit status: 0 nothing would change, 2 something would change, 1 error.");
    }
    int run(const Context& context) override {
        const auto answer = ask(context.source, {"Plan", {absolute(file_)}, kLong});
        if (!answer) return report_error(answer.error());
        const auto plan = json::parse(*answer);
        const int printed = context.json ? print(*answer + '\n') : print_paged(readable(plan), context.use_pager);
        if (printed != 0) return kFailed;
        return plan.at("changes").as_bool() ? 2 : 0;
    }

private:
    std::string file_;
};

class Apply : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "configuration file; default: the file lvsd was started with");
        app.add_flag("--force", force_,
                     "apply it even if it removes many servers, or the last server or certificate of a service");
        app.footer("If the file has errors, nothing changes. The next reload applies the file lvsd was started with.");
    }
    int run(const Context& context) override {
        const auto answer = ask(context.source, {"Apply", {absolute(file_), force_}, kLong});
        if (!answer) return report_error(answer.error());
        if (context.json) return print(*answer + '\n');
        const auto plan = json::parse(*answer);
        return print(plan.at("changes").as_bool() ? readable(plan) : "Nothing changed.\n");
    }

private:
    std::string file_;
    bool force_ = false;
};

// ---- servers ----------------------------------------------------------------------------------------------

std::uint64_t microseconds(const std::string& span) {
    if (span.empty()) return 0;
    const auto value = parse_duration(span);
    return static_cast<std::uint64_t>(value->count()) / 1000;
}

// On D-Bus a span of 0 means "never", the opposite of what "0s" says.
CLI::Validator is_not_zero() {
    return {[](std::string& text) {
                const bool is_zero = parse_duration(text) && microseconds(text) == 0;
                return std::string(is_zero ? "expected a duration above 0; omit the option for no limit" : "");
            },
            ""};
}

void warn_unless_stored(const json::value& answer) {
    if (!answer.at("stored").as_bool())
        fmt::print(stderr,
                   "lvsctl: the override is in force, but lvsd could not store it and will lose it when it stops; "
                   "its log has the reason\n");
}

class ServerCommand : public Command {
public:
    enum class Takes { nothing, reason, timeout, weight };
    ServerCommand(const char* action, Takes takes) : action_(action), takes_(takes) {}

    void declare(CLI::App& app) override {
        app.add_option("SERVER", target_, "SERVICE/ADDRESS:PORT; ADDRESS[:PORT] means this server in every service")
            ->required();
        if (takes_ == Takes::weight)
            app.add_option("WEIGHT", weight_, "0 to 65535, or `reset` for the configured weight")->required();
        if (takes_ == Takes::nothing) return;
        app.footer("The override survives reloads and restarts of lvsd. lvsctl status shows it.");
        app.add_option("--reason", reason_, "reason for other operators; lvsctl status shows it")->type_name("TEXT");
        app.add_option("--for", expires_, "end the override after this time; default: never")
            ->check(is_duration())
            ->check(is_not_zero());
        if (takes_ == Takes::timeout)
            app.add_option("--timeout", timeout_, "cut connections that are still open after this time; default: never")
                ->check(is_duration())
                ->check(is_not_zero());
    }

    int run(const Context& context) override {
        std::string action = action_;
        std::uint32_t weight = 0;
        if (takes_ == Takes::weight && weight_ == "reset") {
            action = "reset-weight";
        } else if (takes_ == Takes::weight) {
            const auto number = parse_number(weight_);
            if (!number || *number > 65535) {
                fmt::print(stderr, "lvsctl: invalid WEIGHT {}: expected 0 to 65535 or `reset`\n", printable(weight_));
                return kUsage;
            }
            weight = static_cast<std::uint32_t>(*number);
        }
        const auto answer =
            ask(context.source,
                {"OverrideServer", {target_, action, weight, microseconds(timeout_), microseconds(expires_), reason_}});
        if (!answer) return report_error(answer.error());
        return context.json ? print(*answer + '\n') : report(json::parse(*answer), action);
    }

private:
    static int report(const json::value& answer, const std::string& action) {
        std::string out;
        for (const auto& server : answer.at("servers").as_array())
            out += printable(fmt::format("{}: {}/{}", action, json::value_to<std::string>(server.at("service")),
                                         json::value_to<std::string>(server.at("server")))) +
                   '\n';
        warn_unless_stored(answer);
        return print(out);
    }

    const char* action_;
    Takes takes_;
    std::string target_, weight_, reason_, expires_, timeout_;
};

struct Drain : ServerCommand {
    Drain() : ServerCommand("drain", Takes::timeout) {}
};
struct Undrain : ServerCommand {
    Undrain() : ServerCommand("undrain", Takes::nothing) {}
};
struct Enable : ServerCommand {
    Enable() : ServerCommand("enable", Takes::nothing) {}
};
struct Disable : ServerCommand {
    Disable() : ServerCommand("disable", Takes::reason) {}
};
struct Maintenance : ServerCommand {
    Maintenance() : ServerCommand("maintenance", Takes::timeout) {}
};
struct SetWeight : ServerCommand {
    SetWeight() : ServerCommand("weight", Takes::weight) {}
};

// ---- routers ----------------------------------------------------------------------------------------------

class RouterCommand : public Command {
public:
    RouterCommand(const char* action, const char* footer) : action_(action), footer_(footer) {}

    void declare(CLI::App& app) override {
        app.add_option("ROUTER", router_, "virtual router; can be omitted if there is only one");
        app.footer(footer_);
    }

    int run(const Context& context) override {
        if (router_.empty())
            if (const int status = find_the_only_one(context); status != 0) return status;
        const auto answer = ask(context.source, {"OverrideRouter", {router_, std::string(action_)}, kLong});
        if (!answer) return report_error(answer.error());
        if (context.json) return print(*answer + '\n');
        warn_unless_stored(json::parse(*answer));
        return print(printable(fmt::format("{}: {}", action_, router_)) + '\n');
    }

private:
    int find_the_only_one(const Context& context) {
        const auto described = fetch_description(context.source);
        if (!described) return report_error(described.error());
        const auto whole = json::parse(*described);
        const auto& routers = whole.at("routers").as_array();
        if (routers.size() != 1) {
            if (routers.empty())
                fmt::print(stderr, "lvsctl: lvsd has no virtual routers\n");
            else
                fmt::print(stderr, "lvsctl: lvsd has {} virtual routers: name one of them (see lvsctl routers)\n",
                           routers.size());
            return kUsage;
        }
        router_ = json::value_to<std::string>(routers.front().at("name"));
        return 0;
    }

    const char* action_;
    const char* footer_;
    std::string router_;
};

struct Failover : RouterCommand {
    Failover()
        : RouterCommand("failover",
                        "This director stays backup until the other one fails, until lvsctl release, or until lvsd "
                        "is stopped here. On a backup this changes nothing.") {}
};
struct Hold : RouterCommand {
    Hold()
        : RouterCommand(
              "hold",
              "This also holds the other routers of its sync group. It survives reloads and restarts of lvsd; "
              "lvsctl release ends it.") {}
};
struct Release : RouterCommand {
    Release() : RouterCommand("release", "") {}
};

// ---- this director among active ones ----------------------------------------------------------------------

// Sends the command, and prints the membership until it is stable. Fails if it is then not `goal`.
int change_membership(const Context& context, const MethodCall& order, std::string_view goal) {
    const auto answer = ask(context.source, order);
    if (!answer) return report_error(answer.error());
    warn_unless_stored(json::parse(*answer));
    for (std::string shown;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());
        const auto& cluster = overview->cluster;
        const auto line = printable(member_text(*overview)) + '\n';
        if (!context.json && std::exchange(shown, line) != line && print(line) != 0) return kFailed;
        if (cluster.membership == "leaving" || cluster.membership == "starting") continue;
        if (cluster.membership == goal || cluster.membership.empty())
            return context.json ? print(*answer + '\n') : kDone;
        fmt::print(stderr, "lvsctl: somebody else has given the opposite order meanwhile\n");
        return kFailed;
    }
}

class Leave : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_flag("--force", force_, "leave even if no other director announces anything");
        app.footer(
            "Routers are told to prefer other directors. When the traffic has left, or after `leave_timeout`, the "
            "addresses are withdrawn and this command ends. The order survives restarts; lvsctl join ends it.");
    }
    int run(const Context& context) override { return change_membership(context, {"Leave", {force_}}, "left"); }

private:
    bool force_ = false;
};

struct Join : Command {
    void declare(CLI::App& app) override { app.footer("Addresses whose servers are up are announced at once."); }
    int run(const Context& context) override { return change_membership(context, {"Join"}, "joined"); }
};

constexpr std::array kChange{
    CommandRow{"plan", "show what a configuration file would change", make_command<Plan>},
    CommandRow{"apply", "apply a configuration file", make_command<Apply>},
    CommandRow{"drain", "send no new connections to a server, and remove it when its connections have ended",
               make_command<Drain>},
    CommandRow{"undrain", "end `drain`", make_command<Undrain>},
    CommandRow{"enable", "end `disable`, `drain` or `maintenance`", make_command<Enable>},
    CommandRow{"disable", "remove a server at once, without waiting for its connections to end", make_command<Disable>},
    CommandRow{"maintenance", "drain a server and ignore it in the state of its service", make_command<Maintenance>},
    CommandRow{"failover", "make the other director master", make_command<Failover>},
    CommandRow{"hold", "prevent this director from becoming master", make_command<Hold>},
    CommandRow{"release", "end `hold` or `failover`", make_command<Release>},
    CommandRow{"leave", "hand the traffic to the other active directors, then withdraw", make_command<Leave>},
    CommandRow{"join", "end `leave`", make_command<Join>},
    CommandRow{"weight", "set the weight of a server in place of the configured one", make_command<SetWeight>},
};

}  // namespace

const CLI::Validator& is_duration() {
    static const CLI::Validator check(
        [](std::string& text) {
            return parse_duration(text) ? std::string() : "expected a duration such as 30s or 2h";
        },
        "DURATION", "duration");
    return check;
}

std::span<const CommandRow> change_commands() {
    return kChange;
}

}  // namespace lvs::ctl
