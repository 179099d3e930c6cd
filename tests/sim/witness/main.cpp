// SPDX-License-Identifier: GPL-2.0-or-later
//
// witness_sim: no two directors hold one address at any instant. program.hpp has the options.
//
// Real: witness::Arbiter, vrrp::Machine and vrrp/grants.hpp. It has no configuration and no bytes, so it can try far more
// histories than tests/sim/cluster, which has the witness together with everything else.
// Faults: cuts in one or both directions, late, lost and repeated messages, outages of etcd, a full etcd, writes that arrive after their
// timeout, frozen threads and processes, kills, restarts, reboots, snapshots, reinstallations, clones, reloads of one director, and
// clocks that differ in time and rate. The kernel removes an expired address as late as it can.
#include <fmt/format.h>
#include <array>
#include <deque>
#include <functional>
#include <utility>

#include "lvsd/failover/witness/witness.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"
#include "tests/sim/witness/etcd.hpp"
#include "vrrp/grants.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;
using Action = std::function<void()>;

constexpr std::size_t kRouters = 2, kEtcd = 3;  // etcd is the last end of the network
const std::array kAddresses{IpAddress::from_v4(1), IpAddress::from_v4(2), IpAddress::from_v4(3)};

struct Thread {  // its work stays in order while it is frozen
    std::deque<Action> work;
    Time frozen_until{}, timer = Time::max();
    std::uint64_t life = 0;
};

struct Node {
    std::size_t number = 0;
    witness::DirectorId id = 0;
    std::set<witness::DirectorId> known;
    bool is_clone = false;  // it talks to no other director
    Duration clock_offset{}, ttl = 4s;
    std::int64_t drift = 0;  // parts per million
    std::array<std::vector<IpAddress>, kRouters> addresses{{{kAddresses[0], kAddresses[2]}, {kAddresses[1]}}};

    Thread main;
    std::optional<witness::Arbiter> arbiter;  // absent: lvsd does not run
    model::Grants sent;
    model::GrantRequest request;
    witness::KeyId key;

    Thread vrrp;
    std::vector<vrrp::Machine> machines;  // empty: neither lvsd nor its warden runs
    bool is_warden = false;
    model::Grants grants;
    model::GrantRequest reported;
    std::map<IpAddress, Time> kernel;  // when it removes each address
};

class WitnessSimulation {
public:
    WitnessSimulation(std::uint64_t seed, bool with_transcript) : random_(seed), with_transcript_(with_transcript) {}

    std::string run() {
        nodes_.resize(random_.chance(35) ? 3 : 2);
        for (auto& node : nodes_) {
            node.number = last_id_;
            node.id = ++last_id_;
            node.drift = random_.between(-500, 500);
        }
        introduce();
        for (auto& node : nodes_)
            start(node);
        wait(up_to(5s));
        for (; steps_ < 16 && failure_.empty(); ++steps_) {
            disturb(nodes_[index(nodes_.size())]);
            wait(up_to(random_.chance(50) ? 300ms : 5s));
        }
        if (failure_.empty()) check_recovery();
        return failure_;
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    // ---- time and the network ----
    Duration up_to(Duration max) { return Duration(random_.between(1, max.count())); }
    std::size_t index(std::size_t size) { return random_.next() % size; }
    void after(Duration delay, Action action) { queue_.emplace(now_ + delay, std::move(action)); }
    void wait(Duration time) {
        const auto end = now_ + time;
        while (!queue_.empty() && queue_.begin()->first <= end && failure_.empty()) {
            const auto next = queue_.extract(queue_.begin());
            now_ = next.key();
            next.mapped()();
        }
        now_ = end;
    }
    [[nodiscard]] Time clock(const Node& node) const {
        return now_ + node.clock_offset + now_.time_since_epoch() * node.drift / 1'000'000;
    }
    static vrrp::Time boot_time(Time time) { return vrrp::Time(time.time_since_epoch()); }
    void say(const Node& node, std::string_view text) {
        const std::chrono::duration<double> time = now_ - Time(1h);
        if (with_transcript_) transcript_.push_back(fmt::format("{:8.3f} d{} {}", time.count(), node.number, text));
    }

    void post(Thread& thread, std::uint64_t life, Action action) {
        if (thread.life != life) return;
        thread.work.push_back(std::move(action));
        after(std::max(thread.frozen_until - now_, Duration{}) + up_to(200us), [&thread, life] {
            if (thread.life != life) return;
            const auto next = std::move(thread.work.front());
            thread.work.pop_front();
            next();
        });
    }
    void set_timer(Thread& thread, Duration left, Action action) {
        const auto due = now_ + std::max(left, Duration{}) * 1001 / 1000;
        if (thread.timer > now_ && thread.timer <= due + 1ms) return;
        thread.timer = due;
        after(due - now_, [this, &thread, life = thread.life, due, action = std::move(action)] {
            if (thread.timer == due) post(thread, life, action);
        });
    }
    static void end_thread(Thread& thread) { thread = {.work = {}, .life = thread.life + 1}; }
    void transmit(std::size_t from, std::size_t to, Action arrive) {
        if (cuts_[from][to] || (is_rough_ && random_.chance(10))) return;
        after(up_to(is_rough_ && random_.chance(20) ? 4s : 2ms), std::move(arrive));
    }

    // ---- the main thread ----
    void start(Node& node) {
        if (node.arbiter) return;
        say(node, "starts");
        if (node.machines.empty()) make_routers(node);
        node.vrrp.frozen_until = {};  // it takes the handoff only from a warden that answers
        node.sent = {{}, UINT64_MAX};
        node.request = grant_request_of(node);
        node.arbiter.emplace(clock(node), settings_of(node));
        step(node, {});
        after(up_to(3s), [this, &node, life = node.main.life] {
            if (node.main.life == life) in_vrrp(node, [&node] { node.is_warden = false; });
        });
    }
    [[nodiscard]] witness::Settings settings_of(const Node& node) const {
        witness::Settings out{.own = node.id,
                              .ttl = node.ttl,
                              .others = node.known,
                              .unheard = node.known,
                              .is_clone = node.is_clone,
                              .request = node.request};
        for (const auto& other : nodes_)
            if (other.arbiter && are_linked(other, node) && !cuts_[other.number][node.number])
                out.unheard.erase(other.id);
        return out;
    }
    static bool are_linked(const Node& one, const Node& other) { return !one.is_clone && !other.is_clone; }
    void in_main(Node& node, std::uint64_t life, std::function<void(witness::Effects&)> input) {
        if (!node.arbiter) return;
        post(node.main, life, [this, &node, input = std::move(input)] {
            witness::Effects effects;
            input(effects);
            step(node, std::move(effects));
        });
    }
    void step(Node& node, witness::Effects effects) {
        node.arbiter->configure(clock(node), settings_of(node));
        node.arbiter->update(clock(node), effects);
        if (node.sent != node.arbiter->grants()) {
            node.sent = node.arbiter->grants();
            in_vrrp(node, [this, &node, grants = node.sent] {
                node.grants = grants;
                obey(node);
            });
        }
        for (const auto& ballot : effects.ballots)
            send(node, ballot);
        if (effects.request) ask(node, *effects.request);
        set_timer(node.main, node.arbiter->deadline() - clock(node), [this, &node] { step(node, {}); });
    }
    // The cluster link drops the messages of a session once it knows the next one.
    void send(Node& from, const heartbeat::Ballot& ballot) {
        for (auto& to : nodes_) {
            const bool is_receiver = &to != &from && (ballot.director == 0 || ballot.director == to.id);
            if (!is_receiver || !are_linked(from, to)) continue;

            const auto receive = [this, &from, &to, session = from.main.life,
                                  arrived = heartbeat::Ballot{from.id, ballot.vote}](witness::Effects& out) {
                if (session < sessions_[from.number][to.number]) return;
                sessions_[from.number][to.number] = session;
                to.known.insert(arrived.director);
                to.arbiter->on_ballot(clock(to), arrived, out);
            };
            for (int network = 0; network < (is_rough_ ? 2 : 1); ++network)
                transmit(from.number, to.number,
                         [this, &to, life = to.main.life, receive] { in_main(to, life, receive); });
        }
    }
    void ask(Node& node, const witness::Request& request) {
        const auto answer = [this, &node, life = node.main.life,
                             is_open = std::make_shared<bool>(true)](witness::Answer given) {
            if (!std::exchange(*is_open, false)) return;
            in_main(node, life, [this, &node, given = std::move(given)](witness::Effects&) {
                node.arbiter->on_answer(clock(node), given);
            });
        };
        node.key = request.own;
        after(witness::kTimeout, [answer, serial = request.serial] { answer({serial, std::unexpected("timeout")}); });
        for (int member = 0; member < (is_rough_ ? 2 : 1); ++member)
            transmit(node.number, kEtcd, [this, &node, request, answer] {
                transmit(kEtcd, node.number, [answer, given = etcd_.transact(request)] { answer(given); });
            });
    }

    // ---- VRRP and the kernel ----
    void make_routers(Node& node) {
        node.kernel.clear();
        node.grants = {};
        node.is_warden = false;
        for (std::size_t router = 0; router < kRouters; ++router) {
            vrrp::Config config;
            config.priority = *Priority::make(random_.between(100, 102));
            config.interval = interval_;
            config.garp_repeat.count = 0;
            node.machines.emplace_back(config);
            steer(node, router, vrrp::Grant{{}});
            steer(node, router, vrrp::Start{source_of(node)});
        }
    }
    static IpAddress source_of(const Node& node) {
        return IpAddress::from_v4(100 + static_cast<std::uint32_t>(node.number));
    }
    [[nodiscard]] static model::GrantRequest grant_request_of(const Node& node) {
        std::array<vrrp::GrantRequester, kRouters> requesters;
        for (std::size_t router = 0; router < kRouters; ++router)
            requesters[router] = {node.addresses[router], "", node.machines[router].state() == vrrp::State::master,
                                  node.machines[router].ready() && !node.is_warden,
                                  vrrp::ends_of(&node.grants, node.addresses[router]).first};
        auto out = vrrp::grant_request_of(requesters);
        if (!node.is_warden) out.withdrawals = node.grants.withdrawals;
        return out;
    }
    void in_vrrp(Node& node, Action input) {
        if (node.machines.empty()) return;
        post(node.vrrp, node.vrrp.life, [this, &node, input = std::move(input)] {
            input();
            finish_vrrp(node);
        });
    }
    void finish_vrrp(Node& node) {
        auto due = boot_time(clock(node) + 1h);
        for (std::size_t router = 0; router < kRouters; ++router) {
            vrrp::Effects effects;
            node.machines[router].advance(boot_time(clock(node)), effects);
            perform(node, router, effects);
            due = std::min(due, node.machines[router].deadline().value_or(due));
        }
        write_kernel(node);
        set_timer(node.vrrp, due - boot_time(clock(node)), [this, &node] { finish_vrrp(node); });
        auto demand = grant_request_of(node);
        demand.granted.clear();
        if (std::exchange(node.reported, demand) == demand) return;
        in_main(node, node.main.life, [&node](witness::Effects&) { node.request = grant_request_of(node); });
    }
    void obey(Node& node) {
        for (std::size_t router = 0; router < kRouters; ++router)
            if (const auto end =
                    vrrp::ends_of(&node.grants, node.addresses[router]).for_machine(node.machines[router].state()))
                steer(node, router, vrrp::Grant{boot_time(*end)});
    }
    void steer(Node& node, std::size_t router, const vrrp::Input& input) {
        vrrp::Effects effects;
        node.machines[router].handle(boot_time(clock(node)), input, effects);
        perform(node, router, effects);
    }
    void perform(Node& node, std::size_t router, const vrrp::Effects& effects) {
        for (const auto& effect : effects) {
            if (const auto* change = std::get_if<vrrp::StateChanged>(&effect)) {
                ++changes_;
                say(node, fmt::format("router {} is {}: {}", router, to_string(change->to), to_string(change->reason)));
            }
            const auto* advert = std::get_if<vrrp::SendAdvert>(&effect);
            if (advert == nullptr || drops_adverts_) continue;
            vrrp::Received received{{}, source_of(node)};
            received.advert.priority = advert->priority;
            received.advert.interval = interval_;
            for (auto& to : nodes_) {
                if (&to == &node) continue;
                const Action receive = [this, &to, router, received] { steer(to, router, received); };
                transmit(node.number, to.number, [this, &to, receive] { in_vrrp(to, receive); });
            }
        }
    }
    void write_kernel(Node& node) {
        node.kernel.clear();
        for (std::size_t router = 0; router < kRouters; ++router) {
            const bool is_master = node.machines[router].state() == vrrp::State::master;
            if (is_master && node.machines[router].grant_end() <= boot_time(clock(node)))
                failure_ = "a master has no grant";
            for (const auto& address : node.addresses[router]) {
                const auto left = node.grants.end_of(address) - clock(node);
                if (is_master && left <= Duration{}) ++changes_;
                if (!is_master || left <= Duration{}) continue;

                node.kernel[address] = now_ + std::chrono::ceil<std::chrono::seconds>(left) + 1080ms;
                if (count_holders(address) > 1) failure_ = "two directors hold " + to_string(address);
            }
        }
    }
    [[nodiscard]] std::ptrdiff_t count_holders(const IpAddress& address) const {
        return std::ranges::count_if(
            nodes_, [&](const Node& node) { return node.kernel.contains(address) && now_ < node.kernel.at(address); });
    }

    // ---- the history ----
    void introduce() {
        for (auto& node : nodes_) {
            node.known.clear();
            for (const auto& other : nodes_)
                if (&other != &node) node.known.insert(other.id);
        }
    }
    void end_lvsd(Node& node, bool has_warden) {
        node.arbiter.reset();
        end_thread(node.main);
        end_thread(node.vrrp);
        after(up_to(random_.chance(60) ? 500ms : 8s), [this, &node] { start(node); });
        if (!has_warden || node.machines.empty()) return node.machines.clear();
        node.is_warden = true;
        node.grants = {grant_request_of(node).granted};
        obey(node);
        finish_vrrp(node);
    }
    void stop(Node& node) {
        if (!node.arbiter) return;
        for (std::size_t router = 0; router < kRouters; ++router)
            steer(node, router, vrrp::Stop{});
        node.kernel.clear();
        send(node, {0, {heartbeat::Vote::Kind::release}});
        transmit(node.number, kEtcd, [this, key = node.key] { etcd_.leave(key); });
        end_lvsd(node, false);
    }
    // Only the first director forgets members. Two that both do not know the third would be a cluster of their own.
    void reboot(Node& node) {
        end_lvsd(node, false);
        node.kernel.clear();
        node.clock_offset = up_to(20s) - 10s;
        if (node.number != 0 || node.known.empty() || random_.chance(30)) return;
        say(node, "returns from a snapshot, or is installed anew");
        node.known.erase(node.known.begin());
        if (random_.chance(30)) node.id = ++last_id_;
    }
    void return_as_clone(Node& node) {
        end_lvsd(node, false);
        node.kernel.clear();
        node.is_clone = true;
    }
    void move_address(Node& node, std::size_t router) {
        node.addresses = {{{kAddresses[0]}, {kAddresses[1]}}};
        if (router < kRouters) node.addresses[router].push_back(kAddresses[2]);
        obey(node);
    }
    void cut(std::size_t one, std::size_t other, bool is_cut) { cuts_[one][other] = cuts_[other][one] = is_cut; }
    void cut_all(std::size_t one, std::size_t ends, bool is_cut = true) {
        for (std::size_t other = 0; other < ends; ++other)
            cut(one, other, is_cut);
    }
    void disturb(Node& node) {
        const auto router = index(kRouters), other = index(kEtcd + 1);
        const auto thaw = now_ + up_to(8s);
        const std::vector<std::pair<std::string_view, Action>> faults{
            {"one-way cut", [&] { (router == 0 ? cuts_[node.number][other] : cuts_[other][node.number]) = true; }},
            {"cut", [&] { cut(node.number, other, true); }},
            {"cut from the directors", [&] { cut_all(node.number, kEtcd); }},
            {"cut from all", [&] { cut_all(node.number, kEtcd + 1); }},
            {"etcd fails", [&] { cut_all(kEtcd, kEtcd); }},
            {"etcd is full or has room", [&] { etcd_.is_full = !etcd_.is_full && random_.chance(50); }},
            {"repair", [&] { cut_all(node.number, kEtcd + 1, false); }},
            {"repair of all", [&] { cuts_ = {}; }},
            {"adverts are lost or arrive", [&] { drops_adverts_ = !drops_adverts_; }},
            {"the network gets rough or calm", [&] { is_rough_ = !is_rough_; }},
            {"the main thread freezes", [&] { node.main.frozen_until = thaw; }},
            {"VRRP freezes", [&] { node.vrrp.frozen_until = thaw; }},
            {"lvsd freezes", [&] { node.main.frozen_until = node.vrrp.frozen_until = thaw; }},
            {"restart", [&] { end_lvsd(node, true); }},
            {"all processes are killed", [&] { end_lvsd(node, false); }},
            {"stop", [&] { stop(node); }},
            {"reboot", [&] { reboot(node); }},
            {"returns as a clone, or joins",
             [&] { router == 0 ? return_as_clone(node) : void(node.is_clone = false); }},
            {"failover", [&] { in_vrrp(node, [this, &node, router] { steer(node, router, vrrp::Failover{}); }); }},
            {"takes over", [&] { in_vrrp(node, [this, &node, router] { steer(node, router, vrrp::TakeOver{}); }); }},
            {"a reload moves an address", [&] { in_vrrp(node, [this, &node, other] { move_address(node, other); }); }},
            {"a reload changes the ttl", [&] { node.ttl = node.ttl == 4s ? 7s : 4s; }}};
        const auto& [name, act] = faults[index(faults.size())];
        say(node, fmt::format("* {} ({}, {})", name, router, other));
        act();
    }

    void check_held(std::string_view when) {
        for (const auto& address : kAddresses)
            if (failure_.empty() && count_holders(address) == 0)
                failure_ = fmt::format("nobody holds {} {}", to_string(address), when);
    }

    // A cluster that has moved to another hypervisor serves before anybody has joined it again.
    void check_clones() {
        say(nodes_[0], "* all return as clones");
        for (auto& node : nodes_)
            return_as_clone(node);
        wait(30s);
        check_held("among clones");
    }

    void restart_quickly(Node& node) {
        end_lvsd(node, true);
        wait(up_to(500ms));
        start(node);
    }

    // After the repair every address has a holder. Then none moves for the loss of etcd, a cut between the directors, or
    // a quick restart.
    void check_recovery() {
        say(nodes_[0], "* everything is repaired");
        cuts_ = {};
        is_rough_ = drops_adverts_ = etcd_.is_full = false;
        for (auto& node : nodes_) {
            start(node);
            in_vrrp(node, [this, &node] { move_address(node, 0); });
        }
        wait(8s);
        if (random_.chance(5)) check_clones();
        for (auto& node : nodes_)
            node.is_clone = false;
        introduce();
        wait(20s);

        const auto revision = etcd_.revision();
        wait(2s);
        if (failure_.empty() && etcd_.revision() != revision) failure_ = "a healthy cluster writes to etcd";

        const auto changes = changes_;
        say(nodes_[0], "* one more fault");
        const auto fault = index(3);
        if (fault == 0) cut_all(kEtcd, kEtcd);
        if (fault == 1) cut_all(0, kEtcd);
        if (fault == 2) restart_quickly(nodes_[0]);
        wait(10s);
        if (failure_.empty() && changes != changes_) failure_ = "one fault has moved an address";
        check_held("after one fault");
    }

    Random random_;
    bool with_transcript_;
    const Duration interval_ = random_.chance(50) ? 1s : 300ms;
    bool is_rough_ = random_.chance(30), drops_adverts_ = random_.chance(30);
    Time now_ = Time(1h);
    std::multimap<Time, Action> queue_;
    std::vector<Node> nodes_;
    Etcd etcd_;
    std::array<std::array<bool, kEtcd + 1>, kEtcd + 1> cuts_{};  // by sender and receiver
    std::array<std::array<std::uint64_t, kEtcd>, kEtcd> sessions_{};
    std::uint64_t last_id_ = 0, steps_ = 0, changes_ = 0;
    std::string failure_;
    std::vector<std::string> transcript_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::WitnessSimulation>(argc, argv);
}
