// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that show the state: status, servers, routers, certificates, version.
#include <fmt/core.h>

#include <array>
#include <cstdio>
#include <thread>

#include <boost/json/serialize.hpp>
#include "lvsd/base/suggest.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/lists.hpp"
#include "lvsd/tools/ctl/outcome.hpp"
#include "lvsd/tools/ctl/patterns.hpp"
#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {
namespace {

void add_paragraph(std::string& text, const std::string& paragraph) {
    if (!text.empty() && !paragraph.empty()) text += '\n';
    text += paragraph;
}

// Returns `overview` with only the servers that match `pattern`, and only the services that have one.
status::Overview with_only_servers(status::Overview overview, const std::string& pattern) {
    for (auto service : std::exchange(overview.services, {})) {
        std::erase_if(service.servers, [&](const auto& server) { return !has_name(service, server, {pattern}); });
        if (!service.servers.empty()) overview.services.push_back(std::move(service));
    }
    overview.matching = overview.services.size();
    return overview;
}

std::vector<std::string> all_names(const status::Snapshot& snapshot) {
    std::vector<std::string> names;
    for (const auto& router : snapshot.routers)
        names.push_back(router.name);
    for (const auto& service : snapshot.services) {
        names.push_back(service.name);
        for (const auto& server : service.servers)
            std::ranges::copy(names_of(service, server), std::back_inserter(names));
    }
    return names;
}

bool awaits_counters(const status::Overview& overview) {
    constexpr std::uint64_t kSmall = 200;  // servers
    const auto is_stale = [&overview](status::WallTime time) { return overview.taken - time > status::kRateStep; };
    const auto is_due = [&](const auto& report) {
        return !report.is_old && report.has_clients && is_stale(report.taken);
    };

    const auto& ipvs = overview.daemon.ipvs;
    const bool has_small_table = ipvs.available && ipvs.servers != 0 && ipvs.servers <= kSmall;
    return (has_small_table && is_stale(ipvs.counted)) || std::ranges::any_of(overview.cluster.reports, is_due);
}

class Status : public Command {
public:
    void declare(CLI::App& app) override {
        auto* name = app.add_option(
            "NAME", name_,
            "show this service, server or virtual router, with its checks and last events; can be a pattern");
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

    // The first request makes all directors read their counters, and alerts follow from them. A small table takes
    // about a millisecond.
    static void wait_for_counters(const Context& context) {
        for (auto pause = std::chrono::milliseconds(5); pause <= std::chrono::milliseconds(80); pause *= 2) {
            const auto overview = fetch_overview(context.source, {});
            if (!overview || !awaits_counters(*overview)) return;
            std::this_thread::sleep_for(pause);
        }
    }

    // A service or a router has precedence, because the search for a server needs all services from lvsd.
    int show_named(const Context& context) const {
        const auto overview = fetch_services(context, name_);
        if (!overview) return report_error(overview.error());

        const auto view = view_of_terminal(kWidth);
        std::set<std::string> objects;
        for (const auto& router : overview->routers)
            if (matches({name_}, router.name)) objects.insert(router.name);
        auto text = objects.empty() ? "" : routers_table(*overview, {.routers = {name_}}, view);
        for (const auto& service : overview->services) {
            add_paragraph(text, render_service(service, view));
            add_paragraph(text, checks_table(service, CheckDetail::last_result, view));
            objects.insert(service.name);
        }

        if (objects.empty()) return show_servers(context);
        return context.json ? report_json(to_json(*overview)) : print_with_events(context, text, objects);
    }

    int show_servers(const Context& context) const {
        const auto all = fetch_services(context, "");
        if (!all) return report_error(all.error());

        const auto overview = with_only_servers(*all, name_);
        if (overview.services.empty())
            return report_failure(
                fmt::format("there is no service, server or virtual router {}{}\nlvsctl status --all lists them.",
                            name_, suggest(name_, all_names(*all))));
        if (context.json) return report_json(to_json(overview));

        const auto view = view_of_terminal();
        std::set<std::string> objects;
        std::string text;
        for (const auto& service : overview.services) {
            add_paragraph(text, servers_table(overview, {.services = {service.name}}, view));
            add_paragraph(text, checks_table(service, CheckDetail::history, view));
            for (const auto& server : service.servers)
                objects.insert(service.name + ' ' + to_string(server.address));
        }
        return print_with_events(context, text, objects);
    }

    static Result<status::Overview> fetch_services(const Context& context, const std::string& pattern) {
        return fetch_overview(context.source, {pattern, status::SortOrder::name, 0, UINT32_MAX, true});
    }

    static int print_with_events(const Context& context, const std::string& text,
                                 const std::set<std::string>& objects) {
        constexpr std::uint64_t kEvents = 1000;  // counted over all objects
        const auto events = past_events(context.source, kEvents);
        if (!events) return report_error(events.error());
        return print_paged(text + last_events_text(*events, objects, view_of_terminal(kWidth)), context.use_pager);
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
    [[nodiscard]] virtual std::string table(const status::Snapshot& snapshot, const View& view) const = 0;
    [[nodiscard]] virtual std::string json(const status::Snapshot& snapshot) const = 0;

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

class Servers : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "--service", filter_.services,
                        "show only servers of services whose name matches, for example 'web-*'");
        declare_pattern(app, "--server", filter_.servers,
                        "show only servers whose ADDRESS:PORT matches, for example '10.0.0.*'");
        declare_state(app, {"starting", "up", "down", "draining", "drained", "standby", "sorry"},
                      "show only servers that are neither up nor standby");
        app.add_flag("--overridden", filter_.overridden, "show only servers with an override set by an operator");
    }
    std::string table(const status::Snapshot& snapshot, const View& view) const override {
        return servers_table(snapshot, filter_, view);
    }
    std::string json(const status::Snapshot& snapshot) const override { return servers_json(snapshot, filter_); }
};

class Routers : public Listing {
public:
    void declare(CLI::App& app) override {
        declare_pattern(app, "ROUTER,--router", filter_.routers,
                        "show only virtual routers whose name matches, for example 'web-*', with their trackers");
        declare_state(app, {"initialize", "backup", "master", "fault", "stopped"},
                      "show only virtual routers that are neither master nor backup");
    }
    std::string table(const status::Snapshot& snapshot, const View& view) const override {
        return routers_table(snapshot, filter_, view);
    }
    std::string json(const status::Snapshot& snapshot) const override { return routers_json(snapshot, filter_); }
};

class Certificates : public Listing {
public:
    void declare(CLI::App& /*app*/) override {}
    std::string table(const status::Snapshot& snapshot, const View& view) const override {
        return certificates_table(snapshot, view);
    }
    std::string json(const status::Snapshot& snapshot) const override { return to_json(snapshot.certificates); }
};

// Shows lvsctl's version also if lvsd does not answer.
class Version : public Command {
public:
    void declare(CLI::App& /*app*/) override {}
    int run(const Context& context) override {
        const auto json = fetch_description(context.source);
        const auto snapshot = json ? status::parse_json(*json) : std::unexpected(json.error());
        if (context.json) {
            boost::json::object versions{{"lvsctl", kVersion}, {"lvsd", nullptr}};
            if (snapshot) versions["lvsd"] = snapshot->daemon.version;
            return report_json(boost::json::serialize(versions));
        }
        return print(fmt::format("lvsctl {}\n{}\n", kVersion,
                                 snapshot ? "lvsd " + printable(snapshot->daemon.version) : "lvsd not reachable"));
    }
};

constexpr std::array kShow{
    CommandRow{"status", "show the directors, the alerts and the services, or one object in detail",
               "lvsctl status web", make_command<Status>},
    CommandRow{"servers", "list the servers", "lvsctl servers --service web --down", make_command<Servers>},
    CommandRow{"routers", "list the virtual routers", "lvsctl routers --state master", make_command<Routers>},
    CommandRow{"certificates", "list the certificates with their expiry and origin", "lvsctl certificates",
               make_command<Certificates>},
    CommandRow{"version", "show the versions of lvsctl and of the running lvsd", "lvsctl version",
               make_command<Version>},
};

}  // namespace

std::span<const CommandRow> show_commands() {
    return kShow;
}

std::optional<status::Snapshot> fetch_snapshot(const Context& context) {
    const auto json = fetch_description(context.source);
    if (!json) {
        report_error(json.error());
        return std::nullopt;
    }

    auto snapshot = status::parse_json(*json);
    if (snapshot) return std::move(*snapshot);
    report_failure(to_string(snapshot.error()) + "\nlvsd and lvsctl may have different versions: run lvsctl version.");
    return std::nullopt;
}

}  // namespace lvs::ctl
