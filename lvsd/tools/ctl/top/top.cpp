// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/top/top.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/top/panels.hpp"

namespace lvs::ctl {
namespace {

constexpr std::size_t kHeadLines = 4, kOtherLines = 2;  // the titles and the keys
constexpr std::size_t kLargeHeight = 36;                // from here on, the panels get at least 12 lines
constexpr std::size_t kChartRoom = 20;                  // with less room, the other panels would crowd the chart out
constexpr std::size_t kLongestFilter = 64;

}  // namespace

void Top::resize(std::size_t width, std::size_t height) {
    width_ = width;
    height_ = height;
    move(0);
}

bool Top::is_large() const {
    return height_ >= kLargeHeight;
}

std::size_t Top::page() const {
    if (is_large()) return height_ / 2;
    return std::max(height_, kHeadLines + kOtherLines + 1) - kHeadLines - kOtherLines;
}

status::Selection Top::selection() const {
    if (!service_.empty()) return {service_, status::SortOrder::name, 0, 1, true};
    return {filter_.empty() ? "" : "*" + filter_ + "*", order_, static_cast<std::uint32_t>(cursor_.first),
            static_cast<std::uint32_t>(page()), false};
}

const status::Service* Top::opened() const {
    const auto found = std::ranges::find(shown_.services, service_, &status::Service::name);
    return found == shown_.services.end() ? nullptr : &*found;
}

std::size_t Top::rows() const {
    if (service_.empty()) return shown_.matching;
    return opened() == nullptr ? 0 : opened()->servers.size();
}

void Top::on_answer(Result<status::Overview> answer) {
    failure_ = answer ? "" : to_string(answer.error());
    if (answer) shown_ = std::move(*answer);
    move(0);
}

void Top::on_done(const Result<std::string>& answer) {
    if (!answer) note_ = {"refused: " + answer.error().context, Style::bad};
}

// ---- keys -------------------------------------------------------------------------------------------------

void Top::move(std::ptrdiff_t by) {
    auto& [first, at] = cursor_;
    const auto last = static_cast<std::ptrdiff_t>(std::max<std::size_t>(rows(), 1) - 1);
    at = static_cast<std::size_t>(std::clamp<std::ptrdiff_t>(static_cast<std::ptrdiff_t>(at) + by, 0, last));
    first = std::clamp(first, at - std::min(at, page() - 1), at);
}

std::optional<MethodCall> Top::on_key(int key) {
    note_ = {};
    const auto order = std::exchange(pending_, {});
    if (order) {
        if (key != 'y') return std::nullopt;
        note_ = {fmt::format("done: {} {}", order->action, order->server), Style::good};

        // The screen stands still while lvsd waits for the checks of the server.
        constexpr std::uint64_t kCheckWaitUs = 3'000'000;
        CallOptions options{{"reason", std::string("by lvsctl top")}};
        if (order->action == "enable") options["timeout_us"] = kCheckWaitUs;
        return MethodCall{"OverrideServer", {order->server, order->action, options}};
    }

    if (is_typing_)
        on_filter_key(key);
    else if (key == 'q')
        has_ended_ = true;
    else if (key == kUp || key == kDown)
        move(key == kUp ? -1 : 1);
    else if (key == kPageUp || key == kPageDown)
        move(static_cast<std::ptrdiff_t>(page()) * (key == kPageUp ? -1 : 1));
    else if (service_.empty())
        on_list_key(key);
    else
        on_service_key(key);
    return std::nullopt;
}

void Top::on_filter_key(int key) {
    is_typing_ = key != kEnter && key != kEscape;
    if (key == kEscape) filter_.clear();
    if (key == kErase && !filter_.empty()) filter_.pop_back();
    if (key > ' ' && key < kErase && filter_.size() < kLongestFilter) filter_ += static_cast<char>(key);
    cursor_ = {};
}

void Top::on_list_key(int key) {
    using status::SortOrder;
    is_typing_ = key == '/';
    if (key == kEscape) filter_.clear();
    if (key == 's') {
        order_ = order_ == SortOrder::name ? SortOrder::health : static_cast<SortOrder>(std::to_underlying(order_) + 1);
        cursor_ = {};
    }

    if (const auto row = cursor_.at - cursor_.first; key == kEnter && row < shown_.services.size()) {
        service_ = shown_.services[row].name;
        list_cursor_ = std::exchange(cursor_, {});
    }
}

void Top::on_service_key(int key) {
    if ((key == 'd' || key == 'e') && cursor_.at < rows())
        pending_ = {key == 'd' ? "drain" : "enable", service_ + '/' + to_string(opened()->servers[cursor_.at].address)};
    if (key == kEscape || key == kErase) {
        service_.clear();
        cursor_ = list_cursor_;
    }
}

// ---- the screen -------------------------------------------------------------------------------------------

std::vector<Cell> Top::head(status::WallTime now) const {
    Cell who{role_text(shown_), Style::bold}, needs{"No alerts.", Style::good};
    for (const auto& peer : shown_.cluster.peers())
        who.text += "; " + peer_cell(peer, now).text;
    if (const auto& alerts = shown_.daemon.alerts; !alerts.empty()) {
        needs = alert_cell(alerts.front(), now);
        if (alerts.size() > 1) needs.text = fmt::format("1 of {}: {}", alerts.size(), needs.text);
    }

    Cell what{totals_text(shown_.daemon.totals)};
    if (!filter_.empty()) what.text += fmt::format("; {} match {}", shown_.matching, filter_);
    if (!service_.empty()) what = {service_ + " is no longer in the configuration", Style::warn};
    if (const auto* service = opened()) what = {service_text(*service, now), style_of(service->state)};
    return {who, needs, {traffic_text(shown_.daemon, now)}, what};
}

Table Top::table(status::WallTime now) const {
    if (const auto* service = opened()) {
        const auto rest = std::span(service->servers).subspan(cursor_.first);
        return table_of_servers(rest.first(std::min(page(), rest.size())), now, reads_http(*service));
    }

    Table services({{"SERVICE"},
                    {"ADDRESS"},
                    {"STATE"},
                    {"UP", true},
                    {"ACTIVE", true},
                    {"CONN/S", true},
                    {"IN", true},
                    {"OUT", true},
                    {"LAST MINUTE"}},
                   {"ADDRESS", "OUT", "IN"});

    for (const auto& service : shown_.services)
        services.add({{service.name, Style::bold},
                      {match_text(service)},
                      state_cell(service.state),
                      {fmt::format("{}/{}", service.servers_up, service.servers_total)},
                      number_cell(service.active_connections),
                      number_cell(service.traffic.connection_rate),
                      {rate_text(service.traffic.in_byte_rate)},
                      {rate_text(service.traffic.out_byte_rate)},
                      {curve_text(service.recent_rates, is_utf8_), Style::good}});
    return services;
}

Lines Top::panels(status::WallTime now, std::size_t room) const {
    const View view{false, now, width_};
    const auto* service = opened();
    const auto row = cursor_.at - cursor_.first;
    const auto* selected = service_.empty() && row < shown_.services.size() ? &shown_.services[row] : service;

    Lines lines;
    if (selected != nullptr && room >= kChartRoom)
        lines = stack_panels({chart_panel(*selected, width_, is_utf8_)}, room);

    Lines routes;
    if (service_.empty())
        routes = routes_panel(shown_.services, width_);
    else if (service != nullptr && reads_http(*service))
        routes = table_of_routes(*service).lines(width_, true);

    const bool has_queues = !service_.empty() && service != nullptr && !service->queues.empty();
    const auto queues = has_queues ? table_of_queues(*service).lines(width_, true) : Lines();
    const auto history = service_.empty() ? history_panel(shown_.cluster.history, view) : Lines();
    std::ranges::move(
        stack_panels({queues, routes, events_panel(events_, service_, view), history}, room - lines.size()),
        std::back_inserter(lines));
    return lines;
}

Cell Top::foot() const {
    if (pending_) return {fmt::format("{} {}? y/n", pending_->action, pending_->server), Style::bad};
    if (is_typing_) return {"filter by name or address: " + filter_, Style::bold};
    if (!note_.text.empty()) return note_;
    if (!service_.empty()) return {"arrows select   d drain   e enable   Esc back   q quit", Style::dim};
    return {fmt::format("arrows select   Enter open   / filter   s sort (by {})   q quit", to_string(order_)),
            Style::dim};
}

Top::Screen Top::screen(status::WallTime now) const {
    const auto line_of = [this](const Cell& cell) { return Line{{shorten(printable(cell.text), width_), cell.style}}; };
    Screen frame;
    for (const auto& cell : head(now))
        frame.lines.push_back(line_of(cell));
    std::ranges::move(table(now).lines(width_, true), std::back_inserter(frame.lines));

    if (is_large()) {
        const auto room = height_ - 1 - std::min(height_ - 1, frame.lines.size());
        std::ranges::move(panels(now, room), std::back_inserter(frame.lines));
    } else if (const auto* service = opened(); service != nullptr && reads_http(*service)) {  // as far as there is room
        frame.lines.emplace_back();
        std::ranges::move(table_of_routes(*service).lines(width_, true), std::back_inserter(frame.lines));
    }

    if (!failure_.empty()) {
        for (auto& line : frame.lines)
            for (auto& piece : line)
                piece.style = Style::dim;
        frame.lines[1] =
            line_of({fmt::format("lvsd does not answer, this is {} old: {}", short_span(now - shown_.taken), failure_),
                     Style::bad});
    }

    if (rows() != 0) frame.selected = kHeadLines + 1 + cursor_.at - cursor_.first;
    frame.lines.resize(std::max<std::size_t>(height_, 1) - 1);
    frame.lines.push_back(line_of(foot()));
    return frame;
}

}  // namespace lvs::ctl
