// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/named_checks.hpp"

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {

void NamedChecks::put(const engine::CheckWanted& wanted) {
    auto& check = checks_[wanted.id];
    check.kind = wanted.check->kind;
    check.target = wanted.target;
}

const std::string* NamedChecks::kind(checkers::CheckId id) const {
    const auto found = checks_.find(id);
    return found == checks_.end() ? nullptr : &found->second.kind;
}

std::optional<events::Event> NamedChecks::on_transition(const checkers::Transition& transition) {
    const auto found = checks_.find(transition.id);
    if (found == checks_.end() || found->second.state == transition.state) return std::nullopt;
    auto& check = found->second;
    const auto from = check.state == model::Health::unknown ? "" : to_string(check.state);
    check.state = transition.state;
    return check_event(check.kind, to_string(check.target), from, to_string(transition.state), transition.reason);
}

checkers::CheckSpec check_spec(const engine::CheckWanted& wanted) {
    checkers::CheckSpec spec{*wanted.check, wanted.id, wanted.target};
    if (wanted.via_mark) {
        spec.fwmark = Fwmark::make(wanted.via_mark->mark);
        spec.via_server = wanted.via_mark->server;
    }
    return spec;
}

}  // namespace lvs::director
