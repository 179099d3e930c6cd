// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>

#include "lvsd/api/dbus/io/objects.hpp"
#include "lvsd/api/dbus/io/properties.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::dbus {
namespace {

using status::Snapshot;

std::shared_ptr<const Snapshot> shared(Snapshot snapshot) {
    return std::make_shared<const Snapshot>(std::move(snapshot));
}

std::vector<std::string> paths(const Objects& objects) {
    std::vector<std::string> result;
    for (const auto& path : objects.below("/", true))
        result.push_back(path.substr(std::string_view(kRoot).size()));
    return result;
}

// "event path properties" of every change, in the order of the paths.
std::vector<std::string> story(const Snapshot& before, const Snapshot& after) {
    auto changes = difference(before, after);
    std::ranges::sort(changes, {}, &Change::path);

    std::vector<std::string> result;
    for (const auto& change : changes) {
        std::string line = change.event == Event::changed ? "~" : change.event == Event::added ? "+" : "-";
        line += change.path.substr(std::string_view(kRoot).size());
        for (std::size_t i = 0; i < properties(change.kind).size(); ++i)
            if (change.properties.test(i)) line += std::string(" ") + properties(change.kind)[i].name;
        result.push_back(line);
    }
    return result;
}

TEST(DbusObjects, TheTrafficOfServersCanBeLeftOut) {
    auto snapshot = status::sample();
    snapshot.server_traffic = false;
    const auto before = snapshot;
    snapshot.services.edit(0).servers[0].traffic.in_byte_rate += 1000;
    EXPECT_TRUE(story(before, snapshot).empty());
    EXPECT_EQ(make_vtable(Kind::server, {}).size() - make_vtable(Kind::server, {}, false).size(), 10U);
    EXPECT_EQ(make_vtable(Kind::service, {}).size(), make_vtable(Kind::service, {}, false).size());
}

TEST(DbusObjects, PathsAreTheDocumentedOnes) {
    auto snapshot = status::sample();
    snapshot.services.pop_back();
    snapshot.routers[0].name = "web-1";
    const Objects objects(shared(snapshot));
    EXPECT_EQ(paths(objects),
              (std::vector<std::string>{
                  "", "/router/web_2d1/ipv4", "/router/web_2d1/ipv6", "/service/http",
                  "/service/http/server/_310_2e0_2e0_2e1_3a80", "/service/http/server/_310_2e0_2e0_2e1_3a80/check/1",
                  "/service/http/server/_310_2e0_2e0_2e2_3a80", "/service/http/server/_310_2e0_2e0_2e2_3a80/check/1",
                  "/service/http/sorry", "/service/http/sorry/check/1"}));
}

TEST(DbusObjects, FindsExactlyWhatExists) {
    const std::string root = kRoot;
    const Objects objects(shared(status::sample()));
    for (const auto& path : objects.below("/org", true))
        EXPECT_EQ(path_of(*objects.find(path)), path);
    for (const auto* path : {"/service", "/service/_68ttp", "/service/http/server", "/service/http/sorry/check/2"})
        EXPECT_EQ(objects.find(root + path), nullptr) << path;
    EXPECT_EQ(objects.find("/"), nullptr);
    EXPECT_EQ(objects.find("/zzz"), nullptr);

    EXPECT_EQ(objects.below(root + "/service", false).size(), 2U);
    EXPECT_EQ(objects.below(root + "/service/http", true).size(), 7U);
    EXPECT_EQ(objects.below(root + "/service/http/sorry", true).size(), 2U);
    EXPECT_EQ(objects.below(root + "/nothing", true).size(), 0U);
}

TEST(DbusObjects, AnotherOrderIsNoChange) {
    const auto before = status::sample();
    auto after = before;
    after.services.clear();
    after.services.share(before.services, 1);
    after.services.share(before.services, 0);
    std::ranges::reverse(after.services.edit(0).servers);
    EXPECT_EQ(story(before, after), std::vector<std::string>{});
}

TEST(DbusObjects, OnlyWhatChangedIsTold) {
    const auto before = status::sample();
    auto snapshot = status::sample();
    snapshot.taken = status::at(99);
    EXPECT_EQ(story(before, snapshot), std::vector<std::string>{});

    snapshot.services.edit(0).servers[0].state = status::ServerState::down;
    snapshot.services.edit(0).servers[0].effective_weight = 0;
    snapshot.services.edit(0).servers[0].traffic.in_bytes += 1000;  // not announced
    auto& check = snapshot.services.edit(0).servers[0].checks[0];
    check.runs += 1;  // not announced
    check.state = status::CheckState::down;
    check.reason = "timed out";
    snapshot.services.edit(0).traffic.in_byte_rate += 1;
    snapshot.services.edit(0).servers[1].overrides.clear();
    snapshot.routers[0].instances[1].state = status::RouterState::backup;
    snapshot.routers[0].instances[1].master.reset();
    snapshot.daemon.config.last_ok = true;
    EXPECT_EQ(story(before, snapshot),
              (std::vector<std::string>{"~ ConfigLastOk", "~/router/web/ipv6 State Master", "~/service/http InByteRate",
                                        "~/service/http/server/_310_2e0_2e0_2e1_3a80 State EffectiveWeight",
                                        "~/service/http/server/_310_2e0_2e0_2e1_3a80/check/1 State Reason",
                                        "~/service/http/server/_310_2e0_2e0_2e2_3a80 Overrides"}));
}

TEST(DbusObjects, AddedAndRemovedObjectsAreTold) {
    const auto before = status::sample();
    auto snapshot = status::sample();
    snapshot.services.edit(0).servers.erase(snapshot.services[0].servers.begin());
    snapshot.services.edit(0).servers.push_back(status::sample_server("10.0.0.3:80"));
    snapshot.services.edit(1).name = "other";
    const auto lines = story(before, snapshot);
    EXPECT_EQ(
        lines,
        (std::vector<std::string>{
            "-/service/http/server/_310_2e0_2e0_2e1_3a80", "-/service/http/server/_310_2e0_2e0_2e1_3a80/check/1",
            "+/service/http/server/_310_2e0_2e0_2e3_3a80", "+/service/http/server/_310_2e0_2e0_2e3_3a80/check/1",
            "-/service/mark", "-/service/mark/server/_310_2e0_2e0_2e1_3a80",
            "-/service/mark/server/_310_2e0_2e0_2e1_3a80/check/1", "-/service/mark/server/_310_2e0_2e0_2e2_3a80",
            "-/service/mark/server/_310_2e0_2e0_2e2_3a80/check/1", "-/service/mark/sorry",
            "-/service/mark/sorry/check/1", "+/service/other", "+/service/other/server/_310_2e0_2e0_2e1_3a80",
            "+/service/other/server/_310_2e0_2e0_2e1_3a80/check/1", "+/service/other/server/_310_2e0_2e0_2e2_3a80",
            "+/service/other/server/_310_2e0_2e0_2e2_3a80/check/1", "+/service/other/sorry",
            "+/service/other/sorry/check/1"}));
}

TEST(DbusProperties, NamesAreUniqueAndFitTheMask) {
    for (const auto kind : kKinds) {
        std::set<std::string> names;
        for (const auto& property : properties(kind))
            EXPECT_TRUE(names.insert(property.name).second) << property.name;
        EXPECT_LE(properties(kind).size(), PropertySet().size());
        EXPECT_FALSE(names.empty());
    }
}

}  // namespace
}  // namespace lvs::dbus
