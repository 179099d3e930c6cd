// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/client_table.hpp"

#include <gtest/gtest.h>

#include <memory>

namespace lvs::proxy {
namespace {

class HeaviestClients : public testing::Test {
protected:
    static Time at(int seconds) { return Time(std::chrono::seconds(seconds)); }
    ClientEntry& count(std::uint32_t client, const ClientLoad& load) {
        table_->is_used = 1;
        return count_client(table_->buckets, 7, ClientKey::of(2, IpAddress::from_v4(client)), load);
    }
    ClientCount read(std::uint32_t client, int seconds, bool is_running = true) const {
        std::vector<ClientCount> all;
        table_->read(at(seconds), is_running, all);
        for (const auto& each : all)
            if (each.key.prefix().address == IpAddress::from_v4(client)) return each;
        return {};
    }
    std::unique_ptr<ClientTable> table_ = std::make_unique<ClientTable>();
};

TEST_F(HeaviestClients, ALateClientWithAThousandthOfTheLoadIsFoundInAFlood) {
    for (std::uint32_t i = 0; i < 400'000; ++i) {
        count(100 + i, {.requests = 1});
        if (i >= 200'000 && i % 1000 == 0) count(1, {.requests = 1});
    }
    EXPECT_GE(read(1, 0).load.requests, 190U);
    EXPECT_LE(read(1, 0).load.requests, 200U);
    EXPECT_EQ(read(100 + 399'999, 0).load.requests, 1U);
}

TEST_F(HeaviestClients, CountsEndWithTheNextMinute) {
    count(1, {.requests = 5});
    table_->on_second(at(60));
    count(1, {.requests = 2});
    EXPECT_EQ(read(1, 119).load.requests, 7U);
    EXPECT_EQ(read(1, 120).load.requests, 2U);
    EXPECT_EQ(read(1, 180).load.requests, 0U);
    table_->on_second(at(180));
    table_->on_second(at(181));
    EXPECT_EQ(table_->is_used, 0U);
}

TEST_F(HeaviestClients, IdleConnectionsCountWhileTheirWorkerLives) {
    count(1, {}).next_open = 3;
    table_->on_second(at(600));
    EXPECT_EQ(read(1, 600).open, 3U);
    EXPECT_EQ(read(1, 600, false).open, 0U);
}

}  // namespace
}  // namespace lvs::proxy
