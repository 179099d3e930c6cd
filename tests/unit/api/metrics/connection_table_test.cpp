// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/connection_table.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::metrics {
namespace {

using namespace std::chrono_literals;

class ConnectionTableTest : public testing::Test {
protected:
    ConnectionId connect(std::uint32_t host = 1) { return table_.add(now_, IpAddress::from_v4(host)); }
    static auto body(std::size_t size) { return std::make_shared<const std::string>(size, 'x'); }

    ConnectionTable table_;
    Time now_{1h};
};

TEST_F(ConnectionTableTest, OnlyAStalledConnectionGivesWay) {
    ASSERT_TRUE(table_.enqueue(connect(), Format::text));
    const auto reader = connect();
    const auto idle = connect();
    EXPECT_THAT(table_.victims_for_places(now_ + ConnectionTable::kGrace - 1ms), testing::IsEmpty());

    now_ += ConnectionTable::kGrace;
    table_.on_progress(now_, reader, body(1));
    EXPECT_THAT(table_.victims_for_places(now_), testing::ElementsAre(idle));

    table_.remove(idle);
    EXPECT_THAT(table_.victims_for_places(now_), testing::IsEmpty());
    EXPECT_THAT(table_.victims_for_places(now_ + ConnectionTable::kGrace), testing::ElementsAre(reader));
}

TEST_F(ConnectionTableTest, AFloodingHostPushesOutItsOwnConnections) {
    const auto slow_scraper = connect(1);
    now_ += 3s;
    while (!table_.is_full())
        connect(2);
    EXPECT_THAT(table_.victims_for_places(now_ + ConnectionTable::kGrace),
                testing::AllOf(testing::Not(testing::IsEmpty()), testing::Not(testing::Contains(slow_scraper))));
}

TEST_F(ConnectionTableTest, ScrapesShareADocumentAndPassAFloodOfThePage) {
    for (std::uint32_t first = 0; first < ConnectionTable::kMaxPageQueries; ++first)
        ASSERT_TRUE(table_.enqueue(connect(), PageQuery{.first = first}));
    EXPECT_FALSE(table_.enqueue(connect(), PageQuery{}));
    ASSERT_TRUE(table_.enqueue(connect(), Format::text));
    ASSERT_TRUE(table_.enqueue(connect(), Format::text));

    EXPECT_EQ(table_.next_query(PageQuery{}), wire::Query(Format::text));
    EXPECT_EQ(table_.next_query(Format::text), wire::Query(PageQuery{.first = 0}));
    EXPECT_EQ(table_.waiting_for(Format::text).size(), 2U);
}

TEST_F(ConnectionTableTest, TheLongestStallGivesUpItsMemory) {
    constexpr auto kQuarter = ConnectionTable::kMaxBodyBytes / 4;
    const auto stalled = connect();
    table_.on_progress(now_, stalled, body(kQuarter));
    now_ += 1s;
    const auto shared = body(kQuarter);
    for (const auto& each : {shared, shared, shared, body(kQuarter), body(kQuarter)})
        table_.on_progress(now_, connect(), each);
    EXPECT_THAT(table_.victims_for_memory(), testing::IsEmpty());

    table_.on_progress(now_, connect(), body(1));
    EXPECT_THAT(table_.victims_for_memory(), testing::ElementsAre(stalled));
}

TEST_F(ConnectionTableTest, EveryConnectionEnds) {
    const auto idle = connect();
    const auto reader = connect();
    table_.on_progress(now_, reader, body(1));
    EXPECT_THAT(table_.expired(now_ + ConnectionTable::kRequestTime), testing::ElementsAre(idle));
    EXPECT_THAT(table_.expired(now_ + ConnectionTable::kResponseTime), testing::ElementsAre(idle, reader));
}

}  // namespace
}  // namespace lvs::metrics
