// SPDX-License-Identifier: GPL-2.0-or-later
#include "tests/sim/cluster/world.hpp"

#include <algorithm>
#include <utility>

namespace lvs::sim {
namespace {

vrrp::Time boot_time(Time time) {
    return vrrp::Time(time.time_since_epoch());
}

}  // namespace

IpAddress address_of(const Host& host) {
    return IpAddress::from_v4(0xc0000201U + static_cast<std::uint32_t>(host.number));
}

director::FullNatFacts full_nat_facts(const Host& host) {
    using enum model::IpvsModule;
    return {.module = host.has_our_module ? ours : stock,
            .has_idle_timeout = host.has_our_module,
            .has_port_sets = host.has_our_module,
            .abilities = {.may_use_ipvs = true, .has_nftables = true, .forwards4 = host.forwards}};
}

// A router leads to the servers with odd numbers. The others are on a link that has no virtual address.
director::Paths paths_to(const Host& host, const std::set<IpAddress>& servers) {
    director::Paths paths;
    for (const auto& server : servers)
        paths[server] = {"eth1", server.v4() % 2 != 0 ? std::optional(server_address(254)) : std::nullopt,
                         server_address(200 + static_cast<std::int64_t>(host.number)), 24};
    return paths;
}

World::World(std::uint64_t seed, bool transcribes)
    : certificates(*this, seed), with_transcript(transcribes), delays_(seed) {
    auto first = first_config(delays_);
    first.cluster.channel = has_link(seed);
    if (has_witness(seed)) first.cluster.witness = model::Witness{{"https://10.9.0.9:2379"}};
    if (delays_.chance(has_link(seed) ? 60 : 15)) first.services.back().select = model::Select::one;
    valid_ = add_files(parsed(first));
    former_ = config_ = *files_.at(valid_->hash).config;
    hosts.resize(delays_.chance(20) ? 3 : 2);
    is_replicated = has_key(seed);
    has_snapshots_ = has_snapshots(seed);
    uses_rollouts = is_replicated && delays_.chance(60);
    is_slow_link_ = is_replicated && delays_.chance(30);
    const bool has_copied_key = is_replicated && delays_.chance(50);
    for (std::size_t i = 0; i < hosts.size(); ++i) {
        hosts[i].number = i;
        if (has_copied_key) hosts[i].key = "a key that the operator has copied";
        hosts[i].has_our_module = seed % 3 != 0;
        hosts[i].forwards = (seed + i) % 2 != 0;
    }
    for (std::int64_t i = 1; i <= kServers; ++i)
        dns[host_name(i)] = server_address(i);
}

void World::wait(Duration time) {
    const auto end = now + time;
    while (!queue_.empty() && queue_.begin()->first <= end) {
        const auto next = queue_.extract(queue_.begin());
        now = next.key();
        next.mapped()();
    }
    now = end;
}

void World::say(const Host* host, const std::string& text) {
    if (with_transcript)
        transcript.push_back(fmt::format("{:9.3f} {} {}", std::chrono::duration<double>(now - Time(1h)).count(),
                                         host != nullptr ? fmt::format("  d{}", host->number) : "*", text));
}

void World::fail(const Host& host, const std::string& what) const {
    throw Failure{fmt::format("d{}: {}", host.number, what)};
}

// ---- processes --------------------------------------------------------------------------------------------

void World::start(Host& host) {
    if (host.daemon || is_over) return;
    if (!files_.at(host.files->hash).config && !host.before_edit) {
        host.files = valid_;
        allow_return(valid_);
    }
    ++host.starts;
    if (host.warden) host.warden->lease.on_successor(now);
    if (!host.warden) {  // only a warden passes the memory on
        host.sessions.clear();
        host.memory.reset();
        host.grants.reset();
    }
    host.daemon = std::make_unique<Daemon>(*this, host);
}

// systemd starts lvsd again. A warden waits for an lvsd that has taken its handoff.
void World::end(Host& host) {
    say(&host, "lvsd has ended");
    if (now - host.firm_since <= 40ms) host.firm = 0;  // a good disk needs so long for two writes of the store
    cut_wires(host, false);
    host.daemon.reset();
    at(now + host.downtime, [this, &host] { start(host); });
    if (!host.warden) return;
    host.warden->lease.on_successor_lost();
    resume_in_warden(host);
    watch_lease(host);
}

void World::watch_lease(Host& host) {
    if (!host.warden) return;
    if (host.warden->lease.take_lowering(now)) {
        host.trackers[director::kBalancing] = false;
        update_priorities(host);
    }
    if (now < host.warden->lease.end())
        return at(std::min(now + 1s, host.warden->lease.end()), [this, &host] { watch_lease(host); });
    host.warden.reset();
    host.exports = {};
    stop_routers(host);
}

void World::change_table(Host& host, const ipvs::Command& command) {
    if (with_transcript) say(&host, "kernel: " + to_string(command));
    check_command(host, command);
    check_listed(host, command);
    (void)ipvs::execute(command, host.table);
    std::erase_if(host.connections, [&](const Connection& each) {
        return !host.table.contains(each.service) || !host.table.at(each.service).dests.contains({each.server});
    });
    check_promise();
}

// ---- virtual routers --------------------------------------------------------------------------------------

void World::reconcile_routers(Host& host, const director::RouterSettings& desired) {
    check_preemption(host, desired);
    std::map<model::Election, const model::VirtualRouter*> wanted;
    const auto identities = identities_of(desired.config.routers);
    for (std::size_t i = 0; i < identities.size(); ++i)
        wanted.emplace(identities[i].keys.front(), &desired.config.routers[i]);

    // A notify program remembers its last call when its router gets another VRID. An owner then is master at once.
    std::map<std::string, std::string> notified;
    for (const auto& [election, router] : host.routers)
        if (!wanted.contains(election)) notified[router.name] = router.notified;

    std::erase_if(host.routers, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    for (const auto& [election, of] : wanted) {
        vrrp::Config config;
        config.priority = host.number == preferred ? Priority::of(150) : of->priority;
        config.interval = advert_interval.value_or(std::clamp<Duration>(of->advert_interval, 2s, 3s));
        config.preempt = of->preempt;
        config.refresh_interval = {};
        const auto [entry, is_new] = host.routers.try_emplace(election, Router{of->name, vrrp::Machine(config), *of});
        if (is_new && config.priority == Priority::of(255)) entry->second.notified = notified[of->name];
        entry->second.may_be_misinformed |= entry->second.name != of->name && entry->second.start != host.starts;
        entry->second.start = host.starts;
        entry->second.name = of->name;
        if (vrrp::needs_new_machine(entry->second.config, *of)) replace_machine(host, election, config);
        entry->second.config = *of;
        obey_grants(host, election);
        vrrp::Effects effects;
        entry->second.machine.configure(boot_time(now), config, effects);
        perform(host, election, effects);
        if (is_new && desired.held.contains(of->name)) steer(host, election, vrrp::Hold{});
    }
    check_failovers(host);
    update_priorities(host);
}

void World::replace_machine(Host& host, const model::Election& election, const vrrp::Config& config) {
    auto& machine = host.routers.at(election).machine;
    const auto former = machine.overrides();
    if (machine.running()) steer(host, election, vrrp::Stop{});
    machine = vrrp::Machine(config);
    machine.inherit(former);
}

vrrp::Verdict World::verdict_of(Host& host, const Router& router) {
    std::vector<vrrp::WeightedHealth> trackers;
    for (const auto& [name, weight] : router.config.track)
        trackers.push_back({host.trackers[name] ? model::Health::up : model::Health::down, weight});
    return vrrp::evaluate(trackers);
}

void World::update_priorities(Host& host) {
    for (const auto& [election, router] : host.routers) {
        const auto verdict = verdict_of(host, router);
        steer(host, election, vrrp::Adjust{verdict.adjust});
        if (verdict.fault == router.machine.running())
            steer(host, election, verdict.fault ? vrrp::Input(vrrp::Stop{}) : vrrp::Start{address_of(host)});
    }
}

void World::stop_routers(Host& host) {
    for (const auto& [election, router] : host.routers)
        if (router.machine.running()) steer(host, election, vrrp::Stop{});
    host.routers.clear();
    host.trackers.clear();
}

void World::steer(Host& host, const model::Election& election, const vrrp::Input& input) {
    if (std::holds_alternative<vrrp::Release>(input)) host.routers.at(election).has_failed_over = false;
    vrrp::Effects effects;
    host.routers.at(election).machine.handle(boot_time(now), input, effects);
    perform(host, election, effects);
}

void World::perform(Host& host, const model::Election& election, const vrrp::Effects& effects) {
    auto& router = host.routers.at(election);
    for (const auto& effect : effects) {
        if (const auto* send = std::get_if<vrrp::SendAdvert>(&effect))
            at(now + 1ms,
               [this, &host, election, priority = send->priority, interval = router.machine.config().interval] {
                   vrrp::Received received{{}, address_of(host)};
                   received.advert.priority = priority;
                   received.advert.interval = interval;
                   for (auto& other : hosts)
                       if (&other != &host && reaches(host, other, 0) && other.routers.contains(election))
                           steer(other, election, received);
               });
        const auto* change = std::get_if<vrrp::StateChanged>(&effect);
        if (change == nullptr) continue;
        check_move(host, router, *change);
        if (change->reason == vrrp::Reason::failover) router.has_failed_over = true;
        if (change->to == vrrp::State::master) router.has_failed_over = false;
        check_promise();
        if (host.daemon && host.daemon->has_routers())
            host.daemon->handle(vrrp::Event{
                .time = now, .router = router.name, .from = change->from, .to = change->to, .reason = change->reason});
    }
    if (router.machine.take_contest(boot_time(now)) && !router.config.claim.empty() && host.daemon &&
        host.daemon->has_routers())
        host.daemon->handle(vrrp::Event{.kind = vrrp::Event::Kind::contest, .time = now, .router = router.name});
    check_one_holder();
    note_situation(host, router);
    const auto deadline = router.machine.deadline();
    if (!deadline || (router.timer && *router.timer <= Time(deadline->time_since_epoch()))) return;
    router.timer = Time(deadline->time_since_epoch());
    at(*router.timer, [this, &host, election, due = router.timer] {
        const auto found = host.routers.find(election);
        if (found == host.routers.end() || found->second.timer != due) return;
        found->second.timer.reset();
        vrrp::Effects next;
        found->second.machine.advance(boot_time(now), next);
        perform(host, election, next);
    });
}

}  // namespace lvs::sim
