// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/consul.hpp"

#include "tests/unit/providers/servers.hpp"

namespace lvs::providers::consul {
namespace {

// The node has the address 10.0.0.9, and a check that passes.
std::string instance(std::string_view address, std::string_view status, int port = 80) {
    return fmt::format(R"({{"Node": {{"Node": "n", "Address": "10.0.0.9"}},
        "Service": {{"ID": "i", "Address": "{}", "Port": {}, "Weights": {{"Passing": 5, "Warning": 0}}}},
        "Checks": [{{"Status": "{}"}}, {{"Status": "passing"}}]}})",
                       address, port, status);
}

std::string servers_in(const std::vector<std::string>& instances) {
    return text_of(parse_instances({.body = fmt::format("[{}]", fmt::join(instances, ","))}, Family::ipv4));
}

HttpResult with_index(std::string index) {
    return {.status = 200, .fields = {{"x-consul-index", std::move(index)}}};
}

TEST(Consul, TheWorstCheckDecides) {
    EXPECT_EQ(servers_in({instance("", "passing"), instance("10.0.0.1", "warning"), instance("10.0.0.2", "critical")}),
              "10.0.0.1:80 weight=0, 10.0.0.9:80 weight=5");
    EXPECT_EQ(servers_in({instance("db", "critical")}), "empty");
}

TEST(Consul, AnUnusableInstanceFreezesNoOther) {
    EXPECT_EQ(servers_in({instance("db", "passing"), instance("10.0.0.1", "passing")}),
              R"(10.0.0.1:80 weight=5; the instance "i" on "n" has "db", which is not the IP address of a server)");
    EXPECT_EQ(servers_in({instance("", "passing", 0)}), R"(no answer; the instance "i" on "n" has no port)");
    EXPECT_EQ(servers_in({instance("", "passing"), "{}"}), "no answer; the response is not Consul's list of instances");
}

TEST(Consul, AQueryBlocksOnlyAfterAGoodResponse) {
    BlockingQuery query(instances_request({.name = "v1.web"}));
    EXPECT_EQ(query.next_request().query, "tag=v1");

    for (const auto* index : {"70", "7"}) {
        EXPECT_LT(query.on_result(with_index(index)), kRetryPause);
        EXPECT_TRUE(query.next_request().query.starts_with(fmt::format("tag=v1&index={}&wait=", index)));
    }

    auto cut_off = with_index("8");
    cut_off.problem = "the server closed the connection";
    EXPECT_EQ(query.on_result(cut_off), kRetryPause);
    EXPECT_EQ(query.next_request().query, "tag=v1");
}

TEST(Consul, SweptListsTakeTurnsAndThenRest) {
    Sweep sweep;
    const auto next = [&sweep] { return sweep.next_request().value_or(HttpRequest{.path = "-"}).path.back(); };
    for (const auto* name : {"a", "b", "c"})
        sweep.add({.name = name});

    EXPECT_EQ(next(), 'a');
    sweep.on_change();
    for (const char name : {'b', 'c', 'a', '-'})
        EXPECT_EQ(next(), name);

    EXPECT_EQ(sweep.on_result({.status = 500, .problem = "no leader"}).size(), 1U);
    EXPECT_EQ(next(), 'a');
    sweep.remove({.name = "a"});
    EXPECT_TRUE(sweep.on_result(with_index("1")).empty());
    EXPECT_EQ(sweep.on_result({.problem = "cannot connect"}).size(), 2U);
}

}  // namespace
}  // namespace lvs::providers::consul
