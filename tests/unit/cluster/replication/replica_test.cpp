// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/replica.hpp"

#include <gtest/gtest.h>

#include "tests/unit/protobuf.hpp"

namespace lvs::cluster {

struct Remark {
    static constexpr Subject kSubject{200};
    std::string text;
};

template <>
std::string encode(const Remark& value) {
    return value.text;
}

namespace {

using namespace std::chrono_literals;

TEST(LinkAddresses, TheAddressOfAServiceCountsOnlyIfTheDirectorHasNoOther) {
    const auto service = *IpAddress::parse("192.0.2.2");
    const auto listens = [&service](std::uint8_t length, const char* interface, const char* other_interface) {
        const InterfaceAddresses all{{{service, length}, interface}, {*parse_prefix("10.0.0.1/24"), other_interface}};
        return has_address(link_addresses(all, {{}, {service}}), service);
    };
    EXPECT_TRUE(listens(24, "eth0", "eth1"));
    EXPECT_TRUE(listens(32, "eth0", "lo"));
    EXPECT_FALSE(listens(24, "eth0", "eth0"));
    EXPECT_FALSE(listens(32, "dummy0", "eth0"));
}

// The test plays the other director.
class ReplicaTest : public ::testing::Test {
protected:
    ReplicaTest() {
        replica.configure(now, {.name = "a", .key = "the key", .port = 8849});
        step();
    }
    std::vector<LinkCommand> step() {
        replica.update(now);
        return replica.flush(now);
    }
    // Returns the messages that the replica sends on that connection; absent: it closes it.
    std::optional<std::vector<Message>> greet(const std::string& key, DirectorId id = 2) {
        connection += 2;
        replica.on_event(now, Opened{connection, IpAddress::from_v4(static_cast<std::uint32_t>(id)), secret_of(key)});
        return say(Hello{id, 7, "b", {}});
    }
    std::optional<std::vector<Message>> say(const Message& message) {
        replica.on_event(now, Received{connection, encode(message)});
        std::vector<Message> out;
        for (const auto& command : step()) {
            if (const auto* close = std::get_if<Close>(&command); close != nullptr && close->connection == connection)
                return std::nullopt;
            if (const auto* send = std::get_if<Send>(&command)) out.push_back(decode<Message>(send->bytes).value());
        }
        return out;
    }

    Time now{1h};
    ConnectionId connection = 0;
    Replica replica{1, "seed"};
};

TEST_F(ReplicaTest, ATokenGivesTheKeyOnceAndNothingElse) {
    const auto token = replica.invite(now);
    const auto answer = greet(token).value();
    ASSERT_EQ(answer.size(), 1U);
    EXPECT_EQ(std::get<Welcome>(answer.front()).key, "the key");
    EXPECT_TRUE(say(Update{Topic::shared, {}}).value().empty());
    EXPECT_TRUE(replica.connected().empty());
    EXPECT_FALSE(greet(token, 3));
}

TEST_F(ReplicaTest, ATokenExpiresAlsoOnAConnectionThatIsOpen) {
    const auto token = replica.invite(now);
    replica.on_event(now, Opened{connection = 2, {}, secret_of(token)});
    now += kTokenLife;
    step();
    EXPECT_EQ(replica.link().secrets, std::vector{secret_of("the key")});
    EXPECT_FALSE(say(Hello{2, 7, "b", {}}));
}

TEST_F(ReplicaTest, ATokenEndsWithAKeyFromTheFileAndWithARekeyThatWaits) {
    auto token = replica.invite(now);
    replica.configure(now, {.name = "a", .key = "another key", .port = 8849});
    step();
    EXPECT_FALSE(greet(token));
    token = replica.invite(now);
    (void)replica.change_key(now);
    step();
    EXPECT_EQ(replica.key(), "another key");
    EXPECT_FALSE(greet(token));
}

TEST_F(ReplicaTest, ItsOwnHelloIsNoMember) {
    EXPECT_FALSE(greet("the key", 1));
    EXPECT_TRUE(replica.members().empty());
}

TEST_F(ReplicaTest, AMemberThatComesBackWithThisDirectorsIdIsNamed) {
    ASSERT_TRUE(greet("the key"));
    replica.on_event(now, Closed{connection, "closed"});
    now += 1s;
    connection = std::get<Dial>(step().at(0)).connection;
    replica.on_event(now, Opened{connection, IpAddress::from_v4(2), secret_of("the key")});
    EXPECT_FALSE(say(Hello{1, 7, "a", {}}));
    EXPECT_EQ(replica.members().at(0).cause, CloseCause::same_name);
}

TEST_F(ReplicaTest, ACopyAtAnotherAddressDoesNotDisplaceAMember) {
    ASSERT_TRUE(greet("the key"));
    ASSERT_TRUE(say(Update{Topic::shared, {}}));
    replica.on_event(now, Opened{connection += 2, IpAddress::from_v4(9), secret_of("the key")});
    EXPECT_FALSE(say(Hello{2, 8, "b", {}}));
    EXPECT_EQ(replica.connected(), std::vector<DirectorId>{2});
}

TEST_F(ReplicaTest, ANewInstallationReplacesAConnectedMemberAlsoIfItComesOverAnotherNetwork) {
    ASSERT_TRUE(greet("the key", 2));
    const auto former = connection;
    ASSERT_TRUE(greet("the key", 3));
    replica.on_event(now, Closed{former, "reset"});
    step();
    ASSERT_EQ(replica.members().size(), 2U) << "so far it may be another machine with that name";

    replica.set_neighbors({{{3, "b", IpAddress::from_v4(3)}, "eth1", true, false},
                           {{3, "b", IpAddress::from_v4(2)}, "eth0", true, false}});
    step();
    ASSERT_EQ(replica.members().size(), 1U);
    EXPECT_EQ(replica.members().front().id, 3U);
}

TEST_F(ReplicaTest, AMessageOfALaterVersionIsIgnoredAndAnInvalidOneEndsTheConnection) {
    ASSERT_TRUE(greet("the key"));
    replica.on_event(now, Received{connection, bytes_field(900, "later")});
    ASSERT_TRUE(say(Update{Topic::shared, {}}));
    EXPECT_EQ(replica.connected(), std::vector<DirectorId>{2});
    EXPECT_FALSE(say(Update{Topic::shared, {{}, {{{5, 1}, std::nullopt}}}}));
    EXPECT_TRUE(replica.connected().empty());
}

TEST_F(ReplicaTest, AMemberGetsEachReportOnceAndBeforeTheSets) {
    replica.reports().publish(now, Remark{"hello"});
    now += 2s;

    const auto messages = greet("the key").value();
    EXPECT_EQ(std::get<Report>(messages.at(1)).age, 2s);
    EXPECT_EQ(std::get<Report>(messages.at(1)).value, "hello");
    EXPECT_TRUE(std::holds_alternative<Update>(messages.at(2)));
    EXPECT_TRUE(say(Saved{}).value().empty());
}

TEST_F(ReplicaTest, ANewKeyIsUsedOnlyWhenAllHaveStoredIt) {
    ASSERT_TRUE(greet("the key"));
    ASSERT_TRUE(say(Update{Topic::shared, {}}));
    const auto next = replica.change_key(now);
    replica.on_stored(Topic::shared, replica.shared().version());
    step();
    EXPECT_EQ(replica.key(), "the key");
    EXPECT_EQ(replica.link().secrets, (std::vector{secret_of("the key"), secret_of(next)}));
    ASSERT_TRUE(say(Saved{{{}, replica.shared().version()}}));
    EXPECT_EQ(replica.key(), next);
    EXPECT_EQ(replica.connected(), std::vector<DirectorId>{2});
    EXPECT_FALSE(greet("the key", 3));
}

TEST_F(ReplicaTest, AKeyFromTheFileEndsTheConnectionsOfTheFormerOne) {
    ASSERT_TRUE(greet("the key"));
    ASSERT_TRUE(say(Update{Topic::shared, {}}));
    replica.configure(now, {.name = "a", .key = "another key", .port = 8849});
    EXPECT_FALSE(say(Saved{}));
    EXPECT_TRUE(replica.connected().empty());
}

TEST_F(ReplicaTest, TheOperatorCanPutTheFormerKeyBack) {
    now += 1min;
    const auto next = replica.change_key(now);
    replica.on_stored(Topic::shared, replica.shared().version());
    step();
    step();
    ASSERT_EQ(replica.key(), next);
    for (const auto& key : {next, std::string("the key")}) {
        replica.configure(now, {.name = "a", .key = key, .port = 8849});
        step();
        EXPECT_EQ(replica.key(), key);
    }
}

TEST_F(ReplicaTest, AKeyThatCannotBeWrittenOutlivesARestart) {
    const auto key_after_restart = [this](const std::string& in_file) {
        Replica restarted{1, "another seed"};
        restarted.restore(Topic::shared, now, replica.shared().state(now));
        restarted.configure(now, {.name = "a", .key = in_file, .port = 8849});
        restarted.update(now);
        return restarted.key();
    };
    const auto erase_as_another_member = [this] {
        replica.shared().erase_if<NextKey>([](const auto&) { return true; });
        step();
    };
    now += 1min;

    for (int rekeys = 0; rekeys < 2; ++rekeys) {
        const auto next = replica.change_key(now);
        replica.on_stored(Topic::shared, replica.shared().version());
        step();
        step();
        ASSERT_EQ(replica.key(), next);
        EXPECT_EQ(key_after_restart("the key"), next);

        erase_as_another_member();
        EXPECT_EQ(key_after_restart("the key"), next);
    }

    replica.configure(now, {.name = "a", .key = "the operator's key", .port = 8849});
    erase_as_another_member();
    EXPECT_EQ(key_after_restart("the operator's key"), "the operator's key");
}

TEST_F(ReplicaTest, ARemovedMemberDoesNotGetTheNextKey) {
    ASSERT_TRUE(greet("the key"));
    replica.remove(now, 2);
    (void)replica.change_key(now);
    const auto commands = step();
    ASSERT_EQ(commands.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<Close>(commands.front()));
    EXPECT_FALSE(greet("the key"));
}

}  // namespace
}  // namespace lvs::cluster
