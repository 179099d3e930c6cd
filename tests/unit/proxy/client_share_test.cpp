// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/client_share.hpp"

#include <gtest/gtest.h>

#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/slot_table.hpp"

namespace lvs::proxy {
namespace {

class TwoWorkers : public testing::Test {
protected:
    TwoWorkers() {
        first_.publish(10, true);
        second_.publish(0, true);
    }
    Mapping memory_ = map_memory();
    SlotTable table_{*memory_, Time{}};
    ClientShare first_{*memory_, table_.take_row(101)}, second_{*memory_, table_.take_row(102)};
};

TEST_F(TwoWorkers, TheWaitingClientsCountForTheShare) {
    EXPECT_TRUE(first_.should_yield(8));
    EXPECT_FALSE(first_.should_yield(9));
}

TEST_F(TwoWorkers, NeverBothYield) {
    for (std::size_t clients = 0; clients < 30; ++clients) {
        second_.publish(clients, true);
        EXPECT_EQ(first_.should_yield(0), clients < 9);
        EXPECT_EQ(second_.should_yield(0), clients > 11);
    }
}

TEST_F(TwoWorkers, AStalledOneCostsOnlyThePatienceOfEachSecond) {
    first_.on_yielded(ClientShare::kPatience / 2);
    EXPECT_TRUE(first_.should_yield(1));
    first_.on_yielded(ClientShare::kPatience / 2);
    EXPECT_FALSE(first_.should_yield(1));
    first_.on_second();
    EXPECT_TRUE(first_.should_yield(1));
}

TEST_F(TwoWorkers, NobodyWaitsForOneThatIsFullOrDrains) {
    second_.publish(0, false);
    EXPECT_FALSE(first_.should_yield(0));
}

TEST_F(TwoWorkers, NobodyWaitsForOneThatHasDied) {
    second_.publish(100, true);
    table_.retain_rows(std::array{102U});
    EXPECT_FALSE(second_.should_yield(0));
}

}  // namespace
}  // namespace lvs::proxy
