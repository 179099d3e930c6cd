// SPDX-License-Identifier: GPL-2.0-or-later
//
// This version beside one that has more fields, and beside one that has fewer. The numbers are those of cluster.proto.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/cluster/replication/store.hpp"
#include "tests/unit/protobuf.hpp"

namespace lvs::cluster {
namespace {

using testing::HasSubstr;

const std::string kLater = bytes_field(900, "a later field");

Store stored_and_read(const Store& store, const std::string& more = "") {
    const auto files = print_store(store, 0);
    const auto body = without_checksum(std::string_view(files.index).substr(kIndexFormat.size())).value();
    const auto read_blob = [&files](std::uint64_t checksum) { return files.blobs.at(checksum)->text; };
    return parse_store(std::string(kIndexFormat) + with_checksum(std::string(body) + more), read_blob, {}, 0).value();
}

TEST(OlderVersion, ItsHelloLacksFields) {
    const auto hello = std::get<Hello>(decode<Message>(bytes_field(1, bytes_field(3, "lb-b"))).value());
    EXPECT_EQ(hello.name, "lb-b");
    EXPECT_TRUE(hello.needs.addresses.empty());
}

TEST(OlderVersion, ItsStoredRevisionGetsTheDefaultsOfTheStruct) {
    const auto entry = bytes_field(1, number_field(2, 7)) + bytes_field(3, bytes_field(2, "files"));
    const auto index = std::string(kIndexFormat) + with_checksum(bytes_field(3, entry));
    const auto read_blob = [](std::uint64_t) { return std::string("files"); };
    const auto revision = parse_store(index, read_blob, {}, 0).value().history.at(0).revision;
    EXPECT_EQ(revision.number, 7U);
    EXPECT_TRUE(revision.is_local);
}

TEST(LaterVersion, ItsHelloHasMoreFieldsAtEveryDepth) {
    const auto known = encode(Message(Hello{2, 7, "b", {{{1, 2}}, {}}}));
    const auto later = kLater + known + bytes_field(1, kLater + bytes_field(4, kLater));
    EXPECT_EQ(encode(decode<Message>(later).value()), known);
}

TEST(LaterVersion, AFieldOfItsRevisionSurvivesTheStoreAndReachesANewMember) {
    const auto known = encode(Message(Prepare{{.id = 1, .number = 7}, make_blob("files"), true, {}}));
    const auto prepare = std::get<Prepare>(decode<Message>(known + bytes_field(5, bytes_field(1, kLater))).value());
    EXPECT_TRUE(prepare.force);
    ReplicatedSet set(1);
    commit({}, set, prepare.revision, prepare.files, {9});
    History history;
    history.update({}, set, 9);
    const auto store = stored_and_read({{}, {}, history.entries(), history.disk()}, kLater);
    ReplicatedSet offered(2);
    History(store.history, store.disk).offer({}, offered, 10);
    EXPECT_EQ(offered.all<Revision>().at(0).value.number, 7U);
    EXPECT_EQ(offered.all<Revision>().at(0).value.unknown.bytes, kLater);
}

TEST(LaterVersion, AFieldBesideTheValueOfAnItemIsStoredAndPassedOn) {
    const auto serial = number_field(2, 1);
    const auto item = bytes_field(1, serial) + bytes_field(2, number_field(1, 200) + kLater);
    ReplicatedSet set(1);
    ASSERT_TRUE(set.merge({}, decode<SetState>(bytes_field(1, serial) + bytes_field(2, item)).value()));
    EXPECT_THAT(encode(stored_and_read({{}, set.state({}), {}, {}}).shared), HasSubstr(kLater));
}

TEST(LaterVersion, ItsMessagesAndTopicsAreUnknown) {
    for (const auto& bytes : {kLater, bytes_field(3, number_field(1, 2)), bytes_field(3, number_field(1, 256))})
        EXPECT_TRUE(std::holds_alternative<UnknownMessage>(decode<Message>(bytes).value()));
}

TEST(LaterVersion, ItsBytesOfTheSameFilesAreNoNewRevision) {
    const auto ours = blob_of({{{"", "text"}}, {"*.toml"}});
    const auto bytes = kLater + ours->text;
    const auto theirs = std::make_shared<const Content>(Content{ours->hash, hash_of(bytes), bytes});
    const auto sent = std::get<Prepare>(decode<Message>(encode(Message(Prepare{{}, theirs, false, {}}))).value());
    History history(stored_and_read({{}, {}, {{{.id = 1}, {}, sent.files}}, {}}).history, {});
    history.record_start({}, {.id = 2}, blob_of(decode<Bundle>(bytes).value()));
    ASSERT_EQ(history.entries().size(), 1U);
    EXPECT_EQ(history.entries().front().files->text, bytes);
}

TEST(Schema, EveryMemberOfABundleCountsForItsHash) {
    const std::vector<Bundle> all{
        {{{"a", "b"}}, {}}, {{{"b", "a"}}, {}}, {{{"ab", ""}}, {}}, {{{"a", "b", true}}, {}}, {{{"a", "b"}}, {"c"}}};
    std::set<std::uint64_t> hashes;
    for (const auto& bundle : all)
        hashes.insert(blob_of(bundle)->hash);
    EXPECT_EQ(hashes.size(), all.size());
}

TEST(Schema, ValuesOutOfRangeAreInvalid) {
    EXPECT_FALSE(decode<Member>(bytes_field(3, "12345"))) << "an address";
    EXPECT_FALSE(decode<Revision>(number_field(6, UINT64_MAX))) << "a negative time";
    EXPECT_FALSE(decode<Revision>(number_field(6, INT64_MAX))) << "a time that would overflow";
    EXPECT_FALSE(decode<SetState>(bytes_field(2, bytes_field(2, number_field(1, 256))))) << "a kind";
    EXPECT_FALSE(decode<SetState>(bytes_field(1, "") + bytes_field(1, ""))) << "a key that comes twice";
}

}  // namespace
}  // namespace lvs::cluster
