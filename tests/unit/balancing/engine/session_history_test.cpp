// SPDX-License-Identifier: GPL-2.0-or-later
//
// Random histories of a persistent service. As in IPVS, a session keeps its server as long as that is in the table.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

using namespace std::chrono_literals;

class SessionHistory {
public:
    explicit SessionHistory(unsigned seed) : random_(seed) {
        protocol_ = pick(2) == 0 ? model::Protocol::tcp : model::Protocol::udp;
        on_failure_ = pick(2) == 0 ? model::OnFailure::remove : model::OnFailure::weight0;
        for (std::size_t i = 0; i < hosts_.size(); ++i)
            hosts_.at(i).address = *parse_endpoint("10.0.0." + std::to_string(i + 1) + ":80");
        reload();
        report_health();
    }

    void step() {
        act(hosts_.at(pick(hosts_.size())));
        now_ += 1s;
        engine_.advance(now_, changes_);
        report_health();
        report_counts();
        for (auto& host : hosts_)
            check(host);
    }

    // When all sessions have ended, only the configured servers have checks.
    void finish() {
        for (auto& host : hosts_)
            host.sessions = 0;
        report_counts();
        EXPECT_EQ(engine_.checks().size(),
                  static_cast<std::size_t>(std::ranges::count(hosts_, true, &Host::is_configured)));
    }

private:
    static constexpr Duration kDrainTimeout = 20s;

    struct Host {
        Endpoint address;
        bool is_configured = true;
        bool works = true;
        std::optional<Time> drain_deadline;
        std::optional<Time> removal_deadline;
        std::uint32_t sessions = 0;
    };

    std::size_t pick(std::size_t count) { return random_() % count; }

    void act(Host& host) {
        const ServerId id{"web", host.address};
        const auto* entry = entry_of(host);
        switch (pick(8)) {
            case 0:
                host.works = !host.works;
                break;
            case 1:
                if (!host.is_configured) break;
                host.drain_deadline = now_ + kDrainTimeout;
                engine_.set_admin(now_, id, AdminOverride{.reason = {}, .expires = {}, .deadline = host.drain_deadline},
                                  changes_);
                break;
            case 2:
                if (!host.is_configured) break;
                host.drain_deadline.reset();
                engine_.set_admin(now_, id, std::nullopt, changes_);
                break;
            case 3:
                host.is_configured = !host.is_configured;
                host.removal_deadline = host.is_configured ? std::nullopt : std::optional(now_ + kDrainTimeout);
                reload();
                break;
            case 4:
                host.sessions = 0;
                break;
            default:
                if (entry != nullptr && entry->settings.weight != 0) ++host.sessions;
        }
    }

    void reload() {
        auto web = service("web", kVip, {});
        set_protocol(web, protocol_);
        web.on_failure = on_failure_;
        web.persistence = 1h;
        web.drain_timeout = kDrainTimeout;
        for (const auto& host : hosts_)
            if (host.is_configured) web.servers.push_back(server(to_string(host.address)));

        const auto config = config_of({web});
        (void)engine_.preview(now_, config);
        engine_.configure(now_, config, changes_);
    }

    void report_health() {
        for (const auto& check : engine_.checks()) {
            const bool works = std::ranges::find(hosts_, check.target, &Host::address)->works;
            const auto condition = works ? model::ServerCondition::fine : model::ServerCondition::gone;
            engine_.on_verdict(now_, check.id, {.up = works, .reason = "", .finding = {.condition = condition}},
                               changes_);
            engine_.on_run(now_, check.id, {.began = now_, .passed = works}, changes_);
        }
    }

    // The sessions have no connections, so only their own count can hold a drain.
    void report_counts() {
        auto table = engine_.desired();
        for (auto& [key, entry] : table)
            for (auto& [server, dest] : entry.dests)
                dest.persistent_connections = std::ranges::find(hosts_, server.address, &Host::address)->sessions;
        engine_.on_kernel(now_, table, changes_);
    }

    [[nodiscard]] const ipvs::Dest* entry_of(const Host& host) const {
        const auto& dests = engine_.desired().begin()->second.dests;
        const auto found = dests.find({host.address});
        return found != dests.end() ? &found->second : nullptr;
    }

    void check(Host& host) {
        const auto* entry = entry_of(host);
        const bool is_out = host.drain_deadline || host.removal_deadline;
        if (is_out && entry != nullptr) {
            EXPECT_EQ(entry->settings.weight, 0) << "a drain lets new sessions in";
        }
        if (host.sessions == 0) return;

        const auto deadline =
            std::min(host.drain_deadline.value_or(Time::max()), host.removal_deadline.value_or(Time::max()));
        if (entry == nullptr) {
            EXPECT_TRUE(!host.works || now_ >= deadline) << "sessions end although their server lives";
            host.sessions = 0;
        } else {
            EXPECT_TRUE(host.works || entry->settings.weight != 0) << "sessions stay with a server that has failed";
        }
    }

    std::mt19937 random_;
    model::Protocol protocol_{};
    model::OnFailure on_failure_{};
    std::array<Host, 3> hosts_{};
    Engine engine_;
    Changes changes_;
    Time now_{};
};

TEST(SessionHistory, ASessionEndsOnlyWithItsServerOrAtTheTimeoutOfADrain) {
    for (unsigned seed = 1; seed <= 200 && !HasFailure(); ++seed) {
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
