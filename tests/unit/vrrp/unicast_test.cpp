// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/unicast.hpp"

#include <gtest/gtest.h>

namespace lvs::vrrp {
namespace {

const IpHeader kToGroup{.source = IpAddress::from_v4(0x0a000002), .destination = IpAddress::from_v4(0xe0000012)};
const IpHeader kToUs{.source = kToGroup.source, .destination = IpAddress::from_v4(0x0a000001)};

Time second(int count) {
    return Time(std::chrono::seconds(count));
}

TEST(Unicast, AStrangerCountsOnlyForABackupWithoutMulticast) {
    Unicast unicast;
    EXPECT_TRUE(unicast.accepts(kToUs.source, State::backup));
    EXPECT_FALSE(unicast.accepts(kToUs.source, State::master));
    unicast.note_advert(second(1), kToUs, {});
    EXPECT_TRUE(unicast.members().empty());
    unicast.note_advert(second(2), kToGroup, {});
    EXPECT_FALSE(unicast.accepts(kToUs.source, State::backup));
    unicast.set_member(kToUs.source, std::nullopt);
    EXPECT_TRUE(unicast.accepts(kToUs.source, State::master));
}

TEST(Unicast, AnAdvertThatArrivesBothWaysCountsOnce) {
    Unicast unicast;
    unicast.note_advert(second(1), kToGroup, {});
    EXPECT_TRUE(unicast.is_repeat(second(1), kToUs, {}));
    EXPECT_FALSE(unicast.is_repeat(second(1), kToGroup, {}));
    EXPECT_FALSE(unicast.is_repeat(second(2), kToUs, {}));
    Advert last;
    last.priority = 0;
    EXPECT_FALSE(unicast.is_repeat(second(1), kToUs, last));
}

TEST(Unicast, MulticastMustProveItselfAfterALoss) {
    Unicast unicast;
    unicast.note_advert(second(1), kToUs, {});
    for (int i = 0; i < Unicast::kProof; ++i) {
        EXPECT_EQ(unicast.multicast(State::backup), model::Multicast::dropped);
        unicast.note_advert(second(2 + i), kToUs, {});  // the copy is faster
        unicast.note_advert(second(2 + i), kToGroup, {});
    }
    EXPECT_EQ(unicast.multicast(State::backup), model::Multicast::arrives);
    EXPECT_EQ(unicast.multicast(State::master), model::Multicast::unknown);
}

TEST(Unicast, MulticastOfTheFormerMasterSaysNothingAboutTheNext) {
    Unicast unicast;
    unicast.note_advert(second(1), {IpAddress::from_v4(0x0a000003), kToGroup.destination}, {});
    unicast.note_advert(second(1), kToUs, {});
    EXPECT_EQ(unicast.multicast(State::backup), model::Multicast::dropped);
}

TEST(Unicast, AMemberWithCopiesOutlastsThoseWithout) {
    Unicast unicast;
    EXPECT_TRUE(unicast.set_member(kToUs.source, true));
    EXPECT_FALSE(unicast.set_member(kToUs.source, std::nullopt));
    for (std::uint32_t i = 1; i < 20; ++i)
        unicast.set_member(IpAddress::from_v4(i), false);
    ASSERT_EQ(unicast.members().size(), Unicast::kMaxMembers);
    EXPECT_TRUE(unicast.members().front().needs_copies);
    EXPECT_EQ(unicast.members().back().address, IpAddress::from_v4(19));
}

}  // namespace
}  // namespace lvs::vrrp
