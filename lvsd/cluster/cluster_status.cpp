// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/cluster_status.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "checkers/checkers.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/config/model/keys.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "lvsd/status/alerts.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {
namespace {

using heartbeat::Notice;
using status::Peer;
using status::PeerState;

// Uses the lowest address, so the id is the same on directors that list the addresses in another order.
std::uint64_t id_of(const status::Router& router, const status::RouterInstance& instance) {
    const auto lowest = std::ranges::min_element(instance.addresses, {}, &Prefix::address);
    return heartbeat::router_id(static_cast<std::uint8_t>(router.vrid),
                                lowest != instance.addresses.end() ? lowest->address : IpAddress());
}

heartbeat::RouterRole role_of(const status::RouterInstance& instance) {
    if (instance.state == status::RouterState::master) return heartbeat::RouterRole::master;
    return instance.state == status::RouterState::backup && !instance.held ? heartbeat::RouterRole::backup
                                                                           : heartbeat::RouterRole::not_ready;
}

std::string not_ready_reason_of(const status::Router& router) {
    if (router.instances.empty()) return "it is starting";
    for (const auto& instance : router.instances) {
        if (instance.held) return fmt::format("an operator holds {}", router.name);
        if (instance.state == status::RouterState::fault)
            return instance.fault == status::RouterFault::tracker
                       ? fmt::format("{} has a {}", router.name, instance.reason)
                       : fmt::format("{} waits for its {}", router.name, instance.reason);
        if (instance.state != status::RouterState::master && instance.state != status::RouterState::backup)
            return "it is starting";
    }
    return {};
}

std::string not_ready_reason_of(const OwnState& own) {
    for (const auto& router : own.routers)
        if (auto not_ready_reason = not_ready_reason_of(router); !not_ready_reason.empty()) return not_ready_reason;
    return own.fault.value_or("");
}

// "12 minutes"
std::string roughly(Duration span) {
    using namespace std::chrono_literals;
    const auto count = [span](Duration unit, std::string_view word) {
        return fmt::format("{} {}{}", span / unit, word, span / unit == 1 ? "" : "s");
    };
    if (span >= 48h) return count(24h, "day");
    if (span >= 2h) return count(1h, "hour");
    return span >= 2min ? count(1min, "minute") : count(1s, "second");
}

std::string age_of(Duration newer) {
    if (newer >= std::chrono::seconds(1)) return fmt::format(" ({} newer)", roughly(newer));
    return newer <= -std::chrono::seconds(1) ? fmt::format(" ({} older)", roughly(-newer)) : "";
}

std::string words_of(const heartbeat::Difference& difference, const std::string& own, const std::string& other) {
    const auto& [object, key] = difference.setting;
    constexpr std::string_view kService = "service ";
    if (!key.empty())
        return fmt::format("{} of {} differs", key,
                           object.starts_with(kService) ? object.substr(kService.size()) : object);
    return fmt::format("{} is only at {}", object,
                       difference.where == heartbeat::Difference::Where::here ? own : other);
}

std::string role_words(const Peer& peer) {
    if (peer.masters == 0) return "backup";
    return peer.masters == peer.routers ? "master"
                                        : fmt::format("master of {} of {} virtual routers", peer.masters, peer.routers);
}

std::string summary_of(const Peer& peer, const heartbeat::Report& own) {
    if (peer.state == PeerState::gone) return peer.name + " is gone";
    if (peer.state == PeerState::stopped) return fmt::format("lvsd on {} was stopped", peer.name);

    auto summary = peer.name;
    if (peer.routers != 0 || peer.membership == status::Membership::none)
        summary +=
            fmt::format(" {}, {},", role_words(peer), peer.ready ? "ready" : "NOT READY: " + peer.not_ready_reason);
    if (peer.membership != status::Membership::none)
        summary += fmt::format(" {},", status::membership_text(peer.membership, peer.announces));

    summary += fmt::format(" {} configuration", peer.same_config ? "same" : "another");
    if (peer.same_config && (peer.servers_up != own.servers_up || peer.servers_total != own.servers_total))
        summary +=
            fmt::format(", sees {} of {} servers up (here {})", peer.servers_up, peer.servers_total, own.servers_up);
    if (peer.version != own.version) summary += fmt::format(", lvsd {}", peer.version);
    return summary;
}

template <class T, class Text>
std::string joined(const std::vector<T>& items, Text text) {
    std::string out;
    for (const auto& item : items)
        out += (out.empty() ? "" : ", ") + text(item);
    return out;
}

Peer peer_of(const heartbeat::Member& member, const ClusterView& view) {
    const auto wall = [&view](Time time) {
        return time == Time{} ? status::WallTime{}
                              : status::WallTime(time.time_since_epoch() + Duration(view.wall_offset_ns));
    };
    const auto& said = member.last_report;

    Peer peer;
    peer.id = said.id;
    peer.name = said.name;
    peer.state = member.state;
    peer.since = wall(member.since);
    peer.last_seen = wall(member.last_seen);

    peer.version = said.version;
    peer.routers = said.routers;
    peer.masters = said.masters;
    peer.claims = said.claims;
    peer.claimed = said.claimed;
    peer.not_ready_reason = said.not_ready_reason;
    peer.alert = said.alert;
    if (said.alert_kind && *said.alert_kind < status::kAlertKinds.size())
        peer.alert_kind = status::AlertKind{*said.alert_kind};

    if (said.conn_sync.is_on && peer.state == PeerState::present) peer.connections = said.connections;
    if (said.config_time != Duration{})
        peer.clock_ahead =
            std::chrono::round<std::chrono::seconds>(said.config_time - wall(member.config_since).time_since_epoch());
    peer.ready = peer.state == PeerState::present && said.not_ready_reason.empty();
    peer.servers_up = said.servers_up;
    peer.servers_total = said.servers_total;

    // The hash is 0 while a director reports none, as during an apply.
    peer.same_config = !member.differs || said.config == 0 || view.own.config == 0 || said.config == view.own.config;

    peer.membership = said.announcing.membership;
    peer.is_announcing = said.announcing.is_announcing;
    peer.announces = said.announcing.addresses;
    const auto tables = std::minmax(said.announcing.tables, view.own.announcing.tables);
    peer.same_tables = tables.first == 0 || tables.first == tables.second;

    if (!peer.same_config) peer.config_newer = member.config_since - view.config_since;
    for (const auto& router : view.routers)
        for (const auto& instance : router.instances)
            if (std::ranges::find(member.contested, id_of(router, instance)) != member.contested.end())
                if (peer.contested.empty() || peer.contested.back() != router.name)
                    peer.contested.push_back(router.name);

    for (const auto& path : member.paths)
        peer.paths.push_back({path.address, path.interface, wall(path.last_seen),
                              path.answered != Time{} && view.now - path.answered <= heartbeat::kSilence});
    return peer;
}

std::string two_masters(const Peer& peer, const ClusterView& view) {
    std::vector<std::string> hear;
    for (const auto& path : peer.paths)
        if (path.is_mutual && std::ranges::find(hear, path.interface) == hear.end()) hear.push_back(path.interface);

    const auto same = [](const std::string& text) { return text; };
    std::vector<std::string> deaf;
    for (const auto& router : view.routers)
        if (std::ranges::find(peer.contested, router.name) != peer.contested.end() &&
            std::ranges::find(hear, router.interface) == hear.end() &&
            std::ranges::find(deaf, router.interface) == deaf.end())
            deaf.push_back(router.interface);

    if (hear.empty())
        return fmt::format("TWO MASTERS: {} hears {}, but {} does not hear {}", view.own.name, peer.name, peer.name,
                           view.own.name);
    const auto begin =
        fmt::format("TWO MASTERS: {} and {} reach each other on {}", view.own.name, peer.name, joined(hear, same));
    if (!deaf.empty()) return fmt::format("{} but not on {}", begin, joined(deaf, same));
    return fmt::format("{} but get no adverts of {} (does a firewall drop VRRP, IP protocol 112?)", begin,
                       joined(peer.contested, same));
}

std::string other_config(const Peer& peer) {
    return fmt::format("{} has another configuration{}{}{}", peer.name, age_of(peer.config_newer),
                       peer.difference.empty() ? "" : ": ", peer.difference);
}

// A checksum of the Maglev tables. It does not depend on the order of the services.
std::uint32_t tables_of(const status::Snapshot& snapshot) {
    std::uint64_t sum = 0;
    for (const auto& service : snapshot.services)
        if (service.maglev && !service.announced.empty()) sum += mixed(hash_of(service.name) + *service.maglev);
    return sum == 0 ? 0 : std::max(static_cast<std::uint32_t>(sum), 1U);
}

std::vector<heartbeat::OwnRouter> own_routers_of(const model::Config& config, const vrrp::Snapshot& vrrp) {
    std::map<std::pair<std::string_view, Family>, IpAddress> lowest;  // by router and family, for router_id()
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list) {
                auto& known = lowest.try_emplace({router.name, each.address.family()}, each.address).first->second;
                known = std::min(known, each.address);
            }

    std::vector<heartbeat::OwnRouter> routers;
    for (const auto& router : vrrp.routers)
        if (router.source && router.multicast)
            routers.push_back({heartbeat::router_id(router.vrid.value(), lowest[{router.name, router.family}]),
                               router.name, router.interface, *router.source, *router.multicast, router.master,
                               router.situation.adverts == vrrp::Adverts::overdue});
    return routers;
}

}  // namespace

OwnState own_state_of(const Desired& desired, const vrrp::Snapshot& vrrp, bool has_ipvs,
                      const std::string& ipvs_error) {
    const auto& config = *desired.config;
    OwnState own{.routers = router_states(config, vrrp), .senders = own_routers_of(config, vrrp)};

    const auto self_check = desired.trackers.value.find(kBalancing);
    if (desired.kernel.value.is_used && !config.services.empty() && !has_ipvs)
        own.fault = ipvs_error.empty() ? "IPVS is not available" : "IPVS: " + ipvs_error;
    else if (self_check != desired.trackers.value.end() && !self_check->second.good)
        own.fault = self_check->second.why;
    else if (!desired.can_get_grants.value)
        own.fault = "it reaches neither the witness nor all directors";
    else
        own.fault = interface_fault(vrrp);
    if (!own.fault && !desired.not_ready_reason.value.empty()) own.fault = desired.not_ready_reason.value;

    for (const auto& router : config.routers)
        if (!router.claim.empty()) ++own.claims;
    own.claimed = desired.claimed.value;

    if (!config.announcing.table) return own;
    const auto& exports = desired.exports.value;
    own.membership = exports.table == 0 ? heartbeat::Membership::starting : exports.membership;
    own.announces = announce::summary_of(exports.levels);
    own.is_announcing = announce::has_announced(exports.levels);
    return own;
}

void fill_report(heartbeat::Report& report, const OwnState& own) {
    report.routers = 0;
    report.masters = 0;
    report.roles.clear();
    for (const auto& router : own.routers)
        for (const auto& instance : router.instances) {
            const auto role = role_of(instance);
            report.roles.push_back({id_of(router, instance), role});
            ++report.routers;
            report.masters += role == heartbeat::RouterRole::master ? 1 : 0;
        }

    report.not_ready_reason = not_ready_reason_of(own);
    report.claims = own.claims;
    report.claimed = own.claimed;
    report.announcing.membership = own.membership;
    report.announcing.addresses = own.announces;
    report.announcing.is_announcing = own.is_announcing;
}

void fill_report(heartbeat::Report& report, const status::Snapshot& snapshot) {
    report.servers_up = static_cast<std::uint32_t>(snapshot.daemon.totals.servers_up);
    report.servers_total = static_cast<std::uint32_t>(snapshot.daemon.totals.servers);
    report.announcing.tables = tables_of(snapshot);
    report.connections = snapshot.daemon.totals.ipvs_connections();

    // The report has room for one alert. The others see a difference between the directors from their own side.
    const auto is_news = [](const status::Alert& alert) {
        return alert.kind != status::AlertKind::cluster && alert.kind != status::AlertKind::clock;
    };
    const auto alert = std::ranges::find_if(snapshot.daemon.alerts, is_news);
    const bool has_news = alert != snapshot.daemon.alerts.end();
    report.alert = has_news ? alert->summary : "";
    report.alert_kind = has_news ? std::optional(std::to_underlying(alert->kind)) : std::nullopt;
}

std::vector<IpAddress> advert_senders(const OwnState& own) {
    std::vector<IpAddress> out;
    for (const auto& router : own.routers)
        for (const auto& instance : router.instances)
            for (const auto& peer : instance.peers)
                if (out.size() < heartbeat::kMaxTargets && std::ranges::find(out, peer.address) == out.end())
                    out.push_back(peer.address);
    std::erase_if(out, [](const IpAddress& address) { return address.is_link_local(); });  // needs an interface
    return out;
}

std::string unicast_note(const vrrp::Snapshot& vrrp) {
    std::vector<std::string> names, interfaces;
    for (const auto& router : vrrp.routers) {
        const bool is_master = router.state == vrrp::State::master;
        const bool uses_unicast = is_master ? router.sends_copies : router.multicast == model::Multicast::dropped;
        if (!uses_unicast) continue;

        if (names.empty() || names.back() != router.name) names.push_back(router.name);
        if (std::ranges::count(interfaces, router.interface) == 0) interfaces.push_back(router.interface);
    }

    if (names.empty()) return {};
    return fmt::format("adverts of {}{} go by unicast, because multicast does not arrive on {}", names.front(),
                       and_more(names.size() - 1), joined(interfaces, std::identity()));
}

std::vector<heartbeat::Link> links_of(const model::Config& config) {
    std::vector<heartbeat::Link> links;
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& address : *list) {
                const auto& interface = address.device.empty() ? router.interface : address.device;
                if (std::ranges::find(links, interface, &heartbeat::Link::interface) == links.end())
                    links.push_back({interface, address.address.family()});
            }

    const auto& sync = config.sync.interface;
    if (!sync.empty() && std::ranges::count(links, sync, &heartbeat::Link::interface) == 0)
        links.push_back({sync, links.empty() ? Family::ipv4 : links.front().family});
    return links;
}

std::vector<std::uint64_t> cluster_ids_of(const model::Config& config) {
    std::vector<std::uint64_t> ids;
    for (const auto& router : config.routers) {
        const auto vrid = static_cast<std::uint8_t>(router.vrid.value());
        if (router.addresses.empty()) ids.push_back(heartbeat::router_id(vrid, IpAddress()));
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& address : *list)
                ids.push_back(heartbeat::router_id(vrid, address.address));
    }

    for (const auto& service : config.services)
        if (service.announce != model::Announce::never)
            for (const auto& [address, port] : addresses_of(service))
                ids.push_back(heartbeat::announced_id(address));
    return ids;
}

std::optional<bool> faces_clients(const model::Config& config, const std::string& interface) {
    const auto holders = preflight::holders_of(config);
    bool is_known = true;
    for (const auto& service : config.services) {
        const auto addresses = addresses_of(service);
        is_known &= !addresses.empty();
        for (const auto& [address, port] : addresses) {
            const auto holder = holders.find(address);
            if (holder != holders.end() && holder->second == interface) return true;
            is_known &= holder != holders.end();
        }
    }
    if (is_known) return false;

    // Nobody has chosen the default interface for its safety.
    const auto first = std::ranges::min_element(config.routers, {}, &model::VirtualRouter::vrid);
    if (first != config.routers.end() && first->interface == interface) return true;
    return std::nullopt;
}

ipvs::RemoteDirectors remote_directors_of(const std::vector<heartbeat::Member>& members, Time now, Duration lease) {
    ipvs::RemoteDirectors directors{.channel = ipvs::RemoteDirectors::Channel::on, .is_complete = true};
    for (const auto& member : members) {
        const bool is_present = member.state == PeerState::present;
        if (!is_present && now - member.last_seen > lease + heartbeat::kSilence) continue;

        const auto& unicast = member.last_report.unicast;
        if (unicast) directors.unicast.insert(*unicast);
        if (unicast && is_present) directors.present.insert(*unicast);
        directors.has_multicast |= member.last_report.conn_sync.is_on && !unicast;
        directors.is_complete &= member.last_report.conn_sync.is_on;
    }
    return directors;
}

std::vector<cluster::Neighbor> neighbors_of(const std::vector<heartbeat::Member>& members) {
    std::vector<cluster::Neighbor> out;
    for (const auto& member : members)
        for (const auto& path : member.paths)
            out.push_back({{member.last_report.id, member.last_report.name, path.address},
                           path.interface,
                           member.state == PeerState::present,
                           member.state == PeerState::stopped && member.is_final});
    return out;
}

std::vector<Peer> peers_of(const std::vector<heartbeat::Member>& members, const ClusterView& view) {
    std::vector<Peer> peers;
    for (const auto& member : members) {
        auto peer = peer_of(member, view);
        const bool is_taken =
            peer.name == view.own.name || std::ranges::find(peers, peer.name, &Peer::name) != peers.end();
        const auto address = to_string(member.paths.front().address);
        if (peer.name.empty()) peer.name = address;
        if (is_taken) peer.name += fmt::format(" ({})", address);

        if (member.difference) peer.difference = words_of(*member.difference, view.own.name, peer.name);
        peer.summary = summary_of(peer, view.own);
        peers.push_back(std::move(peer));
    }
    return peers;
}

status::Problems problems_of(const std::vector<Peer>& peers, const ClusterView& view) {
    status::Problems out;
    for (const auto& peer : peers) {
        if (!peer.contested.empty()) out.push_back({status::Cause::two_masters, two_masters(peer, view), peer.name});
        if (peer.state != PeerState::present) continue;
        if (!peer.same_config) out.push_back({status::Cause::other_config, other_config(peer), peer.name});
        if (!peer.same_tables) out.push_back({.cause = status::Cause::other_tables, .subject = peer.name});
    }
    return out;
}

void add_member(status::Cluster& shown, const cluster::MemberStatus& member) {
    auto director = std::ranges::find(shown.directors, member.id, &Peer::id);
    if (director == shown.directors.end()) {
        director = shown.directors.emplace(director);
        director->id = member.id;
        director->name = member.name;
        director->state = PeerState::unknown;
    }
    director->member = status::Member{member.name, member.address, member.is_connected, member.why};
}

status::Problem problem_of(const cluster::MemberStatus& member, std::uint16_t port) {
    auto cause = status::Cause::replication;
    if (member.cause == cluster::CloseCause::wrong_secret) cause = status::Cause::replication_key;
    if (member.cause == cluster::CloseCause::same_name) cause = status::Cause::replication_name;
    return {cause, fmt::format("{} ({}), TCP port {}: {}", member.name, to_string(member.address), port, member.why)};
}

std::optional<events::Event> event_of(Notice::Kind kind, const Peer& peer, const ClusterView& view) {
    events::Event event;
    event.subject = events::Subject::peer;
    event.object = peer.name;

    switch (kind) {
        case Notice::Kind::changed:
            return std::nullopt;
        case Notice::Kind::present:
        case Notice::Kind::gone:
        case Notice::Kind::stopped:
            event.id = &ev::peer_state;
            event.level = kind == Notice::Kind::gone ? Level::warning : Level::notice;
            event.message = kind == Notice::Kind::present ? peer.name + " is reachable" : peer.summary;
            event.to = status::to_string(peer.state);
            break;
        case Notice::Kind::contested:
        case Notice::Kind::settled:
            event.id = &ev::two_masters;
            event.level = kind == Notice::Kind::contested ? Level::error : Level::notice;
            event.message = kind == Notice::Kind::contested
                                ? two_masters(peer, view)
                                : fmt::format("{} and {} are no longer both master", view.own.name, peer.name);
            event.to = kind == Notice::Kind::contested ? "contested" : "settled";
            break;
        case Notice::Kind::differs:
        case Notice::Kind::agrees:
            event.id = &ev::peer_config;
            event.level = kind == Notice::Kind::differs ? Level::warning : Level::notice;
            event.message =
                kind == Notice::Kind::differs ? other_config(peer) : peer.name + " has the same configuration";
            event.to = kind == Notice::Kind::differs ? "different" : "same";
            break;
    }
    return event;
}

std::shared_ptr<const heartbeat::ConfigDigest> digest_of(const model::Config& config) {
    auto out = std::make_shared<heartbeat::ConfigDigest>();
    config::each_shared_setting(config, checkers::kinds(),
                                [&out](auto object, auto key, auto text) { out->add(object, key, text); });
    out->finish();
    return out;
}

}  // namespace lvs::director
