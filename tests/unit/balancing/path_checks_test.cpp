// SPDX-License-Identifier: GPL-2.0-or-later
//
// Path checks without any client: after an apply, and for UDP. flows_test.cpp has those that samples ask for.
#include <fmt/core.h>

#include <random>

#include "tests/unit/director/rig.hpp"

namespace lvs::director::path_checks_test {
namespace {

using namespace std::chrono_literals;
using Numbers = std::set<unsigned>;

// A service with direct routing whose servers 10.1.0.N pass their own checks.
class Site {
public:
    Site(std::string keys, const Numbers& servers) : keys_(std::move(keys)) {
        rig_.emplace(config(servers), false);
        pass(2s);
    }

    void apply(const Numbers& servers) { (void)rig_->apply(config(servers)); }
    void rename(const Numbers& servers) {
        name_ += "x";
        apply(servers);
    }

    void restart(const Numbers& servers) {
        const auto former = std::make_unique<Rig>(config(servers), false, &*rig_);
        rig_.emplace(config(servers), false, former.get());
    }

    void pass(Duration time) {
        for (const auto end = rig_->now + time; rig_->now < end; rig_->wait(1s))
            for (const auto& check : rig_->checks())
                run(check);
    }

    void sample_client_of(unsigned server) {
        const flows::Flow flow{.port = 53, .client = {IpAddress::from_v4(99), 1}, .request = {.passed = flows::kSmall}};
        FlowsSampled sampled{.request = rig_->wanted_sample.value(), .sample = {.flows = {flow}, .packets = {1}}};
        sampled.servers[key_of(sampled.request, flow)] = {IpAddress::from_v4(0x0a010000 + server), 53};
        rig_->director.handle(rig_->now, sampled);
    }

    [[nodiscard]] Numbers in_use() const {
        Numbers numbers;
        for (const auto& [key, entry] : *rig_->desired().table)
            for (const auto& [server, dest] : entry.dests)
                if (std::holds_alternative<ipvs::AddressKey>(key) && dest.settings.weight != 0)
                    numbers.insert(server.address.address.bytes().back());
        return numbers;
    }

    [[nodiscard]] bool pages() const { return std::ranges::any_of(status().daemon.alerts, &status::Alert::is_urgent); }

    [[nodiscard]] status::Snapshot status() const { return rig_->director.status({}); }
    [[nodiscard]] std::size_t via_entries() const { return rig_->desired().vias.size(); }

    Numbers refusing, silent;  // only on the virtual address
    std::string other_server;  // a further entry of `servers`

private:
    [[nodiscard]] std::string config(const Numbers& servers) const {
        auto text = fmt::format("[virtual_service.{}]\naddress = '10.0.0.10:53'\nforward = 'dr'\n{}\nservers = [",
                                name_, keys_);
        for (const auto number : servers)
            text += fmt::format("'10.1.0.{}',", number);
        return text + other_server + "]\n";
    }

    void run(const engine::CheckWanted& check) {
        const unsigned server = check.via_mark ? check.via_mark->server.bytes().back() : 0;
        const bool passes = !refusing.contains(server) && !silent.contains(server);
        const auto took = silent.contains(server) ? check.check->timeout : 1ms;
        rig_->director.handle(rig_->now, CheckResult{.id = check.id, .verdict = {passes, "tried"}, .took = took});
    }

    std::string keys_;
    std::string name_ = "s";
    std::optional<Rig> rig_;
};

// Whatever an apply adds: the clients go only to servers that work, or to all if none does. Then nothing is left over.
TEST(PathChecks, AnApplyGivesNoClientsToAServerThatFailsThem) {
    for (unsigned seed = 1; seed <= 100; ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        std::mt19937 random(seed);
        const auto chance = [&random] { return random() % 2 == 0; };

        Site site(chance() ? "check.kind = 'tcp'" : "", {1});
        const bool keeps_first = chance();
        Numbers servers = keeps_first ? Numbers{1} : Numbers{};
        Numbers working = servers;
        for (unsigned number = 2, last = 2 + random() % 4; number <= last; ++number) {
            servers.insert(number);
            auto& faulty = chance() ? site.refusing : site.silent;
            (chance() ? working : faulty).insert(number);
        }

        site.apply(servers);
        site.pass(8s);
        if (chance()) site.rename(servers);
        site.pass(8s);
        if (chance() && !working.empty()) site.restart(servers);
        site.pass(8s);
        ASSERT_EQ(site.in_use(), working.empty() ? servers : working);
        ASSERT_EQ(site.pages(), working.empty() && !site.refusing.empty());

        site.refusing.clear();
        site.silent.clear();
        site.pass(4s);
        ASSERT_EQ(site.in_use(), servers);
        ASSERT_FALSE(site.pages());
        ASSERT_EQ(site.via_entries(), 0U);
    }
}

TEST(PathChecks, AStartAndAnUnchangedServerGetNone) {
    Site site("", {1, 2});
    EXPECT_EQ(site.via_entries(), 0U);

    site.apply({1, 2, 3});
    EXPECT_EQ(site.via_entries(), 1U);
}

TEST(PathChecks, ACheckThatNeverGetsAResponseIsANoteAndIsGivenUp) {
    Site site("", {1});
    site.silent = {1, 2};
    site.apply({1, 2});
    site.pass(10s);
    EXPECT_EQ(site.status().daemon.notes.size(), 1U);
    EXPECT_FALSE(site.pages());

    site.pass(1min);
    EXPECT_TRUE(site.status().daemon.notes.empty());
    EXPECT_EQ(site.via_entries(), 0U);
    EXPECT_EQ(site.in_use(), (Numbers{1, 2}));
}

TEST(PathChecks, AControlHasTheSameMethodAndCouldServe) {
    for (const auto* control : {"forward = 'nat'", "weight = 0"}) {
        Site site("", {3});
        site.other_server = fmt::format("{{ address = '10.1.0.9', {} }}", control);
        site.silent = {1, 2};
        site.apply({1, 2});
        site.pass(10s);
        EXPECT_TRUE(site.in_use().contains(1) && site.in_use().contains(2)) << control;
    }
}

TEST(PathChecks, ARealClientOrAKeyOutweighsTheCheck) {
    for (const bool has_key : {false, true}) {
        Site site(has_key ? "check_paths = false" : "", {1});
        site.silent = {2};
        site.apply({1, 2});
        site.pass(5s);
        ASSERT_EQ(site.in_use().contains(2), has_key);

        site.sample_client_of(2);
        site.pass(5s);
        EXPECT_EQ(site.in_use(), (Numbers{1, 2}));
    }
}

TEST(PathChecks, ManyServersThatAllRefusePageSoon) {
    Numbers all;
    for (unsigned number = 1; number <= 100; ++number)
        all.insert(number);
    Site site("", all);

    all.insert(101);
    site.refusing = all;
    site.apply(all);
    site.pass(12s);
    EXPECT_TRUE(site.pages());
}

TEST(PathChecks, AServerThatIsOutServesWhenNoOtherCan) {
    Site site("", {1});
    site.refusing = {2};
    site.apply({1, 2});
    site.pass(5s);
    ASSERT_EQ(site.in_use(), Numbers{1});

    site.apply({2});
    EXPECT_EQ(site.in_use(), Numbers{2});
}

TEST(PathChecks, UdpWithDirectRoutingIsCheckedAllTheTime) {
    Site site("protocol = 'udp'\ncheck = { kind = 'dns', name = 'example.org' }", {1, 2});
    site.silent = {1, 2};
    site.restart({1, 2});
    site.pass(2min);
    ASSERT_FALSE(site.pages());

    site.silent = {};
    site.pass(5min);
    ASSERT_EQ(site.in_use(), (Numbers{1, 2}));

    site.silent = {1};
    site.pass(3s);
    EXPECT_EQ(site.in_use(), Numbers{2});

    site.silent = {1, 2};
    site.pass(3s);
    EXPECT_TRUE(site.pages());
    EXPECT_EQ(site.in_use(), (Numbers{1, 2}));
}

}  // namespace
}  // namespace lvs::director::path_checks_test
