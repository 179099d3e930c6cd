// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/event_of.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "vrrp/describe.hpp"

namespace lvs::director {
namespace {

using events::Event;
using events::Subject;

std::string text(std::string_view view) {
    return std::string(view);
}

Event make(const EventId& id, Level level, Subject subject, std::string object, std::string message) {
    Event out;
    out.id = &id;
    out.level = level;
    out.subject = subject;
    out.object = std::move(object);
    out.message = std::move(message);
    return out;
}

Event table_event(const EventId& id, Level level, std::string message) {
    return make(id, level, Subject::table, "", std::move(message));
}

std::string word(Family family) {
    return family == Family::ipv4 ? "ipv4" : "ipv6";
}

// RFC 9568 has the state Initialize both for a router that was stopped and for one that cannot run.
std::string_view shown_state(const vrrp::Event& event) {
    if (event.to != vrrp::State::initialize) return vrrp::to_string(event.to);
    return event.reason == vrrp::Reason::stopped ? "stopped" : "in the FAULT state";
}

Event router_state(const vrrp::Event& event) {
    auto out = make(ev::vrrp_state, Level::notice, Subject::router, event.router,
                    fmt::format("{} is {}", event.router, shown_state(event)));
    out.from = vrrp::to_string(event.from);
    out.to = vrrp::to_string(event.to);
    return out;
}

Event router_waiting(const vrrp::Event& event, const model::VirtualRouter* router) {
    auto out = make(ev::vrrp_state, Level::notice, Subject::router, event.router,
                    fmt::format("{}: {}", event.router, describe(event, router)));
    if (event.waiting != vrrp::Waiting::none) out.to = to_string(status::RouterState::fault);
    return out;
}

}  // namespace

Event event_of(const engine::ServerChanged& change) {
    const auto address = to_string(change.server);
    auto event =
        make(ev::server_state, change.to == engine::ServerState::down ? Level::warning : Level::notice, Subject::server,
             change.service + " " + address, fmt::format("{} is {}", address, engine::to_string(change.to)));
    event.from = engine::to_string(change.from);
    event.to = engine::to_string(change.to);
    event.reason = change.reason;

    event.details = {{"service", change.service}, {"server", address}};
    if (change.is_sorry) event.details.emplace_back("sorry", "true");
    if (change.is_transition)
        event.details.emplace_back("transition", change.to == engine::ServerState::down ? "DOWN" : "UP");
    return event;
}

Event event_of(const engine::ServiceChanged& change) {
    auto out = make(ev::service_state, change.to == engine::ServiceState::down ? Level::error : Level::notice,
                    Subject::service, change.service,
                    fmt::format("service {} is {}", change.service, engine::to_string(change.to)));
    out.from = engine::to_string(change.from);
    out.to = engine::to_string(change.to);
    out.reason = change.reason;
    out.details = {{"service", change.service}};
    if (change.is_initial) out.details.emplace_back("initial", "true");
    return out;
}

Event event_of(const engine::QuorumChanged& change) {
    auto out = make(ev::service_quorum, change.held ? Level::notice : Level::warning, Subject::service, change.service,
                    fmt::format("service {} {} its quorum", change.service, change.held ? "has" : "lost"));
    out.to = change.held ? "held" : "lost";
    out.reason = change.reason;
    out.details = {{"service", change.service}};
    if (change.is_transition) out.details.emplace_back("transition", change.held ? "UP" : "DOWN");
    return out;
}

Event event_of(const engine::PanicChanged& change) {
    auto out = make(ev::service_panic, change.panics ? Level::error : Level::notice, Subject::service, change.service,
                    change.panics
                        ? fmt::format("service {}: too few servers are healthy, using sick ones, too", change.service)
                        : fmt::format("service {}: enough servers are healthy again", change.service));
    out.to = change.panics ? "panic" : "normal";
    out.reason = change.reason;
    out.details = {{"service", change.service}};
    return out;
}

Event event_of(const engine::ServerFailed& change) {
    const auto address = to_string(change.server);
    auto out = make(ev::server_failing, Level::notice, Subject::server, change.service + " " + address,
                    fmt::format("{} {}, checking it now", address, change.reason));
    out.reason = change.reason;
    out.details = {{"service", change.service}, {"server", address}};
    return out;
}

Event override_event(const engine::ServerId& which, const std::string& action, const std::string& reason) {
    const auto& [service, server] = which;
    const auto address = to_string(server);
    auto out = make(ev::override_changed, Level::notice, Subject::server, service + " " + address,
                    fmt::format("{}: {}", address, action));
    out.reason = reason;
    out.details = {{"service", service}, {"server", address}, {"override", action}};
    return out;
}

Event event_of(const engine::OverrideEnded& change) {
    const auto& [service, server] = change.server;
    const auto address = to_string(server);
    auto out = make(ev::override_changed, Level::notice, Subject::server, service + " " + address,
                    fmt::format("{}: the override of {} {}", address, change.what,
                                change.has_expired ? "has run out" : "has ended: its service is gone"));
    out.details = {{"service", service}, {"server", address}, {"override", change.what}};
    return out;
}

Event event_of(const engine::OverrideMoved& change) {
    const auto& [service, address] = change.former;
    return override_event(change.server, "keep",
                          service != change.server.first ? "the service was called " + service
                                                         : "the server had the address " + to_string(address));
}

Event event_of(const vrrp::Event& event, const model::VirtualRouter* router) {
    Event shown;
    switch (event.kind) {
        case vrrp::Event::Kind::state:
            shown = router_state(event);
            break;
        case vrrp::Event::Kind::waiting:
            shown = router_waiting(event, router);
            break;
        case vrrp::Event::Kind::contest:
        case vrrp::Event::Kind::problem:
            shown = make(ev::vrrp_problem, Level::warning, Subject::router, event.router, describe(event, router));
            break;
    }
    shown.reason = describe(event, router);

    shown.details = {{"router", event.router}, {"family", word(event.family)}};
    if (router != nullptr) shown.details.emplace_back("interface", router->interface);
    if (event.kind == vrrp::Event::Kind::problem && event.problem == vrrp::Problem::discarded) {
        if (event.address) shown.details.emplace_back("sender", to_string(*event.address));
        shown.details.emplace_back("discard", to_string(event.discard));
    }
    if (event.kind == vrrp::Event::Kind::state) {
        shown.details.emplace_back("effective_priority", fmt::format("{}", event.priority));
        shown.details.emplace_back("explanation", vrrp::explain(event.reason, event.other));
    }
    return shown;
}

Event router_problem(const Error& error) {
    return make(ev::vrrp_problem, Level::error, Subject::router, "", to_string(error));
}

Event router_command_event(const std::string& router, const std::string& action) {
    auto out =
        make(ev::override_changed, Level::notice, Subject::router, router, fmt::format("{}: {}", router, action));
    out.details = {{"router", router}, {"override", action}};
    return out;
}

Event reset_event(const std::string& router, const IpAddress& address, std::size_t connections) {
    auto out = make(ev::connections_reset, Level::notice, Subject::router, router,
                    fmt::format("{}: {} moves, so lvsd-proxy resets its remaining connections ({})", router,
                                to_string(address), connections));
    out.details = {{"router", router}, {"address", to_string(address)}, {"connections", std::to_string(connections)}};
    return out;
}

Event sessions_reset_event(const std::string& router, const IpAddress& address, std::size_t connections) {
    auto out = reset_event(router, address, connections);
    out.message = fmt::format("{}: {} moves, so lvsd-proxy resets the sessions among its TCP connections ({})", router,
                              to_string(address), connections);
    return out;
}

Event conflict_event(const std::string& router, const std::string& interface, const IpAddress& address,
                     const vrrp::Mac& mac) {
    const auto rival = fmt::format("{:02x}", fmt::join(mac, ":"));
    auto out = make(
        ev::address_conflict, Level::warning, Subject::router, router,
        fmt::format("another host with MAC address {} also has the virtual address {}", rival, to_string(address)));
    out.details = {{"router", router}, {"address", to_string(address)}, {"interface", interface}, {"mac", rival}};
    return out;
}

Event conflict_end_event(const std::string& router, const IpAddress& address) {
    auto out = make(ev::address_conflict, Level::notice, Subject::router, router,
                    fmt::format("the other host no longer has the virtual address {}", to_string(address)));
    out.to = "settled";
    out.details = {{"router", router}, {"address", to_string(address)}};
    return out;
}

Event event_of(const ipvs::Applied& applied) {
    auto out = table_event(ev::ipvs_applied, Level::info, "table written to the kernel");
    out.details = {{"commands", fmt::format("{}", applied.commands)},
                   {"took", to_string(std::chrono::ceil<std::chrono::milliseconds>(applied.took))}};
    return out;
}

std::vector<Event> events_of(const ipvs::Drifted& drifted, const ViaLabel& via_of) {
    constexpr std::size_t kMax = 20;  // after a flush of a large table, the log need not list every entry
    std::vector<Event> reports;
    const auto& repairs = drifted.repairs;
    for (std::size_t i = 0; i < std::min(repairs.size(), kMax); ++i) {
        const auto text = ipvs::to_string(repairs[i]);
        reports.push_back(
            table_event(ev::ipvs_drift, Level::warning, "another program changed the IPVS table; repairing: " + text));
        reports.back().details = {{"repair", text}};
        if (const auto* via = via_of ? via_of(repairs[i].service) : nullptr)
            reports.back().details.emplace_back("for", *via);
    }

    if (repairs.size() <= kMax) return reports;
    reports.push_back(table_event(ev::ipvs_drift, Level::warning,
                                  fmt::format("another program changed the IPVS table; repairing: {} more, {} in all",
                                              repairs.size() - kMax, repairs.size())));
    reports.back().details = {{"repairs", fmt::format("{}", repairs.size())}};
    return reports;
}

Event event_of(const ipvs::Recovered& /*recovered*/) {
    return table_event(ev::ipvs_applied, Level::notice, "the kernel's IPVS table matches the configuration again");
}

std::vector<Event> events_of(const ipvs::Adopted& taken) {
    constexpr std::size_t kMax = 20;
    std::vector<Event> reports;
    const auto count = taken.services.size();
    for (std::size_t i = 0; i < std::min(count, kMax); ++i) {
        const auto service = ipvs::to_string(taken.services[i]);
        reports.push_back(table_event(ev::ipvs_taken_over, Level::warning,
                                      "another program made this IPVS service; taking it over: " + service));
        reports.back().details = {{"entry", service}};
    }

    if (count > kMax)
        reports.push_back(
            table_event(ev::ipvs_taken_over, Level::warning,
                        fmt::format("taking over {} more IPVS services of another program", count - kMax)));
    return reports;
}

Event event_of(const ipvs::SysctlChange& kept) {
    auto out = table_event(ev::ipvs_setting, kept.error ? Level::warning : Level::notice, describe(kept));
    out.details = {{"setting", "net.ipv4.vs." + text(kept.name)}, {"was", kept.was}, {"wanted", kept.is}};
    return out;
}

Event helper_event(const std::string& failure) {
    return table_event(ev::ipvs_setting, Level::warning, failure);
}

Event nft_table_event(std::string_view name, const std::string& error, bool is_repair) {
    if (!error.empty()) return table_event(ev::ipvs_failed, Level::error, error);
    const auto table = fmt::format("the table {} of nftables", name);
    if (!is_repair) return table_event(ev::ipvs_setting, Level::notice, table + " is as it should be again");
    return table_event(ev::ipvs_drift, Level::warning,
                       "another program has changed " + table + "; lvsd has repaired it");
}

Event sync_event(const std::string& failure) {
    if (failure.empty())
        return table_event(ev::ipvs_setting, Level::notice, "the synchronisation of connections works again");
    return table_event(ev::ipvs_setting, Level::warning, failure);
}

Event refused_connections(std::uint64_t count, const ipvs::Limits& limits) {
    auto out = table_event(ev::ipvs_full, Level::warning,
                           fmt::format("new connections refused for lack of room or memory: {}; there are {}, and "
                                       "net.ipv4.vs.conn_max allows {}",
                                       count, limits.connections, limits.max));
    out.details = {{"refused", fmt::format("{}", count)}, {"conn_max", fmt::format("{}", limits.max)}};
    return out;
}

std::string describe(const ipvs::Failed& failed) {
    if (failed.error) return to_string(*failed.error);
    if (!failed.errors.empty()) return to_string(failed.errors.front().error);
    return "the kernel's IPVS table does not match the configuration";
}

std::vector<Event> events_of(const ipvs::Failed& failed) {
    std::vector<Event> out;
    out.push_back(table_event(ev::ipvs_failed, Level::error, describe(failed)));
    out.back().details = {{"refused", fmt::format("{}", failed.errors.size())},
                          {"retry_in", to_string(failed.retry_after)}};
    for (const auto& refused : failed.errors) {
        out.push_back(table_event(ev::ipvs_failed, Level::error, to_string(refused.error)));
        out.back().details = {{"command", ipvs::to_string(refused.command)}};
    }
    return out;
}

Event passive_event(std::size_t services) {
    auto out =
        table_event(ev::ipvs_no_effect, Level::warning,
                    "`passive_check` has no effect: the kernel's own IPVS module does not report servers that fail "
                    "connections; install lvsd-ipvs");
    out.details = {{"services", fmt::format("{}", services)}};
    return out;
}

Event worker_event(bool up, const std::string& reason) {
    if (up) return events::daemon_event(ev::worker_ready, Level::info, "a process of lvsd-checker is running");
    auto out = events::daemon_event(
        ev::worker_lost, Level::warning,
        "a process of lvsd-checker has ended and is restarted; servers keep their last known health");
    out.reason = reason;
    return out;
}

Event runner_event(bool up, const std::string& reason) {
    if (up) return events::daemon_event(ev::worker_ready, Level::info, "lvsd-runner is running");
    auto out =
        events::daemon_event(ev::worker_lost, Level::warning,
                             "lvsd-runner, which runs check scripts and reads files, has ended and is restarted; "
                             "servers keep their last known health");
    out.reason = reason;
    return out;
}

Event proxy_event(bool up, const std::string& reason) {
    if (up) return events::daemon_event(ev::worker_ready, Level::info, "a process of lvsd-proxy is running");
    auto out = events::daemon_event(ev::worker_lost, Level::warning,
                                    "a process of lvsd-proxy has ended and is restarted; its connections are lost");
    out.reason = reason;
    return out;
}

Event check_event(const std::string& kind, const std::string& target, std::string_view from, std::string_view to,
                  const std::string& reason) {
    const auto object = kind + " " + target;
    auto out = make(ev::check_state, from.empty() ? Level::debug : Level::info, Subject::check, object,
                    fmt::format("check {} is {}", object, to));
    out.from = text(from);
    out.to = text(to);
    out.reason = reason;
    out.details = {{"kind", kind}, {"target", target}};
    return out;
}

Event event_of(const model::Tracker& tracker, const model::TrackerResult& result) {
    const bool is_up = result.good != tracker.invert;
    auto out = events::daemon_event(ev::tracker_state, is_up ? Level::notice : Level::warning,
                                    fmt::format("tracker {} is {}", tracker.name, is_up ? "up" : "down"),
                                    {{"tracker", tracker.name}});
    out.to = is_up ? "up" : "down";
    out.reason = result.why;
    if (result.took != Duration{}) out.details.emplace_back("took", in_words(result.took));
    if (!result.output.empty()) out.details.emplace_back("output", result.output);
    return out;
}

Event self_check_event(const std::string& why) {
    auto out = why.empty()
                   ? events::daemon_event(ev::self_check, Level::notice, "this director can balance traffic again")
                   : events::daemon_event(ev::self_check, Level::error,
                                          "this director cannot balance traffic; another one takes over if it can");
    out.to = why.empty() ? "able" : "unable";
    out.reason = why;
    return out;
}

}  // namespace lvs::director
