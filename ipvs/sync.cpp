// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/sync.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::ipvs {
namespace {

bool is_mixed(const model::VirtualService& service) {
    const auto differs = [&service](const model::RealServer& server) {
        return !service.has(server.address.address.family());
    };
    return service.runs_on(model::Planes::ipvs) &&
           (std::ranges::any_of(service.servers, differs) || (service.sorry_server && differs(*service.sorry_server)));
}

std::optional<SyncDaemon> found(const SyncDaemons& daemons, SyncRole role) {
    const auto at = daemons.find(role);
    return at == daemons.end() ? std::nullopt : std::optional(at->second);
}

}  // namespace

bool wants_sync(const model::Config& config) {
    const bool is_active = config.announcing.table && !config.sync.interface.empty();  // one of several directors
    return config.sync.connections && (!config.routers.empty() || is_active);
}

SyncDaemons desired_sync(const model::Config& config, bool binds_late) {
    const auto& sync = config.sync;
    // A backup cannot use the connections of a service that exists only on the master.
    const auto is_everywhere = [binds_late](const auto& service) {
        return service.active == model::Active::always && (binds_late || service.runs_on(model::Planes::ipvs));
    };
    if (!wants_sync(config) || std::ranges::none_of(config.services, is_everywhere) ||
        std::ranges::any_of(config.services, is_mixed))
        return {};

    const auto router = std::ranges::min_element(config.routers, {}, &model::VirtualRouter::vrid);
    const std::uint32_t usual_id =
        config.routers.empty() ? (*config.announcing.table - 1) % 255 + 1 : router->vrid.value();
    const SyncDaemon daemon{.interface = sync.interface.empty() ? router->interface : sync.interface,
                            .id = sync.id != 0 ? sync.id : usual_id};
    return {{SyncRole::master, daemon}, {SyncRole::backup, daemon}};
}

SyncPlan plan_sync(const SyncDaemons& desired, const SyncDaemons& actual, const SyncDaemons& ours, bool is_stale) {
    SyncPlan out;
    for (const auto role : {SyncRole::master, SyncRole::backup}) {
        const auto want = found(desired, role), have = found(actual, role);
        if (want == have && !is_stale) continue;
        if (have && have != want && have != found(ours, role)) {
            if (want) out.foreign = have;
            continue;
        }
        if (have) out.steps.push_back({role, std::nullopt});
        if (want) out.steps.push_back({role, want});
    }
    return out;
}

// A line such as "2\teth0      :     2      V3" is followed by a line for each group: "\t\t\t\t510000E0     1 ...".
bool has_lost_interface(const SyncDaemon& backup, unsigned index, std::string_view igmp) {
    const auto heading = fmt::format("{}\t", index), group = fmt::format("\t{:08X} ", backup.group);
    bool is_its_list = false;
    for (const auto line : lines_of(igmp))
        if (!line.starts_with('\t'))
            is_its_list = line.starts_with(heading);
        else if (is_its_list && line.contains(group))
            return false;
    return backup.group != 0;
}

const model::VirtualService* mixed_service(const model::Config& config) {
    const auto at = std::ranges::find_if(config.services, is_mixed);
    return at == config.services.end() ? nullptr : &*at;
}

PortShares port_shares(std::uint64_t own, std::map<std::uint64_t, std::optional<IpAddress>> others) {
    others[own].reset();
    PortShares out{.count = 0};
    for (const auto& [id, address] : others) {
        if (id == own) out.own_rank = out.count;
        if (address) out.ranks[*address] = out.count;
        ++out.count;
    }
    return out;
}

bool RemoteDirectors::all_reachable_from(const IpAddress& own) const {
    return !has_multicast &&
           std::ranges::all_of(unicast, [&own](const IpAddress& other) { return other.family() == own.family(); });
}

bool PeersState::has(const PeerSettings& settings) const {
    return own == settings.own && has_key == !settings.key.empty() && multicast == settings.multicast &&
           std::ranges::equal(peers, settings.peers, {}, [](const auto& peer) { return peer.first; });
}

std::optional<IpAddress> PeersState::silent(const std::set<IpAddress>& of) const {
    for (const auto& [address, peer] : peers)
        if (!peer.is_up && of.contains(address)) return address;
    return std::nullopt;
}

std::optional<PeerState> PeersState::whole(const std::set<IpAddress>& of) const {
    std::optional<PeerState> out;
    for (const auto& address : of) {
        const auto at = peers.find(address);
        if (at == peers.end() || !at->second.is_whole) return std::nullopt;
        if (!out || at->second.there > out->there) out = at->second;
    }
    return out;
}

std::optional<PeerSettings> plan_peers(const std::optional<IpAddress>& own, const RemoteDirectors& others,
                                       const PeersState& actual) {
    if (others.channel == RemoteDirectors::Channel::off) return PeerSettings{};
    if (others.channel == RemoteDirectors::Channel::broken || !own) return std::nullopt;

    PeerSettings settings{.own = own, .key = others.key};
    if (!settings.key.empty()) settings.shares = others.shares;  // else anybody could relay packets, or claim a port

    const auto add = [&settings](const IpAddress& peer) {
        if (peer.family() == settings.own->family() && peer != settings.own && settings.peers.size() < kMaxPeers)
            settings.peers.insert(peer);
    };
    std::ranges::for_each(others.present, add);
    for (const auto& [address, peer] : actual.peers)
        if (peer.is_up && (!others.key.empty() || others.is_new)) add(address);
    std::ranges::for_each(others.unicast, add);

    const auto is_up = [&actual](const IpAddress& peer) {
        return actual.peers.contains(peer) && actual.peers.at(peer).is_up;
    };
    const bool all_answer = !settings.peers.empty() && std::ranges::all_of(settings.peers, is_up);
    const bool was_needed = actual.own && actual.multicast && actual.has_key == !settings.key.empty();
    settings.multicast = !others.all_reachable_from(*own) || (settings.key.empty() && !all_answer) ||
                         (was_needed && !others.is_complete);
    return settings;
}

std::string why_unauthenticated(const std::optional<PeersState>& state, const RemoteDirectors& others) {
    if (!state) return "the kernel's own IPVS module cannot use a key";
    if (state->has_key && !state->multicast) return {};
    if (others.channel != RemoteDirectors::Channel::on) return "the cluster link is off";
    if (others.key.empty()) return "there is no `key_file` in [cluster]";
    return state->own ? "another director needs multicast" : "this director has no address of its own there";
}

std::string describe(const PeersState& state) {
    std::string out;
    for (const auto& [address, peer] : state.peers)
        if (peer.is_up) out += (out.empty() ? "by unicast to " : " and ") + to_string(address);
    if (!out.empty()) out += state.has_key ? ", authenticated" : ", not authenticated";
    if (state.multicast && state.has_key)
        out += (out.empty() ? "" : ", and ") +
               std::string("by multicast without authentication, because another director needs that");
    return out;
}

}  // namespace lvs::ipvs
