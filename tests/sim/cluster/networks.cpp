// SPDX-License-Identifier: GPL-2.0-or-later
//
// Two networks with one-way cuts, and the rules for directors that can still talk (lvsd/failover/ranking).
// run_cuts() gives a healthy cluster one fault at a time, so that it can say who must be master. Other histories mix the
// cuts with all other faults. The replication link takes whichever network works.
#include <algorithm>
#include <utility>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

const IpAddress kGateway = IpAddress::from_v4(0xc00002feU);

bool has_cluster_alert(const Host& host) {
    return std::ranges::count(host.daemon->status().daemon.alerts, status::AlertKind::cluster, &status::Alert::kind) !=
           0;
}

}  // namespace

// ---- the networks -----------------------------------------------------------------------------------------

IpAddress address_on(const Host& host, std::size_t network) {
    return network == 0 ? address_of(host) : IpAddress::from_v4(0x0a090001U + static_cast<std::uint32_t>(host.number));
}

IpAddress client_address() {
    return IpAddress::from_v4(0xc0000264U);
}

bool World::reaches(const Host& from, const Host& to, std::size_t network) const {
    return !is_partitioned && !network_cuts.contains({from.number, to.number, network});
}

bool World::has_neighbors(const Host& host) const {
    return !network_cuts.contains({host.number, Cut::kNeighbors, 0}) &&
           !network_cuts.contains({Cut::kNeighbors, host.number, 0});
}

void World::cut_network(Host& host, std::size_t network, Random& random) {
    const bool is_deaf = random.chance(65), is_mute = !is_deaf || random.chance(50), is_port = random.chance(65);
    say(&host, fmt::format("eth{} is{}{} towards {}", network, is_deaf ? " deaf" : "", is_mute ? " mute" : "",
                           is_port ? "all" : "the directors"));
    had_partition_ = true;
    std::vector<std::size_t> others;
    for (const auto& other : hosts)
        others.push_back(other.number);
    if (is_port) others.push_back(Cut::kNeighbors);
    for (const auto other : others) {
        if (is_deaf) network_cuts.insert({other, host.number, network});
        if (is_mute) network_cuts.insert({host.number, other, network});
    }
}

void World::send_datagram(Host& from, const heartbeat::Datagram& datagram) {
    for (auto& other : hosts) {
        const std::size_t network = datagram.interface == "eth1" || datagram.to == address_on(other, 1) ? 1 : 0;
        const bool is_meant = datagram.to.is_multicast() || datagram.to == address_on(other, network);
        if (&other != &from && other.daemon && is_meant && reaches(from, other, network))
            other.daemon->receive(from, network, datagram);
    }
}

// ---- the drivers ------------------------------------------------------------------------------------------

void Daemon::set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) {
    for (const auto& [election, router] : host_.routers)
        if (const auto veto = vetoes.find(router.name); veto != vetoes.end())
            world_.steer(host_, election, veto->second);
    read_situations();
}

void Daemon::read_situations() {
    if (!has_routers() || desired().vetoes.generation == 0) return;
    director::RoutersRead read;
    for (const auto& [election, router] : host_.routers)
        read.routers[{router.name, Family::ipv4}].machine = router.machine.situation();
    handle(std::move(read));
}

void World::note_situation(Host& host, Router& router) {
    const auto situation = router.machine.situation();
    if (std::exchange(router.situation, situation) == situation || !host.daemon) return;
    host.daemon->read_situations();
    host.daemon->read_grant_request();
}

bool World::answers(const Host& host, const IpAddress& neighbor) const {
    return neighborhood.answers ? neighborhood.answers(host, neighbor) : has_neighbors(host);
}

// It follows NeighborProber, for the first network.
void Daemon::reconcile_probes(const director::NeighborProbes& probes) {
    if (!std::exchange(is_watching_, true)) watch_gateway();
    if (probes.searched.empty() == !neighbors_) return;

    ++searches_;
    neighbors_.reset();
    reach_.interfaces.clear();
    handle(reach_);
    if (probes.searched.empty()) return;

    begin_search();
    search_neighbors(searches_);
}

void Daemon::begin_search() {
    neighbors_.emplace();
    if (world_.neighborhood.has_default_route(host_)) neighbors_->add(kGateway, heartbeat::Reachability::gateway);
}

void Daemon::watch_gateway() {
    const bool is_watched = !desired().probes.value.watched.empty();
    const bool has_route = world_.neighborhood.has_default_route(host_);
    const auto former_routes = reach_.default_routes;
    if (is_watched) reach_.default_routes = {{Family::ipv4, {}}};
    if (is_watched && has_route) reach_.default_routes[Family::ipv4] = {"eth0"};
    if (neighbors_ && reach_.default_routes != former_routes) begin_search();
    handle(reach_);

    const bool is_silent = is_watched && has_route && !world_.answers(host_, kGateway);
    after(director::Neighbors::kWatchRound, [this, is_silent] {
        reach_.without_gateway.clear();
        if (is_silent) reach_.without_gateway.emplace("eth0", Family::ipv4);
        watch_gateway();
    });
}

void Daemon::search_neighbors(std::uint64_t search) {
    const auto& probes = desired().probes.value;
    if (search != searches_ || probes.searched.empty()) return;

    neighbors_->set_peer_hints(probes.searched.begin()->second);
    reach_.interfaces["eth0"].reach[Family::ipv4] = neighbors_->reach();
    const auto& known_to = world_.neighborhood.known_to;
    for (const auto& address : known_to ? known_to(host_) : std::vector{client_address()})
        neighbors_->add(address, reach_by(address, probes));
    reach_.interfaces["eth0"].hints = neighbors_->hints();
    handle(reach_);

    const auto asked = neighbors_->next_round();
    if (asked && world_.answers(host_, *asked)) neighbors_->on_answer(*asked);
    after(director::Neighbors::kRound, [this, search] { search_neighbors(search); });
}

// The warden knows a veto only from the saved role.
void World::resume_in_warden(Host& host) {
    for (auto& [election, router] : host.routers) {
        const auto former = router.machine;
        const bool has_penalty = former.priority().value() <= vrrp::kMaxPenalizedPriority;
        if (!former.gets_vetoes() || !former.running() || !(former.state() == vrrp::State::backup || has_penalty))
            continue;

        const vrrp::Time time(now.time_since_epoch());
        vrrp::Effects effects;
        router.machine = vrrp::Machine(former.config());
        router.machine.inherit(former.overrides());
        router.machine.handle(time, vrrp::Adjust{verdict_of(host, router).adjust}, effects);
        router.machine.handle(time, vrrp::Grant{former.grant_end()}, effects);
        router.machine.resume(time, former.source(), former.role(), effects);
        perform(host, election, effects);
    }
}

// ---- the rules --------------------------------------------------------------------------------------------

Host& World::only_master() {
    const auto count = std::ranges::count_if(hosts, is_master_of_first);
    if (count != 1) fail(hosts.front(), fmt::format("{} masters, although the directors can talk", count));
    return *std::ranges::find_if(hosts, is_master_of_first);
}

// Lets time pass. A move may take two messages, and with a witness a few more.
int World::count_moves(Duration time) {
    int moves = 0;
    const auto* master = &only_master();
    for (const auto end = now + time; now < end;) {
        wait(20ms);
        if (std::ranges::count_if(hosts, is_master_of_first) != 1) wait(config_.cluster.witness ? 20ms : 3ms);
        if (&only_master() != master) ++moves;
        master = &only_master();
    }
    return moves;
}

void World::recheck_all() {
    for (std::int64_t number = 1; number <= kServers; ++number)
        disturbed_.insert(server_address(number));
    for (auto& host : hosts)
        host.daemon->recheck(delay(3s));
}

void World::restart_during_fault() {
    auto& host = pick(delays_, hosts);
    const bool reloads = delays_.chance(25);
    say(&host, reloads ? "reload" : "restart");
    host.downtime = delay(config_.cluster.witness ? 1s : 8s);  // the warden cannot renew a grant
    host.daemon->handle(reloads ? director::Signal::reload : director::Signal::restart);
    if (count_moves(20s) != 0) fail(host, "a restart or a reload during a fault moves the address");
}

void World::try_cut() {
    const auto& before = only_master();
    auto& victim = pick(delays_, hosts);
    cut_network(victim, delays_.chance(85) ? 0 : 1, delays_);
    const int expected = has_neighbors(before) ? 0 : 1;
    if (count_moves(7s) != expected)
        fail(before, expected == 0 ? "a healthy master yields" : "it is cut off, and stays master");
    if (count_moves(8s) != 0) fail(before, "the address flaps during a cut");
    if (!has_cluster_alert(victim)) fail(victim, "a lost network is no alert");
    restart_during_fault();
}

void World::try_lost_servers() {
    const auto& before = only_master();
    say(&before, "reaches no server");
    without_servers = {before.number};
    if (hosts.size() == 3) without_servers.insert(pick(delays_, hosts).number);
    recheck_all();
    if (count_moves(30s) != 1 || without_servers.contains(only_master().number))
        fail(before, "the address does not go straight to the director that has servers");
    without_servers.erase(before.number);
    before.daemon->recheck({});
    const int moves = count_moves(9s);
    without_servers.insert(before.number);
    before.daemon->recheck({});
    if (moves + count_moves(5s) != 0) fail(before, "the address follows servers that come and go");
    restart_during_fault();
}

void World::try_dead_servers() {
    say(nullptr, "all servers fail, and recover");
    for (const auto& host : hosts)
        without_servers.insert(host.number);
    recheck_all();
    const int moves = count_moves(12s);
    without_servers.clear();
    recheck_all();
    if (moves + count_moves(5s) != 0) fail(only_master(), "the failure of servers moves the address");
}

void World::try_dead_master() {
    auto& master = only_master();
    if (const auto& sick = pick(delays_, hosts); hosts.size() == 3 && &sick != &master) {
        say(&sick, "reaches no server");
        without_servers = {sick.number};
        recheck_all();
        wait(12s);
    }
    const auto role = master.routers.begin()->second.machine.role();
    say(&master, "loses power");
    master.downtime = 10s;
    lose_power(master);
    const auto limit = vrrp::master_down_interval(vrrp::Version::v3, Priority::of(100), role.interval);
    wait(Time(role.last_sent.time_since_epoch()) + limit + (config_.cluster.witness ? 20ms : 5ms) - now);
    if (std::ranges::none_of(hosts, is_master_of_first)) fail(master, "the cluster link delays a failover");
    for (const auto& host : hosts)
        if (is_master_of_first(host) && without_servers.contains(host.number))
            fail(host, "it has no servers, and takes over before a backup that has some");
}

void World::try_slow_transfer() {
    const auto synchronises = [](const Host& host) { return !host.sync_daemons.empty(); };
    if (!std::ranges::all_of(hosts, synchronises)) return;

    auto& former = only_master();
    say(&former, "loses power, and will wait long for the connections");
    transfer_delay = 30s;
    former.downtime = 13s;
    lose_power(former);
    wait(12s);
    if (count_moves(30s) != 0) fail(former, "it preempts without the master's connections");
    transfer_delay = {};
}

void World::try_two_masters() {
    say(nullptr, "the network splits, and only eth1 heals");
    cut_network(pick(delays_, hosts), 0, delays_);
    is_partitioned = true;
    on_partition();
    wait(10s);
    is_partitioned = false;
    on_partition();
    wait(8s);
    if (count_moves(8s) != 0 || !has_neighbors(only_master())) fail(only_master(), "the wrong master stays");
}

void World::run_cuts() {
    config_.routers.front().track.clear();
    config_.global.restart_lease = config_.global.proxy_restart_lease = 10s;
    valid_ = add_files(parsed(config_));
    preferred = pick(delays_, hosts).number;
    play({});
    wait(10s);
    for (int round = 0; round < 2; ++round) {
        wait(delay(2s));
        constexpr std::array kFaults{&World::try_cut,           &World::try_cut,          &World::try_cut,
                                     &World::try_lost_servers,  &World::try_dead_servers, &World::try_dead_master,
                                     &World::try_slow_transfer, &World::try_two_masters};
        (this->*pick(delays_, kFaults))();
        say(nullptr, "repair");
        network_cuts.clear();
        without_servers.clear();
        for (auto& host : hosts)
            if (host.daemon) host.daemon->recheck(1s);
        are_moves_planned_ = true;
        if (count_moves(35s) > 1) fail(only_master(), "the address flaps after the repair");
        are_moves_planned_ = false;
        if (only_master().number != preferred) fail(only_master(), "the preferred director does not come back");
        for (const auto& host : hosts)
            if (has_cluster_alert(host)) fail(host, "an alert outlives the repair");
    }
}

}  // namespace lvs::sim
