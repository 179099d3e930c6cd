// SPDX-License-Identifier: GPL-2.0-or-later
//
// Random histories of a persistent service on two directors. As in IPVS, a session keeps its server as long as that is in
// the table. The backup gets the sessions of a server when the master makes one, and when it fetches all.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kHosts = 3;

struct Director {
    Engine engine;
    std::array<bool, kHosts> has_lost{};           // it cannot reach the host
    std::array<std::uint32_t, kHosts> sessions{};  // in its kernel
    std::optional<std::uint64_t> fetched{};        // Engine::reentries() at its last fetch
};

class SessionHistory {
public:
    explicit SessionHistory(unsigned seed) : random_(seed) {
        protocol_ = pick(2) == 0 ? model::Protocol::tcp : model::Protocol::udp;
        on_failure_ = pick(2) == 0 ? model::OnFailure::remove : model::OnFailure::weight0;
        for (std::size_t i = 0; i < kHosts; ++i)
            hosts_.at(i).address = *parse_endpoint("10.0.0." + std::to_string(i + 1) + ":80");
        reload();
        for (auto* director : {&master_, &backup_})
            report_health(*director);
    }

    void step() {
        act(pick(kHosts));
        now_ += 1s;

        master_.engine.follow_drains(now_, {}, changes_);
        update(master_);
        backup_.engine.follow_drains(now_, master_.engine.drains(), changes_);
        update(backup_);

        for (std::size_t host = 0; host < kHosts; ++host)
            check(host);
    }

    // When all sessions have ended, only the configured servers have checks.
    void finish() {
        for (auto* director : {&master_, &backup_}) {
            director->sessions = {};
            director->engine.follow_drains(now_, {}, changes_);
            report_counts(*director);
            EXPECT_EQ(std::ssize(director->engine.checks()), std::ranges::count(hosts_, true, &Host::is_configured));
        }
    }

private:
    static constexpr Duration kDrainTimeout = 20s;

    struct Host {
        Endpoint address;
        bool is_configured = true;
        bool works = true;
        std::optional<Time> drain_deadline;
        std::optional<Time> removal_deadline;
    };

    std::size_t pick(std::size_t count) { return random_() % count; }

    void act(std::size_t index) {
        auto& host = hosts_.at(index);
        switch (pick(12)) {
            case 0:
                host.works = !host.works;
                break;
            case 1:
                set_drain(host, now_ + kDrainTimeout);
                break;
            case 2:
                set_drain(host, std::nullopt);
                break;
            case 3:
                toggle_configured(host);
                break;
            case 4:
                master_.sessions.at(index) = 0;
                backup_.sessions.at(index) = 0;
                break;
            case 5:
                backup_.has_lost.at(index) = !backup_.has_lost.at(index);
                break;
            case 6:
                reboot_backup();
                break;
            case 7:
                if (!std::ranges::contains(backup_.has_lost, true)) std::swap(master_, backup_);
                break;
            default:
                if (const auto* entry = entry_of(master_, index); entry != nullptr && entry->settings.weight != 0)
                    backup_.sessions.at(index) = ++master_.sessions.at(index);
        }
    }

    void set_drain(Host& host, std::optional<Time> deadline) {
        if (!host.is_configured) return;
        host.drain_deadline = deadline;
        for (auto* director : {&master_, &backup_})
            give_order(*director, host);
    }

    void give_order(Director& director, const Host& host) {
        std::optional<AdminOverride> order;
        if (host.drain_deadline) order = AdminOverride{.reason = {}, .expires = {}, .deadline = host.drain_deadline};
        director.engine.set_admin(now_, {"web", host.address}, order, changes_);
    }

    // One server stays, so that a removed one can borrow its checks.
    void toggle_configured(Host& host) {
        if (host.is_configured && std::ranges::count(hosts_, true, &Host::is_configured) == 1) return;
        host.is_configured = !host.is_configured;
        host.removal_deadline = host.is_configured ? std::nullopt : std::optional(now_ + kDrainTimeout);
        reload();
    }

    void reboot_backup() {
        backup_ = {};
        backup_.engine.configure(now_, config(), changes_);
        for (const auto& host : hosts_)
            give_order(backup_, host);
    }

    [[nodiscard]] model::Config config() const {
        auto web = service("web", kVip, {});
        set_protocol(web, protocol_);
        web.on_failure = on_failure_;
        web.persistence = 1h;
        web.drain_timeout = kDrainTimeout;
        for (const auto& host : hosts_)
            if (host.is_configured) web.servers.push_back(server(to_string(host.address)));
        return config_of({web});
    }

    void reload() {
        for (auto* director : {&master_, &backup_}) {
            (void)director->engine.preview(now_, config());
            director->engine.configure(now_, config(), changes_);
        }
    }

    void update(Director& director) {
        director.engine.advance(now_, changes_);
        report_health(director);

        const bool fetches = &director == &backup_ && director.fetched != director.engine.reentries();
        director.fetched = director.engine.reentries();
        if (fetches) director.sessions = master_.sessions;
        if (&director == &backup_)
            for (std::size_t host = 0; host < kHosts; ++host)
                if (entry_of(director, host) == nullptr) director.sessions.at(host) = 0;
        report_counts(director);
    }

    [[nodiscard]] std::size_t index_of(const Endpoint& address) const {
        return static_cast<std::size_t>(std::ranges::find(hosts_, address, &Host::address) - hosts_.begin());
    }

    void report_health(Director& director) {
        for (const auto& check : director.engine.checks()) {
            const auto host = index_of(check.target);
            const bool passes = hosts_.at(host).works && !director.has_lost.at(host);
            const auto condition = passes ? model::ServerCondition::fine : model::ServerCondition::gone;
            director.engine.on_verdict(now_, check.id,
                                       {.up = passes, .reason = "", .finding = {.condition = condition}}, changes_);
            director.engine.on_run(now_, check.id, {.began = now_, .passed = passes}, changes_);
        }
    }

    // The sessions have no connections, so only their own count can hold a drain.
    void report_counts(Director& director) {
        auto table = director.engine.desired();
        for (auto& [key, entry] : table)
            for (auto& [server, dest] : entry.dests)
                dest.persistent_connections = director.sessions.at(index_of(server.address));
        director.engine.on_kernel(now_, table, changes_);
    }

    [[nodiscard]] const ipvs::Dest* entry_of(const Director& director, std::size_t host) const {
        const auto& dests = director.engine.desired().begin()->second.dests;
        const auto found = dests.find({hosts_.at(host).address});
        return found != dests.end() ? &found->second : nullptr;
    }

    void check(std::size_t index) {
        const auto& host = hosts_.at(index);
        const auto* entry = entry_of(master_, index);
        const bool is_out = host.drain_deadline || host.removal_deadline;
        if (is_out && entry != nullptr) {
            EXPECT_EQ(entry->settings.weight, 0) << "a drain lets new sessions in";
        }
        if (master_.sessions.at(index) == 0) return;

        const auto deadline =
            std::min(host.drain_deadline.value_or(Time::max()), host.removal_deadline.value_or(Time::max()));
        if (entry == nullptr) {
            EXPECT_TRUE(!host.works || now_ >= deadline) << "sessions end although their server lives";
            master_.sessions.at(index) = 0;
            return;
        }

        EXPECT_TRUE(host.works || entry->settings.weight != 0) << "sessions stay with a server that has failed";
        if (host.works && !backup_.has_lost.at(index)) {
            EXPECT_EQ(backup_.sessions.at(index), master_.sessions.at(index)) << "the backup lacks sessions";
        }
    }

    std::mt19937 random_;
    model::Protocol protocol_{};
    model::OnFailure on_failure_{};
    std::array<Host, kHosts> hosts_{};
    Director master_, backup_;
    Changes changes_;
    Time now_{};
};

TEST(SessionHistory, ASessionEndsOnlyWithItsServerOrAtTheTimeoutOfADrain) {
    for (unsigned seed = 1; seed <= 500 && !HasFailure(); ++seed) {
        SessionHistory history(seed);
        for (int step = 0; step < 80 && !HasFailure(); ++step) {
            SCOPED_TRACE(testing::Message() << "seed " << seed << ", step " << step);
            history.step();
        }
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        history.finish();
    }
}

}  // namespace
}  // namespace lvs::engine
