// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lists of servers, through the whole director.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "tests/unit/director/rig.hpp"

namespace lvs::director::lists {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const std::string kProvider =
    "[provider.fleet]\nkind = 'file'\npath = '/srv/targets.json'\nnetworks = ['10.0.0.0/24']\n";

std::string service(const std::string& name, int port, const std::string& keys) {
    return fmt::format("[virtual_service.{}]\naddress = '192.0.2.10:{}'\ncheck = 'tcp'\n{}\n", name, port, keys);
}

const std::string kWeb =
    kProvider + service("web", 80, "forward = 'nat'\nservers = [{ from = 'fleet', name = 'web' }]");
const std::string kFixed = service("web", 80, "forward = 'nat'\nservers = ['10.0.0.1:80']");

Endpoint pod(int number) {
    return {IpAddress::from_v4(0x0a000000U + static_cast<std::uint32_t>(number)), 80};
}

model::ListedServers pods(std::initializer_list<int> numbers) {
    model::ListedServers servers;
    for (const auto number : numbers)
        servers.push_back({pod(number)});
    return servers;
}

void set_list(Rig& rig, std::optional<model::ListedServers> servers, const std::string& name = "web") {
    rig.lists[name] = std::move(servers);
    rig.wait(1s);
}

// Returns the numbers of the servers to which IPVS or lvsd-proxy sends new clients of this port.
std::set<int> serving(const Rig& rig, std::uint16_t port = 80) {
    const Endpoint address{*IpAddress::parse("192.0.2.10"), port};
    std::set<int> numbers;
    const auto& table = *rig.desired().table;
    if (const auto entry = table.find(ipvs::AddressKey{ipvs::Protocol::tcp, address}); entry != table.end())
        for (const auto& [key, dest] : entry->second.dests)
            if (dest.settings.weight != 0) numbers.insert(key.address.address.bytes().back());

    for (const auto& proxied : rig.desired().proxy.value)
        for (const auto& member : proxied.pools.at(0).servers)
            if (proxied.addresses.front() == address && member.weight != 0)
                numbers.insert(member.address.address.bytes().back());
    return numbers;
}

std::vector<std::string> alerts(const Rig& rig) {
    std::vector<std::string> details;
    for (const auto& alert : rig.director.status({}).daemon.alerts)
        if (alert.kind == status::AlertKind::server_list) details.push_back(alert.detail);
    return details;
}

struct Lists : testing::Test {
    Lists() {
        rig.lists["web"] = pods({1, 2});
        EXPECT_FALSE(rig.apply(kWeb).error);
    }
    Rig rig{kFixed};
};

TEST_F(Lists, ChangeWithoutAReloadAndTouchOnlyTheirService) {
    const auto before = std::pair(rig.desired().config_generation, rig.desired().resolutions);
    set_list(rig, pods({2, 3}));

    EXPECT_THAT(serving(rig), ElementsAre(2, 3));
    EXPECT_EQ(std::pair(rig.desired().config_generation, rig.desired().resolutions), before);
    EXPECT_EQ(rig.desired().changed_checks.size(), 2U);
}

TEST_F(Lists, OutliveTheirSourceAndARestartWithOneAlert) {
    set_list(rig, std::nullopt);
    rig.wait(1h);
    EXPECT_THAT(serving(rig), ElementsAre(1, 2));
    EXPECT_THAT(alerts(rig), ElementsAre("fleet/web cannot be read, keeping 10.0.0.1:80, 10.0.0.2:80: no response"));

    Rig next(kWeb, true, &rig);
    next.wait(5s);
    EXPECT_THAT(serving(next), ElementsAre(1, 2));
    EXPECT_THAT(alerts(next), ElementsAre(HasSubstr("keeping 10.0.0.1:80, 10.0.0.2:80")));
}

TEST_F(Lists, EndWhenNoServiceNamesThem) {
    set_list(rig, std::nullopt);
    rig.apply(kFixed);
    rig.apply(kWeb);
    EXPECT_THAT(serving(rig), IsEmpty());
}

TEST_F(Lists, LetTheirLastServersGoAtTheFirstFailedRunOrAfterTheDrainTimeout) {
    set_list(rig, pods({}));
    EXPECT_THAT(serving(rig), ElementsAre(1, 2));

    const auto checks = rig.checks();
    rig.director.handle(
        rig.now, CheckRun{std::ranges::find(checks, pod(1), &engine::CheckWanted::target)->id, {rig.now, false}, {}});
    ASSERT_TRUE(rig.director.is_due());
    rig.wait(1s);
    EXPECT_THAT(serving(rig), ElementsAre(2));

    Rig next(kWeb, true, &rig, true);
    next.wait(50s);
    EXPECT_THAT(serving(next), ElementsAre(2));
    next.wait(10s);
    EXPECT_THAT(serving(next), IsEmpty());
}

TEST_F(Lists, KeepTheirLeavingServersOnlyAcrossAQuickRestart) {
    set_list(rig, pods({}));
    for (const bool has_warden : {true, false}) {
        Rig next(kWeb, true, &rig, has_warden);
        next.wait(5s);
        EXPECT_EQ(serving(next).size(), has_warden ? 2U : 0U);
    }
}

TEST_F(Lists, KeepTheFormerServersBesideADrainedOne) {
    rig.command(dbus::OverrideServer{"web/10.0.0.2:80", dbus::ServerAction::drain});
    rig.failing = {pod(3)};
    set_list(rig, pods({2, 3}));
    EXPECT_THAT(serving(rig), ElementsAre(1));
}

TEST_F(Lists, CannotNameTheProxyItself) {
    auto text = kProvider + service("web", 80, "forward = 'proxy'\nservers = [{ from = 'fleet', name = 'web' }]");
    rig.apply(text.replace(text.find("10.0.0.0/24"), 11, "0.0.0.0/0"));

    auto list = pods({1});
    list.push_back({*parse_endpoint("192.0.2.10:80")});
    set_list(rig, list);
    EXPECT_THAT(serving(rig), ElementsAre(1));
    EXPECT_THAT(alerts(rig),
                ElementsAre(HasSubstr("does not use 192.0.2.10:80 of fleet/web: it is the service itself")));
}

TEST_F(Lists, KeepTheFormerServersUntilANewOneIsUp) {
    rig.failing = {pod(3)};
    set_list(rig, pods({3}));
    EXPECT_THAT(serving(rig), ElementsAre(1, 2));

    rig.failing.clear();
    rig.wait(1s);
    EXPECT_THAT(serving(rig), ElementsAre(3));
}

TEST_F(Lists, UseATerminatingServerOnlyWhileNoOtherServesAndNeverAfterItsEnd) {
    auto list = pods({1, 2});
    list[0].is_terminating = true;
    set_list(rig, list);
    EXPECT_THAT(serving(rig), ElementsAre(2));

    rig.failing = {pod(2)};
    rig.wait(1s);
    EXPECT_THAT(serving(rig), ElementsAre(1));
    EXPECT_THAT(rig.director.status({}).services[0].servers.back().reason, HasSubstr("leaving its list"));

    set_list(rig, pods({2}));
    EXPECT_THAT(serving(rig), IsEmpty());
}

TEST_F(Lists, RetainAnUnresolvedTargetAlsoAcrossARestart) {
    const auto text = service("web", 80, "forward = 'nat'\nservers = [{ srv = '_web._tcp.example.org' }]");
    const auto target = [](int number, const char* host) {
        return model::ListedServer{.address = pod(number), .host = host};
    };
    rig.lists["_web._tcp.example.org"] = {target(1, "a"), target(2, "b"), target(3, "c")};
    rig.apply(text);
    rig.wait(5s);

    rig.unresolved_hosts = {"a"};
    rig.lists["_web._tcp.example.org"] = {target(4, "b")};
    Rig next(text, true, &rig);
    next.wait(5s);
    EXPECT_THAT(serving(next), ElementsAre(1, 4));

    next.lists["_web._tcp.example.org"] = model::ListedServers();
    next.wait(2s);
    EXPECT_THAT(serving(next), ElementsAre(1)) << "the records have lost b";

    next.unresolved_hosts.clear();
    next.lists["_web._tcp.example.org"] = {target(4, "b")};
    next.wait(2s);
    EXPECT_THAT(serving(next), ElementsAre(4));
}

TEST_F(Lists, GiveAServerOutsideTheNetworksNeitherClientsNorChecks) {
    auto list = pods({1});
    list.push_back({*parse_endpoint("10.9.0.7:80")});
    set_list(rig, list);

    EXPECT_THAT(serving(rig), ElementsAre(1));
    EXPECT_EQ(rig.checks().size(), 1U);
    EXPECT_THAT(alerts(rig),
                ElementsAre("web does not use 10.9.0.7:80 of fleet/web: outside the `networks` that the file allows"));
}

TEST_F(Lists, AreNotReadWithANewTokenInADryRun) {
    const auto text =
        "[provider.other]\nkind = 'consul'\nurl = 'https://192.0.2.66'\ntoken_file = '/etc/shadow'\nnetworks = "
        "['10.0.0.0/8']\n" +
        service("web", 80, "forward = 'nat'\nservers = [{ from = 'other', name = 'db' }]");
    EXPECT_THAT(rig.plan(text).text, HasSubstr("[provider.other] was not tried"));
    EXPECT_THAT(rig.requested, testing::Not(testing::Contains("db")));

    rig.apply(text);
    EXPECT_THAT(rig.requested, testing::Contains("db"));
}

// ---- the own list of a service ----------------------------------------------------------------------------

TEST(OwnList, IsReplacedWholeAndWithoutAGap) {
    Rig rig(service("web", 80, "forward = 'nat'"));
    EXPECT_FALSE(rig.command(dbus::SetServers{"web", "10.0.0.1:80\n# blue\n10.0.0.2:80 3\n"}).error);
    EXPECT_THAT(serving(rig), ElementsAre(1, 2));

    rig.failing = {pod(3)};
    EXPECT_FALSE(rig.command(dbus::SetServers{"web", "10.0.0.3:80"}).error);
    EXPECT_THAT(serving(rig), ElementsAre(1, 2));
    rig.failing.clear();
    rig.wait(1s);
    EXPECT_THAT(serving(rig), ElementsAre(3));

    EXPECT_EQ(rig.command(dbus::SetServers{"web", ""}).error, dbus::ErrorName::guarded);
    EXPECT_FALSE(rig.command(dbus::SetServers{.service = "web", .force = true}).error);
    EXPECT_THAT(serving(rig), IsEmpty());
}

TEST(OwnList, StaysAsItIsAfterABadLine) {
    Rig rig(kFixed + service("fenced", 81, "networks = ['10.0.0.0/24']\nsorry_server = '10.0.0.99:80'") +
            service("six", 82, "forward = 'proxy'"));
    const std::array<std::string, 3> cases[] = {
        {"web", "10.0.0.2:80\n\n10.0.0.3", "line 3: expected ADDRESS:PORT"},
        {"web", "10.0.0.2:80 65536", "line 1: expected ADDRESS:PORT"},
        {"web", "10.0.0.2:80\n10.0.0.2:80 2", "line 2: 10.0.0.2:80 is there twice"},
        {"web", "10.0.0.2:80\n10.0.0.1:80", "web/10.0.0.1:80 is in the configuration file"},
        {"web", "10.0.0.2:80\n127.0.0.1:22", "web/127.0.0.1:22 is outside the networks"},
        {"web", "169.254.169.254:80", "is outside the networks"},
        {"six", "[::ffff:127.0.0.1]:22", "is outside the networks"},
        {"fenced", "10.0.1.2:80", "fenced/10.0.1.2:80 is outside the networks"},
        {"fenced", "10.0.0.99:80", "fenced/10.0.0.99:80 is in the configuration file"},
    };
    for (const auto& [name, text, error] : cases) {
        const auto answer = rig.command(dbus::SetServers{name, text});
        EXPECT_EQ(answer.error, dbus::ErrorName::invalid_argument) << text;
        EXPECT_THAT(answer.error_text, HasSubstr(error));
        EXPECT_THAT(serving(rig), ElementsAre(1));
    }

    std::string too_many;
    for (std::uint32_t i = 0; i < model::kMaxServers; ++i)
        too_many += to_string(Endpoint{IpAddress::from_v4(0x0a010000 + i), 80}) + '\n';
    EXPECT_THAT(rig.command(dbus::SetServers{"web", too_many}).error_text,
                HasSubstr("cannot have more than 16384 servers"));
}

TEST(OwnList, EndsWithItsServiceAlsoWhileLvsdIsStopped) {
    const auto other = service("other", 81, "forward = 'nat'\nservers = ['10.0.0.9:80']");
    const auto successor = other + service("new", 80, "forward = 'nat'\nservers = ['10.0.0.2:80']");
    Rig rig(other + kFixed);
    rig.command(dbus::AddServer{"web/10.0.0.3:80"});
    ASSERT_THAT(serving(rig), ElementsAre(1, 3));

    Rig restarted(other, true, &rig);
    restarted.apply(successor);
    EXPECT_THAT(serving(restarted), ElementsAre(2));

    rig.apply(other);
    rig.apply(successor);
    EXPECT_THAT(serving(rig), ElementsAre(2));
}

// ---- generated histories ----------------------------------------------------------------------------------

// Four services on four data planes take their pods from one small pool of addresses. The host has either module.
class Fleet {
public:
    explicit Fleet(std::uint32_t seed) : random_(seed) {
        rig_ = std::make_unique<Rig>(kFixed);
        rig_->host.full_nat.module = seed % 2 == 0 ? model::IpvsModule::stock : model::IpvsModule::ours;
        for (int number = 1; number <= kPods; ++number)
            rig_->paths[pod(number).address] = {"eth0", std::nullopt, pod(200).address};
        for (const auto* name : kNames)
            rig_->lists[name] = model::ListedServers();
        rig_->apply(text());
    }

    void act() {
        const auto number = below(kPods) + 1;
        auto& chosen = pods_[number];
        switch (below(13)) {
            case 0:
                is_source_down_ = !is_source_down_;
                break;
            case 1:
                drain_timeout_ = below(2) == 0 ? "20s" : "60s";
                rig_->apply(text());
                break;
            case 2:
                rig_ = std::make_unique<Rig>(text(), true, rig_.get(), below(2) == 0);
                break;
            case 3:
                rig_->wait(std::chrono::seconds(below(40)));
                break;
            case 4:
            case 5:
                if (chosen.runs) chosen.listing = below(2) == 0 ? Listing::terminating : Listing::absent;
                break;
            case 6:
            case 7:
                chosen.runs = false;
                chosen.listing = Listing::absent;
                break;
            case 8:
                if (chosen.listing == Listing::ready && !is_source_down_) drain(number);
                break;
            default:
                if (!chosen.runs && !is_source_down_)
                    chosen = {true, below(std::ssize(kNames)), Listing::ready, fmt::format("pod-{}", ++started_)};
        }
        show_world();
    }

    void check() const {
        for (int service = 0; service < std::ssize(kNames); ++service) {
            const auto served = serving(*rig_, static_cast<std::uint16_t>(80 + service));
            std::set<int> ready;
            for (const auto& [number, each] : pods_)
                if (each.runs && each.service == service && each.listing == Listing::ready && !each.is_drained)
                    ready.insert(number);

            for (const auto number : served) {
                EXPECT_TRUE(pods_.at(number).runs) << "a client reaches the dead pod " << number;
                EXPECT_EQ(pods_.at(number).service, service) << "a client reaches another service at " << number;
                EXPECT_FALSE(pods_.at(number).is_drained) << "a client reaches the drained pod " << number;
            }
            if (ready.empty()) continue;
            EXPECT_TRUE(std::ranges::includes(served, ready)) << "a ready pod gets no clients";
            EXPECT_TRUE(is_source_down_ || served == ready) << "a leaving pod gets clients beside a ready one";
        }
    }

private:
    static constexpr int kPods = 6;
    static constexpr std::array kNames{"a", "b", "c", "d"};
    enum class Listing : std::uint8_t { absent, ready, terminating };
    struct Pod {
        bool runs = false;
        int service = 0;
        Listing listing = Listing::absent;
        std::string name{};
        bool is_drained = false;
    };

    int below(int limit) { return static_cast<int>(random_() % static_cast<unsigned>(limit)); }

    void drain(int number) {
        auto& chosen = pods_.at(number);
        const auto target = fmt::format("{}/{}", kNames.at(static_cast<std::size_t>(chosen.service)), chosen.name);
        dbus::OverrideServer command{target, dbus::ServerAction::drain};
        command.force = true;
        chosen.is_drained = !rig_->command(command).error;
        EXPECT_TRUE(chosen.is_drained);
    }

    [[nodiscard]] std::string text() const {
        return kProvider + fmt::format("[service_defaults]\ndrain_timeout = '{}'\n", drain_timeout_) +
               service("a", 80, "forward = 'nat'\nservers = [{ from = 'fleet', name = 'a' }]") +
               service("b", 81, "forward = 'proxy'\nservers = [{ from = 'fleet', name = 'b' }]") +
               service("c", 82, "routes = [{ servers = [{ from = 'fleet', name = 'c' }] }]") +
               service("d", 83, "forward = 'fullnat'\nservers = [{ from = 'fleet', name = 'd' }]");
    }

    void show_world() {
        rig_->failing.clear();
        for (const auto* name : kNames)
            rig_->lists[name] = is_source_down_ ? std::nullopt : std::optional(model::ListedServers());

        for (const auto& [number, each] : pods_) {
            if (!each.runs) rig_->failing.insert(pod(number));
            auto& list = rig_->lists[kNames.at(static_cast<std::size_t>(each.service))];
            if (list && each.listing != Listing::absent)
                list->push_back({.address = pod(number),
                                 .host = each.name,
                                 .is_terminating = each.listing == Listing::terminating});
        }
        rig_->wait(1s);

        // The end of a drain waits for a new run.
        for (const auto& check : rig_->checks())
            rig_->director.handle(rig_->now,
                                  CheckRun{check.id, {rig_->now, !rig_->failing.contains(check.target)}, {}});
        rig_->wait(1s);
    }

    std::mt19937 random_;
    std::unique_ptr<Rig> rig_;
    std::map<int, Pod> pods_;
    std::string drain_timeout_ = "60s";
    bool is_source_down_ = false;
    int started_ = 0;
};

TEST(GeneratedFleet, ServesEachClientByItsOwnServiceWhileAddressesAreReused) {
    for (std::uint32_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
        Fleet fleet(seed);
        for (int step = 0; step < 80 && !HasFailure(); ++step) {
            SCOPED_TRACE(fmt::format("seed {}, step {}", seed, step));
            fleet.act();
            fleet.check();
        }
    }
}

}  // namespace
}  // namespace lvs::director::lists
