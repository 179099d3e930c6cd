// SPDX-License-Identifier: GPL-2.0-or-later
//
// The part of the channel that needs a key: election states, votes, and the networks that two directors share.
#include <algorithm>
#include <utility>

#include "lvsd/cluster/heartbeat/member.hpp"

namespace lvs::heartbeat {

// ---- election states --------------------------------------------------------------------------------------

void Channel::set_election_states(std::vector<ElectionState> states, Effects& out) {
    if (states.size() > kMaxRoles) states.resize(kMaxRoles);
    std::ranges::sort(states, {}, &ElectionState::group);

    std::vector<ElectionState> changed;
    for (const auto& state : states) {
        const auto before = std::ranges::lower_bound(election_states_, state.group, {}, &ElectionState::group);
        if (before == election_states_.end() || *before != state) changed.push_back(state);
    }
    if (states != election_states_) on_other_tables();
    election_states_ = std::move(states);

    if (changed.empty()) return;
    for (const auto& known : known_)
        for (const auto& path : known.member.paths)
            if (known.session != 0) send_election_states(changed, known.session, path, kMaxRoles, out);
}

void Channel::send_election_states(std::span<const ElectionState> states, std::uint64_t session, const Path& path,
                                   std::size_t parts, Effects& out) {
    if (settings_.key.empty() || (states.empty() && settings_.networks.empty())) return;

    Message message;
    message.kind = Kind::election_states;
    message.to = session;
    message.heard = heard_;
    for (const auto& network : settings_.networks)
        message.addresses.push_back(network.address.address);

    auto portions = in_portions(states);
    if (portions.size() > parts) portions.resize(parts);
    for (auto& portion : portions) {
        message.election_states = std::move(portion);
        send(message, path.address, path.interface, out);
    }
}

void Channel::on_election_states(Time now, const Message& message, Known& from, Effects& out) {
    out.has_election_states = true;
    if (message.origin) return on_relayed(now, message);

    from.addresses = message.addresses;
    from.heard = message.heard;
    if (from.election_states.learn(now, message.counter, message.election_states)) from.held.reset();
    relay(message.election_states, message.counter, from, out);
}

bool Channel::misses_adverts_of(const Known& known) const {
    return std::ranges::any_of(election_states_, [&known](const ElectionState& own) {
        const auto* theirs = known.election_states.find(own.group);
        return own.misses_adverts && theirs != nullptr && theirs->is_missed;
    });
}

Peers Channel::peers() const {
    Peers result;
    if (settings_.key.empty()) return result;

    for (const auto& known : known_) {
        const auto& member = known.member;
        auto& peer = result.list.emplace_back();
        peer.id = member.last_report.id;
        peer.name = member.last_report.name;
        peer.state = member.state;
        peer.is_restarting = member.state == PeerState::stopped && !member.is_final;
        peer.addresses.insert(known.addresses.begin(), known.addresses.end());
        result.last_seen[peer.id] = known.election_states.last_seen();
        if (member.state != PeerState::present) continue;

        peer.lost = member.lost;
        peer.election_states = known.election_states.all();
        for (const auto& path : member.paths) {
            peer.addresses.insert(path.address);
            if (path.answered != Time{} && member.last_seen - path.answered <= kSilence)
                peer.working.insert(path.interface);
        }
    }

    for (const auto& [origin, states] : relayed_) {
        auto& last_seen = result.last_seen[origin.id];
        if (states.last_seen() <= last_seen + kInterval / 2) continue;  // its own message has arrived, too
        last_seen = states.last_seen();

        auto peer = std::ranges::find(result.list, origin.id, &Peer::id);
        if (peer == result.list.end()) peer = result.list.insert(peer, {origin.id, origin.name, PeerState::gone});
        peer->election_states = states.all();
        peer->way = Way::relayed;
    }
    return result;
}

// ---- relays -----------------------------------------------------------------------------------------------

bool Channel::needs_relay(const Known& to, const Known& from) const {
    const bool is_third = &to != &from && to.member.state == PeerState::present;
    return is_third && std::ranges::count(to.heard, from.member.last_report.id) == 0;
}

// A relayed message is never relayed again. `counter` is that of the sender's message.
void Channel::relay(std::span<const ElectionState> states, std::uint64_t counter, const Known& from, Effects& out) {
    const auto& sender = from.member.last_report;
    for (const auto& to : known_) {
        if (states.empty() || !needs_relay(to, from)) continue;

        Message copy;
        copy.kind = Kind::election_states;
        copy.to = to.session;
        copy.election_states.assign(states.begin(), states.end());
        copy.origin = {sender.id, sender.name, from.session, counter};
        for (const auto& path : to.member.paths)
            send(copy, path.address, path.interface, out);
    }
}

void Channel::on_relayed(Time now, const Message& message) {
    const auto& origin = *message.origin;
    if (origin.id == report_.id || settings_.removed.contains(origin.id)) return;

    auto entry = std::ranges::find(relayed_, origin.id, [](const Relayed& each) { return each.origin.id; });
    if (entry == relayed_.end() && relayed_.size() == kMaxMembers) return;
    if (entry == relayed_.end()) entry = relayed_.insert(entry, {origin});

    if (entry->origin.session != origin.session) *entry = {origin};
    entry->election_states.learn(now, origin.counter, message.election_states);
}

// A director asks for a relay after one missing report, so that the copies come before the other one counts as gone.
void Channel::update_relays(Time now) {
    heard_.clear();
    for (const auto& known : known_)
        if (now - known.member.last_seen < kInterval * 3 / 2) heard_.push_back(known.member.last_report.id);

    std::erase_if(relayed_, [now](const Relayed& each) { return now - each.election_states.last_seen() > kSilence; });
    for (auto& each : relayed_)
        each.election_states.forget_old(each.election_states.last_seen());
}

// ---- votes ------------------------------------------------------------------------------------------------

void Channel::send_ballot(const Ballot& ballot, Effects& out) {
    if (settings_.key.empty()) return;

    Message message;
    message.kind = Kind::vote;
    message.vote = ballot.vote;

    // A director that we do not hear would bind itself by a promise that never arrives.
    const bool only_asks = ballot.vote.kind == Vote::Kind::request && ballot.vote.standing != Standing::serving;

    for (std::span rest(ballot.vote.addresses); !rest.empty(); rest = rest.subspan(message.vote.addresses.size())) {
        const auto part = rest.first(std::min(rest.size(), kAddressesPerVote));
        message.vote.addresses.assign(part.begin(), part.end());
        for (const auto& known : known_) {
            const bool is_receiver = ballot.director == 0 || ballot.director == known.member.last_report.id;
            if (known.session == 0 || !is_receiver) continue;
            if (only_asks && known.member.state == PeerState::gone) continue;

            message.to = known.session;
            for (const auto& path : known.member.paths)
                send(message, path.address, path.interface, out);
        }
    }
}

// ---- networks ---------------------------------------------------------------------------------------------

// A member that hears nobody may have started during a cut. It knows no addresses then, and needs multicast.
void Channel::find_networks(Effects& out) {
    Message hello;
    hello.ids = ids_for(0);
    const auto is_present = [](const Known& known) { return known.member.state == PeerState::present; };
    const bool is_alone = !settings_.members.empty() && std::ranges::none_of(known_, is_present);

    for (const auto& [interface, own] : settings_.networks) {
        if (is_alone && !has_link(interface)) send(hello, group_of(own.address.family()), interface, out);
        for (const auto& known : known_) {
            const auto& paths = known.member.paths;
            for (const auto& address : known.addresses) {
                const bool is_new = paths.size() < kMaxPaths && std::ranges::count(paths, address, &Path::address) == 0;
                if (is_new && address != own.address && contains(own, address)) send(hello, address, interface, out);
            }
        }
    }
}

// Silence counts only up to the director's last message, so the end of a director is not the loss of a network.
void Channel::update_networks(Known& known, Effects& out) const {
    auto& member = known.member;
    std::set<std::string> lost;
    for (const auto& path : member.paths) {
        const auto works_for_it = [&](const Path& other) {
            const bool is_same_address = other.address == path.address && !path.address.is_link_local();
            const auto silence = member.last_seen - std::max({other.answered, other.since, member.since});
            return (other.interface == path.interface || is_same_address) && silence <= kSilence;
        };
        if (std::ranges::none_of(member.paths, works_for_it)) lost.insert(path.interface);
    }
    if (settings_.key.empty() || member.state != PeerState::present) lost.clear();

    if (lost == member.lost) return;
    member.lost = lost;
    out.notices.push_back({Notice::Kind::changed, member});
}

}  // namespace lvs::heartbeat
