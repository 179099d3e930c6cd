// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the link quiet while large tables do not change. In any doubt a director sends them whole.
#include <algorithm>

#include "lvsd/cluster/heartbeat/member.hpp"

namespace lvs::heartbeat {

bool Channel::has_large_tables() const {
    return report_.roles.size() > kRolesPerMessage || choices_.size() > kChoicesPerMessage;
}

std::uint64_t Channel::own_digest() {
    if (own_digest_) return *own_digest_;

    Tables tables{.roles = report_.roles, .choices = choices_, .sources = sources_};
    if (!settings_.key.empty()) tables.election_states = election_states_;
    own_digest_ = digest_of(std::move(tables));
    return *own_digest_;
}

void Channel::on_other_tables() {
    own_digest_.reset();
    for (auto& known : known_)
        known.has_our_tables.reset();
}

// The receiver forgets entries after kSilence. So its word counts only until its next one is overdue.
void Channel::send_round(Time now, Known& to, const Path& path, Effects& out) {
    const bool has_all = to.has_our_tables && now - *to.has_our_tables < kInterval * 3 / 2;
    send_report(now, to.session, 0, path, has_all && has_large_tables() ? 1 : kMaxRoles, out);
    if (!has_large_tables()) return;

    Message message;
    message.kind = Kind::digests;
    message.to = to.session;
    message.digests = {.own = own_digest(), .held = to.held_digest()};
    send(std::move(message), path.address, path.interface, out);
}

void Channel::on_digests(Time now, const Message& message, Known& from, Effects& out) {
    from.has_our_tables = message.digests.held == own_digest() ? std::optional(now) : std::nullopt;
    if (message.digests.own != from.held_digest()) return;

    // The rest has the effects of the messages that the sender may have left out.
    from.confirm(now, message.counter);

    const auto is_ours = [this](const Known::RemoteRole& each) {
        return std::ranges::binary_search(settings_.ids, each.role.router);
    };
    if (from.foreign_since && std::ranges::any_of(from.roles, is_ours)) from.foreign_since.reset();

    if (std::ranges::none_of(known_, [&](const Known& to) { return needs_relay(to, from); })) return;
    for (const auto& portion : in_portions(from.tables().election_states))
        relay(portion, message.counter, from, out);
}

}  // namespace lvs::heartbeat
