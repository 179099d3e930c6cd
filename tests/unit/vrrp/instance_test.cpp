// SPDX-License-Identifier: GPL-2.0-or-later
//
// One virtual router on its interface, without a kernel: a host that notes what it is asked for.
#include "vrrp/io/instance.hpp"

#include <gtest/gtest.h>
#include <linux/if_addr.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <vector>

#include "tests/unit/rights.hpp"

namespace lvs::vrrp::io {
namespace {

using namespace std::chrono_literals;

constexpr Time kBegin{1000s};

struct FakeHost : Host {
    void wake_owner() override {}
    void emit(RawEvent event) override { events.push_back(event); }
    AdvertPort* join(Instance&, const Link&, int& error) override {
        error = join_error;
        return error == 0 ? &port : nullptr;
    }
    void leave(Instance&, AdvertPort&) override {}
    void post(AddressJob job) override { jobs.push_back(job.kind); }
    [[nodiscard]] const Link* link(const std::string& name) const override {
        return name == other.name ? &other : &main;
    }
    std::expected<std::size_t, int> send_frames(int index, std::span<const FrameSocket::Frame> batch) override {
        const bool is_up = index == main.index ? main.up : other.up;
        if (!is_up) return std::unexpected(ENETDOWN);
        if (is_full) return std::unexpected(ENOBUFS);
        sent += batch.size();
        return batch.size();
    }
    bool may_emit(Time) override { return true; }
    [[nodiscard]] model::Heartbeat* heartbeat() const override { return nullptr; }
    int send_frame(int, std::span<const std::uint8_t> frame) override {
        frames.emplace_back(frame.begin(), frame.end());
        return 0;
    }
    [[nodiscard]] std::size_t problems(Problem what) const {
        return static_cast<std::size_t>(
            std::ranges::count_if(events, [&](const RawEvent& event) { return event.problem == what; }));
    }

    Link main{.index = 2,
              .name = "eth0",
              .up = true,
              .ups = 1,
              .mac = {},
              .addresses = {{.prefix = *parse_prefix("127.0.0.1/8"), .flags = 0}}};
    Link other{.index = 3, .name = "eth1", .up = true, .ups = 1, .mac = {}, .addresses = {}};
    AdvertPort port;
    std::vector<RawEvent> events;
    std::vector<AddressJob::Kind> jobs;
    std::vector<std::vector<std::uint8_t>> frames;
    std::size_t sent = 0;
    bool is_full = false;
    int join_error = 0;
};

Router router(std::initializer_list<const char*> addresses) {
    Router spec;
    spec.name = "web";
    spec.interface = "eth0";
    spec.virtual_mac = true;  // its adverts are frames, which the host sees
    spec.advert_interval = 200ms;
    for (const auto* address : addresses)
        spec.addresses.push_back(*parse_prefix(address));
    return spec;
}

class InstanceTest : public ::testing::Test {
protected:
    void SetUp() override {
        LVS_NEEDS(rights::has_program("ip") && rights::enter_network_namespace());
        ASSERT_EQ(std::system(rights::with_sbin("ip link set lo up").c_str()), 0);
    }
    // Adverts by a socket of the loopback interface.
    void use_socket(Router& spec) {
        auto socket = AdvertSocket::open(Family::ipv4, 1, "lo");
        ASSERT_TRUE(socket) << to_string(socket.error());
        host.port.socket = std::move(*socket);
        spec.virtual_mac = false;
    }
    void become_master(const Router& spec) {
        instance.emplace(host, 1U, Family::ipv4, spec);
        instance->update(now, &host.main);
        while (instance->state() != State::master)
            go_on();
        added();
    }
    void go_on() {
        ASSERT_TRUE(instance->deadline());
        now = std::max(now, *instance->deadline());
        instance->advance(now);
    }
    void added() {
        instance->addresses().on_result(now,
                                        {.kind = AddressJob::Kind::add, .router = 1, .device = 9, .complete = true});
    }
    static std::shared_ptr<AddressSet> set_with(RouteMessages route) {
        Plan plan;
        plan.routes.push_back(std::move(route));
        auto set = std::make_shared<AddressSet>(1, std::move(plan), nullptr);
        set->wanted = true;
        return set;
    }
    // Carries out the jobs in the kernel, and expects that no route or rule fails.
    static void work_off(AddressWriter& writer, const std::vector<AddressJob>& jobs) {
        ASSERT_TRUE(writer.start(0));
        for (const auto& job : jobs)
            writer.post(job);
        writer.stop();
        for (AddressResult result; writer.next(result);)
            EXPECT_EQ(result.route_error + result.route_removal.error, 0);
    }
    FakeHost host;
    std::optional<Instance> instance;
    Time now = kBegin;
    Pacer pacer{1'000'000, 64};
};

TEST_F(InstanceTest, ARestorationThatFallsDueWhileAReloadAddsAddressesWaitsForThem) {
    become_master(router({"10.0.0.1/24"}));
    for (int i = 0; i < 20; ++i) {  // somebody takes it away again and again
        instance->addresses().on_address_removed(now, {.index = 9, .prefix = *parse_prefix("10.0.0.1/24")});
        added();
    }
    ASSERT_TRUE(instance->reconfigure(now, router({"10.0.0.1/24", "10.0.0.2/24"})));
    const auto jobs = host.jobs.size();
    const auto end = now + 5s;
    for (int turns = 0; now < end; ++turns) {
        ASSERT_LT(turns, 1000) << "its time does not come nearer";
        go_on();
    }
    EXPECT_EQ(host.jobs.size(), jobs) << "one addition at a time";
    added();
    EXPECT_GT(host.jobs.size(), jobs) << "what went meanwhile is put back";
}

TEST_F(InstanceTest, AnAdvertOfAReloadTellsTheIntervalOfFromNowOn) {
    auto spec = router({"10.0.0.1/24"});
    become_master(spec);
    const auto before = host.frames.size();
    spec.advert_interval = 3s;
    spec.priority = Priority::of(150);
    ASSERT_TRUE(instance->reconfigure(now, spec));
    ASSERT_GT(host.frames.size(), before) << "the new priority is told at once";
    for (auto at = before; at < host.frames.size(); ++at) {
        const auto* advert = host.frames[at].data() + 14 + 20;  // after Ethernet and IPv4
        EXPECT_EQ(advert[2], 150);
        EXPECT_EQ((advert[4] << 8 | advert[5]) & 0xfff, 300) << "centiseconds";
    }
}

TEST_F(InstanceTest, AnAddressWhoseInterfaceIsDownKeepsNobodyWaitingAndIsAnnouncedWhenItIsBack) {
    auto spec = router({"10.0.0.1/24", "10.0.0.2/24", "10.0.0.3/24"});
    spec.addresses[1].device = "eth1";
    become_master(spec);
    ASSERT_TRUE(instance->announcing());
    host.other.up = false;
    EXPECT_FALSE(instance->announce(pacer, now, 256)) << "nothing is left to do";
    EXPECT_EQ(host.sent, 2U);
    EXPECT_FALSE(instance->announcing());
    host.other.up = true;
    ++host.other.ups;
    instance->update(now, &host.main);
    added();
    ASSERT_TRUE(instance->announcing());
    EXPECT_FALSE(instance->announce(pacer, now, 256));
    EXPECT_EQ(host.sent, 5U);
}

TEST_F(InstanceTest, ABackupRemovesAnAddressOfTheMasterUnlessOthersDependOnIt) {
    const auto removals = [this] { return std::ranges::count(host.jobs, AddressJob::Kind::remove_stray); };
    const Advert advert{.priority = 200, .interval = 200ms, .addresses = {}};
    const IpHeader ip_header{.source = *IpAddress::parse("192.0.2.9"), .destination = *IpAddress::parse("224.0.0.18")};
    host.main.addresses.push_back({.prefix = *parse_prefix("192.0.2.1/32"), .flags = IFA_F_PERMANENT});
    instance.emplace(host, 1U, Family::ipv4, router({"192.0.2.1/24"}));
    instance->update(now, &host.main);
    EXPECT_EQ(removals(), 0) << "there may be no master";
    instance->receive(now, advert, ip_header);
    EXPECT_EQ(removals(), 1);
    instance->receive(now, advert, ip_header);
    EXPECT_EQ(removals(), 1) << "the kernel is about to do it";
    host.main.addresses.back().flags = 0;  // with a lifetime: DHCP would renew it
    instance->update(now, &host.main);
    instance->receive(now, advert, ip_header);
    EXPECT_EQ(removals(), 1);
    EXPECT_EQ(host.problems(Problem::stray_left), 1U);
}

TEST_F(InstanceTest, AnInterfaceThatIsMissingKeepsOnlyItsOwnAddressesAway) {
    auto spec = router({"192.0.2.1/24", "192.0.2.2/24"});
    spec.addresses[1].device = "eth1";
    become_master(spec);
    EXPECT_EQ(instance->placement().missing_device(), nullptr);
    host.other.up = false;
    EXPECT_NE(instance->placement().missing_device(), nullptr);
    host.other.up = true;
    host.other.index = 7;  // removed and made anew
    instance->update(now, &host.main);
    EXPECT_EQ(instance->state(), State::master);
    EXPECT_EQ(host.jobs.back(), AddressJob::Kind::replace);
}

TEST_F(InstanceTest, AQueueThatIsFullIsTriedAgainAfterAWhile) {
    become_master(router({"10.0.0.1/24", "10.0.0.2/24"}));
    host.is_full = true;
    Pacer slow{100, 2};
    ASSERT_EQ(slow.take(now, 0), 0U);
    EXPECT_TRUE(instance->announce(slow, now, 256));
    EXPECT_GE(instance->announces_after(), now + 1ms) << "at once again: the thread would spin";
    EXPECT_TRUE(instance->announce(slow, now + 100us, 256));
    host.is_full = false;
    EXPECT_FALSE(instance->announce(slow, now + 1s, 256));
    EXPECT_EQ(host.sent, 2U);
}

TEST_F(InstanceTest, WhatCouldNotBeAddedIsTriedAgainLessAndLessOften) {
    become_master(router({"10.0.0.1/24"}));
    instance->addresses().restore(now);
    instance->addresses().on_result(now, {.kind = AddressJob::Kind::add, .router = 1, .device_error = EEXIST});
    host.jobs.clear();
    for (const auto end = now + 100s; now < end;) {
        const auto posted = host.jobs.size();
        go_on();
        if (host.jobs.size() != posted)
            instance->addresses().on_result(now, {.kind = AddressJob::Kind::add, .router = 1, .device_error = EEXIST});
    }
    EXPECT_GE(host.jobs.size(), 6U);
    EXPECT_LE(host.jobs.size(), 9U);
    EXPECT_EQ(host.problems(Problem::virtual_mac), 1U) << "told once";
    for (const auto posted = host.jobs.size(); host.jobs.size() == posted;)
        go_on();
    added();
    EXPECT_EQ(host.jobs.back(), AddressJob::Kind::add);
    const auto posted = host.jobs.size();
    for (const auto end = now + 100s; now < end;)
        go_on();
    EXPECT_EQ(host.jobs.size(), posted) << "all is there";
}

TEST_F(InstanceTest, ARouterWithoutItsAddressesOnlyProbesUntilTheKernelTakesThem) {
    const auto spec = router({"10.0.0.1/24"});
    const auto answer = [&](int error) {
        instance->addresses().on_result(now, {.kind = host.jobs.back(), .complete = true, .error = error});
        instance->track(now, with_refused({}, spec.priority, instance->addresses().unavailable()), &host.main);
    };
    become_master(spec);
    answer(EACCES);
    EXPECT_EQ(instance->status().waiting, Waiting::virtual_address);
    ASSERT_EQ(host.jobs.back(), AddressJob::Kind::remove);
    answer(0);
    const auto adverts = host.frames.size();
    for (const auto end = now + 1h; now < end; answer(EACCES)) {
        ASSERT_NO_FATAL_FAILURE(go_on());
        ASSERT_EQ(host.jobs.back(), AddressJob::Kind::probe);
    }
    EXPECT_EQ(host.frames.size(), adverts);
    EXPECT_EQ(host.problems(Problem::address_add), 1U);
    answer(0);
    EXPECT_TRUE(instance->running());
    EXPECT_TRUE(instance->status().failures.empty());
}

TEST_F(InstanceTest, AFailedRemovalIsShownAndTriedAgain) {
    become_master(router({"10.0.0.1/24"}));
    instance->stop(now, Reason::fault);
    instance->addresses().on_result(now,
                                    {.kind = AddressJob::Kind::remove, .removal = {Problem::address_remove, ENOMEM}});
    EXPECT_EQ(instance->status().failures.size(), 1U);
    host.jobs.clear();
    go_on();
    EXPECT_EQ(host.jobs, std::vector{AddressJob::Kind::remove});
    instance->addresses().on_result(now, {.kind = AddressJob::Kind::remove});
    EXPECT_TRUE(instance->status().failures.empty());
}

TEST_F(InstanceTest, ASocketThatCouldNotBeHadIsTriedAgain) {
    instance.emplace(host, 1U, Family::ipv4, router({"10.0.0.1/24"}));
    host.join_error = EMFILE;
    for (int i = 0; i < 5; ++i)
        instance->update(now, &host.main);
    EXPECT_FALSE(instance->running());
    EXPECT_EQ(host.problems(Problem::socket), 1U) << "told once";
    go_on();
    host.join_error = 0;
    go_on();
    EXPECT_TRUE(instance->running());
}

TEST_F(InstanceTest, NeighboursLearnAnotherAddressOfTheHardware) {
    auto spec = router({"10.0.0.1/24"});
    use_socket(spec);
    become_master(spec);
    EXPECT_FALSE(instance->announce(pacer, now, 256));
    instance->update(now, &host.main);
    EXPECT_FALSE(instance->announcing());
    host.main.mac = {2, 0, 0, 0, 0, 7};
    instance->update(now, &host.main);
    EXPECT_TRUE(instance->announcing());
}

TEST_F(InstanceTest, ThousandsOfJobsWaitForTheKernelAndTheSpeakerDoesNot) {
    AddressWriter writer;
    ASSERT_TRUE(writer.open());
    const auto set = std::make_shared<AddressSet>(1, Plan{}, nullptr);
    constexpr std::uint32_t kJobs = 10'000;
    for (std::uint32_t i = 0; i < kJobs; ++i)  // nobody works yet
        writer.post({.kind = AddressJob::Kind::add, .router = i, .set = set});
    ASSERT_TRUE(writer.start(0));
    for (std::uint32_t i = 0; i < kJobs; ++i) {
        AddressResult result;
        while (!writer.next(result)) {
            pollfd waiter{.fd = writer.result_fd(), .events = POLLIN, .revents = 0};
            ASSERT_EQ(::poll(&waiter, 1, 20'000), 1) << i;
            writer.clear_wakeup();
        }
        ASSERT_EQ(result.router, i);
    }
}

TEST_F(InstanceTest, OneOfSeveralPeersThatCannotBeReachedIsToldOnce) {
    auto spec = router({"10.0.0.1/24"});
    use_socket(spec);
    for (const auto* address : {"127.0.0.2", "127.255.255.255", "127.0.0.3"})  // nobody may send to the second
        spec.peers.push_back({.address = *IpAddress::parse(address)});
    become_master(spec);
    for (int adverts = 0; adverts < 10; ++adverts)
        go_on();
    EXPECT_EQ(host.problems(Problem::send), 1U);
}

TEST_F(InstanceTest, AReloadReplacesARouteToTheSameDestinationAtOnce) {
    model::Route route;
    route.to = *parse_prefix("203.0.113.0/24");
    route.type = model::RouteType::blackhole;
    const auto before = set_with(route_messages(route, 0));
    route.type = model::RouteType::prohibit;
    const auto after = set_with(route_messages(route, 0));
    AddressWriter writer;
    ASSERT_TRUE(writer.open());
    work_off(writer, {{.kind = AddressJob::Kind::add, .set = before},
                      {.kind = AddressJob::Kind::replace, .set = after, .old_set = before}});
    EXPECT_EQ(std::system("ip route | grep -q 'prohibit 203.0.113.0/24'"), 0);
    EXPECT_TRUE(clear_routes());
}

TEST_F(InstanceTest, TheOtherMastersLearnThatARouterHasRemovedItsRule) {
    model::Rule rule;
    rule.from = *parse_prefix("203.0.113.0/24");
    const auto set = set_with(rule_messages(rule));
    AddressWriter writer;
    ASSERT_TRUE(writer.open());
    RouteWatch watch;
    ASSERT_TRUE(watch.open(writer.port()));
    work_off(writer, {{.kind = AddressJob::Kind::add, .set = set}, {.kind = AddressJob::Kind::remove, .set = set}});
    EXPECT_TRUE(watch.read().ipv4) << "they may have the same rule";
}

}  // namespace
}  // namespace lvs::vrrp::io
