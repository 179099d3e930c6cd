// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/alert_events.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::events {
namespace {

using status::AlertKind;

// A summary that counts something can change while its alert lasts.
AlertName name_of(const status::Alert& alert) {
    const bool counts =
        alert.more != 0 || alert.kind == AlertKind::no_answers || alert.kind == AlertKind::two_primaries;
    const std::string kind(status::word(alert.kind));
    const auto id = hash_of(fmt::format("{} {} {}", kind, alert.service, counts ? "" : alert.summary));
    return {fmt::format("{:016x}", id), kind, alert.service, alert.summary};
}

Event alert_event(const AlertName& name, bool begins) {
    auto out =
        daemon_event(ev::alert, begins ? Level::warning : Level::notice,
                     begins ? name.summary : "resolved: " + name.summary, {{"kind", name.kind}, {"id", name.id}});
    out.to = begins ? "firing" : "resolved";
    out.object = name.service;
    if (!name.service.empty()) out.details.emplace_back("service", name.service);
    return out;
}

}  // namespace

void AlertEvents::on_present(Time now, Open& open, const status::Alert& alert, std::vector<Event>& out) {
    if (!open.is_present) open.due = now + (alert.kind == AlertKind::no_standby ? kRestartPatience : kAlertPatience);
    open.is_present = true;
    if (open.has_fired) open.due.reset();
    if (!open.due || now < *open.due) return;

    const bool is_repeat = open.is_inherited;
    open = {.name = name_of(alert), .is_present = true, .has_fired = true};
    out.push_back(alert_event(open.name, true));
    out.back().reason = alert.detail;
    if (is_repeat) out.back().details.emplace_back("repeat", "yes");
}

bool AlertEvents::on_absent(Time now, Open& open, std::vector<Event>& out) {
    if (!open.has_fired && !open.is_inherited) return true;

    if (open.is_present || !open.due) open.due = now + (open.has_fired ? kAlertPatience : kRestartPatience);
    open.is_present = false;
    if (now < *open.due) return false;

    out.push_back(alert_event(open.name, false));
    return true;
}

std::vector<Event> AlertEvents::update(Time now, const std::vector<status::Alert>& alerts) {
    std::vector<Event> emitted;
    std::set<std::string> present, crowded;  // ids, and the kinds that have more alerts than the list shows
    for (const auto& alert : alerts) {
        if (!alert.is_urgent) continue;
        const auto name = name_of(alert);
        present.insert(name.id);
        if (alert.more != 0) crowded.insert(name.kind);
        on_present(now, open_.try_emplace(name.id, Open{name}).first->second, alert, emitted);
    }

    for (auto next = open_.begin(); next != open_.end();) {
        const auto entry = next++;
        auto& open = entry->second;
        if (present.contains(entry->first)) continue;
        if (crowded.contains(open.name.kind)) {  // it may only have lost its place
            open.is_present = false;
            open.due.reset();
        } else if (on_absent(now, open, emitted)) {
            open_.erase(entry);
        }
    }
    return emitted;
}

std::optional<Time> AlertEvents::deadline() const {
    std::optional<Time> out;
    for (const auto& [id, open] : open_)
        if (open.due) out = std::min(*open.due, out.value_or(*open.due));
    return out;
}

}  // namespace lvs::events
