// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/io/peer_channel.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

constexpr Duration kFirstAnswer = std::chrono::seconds(2);  // for the first answer of a configured peer
constexpr Duration kReadNetworks = std::chrono::seconds(5);

}  // namespace

PeerChannel::PeerChannel(asio::io_context& loop, std::string place, std::string hostname, Callbacks callbacks)
    : place_(read_file("/etc/machine-id").value_or("") + std::move(place)),
      hostname_(std::move(hostname)),
      callbacks_(std::move(callbacks)),
      driver_(
          loop, [this](const heartbeat::Notice& notice) { on_notice(notice); }, [this] { report_peers(); },
          callbacks_.handle) {}

void PeerChannel::configure(const model::Config& config, const Files& files, const ClusterSettings& cluster) {
    config_ = config.cluster;
    report_.name = config_.name.empty() ? hostname_ : config_.name;
    restart_lease_ = config.global.restart_lease;
    failure_.clear();

    const bool knows_others = config.announcing.table && (!config.sync.interface.empty() || !config_.peers.empty());
    if ((config.routers.empty() && !knows_others) || !config_.channel) {
        driver_.stop();
        return;
    }
    if (!files.key) {  // without the key it would trust strangers
        failure_ = to_string(files.key.error());
        driver_.stop();
    }

    settings_ = {.key = {}, .links = links_of(config), .peers = {}, .ids = cluster_ids_of(config)};
    for (const auto& peer : config_.peers)
        if (const auto address = *IpAddress::parse(peer); !is_local_address(address))
            settings_.peers.push_back(address);

    const auto now = monotonic_now();
    const auto digest = digest_of(config);
    if (!driver_.is_running()) started_ = now;
    config_since_ = now - Duration(std::max<std::int64_t>(wall_clock_ns() - files.changed_ns, 0));

    report_.config_time = {};
    report_.version = kVersion;
    report_.id = id();
    digest_ = digest->hash();
    if (config.announcing.table && report_.announcing.membership == heartbeat::Membership::none)
        report_.announcing.membership = heartbeat::Membership::starting;
    if (report_.roles.empty() && !report_.has_connections()) report_.not_ready_reason = "it is starting";

    driver_.set_digest(digest);
    advert_senders_.clear();
    if (failure_.empty()) start(cluster);
}

void PeerChannel::follow(const ClusterSettings& cluster) {
    const bool has_key_again = !failure_.empty() && !cluster.key.empty();  // from a join
    if (has_key_again) {
        failure_.clear();
        started_ = monotonic_now();
    }
    if (driver_.is_running() || has_key_again) start(cluster);
}

// While the directors change their configurations one after the other, they do not compare them.
void PeerChannel::start(const ClusterSettings& cluster) {
    settings_.key = cluster.key;
    settings_.members = cluster.members;
    shares_ports_ = cluster.shares_ports;
    member_ids_ = cluster.member_ids;
    settings_.removed = cluster.removed;

    is_authenticated_ = !cluster.key.empty();
    sync_key_ =
        is_authenticated_ ? heartbeat::derive_key(cluster.key, "connections").substr(0, ipvs::kPeerKeySize) : "";

    report_.config = cluster.is_applying ? 0 : digest_;
    clients_ = cluster.link.clients;
    settings_.networks = read_networks();

    driver_.configure(settings_, config_.port);
    send_report();
}

// One address of each interface, IPv4 if it has one.
std::vector<heartbeat::Network> PeerChannel::read_networks() {
    networks_read_ = monotonic_now();
    std::vector<heartbeat::Network> out;
    if (!is_authenticated_ || !clients_) return out;
    for (const auto& [own, interface] : cluster::link_addresses(preflight::read_addresses(), *clients_)) {
        const bool is_first = std::ranges::count(out, interface, &heartbeat::Network::interface) == 0;
        if (is_first && interface != "lo" && !own.address.is_link_local() && out.size() < heartbeat::kMaxNetworks)
            out.push_back({interface, own});
    }
    return out;
}

// The driver calls it at every tick, so it also follows the addresses of this machine.
void PeerChannel::report_peers() {
    callbacks_.handle(driver_.is_running() ? driver_.channel().peers() : heartbeat::Peers());
    if (!driver_.is_running() || monotonic_now() < networks_read_ + kReadNetworks) return;
    const auto networks = read_networks();
    if (networks == settings_.networks) return;

    settings_.networks = networks;
    driver_.configure(settings_, config_.port);
}

std::vector<cluster::Neighbor> PeerChannel::neighbors() const {
    return is_authenticated_ ? neighbors_of(members()) : std::vector<cluster::Neighbor>();
}

void PeerChannel::set_own_state(OwnState own) {
    fill_report(report_, own);
    advert_senders_ = advert_senders(own);
    routers_ = std::move(own.routers);
    send_report();
    driver_.set_routers(std::move(own.senders));
}

void PeerChannel::show(const status::Snapshot& snapshot, std::int64_t wall_offset_ns) {
    if (!driver_.is_running()) return;
    fill_report(report_, snapshot);
    report_.config_time = config_since_.time_since_epoch() + Duration(wall_offset_ns);
    send_report();
}

void PeerChannel::send_report() {
    report_.config_age = monotonic_now() - config_since_;
    driver_.set_report(report_, advert_senders_);
}

heartbeat::BulkSync::Job PeerChannel::update_bulk_sync(heartbeat::BulkSync& bulk_sync, bool is_on) {
    if (!driver_.is_running()) {
        bulk_sync.end();
        return heartbeat::BulkSync::Job::none;
    }

    bulk_sync.set_handshake(driver_.channel().has_pending_handshake());
    const auto job = bulk_sync.update(monotonic_now(), is_on, report_.has_connections(), driver_.channel().members());
    if (report_.conn_sync != bulk_sync.sync_state()) {
        report_.conn_sync = bulk_sync.sync_state();
        send_report();
    }
    return job;
}

ipvs::RemoteDirectors PeerChannel::others() const {
    using Channel = ipvs::RemoteDirectors::Channel;
    if (!driver_.is_running()) return {.channel = failure_.empty() ? Channel::off : Channel::broken};

    const auto now = monotonic_now();
    auto remote = remote_directors_of(members(), now, restart_lease_);
    remote.key = sync_key_;
    remote.is_complete &= now - started_ > kFirstAnswer;
    remote.is_new = now - started_ <= kFirstAnswer + restart_lease_;
    if (!shares_ports_) return remote;

    std::map<std::uint64_t, std::optional<IpAddress>> directors;
    for (const auto member : member_ids_)
        directors.emplace(member, std::nullopt);
    for (const auto& member : members())
        if (const auto& report = member.last_report;
            member.state == status::PeerState::present || directors.contains(report.id))
            directors[report.id] = report.unicast;
    remote.shares = ipvs::port_shares(id(), std::move(directors));
    return remote;
}

std::vector<heartbeat::Member> PeerChannel::members() const {
    return driver_.is_running() ? driver_.channel().members() : std::vector<heartbeat::Member>{};
}

RemoteChoices PeerChannel::choices() const {
    if (!driver_.is_running()) return {};
    return {true, driver_.channel().has_pending_handshake(), driver_.channel().choices()};
}

void PeerChannel::set_spot_check(const heartbeat::SpotCheck& spot_check) {
    report_.spot_check = spot_check;
    if (driver_.is_running()) send_report();
}

// A report with running sync daemons and no unicast address asks for multicast. So when the daemons stop, this sends
// nothing, and update() sends both changes together.
void PeerChannel::set_unicast_address(const std::optional<IpAddress>& unicast, bool is_on) {
    if (report_.unicast == unicast) return;

    report_.unicast = unicast;
    if (is_on && driver_.is_running()) send_report();
}

ClusterView PeerChannel::view(std::int64_t wall_offset_ns) const {
    return {monotonic_now(), wall_offset_ns, report_, config_since_, routers_};
}

status::Cluster PeerChannel::status(std::int64_t wall_offset_ns) const {
    status::Cluster shown;
    shown.name = report_.name;
    shown.channel = driver_.is_running();
    if (!shown.channel) return shown;

    const auto& channel = driver_.channel();
    const auto about = view(wall_offset_ns);
    shown.authenticated = is_authenticated_;
    shown.directors = peers_of(channel.members(), about);
    if (const auto address = channel.wrong_key(about.now)) {
        // The director at this address may still run, so the status does not call it gone. The channel keeps it as a
        // member, because anybody can send a message with a wrong key.
        std::erase_if(shown.directors, [&address](const status::Peer& peer) {
            return peer.state == status::PeerState::gone &&
                   std::ranges::count(peer.paths, *address, &status::PeerPath::address) != 0;
        });
    }

    for (std::size_t i = 0; i < heartbeat::kIgnored; ++i)
        if (const auto count = channel.ignored().at(i); count != 0)
            shown.ignored.emplace_back(heartbeat::to_string(static_cast<heartbeat::Ignored>(i)), count);
    std::ranges::sort(shown.ignored);
    return shown;
}

status::Problems PeerChannel::problems() const {
    using status::Cause;
    if (!failure_.empty()) return {status::Problem{Cause::cluster_link, "the cluster link is off: " + failure_}};
    if (!driver_.is_running()) return {};

    const auto& channel = driver_.channel();
    const auto about = view(0);
    auto found = problems_of(peers_of(channel.members(), about), about);
    if (!driver_.failure().empty())
        found.push_back({Cause::cluster_link, "the cluster link does not work: " + driver_.failure()});
    if (const auto address = channel.wrong_key(about.now))
        found.push_back({.cause = Cause::other_key, .subject = to_string(*address)});

    if (about.now - started_ <= kFirstAnswer) return found;
    for (const auto& address : channel.unanswered()) {
        if (is_local_address(address)) continue;  // this director may have got it after configure()
        const auto name = to_string(address);
        found.push_back({Cause::cluster_link,
                         fmt::format("{} is not reachable on the cluster link (UDP port {})", name, config_.port),
                         name});
    }
    return found;
}

void PeerChannel::on_notice(const heartbeat::Notice& notice) {
    const auto about = view(0);
    const auto all = driver_.channel().members();
    const auto found =
        std::ranges::find(all, notice.member.last_report.id, [](const auto& member) { return member.last_report.id; });
    if (found != all.end()) {
        const auto shown = peers_of(all, about);
        auto event = event_of(notice.kind, shown.at(static_cast<std::size_t>(found - all.begin())), about);
        if (event) callbacks_.emit(std::move(*event));
    }
    callbacks_.on_change();
}

}  // namespace lvs::director
