// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that show the state: status, services, servers, routers, checks, certificates, version.
#include <fmt/core.h>

#include <array>
#include <cstdio>
#include <thread>

#include <boost/json/serialize.hpp>
#include "lvsd/ctl/command.hpp"
#include "lvsd/ctl/lists.hpp"
#include "lvsd/ctl/outcome.hpp"
#include "lvsd/ctl/patterns.hpp"
#include "lvsd/ctl/watch.hpp"

namespace lvs::ctl {
namespace {

class Status : public Command {
public:
    void declare(CLI::App& app) override {
        auto* name = app.add_option("SERVICE", name_,
                                    "show this service or virtual router and its last events; can be a pattern");
        app.add_flag("--all", all_, "show every virtual router, service and server")->excludes(name);
        app.footer("--json prints the whole state, as lvsd's D-Bus method Describe() returns it.");
    }
    int run(const Context& context) override {
        wait_for_counters(context);
        if (!name_.empty()) return show_named(context);
        if (context.json) {
            const auto json = fetch_description(context.source);
            return json ? report_json(*json) : report_error(json.error());
        }
        if (all_) {
            const auto snapshot = fetch_snapshot(context);
            return snapshot ? print_paged(render_status(*snapshot, view_of_terminal()), context.use_pager) : kFailed;
        }
        const auto overview = fetch_overview(context.source, {.pattern = {}, .count = kServices});
        return overview ? print_paged(render_brief(*overview, view_of_terminal(kWidth)), context.use_pager)
                        : report_error(overview.error());
    }

private:
    static constexpr std::size_t kWidth = 80;  // in a file or pipe
    static constexpr std::uint32_t kServices = 8;

    // The first request makes lvsd read the kernel's counters, and alerts follow from them. A small table takes
    // about a millisecond.
    static void wait_for_counters(const Context& context) {
        constexpr std::uint64_t kSmall = 200;  // servers
        for (auto pause = std::chrono::milliseconds(5); pause <= std::chrono::milliseconds(80); pause *= 2) {
            const auto overview = fetch_overview(context.source, {});
            if (!overview) return;
            const auto& ipvs = overview->daemon.ipvs;
            if (!ipvs.available || ipvs.servers == 0 || ipvs.servers > kSmall ||
                overview->taken - ipvs.counted <= state::kRateStep)
                return;
            std::this_thread::sleep_for(pause);
        }
    }

    int show_named(const Context& context) const {
        constexpr std::uint64_t kEvents = 1000;  // counted over all objects
        const auto overview = fetch_overview(context.source, {name_, state::SortOrder::name, 0, UINT32_MAX, true});
        if (!overview) return report_error(overview.error());
        const auto view = view_of_terminal(kWidth);
        std::set<std::string> names;
        for (const auto& router : overview->routers)
            if (matches({name_}, router.name)) names.insert(router.name);
        auto text = names.empty() ? "" : routers_table(*overview, {.routers = {name_}}, view);
        for (const auto& service : overview->services) {
            text += (text.empty() ? "" : "\n") + render_service(service, view);
            names.insert(service.name);
        }
        if (names.empty())
            return report_failure(fmt::format(
                "there is no virtual service or router {}; lvsctl services and lvsctl routers list them", name_));
        if (context.json) return report_json(to_json(*overview));
        const auto events = past_events(context.source, kEvents);
        return events ? print_paged(text + last_events_text(*events, names, view), context.use_pager)
                      : report_error(events.error());
    }

    std::string name_;
    bool all_ = false;
};

// A command that lists one kind of object, with filters, as a table or as JSON.
class Listing : public Command {
public:
    int run(const Context& context) override {
        const auto snapshot = fetch_snapshot(context);
        if (!snapshot) return kFailed;
        if (context.json) return report_json(json(*snapshot));
        return print_paged(table(*snapshot, view_of_terminal()), context.use_pager);
    }

protected:
    [[nodiscard]] virtual std::string table(const state::Snapshot& snapshot, const View& view) const = 0;
    [[nodiscard]] virtual std::string json(const state::Snapshot& snapshot) const = 0;

    void declare_state(CLI::App& app, std::initializer_list<std::string> states, const char* down) {
        app.add_option("--state", filter_.states, "show only rows in this state; can be repeated")
            ->check(CLI::IsMember(std::vector<std::string>(states)))
            ->type_name("STATE");
        app.add_flag("--down", filter_.down, down);
        app.add_option("--limit", filter_.limit, "show at most this many rows; 0: all")->type_name("ROWS");
    }
    static void declare_pattern(CLI::App& app, const char* option, std::vector<std::string>& patterns,
                                const char* doc) {
        app.add_option(option, patterns, doc)->type_name("PATTERN");
    }

    Filter filter_;
};

class Services : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "--service", filter_.services,
                        "show only services whose name matches, for example 'web-*'");
        declare_state(app, {"up", "degraded", "sorry", "down"}, "show only services with a server that is not up");
    }
    std::string table(const state::Snapshot& snapshot, const View& view) const override {
        return services_table(snapshot, filter_, view);
    }
    std::string json(const state::Snapshot& snapshot) const override { return services_json(snapshot, filter_); }
};

class Servers : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "--service", filter_.services,
                        "show only servers of services whose name matches, for example 'web-*'");
        declare_pattern(app, "--server", filter_.servers,
                        "show only servers whose ADDRESS:PORT matches, for example '10.0.0.*'");
        declare_state(app, {"starting", "up", "down", "draining", "drained", "maintenance", "standby", "sorry"},
                      "show only servers that are neither up nor standby");
        app.add_flag("--overridden", filter_.overridden, "show only servers with an override set by an operator");
    }
    std::string table(const state::Snapshot& snapshot, const View& view) const override {
        return servers_table(snapshot, filter_, view);
    }
    std::string json(const state::Snapshot& snapshot) const override { return servers_json(snapshot, filter_); }
};

class Routers : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "ROUTER,--router", filter_.routers,
                        "show only virtual routers whose name matches, for example 'web-*', with their trackers");
        declare_state(app, {"initialize", "backup", "master", "fault", "stopped"},
                      "show only virtual routers that are neither master nor backup");
    }
    std::string table(const state::Snapshot& snapshot, const View& view) const override {
        return routers_table(snapshot, filter_, view);
    }
    std::string json(const state::Snapshot& snapshot) const override { return routers_json(snapshot, filter_); }
};

class Checks : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "--service", filter_.services,
                        "show only checks of services whose name matches, for example 'web-*'");
        declare_pattern(app, "--server", filter_.servers,
                        "show only checks of servers whose ADDRESS:PORT matches, for example '10.0.0.*'");
        declare_state(app, {"starting", "up", "down"}, "show only checks that do not pass");
        app.add_flag("--history", filter_.history,
                     "also show the earlier changes of each check, newest first, and the end of its script's output");
    }
    std::string table(const state::Snapshot& snapshot, const View& view) const override {
        return checks_table(snapshot, filter_, view);
    }
    std::string json(const state::Snapshot& snapshot) const override { return checks_json(snapshot, filter_); }
};

class Certificates : public Listing {
public:
    void declare(CLI::App& /*app*/) override {}
    std::string table(const state::Snapshot& snapshot, const View& view) const override {
        return certificates_table(snapshot, view);
    }
    std::string json(const state::Snapshot& snapshot) const override { return to_json(snapshot.certificates); }
};

// Shows lvsctl's version also if lvsd does not answer.
class Version : public Command {
public:
    void declare(CLI::App& /*app*/) override {}
    int run(const Context& context) override {
        const auto json = fetch_description(context.source);
        const auto snapshot = json ? state::parse_json(*json) : std::unexpected(json.error());
        if (context.json) {
            boost::json::object versions{{"lvsctl", LVSD_VERSION}, {"lvsd", nullptr}};
            if (snapshot) versions["lvsd"] = snapshot->daemon.version;
            return report_json(boost::json::serialize(versions));
        }
        return print(fmt::format("lvsctl {}\n{}\n", LVSD_VERSION,
                                 snapshot ? "lvsd " + printable(snapshot->daemon.version) : "lvsd not reachable"));
    }
};

constexpr std::array kShow{
    CommandRow{"status", "show the directors, the alerts, and the services", "lvsctl status web", make_command<Status>},
    CommandRow{"services", "list the virtual services", "lvsctl services --down", make_command<Services>},
    CommandRow{"servers", "list the servers", "lvsctl servers --service web --down", make_command<Servers>},
    CommandRow{"routers", "list the virtual routers", "lvsctl routers --state master", make_command<Routers>},
    CommandRow{"checks", "list the health checks", "lvsctl checks --down", make_command<Checks>},
    CommandRow{"certificates", "list the certificates with their expiry and origin", "lvsctl certificates",
               make_command<Certificates>},
    CommandRow{"version", "show the versions of lvsctl and of the running lvsd", "lvsctl version",
               make_command<Version>},
};

}  // namespace

std::span<const CommandRow> show_commands() {
    return kShow;
}

std::optional<state::Snapshot> fetch_snapshot(const Context& context) {
    const auto json = fetch_description(context.source);
    if (!json) {
        report_error(json.error());
        return std::nullopt;
    }
    auto snapshot = state::parse_json(*json);
    if (snapshot) return std::move(*snapshot);
    report_failure(to_string(snapshot.error()) + "\nlvsd and lvsctl may have different versions: run lvsctl version.");
    return std::nullopt;
}

}  // namespace lvs::ctl
