// SPDX-License-Identifier: GPL-2.0-or-later
//
// members_sim: random histories of active directors, routers and servers; program.hpp has its options.
//
// Each director decides with lvsd's own Announcements, GracefulWithdrawal and BulkSync. Everything around them is a model: routers
// that hear of routes late and spread flows by ordinary or resilient groups, a kernel with consistent hashing and
// synchronised connections, the warden, checks that take their time. Directors start, leave, join, stop, crash and lose
// power; servers fail, come back, and are given weight 0 or added. Every connection sends a packet in every step.
//
//   1. A packet never reaches a director that has stopped as planned, or has not started yet.
//   2. A packet that reaches a working kernel goes to the server of its connection.
//   3. When nothing has happened for a while, and a server is well and a director has joined, every router sends
//      every new connection to a server that is well. Without such a server or director, no router has a route.
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/hash.hpp"
#include "lvsd/cluster/heartbeat/bulk_sync.hpp"
#include "lvsd/failover/announce/graceful_withdrawal.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;
using announce::Preference;
using heartbeat::BulkSync;
using heartbeat::Membership;

constexpr std::size_t kDirectors = 4, kServers = 4, kRouters = 2, kFlows = 12;
constexpr int kEvents = 12;
constexpr Duration kStep = 250ms, kLease = 3s, kHoldDown = 1s, kPatience = 5s;
constexpr Duration kCalm = 12s;  // longer than the lease, a start, a withdrawal and the routers' delay together
const IpAddress kAddress = IpAddress::from_v4(0xc000020a);

struct Lvsd {
    explicit Lvsd(std::uint64_t number) : bulk_sync(number) {}
    BulkSync bulk_sync;
    announce::Announcements announcements;
    announce::GracefulWithdrawal withdrawal;
    bool has_results = false, stops = false, has_caught_up = false;
};

struct Director {
    std::optional<Lvsd> lvsd;
    bool has_kernel = false;        // IPVS is filled
    bool was_cut = false;           // it lost power, so packets to it are lost until the routers notice
    bool has_left = false;          // the operator's order
    std::optional<Time> lease_end;  // lvsd has crashed
    Preference route = Preference::withdrawn;
    std::array<bool, kServers> usable{};           // as the kernel has it
    std::map<std::uint64_t, std::size_t> entries;  // the server by flow
    std::uint64_t bytes = 0;
};

struct Router {
    bool is_resilient = false;
    std::array<std::deque<Preference>, kDirectors> heard;  // the front is in force; the others are under way
};

struct Flow {
    std::uint64_t id = 0;
    std::optional<std::size_t> server;  // absent: not connected
};

class MembersSimulation {
public:
    MembersSimulation(std::uint64_t seed, bool with_transcript) : random_(seed), is_reported_(with_transcript) {
        for (auto& router : routers_) {
            router.is_resilient = random_.chance(50);
            for (auto& way : router.heard)
                way.assign(pick(4) + 1, Preference::withdrawn);
        }
        well_.fill(true);
        has_weight_.fill(true);
    }

    std::string run() {
        for (std::size_t i = 0; i < 3; ++i)
            start(i);
        for (int i = 0; i < kEvents && failure_.empty(); ++i) {
            const bool is_calm = i + 1 == kEvents || random_.chance(25);
            random_.chance(65) ? change_director(pick(kDirectors)) : change_server(pick(kServers));
            for (const auto end = now_ + (is_calm ? kCalm : kStep * random_.between(1, 12)); now_ < end; now_ += kStep)
                step();
            if (is_calm) check_calm();
        }
        return failure_;
    }

    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    std::size_t pick(std::size_t count) { return random_.next() % count; }
    void note(std::string_view what, std::size_t which) {
        if (is_reported_) transcript_.push_back(fmt::format("{} {} {}", now_.time_since_epoch() / 1ms, what, which));
    }
    void fail(std::string_view what, std::size_t which) {
        if (!failure_.empty()) return;
        note(what, which);
        failure_ = what;
    }

    // ---- what happens

    void start(std::size_t i) {
        note("start director", i);
        auto& director = directors_.at(i);
        director.lvsd.emplace(++starts_ * 1000);  // each request of a start takes one number
        director.lease_end.reset();
        if (director.has_left) director.lvsd->withdrawal.leave_at_once();
    }

    void leave(Director& director) const {
        auto& withdrawal = director.lvsd->withdrawal;
        director.route == Preference::withdrawn ? withdrawal.leave_at_once() : withdrawal.leave(now_, kPatience);
    }

    void change_director(std::size_t i) {
        auto& director = directors_.at(i);
        if (!director.lvsd) return start(i);
        const auto what = pick(5);
        note(std::array{"leave or join", "leave or join", "stop", "crash", "power cut"}.at(what), i);
        if (what <= 1 && !director.lvsd->stops) {
            director.has_left = !director.has_left;
            director.has_left ? leave(director) : director.lvsd->withdrawal.join();
        } else if (what == 2 && director.lvsd->bulk_sync.has_ended()) {
            director.lvsd->stops = true;
            leave(director);
        } else if (what == 3) {
            director.lvsd.reset();
            director.lease_end = now_ + kLease;
        } else if (what == 4) {
            director = {.lvsd = {}, .was_cut = true, .has_left = director.has_left, .lease_end = {}, .entries = {}};
        }
    }

    void change_server(std::size_t i) {
        const bool is_health = random_.chance(50);
        auto& value = is_health ? well_.at(i) : has_weight_.at(i);
        value = !value;
        note(is_health ? (value ? "server is back" : "server fails") : (value ? "add server" : "drain server"), i);
        for (auto& flow : flows_)
            if (!well_.at(i) && flow.server == i) flow.server.reset();
    }

    // ---- the directors

    [[nodiscard]] static heartbeat::Member member_of(const Lvsd& lvsd) {
        heartbeat::Member out;
        out.last_report.conn_sync = lvsd.bulk_sync.sync_state();
        out.last_report.announcing.membership =
            lvsd.bulk_sync.has_ended() ? lvsd.withdrawal.membership() : Membership::starting;
        return out;
    }

    void share(Director& director) {
        auto& lvsd = *director.lvsd;
        std::vector<heartbeat::Member> others;
        for (const auto& other : directors_)
            if (other.lvsd && &other != &director) others.push_back(member_of(*other.lvsd));
        (void)lvsd.bulk_sync.begin(now_);
        const auto job = lvsd.bulk_sync.update(now_, true, member_of(lvsd).last_report.has_connections(), others);
        if (job == BulkSync::Job::send)
            for (const auto& [flow, server] : director.entries)
                add_entry(flow, server);
        if (job != BulkSync::Job::none) lvsd.bulk_sync.on_done(static_cast<std::uint32_t>(director.entries.size()));
        if (!lvsd.bulk_sync.has_ended() || std::exchange(lvsd.has_caught_up, true)) return;
        // Nobody could tell it the connections, for the other lvsds are gone: it may break them.
        if (!(lvsd.bulk_sync.outcome() && lvsd.bulk_sync.outcome()->there))
            for (auto& flow : flows_)
                if (!director.entries.contains(flow.id)) flow.server.reset();
    }

    void add_entry(std::uint64_t flow, std::size_t server) {
        for (auto& director : directors_)
            if (director.has_kernel) director.entries[flow] = server;
    }

    void run_lvsd(Director& director) {
        auto& lvsd = *director.lvsd;
        if (random_.chance(60)) {  // the checks have results
            for (std::size_t i = 0; i < kServers; ++i)
                director.usable.at(i) = well_.at(i) && has_weight_.at(i);
            lvsd.has_results = director.has_kernel = true;
        }
        if (!lvsd.has_results) return;
        share(director);
        if (!lvsd.bulk_sync.has_ended()) return;
        if (lvsd.withdrawal.deadline().value_or(Time::max()) <= now_) lvsd.withdrawal.on_traffic(now_, director.bytes);
        const auto level = std::ranges::count(director.usable, true) != 0 ? Preference::full : Preference::withdrawn;
        (void)lvsd.announcements.update(now_, kHoldDown, {{"web", {kAddress}, true, level}}, Preference::full,
                                        lvsd.withdrawal.cap());
        director.route = lvsd.announcements.levels().at(kAddress);
        if (lvsd.announcements.deadline().value_or(Time::max()) <= now_) fail("the deadline is over", 0);
        if (!lvsd.stops || lvsd.withdrawal.membership() != Membership::left) return;
        // After a stop without a wait, or with a wait in vain, the routers still have the route for a moment.
        const bool is_clean = lvsd.withdrawal.reason() == "the traffic has left";
        director = {.lvsd = {}, .was_cut = !is_clean, .has_left = director.has_left, .lease_end = {}, .entries = {}};
    }

    // ---- the packets

    // Rendezvous hashing: little changes when the set changes, as with Maglev and with resilient groups.
    template <std::size_t N>
    [[nodiscard]] static std::optional<std::size_t> hashed(std::uint64_t key, const std::array<bool, N>& set) {
        std::optional<std::size_t> out;
        for (std::size_t i = 0; i < N; ++i)
            if (set.at(i) && (!out || mixed(key + i) > mixed(key + *out))) out = i;
        return out;
    }

    [[nodiscard]] static Preference best_of(const Router& router) {
        auto best = Preference::withdrawn;
        for (const auto& way : router.heard)
            best = std::max(best, way.front());
        return best;
    }

    [[nodiscard]] static std::optional<std::size_t> next_hop(const Router& router, std::uint64_t flow) {
        const auto best = std::max(best_of(router), Preference::low_preference);
        std::array<bool, kDirectors> hops{};
        for (std::size_t i = 0; i < kDirectors; ++i)
            hops.at(i) = router.heard.at(i).front() == best;
        const auto count = static_cast<std::uint64_t>(std::ranges::count(hops, true));
        return hashed(mixed(flow + (router.is_resilient ? 1 : count + 1)), hops);
    }

    void send(Flow& flow, const Router& router) {
        if (!flow.server || random_.chance(2)) reconnect(flow);
        const auto hop = next_hop(router, flow.id);
        if (!hop) return;
        auto& director = directors_.at(*hop);
        if (!director.has_kernel || (director.was_cut && director.route == Preference::withdrawn)) {
            // A route that is only a last resort may be on its way out.
            if (!director.was_cut && router.heard.at(*hop).front() == Preference::full)
                fail("a packet reaches a director without IPVS", *hop);
            return;
        }
        ++director.bytes;
        const auto known = director.entries.find(flow.id);
        const auto server = known != director.entries.end() ? known->second : hashed(flow.id, director.usable);
        if (flow.server && server != flow.server) fail("a connection breaks at director", *hop);
        if (flow.server || !server || !well_.at(*server)) return;
        flow.server = server;
        add_entry(flow.id, *server);
    }

    void reconnect(Flow& flow) {
        for (auto& director : directors_)
            director.entries.erase(flow.id);
        flow = {random_.next(), {}};
    }

    void step() {
        ++steps_;
        for (std::size_t i = 0; i < kDirectors; ++i) {
            auto& director = directors_.at(i);
            if (director.lvsd) run_lvsd(director);
            if (director.lease_end && now_ >= *director.lease_end) director.route = Preference::withdrawn;
            bool is_forgotten = true;
            for (auto& router : routers_) {
                auto& way = router.heard.at(i);
                way.push_back(director.route);
                way.pop_front();
                is_forgotten = is_forgotten && std::ranges::max(way) == Preference::withdrawn;
            }
            if (is_forgotten) director.was_cut = false;
        }
        for (std::size_t i = 0; i < kFlows; ++i)
            send(flows_.at(i), routers_.at(i % kRouters));
    }

    void check_calm() {
        bool has_server = false;
        for (std::size_t i = 0; i < kServers; ++i)
            has_server = has_server || (well_.at(i) && has_weight_.at(i));
        const auto has_joined = [](const Director& director) { return director.lvsd && !director.has_left; };
        const bool can_serve = has_server && std::ranges::any_of(directors_, has_joined);
        for (const auto& router : routers_)
            if (best_of(router) != (can_serve ? Preference::full : Preference::withdrawn))
                fail("a router has the wrong route", static_cast<std::size_t>(&router - routers_.data()));
        for (std::size_t i = 0; can_serve && i < kFlows; ++i)
            if (!flows_.at(i).server) fail("there is no server for connection", i);
    }

    Random random_;
    bool is_reported_;
    Time now_ = Time(1h);
    std::array<Director, kDirectors> directors_;
    std::array<Router, kRouters> routers_;
    std::array<bool, kServers> well_{}, has_weight_{};
    std::array<Flow, kFlows> flows_;
    std::uint64_t starts_ = 0, steps_ = 0;
    std::string failure_;
    std::vector<std::string> transcript_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::MembersSimulation>(argc, argv);
}
