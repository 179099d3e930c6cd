// SPDX-License-Identifier: GPL-2.0-or-later
//
// Random reloads of a set of ports, with restarts, failures and drains. A failure prints its seed. As in IPVS, a
// connection stays in the entry in which it has begun, and ends when its server leaves that entry.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <ranges>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

// The first server can fail, the second can drain, and the third always serves.
class PortHistory {
public:
    explicit PortHistory(unsigned seed) : random_(seed) { reload(); }

    void step() {
        const auto action = pick(8);
        if (action == 0) reload();
        if (action == 1) restart();
        if (action == 2) first_works_ = !first_works_;
        if (action == 3) toggle_drain();
        if (action == 4 && !connections_.empty()) connections_.erase(connections_.begin());
        if (action >= 5) connect();

        pass(service_.drain_timeout / 2);
        check_connections();
    }

    // Without connections, only the entries of the configuration are left.
    void finish() {
        connections_.clear();
        pass(service_.drain_timeout);
        EXPECT_EQ(engine_->desired().size(), service_keys(service_).size());
    }

private:
    static constexpr std::uint16_t kFirstPort = 100, kPorts = 12;

    struct Connection {
        ipvs::ServiceKey entry;
        ipvs::DestKey server;
        std::uint16_t port = 0;
        bool was_always_served = true;  // each configuration since its beginning has had its port
    };

    std::uint16_t pick(std::size_t count) { return static_cast<std::uint16_t>(random_() % count); }

    [[nodiscard]] const model::VirtualPorts* ports_with(std::uint16_t port) const {
        const auto has_it = [&](const auto& each) { return each.contains(model::Protocol::tcp, {vip_, port}); };
        const auto found = std::ranges::find_if(service_.ports, has_it);
        return found != service_.ports.end() ? &*found : nullptr;
    }

    std::vector<model::VirtualPorts> random_ports() {
        std::vector<model::VirtualPorts> ports;
        for (int first = kFirstPort + pick(3); first < kFirstPort + kPorts;) {
            const int last = first + pick(2) * (1 + pick(4));
            ports.push_back({.first = {vip_, static_cast<std::uint16_t>(first)},
                             .last_port = static_cast<std::uint16_t>(last != first ? last : 0)});
            first = last + 1 + pick(2);
        }
        std::ranges::shuffle(ports, random_);
        return ports;
    }

    void choose_ports() {
        service_.ports = random_ports();
        service_.port_set = {.is_in_module = has_our_module_};
        if (!has_our_module_ && service_.has_range())
            service_.port_set.mark = Fwmark::make(service_.first_address()->port);

        service_.servers.clear();
        for (const auto* host : {"10.0.0.1", "10.0.0.2", "10.0.0.3"}) {
            const auto address = fmt::format("{}:{}", host, service_.first_address()->port);
            service_.servers.emplace_back(server(address, 1, {tcp_check(81)})).follows_port = true;
        }

        for (auto& each : connections_)
            each.was_always_served &= ports_with(each.port) != nullptr;
    }

    void reload() {
        choose_ports();
        engine_->configure(now_, config_of({service_}), changes_);
    }

    void restart() {
        const auto table = kernel_table();
        const auto former = std::exchange(engine_, std::make_unique<Engine>());
        if (pick(2) == 0) choose_ports();

        engine_->restore(former->known_services(), former->overrides(),
                         std::ranges::to<ipvs::Owned>(table | std::views::keys));
        engine_->kernel_seen(table);
        engine_->configure(now_, config_of({service_}), changes_);
        engine_->resume(now_, former->timers(), changes_);
    }

    void toggle_drain() {
        second_drains_ = !second_drains_;
        const auto drain = second_drains_ ? std::optional(AdminOverride{}) : std::nullopt;
        engine_->set_admin(now_, {service_.name, service_.servers[1].address}, drain, changes_);
    }

    void connect() {
        const auto port = static_cast<std::uint16_t>(kFirstPort + pick(kPorts));
        const auto* ports = ports_with(port);
        if (ports == nullptr) return;

        ipvs::ServiceKey entry = ipvs::key_of(*ports);
        if (const auto mark = service_.port_set.mark; mark && ports->is_range())
            entry = ipvs::FwmarkKey{Family::ipv4, mark->value()};
        for (const auto& [server, dest] : engine_->desired().at(entry).dests)
            if (dest.settings.weight != 0) connections_.push_back({entry, server, port});
    }

    [[nodiscard]] bool is_open(const Connection& connection) const {
        const auto entry = engine_->desired().find(connection.entry);
        return entry != engine_->desired().end() && entry->second.dests.contains(connection.server);
    }

    [[nodiscard]] bool works(const IpAddress& server) const {
        return first_works_ || server != service_.servers[0].address.address;
    }

    [[nodiscard]] ipvs::Table kernel_table() const {
        auto table = engine_->desired();
        for (const auto& each : connections_)
            if (is_open(each)) ++table.at(each.entry).dests.at(each.server).active_connections;
        return table;
    }

    void pass(Duration time) {
        for (const auto& check : engine_->checks()) {
            const bool passes = works(check.target.address);
            const auto condition = passes ? model::ServerCondition::fine : model::ServerCondition::gone;
            engine_->on_verdict(now_, check.id, {.up = passes, .reason = "", .finding = {condition}}, changes_);
            engine_->on_run(now_, check.id, {.began = now_, .passed = passes}, changes_);
        }

        engine_->on_kernel(now_, kernel_table(), changes_);
        now_ += time;
        engine_->advance(now_, changes_);
    }

    void check_connections() {
        const auto& servers = engine_->service(service_.name)->servers;
        ASSERT_EQ(servers.size(), service_.servers.size()) << "no server leaves";
        const auto& second = servers[1];
        EXPECT_EQ(second.effective_weight == 0, second_drains_);

        for (const auto& each : connections_) {
            if (!each.was_always_served) continue;
            SCOPED_TRACE(fmt::format("a connection to port {} in {}", each.port, ipvs::to_string(each.entry)));

            const auto& host = each.server.address.address;
            EXPECT_EQ(is_open(each), works(host));
            EXPECT_FALSE(host == second.address.address && second.state == ServerState::drained);
        }
        std::erase_if(connections_, [this](const Connection& each) { return !is_open(each); });
    }

    static model::VirtualService empty_service() {
        auto media = service("media", kVip, {});
        media.on_failure = model::OnFailure::remove;
        return media;
    }

    std::mt19937 random_;
    const bool has_our_module_ = pick(2) == 0;
    const IpAddress vip_ = parse_endpoint(kVip)->address;
    model::VirtualService service_ = empty_service();
    std::unique_ptr<Engine> engine_ = std::make_unique<Engine>();
    std::vector<Connection> connections_;
    bool first_works_ = true;
    bool second_drains_ = false;
    Changes changes_;
    Time now_{std::chrono::hours(1)};
};

TEST(PortHistory, AConnectionToAPortThatIsStillServedEndsOnlyWithItsServer) {
    for (unsigned seed = 1; seed <= 300 && !HasFailure(); ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        PortHistory history(seed);
        for (int step = 0; step < 60 && !HasFailure(); ++step) {
            SCOPED_TRACE(fmt::format("step {}", step));
            history.step();
        }
        history.finish();
    }
}

}  // namespace
}  // namespace lvs::engine
