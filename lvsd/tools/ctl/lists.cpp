// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/lists.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/patterns.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

template <class E>
bool has_state(const Filter& filter, E state) {
    return filter.states.empty() || std::ranges::find(filter.states, to_string(state)) != filter.states.end();
}

bool works(const RouterInstance& instance) {
    return instance.state == RouterState::master || instance.state == RouterState::backup;
}
bool works(const Server& server) {
    return server.state == ServerState::up || server.state == ServerState::standby;
}

template <class T>
bool passes(const Filter& filter, const T& object) {
    if constexpr (std::same_as<T, Server>)
        if (filter.overridden && object.overrides.empty()) return false;
    return has_state(filter, object.state) && !(filter.down && works(object));
}

// Lets the first rows through and counts the others.
class Room {
public:
    explicit Room(const Filter& filter) : limit_(filter.limit) {}
    [[nodiscard]] bool take() { return ++asked_ <= limit_ || limit_ == 0; }
    [[nodiscard]] std::string tail() const {
        if (limit_ == 0 || asked_ <= limit_) return "";
        return fmt::format("... and {} more\n", asked_ - limit_);
    }

private:
    std::size_t limit_, asked_ = 0;
};

// ---- visiting the objects that pass the filter, in the order of the state

// Each for_...() returns the line about the rows that the limit left out, or nothing.

template <class F>
std::string for_servers(const Snapshot& snapshot, const Filter& filter, F visit) {
    Room room(filter);
    for (const auto& service : snapshot.services) {
        if (!matches(filter.services, service.name)) continue;
        for (const auto& server : service.servers)
            if (has_name(service, server, filter.servers) && passes(filter, server) && room.take())
                visit(service, server);
    }
    return room.tail();
}

template <class F>
std::string for_instances(const Snapshot& snapshot, const Filter& filter, F visit) {
    Room room(filter);
    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances)
            if (matches(filter.routers, router.name) && passes(filter, instance) && room.take())
                visit(router, instance);
    return room.tail();
}

// ---- JSON

// Only one row at a time is a tree, because a tree of all servers costs memory.
class List {
public:
    // `row` gets the members of `object`, a JSON text, behind its own.
    void add(boost::json::object row, std::string_view object) {
        const auto members = boost::json::parse(object);
        for (const auto& each : members.as_object())
            row[each.key()] = each.value();
        if (text_.size() > 1) text_ += ',';
        text_ += boost::json::serialize(row);
    }
    [[nodiscard]] std::string done() { return std::move(text_) + "]"; }

private:
    std::string text_ = "[";
};

}  // namespace

std::vector<std::string> names_of(const Service& service, const Server& server) {
    std::vector<std::string> names;
    const auto name_and_port = server.name.empty() ? "" : fmt::format("{}:{}", server.name, server.address.port);
    for (const auto& name :
         {server.name, name_and_port, to_string(server.address), to_string(server.address.address)}) {
        if (name.empty()) continue;
        names.push_back(name);
        names.push_back(service.name + '/' + name);
    }
    return names;
}

bool has_name(const Service& service, const Server& server, const std::vector<std::string>& patterns) {
    if (patterns.empty()) return true;

    // Only a pattern with a slash applies to the service. Otherwise web* would match every server of the service web.
    for (const auto& name : names_of(service, server))
        for (const auto& pattern : patterns)
            if (pattern.contains('/') == name.contains('/') && matches({pattern}, name)) return true;
    return false;
}

std::string servers_json(const Snapshot& snapshot, const Filter& filter) {
    List list;
    (void)for_servers(snapshot, filter, [&](const Service& service, const Server& server) {
        list.add({{"service", service.name}}, to_json(server));
    });
    return list.done();
}

std::string routers_json(const Snapshot& snapshot, const Filter& filter) {
    List list;
    (void)for_instances(snapshot, filter, [&](const Router& router, const RouterInstance& instance) {
        list.add({{"router", router.name}, {"interface", router.interface}, {"vrid", router.vrid}}, to_json(instance));
    });
    return list.done();
}

// ---- tables

std::string servers_table(const Snapshot& snapshot, const Filter& filter, const View& view) {
    Table table({{"SERVICE"},
                 {"SERVER"},
                 {"STATE"},
                 {"SINCE", true},
                 {"WEIGHT", true},
                 {"METHOD"},
                 {"ACTIVE", true},
                 {"INACTIVE", true},
                 {"CONN/S", true},
                 {"IN", true},
                 {"OUT", true},
                 {"OVERRIDE"},
                 {"REASON"}},
                {"INACTIVE", "METHOD", "OUT", "IN", "CONN/S", "SINCE"});

    const auto tail = for_servers(snapshot, filter, [&](const Service& service, const Server& server) {
        table.add({{service.name, Style::bold},
                   {server.title() + (server.is_sorry ? " (sorry)" : "")},
                   state_cell(server.state),
                   since_cell(server.since, view.now),
                   {weight_text(server)},
                   {server.forward},
                   number_cell(server.active_connections),
                   number_cell(server.inactive_connections),
                   number_cell(server.traffic.connection_rate),
                   {rate_text(server.traffic.in_byte_rate), Style::dim},
                   {rate_text(server.traffic.out_byte_rate), Style::dim},
                   {overrides_text(server, view.now), server.overrides.empty() ? Style::dim : Style::warn},
                   {with_sessions(server.sessions, server.reason), Style::dim}});
    });
    return table.render(view.color, view.width) + tail;
}

namespace {

Style tone_of_tracker(std::string_view state) {
    if (state == "up") return Style::good;
    return state == "down" ? Style::bad : Style::warn;
}

// The trackers of the routers that were asked for by name. Both IP families of a router have the same trackers.
std::string trackers_table(const Snapshot& snapshot, const Filter& filter, const View& view) {
    if (filter.routers.empty()) return "";

    Table table({{"ROUTER"}, {"TRACKER"}, {"STATE"}, {"WEIGHT", true}, {"REASON"}});
    bool any = false;
    for (const auto& router : snapshot.routers) {
        if (router.instances.empty() || !matches(filter.routers, router.name)) continue;
        for (const auto& tracker : router.instances.front().trackers) {
            const auto effect = tracker.weight == 0 ? "fault" : fmt::format("{}", tracker.weight);
            table.add({{router.name, Style::bold},
                       {tracker.name},
                       {tracker.state, tone_of_tracker(tracker.state)},
                       {effect},
                       {tracker.reason, Style::dim}});
            any = true;
        }
    }
    return any ? '\n' + table.render(view.color, view.width) : "";
}

// The rankings of the routers that were asked for by name. A director that is alone has none worth showing.
std::string ranking_table(const Snapshot& snapshot, const Filter& filter, const View& view) {
    if (filter.routers.empty()) return "";

    Table table({{"ROUTER"}, {"RANK", true}, {"DIRECTOR"}, {"STATE"}, {"PRIORITY", true}, {"DECIDED BY"}, {"REASON"}});
    bool any = false;
    for (const auto& router : snapshot.routers) {
        if (router.ranking.size() < 2 || !matches(filter.routers, router.name)) continue;
        for (std::size_t i = 0; i < router.ranking.size(); ++i) {
            const auto& row = router.ranking[i];
            table.add({{router.name, Style::bold},
                       {fmt::format("{}", i + 1)},
                       {row.director},
                       state_cell(row.is_master ? RouterState::master : RouterState::backup),
                       {fmt::format("{}", row.priority)},
                       {row.element.empty() ? "-" : row.element},
                       {row.reason, Style::dim}});
            any = true;
        }
    }
    return any ? '\n' + table.render(view.color, view.width) : "";
}

}  // namespace

std::string routers_table(const Snapshot& snapshot, const Filter& filter, const View& view) {
    Table table({{"ROUTER"},
                 {"FAMILY"},
                 {"STATE"},
                 {"SINCE", true},
                 {"PRIORITY", true},
                 {"INTERFACE"},
                 {"VRID", true},
                 {"INTERVAL", true},
                 {"MASTER"},
                 {"TIMES MASTER", true},
                 {"SENT", true},
                 {"RECEIVED", true},
                 {"ADDRESSES"},
                 {"REASON"}},
                {"SENT", "RECEIVED", "TIMES MASTER", "INTERVAL", "VRID", "INTERFACE", "MASTER"});

    const auto tail = for_instances(snapshot, filter, [&](const Router& router, const RouterInstance& instance) {
        table.add({{router.name, Style::bold},
                   {std::string(to_string(instance.family))},
                   state_cell(instance.state),
                   since_cell(instance.since, view.now),
                   {priority_text(instance)},
                   {router.interface},
                   {fmt::format("{}", router.vrid)},
                   {to_string(instance.advert_interval)},
                   {instance.master ? to_string(*instance.master) : "-"},
                   number_cell(instance.transitions),
                   number_cell(instance.adverts_sent),
                   number_cell(instance.adverts_received),
                   {addresses_text(instance.addresses)},
                   {instance.explanation, Style::dim}});
    });
    return table.render(view.color, view.width) + tail + ranking_table(snapshot, filter, view) +
           trackers_table(snapshot, filter, view);
}

namespace {

// Joins the lines of a text with " | ".
std::string one_line(std::string_view text) {
    while (text.ends_with('\n'))
        text.remove_suffix(1);

    std::string line;
    for (const char c : text) {
        if (c == '\n')
            line += " | ";
        else
            line += c;
    }
    return line;
}

// Adds the earlier changes of a check, newest first, and the output of its script. The newest change is left out: the
// row above shows it.
void add_history(Table& table, const Check& check, const View& view) {
    const auto blank = [] { return Cell{}; };
    for (std::size_t i = check.history.size(); i-- > 1;) {
        const auto& change = check.history[i - 1];
        table.add({blank(),
                   blank(),
                   {"  before", Style::dim},
                   state_cell(change.state),
                   since_cell(change.at, view.now),
                   {latency_text(change.latency)},
                   blank(),
                   blank(),
                   blank(),
                   blank(),
                   {change.reason, Style::dim}});
    }

    if (!check.output.empty())
        table.add({blank(),
                   blank(),
                   {"  wrote", Style::dim},
                   blank(),
                   blank(),
                   blank(),
                   blank(),
                   blank(),
                   blank(),
                   blank(),
                   {printable(one_line(check.output)), Style::dim}});
}

}  // namespace

std::string checks_table(const Service& service, CheckDetail detail, const View& view) {
    if (std::ranges::all_of(service.servers, [](const Server& server) { return server.checks.empty(); })) return "";

    Table table({{"SERVER"},
                 {"CHECK"},
                 {"TARGET"},
                 {"STATE"},
                 {"SINCE", true},
                 {"TOOK", true},
                 {"LAG", true},
                 {"LAST RUN", true},
                 {"RUNS", true},
                 {"FAILED", true},
                 {"REASON"}},
                {"LAG", "RUNS", "LAST RUN", "TARGET", "FAILED"});

    for (const auto& server : service.servers) {
        for (const auto& check : server.checks) {
            table.add({{server.title()},
                       {check.kind},
                       {check.target},
                       state_cell(check.state),
                       since_cell(check.since, view.now),
                       {latency_text(check.latency)},
                       {latency_text(check.lag)},
                       since_cell(check.last_run, view.now),
                       number_cell(check.runs),
                       number_cell(check.failures),
                       {check.reason, Style::dim}});
            if (detail == CheckDetail::history) add_history(table, check, view);
        }
    }
    return table.render(view.color, view.width);
}

}  // namespace lvs::ctl
