// SPDX-License-Identifier: GPL-2.0-or-later
//
// The cluster link and the catch-up. The records of the sync daemons are one copy of the connections.
#include "lvsd/cluster/cluster_status.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

// Enumerations appear as their numbers.
std::string describe(const heartbeat::ElectionState& state) {
    auto text = fmt::format("state: priority {}", state.priority);
    const auto add = [&text](std::string_view name, auto value) {
        if (value != decltype(value){}) text += fmt::format(", {} {}", name, static_cast<std::uint64_t>(value));
    };

    add("is_master", state.is_master);
    add("may not hold", !state.may_hold);
    add("reach", state.reach);
    add("claim_fails", state.claim_fails);
    add("unserved", state.unserved.empty() ? '\0' : state.unserved.front());
    add("restraint", state.restraint);
    add("master's ID", state.master);
    add("successor's ID", state.successor);
    add("is_isolated", state.is_isolated);
    add("misses_adverts", state.misses_adverts);
    add("is_missed", state.is_missed);
    add("cuts", state.cuts);
    return text;
}

}  // namespace

void Daemon::configure_link() {
    const auto& config = *desired().written;
    if (!config.cluster.channel) return;
    if (!channel_) {
        channel_.emplace(host_.starts * 10 + host_.number + 1);
        after({}, [this] { tick(); });
    }
    const auto digest = director::digest_of(config);
    std::vector<heartbeat::Network> networks;
    if (!desired().cluster.value.key.empty())
        networks = {{"eth0", {address_on(host_, 0), 24}}, {"eth1", {address_on(host_, 1), 24}}};
    channel_->configure({.key = desired().cluster.value.key,
                         .links = director::links_of(config),
                         .peers = {},
                         .ids = director::cluster_ids_of(config),
                         .members = desired().cluster.value.members,
                         .networks = networks});
    channel_->set_digest(digest);
    report_.id = host_.id();
    report_.name = fmt::format("d{}", host_.number);
    report_.config = desired().cluster.value.is_applying ? 0 : digest->hash();
}

void Daemon::set_choices(const std::vector<heartbeat::Choice>& choices) {
    if (!channel_) return;
    heartbeat::Effects effects;
    channel_->set_choices(world_.now, choices, effects);
    update_link(std::move(effects));
}

void Daemon::set_election_states(const std::vector<heartbeat::ElectionState>& states) {
    if (!channel_) return;
    if (world_.with_transcript && !states.empty()) world_.say(&host_, describe(states.front()));

    heartbeat::Effects effects;
    channel_->set_election_states(states, effects);
    update_link(std::move(effects));
}

void Daemon::carry_out(cluster::LinkCommand& link_command) {
    world_.use_link(host_, link_command);
}

void Daemon::stop_links(bool is_final) {
    world_.cut_wires(host_, false);
    if (!channel_) return;
    heartbeat::Effects bye;
    channel_->leave(world_.now, bye, is_final);
    update_link(std::move(bye));
    channel_.reset();
}

void Daemon::on_phase() {
    if (desired().phase == director::Phase::catching_up) (void)bulk_sync_.begin(world_.now);
    if (desired().phase == director::Phase::taking_over) bulk_sync_.skip();
}

void Daemon::tick() {
    if (!channel_) return;
    heartbeat::Effects effects;
    channel_->tick(world_.now, effects);
    handle(channel_->peers());
    update_link(std::move(effects));
    after(channel_->next() - world_.now, [this] { tick(); });
}

void Daemon::receive(const Host& from, std::size_t network, const heartbeat::Datagram& datagram) {
    if (!channel_) return;
    heartbeat::Effects effects;
    channel_->receive(world_.now, {address_on(from, network), network == 0 ? "eth0" : "eth1", 255}, datagram.bytes,
                      effects);
    for (const auto& ballot : effects.ballots)
        handle(ballot);
    if (effects.has_election_states || !effects.notices.empty()) handle(channel_->peers());
    if (!effects.send.empty() || !effects.notices.empty()) update_link(std::move(effects));
}

std::vector<heartbeat::Member> Daemon::members() const {
    return channel_ ? channel_->members() : std::vector<heartbeat::Member>();
}

director::RemoteChoices Daemon::choices_of_peers() const {
    if (!channel_) return {};
    return {true, channel_->has_pending_handshake(), channel_->choices()};
}

void Daemon::update_link(heartbeat::Effects effects) {
    const bool had_ended = bulk_sync_.has_ended();
    if (!channel_ && bulk_sync_.is_joining()) bulk_sync_.end();
    if (channel_ && desired().is_running()) {
        report_.routers = static_cast<std::uint32_t>(desired().config->routers.size());
        report_.masters = has_routers() ? static_cast<std::uint32_t>(desired().masters.value.size()) : 0;
        bulk_sync_.set_handshake(channel_->has_pending_handshake());
        const auto job = bulk_sync_.update(world_.now, !sync_daemons_.empty(), report_.has_connections(), members());
        if (job == heartbeat::BulkSync::Job::send)
            after(world_.delay(2s) + world_.transfer_delay, [this] { send_connections(); });
        if (job == heartbeat::BulkSync::Job::count)
            after(world_.delay(50ms), [this] {
                bulk_sync_.on_done(static_cast<std::uint32_t>(host_.connections.size()));
                wake();
            });
        report_.conn_sync = bulk_sync_.sync_state();
        channel_->set_report(world_.now, report_, {}, effects);
    }
    if (bulk_sync_.has_ended() != had_ended || !effects.notices.empty()) wake();
    for (auto& datagram : effects.send)
        world_.at(world_.now + 1ms, [&world = world_, &from = host_, datagram = std::move(datagram)] {
            world.send_datagram(from, datagram);
        });
}

void Daemon::send_connections() {
    for (auto& other : world_.hosts) {
        if (&other == &host_ || world_.is_partitioned || !other.daemon || !other.daemon->bulk_sync_.is_joining())
            continue;
        for (const auto& connection : host_.connections) {
            world_.check_catch_up(other, connection);
            if (const auto entry = other.table.find(connection.service);
                entry != other.table.end() && entry->second.dests.contains({connection.server}) &&
                other.connections.size() < 30)
                other.connections.push_back({connection.service, connection.server, world_.now});
        }
        world_.on_config(other);
    }
    bulk_sync_.on_done(static_cast<std::uint32_t>(host_.connections.size()));
    update_link();
}

}  // namespace lvs::sim
