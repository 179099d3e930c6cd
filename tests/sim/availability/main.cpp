// SPDX-License-Identifier: GPL-2.0-or-later
//
// availability_sim: real directors (tests/sim/cluster/world.hpp) in a Site with lasting faults and an operator.
//
//   1. If a director reaches clients and servers, and may hold the address, clients are served within 6 s; within
//      15 s after a loss of servers.
//   2. If the master can serve, no fault elsewhere interrupts it.
//
// Only the Site says who can serve. docs/ranking.md names the exceptions, and the last functions here excuse them.
// program.hpp has the options.
#include <algorithm>
#include <utility>

#include "tests/sim/availability/site.hpp"
#include "tests/sim/cluster/world.hpp"
#include "tests/sim/program.hpp"

namespace lvs::sim {
namespace {

using enum Fault::Kind;

constexpr int kSteps = 10;
constexpr std::size_t kMostFaults = 3;
constexpr Duration kSample = 100ms;
constexpr Duration kFailover = 6s, kAfterServers = 15s;
constexpr Duration kClaimMemory = 1min, kClaimRefresh = 1min;
constexpr Duration kLongerLease = 4s;       // than the usual one
constexpr Duration kCatchUp = 3s;           // a new lvsd waits for the answer of a member
constexpr Duration kTimeout = 1s;           // until a run of a check fails
constexpr Duration kFall = 4s, kRise = 2s;  // from the first run with a new result to the verdict
constexpr Duration kDetection = 2s;         // from a cut until the directors know of it
constexpr Duration kLongestGap = 1s;        // in a planned move
constexpr Duration kConfirmation = 1s;      // until a claim that another one has overtaken is repeated
constexpr Duration kLastYield = 700ms;      // after the last election state of its successor, a master may still yield
constexpr Duration kLongestPause = 1900ms;  // VRRP outlasts it

constexpr std::array kTrackers{std::pair(light_tracker, -5), std::pair(heavy_tracker, -60),
                               std::pair(vital_tracker, 0)};

IpAddress server_at(std::size_t server) {
    return server_address(static_cast<std::int64_t>(server) + 1);
}

IpAddress tracked_address(std::size_t tracker) {
    return server_address(250 + static_cast<std::int64_t>(tracker));
}

// How well a director serves, or would. A greater value is better.
struct Service {
    bool serves_all_clients = false;  // also those behind a gateway
    int services = 0;
    bool has_heavy_tracker_up = false;
    friend auto operator<=>(const Service&, const Service&) = default;
};

}  // namespace

class Availability {
public:
    Availability(std::uint64_t seed, bool with_transcript)
        : random_(~seed),
          world_(48 * seed + (random_.chance(40) ? 5 : 21), with_transcript),  // with a key; the first has a witness
          site_(random_, random_.chance(30) ? 3 : 2, world_.config_.cluster.witness.has_value()) {}

    std::string run() try {
        build();
        choose_kinds();
        for (int step = 0; step < kSteps; ++step) {
            act();
            watch(random_.chance(20) ? world_.delay(5s) : 17s + world_.delay(5s));
        }
        return {};
    } catch (const Failure& failure) {
        return fmt::format("{} ({}; after: {})", failure.what, site_.describe(), last_action_);
    }

    [[nodiscard]] const std::vector<std::string>& transcript() const { return world_.transcript; }
    [[nodiscard]] std::uint64_t steps() const { return kSteps; }

private:
    // ---- the cluster --------------------------------------------------------------------------------------

    [[nodiscard]] model::VirtualService service_of(const char* name, std::uint16_t port,
                                                   std::initializer_list<std::size_t> servers) {
        model::VirtualService service;
        service.name = name;
        set_addresses(service, {Endpoint{world_.config_.routers.front().addresses.front().address, port}});
        service.forward = random_.chance(30) ? model::Forward::proxy : model::Forward::nat;
        for (const auto number : servers) {
            auto& server = service.servers.emplace_back();
            server.address = {server_at(number), 80};
            server.forward = *service.forward;
            server.checks = {{.kind = "tcp"}};
        }
        return service;
    }

    void configure() {
        auto& config = world_.config_;
        config.services = {service_of("large", 80, {0, 1}), service_of("small", 81, {2})};
        config.global = {};
        config.announcing = {};
        config.trackers.clear();

        auto& router = config.routers.front();
        router.preempt = site_.preempts;
        router.track.clear();
        if (site_.is_cloud) router.claim = {"/claim"};

        for (std::size_t i = 0; i < kTrackers.size(); ++i) {
            auto& tracker = config.trackers.emplace_back();
            tracker.name = fmt::format("tracker{}", i);
            tracker.kind = model::TrackerKind::check;
            tracker.check = {.kind = "icmp", .address = tracked_address(i)};
            router.track.push_back({tracker.name, kTrackers[i].second});
        }
        world_.valid_ = world_.add_files(parsed(config));
    }

    void build() {
        world_.say(nullptr, site_.describe());
        configure();

        world_.hosts.resize(site_.directors);
        for (std::size_t i = 0; i < site_.directors; ++i) {
            world_.hosts[i].number = i;
            world_.hosts[i].key = "a key that the operator has copied";
            world_.hosts[i].has_our_module = true;
        }
        for (std::size_t server = 0; server < Site::kServers; ++server)
            world_.disturbed_.insert(server_at(server));

        world_.preferred = 0;
        world_.advert_interval = 1s;
        world_.provider.slowest = 200ms;
        world_.run_check = [this](Host& host, const engine::CheckWanted& check) { report(host, check); };
        world_.neighborhood = {.has_default_route = [this](const Host& host) { return has_default_route(host); },
                               .known_to = [this](const Host& host) { return known_to(host); },
                               .answers = [this](const Host& host, const IpAddress& to) { return answers(host, to); }};
        wire();

        world_.play({});
        world_.wait(10s);
        able_since_.assign(site_.directors, world_.now);
        changed_ = world_.now;
    }

    // Gives the World the state of the Site.
    void wire() {
        world_.network_cuts.clear();
        world_.provider.refused.clear();
        for (auto& host : world_.hosts) {
            for (const auto& other : world_.hosts)
                for (const auto network : {Site::Network::clients, Site::Network::second})
                    if (is_paused_ || !site_.passes(host.number, other.number, network))
                        world_.network_cuts.insert({host.number, other.number, static_cast<std::size_t>(network)});

            host.without_etcd_until = site_.reaches_etcd(host.number) && !is_paused_ ? Time{} : Time::max();
            if (site_.has(expired_token, host.number) ||
                !site_.reaches_clients(host.number))  // the provider is behind them
                world_.provider.refused.insert(host.number);
        }
    }

    [[nodiscard]] bool has_default_route(const Host& host) const {
        return site_.has_gateway && !site_.has(default_route, host.number);
    }

    // The neighbor table of a director. A backup has never talked to a client, and behind a gateway nobody has.
    [[nodiscard]] std::vector<IpAddress> known_to(const Host& host) {
        std::vector<IpAddress> known;
        for (const auto& other : world_.hosts)
            if (&other != &host) known.push_back(address_of(other));
        for (std::size_t server = 0; server < Site::kServers; ++server)
            if (!site_.is_on_second_network(server)) known.push_back(server_at(server));

        if (site_.has_clients_on_link && has_served_.contains(host.number)) known.push_back(client_address());
        return known;
    }

    [[nodiscard]] bool answers(const Host& host, const IpAddress& address) const {
        if (is_paused_) return false;
        for (const auto& other : world_.hosts)
            if (address == address_of(other))
                return !site_.has(power_off, other.number) && world_.reaches(host, other, 0) &&
                       world_.reaches(other, host, 0);
        for (std::size_t server = 0; server < Site::kServers; ++server)
            if (address == server_at(server)) return site_.reaches_server(host.number, server);
        return site_.reaches_clients(host.number);
    }

    // ---- checks -------------------------------------------------------------------------------------------

    [[nodiscard]] bool passes(const Host& host, const engine::CheckWanted& check) const {
        for (std::size_t i = 0; i < kTrackers.size(); ++i)
            if (check.target.address == tracked_address(i)) return !site_.has(kTrackers[i].first, host.number);
        for (std::size_t server = 0; server < Site::kServers; ++server)
            if (check.target.address == server_at(server)) return site_.reaches_server(host.number, server);
        return true;
    }

    void report(Host& host, const engine::CheckWanted& check) {
        const bool is_up = passes(host, check);
        host.daemon->handle(director::CheckResult{check.id, {is_up, is_up ? "fine" : "timeout"}});
        host.daemon->handle(director::CheckRun{check.id, {world_.now, is_up}, {}});
    }

    // A verdict on a server follows after `fall` or `rise` runs of the default check, and that of a tracker at once.
    void schedule_verdicts() {
        for (auto& host : world_.hosts) {
            if (!host.daemon) continue;
            for (const auto& [id, check] : host.daemon->desired().checks.value) {
                const bool is_up = passes(host, check);
                auto& [verdict, number] =
                    verdicts_.try_emplace({&host, host.starts, check.id}, !is_up, 0).first->second;
                if (std::exchange(verdict, is_up) == is_up) continue;

                const bool is_tracker = check.check->kind == "icmp";
                const auto first_run = is_tracker ? 0s : world_.delay(2s) + (is_up ? 0s : kTimeout);
                const auto delay = is_tracker ? 0s : first_run + (is_up ? kRise : kFall);
                const auto is_current = [&host, start = host.starts, &number, mine = ++number] {
                    return host.daemon && host.starts == start && number == mine;
                };
                world_.at(world_.now + first_run, [this, &host, check, is_up, is_current] {
                    const auto began = world_.now - (is_up ? 0s : kTimeout);
                    if (is_current()) host.daemon->handle(director::CheckRun{check.id, {began, is_up}, {}});
                });
                world_.at(world_.now + delay, [this, &host, check, is_current] {
                    if (is_current()) report(host, check);
                });
            }
        }
    }

    // ---- the history --------------------------------------------------------------------------------------

    // With only a few kinds in one history, a fault comes again.
    void choose_kinds() {
        const auto wanted = static_cast<std::size_t>(random_.between(1, 6));
        while (kinds_.size() < wanted) {
            const auto kind = static_cast<Fault::Kind>(random_.between(0, static_cast<int>(count) - 1));
            if (site_.allows(kind)) kinds_.push_back(kind);
        }
    }

    void announce(std::string action) {
        last_action_ = std::move(action);
        world_.say(nullptr, last_action_);
    }

    void act() {
        auto& host = pick(random_, world_.hosts);
        const auto choice = random_.between(0, 99);
        if (choice < 15) return switch_over();
        if (choice < 22) return restart(host);
        if (choice < 27) return pause();
        if (choice < 30 && site_.has_witness) return disturb_etcd();

        const bool repairs = site_.faults.size() == kMostFaults || (!site_.faults.empty() && random_.chance(40));
        toggle(repairs ? pick(random_, site_.faults) : Fault{pick(random_, kinds_), host.number});
    }

    void toggle(Fault fault) {
        const bool begins = site_.faults.erase(fault) == 0;
        if (begins) site_.faults.insert(fault);
        announce((begins ? "fault: " : "repair: ") + name_of(fault));
        changed_ = world_.now;

        // A switchover under way has chosen its successor before this fault.
        if (world_.now < switched_ + kFailover) able_since_.assign(site_.directors, world_.now);

        // The successor may fail while the address is on its way. With a witness it can still win the lease first.
        const bool is_moving =
            served_ + kSample >= world_.now && std::ranges::none_of(world_.hosts, is_master_of_first);
        if (begins && is_moving && site_.has_witness) changed_ += kLongestGap;

        // A master that loses its route yields, also to a backup whose servers are about to fail.
        if (fault.kind == default_route && begins) able_since_[fault.director] = world_.now;

        wire();
        schedule_verdicts();
        follow_operator(world_.hosts[fault.director]);
        if (fault.kind == power_off && begins) has_served_.erase(fault.director);
    }

    // Switches the director on or off, as the faults say.
    void follow_operator(Host& host) {
        host.downtime = 1000h;
        if (site_.has(power_off, host.number)) {
            if (host.daemon || host.warden) world_.lose_power(host);
        } else if (site_.has(stopped, host.number)) {
            if (host.daemon) host.daemon->handle(director::Signal::stop);
        } else if (!host.daemon) {
            world_.start(host);
        }
    }

    // The operator repeats a drain or an enable until lvsd has accepted it.
    void follow_drain(Host& host) {
        if (!host.daemon || !host.daemon->has_routers() || !host.daemon->is_idle()) return;

        const bool is_wanted = site_.has(drained, host.number);
        if (host.routers.begin()->second.machine.held() == is_wanted) return;
        host.daemon->command(
            dbus::OverrideRouter{"r", is_wanted ? dbus::RouterAction::hold : dbus::RouterAction::release});
    }

    void switch_over() {
        const auto master = std::ranges::find_if(world_.hosts, is_master_of_first);
        if (master == world_.hosts.end() || !master->daemon || !is_settled()) return;

        // lvsctl refuses by itself if it knows no other director.
        const auto is_known = [&](const Host& each) {
            return &each != &*master && site_.can_talk(each.number, master->number);
        };
        if (std::ranges::none_of(world_.hosts, is_known)) return;

        announce(fmt::format("switchover on d{}", master->number));
        switched_ = world_.now;
        switched_from_ = &*master;

        // After a pause the directors must find their faults again.
        if (world_.now < pause_ended_ + kDetection) able_since_.assign(site_.directors, world_.now);
        master->daemon->command(dbus::OverrideRouter{"r", dbus::RouterAction::switchover});
    }

    void restart(Host& host) {
        if (!host.daemon || !host.daemon->is_idle() || !is_settled()) return;

        const bool reloads = random_.chance(30);
        announce(fmt::format("{} on d{}", reloads ? "reload" : "restart", host.number));
        host.downtime = world_.delay(site_.has_witness ? 500ms : 2s);
        host.daemon->handle(reloads ? director::Signal::reload : director::Signal::restart);
        watch(8s);
    }

    // Two pauses in quick succession would be a longer one.
    void pause() {
        if (!is_settled() || world_.now < pause_ended_ + kDetection) return;

        const auto length = world_.delay(kLongestPause);
        announce("all networks pause for " + to_string(length));
        excuse_short_lease();
        is_paused_ = true;
        wire();

        // A planned move that has just begun ends only by the timers of VRRP.
        watch(std::min(length, kLastYield));
        if (std::ranges::none_of(world_.hosts, is_master_of_first) && may_have_planned_move()) steady_ = nullptr;
        watch(length - kLastYield);

        is_paused_ = false;
        pause_ended_ = world_.now;
        wire();
    }

    [[nodiscard]] bool may_have_planned_move() const {
        const auto is_preferred = [this](const Host& host) {
            return site_.preempts && ability_of(host) >= ability_of(*steady_) &&
                   priority_of(host) > priority_of(*steady_);
        };
        return steady_ != nullptr && std::ranges::any_of(world_.hosts, is_preferred);
    }

    // As for an election or a restart. lvsd uses no lease of etcd, so etcd cannot revoke one.
    void disturb_etcd() {
        if (!is_settled()) return;

        announce("etcd does not answer for 2 s");
        excuse_short_lease();
        for (auto& host : world_.hosts)
            host.without_etcd_until = std::max(host.without_etcd_until, world_.now + 2s);
        watch(2s);
    }

    // A master with a backup, but without the promise of all, has only the short lease. Without etcd it may not hold the
    // address for long.
    void excuse_short_lease() {
        const auto has_short_lease = [this](const Host& host) {
            return is_master_of_first(host) && !site_.is_linked_to_all(host.number) && !site_.is_alone(host.number);
        };
        if (!site_.has_witness || std::ranges::none_of(world_.hosts, has_short_lease)) return;

        changed_ = world_.now + 2s;
        able_since_.assign(site_.directors, changed_);
    }

    // ---- the property -------------------------------------------------------------------------------------

    [[nodiscard]] bool is_settled() const { return world_.now > std::max(changed_, switched_) + kAfterServers; }

    [[nodiscard]] Service service_of(const Host& host) const {
        const int services = site_.services_of(host.number);
        if (services == 0) return {};
        return {!site_.has(default_route, host.number), services, !site_.has(heavy_tracker, host.number)};
    }

    [[nodiscard]] int priority_of(const Host& host) const {
        const int configured = host.number == world_.preferred ? 150 : 100;
        return configured - (site_.has(light_tracker, host.number) ? 5 : 0) -
               (site_.has(heavy_tracker, host.number) ? 60 : 0);
    }

    // How well the director would serve as the master.
    [[nodiscard]] Service ability_of(const Host& host) const {
        const bool gets_clients = !site_.has(expired_token, host.number) || world_.provider.target == host.number;
        return site_.may_hold(host.number) && gets_clients ? service_of(host) : Service{};
    }

    // Returns the holder that gets the clients, or null. With several it returns the worst.
    [[nodiscard]] const Host* serving() const {
        const Host* worst = nullptr;
        for (const auto& host : world_.hosts) {
            const bool is_routed = !site_.is_cloud || world_.provider.target == host.number;
            if (!is_master_of_first(host) || !site_.reaches_clients(host.number) || !is_routed) continue;
            if (worst == nullptr || service_of(host) < service_of(*worst)) worst = &host;
        }
        return worst;
    }

    [[nodiscard]] bool has_master_without_token() const {
        const auto lacks_token = [this](const Host& host) {
            return is_master_of_first(host) && site_.has(expired_token, host.number);
        };
        return std::ranges::any_of(world_.hosts, lacks_token);
    }

    // After a start or a second master, only a claim can show that the cloud still points to this director.
    [[nodiscard]] bool doubts_cloud(const Host& host) const {
        const auto doubted = std::max(split_, forgot_at_[host.number]);
        return doubted > claimed_at_[host.number] && site_.has(expired_token, host.number);
    }

    // Whether nobody can know that this director would serve better.
    [[nodiscard]] bool is_excused(const Host& better) const {
        // Only another claim could show that a refused one would work now. That puts the master's clients at risk, or
        // else the master has its own turn.
        const auto refused = std::max(refused_at_[better.number], world_.provider.failed_at[better.number]);
        const bool is_masters_turn = serving() != nullptr || has_master_without_token();
        if (is_masters_turn && world_.now < refused + kClaimMemory) return true;

        if (doubts_cloud(better)) return true;

        // Without a gateway, only a director that has served knows a client.
        if (!site_.has_gateway && has_served_.empty() && std::ranges::any_of(world_.hosts, is_master_of_first))
            return true;

        // If two masters cannot talk, neither knows which one has the address of the cloud.
        const bool may_have_lost_cloud = site_.is_cloud && world_.now < split_ + kClaimRefresh;
        const auto is_unaware = [this](const Host& host) {
            const auto target = world_.provider.target.value_or(host.number);
            return is_master_of_first(host) && target != host.number && !site_.can_talk(host.number, target);
        };
        if (may_have_lost_cloud && std::ranges::any_of(world_.hosts, is_unaware)) return true;

        // A holder that cannot talk with it stands in the way if it gets clients, if it has the lease or the address of
        // the cloud, or if it is heard and sees no reason for a penalty.
        return std::ranges::any_of(world_.hosts, [&](const Host& host) {
            if (&host == &better || !is_master_of_first(host) || site_.can_talk(host.number, better.number))
                return false;

            const bool is_heard = site_.is_known_to(host.number, better.number);
            return site_.reaches_clients(host.number) || site_.reaches_etcd(host.number) ||
                   world_.provider.target == host.number || (is_heard && !site_.is_isolated(host.number));
        });
    }

    // Whether the director has started with the last change, and has heard a member that does not answer.
    [[nodiscard]] bool waits_at_start(const Host& joiner) const {
        if (!joiner.daemon) return false;
        const auto started = joiner.daemon->started();
        if (changed_ > started + 1s) return false;

        return std::ranges::any_of(world_.hosts, [&](const Host& host) {
            const bool has_run = host.daemon || started < changed_;  // it may have ended in the handshake
            return &host != &joiner && has_run && !site_.are_linked(host.number, joiner.number);
        });
    }

    void check_served(const Host* master, const Service& best) {
        const auto present = master != nullptr ? service_of(*master) : Service{};
        const auto is_needed = [&](const Host& host) { return ability_of(host) == best && !is_excused(host); };
        const auto needed = std::ranges::find_if(world_.hosts, is_needed);
        const bool is_short = present < best && needed != world_.hosts.end();
        if (!is_short) served_well_ = world_.now;
        if (!is_short || master != nullptr) served_at_all_ = world_.now;

        if (!is_short) return;

        auto since = changed_ + (long_lease_at_ > changed_ ? kLongerLease : 0s);
        if (waits_at_start(*needed)) since += kCatchUp;

        // All clients are served. A backup without etcd comes after the others, so its priority may need two moves.
        const bool lacks_only_tracker =
            present.serves_all_clients == best.serves_all_clients && present.services == best.services;
        if (lacks_only_tracker && site_.has_witness && !site_.reaches_etcd(needed->number)) since += kFailover;

        if (world_.now > std::max(served_at_all_, since) + kFailover)
            world_.fail(*needed, "it can serve, but for 6 s no client has reached a master");
        if (world_.now > std::max(served_well_, since) + kAfterServers)
            world_.fail(*needed, "for 15 s it could have served better than the master");
    }

    // A master that has been the best for long gives way only to the operator, or to a higher priority.
    void check_undisturbed(const Host* master) {
        if (steady_ != nullptr && world_.now < able_since_[steady_->number] + kAfterServers) steady_ = nullptr;
        const auto* former = steady_;
        if (master != nullptr) steady_ = master;
        if (former == nullptr || former == master) return;

        // Nobody can know that a token has expired before a claim has failed, or that a successor has just failed.
        const auto is_failed_successor = [&](const Host& host) {
            const auto failed = std::max(failed_at_[host.number], world_.provider.failed_at[host.number]);
            const bool seems_better =
                priority_of(host) > priority_of(*former) || world_.now < recovered_at_[former->number] + kFailover;
            return seems_better && world_.now < failed + kDetection;
        };
        const bool has_yielded_in_vain =
            !is_master_of_first(*former) && std::ranges::any_of(world_.hosts, is_failed_successor);
        const bool has_failed_claim = has_master_without_token() || doubts_cloud(*former) ||
                                      world_.now < world_.provider.failed_at[former->number] + kFailover;
        if (has_failed_claim || has_yielded_in_vain || std::ranges::count_if(world_.hosts, is_master_of_first) > 1) {
            steady_ = nullptr;
            return;
        }

        if (master == nullptr) {
            const auto longest_gap = kLongestGap + (site_.is_cloud ? kConfirmation : 0s);
            if (world_.now > served_ + longest_gap) world_.fail(*former, "it can serve, but is interrupted");
        } else if (service_of(*master) < service_of(*former) && is_settled()) {
            world_.fail(*former, "it has left the address to a director that serves worse");
        } else if (world_.now > switched_ + kFailover && priority_of(*master) <= priority_of(*former) &&
                   is_unforced()) {
            world_.fail(*former, "it can serve, but has lost the address");
        }
    }

    // In a site without faults a switchover succeeds, and a higher priority does not undo it.
    void check_switchover(const Host* master) {
        if (!site_.faults.empty() || is_settled()) switched_from_ = nullptr;
        if (master == nullptr || switched_from_ == nullptr) return;

        if (master != switched_from_) left_ = world_.now;
        if (master == switched_from_ && left_ > switched_) world_.fail(*master, "it has undone its switchover");

        // The successor's last claim, an outage of etcd or a pause may still count.
        const bool may_refuse = site_.is_cloud || site_.has_witness || switched_ < pause_ended_ + kFailover;
        const bool is_overdue = left_ < switched_ && world_.now > switched_ + kFailover;
        if (is_overdue && !may_refuse) world_.fail(*master, "it has refused a switchover without a reason");
    }

    // Whether the trackers have had their present results for long enough to compare priorities.
    [[nodiscard]] bool is_unforced() const {
        return !last_action_.contains("tracker") || world_.now > changed_ + kFailover;
    }

    // Without a witness, a director that cannot talk with the master must take it for dead, unless it is isolated.
    [[nodiscard]] bool is_taken_for_dead(const Host& master) const {
        const auto is_unaware = [&](const Host& host) {
            const bool is_apart = &host != &master && !site_.can_talk(host.number, master.number);
            return host.daemon && is_apart && !site_.is_isolated(host.number);
        };
        return !site_.has_witness && std::ranges::any_of(world_.hosts, is_unaware);
    }

    // The warden keeps only a master's knowledge through a restart.
    void watch_claim(const Host& host) {
        if (!host.daemon && !is_master_of_first(host)) forgot_at_[host.number] = world_.now;
        if (!is_master_of_first(host)) return;
        auto& times = world_.provider.refused.contains(host.number) ? refused_at_ : claimed_at_;
        times[host.number] = world_.now;
    }

    // After its return to etcd, a master may have to wait out the lease of a former one.
    [[nodiscard]] bool may_lack_lease(const Host& host) const {
        const bool needs_lease = site_.has_witness && !site_.is_linked_to_all(host.number);
        return needs_lease && world_.now < without_etcd_[host.number] + kFailover;
    }

    // A default route that no backup has had may be one that comes with the address. Nobody then misses it.
    void watch_routes() {
        bool is_lacking = false;
        bool is_known = false;
        for (const auto& host : world_.hosts) {
            const auto tells_it = [&](const Host& other) {
                return &other != &host && knows_route_[other.number] && site_.are_linked(host.number, other.number);
            };
            const bool may_learn = !is_master_of_first(host) || std::ranges::any_of(world_.hosts, tells_it);
            auto& since = routed_since_[host.number];
            if (!host.daemon || !has_default_route(host) || !may_learn) since = world_.now;

            auto& knows = knows_route_[host.number];
            knows = world_.now > since + kFailover || (knows && is_master_of_first(host));

            if (host.daemon && site_.has(default_route, host.number)) is_lacking = true;
            if (knows_route_[host.number]) is_known = true;
        }
        if (!is_lacking || is_known) return;

        changed_ = world_.now;
        able_since_.assign(site_.directors, world_.now);
    }

    void watch_failure(const Host& host) {
        const std::pair fitness(ability_of(host), steady_ != nullptr && site_.are_linked(host.number, steady_->number));
        const auto before = std::exchange(fitness_[host.number], fitness);
        if (fitness < before) failed_at_[host.number] = world_.now;
        if (fitness.first.services > before.first.services) recovered_at_[host.number] = world_.now;
    }

    // A master without a backup takes a longer lease. That lasts until it has had a backup for a while. If it dies, the
    // next master may serve by promises, and has still to wait out that lease.
    void watch_lease() {
        if (has_long_lease_ && std::ranges::none_of(world_.hosts, is_master_of_first))
            alone_at_ = world_.now + kLongerLease;

        for (const auto& host : world_.hosts) {
            if (!site_.reaches_etcd(host.number)) without_etcd_[host.number] = world_.now;
            if (!site_.has_witness || !is_master_of_first(host)) continue;
            if (site_.is_alone(host.number)) alone_at_ = world_.now;
            if (site_.reaches_etcd(host.number)) has_long_lease_ = world_.now < alone_at_ + kFailover;
        }
        if (has_long_lease_) long_lease_at_ = world_.now;
    }

    void watch(Duration time) {
        for (const auto end = world_.now + time; world_.now < end;) {
            world_.wait(std::min(kSample, end - world_.now));

            Service best;
            for (auto& host : world_.hosts) {
                follow_drain(host);
                watch_claim(host);
                const bool should_run = !site_.has(power_off, host.number) && !site_.has(stopped, host.number);
                if (should_run && !host.daemon && host.downtime > 1h) world_.start(host);
                best = std::max(best, ability_of(host));
                watch_failure(host);
            }
            for (const auto& host : world_.hosts) {
                const bool is_best = best != Service{} && ability_of(host) == best;
                if (!is_best || is_taken_for_dead(host) || may_lack_lease(host)) able_since_[host.number] = world_.now;
            }

            watch_lease();
            watch_routes();
            if (std::ranges::count_if(world_.hosts, is_master_of_first) > 1) split_ = world_.now;

            const auto* master = serving();
            check_served(master, best);
            check_undisturbed(master);
            check_switchover(master);
            if (master == nullptr) continue;
            served_ = world_.now;
            has_served_.insert(master->number);
        }
    }

    Random random_;
    World world_;
    Site site_;
    std::vector<Fault::Kind> kinds_;
    std::string last_action_;
    bool is_paused_ = false;
    Time pause_ended_{};
    bool has_long_lease_ = false;
    Time long_lease_at_{};                 // when that last was so
    Time alone_at_{};                      // when a master last had no backup
    std::set<std::size_t> has_served_{0};  // these know a client

    // By director, start of lvsd and check: the coming verdict, and its number.
    std::map<std::tuple<const Host*, std::uint64_t, model::CheckId>, std::pair<bool, int>> verdicts_;

    Time changed_{}, switched_{};                        // the last fault or repair, and the last switchover
    const Host* switched_from_ = nullptr;                // the master before that switchover, while it is checked
    Time left_{};                                        // when another director last served in its place
    Time split_{};                                       // when there last were two masters
    std::array<std::pair<Service, bool>, 3> fitness_{};  // by director: its ability, and whether it hears the master
    std::array<Time, 3> failed_at_{};                    // when that last fell
    std::array<Time, 3> recovered_at_{};                 // when it last regained servers, which its checks show later
    Time served_{}, served_at_all_{}, served_well_{};    // the last two also count while nobody could do better
    std::array<Time, 3> refused_at_{};                   // by director: when the cloud last refused it as a master
    std::array<Time, 3> claimed_at_{};                   // when it last was a master that the cloud would not refuse
    std::array<Time, 3> forgot_at_{};                    // when it last had neither lvsd nor the address
    std::array<Time, 3> without_etcd_{};                 // when it last did not reach etcd
    std::array<Time, 3> routed_since_{};                 // since then it has had a default route that counts
    std::array<bool, 3> knows_route_{};                  // it has had that for a while, and since then been master
    std::vector<Time> able_since_;                       // since then no director could have served better
    const Host* steady_ = nullptr;                       // the last master
};

}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::Availability>(argc, argv);
}
