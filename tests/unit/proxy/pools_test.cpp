// SPDX-License-Identifier: GPL-2.0-or-later
//
// Pools from the file to the Balancer: shared limits and persistence, the cost of a verdict, and new addresses.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "lvsd/proxy/slot_table.hpp"
#include "tests/unit/director/rig.hpp"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

// A director with one worker.
class PoolSite {
public:
    void configure(const std::string& text) {
        worker_.memory->used_rows = 1;
        auto wanted = Rig(text).desired().proxy.value;
        slots_.update(worker_.now, wanted);
        services_.resize(wanted.size());
        for (std::size_t i = 0; i < wanted.size(); ++i) {
            if (!services_[i]) services_[i] = std::make_shared<proxy::ServiceState>();
            auto& config = services_[i]->config;
            const auto& each = wanted[i];
            config = std::make_shared<proxy::ServiceConfig>(each.mode, each.routes, each.pools, each.settings,
                                                            each.name, config.get());
        }
    }
    // Returns the port of the server that gets the request and never answers; 0: the request waits.
    int ask(std::size_t service, std::size_t path, std::uint32_t client) {
        worker_.service = services_[service % services_.size()];
        const auto before = worker_.servers.size();
        worker_.send(worker_.connect(IpAddress::from_v4(client)),
                     fmt::format("GET /{} HTTP/1.1\r\nHost: a\r\n\r\n", path));
        if (worker_.servers.size() == before) return 0;
        return static_cast<proxy::ServerConnection*>(worker_.servers.back()->connection)->address.port;
    }

private:
    proxy::Rig worker_{proxy::config_with(proxy::Mode::http, {})};
    proxy::SlotTable slots_{*worker_.memory, worker_.now};
    std::vector<std::shared_ptr<proxy::ServiceState>> services_;
};

TEST(SharedPool, SplittingARouteOrAServiceChangesNoLimitAndNoPersistentClientsServer) {
    const std::array schedulers{"rr", "wrr", "lc", "wlc", "sh", "mh", "fo"};
    const std::string one = "[virtual_service.a]\naddress = '192.0.2.1:80'\n",
                      two = "[virtual_service.b]\naddress = '192.0.2.2:81'\n";
    const std::string http = "routes = [{ group = 'g' }]\n", tcp = "forward = 'proxy'\ngroups = ['g']\n";
    const std::string halves = "routes = [{ path = '/0', group = 'g' }, { path = '/1', group = 'g' }]\n";
    const std::vector<std::pair<std::string, std::string>> splits{
        {http, halves}, {http, http + two + http}, {http, halves + two + tcp}, {tcp, tcp + two + tcp}};
    for (unsigned seed = 0; seed < 2 * splits.size() * schedulers.size(); ++seed) {
        std::mt19937 random(seed);
        const bool is_persistent = seed % 2 == 0;
        const std::string scheduler = schedulers.at(seed / 8);
        const bool is_hashed = scheduler == "sh" || scheduler == "mh";
        auto group = fmt::format("[server_group.g]\nscheduler = '{}'\n{}servers = [", scheduler,
                                 is_persistent ? "persistence = '1m'\n" : "");
        std::map<int, std::size_t> room;
        for (int port = 2 + static_cast<int>(random() % 3); port > 0; --port) {
            room[port] = 1 + random() % 9;
            group += fmt::format("{{ address = '10.0.0.1:{}', weight = {}, upper_threshold = {} }},", port,
                                 1 + random() % 4, room[port]);
        }
        group += "]\n" + one;
        const auto& [before, after] = splits[seed / 2 % splits.size()];
        SCOPED_TRACE(group + after);
        PoolSite whole, split;
        whole.configure(group + before);
        split.configure(group + before);
        const auto moment = random() % 8;
        std::map<std::uint32_t, int> server_of;
        for (unsigned i = 0; i < 40; ++i) {
            if (i == moment) split.configure(group + after);
            const auto service = random(), path = random() % 2;
            const auto client = static_cast<std::uint32_t>(1 + random() % 6);
            const int expected = whole.ask(service, path, client), got = split.ask(service, path, client);
            const auto has_room = [](const auto& each) { return each.second != 0; };
            const bool is_pinned = (is_persistent || is_hashed) && server_of.contains(client);
            const bool finds_room = is_pinned ? room[server_of[client]] != 0 : std::ranges::any_of(room, has_room);
            if (is_hashed && !is_pinned)
                ASSERT_EQ(got, expected) << i;
            else
                ASSERT_EQ(got != 0, finds_room) << i;
            ASSERT_TRUE(is_persistent || (got == 0) == (expected == 0)) << i;
            if (got == 0) continue;
            ASSERT_NE(room[got]--, 0U) << "beyond the limit";
            ASSERT_TRUE(!is_pinned || got == server_of[client]) << i;
            server_of[client] = got;
        }
    }
}

TEST(SharedPool, AVerdictChangesOneServerHoweverManyRoutesThereAre) {
    std::string text =
        "[server_group.g]\ncheck = 'tcp'\nservers = ['10.0.0.1:1', '10.0.0.1:2']\n[virtual_service.s]\naddress = "
        "'192.0.2.1:80'\nroutes = [";
    for (int i = 1; i <= 50; ++i)
        text += fmt::format("{{ host = 'a{0}', servers = ['10.0.0.2:{0}'] }}, {{ host = 'b{0}', group = 'g' }},", i);
    Rig rig(text + "]");
    rig.wait(2s);
    const auto before = rig.desired().proxy;
    rig.director.handle(rig.now, CheckResult{rig.checks().at(0).id, {false, "refused"}});
    rig.wait(2s);
    const auto& after = rig.desired().proxy;
    EXPECT_EQ(after.generation, before.generation);
    EXPECT_EQ(rig.pools, (proxy::PoolChanges{{0, {1}}}));
    EXPECT_EQ(changes_between(before.value[0].pools[1].servers, after.value[0].pools[1].servers),
              (proxy::ServerChanges{{0, {*parse_endpoint("10.0.0.1:1"), 0}}}));
}

struct NewAddress : testing::TestWithParam<const char*> {
    NewAddress() {
        say("10.0.0.1", true);
        rig.looked_up = "10.0.0.2";
        rig.wait(1s);
    }
    void say(const std::string& address, bool is_up) {
        for (const auto& check : rig.checks())
            if (to_string(check.target.address) == address)
                rig.director.handle(rig.now, CheckResult{check.id, {is_up, ""}});
        rig.wait(1s);
    }
    std::string serving() const {
        std::string out;
        for (const auto& service : rig.desired().proxy.value)
            for (const auto& member : service.pools.at(0).servers)
                if (member.weight != 0) out += to_string(member.address.address);
        for (const auto& [key, service] : *rig.desired().table)
            for (const auto* address : {"10.0.0.1", "10.0.0.2"}) {
                const auto found = service.dests.find({Endpoint{*IpAddress::parse(address), 80}});
                if (found != service.dests.end() && found->second.settings.weight != 0) out += address;
            }
        return out;
    }
    static std::string file(const std::string& name = "s") {
        return "[virtual_service." + name + "]\naddress = '192.0.2.1:80'\nresolve = 'follow'\ncheck = 'tcp'\n" +
               GetParam();
    }
    Rig rig{file(), false};
};
INSTANTIATE_TEST_SUITE_P(Planes, NewAddress,
                         testing::Values("routes = [{ servers = ['app:80'] }]", "servers = ['app:80']\nforward = 'nat'",
                                         "servers = ['app:80']\nforward = 'proxy'"),
                         [](const auto& each) { return std::to_string(each.index); });

TEST_P(NewAddress, IsUpBeforeTheFormerOneLeaves) {
    EXPECT_EQ(serving(), "10.0.0.1");
    say("10.0.0.2", false);
    EXPECT_EQ(serving(), "10.0.0.1");
    say("10.0.0.2", true);
    EXPECT_EQ(serving(), "10.0.0.2");
}

TEST_P(NewAddress, IsAwaitedOnlyForTheDrainTimeout) {
    rig.wait(61s);
    EXPECT_EQ(serving(), "");
}

TEST_P(NewAddress, IsAwaitedAcrossReloadsUntilTheFirstDeadline) {
    say("10.0.0.2", false);
    rig.wait(30s);
    EXPECT_FALSE(rig.plan(file()).text.contains("10.0.0.1"));
    rig.apply(file("renamed") + "\nupper_threshold = 7");
    EXPECT_EQ(serving(), "10.0.0.1");
    EXPECT_EQ(rig.desired().config->services.at(0).servers.at(1).upper_threshold, 7U);
    rig.wait(31s);
    EXPECT_EQ(serving(), "");
}

TEST_P(NewAddress, IsAwaitedAcrossARestartUntilTheFirstDeadline) {
    rig.wait(30s);
    Rig next(file(), false, &rig, true);
    next.wait(20s);
    EXPECT_EQ(to_string(next.desired().config->services.at(0).servers.at(1).address), "10.0.0.1:80");
    next.wait(11s);
    EXPECT_EQ(next.desired().config->services.at(0).servers.size(), 1U);
}

TEST_P(NewAddress, LeavesNoFormerOneOfARemovedName) {
    auto text = file();
    rig.apply(text.replace(text.find("app"), 3, "other"));
    EXPECT_FALSE(serving().contains("10.0.0.1"));
}

TEST_P(NewAddress, LeavesNoFormerOneThatHasFailed) {
    say("10.0.0.1", false);
    say("10.0.0.1", true);
    EXPECT_EQ(serving(), "");
}

struct TwoNames : testing::Test {
    void answer(const char* name, const char* address) {
        rig.hosts[name] = address;
        rig.wait(31s);
    }
    void pass_checks() {
        for (const auto& check : rig.checks())
            rig.director.handle(rig.now, CheckResult{check.id, {true, ""}});
        rig.wait(1s);
    }
    std::string serving() const {  // the last digits of the addresses, by pool
        std::string out;
        for (const auto& pool : rig.desired().proxy.value.at(0).pools) {
            for (const auto& member : pool.servers)
                if (member.weight != 0) out += to_string(member.address.address).back();
            out += ';';
        }
        return out;
    }
    Rig rig{
        "[virtual_service.s]\naddress = '192.0.2.1:80'\nresolve = 'follow'\ncheck = 'tcp'\n"
        "drain_timeout = '10m'\nroutes = [{ path = '/a', servers = ['one:80'] }, { servers = ['two:80'] }]",
        false};
};

TEST_F(TwoNames, ThatPartAndMeetLeaveEachPoolItsOwnFormerServer) {
    for (const auto& names : {std::array{"one", "two"}, std::array{"two", "one"}}) {
        pass_checks();
        EXPECT_EQ(serving(), "1;1;");
        answer("one", "10.0.0.2");
        answer("two", "10.0.0.3");
        EXPECT_EQ(serving(), "1;1;");
        pass_checks();
        for (const auto* name : names)
            answer(name, "10.0.0.1");
        EXPECT_EQ(serving(), "2;3;");
    }
}

}  // namespace
}  // namespace lvs::director
