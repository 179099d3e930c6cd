// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/top/panels.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "lvsd/tools/ctl/cells.hpp"

namespace lvs::ctl {
namespace {

constexpr std::size_t kMaxEvents = 100;  // more than a terminal has room for

Lines panel_of(const Table& table, std::size_t width) {
    auto out = table.lines(width, true);
    return out.size() > 1 ? out : Lines();
}

}  // namespace

Lines chart_panel(const status::Service& service, std::size_t width, bool is_utf8) {
    constexpr std::uint64_t kHeight = 4, kSteps = 8;  // a character shows eighths
    const auto& rates = service.recent_rates;
    const auto max = rates.empty() ? 0 : std::ranges::max(rates);
    if (max == 0 || width < rates.size()) return {};

    const auto title = fmt::format("{}/S OF {} IN THE LAST MINUTE, AT MOST {}",
                                   reads_http(service) ? "REQUESTS" : "CONN", printable(service.name), max);
    Lines panel{{{shorten(title, width), Style::dim}}};

    for (auto row = kHeight; row-- > 0;) {
        std::string bars;
        for (const auto rate : rates) {
            const auto eighths = (kHeight * kSteps * rate + max - 1) / max;
            for (auto left = std::min<std::size_t>(width / rates.size(), 3); left > 0; --left)
                bars += bar_text(std::clamp(eighths, row * kSteps, (row + 1) * kSteps) - row * kSteps, is_utf8);
        }
        panel.push_back({{bars, Style::good}});
    }
    return panel;
}

Lines routes_panel(const status::Services& services, std::size_t width) {
    Table table({{"SERVICE"}, {"ROUTE"}, {"TO"}, {"REQUESTS", true}, {"5XX", true}, {"TIME", true}}, {"REQUESTS"});
    for (const auto& service : services) {
        if (!reads_http(service)) continue;
        for (const auto& route : service.routes) {
            const auto [requests, errors, time] = response_cells(route.responses);
            table.add({{service.name}, {route.name, Style::bold}, {target_text(route)}, requests, errors, time});
        }
    }
    return panel_of(table, width);
}

Lines events_panel(std::span<const WatchedEvent> events, std::string_view service, const View& view) {
    Table table({{"AGO", true}, {"EVENT"}, {"REASON"}}, {"EVENT"});
    std::size_t count = 0;
    for (auto each = events.rbegin(); each != events.rend() && count < kMaxEvents; ++each) {
        const auto& event = each->event;
        if (event.subject == events::Subject::check || event.level == Level::debug) continue;
        if (!service.empty() && event.object.substr(0, event.object.find(' ')) != service) continue;
        table.add({since_cell(event.time, view.now), {each->name, Style::dim}, event_cell(event)});
        ++count;
    }
    return panel_of(table, view.width);
}

Lines history_panel(std::span<const status::Revision> history, const View& view) {
    Table table({{"AGO", true}, {"CONFIGURATION", true}, {"USER"}, {"DIRECTOR"}, {"STATE"}, {"SUMMARY"}},
                {"DIRECTOR", "USER"});
    for (auto each = history.rbegin(); each != history.rend(); ++each)
        table.add({since_cell(each->applied, view.now),
                   {std::to_string(each->number), Style::bold},
                   {each->user.empty() ? "-" : each->user},
                   {each->director},
                   revision_cell(*each, view.now),
                   {each->summary}});
    return panel_of(table, view.width);
}

Lines stack_panels(std::vector<Lines> panels, std::size_t room) {
    std::erase_if(panels, [](const Lines& panel) { return panel.empty(); });
    std::vector<std::size_t> sizes;
    for (const auto& panel : panels)
        sizes.push_back(std::min(panel.size(), room) + 1);
    while (std::reduce(sizes.begin(), sizes.end()) > room)
        --*std::max_element(sizes.rbegin(), sizes.rend());

    Lines stack;
    for (std::size_t i = 0; i < panels.size(); ++i) {
        if (sizes[i] < 3) continue;  // no row would follow the title
        panels[i].resize(sizes[i] - 1);
        stack.emplace_back();
        std::ranges::move(panels[i], std::back_inserter(stack));
    }
    return stack;
}

}  // namespace lvs::ctl
