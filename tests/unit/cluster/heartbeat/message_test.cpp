// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/message.hpp"

#include <gtest/gtest.h>

#include "tests/unit/protobuf.hpp"

namespace lvs::heartbeat {
namespace {

constexpr std::string_view kKey = "a secret of thirty-two characters";

Message sample(Kind kind) {
    Message out;
    out.kind = kind;
    out.from = 0x1122334455667788;
    out.counter = 7;
    out.to = 3;
    out.nonce = 9;
    if (kind == Kind::report) {
        out.is_mutual = true;
        out.report = {.id = 99,
                      .name = "lb-b",
                      .version = "0.1.0",
                      .config = 42,
                      .config_age = std::chrono::minutes(12),
                      .servers_up = 3,
                      .servers_total = 4,
                      .routers = 2,
                      .masters = 1,
                      .not_ready_reason = "web waits: link",
                      .roles = {{5, RouterRole::master}, {6, RouterRole::not_ready}},
                      .spot_check = SpotCheck{1, {2, 3}, 4, 5}};
    }
    if (kind == Kind::hello || kind == Kind::report) out.ids = {5, 6};
    if (kind == Kind::ask || kind == Kind::answer) out.branch = {0xab00000000000000, 2};
    if (kind == Kind::answer) {
        out.sums.below[3] = {2, 77};
        out.sums.first = {"service www", "weight"};
    }
    return out;
}

TEST(PeerMessage, EveryKindIsReadAsItWasWritten) {
    for (const auto kind : {Kind::hello, Kind::challenge, Kind::report, Kind::ask, Kind::answer, Kind::bye})
        for (const auto key : {kKey, std::string_view()}) {
            const auto message = sample(kind);
            const auto read_again = read(write(message, key), key);
            ASSERT_TRUE(read_again) << static_cast<int>(kind);
            EXPECT_EQ(*read_again, message) << static_cast<int>(kind);
        }
}

TEST(PeerMessage, AnnouncedAddressesGiveWayToManyRoles) {
    auto message = sample(Kind::report);
    auto& report = message.report;
    report.name = report.version = report.not_ready_reason = report.alert = std::string(500, 'x');
    report.config_time = std::chrono::hours(1);
    report.conn_sync.is_on = true;
    report.unicast = IpAddress::parse("2001:db8::1");
    report.spot_check.samples.resize(kMaxSamples);
    message.ids.resize(kIdsPerMessage);
    report.announcing = {Membership::leaving, std::string(kMaxAnnounced, 'a'), 7};
    report.roles.assign(kRolesPerMessage / 2, {1, RouterRole::backup});
    EXPECT_EQ(read(write(message, kKey), kKey)->report.announcing, report.announcing);
    report.roles.assign(kRolesPerMessage, {1, RouterRole::backup});
    EXPECT_EQ(read(write(message, kKey), kKey)->report.announcing, (Announcing{Membership::leaving, "", 7}));
}

TEST(PeerMessage, ChoicesHaveAMessageOfTheirOwn) {
    Message message;
    message.kind = Kind::choices;
    message.choices.assign(kChoicesPerMessage, {UINT64_MAX, 2, Rank::former_master});
    EXPECT_EQ(read(write(message, kKey), kKey), message);
}

TEST(PeerMessage, SourcesOfAdvertsHaveAMessageOfTheirOwn) {
    Message message;
    message.kind = Kind::sources;
    message.sources.assign(kSourcesPerMessage, {UINT64_MAX, *IpAddress::parse("fe80::1"), model::Multicast::dropped});
    EXPECT_EQ(read(write(message, kKey), kKey), message);
    message.sources.front() = {1, *IpAddress::parse("10.0.0.1"), model::Multicast::arrives};
    EXPECT_EQ(read(write(message, kKey), kKey), message);
}

TEST(PeerMessage, TheLargestElectionStatesFit) {
    Message message;
    message.kind = Kind::election_states;
    message.addresses.assign(kMaxNetworks, *IpAddress::parse("2001:db8::1"));
    message.heard.assign(kMaxMembers, UINT64_MAX);
    for (std::size_t size = 0; size <= kMaxUnserved; ++size) {
        const ElectionState state{.vrid = 255,
                                  .unserved = std::string(size, 'u'),
                                  .has_no_server = true,
                                  .priority = 255,
                                  .priority_loss = 255,
                                  .cuts = UINT64_MAX,
                                  .hints = std::vector(size % (kMaxHints + 1), message.addresses.front()),
                                  .default_routes = UINT64_MAX};
        message.election_states.assign(kRoomForStates / max_size_of(state), state);
        ASSERT_EQ(read(write(message, kKey), kKey), message);
    }
}

TEST(PeerMessage, TheLargestVoteFits) {
    Message message;
    message.kind = Kind::vote;
    message.vote = {Vote::Kind::promise, std::chrono::years(70), Standing::serving};
    message.vote.addresses.assign(kAddressesPerVote, *IpAddress::parse("2001:db8::1"));
    message.vote.directors.assign(2 * kMaxMembers, UINT64_MAX);
    EXPECT_LE(write(message, kKey).size(), kMaxMessage);
    EXPECT_EQ(read(write(message, kKey), kKey), message);
}

TEST(PeerMessage, TheLargestReportFits) {
    auto message = sample(Kind::report);
    message.report.name.assign(500, 'n');
    message.report.version.assign(500, 'v');
    message.report.not_ready_reason.assign(500, 'o');
    auto& report = message.report;
    report.alert.assign(500, 'a');
    report.config_age = report.config_time = Duration::max();
    report.servers_up = report.servers_total = report.masters = report.claims = report.claimed = UINT32_MAX;
    report.conn_sync = {true, 1, 1, UINT32_MAX};
    report.unicast = IpAddress::parse("2001:db8::1");
    report.connections = UINT64_MAX;
    report.alert_kind = UINT8_MAX;
    report.announcing = {Membership::left, std::string(500, 'a'), 1};
    report.spot_check = SpotCheck{1, std::vector<std::uint32_t>(500), 1, UINT16_MAX};
    message.ids.resize(500);
    report.roles.resize(kRolesPerMessage / 2);
    EXPECT_LE(write(message, kKey).size(), kMaxMessage);
    report.routers = UINT32_MAX;
    report.roles.assign(kRolesPerMessage, {1, RouterRole::backup});
    const auto bytes = write(message, kKey);
    EXPECT_LE(bytes.size(), kMaxMessage);
    const auto again = read(bytes, kKey);
    ASSERT_TRUE(again);
    EXPECT_EQ(again->report.roles, message.report.roles);
    EXPECT_EQ(again->report.name, std::string(72, 'n')) << "long texts are cut";
}

TEST(PeerMessage, OnlyTheRightKeyOpensIt) {
    const auto bytes = write(sample(Kind::report), kKey);
    EXPECT_EQ(read(bytes, "another secret").error(), Ignored::authentication);
    EXPECT_EQ(read(bytes, "").error(), Ignored::authentication) << "it has a key, we have none";
    EXPECT_EQ(read(write(sample(Kind::report), ""), kKey).error(), Ignored::authentication);
    for (std::size_t i = 5; i < bytes.size(); ++i) {
        auto changed = bytes;
        changed[i] ^= 1U;
        ASSERT_EQ(read(changed, kKey).error(), Ignored::authentication) << "byte " << i;
    }
}

TEST(PeerMessage, EverySizeIsChecked) {
    const auto bytes = write(sample(Kind::answer), "");
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        const auto cut = read(std::span(bytes).first(size), "");
        if (size < kHeader) {
            ASSERT_EQ(cut.error(), Ignored::malformed) << size;
        }
    }
    auto long_one = bytes;
    long_one.resize(kMaxMessage + 1);
    EXPECT_EQ(read(long_one, "").error(), Ignored::malformed);
    auto field = bytes;
    field[kHeader + 1] = 0xff;  // the size of the first field
    field[kHeader + 2] = 0xff;
    EXPECT_EQ(read(field, "").error(), Ignored::malformed);
}

TEST(PeerMessage, AnotherFormatIsToldApart) {
    auto bytes = write(sample(Kind::hello), kKey);
    bytes[4] = 1;
    EXPECT_EQ(read(bytes, kKey).error(), Ignored::format);
}

// A later version adds a field to the body, to the report, and to its spot check.
TEST(PeerMessage, WhatALaterVersionAddsIsSkipped) {
    const auto message = sample(Kind::report);
    auto bytes = write(message, kKey);
    const auto later = number_field(900, 1);
    const auto more = later + bytes_field(3, later + bytes_field(18, later));
    bytes.insert(bytes.end(), more.begin(), more.end());
    seal(bytes, kKey);
    const auto read_again = read(bytes, kKey);
    ASSERT_TRUE(read_again);
    EXPECT_EQ(*read_again, message);
    auto kind = write(message, kKey);
    kind[5] = 99;
    seal(kind, kKey);
    EXPECT_TRUE(read(kind, kKey)) << "of a kind that this version does not know";
}

std::expected<Message, Ignored> read_report(const std::string& report) {
    auto bytes = write(sample(Kind::report), "");
    bytes.resize(kHeader);
    std::ranges::copy(bytes_field(3, report), std::back_inserter(bytes));
    return read(bytes, "");
}

TEST(PeerMessage, TheReportOfAnOlderVersionLacksFields) {
    Report expected;
    expected.name = "lb-b";
    EXPECT_EQ(read_report(bytes_field(2, "lb-b")).value().report, expected);
}

TEST(PeerMessage, TheReaderHasItsOwnLimits) {
    auto bytes = bytes_field(2, std::string(200, '\n'));
    for (int i = 0; i < 100; ++i)
        bytes += bytes_field(15, number_field(2, 9));
    const auto report = read_report(bytes).value().report;
    EXPECT_EQ(report.name, std::string(72, '?'));
    EXPECT_EQ(report.roles, std::vector<Role>(kRolesPerMessage));
    EXPECT_EQ(read_report(number_field(5, UINT64_MAX)).error(), Ignored::malformed) << "a negative age";
}

TEST(PeerMessage, NamesHaveNoControlCharacters) {
    auto message = sample(Kind::report);
    message.report.name = "lb\x1b[31m\nb";
    EXPECT_EQ(read(write(message, kKey), kKey)->report.name, "lb?[31m?b");
}

}  // namespace
}  // namespace lvs::heartbeat
