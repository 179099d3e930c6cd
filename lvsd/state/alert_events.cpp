// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/state/alert_events.hpp"

#include <algorithm>
#include <array>

#include "lvsd/base/messages.hpp"

namespace lvs::events {
namespace {

using state::AlertKind;

constexpr std::array kWithOwnEvent{
    AlertKind::two_masters,  AlertKind::no_standby,      AlertKind::self_check,    AlertKind::table,
    AlertKind::full,         AlertKind::checker,         AlertKind::listen,        AlertKind::config_behind,
    AlertKind::drift,        AlertKind::router_fault,    AlertKind::router_failed, AlertKind::announce,
    AlertKind::service_down, AlertKind::address_conflict};

Event alert_event(AlertKind kind, const std::string& summary, bool begins) {
    const auto row = std::ranges::find(state::kAlertKinds, kind, &state::AlertKindRow::value);
    auto out = daemon_event(ev::alert, begins ? Level::warning : Level::notice,
                            begins ? summary : "resolved: " + summary, {{"kind", std::string(row->text)}});
    out.to = begins ? "firing" : "resolved";
    return out;
}

}  // namespace

std::vector<Event> AlertEvents::update(Time now, const std::vector<state::Alert>& alerts) {
    std::vector<Event> out;
    auto ended = std::exchange(open_, {});
    for (const auto& alert : alerts) {
        if (!alert.is_urgent || std::ranges::count(kWithOwnEvent, alert.kind) != 0) continue;
        const std::pair key(alert.kind, alert.summary);
        open_.insert(ended.extract(key));
        auto& due = open_.try_emplace(key, now + kAlertPatience).first->second;
        if (!due || now < *due) continue;
        due.reset();
        out.push_back(alert_event(alert.kind, alert.summary, true));
        out.back().reason = alert.detail;
    }
    for (const auto& [key, due] : ended)
        if (!due) out.push_back(alert_event(key.first, key.second, false));
    return out;
}

std::optional<Time> AlertEvents::deadline() const {
    std::optional<Time> out;
    for (const auto& [key, due] : open_)
        if (due) out = std::min(*due, out.value_or(*due));
    return out;
}

}  // namespace lvs::events
