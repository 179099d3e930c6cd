// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/shared_table.hpp"

#include <gtest/gtest.h>

#include "lvsd/base/io/fd_link.hpp"

namespace lvs {
namespace {

template <std::uint64_t Format>
struct Numbered {
    static constexpr std::uint64_t kFormat = Format;
    static constexpr std::size_t kCapacity = 4;
    int number = 0;
};
using NumberTable = SharedTable<Numbered<1>>;

Fd table_with_seven() {
    auto table = *NumberTable::open();
    table.at(2)->number = 7;
    return copy_of(table.file());
}

TEST(SharedTable, RecordsOutliveTheirWriter) {
    const auto table = *NumberTable::open(table_with_seven());
    ASSERT_EQ(table.records().size(), 3U);
    EXPECT_EQ(table.records()[2].number, 7);
}

TEST(SharedTable, AnotherFormatGivesAnEmptyTableAndLeavesTheOldOne) {
    const auto file = table_with_seven();
    auto other = *SharedTable<Numbered<2>>::open(copy_of(file));
    EXPECT_TRUE(other.records().empty());
    other.at(2)->number = 9;
    EXPECT_EQ(NumberTable::open(copy_of(file))->records()[2].number, 7);
}

TEST(SharedTable, ClearedRecordsDoNotComeBackAndTheCapacityHolds) {
    auto table = *NumberTable::open(table_with_seven());
    table.clear();
    ASSERT_NE(table.at(3), nullptr);
    EXPECT_EQ(table.records()[2].number, 0);
    EXPECT_EQ(table.at(4), nullptr);
}

}  // namespace
}  // namespace lvs
