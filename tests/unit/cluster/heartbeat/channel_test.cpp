// SPDX-License-Identifier: GPL-2.0-or-later
//
// Directors on one or two networks that lose nothing; tests/sim/heartbeat_sim.cpp has those that do.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <numeric>
#include <random>
#include <ranges>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"

namespace lvs::heartbeat {
namespace {

using State = PeerState;
using NoticeKind = Notice::Kind;
constexpr std::uint64_t kRouter = 51;

struct Node {
    IpAddress address;  // on eth0; on eth1 it is the same with 10.1 in front
    std::unique_ptr<Channel> channel;
    Report report;
    std::vector<std::uint64_t> ids{kRouter};
    std::vector<IpAddress> advert_senders;  // by VRRP
    std::vector<Notice> told;
    std::vector<std::vector<std::uint8_t>> sent;
    [[nodiscard]] int count(NoticeKind kind) const {
        return static_cast<int>(std::ranges::count(told, kind, &Notice::kind));
    }
};

class Peers : public testing::Test {
protected:
    Node& add(const std::string& name, std::string key = "key", std::vector<std::string> interfaces = {"eth0"}) {
        const auto number = static_cast<std::uint32_t>(nodes_.size() + 1);
        auto& node = nodes_.emplace_back();
        node.address = IpAddress::from_v4(0x0a000000 + number);
        node.report.id = number;
        node.report.name = name;
        node.report.config = 1;
        start(node, std::move(key), std::move(interfaces));
        return node;
    }
    void start(Node& node, std::string key = "key", std::vector<std::string> interfaces = {"eth0"}) {
        node.channel = std::make_unique<Channel>(++sessions_);
        Settings settings{.key = std::move(key), .links = {}, .peers = {}, .ids = node.ids};
        for (auto& interface : interfaces)
            settings.links.push_back({interface, Family::ipv4});
        node.channel->configure(settings);
        say(node);
    }
    static void reload(Node& node, std::vector<std::uint64_t> ids) {
        node.ids = std::move(ids);
        node.channel->configure({.key = "key", .links = {{"eth0", Family::ipv4}}, .peers = {}, .ids = node.ids});
    }
    void say(Node& node) {
        Effects effects;
        node.channel->set_report(now_, node.report, node.advert_senders, effects);
        carry(node, effects);
    }
    void run(Duration time) {
        for (const auto end = now_ + time; now_ < end; now_ += std::chrono::milliseconds(10))
            for (auto& node : nodes_) {
                if (!node.channel || now_ < node.channel->next()) continue;
                Effects effects;
                node.channel->tick(now_, effects);
                carry(node, effects);
            }
    }
    void carry(Node& from, Effects& effects) {
        for (auto& notice : effects.notices)
            from.told.push_back(std::move(notice));
        for (auto& datagram : effects.send) {
            from.sent.push_back(datagram.bytes);
            for (auto& to : nodes_) {
                const bool is_meant = datagram.to.is_multicast() || datagram.to == to.address;
                if (&to == &from || !to.channel || !is_meant || cut_.contains(datagram.interface)) continue;
                if (is_lost_(from, to)) continue;
                under_way_.push_back({&to, {from.address, datagram.interface, 255}, datagram.bytes});
            }
        }
        while (!under_way_.empty() && !is_delivering_) {
            is_delivering_ = true;
            const auto packet = std::move(under_way_.front());
            under_way_.pop_front();
            deliver(*packet.to, packet.arrival, packet.bytes);
            is_delivering_ = false;
        }
    }
    void deliver(Node& to, const Arrival& arrival, std::span<const std::uint8_t> bytes) {
        Effects effects;
        to.channel->receive(now_, arrival, bytes, effects);
        carry(to, effects);
    }
    static const Member& only(const Node& node) {
        static Member kept;
        const auto members = node.channel->members();
        EXPECT_EQ(members.size(), 1U);
        return kept = members.empty() ? Member{} : members.front();
    }
    static std::uint64_t ignored(const Node& node, Ignored reason) {
        return node.channel->ignored().at(static_cast<std::size_t>(reason));
    }

    struct Packet {
        Node* to;
        Arrival arrival;
        std::vector<std::uint8_t> bytes;
    };

    Time now_{std::chrono::hours(1)};
    std::deque<Packet> under_way_;
    bool is_delivering_ = false;
    std::deque<Node> nodes_;
    std::set<std::string> cut_;  // interfaces
    std::function<bool(const Node&, const Node&)> is_lost_ = [](const Node&, const Node&) { return false; };
    std::uint64_t sessions_ = 100;
};

constexpr Duration kSecond = std::chrono::seconds(1);

TEST_F(Peers, TwoDirectorsFindEachOther) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    b.report.servers_up = 3;
    b.report.not_ready_reason = "web waits: link";
    say(b);
    run(kSecond);
    EXPECT_EQ(only(a).last_report.name, "lb-b");
    EXPECT_EQ(only(a).last_report.servers_up, 3U);
    EXPECT_EQ(only(a).last_report.not_ready_reason, "web waits: link");
    EXPECT_EQ(only(b).last_report.name, "lb-a");
    EXPECT_EQ(a.count(NoticeKind::present), 1);
    EXPECT_GT(only(a).paths.at(0).answered, Time{}) << "each knows that the other one hears it";
}

TEST_F(Peers, AKnownDirectorAnswersAtEveryAddressItIsHeardFrom) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    const auto second = IpAddress::from_v4(0x0a010002);
    a.channel->configure({.key = "key", .links = {{"eth0", Family::ipv4}}, .peers = {b.address, second}, .ids = a.ids});
    EXPECT_THAT(a.channel->unanswered(), testing::ElementsAre(second));
    cut_ = {"eth0"};
    run(kSecond);
    deliver(a, {second, "eth1", 255}, b.sent.back());
    EXPECT_TRUE(a.channel->unanswered().empty());
}

TEST_F(Peers, ADirectorThatIsReplacedAtOnceIsNotGone) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    b.report.id = 7;
    start(b);
    run(3 * kSecond);
    EXPECT_EQ(only(a).last_report.id, 7U);
    EXPECT_EQ(a.count(NoticeKind::gone), 0);
}

TEST_F(Peers, AChangeIsToldAtOnce) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    b.report.masters = 1;
    say(b);
    EXPECT_EQ(only(a).last_report.masters, 1U);
}

TEST_F(Peers, ASilentDirectorIsGoneAndComesBack) {
    auto& a = add("lb-a");
    add("lb-b");
    run(kSecond);
    cut_ = {"eth0"};
    run(kSecond);
    EXPECT_EQ(only(a).state, State::present);
    run(kSecond);
    EXPECT_EQ(only(a).state, State::gone);
    EXPECT_EQ(a.count(NoticeKind::gone), 1);
    cut_.clear();
    run(kSecond);
    EXPECT_EQ(only(a).state, State::present);
    EXPECT_EQ(a.count(NoticeKind::present), 2);
}

TEST_F(Peers, APauseOfBothDirectorsMakesNeitherSeemGone) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    now_ += 2 * kSecond;
    run(kSecond);
    EXPECT_EQ(a.count(NoticeKind::gone) + b.count(NoticeKind::gone), 0);
    cut_ = {"eth0"};
    now_ += 2 * kSecond;
    run(2 * kInterval);
    EXPECT_EQ(only(a).state, State::gone) << "it is still silent at the next tick";
}

TEST_F(Peers, ADirectorThatStopsSaysSo) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    Effects effects;
    b.channel->leave(now_, effects);
    carry(b, effects);
    b.channel.reset();
    EXPECT_EQ(only(a).state, State::stopped);
    run(5 * kSecond);
    EXPECT_EQ(only(a).state, State::stopped) << "it is not gone";
    EXPECT_EQ(a.count(NoticeKind::gone), 0);
    start(b);
    run(kSecond);
    EXPECT_EQ(only(a).state, State::present) << "and there is still one";
}

TEST_F(Peers, ACrashThatIsOverSoonIsTheSameDirector) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    start(b);
    run(kSecond);
    EXPECT_EQ(only(a).state, State::present);
    EXPECT_EQ(a.count(NoticeKind::gone), 0);
}

TEST_F(Peers, RecordingsAreRefused) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    const auto recorded = b.sent;
    start(b);  // its old session is over
    run(kSecond);
    b.report.servers_up = 9;
    say(b);
    for (const auto& bytes : recorded)
        deliver(a, {b.address, "eth0", 255}, bytes);
    EXPECT_EQ(only(a).last_report.servers_up, 9U);
    start(a);  // it has forgotten all counters
    a.told.clear();
    nodes_.back().channel.reset();
    for (const auto& bytes : recorded)
        deliver(a, {b.address, "eth0", 255}, bytes);
    EXPECT_TRUE(a.channel->members().empty()) << "a session that answers no challenge is not believed";
}

TEST_F(Peers, AMessageCountsOnce) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    run(kSecond);
    const auto before = ignored(a, Ignored::replay);
    deliver(a, {b.address, "eth0", 255}, b.sent.back());
    EXPECT_EQ(ignored(a, Ignored::replay), before + 1);
}

TEST_F(Peers, SessionsThatNeverAnswerMakeRoom) {
    auto& a = add("lb-a");
    for (Message hello; ++hello.from <= 100;)
        deliver(a, {IpAddress::from_v4(9), "eth0", 255}, write(hello, ""));
    add("lb-b");
    run(2 * kSilence);
    EXPECT_EQ(a.channel->members().size(), 1U);
}

TEST_F(Peers, AnotherKeyIsTold) {
    auto& a = add("lb-a", "key");
    auto& b = add("lb-b", "other");
    run(kSecond);
    EXPECT_TRUE(a.channel->members().empty());
    EXPECT_EQ(a.channel->wrong_key(now_), b.address);
    EXPECT_GT(ignored(a, Ignored::authentication), 0U);
    nodes_.pop_back();
    run(11 * kSecond);
    EXPECT_EQ(a.channel->wrong_key(now_), std::nullopt);
}

TEST_F(Peers, TheRightKeyEndsTheWarningAtOnce) {
    auto& a = add("lb-a", "key");
    auto& b = add("lb-b", "key");
    run(kSecond);
    auto forged = b.sent.back();
    seal(forged, "other");
    deliver(a, {b.address, "eth0", 255}, forged);
    EXPECT_EQ(a.channel->wrong_key(now_), b.address);
    run(kSecond);
    EXPECT_EQ(a.channel->wrong_key(now_), std::nullopt);
}

TEST_F(Peers, AMessageWithAWrongKeyRemovesNoMember) {
    auto& a = add("lb-a", "key");
    auto& b = add("lb-b", "key");
    run(kSecond);
    const auto address = b.address;
    auto forged = b.sent.back();
    seal(forged, "other");
    nodes_.pop_back();
    for (int i = 0; i < 10; ++i) {
        deliver(a, {address, "eth0", 255}, forged);
        run(kSecond);
    }
    EXPECT_EQ(a.channel->wrong_key(now_), address);
    ASSERT_EQ(a.channel->members().size(), 1U);
    EXPECT_EQ(a.channel->members().front().state, PeerState::gone);
}

TEST_F(Peers, TheKeyOfAnotherClusterIsNoWarning) {
    auto& a = add("lb-a");
    add("lb-b");
    auto& c = add("lb-c", "other");
    run(kSecond);
    EXPECT_EQ(a.channel->wrong_key(now_), std::nullopt);
    a.advert_senders = {c.address};
    say(a);
    run(kSecond);
    EXPECT_EQ(a.channel->wrong_key(now_), c.address) << "it sends adverts for our virtual router";
}

std::vector<std::uint64_t> ids_from(std::uint64_t first, std::size_t count) {
    std::vector<std::uint64_t> out(count);
    std::iota(out.begin(), out.end(), first);
    return out;
}

TEST_F(Peers, DirectorsOfOtherClustersAreIgnored) {
    auto& a = add("lb-a");
    for (std::uint64_t i = 1; i <= 2 * kMaxMembers; ++i)
        reload(add("other"), ids_from(100 * i, i == 1 ? 50 : 1));
    run(kSecond);
    add("lb-b");
    run(kSecond);
    EXPECT_EQ(only(a).last_report.name, "lb-b");
    EXPECT_GT(ignored(a, Ignored::cluster), 0U);
    EXPECT_TRUE(nodes_.at(1).channel->members().empty());
}

TEST_F(Peers, OneCommonAddressIsEnoughAndAReloadCanEndIt) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    reload(b, ids_from(1, 1000));
    run(8 * kSecond);
    EXPECT_EQ(only(a).state, State::present);
    EXPECT_EQ(only(b).state, State::present);
    reload(b, {1, 2});
    run(3 * kSecond);
    for (auto* node : {&a, &b}) {
        EXPECT_TRUE(node->channel->members().empty());
        EXPECT_EQ(node->count(NoticeKind::gone), 0);
    }
}

TEST_F(Peers, TheMasterOfOurRouterCountsEvenWithOtherAddresses) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    reload(b, {7});
    b.advert_senders = {a.address};
    say(b);
    run(3 * kSecond);
    EXPECT_EQ(only(a).state, State::present);
    EXPECT_EQ(only(b).state, State::present);
}

TEST_F(Peers, ADirectorIsAlsoKnownByItsRoles) {
    auto &a = add("lb-a"), &b = add("lb-b"), &c = add("lb-c");
    reload(a, {kRouter});
    b.report.roles = {{kRouter, RouterRole::backup}};
    for (auto* node : {&b, &c}) {
        reload(*node, {});
        say(*node);
    }
    run(kSecond);
    EXPECT_EQ(only(a).last_report.name, "lb-b");
}

TEST_F(Peers, WithoutAKeyOnlyTheLinkOfARouterIsTrusted) {
    auto& a = add("lb-a", "");
    auto& b = add("lb-b", "");
    run(kSecond);
    ASSERT_EQ(a.channel->members().size(), 1U);
    deliver(a, {b.address, "eth0", 254}, b.sent.back());
    deliver(a, {b.address, "wan", 255}, b.sent.back());
    EXPECT_EQ(ignored(a, Ignored::stranger), 2U);
}

TEST_F(Peers, TwoMastersAreToldWhenItLasts) {
    auto& a = add("lb-a", "key", {"eth0", "eth1"});
    auto& b = add("lb-b", "key", {"eth0", "eth1"});
    run(kSecond);
    for (auto* node : {&a, &b}) {
        node->report.roles = {{7, RouterRole::backup}, {kRouter, RouterRole::master}};
        say(*node);
    }
    run(kContest / 2);
    EXPECT_EQ(a.count(NoticeKind::contested), 0) << "a takeover looks like this for a moment";
    cut_ = {"eth0"};
    run(2 * kSecond);
    for (auto* node : {&a, &b}) {
        EXPECT_THAT(only(*node).contested, testing::ElementsAre(kRouter));
        EXPECT_EQ(node->count(NoticeKind::contested), 1);
        for (const auto& path : only(*node).paths)
            EXPECT_EQ(now_ - path.answered <= kSilence, path.interface == "eth1") << path.interface;
    }
    b.report.roles = {{kRouter, RouterRole::backup}};
    say(b);
    EXPECT_EQ(a.count(NoticeKind::settled), 1);
    EXPECT_EQ(b.count(NoticeKind::settled), 1);
}

TEST_F(Peers, ADeadMasterIsNoSecondMaster) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    b.report.roles = {{kRouter, RouterRole::master}};
    run(kSecond);
    say(b);
    cut_ = {"eth0"};
    a.report.roles = {{kRouter, RouterRole::master}};
    run(std::chrono::milliseconds(300));
    say(a);
    run(5 * kSecond);
    EXPECT_EQ(a.count(NoticeKind::contested), 0);
}

std::shared_ptr<const ConfigDigest> digest(std::string_view weight) {
    auto out = std::make_shared<ConfigDigest>();
    for (const auto* service : {"service www", "service mail", "service dns"}) {
        out->add(service, "", "");
        out->add(service, "weight", service == std::string("service www") ? weight : "1");
    }
    out->finish();
    return out;
}

TEST_F(Peers, TheDifferenceOfTheConfigurationsIsNamed) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    const auto use = [this](Node& node, std::string_view weight, Duration age) {
        const auto settings = digest(weight);
        node.channel->set_digest(settings);
        node.report.config = settings->hash();
        node.report.config_age = age;
        say(node);
    };
    use(a, "1", 20 * kSecond);
    use(b, "1", 20 * kSecond);
    run(kSecond);
    EXPECT_EQ(a.count(NoticeKind::differs), 0);
    use(b, "2", {});
    run(kSecond);
    for (auto* node : {&a, &b}) {
        EXPECT_EQ(only(*node).difference, (Difference{{"service www", "weight"}, Difference::Where::both}));
        EXPECT_EQ(node->count(NoticeKind::differs), 1);
    }
    EXPECT_LT(now_ - only(a).config_since, 2 * kSecond);
    use(a, "2", {});
    run(kSecond);
    EXPECT_EQ(a.count(NoticeKind::agrees), 1);
    EXPECT_FALSE(only(a).difference);
}

TEST_F(Peers, ADifferenceThatCannotBeNamedIsToldAllTheSame) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    b.report.config = 2;  // without a digest it cannot answer
    say(b);
    run(3 * kSecond);
    EXPECT_EQ(a.count(NoticeKind::differs), 1);
    EXPECT_FALSE(only(a).difference);
}

TEST_F(Peers, ADirectorThatIsHeardAgainDoesNotHaveItsFormerElectionState) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    Effects unsent;
    b.channel->set_election_states({{.group = kRouter, .is_master = false}}, unsent);
    run(kSecond);
    ASSERT_EQ(a.channel->peers().list.at(0).election_states.size(), 1U);

    is_lost_ = [&a](const Node&, const Node& to) { return &to == &a; };
    run(kSilence + kSecond);
    b.channel->set_election_states({{.group = kRouter, .is_master = true}}, unsent);
    b.sent.clear();
    run(kInterval);
    ASSERT_EQ(only(a).state, PeerState::gone);

    for (const auto& datagram : std::exchange(b.sent, {})) {
        deliver(a, {b.address, "eth0", 255}, datagram);
        const auto peer = a.channel->peers().list.at(0);
        for (const auto& state : peer.election_states | std::views::values)
            EXPECT_TRUE(state.is_master);
    }
    EXPECT_EQ(only(a).state, PeerState::present);
}

// Three directors with hundreds of routers and choices.
class LargeTables : public Peers {
protected:
    static constexpr std::uint64_t kEntries = 300;

    // Each director leaves out the entry `missing`, and gives the entry `odd` other values.
    void set_tables(Node& node, std::uint64_t odd, std::uint64_t missing) {
        auto& own = tables_[node.report.id] = {};
        for (std::uint64_t entry = 1; entry <= kEntries; ++entry) {
            if (entry == missing) continue;
            const auto id = 1000 * node.report.id + entry;
            own.roles.push_back({id, entry == odd ? RouterRole::master : RouterRole::backup});
            own.choices.push_back({.service = id, .server = entry == odd ? 2U : 1U});
            own.election_states.push_back({.group = id, .is_master = entry == odd});
        }

        Effects effects;
        node.channel->set_choices(now_, own.choices, effects);
        node.channel->set_election_states(own.election_states, effects);
        carry(node, effects);
        node.report.roles = own.roles;
        say(node);
    }

    void SetUp() override {
        for (const auto* name : {"lb-a", "lb-b", "lb-c"})
            set_tables(add(name), 0, 0);
        run(2 * kSecond);
    }

    void expect_election_states(const Node& node) {
        const auto peers = node.channel->peers().list;
        ASSERT_EQ(peers.size(), 2U);
        for (const auto& peer : peers)
            EXPECT_TRUE(
                std::ranges::equal(peer.election_states | std::views::values, tables_[peer.id].election_states));
    }

    void expect_choices(const Node& node) {
        std::vector<Choice> expected;
        for (const auto& [id, tables] : tables_)
            if (id != node.report.id) expected.insert(expected.end(), tables.choices.begin(), tables.choices.end());
        EXPECT_TRUE(std::ranges::equal(node.channel->choices(), expected, std::equal_to<Choice>()));
    }

    std::map<std::uint64_t, Tables> tables_;
};

TEST_F(LargeTables, AreNotRepeatedWhileNothingChangesAndYetStay) {
    nodes_[0].sent.clear();
    run(10 * kInterval);

    // A hello; and for each of the two others a report, choices, election states and digests.
    EXPECT_EQ(nodes_[0].sent.size(), 10 * (1 + 2 * 4U));
    expect_election_states(nodes_[1]);
    expect_choices(nodes_[1]);
}

TEST_F(LargeTables, AreRelayedWholeToADirectorThatHearsOnlyTheThird) {
    is_lost_ = [](const Node& from, const Node& to) { return from.report.id + to.report.id == 3; };
    run(5 * kSecond);
    expect_election_states(nodes_[0]);
    expect_election_states(nodes_[1]);
}

TEST_F(LargeTables, AgreeSoonAfterAnyChangesAndLosses) {
    for (unsigned seed = 0; seed < 12 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        std::minstd_rand random(seed + 1);
        is_lost_ = [&random, percent = random() % 100](const Node&, const Node&) { return random() % 100 < percent; };
        for (int change = 0; change < 4; ++change) {
            set_tables(nodes_[random() % 3], kEntries - random() % 2, kEntries - 2 - random() % 2);
            run(std::chrono::milliseconds(random() % 700));
        }

        is_lost_ = [](const Node&, const Node&) { return false; };
        run(kSilence + 2 * kInterval);
        for (const auto& node : nodes_) {
            expect_election_states(node);
            expect_choices(node);
        }
    }
}

TEST_F(Peers, ThousandsOfRoutersAndManyDirectorsFitIntoTheMemoryThatIsThereForThem) {
    auto& a = add("lb-a");
    auto& b = add("lb-b");
    for (std::uint64_t i = 0; i < 5000; ++i)
        b.report.roles.push_back({i, RouterRole::master});
    a.report.roles = {{1999, RouterRole::master}};
    say(a);
    say(b);
    run(2 * kSecond);
    EXPECT_THAT(only(a).contested, testing::ElementsAre(1999U)) << "reports of several messages are put together";
    b.report.roles.clear();
    say(b);
    for (int i = 0; i < 20; ++i)
        add("lb-" + std::to_string(i));
    run(kSecond);
    EXPECT_EQ(a.channel->members().size(), kMaxMembers);
    EXPECT_GT(ignored(a, Ignored::full), 0U);
}

}  // namespace
}  // namespace lvs::heartbeat
