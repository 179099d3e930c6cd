// SPDX-License-Identifier: GPL-2.0-or-later
//
// Random clients before a director, and a random hop that breaks in a random way. A failure prints its seed.
//
//   - Within 30 s the director pages, or its check through the service takes the server out. The page ends with the fault.
//   - Scanners, floods, strangers at a firewall, one bad client, lost packets, slow servers, long polls and one-way traffic never page, and cost no server.
//
// The clients repeat their packets as TCP does. vm/failures/test_outages.py has real ones.
#include <fmt/core.h>

#include <map>
#include <random>

#include "lvsd/balancing/flows/flow_table.hpp"
#include "tests/unit/director/rig.hpp"

namespace lvs::director::flows_test {
namespace {

using namespace std::chrono_literals;
using flows::Packet;

// Each of these stops all clients of the broken servers, except that the two with "large" let small packets pass.
enum class Fault : std::uint8_t {
    none,
    before_ipvs,
    all_packets,
    data,
    large_requests,
    large_responses,
    responses,
    refusal
};

// How the service names its address.
enum class Match : std::uint8_t { address, all_ports, fwmark };

class Site {
public:
    explicit Site(unsigned seed) : random_(seed) {}

    void run() {
        pass(20s);

        fault_ = static_cast<Fault>(pick(is_udp_ ? 3 : 8));
        if (!can_be_noticed()) fault_ = Fault::none;
        breaks_all_ = fault_ == Fault::before_ipvs || pick(2) == 0;
        SCOPED_TRACE(fmt::format("fault {} of {} servers\n{}", static_cast<int>(fault_),
                                 breaks_all_ ? "all" : "one of the", config()));

        may_notice_ = fault_ != Fault::none;
        pass(30s);
        ASSERT_EQ(pages() || lacks_server(), may_notice_);

        fault_ = Fault::none;
        pass(30s);
        EXPECT_FALSE(pages() || lacks_server()) << "after the repair";
    }

private:
    unsigned pick(unsigned below) { return static_cast<unsigned>(random_() % below); }

    // Without a port, only IPVS knows whose a flow is. Only a path check finds a refusal, and it needs a port, too.
    [[nodiscard]] bool can_be_noticed() const {
        const bool loses_responses = fault_ == Fault::responses || fault_ == Fault::large_responses;
        if ((is_one_way_ && is_udp_) || (loses_responses && (is_one_way_ || has_long_polls_))) return false;
        if (fault_ == Fault::before_ipvs) return match_ == Match::address;
        return fault_ != Fault::refusal || (match_ == Match::address && !drops_path_checks_);
    }

    [[nodiscard]] std::string match_keys() const {
        if (match_ == Match::address) return fmt::format("address = '{}'", to_string(vip_));
        if (match_ == Match::fwmark) return fmt::format("fwmark = 7\nfamily = '{}'", is_v6_ ? "ipv6" : "ipv4");
        return fmt::format("address = '{}'\npersistence = '5m'", to_string(Endpoint{vip_.address, 0}));
    }

    [[nodiscard]] std::string config() const {
        auto text = fmt::format("[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['{}']\n",
                                to_string(vip_.address));
        text += fmt::format("[virtual_service.s]\n{}\n{}\nservers = [", match_keys(),
                            is_udp_ ? "protocol = 'udp'\nforward = 'nat'" : "forward = 'dr'");
        for (unsigned number = 0; number < servers_; ++number)
            text += fmt::format("'{}',", to_string(server_at(number).address));
        return text + "]\n";
    }

    [[nodiscard]] IpAddress host(unsigned network, unsigned number) const {
        return *IpAddress::parse(is_v6_ ? fmt::format("fd00:{}::{:x}", network, number % 65536)
                                        : fmt::format("10.{}.{}.{}", network, number / 256 % 256, number % 256));
    }
    [[nodiscard]] Endpoint server_at(unsigned number) const { return {host(1, 1 + number), vip_.port}; }
    [[nodiscard]] Fault fault_at(const Endpoint& server) const {
        return breaks_all_ || server == server_at(0) ? fault_ : Fault::none;
    }

    [[nodiscard]] std::vector<Endpoint> servers_in_use() const {
        std::vector<Endpoint> servers;
        for (const auto& [key, entry] : *rig_.desired().table)
            for (const auto& [server, dest] : entry.dests)
                if (!rig_.desired().vias.contains(key) && dest.settings.weight != 0)
                    servers.push_back({server.address.address, vip_.port});
        return servers;
    }
    [[nodiscard]] bool lacks_server() const { return servers_in_use().size() != servers_; }

    [[nodiscard]] bool pages() const {
        const auto alerts = rig_.director.status({}).daemon.alerts;
        return std::ranges::count(alerts, status::AlertKind::no_answers, &status::Alert::kind) != 0;
    }

    // ---- the clients ----

    Packet first_packet(const IpAddress& client) {
        const Endpoint source{client, static_cast<std::uint16_t>(32768 + pick(28000))};
        const Packet packet{.source = source,
                            .destination = vip_,
                            .is_udp = is_udp_,
                            .is_syn = true,
                            .sequence = pick(UINT32_MAX),
                            .mss = 1460};

        const auto servers = servers_in_use();
        if (fault_ != Fault::before_ipvs && !servers.empty())
            connections_[{{vip_, is_udp_}, source}] = servers[turn_++ % servers.size()];
        return packet;
    }

    // Sends the packet until it gets through, at most four times. Returns when that was; absent: never.
    std::optional<Time> send(Time time, const Packet& packet, Duration timeout, bool is_dropped) {
        for (int attempt = 0; attempt < 4; ++attempt) {
            wire_.emplace(time, packet);
            if (!is_dropped && pick(100) >= loss_percent_) return time;
            time += timeout * (1 << attempt);
        }
        return std::nullopt;
    }

    void add_client(const IpAddress& client, Fault own_fault = Fault::none) {
        auto packet = first_packet(client);
        const flows::Target target{vip_, is_udp_};
        const auto server = connections_.find({target, packet.source});
        const auto fault =
            server == connections_.end() ? Fault::before_ipvs : std::max(own_fault, fault_at(server->second));
        if (own_fault == Fault::before_ipvs) connections_.erase({target, packet.source});

        const bool is_dropped =
            own_fault == Fault::before_ipvs || fault == Fault::before_ipvs || fault == Fault::all_packets;
        const auto opened = send(rig_.now, packet, 1s, is_dropped);
        if (!opened || fault == Fault::refusal) return;

        const auto round_trip = std::chrono::milliseconds(1 + pick(100));
        if (is_udp_) {
            std::swap(packet.source, packet.destination);
            if (!is_one_way_) wire_.emplace(*opened + round_trip, packet);
            return;
        }

        packet.is_syn = false;
        packet.is_ack = true;
        ++packet.sequence;
        wire_.emplace(*opened + round_trip, packet);

        packet.length = pick(4) == 0 ? 300 : 1448;
        const bool is_lost = fault == Fault::data || (fault == Fault::large_requests && packet.length > 1000);
        const auto arrived = send(*opened + round_trip, packet, 200ms + round_trip, is_lost);
        if (!arrived && has_timeouts_) acknowledge_timeout(*opened + 4s, packet);
        if (arrived && fault == Fault::responses && is_impatient_) give_up(*arrived + 2s, packet);
        if (!arrived || is_one_way_ || fault == Fault::responses) return;

        // A slow response is no fault, even if all are slow for a while.
        auto delay = is_slow_ && fault_ == Fault::none && ticks_ > 200 ? 4s : 0s;
        if (has_long_polls_ && pick(8) != 0) delay = 20s;
        acknowledge_response(*arrived + round_trip + delay, packet, fault == Fault::large_responses);
    }

    // The server has waited for the request in vain, and closes.
    void acknowledge_timeout(Time time, Packet packet) {
        packet.sequence += std::exchange(packet.length, 0);
        ++packet.acknowledgment;
        wire_.emplace(time, packet);
    }

    // The client closes, and then the server does.
    void give_up(Time time, Packet packet) {
        packet.sequence += std::exchange(packet.length, 0);
        packet.is_fin = true;
        wire_.emplace(time, packet);

        packet.is_fin = false;
        ++packet.sequence;
        ++packet.acknowledgment;
        wire_.emplace(time + 10ms, packet);
    }

    // A large response has two full segments and a rest. If only the rest arrives, the client says so with SACK.
    void acknowledge_response(Time time, Packet packet, bool loses_large) {
        packet.sequence += std::exchange(packet.length, 0);
        const std::uint32_t full_segments = pick(4) == 0 ? 0 : 2 * 1448;

        if (full_segments != 0 && (loses_large || pick(100) < loss_percent_)) {
            auto duplicate = packet;
            duplicate.sacked = packet.acknowledgment + full_segments;
            wire_.emplace(time, duplicate);
            if (loses_large) return;
        }
        packet.acknowledgment += full_segments + 100;
        wire_.emplace(time + 100ms, packet);
    }

    // Each call stands for 100 ms.
    void add_traffic() {
        for (unsigned server = 0; server < servers_; ++server)
            if (ticks_ % (10 / clients_per_second_) == server % (10 / clients_per_second_))
                add_client(host(2, pick(1000)));

        if (has_noise_ && ticks_ % 5 == 0) {
            add_client(host(2, 2000), Fault::all_packets);
            add_client(host(3 + pick(200), pick(1000)), Fault::before_ipvs);
        }
        for (unsigned i = 0; i < flood_per_tick_ && !is_udp_; ++i)
            wire_.emplace(rig_.now, first_packet(host(3 + pick(200), pick(60000))));
    }

    // ---- the drivers ----

    void sample_packets() {
        if (!table_ && rig_.wanted_sample) {
            table_.emplace(rig_.now, *rig_.wanted_sample);
            sample_end_ = rig_.now + rig_.wanted_sample->length;
        }

        for (; !wire_.empty() && wire_.begin()->first <= rig_.now; wire_.erase(wire_.begin())) {
            const auto& packet = wire_.begin()->second;
            const bool is_sent = packet.source == vip_;
            if (!table_ || table_->is_full() || !is_chosen(is_sent ? packet.destination : packet.source)) continue;
            if (is_sent)
                table_->on_sent(packet);
            else
                table_->on_received(rig_.now, packet);
        }

        if (!table_ || (rig_.now < sample_end_ && !table_->is_full())) return;
        rig_.director.handle(rig_.now, FlowsSampled{*rig_.wanted_sample, table_->sample(rig_.now), connections_});
        rig_.wanted_sample.reset();
        table_.reset();
    }

    [[nodiscard]] bool is_chosen(const Endpoint& client) const {
        const auto& request = *rig_.wanted_sample;
        return (client.port / 2U ^ request.salt) % (1U << request.targets.front().sparsity) == 0;
    }

    void run_checks_via_service() {
        for (const auto& check : rig_.checks()) {
            const auto fault = fault_at({check.via_mark.value().server, vip_.port});
            const bool times_out = fault == Fault::all_packets || drops_path_checks_;
            const bool passes = !times_out && fault != Fault::refusal;
            const auto took = times_out ? check.check->timeout : 1ms;
            rig_.director.handle(rig_.now, CheckResult{.id = check.id, .verdict = {passes, "tried"}, .took = took});
        }
    }

    void pass(Duration time) {
        for (const auto end = rig_.now + time; rig_.now < end; ++ticks_) {
            add_traffic();
            sample_packets();
            if (ticks_ % 30 == 0) run_checks_via_service();
            if (ticks_ % 200 == 99)
                (void)rig_.apply(config() + fmt::format("quorum = 1\ndrain_timeout = '{}s'\n", ticks_));
            rig_.wait(100ms);
            if (ticks_ % 10 == 0 && !may_notice_) ASSERT_FALSE(pages() || lacks_server()) << config();
        }
    }

    std::mt19937 random_;
    bool is_v6_ = pick(2) == 0;
    bool is_udp_ = pick(5) == 0;
    bool is_one_way_ = pick(is_udp_ ? 2 : 6) == 0;
    bool is_slow_ = pick(3) == 0;
    bool has_long_polls_ = pick(6) == 0;
    bool has_timeouts_ = pick(2) == 0;
    bool has_noise_ = pick(2) == 0;
    unsigned servers_ = 1 + pick(3);
    unsigned clients_per_second_ = 1 + pick(2);  // for each server
    unsigned flood_per_tick_ = pick(3) == 0 ? 1 : 0;
    unsigned loss_percent_ = pick(3);
    bool drops_path_checks_ = pick(4) == 0;  // as a stateful firewall of the director does
    Match match_ = is_udp_ || pick(2) == 0 ? Match::address : static_cast<Match>(1 + pick(2));
    bool is_impatient_ = pick(2) == 0;
    Endpoint vip_{host(0, 10), 5000};
    Rig rig_{config(), false};

    Fault fault_ = Fault::none;
    bool breaks_all_ = false;
    bool may_notice_ = false;
    unsigned ticks_ = 0;
    std::size_t turn_ = 0;
    std::multimap<Time, Packet> wire_;
    FlowServers connections_;
    std::optional<flows::FlowTable> table_;
    Time sample_end_{};
};

TEST(Flows, ABrokenHopIsNoticedWithin30SecondsAndNothingElseIs) {
    const auto* many = std::getenv("LVSD_SEEDS");
    const auto seeds = many != nullptr ? std::stoul(many) : 60;
    for (unsigned seed = 1; seed <= seeds; ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        Site(seed).run();
    }
}

TEST(Flows, PacketsThatNoSampleWantsMakeADirectorBusy) {
    const auto pauses_after = [](std::uint64_t received_packets) {
        Rig rig("[virtual_service.s]\naddress = '192.0.2.10:80'\nforward = 'dr'\nservers = ['10.0.0.1']");
        rig.wait(5s);

        const auto request = std::exchange(rig.wanted_sample, std::nullopt).value();
        const flows::Sample empty{.packets = {0}, .length = request.length};
        rig.director.handle(rig.now,
                            FlowsSampled{.request = request, .sample = empty, .received_packets = received_packets});
        rig.wait(5s);
        return !rig.wanted_sample;
    };

    EXPECT_FALSE(pauses_after(10'000));
    EXPECT_TRUE(pauses_after(20'000));
}

}  // namespace
}  // namespace lvs::director::flows_test
