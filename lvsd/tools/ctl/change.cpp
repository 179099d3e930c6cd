// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that add and remove servers, and that set and remove overrides of servers, of routers and of the whole
// director.
#include "lvsd/tools/ctl/change.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <future>
#include <set>
#include <thread>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/effects.hpp"
#include "lvsd/tools/ctl/switchover.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

// ---- servers ----------------------------------------------------------------------------------------------

void warn_unless_stored(const json::value& answer) {
    if (!answer.at("stored").as_bool())
        fmt::print(stderr,
                   "lvsctl: the command is in force, but lvsd could not store it and will lose it when it stops; "
                   "its log has the reason\n");
}

// An older lvsd does not name them.
void warn_of_empty_services(const json::object& answer) {
    const auto* services = answer.if_contains("services_without_servers");
    if (services == nullptr) return;

    for (const auto& service : services->as_array())
        fmt::print(stderr, "lvsctl: warning: no server of {} is up now; lvsctl enable brings this one back\n",
                   text_of(service));
}

// Sends a command whose first argument names servers.
int change_servers(const Context& context, const MethodCall& call, const std::string& action) {
    const auto& target = std::get<std::string>(call.arguments.front());
    const status::Selection services{target.contains('/') ? target.substr(0, target.rfind('/')) : "",
                                     status::SortOrder::name, 0, UINT32_MAX, true};
    const auto before = state_for_json(context, services);
    const auto answer = ask(context.source, call);
    if (!answer) return report_error(answer.error());

    const auto whole = json::parse(*answer);
    if (context.json) {
        const auto after = state_for_json(context, services);
        report_changed(std::ranges::any_of(whole.at("servers").as_array(), [&](const json::value& each) {
            return !before || !after ||
                   has_server_changed(*before, *after, each.at("service").as_string(), each.at("server").as_string());
        }));
        return report_json(*answer);
    }

    if (action == "drain") warn_of_empty_services(whole.as_object());
    std::string text;
    for (const auto& server : whole.at("servers").as_array())
        text += fmt::format("{}: {}/{}\n", action, text_of(server.at("service")), text_of(server.at("server")));
    return print(text + arrival_text(whole));
}

// The names of the directors in this state of CountConnections().
std::string names_in(const json::array& directors, std::string_view state) {
    std::string out;
    for (const auto& each : directors)
        if (each.at("state").as_string() == state) out += (out.empty() ? "" : ", ") + text_of(each.at("name"));
    return out;
}

// Prints a line whenever a count changes. A silent director may be restarting or cut off, and can have connections.
int wait_until_drained(const Context& context, const std::string& target, bool is_local, Duration timeout) {
    constexpr Duration kLongestSilence = std::chrono::seconds(30);
    const auto cut = timeout == Duration{} ? Time::max() : monotonic_now() + timeout;
    auto all_answered = monotonic_now();

    for (std::string shown;; std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
        const auto answer = ask(context.source, {"CountConnections", {target, CallOptions{{"local", is_local}}}});
        if (!answer) return report_error(answer.error());
        const auto directors = json::parse(*answer).at("directors").as_array();
        if (const auto names = names_in(directors, "in-use"); !names.empty())
            return report_failure(
                fmt::format("{} gets new connections on {}: the drain has ended there", target, names));

        std::string line;
        for (const auto& each : directors)
            if (each.at("state") == "draining")
                line += fmt::format(", {} connections on {}", json::serialize(each.at("connections")),
                                    text_of(each.at("name")));

        const auto has_only_sessions = [](const auto& each) {
            return each.at("state") == "draining" && each.at("connections") == 0;
        };
        if (std::ranges::any_of(directors, has_only_sessions)) line += ", but sessions are left";
        if (const auto names = names_in(directors, "counting"); !names.empty()) line += ", no count yet on " + names;

        const auto silent = names_in(directors, "unknown");
        if (silent.empty()) all_answered = monotonic_now();
        if (!silent.empty() && line.empty() && monotonic_now() >= std::min(cut, all_answered + kLongestSilence))
            return report_failure(fmt::format(
                "no answer from {}, so {} may still have connections there; see lvsctl cluster", silent, target));
        if (!silent.empty()) line += ", no answer from " + silent;

        if (line.empty()) return context.json ? kDone : print("drained: " + printable(target) + '\n');
        if (line != shown) fmt::print(stderr, "waiting: {}\n", line.substr(2));
        shown = line;
    }
}

// ---- this director ----------------------------------------------------------------------------------------

// Sends the command, and prints the membership until it is stable. Fails if it is then not `goal`.
int change_membership(const Context& context, const MethodCall& order, status::Membership goal) {
    using enum status::Membership;
    const auto before = state_for_json(context);
    const auto answer = ask(context.source, order);
    if (!answer) return report_error(answer.error());

    report_json(*answer);
    report_changed(!before || (before->cluster.membership != goal &&
                               before->cluster.membership != (goal == left ? leaving : starting)));
    warn_unless_stored(json::parse(*answer));

    for (std::string shown;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());

        const auto line = printable(member_text(*overview)) + '\n';
        if (!context.json && line != shown && print(line) != 0) return kFailed;
        shown = line;

        const auto& cluster = overview->cluster;
        if (cluster.membership == leaving || cluster.membership == starting) continue;
        if (cluster.membership == goal || cluster.membership == none) return kDone;
        return report_failure("somebody else has given the opposite order meanwhile");
    }
}

// Holds or releases all virtual routers.
int override_routers(const Context& context, const status::Snapshot& before, const std::string& action) {
    for (const auto& router : before.routers) {
        const auto answer = ask(context.source, {"OverrideRouter", {router.name, action}, kLong});
        if (!answer) return report_error(answer.error());
        warn_unless_stored(json::parse(*answer));
    }
    return kDone;
}

// Records the outcome of a drain or an enable of this director, and prints `text`.
int report_director(const Context& context, const status::Snapshot& before, bool drains, bool is_dry_run,
                    const char* text) {
    using enum status::Membership;
    const auto membership = before.cluster.membership;
    const bool has_left = membership == leaving || membership == left;
    const auto changes = [&](const status::Router& router) {
        return changes_router(before, router.name, drains ? "hold" : "release");
    };
    const bool has_effect = std::ranges::any_of(before.routers, changes) || (membership != none && has_left != drains);

    report_json(json::serialize(json::object{{"action", drains ? "drain" : "enable"}, {"dry_run", is_dry_run}}));
    report_changed(has_effect && !is_dry_run);
    return context.json ? kDone : print(std::string(text) + '\n');
}

// The routers move first, because only that step can refuse without having changed anything.
int drain_director(const Context& context, const HandoverOptions& options) {
    const auto before = fetch_snapshot(context);
    if (!before) return kFailed;

    const bool has_successor = std::ranges::any_of(before->cluster.directors, &status::Peer::ready);
    if (options.force && !has_successor)
        fmt::print(stderr, "lvsctl: warning: no other director is ready, so perhaps nobody will serve\n");

    // A forced drain must also work when no other director answers.
    int status = options.force ? kDone : hand_over(context, *before, options);
    if (status != kDone) return status;
    if (options.is_dry_run) return report_director(context, *before, true, true, "This director would be drained.");

    status = override_routers(context, *before, "hold");
    if (status == kDone && before->cluster.membership != status::Membership::none)
        status =
            change_membership(context, {"Leave", {CallOptions{{"force", options.force}}}}, status::Membership::left);
    if (status != kDone) return status;
    return report_director(context, *before, true, false,
                           "This director is drained; lvsctl enable --director ends that.");
}

int enable_director(const Context& context, bool is_dry_run) {
    const auto before = fetch_snapshot(context);
    if (!before) return kFailed;
    if (is_dry_run) return report_director(context, *before, false, true, "This director would be enabled.");

    int status = override_routers(context, *before, "release");
    if (status == kDone && before->cluster.membership != status::Membership::none)
        status = change_membership(context, {"Join"}, status::Membership::joined);
    if (status != kDone) return status;
    return report_director(context, *before, false, false,
                           "This director is enabled, and takes its place in the ranking.");
}

// ---- the commands to servers ------------------------------------------------------------------------------

// A command to servers with --dry-run, and perhaps with --force.
class GuardedCommand : public Command {
protected:
    void declare_guard(CLI::App& app, bool has_force) {
        if (has_force)
            app.add_flag("--force", force_, "even if a service or a route loses its last server or its quorum");
        declare_dry_run(app, is_dry_run_);
    }
    // The last argument of `call` has its options.
    [[nodiscard]] int send(const Context& context, MethodCall call, const std::string& action) const {
        auto& options = std::get<CallOptions>(call.arguments.back());
        if (force_) options["force"] = true;
        if (!is_dry_run_) return change_servers(context, call, action);
        options["dry_run"] = true;
        const auto answer = ask(context.source, call);
        return answer ? report_dry_run(context, *answer) : report_error(answer.error());
    }

    bool force_ = false, is_dry_run_ = false;
};

// A command that sets or ends an override.
class ServerCommand : public GuardedCommand {
protected:
    CLI::Option* declare_server(CLI::App& app) {
        auto* server = app.add_option("SERVER", target_,
                                      "SERVICE/ADDRESS:PORT; ADDRESS[:PORT] means this server in every service");
        app.add_flag("--local", is_local_, "only on this director");
        return server;
    }

    // Call it after all other options. Only `shared` of them go with --director.
    void declare_director(CLI::App& app, const std::string& help, const std::set<std::string>& shared) {
        const auto others = app.get_options();
        auto* director = app.add_flag("--director", is_for_director_, help);
        for (auto* option : others)
            if (!shared.contains(option->get_name())) director->excludes(option);

        app.parse_complete_callback([this] {
            if (!is_for_director_ && target_.empty()) throw CLI::RequiredError("SERVER");
        });
    }

    void declare_override(CLI::App& app) {
        declare_guard(app, true);
        app.add_option("--reason", reason_, "reason for other operators; lvsctl status shows it")->type_name("TEXT");
        app.add_option("--for", expires_, "end the override after this time; default: never")
            ->check(is_duration())
            ->check(is_not_zero());
        app.footer(
            "The override holds on all members of the cluster, and survives reloads and restarts of lvsd. lvsctl "
            "status shows it.");
    }

    [[nodiscard]] int send_override(const Context& context, const std::string& action, CallOptions options = {}) const {
        options["expires_us"] = microseconds(expires_);
        options["reason"] = reason_;
        options["local"] = is_local_;

        const int status = send(context, {"OverrideServer", {target_, action, options}, deadline_us_}, action);
        if (status == kDone && !is_dry_run_ && !is_local_) warn_of_other_directors(context);
        return status;
    }

    std::string target_, reason_, expires_;
    bool is_local_ = false, is_for_director_ = false;
    std::uint64_t deadline_us_ = MethodCall{}.deadline_us;  // for the answer of lvsd
};

class Drain : public ServerCommand {
public:
    void declare(CLI::App& app) override {
        declare_server(app);
        declare_override(app);
        app.add_flag("--wait", waits_, "return when the server has no connection or session on any director");
        auto* now = app.add_flag("--now", cuts_at_once_, "cut its connections at once");
        app.add_option("--timeout", timeout_, "cut connections that are still open after this time; default: never")
            ->check(is_duration())
            ->check(is_not_zero())
            ->excludes(now);
        declare_director(app, "in place of a server: move all traffic off this director, and keep it off",
                         {"--help", "--json", "--dry-run", "--force"});
    }

    int run(const Context& context) override {
        if (is_for_director_) return drain_director(context, {force_, is_dry_run_});

        const std::uint64_t timeout_us = cuts_at_once_ ? 1 : microseconds(timeout_);  // 0 would mean never
        const int status = send_override(context, "drain", {{"timeout_us", timeout_us}});
        if (status != kDone || is_dry_run_ || !waits_) return status;
        return wait_until_drained(context, target_, is_local_, std::chrono::microseconds(timeout_us));
    }

private:
    std::string timeout_;
    bool waits_ = false, cuts_at_once_ = false;
};

class Enable : public ServerCommand {
public:
    void declare(CLI::App& app) override {
        declare_server(app);
        declare_guard(app, false);
        app.add_flag("--reinstate", reinstates_, "also trust a deposed primary, which may lack its successor's writes");
        app.add_option("--timeout", timeout_, "fail if its checks have not passed by then; default: 15s, at most 1h")
            ->check(is_duration());
        app.footer("The server gets clients only after a check that began after this command has passed.");
        declare_director(app, "in place of a server: end a drain or a switchover of this director",
                         {"--help", "--json", "--dry-run"});
    }

    int run(const Context& context) override {
        if (is_for_director_) return enable_director(context, is_dry_run_);

        const auto timeout_us = microseconds(timeout_);
        deadline_us_ = timeout_us + kLong;
        return send_override(context, reinstates_ ? "reinstate" : "enable", {{"timeout_us", timeout_us}});
    }

private:
    std::string timeout_;
    bool reinstates_ = false;
};

class SetWeight : public ServerCommand {
public:
    void declare(CLI::App& app) override {
        declare_server(app)->required();
        app.add_option("WEIGHT", weight_, "0 to 65535, or `reset` for the configured weight")->required();
        declare_override(app);
    }

    int run(const Context& context) override {
        deadline_us_ = kLong;  // after a weight of 0, lvsd waits for the checks
        if (weight_ == "reset") return send_override(context, "reset-weight");

        const auto number = parse_number(weight_);
        if (!number || *number > 65535)
            return report_failure(fmt::format("invalid WEIGHT {}: expected 0 to 65535 or `reset`", weight_), kUsage);
        return send_override(context, "weight", {{"weight", static_cast<std::uint32_t>(*number)}});
    }

private:
    std::string weight_;
};

class AddServer : public GuardedCommand {
public:
    void declare(CLI::App& app) override {
        app.add_option("SERVER", target_, "SERVICE/ADDRESS:PORT")->required();
        app.add_option("--weight", weight_, "0 to 65535; default: as for a server in the file")
            ->check(CLI::Range(0, 65535).description(""));
        app.add_option("--route", route_, "in a service with several routes: the one that uses it")
            ->type_name("HOST/PATH");
        declare_guard(app, false);
        app.footer(
            "It gets the checks of its service. All members of the cluster have it, also after reloads and restarts.");
    }
    int run(const Context& context) override {
        CallOptions options{{"route", route_}};
        if (weight_) options["weight"] = *weight_;
        const MethodCall call{"AddServer", {target_, options}};
        return send(context, call, "add");
    }

private:
    std::string target_, route_;
    std::optional<std::uint32_t> weight_;
};

class SetServers : public GuardedCommand {
public:
    void declare(CLI::App& app) override {
        app.add_option("SERVICE", service_, "the name of a service")->required();
        app.add_option("FILE", path_, "ADDRESS:PORT and perhaps a weight on each line; - is the standard input")
            ->required();
        app.add_option("--route", route_, "in a service with several routes: the one that uses them")
            ->type_name("HOST/PATH");
        app.add_flag("--force", force_, "even if the list is empty");
        declare_guard(app, false);
        app.footer(
            "The list replaces all servers that `server add` and `server set` have added. The servers of the\n"
            "configuration file stay. While no new server is up yet, the former ones go on serving.");
    }

    [[nodiscard]] std::string draft_path() const override { return path_; }
    [[nodiscard]] bool has_configuration() const override { return false; }

    int run(const Context& context) override {
        return send(context, {"SetServers", {service_, context.draft.at(0).text, CallOptions{{"route", route_}}}},
                    "change");
    }

private:
    std::string service_, path_, route_;
};

class RemoveServer : public GuardedCommand {
public:
    void declare(CLI::App& app) override {
        app.add_option("SERVER", target_, "SERVICE/ADDRESS:PORT")->required();
        declare_guard(app, true);
        app.footer("Its connections go on for the `drain_timeout` of its service. Its overrides end.");
    }
    int run(const Context& context) override {
        return send(context, {"RemoveServer", {target_, CallOptions{}}}, "remove");
    }

private:
    std::string target_;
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

        const auto before = state_for_json(context);
        const auto answer = ask(context.source, {"OverrideRouter", {router_, std::string(action_)}, kLong});
        if (!answer) return report_error(answer.error());

        report_changed(!before || changes_router(*before, router_, action_));
        if (context.json) return report_json(*answer);
        warn_unless_stored(json::parse(*answer));
        return print(printable(fmt::format("{}: {}", action_, router_)) + '\n');
    }

private:
    int find_the_only_one(const Context& context) {
        const auto described = fetch_description(context.source);
        if (!described) return report_error(described.error());

        const auto whole = json::parse(*described);
        const auto& routers = whole.at("routers").as_array();
        if (routers.empty()) return report_failure("lvsd has no virtual routers", kUsage);
        if (routers.size() != 1)
            return report_failure(
                fmt::format("lvsd has {} virtual routers: name one of them (see lvsctl routers)", routers.size()),
                kUsage);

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

class Leave : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_flag("--force", force_, "leave even if no other director announces anything");
        app.footer(
            "Routers are told to prefer other directors. When the traffic has left, or after `leave_timeout`, the "
            "addresses are withdrawn and this command ends. The order survives restarts; lvsctl return ends it.");
    }
    int run(const Context& context) override {
        return change_membership(context, {"Leave", {CallOptions{{"force", force_}}}}, status::Membership::left);
    }

private:
    bool force_ = false;
};

struct Join : Command {
    void declare(CLI::App& app) override { app.footer("Addresses whose servers are up are announced at once."); }
    int run(const Context& context) override {
        return change_membership(context, {"Join"}, status::Membership::joined);
    }
};

constexpr std::array kChange{
    CommandRow{"drain", "send no new connections to a server, and remove it when its connections have ended",
               "lvsctl drain web/10.0.0.11:80 --wait --reason deploy", make_command<Drain>},
    CommandRow{"enable", "end `drain`, and wait until the server has passed its checks",
               "lvsctl enable web/10.0.0.11:80", make_command<Enable>},
    CommandRow{"undrain", "another name for `enable`", "lvsctl undrain web/10.0.0.11:80", make_command<Enable>},
    CommandRow{"failover", "make the other director master at once", "lvsctl failover public", make_command<Failover>},
    CommandRow{"hold", "prevent this director from becoming master", "lvsctl hold public", make_command<Hold>},
    CommandRow{"release", "end `hold` or `failover`", "lvsctl release public", make_command<Release>},
    CommandRow{"leave", "with BGP: move the traffic to the other directors, then withdraw", "lvsctl leave",
               make_command<Leave>},
    CommandRow{"return", "end `leave`", "lvsctl return", make_command<Join>},
    CommandRow{"weight", "set the weight of a server in place of the configured one",
               "lvsctl weight web/10.0.0.11:80 5 --for 1h", make_command<SetWeight>},
    CommandRow{"server", "add or remove a server without changing the configuration file",
               "lvsctl server add web/10.0.0.13:80", nullptr},
    CommandRow{"server add", "add a server to a service without changing the configuration file",
               "lvsctl server add web/10.0.0.13:80 --weight 2", make_command<AddServer>},
    CommandRow{"server set", "replace the added servers of a service with a list, as a script does",
               "lvsctl server set web - < servers.txt", make_command<SetServers>},
    CommandRow{"server remove", "drain and remove a server that `server add` or `server set` has added",
               "lvsctl server remove web/10.0.0.13:80", make_command<RemoveServer>},
};

}  // namespace

Result<std::string> ask_patiently(const Source& source, MethodCall question, std::string_view waits_for) {
    question.deadline_us = kLong;
    auto answer = std::async(std::launch::async, [&] { return ask(source, question); });
    if (answer.wait_for(std::chrono::seconds(2)) != std::future_status::ready && ::isatty(STDERR_FILENO) == 1)
        fmt::print(stderr, "waiting for {}\n", waits_for);
    return answer.get();
}

std::optional<status::Overview> state_for_json(const Context& context, const status::Selection& selection) {
    if (!context.json) return std::nullopt;
    auto overview = fetch_overview(context.source, selection);
    return overview ? std::optional(std::move(*overview)) : std::nullopt;
}

std::uint64_t microseconds(const std::string& span) {
    if (span.empty()) return 0;
    const auto value = parse_duration(span);
    return static_cast<std::uint64_t>(value->count()) / 1000;
}

CLI::Validator is_not_zero() {
    return {[](std::string& text) {
                const bool is_zero = parse_duration(text) && microseconds(text) == 0;
                return std::string(is_zero ? "expected a duration above 0; omit the option for no limit" : "");
            },
            ""};
}

std::string text_of(const json::value& text) {
    return printable(std::string_view(text.as_string()));
}

void warn_of_other_directors(const Context& context) {
    if (context.json) return;
    const auto state = fetch_overview(context.source, {});
    if (state && state->cluster.members().empty() && !state->cluster.peers().empty())
        fmt::print(
            stderr,
            "lvsctl: only this director has the change. Repeat it on {}, or make a cluster: lvsctl cluster init\n",
            printable(state->cluster.peers().front().name));
}

std::string arrival_text(const json::value& answer) {
    warn_unless_stored(answer);
    const auto* directors = answer.as_object().if_contains("directors");
    if (directors == nullptr || directors->as_array().size() == 1) return {};

    std::string arrived, missing;
    for (const auto& each : directors->as_array()) {
        auto& names = each.at("arrived").as_bool() ? arrived : missing;
        names += (names.empty() ? "" : ", ") + text_of(each.at("name"));
    }
    return fmt::format("in force on {}\n", arrived) +
           (missing.empty() ? "" : fmt::format("NOT YET on {}: it arrives when the link is back\n", missing));
}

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
