// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/cells.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace lvs::ctl {

using namespace status;

Style style_of(RouterState value) {
    switch (value) {
        case RouterState::master:
            return Style::good;
        case RouterState::backup:
            return Style::plain;
        case RouterState::initialize:
            return Style::warn;
        case RouterState::fault:
            return Style::bad;
        case RouterState::stopped:
            return Style::dim;
    }
    return Style::plain;
}

Style style_of(ServerState value) {
    switch (value) {
        case ServerState::up:
            return Style::good;
        case ServerState::starting:
        case ServerState::draining:
        case ServerState::drained:
            return Style::warn;
        case ServerState::down:
        case ServerState::sorry:
            return Style::bad;
        case ServerState::standby:
            return Style::dim;
    }
    return Style::plain;
}

Style style_of(ServiceState value) {
    switch (value) {
        case ServiceState::up:
            return Style::good;
        case ServiceState::degraded:
            return Style::warn;
        case ServiceState::failing:
        case ServiceState::sorry:
        case ServiceState::down:
            return Style::bad;
    }
    return Style::plain;
}

Style style_of(CheckState value) {
    switch (value) {
        case CheckState::starting:
            return Style::warn;
        case CheckState::up:
            return Style::good;
        case CheckState::down:
            return Style::bad;
    }
    return Style::plain;
}

Cell state_cell(RouterState value) {
    return {std::string(value == RouterState::fault ? "FAULT" : to_string(value)), style_of(value)};
}

Cell number_cell(std::uint64_t value) {
    return {fmt::format("{}", value), value == 0 ? Style::dim : Style::plain};
}

Cell since_cell(WallTime since, WallTime now) {
    return {since == WallTime{} ? "-" : short_span(now - since), Style::plain};
}

std::string priority_text(const RouterInstance& instance) {
    if (instance.priority == instance.effective_priority) return fmt::format("{}", instance.priority);
    return fmt::format("{} ({})", instance.effective_priority, instance.priority);
}

std::string addresses_text(const std::vector<Prefix>& addresses) {
    std::string text;
    for (const auto& address : addresses)
        text += (text.empty() ? "" : " ") + to_string(address);
    return text;
}

std::string rate_text(std::uint64_t bytes_per_second) {
    constexpr std::array kUnits{"B/s", "kB/s", "MB/s", "GB/s"};
    auto value = static_cast<double>(bytes_per_second);
    std::size_t unit = 0;
    while (value >= 1000 && unit + 1 < kUnits.size()) {
        value /= 1000;
        ++unit;
    }

    if (unit == 0) return fmt::format("{} B/s", bytes_per_second);
    return fmt::format("{:.1f} {}", value, kUnits[unit]);
}

std::string match_text(const Service& service) {
    if (service.addresses.empty()) return fmt::format("fwmark {} {}", service.fwmark, to_string(service.family));
    const auto& first = service.addresses.front();
    const auto text = service.ports.empty() ? to_string(first) : service.ports.front();
    if (first.address.is_unspecified()) return fmt::format("{} *{}", service.protocol, text.substr(text.rfind(':')));
    return fmt::format("{} {}", service.protocol, text);
}

std::string scheduler_text(const Service& service) {
    return service.has_routes() ? "routes" : service.scheduler;
}

std::string weight_text(const Server& server) {
    if (server.weight == server.effective_weight) return fmt::format("{}", server.weight);
    return fmt::format("{} ({})", server.effective_weight, server.weight);
}

std::array<Cell, 3> response_cells(const status::Responses& responses) {
    const auto [requests, errors, recent, recent_errors, time, total_time] = responses;
    if (recent == 0) return {number_cell(requests), Cell{"-", Style::dim}, Cell{"-", Style::dim}};

    const auto percent = (100 * recent_errors + recent - 1) / recent;
    const auto severity = percent < 20 ? Style::warn : Style::bad;
    return {number_cell(requests), Cell{fmt::format("{}%", percent), percent == 0 ? Style::dim : severity},
            Cell{latency_text(time)}};
}

std::string latency_text(Duration latency) {
    const auto us = std::chrono::duration_cast<std::chrono::microseconds>(latency).count();
    if (us < 1000) return fmt::format("{}us", us);
    if (us < 1'000'000) return fmt::format("{:.1f}ms", static_cast<double>(us) / 1e3);
    return fmt::format("{:.2f}s", static_cast<double>(us) / 1e6);
}

std::string override_text(const Override& what, WallTime now) {
    std::string text(to_string(what.kind));
    if (what.kind == OverrideKind::weight) text += fmt::format(" {}", what.weight);
    if (what.expires != WallTime{}) text += fmt::format(", {} left", short_span(what.expires - now));
    return what.is_local ? text + ", only on this director" : text;
}

std::string overrides_text(const Server& server, WallTime now) {
    std::string text = server.is_added ? "added at run time" : "";
    for (const auto& what : server.overrides)
        text += (text.empty() ? "" : "; ") + override_text(what, now);
    return text.empty() ? "-" : text;
}

std::string target_text(const status::HttpRoute& route) {
    if (route.action == "respond") return fmt::format("status {}", route.respond);
    if (route.action != "http" && route.action != "tls") return route.action;
    return fmt::format("{} server{}", route.servers.size(), route.servers.size() == 1 ? "" : "s");
}

Cell revision_cell(const status::Revision& revision, status::WallTime now) {
    if (revision.confirm_deadline == status::WallTime{}) return {revision.is_current ? "current" : "", Style::good};
    if (!revision.is_current) return {"not confirmed", Style::dim};
    return {"confirm within " + short_span(revision.confirm_deadline - now), Style::warn};
}

const char* bar_text(std::size_t eighths, bool is_utf8) {
    constexpr std::array kBlocks{" ", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"},
        kSigns{" ", "_", ".", "-", "-", "=", "=", "#", "#"};
    return (is_utf8 ? kBlocks : kSigns).at(eighths);
}

std::string curve_text(const std::vector<std::uint64_t>& rates, bool is_utf8) {
    std::string out;
    const auto max = rates.empty() ? 0 : std::ranges::max(rates);
    for (std::size_t i = 1; i < rates.size() && max != 0; i += 2)  // two steps for each bar
        out += bar_text((8 * std::max(rates[i - 1], rates[i]) + max - 1) / max, is_utf8);
    return out;
}

std::string short_span(Duration span) {
    using std::chrono::duration_cast;
    auto seconds = std::max<std::int64_t>(duration_cast<std::chrono::seconds>(span).count(), 0);
    constexpr std::array<std::pair<std::int64_t, char>, 4> kUnits{{{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}}};

    for (std::size_t i = 0; i < kUnits.size(); ++i) {
        const auto [size, letter] = kUnits[i];
        if (seconds < size) continue;
        auto text = fmt::format("{}{}", seconds / size, letter);
        const auto rest = i + 1 < kUnits.size() ? seconds % size / kUnits[i + 1].first : 0;
        return rest == 0 ? text : text + fmt::format("{}{}", rest, kUnits[i + 1].second);
    }
    return "0s";
}

std::string with_sessions(std::uint64_t sessions, const std::string& reason) {
    if (sessions == 0) return reason;
    return fmt::format("{} session{}; {}", sessions, sessions == 1 ? "" : "s", reason);
}

}  // namespace lvs::ctl
