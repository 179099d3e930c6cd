// SPDX-License-Identifier: GPL-2.0-or-later
//
// `forward = "proxy"`: the choice of a server, and the slots of servers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/limits.hpp"
#include "lvsd/proxy/slot_table.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;

struct TcpProxy : testing::Test {
    using Method = Scheduling::Method;
    static Endpoint host(std::uint32_t number) { return {IpAddress::from_v4(0x0a000000 + number), 5432}; }
    static Member member(std::uint16_t number, std::uint32_t weight = 1) { return {host(number), weight, 0, {number}}; }
    // The numbers of the servers that the next connections get.
    std::string next(Scheduler scheduler, int count, bool stay = false) {
        std::string out;
        for (int i = 0; i < count; ++i) {
            const auto* chosen = scheduler.choose(*memory, host(99), {});
            out += std::to_string(chosen->slots.own);
            if (stay) {
                EXPECT_TRUE(Limits(*memory, static_cast<std::size_t>(i % 2)).take(*chosen, now));
            }
        }
        return out;
    }
    static Service service(const std::string& name, std::uint32_t address, Time deadline = Time::max()) {
        Service out;
        out.name = name;
        out.addresses = {host(address)};
        out.pools = {{.servers = {{host(1), 1}}}};
        out.deadlines[stats_key(host(1))] = deadline;
        out.drain_timeout = 20s;
        return out;
    }
    // Returns the slot of the first service's server.
    std::uint16_t update(SlotTable& table, std::vector<Service> services) {
        EXPECT_TRUE(table.update(now, services));
        return services.empty() ? SharedMemory::kNoSlot : services[0].pools[0].servers[0].slots.own;
    }
    Time deadline(std::uint16_t slot) { return memory->slots[slot].deadline; }

    Mapping memory = map_memory();
    Time now = Time(1h);
};

TEST_F(TcpProxy, WorkersShareOneRoundRobin) {
    const std::vector members{member(1, 30), member(2, 10), member(3, 10)};
    Scheduler one({.method = Method::rr, .shares_turns = true}, members),
        other({.method = Method::rr, .shares_turns = true}, members);
    EXPECT_EQ(next(one, 2), "12");
    EXPECT_EQ(next(other, 3), "312");
    const auto rounds = next(Scheduler({.method = Method::wrr, .shares_turns = true}, members), 50);
    EXPECT_EQ(std::ranges::count(rounds, '1'), 30);
    EXPECT_EQ(std::ranges::count(rounds, '2'), 10);
    EXPECT_FALSE(rounds.contains("111")) << rounds;
    const std::vector failed{host(1), host(3), host(2)};
    EXPECT_EQ(one.choose(*memory, host(99), std::span(failed).first(2))->slots.own, 2);
    EXPECT_EQ(one.choose(*memory, host(99), failed), nullptr);
}

TEST_F(TcpProxy, LeastConnectionsCountsThoseOfAllWorkers) {
    memory->used_rows = 2;
    const std::vector members{member(1, 3), member(2, 1)};
    EXPECT_EQ(next(Scheduler({.method = Method::wlc, .shares_turns = true}, members), 4), "1212")
        << "equal ones take turns";
    next(Scheduler({.method = Method::wlc, .shares_turns = true}, members), 8, true);
    EXPECT_EQ(memory->count(1), 6U);
    EXPECT_EQ(next(Scheduler({.method = Method::lc, .shares_turns = true}, members), 4, true), "2222");
}

TEST_F(TcpProxy, AHashMovesOnlyTheClientsOfAServerThatLeaves) {
    Scheduler all({.method = Method::hash}, {member(1), member(2, 2), member(3)}),
        rest({.method = Method::hash}, {member(2, 2), member(1)});
    std::array<int, 4> clients{};
    for (std::uint32_t i = 0; i < 4000; ++i) {
        const auto slot = all.choose(*memory, host(i), {})->slots.own;
        ++clients.at(slot);
        ASSERT_TRUE(slot == 3 || rest.choose(*memory, {host(i).address, 1}, {})->slots.own == slot) << i;
    }
    EXPECT_NEAR(clients[1], 1000, 100);
    EXPECT_NEAR(clients[2], 2000, 100);
}

TEST_F(TcpProxy, PersistenceHasOneAnswerUntilItsTimeIsOver) {
    const Scheduling how{.persistence = 10s, .persistence_network = {host(200).address, 28}};
    Scheduler both(how, {member(1), member(2)});
    const auto client = host(17).address;
    const auto pinned = [&](const IpAddress& address) {
        const auto* server = both.pinned(*memory, now, address, {});
        return server == nullptr ? 0 : server->slots.own;
    };
    EXPECT_TRUE(both.pin(*memory, now, client, member(2), {}));
    EXPECT_FALSE(both.pin(*memory, now, client, member(1), {})) << "another worker came first";
    EXPECT_EQ(pinned(host(31).address), 2) << "the same network";
    EXPECT_EQ(pinned(host(32).address), 0);
    EXPECT_EQ(Scheduler(how, {member(1)}).pinned(*memory, now, client, {}), nullptr);
    EXPECT_TRUE(both.pin(*memory, now, client, member(1), std::vector{host(2)})) << "its server has failed";
    both.renew(*memory, now += 9s, client, 1);
    both.renew(*memory, now += 9s, client, 2);
    EXPECT_EQ(pinned(client), 1);
    now += 2s;
    EXPECT_EQ(pinned(client), 0);
}

TEST_F(TcpProxy, ASlotOutlivesARenameAndARestartButNoDeadline) {
    SlotTable first(*memory, now);
    const auto slot = update(first, {service("a", 100)});
    const auto row = first.take_row(7);
    ASSERT_TRUE(Limits(*memory, row).take({host(1), 1, 0, {slot}}, now));
    EXPECT_EQ(update(first, {service("b", 100), service("a", 101)}), slot);
    SlotTable second(*memory, now);
    EXPECT_EQ(update(second, {service("c", 100)}), slot);
    EXPECT_EQ(second.count("c", stats_key(host(1))), 1U);
    update(second, {});
    EXPECT_EQ(deadline(slot), now + 20s) << "the drain_timeout of the removed service";
    now += 19s;
    EXPECT_EQ(update(second, {service("c", 100)}), slot);
    EXPECT_EQ(deadline(slot), Time::max());
    const std::uint64_t cuts = memory->cuts;
    update(second, {service("c", 100, Time{})});
    EXPECT_TRUE(deadline(slot) <= now && memory->cuts.load() > cuts);
    EXPECT_NE(update(second, {service("c", 100)}), slot);
    EXPECT_LE(deadline(slot), now) << "a worker that has slept still ends its connections";
    second.retain_rows({});
    EXPECT_EQ(second.take_row(8), row);
    EXPECT_EQ(memory->count(slot), 0U);
}

TEST_F(TcpProxy, ServicesShareTheSlotOfAGroupAcrossARestartButNotTheirDeadlines) {
    std::vector both{service("a", 100), service("b", 101)};
    for (auto& each : both)
        each.pools[0].group = "a";
    SlotTable(*memory, now).update(now, both);
    const auto a = both[0].pools[0].servers[0].slots, b = both[1].pools[0].servers[0].slots;
    EXPECT_EQ(a.group, b.group);
    both[0].deadlines.begin()->second = Time{};
    SlotTable(*memory, now).update(now, both);
    EXPECT_EQ(both[1].pools[0].servers[0].slots, b);
    EXPECT_LE(deadline(a.own), now);
    EXPECT_EQ(deadline(b.own), Time::max());
}

TEST_F(TcpProxy, AServerThatFlapsUsesFewSlots) {
    SlotTable table(*memory, now);
    for (int i = 0; i < 100; ++i, now += 1s) {
        EXPECT_LT(update(table, {service("a", 100)}), 15);
        update(table, {service("a", 100, Time{})});
    }
}

}  // namespace
}  // namespace lvs::proxy
