// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/format.h>

#include <utility>

#include "lvsd/tools/snmp/snmp.hpp"

namespace lvs::snmp {
namespace {

const std::string kUnreachable = "unreachable";

const Value& state_in(const Watched& watched) {
    return watched.trap.objects.at(watched.state_at).value;
}

// KEEPALIVED-MIB has no trap for alerts, so this one is from DISMAN-EVENT-MIB.
Trap alert_trap(const std::string& kind, std::size_t count, const std::string& summary, const std::string& router_id) {
    const auto hot = [](std::uint32_t number) { return Oid{1, 3, 6, 1, 2, 1, 88, 2, 1, number, 0}; };
    Oid comment{1, 3, 6, 1, 2, 1, 88, 1, 2, 2, 1, 3, 4, 'l', 'v', 's', 'd'};  // its index is an owner and a name
    for (const char letter : kind)
        comment.push_back(static_cast<unsigned char>(letter));

    Objects objects{
        {hot(1), text(kind)},                                  // mteHotTrigger
        {hot(2), text(router_id)},                             // mteHotTargetName
        {hot(3), text("")},                                    // mteHotContextName
        {hot(4), {Value::Type::zero_oid}},                     // mteHotOID
        {hot(5), integer(static_cast<std::uint32_t>(count))},  // mteHotValue
        {comment, text(summary)},                              // mteTriggerComment
    };
    return {{1, 3, 6, 1, 2, 1, 88, 2, 0, count == 0 ? 3U : 2U}, std::move(objects)};
}

}  // namespace

// A new server or service has a trap only if it has failed.
std::vector<Trap> Traps::on_view(const View& view) {
    std::vector<Trap> traps;
    auto before = std::exchange(known_, {});
    for (const auto& [oid, watched] : view.watched) {
        auto former = before.extract(oid);
        if (!watched.is_known) {
            known_.insert(std::move(former));
            continue;
        }

        const auto initial = watched.is_router ? std::uint32_t{kInit} : 1U;
        const auto was = former ? state_in(former.mapped()) : integer(initial);
        if (has_view_ && was != state_in(watched)) traps.push_back(watched.trap);
        known_.emplace(oid, watched);
    }

    for (auto& [oid, gone] : before) {
        if (gone.is_router && state_in(gone) != integer(kShutdown)) {
            gone.trap.objects.at(gone.state_at).value = integer(kShutdown);
            traps.push_back(gone.trap);
        }
        if (view.objects.empty()) known_.emplace(oid, gone);  // the next lvsd may report a recovery
    }

    has_view_ = true;
    return traps;
}

std::vector<Trap> Traps::on_alerts(Time now, const std::vector<status::Alert>* alerts, const std::string& router_id) {
    std::map<std::string, std::vector<std::string>> summaries;
    if (alerts == nullptr) {
        summaries[kUnreachable] = {"lvsd does not answer"};
    } else {
        for (const auto& alert : *alerts)
            if (alert.is_urgent) summaries[std::string(status::word(alert.kind))].push_back(alert.summary);
    }

    std::vector<Trap> traps;
    auto before = std::exchange(open_, {});
    for (const auto& [kind, list] : summaries) {
        open_.insert(before.extract(kind));
        auto& open = open_.try_emplace(kind, Open{now}).first->second;
        if (now < open.since + kTrapPatience) continue;
        open.summary = fmt::format("{}", fmt::join(list, "; "));
        if (list.size() > open.reported) traps.push_back(alert_trap(kind, list.size(), open.summary, router_id));
        open.reported = list.size();
    }

    for (const auto& [kind, open] : before) {
        if (open.reported == 0) continue;
        if (alerts == nullptr)
            open_.emplace(kind, open);
        else
            traps.push_back(alert_trap(kind, 0, open.summary, router_id));
    }
    return traps;
}

}  // namespace lvs::snmp
