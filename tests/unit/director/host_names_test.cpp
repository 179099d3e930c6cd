// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/host_names.hpp"

#include <gtest/gtest.h>

namespace lvs::director {
namespace {

model::RealServer server(const std::string& address, const std::string& host = "",
                         model::Resolve resolve = model::Resolve::start) {
    model::RealServer out;
    out.address = *parse_endpoint(address);
    out.host = host;
    if (!host.empty()) out.resolve = resolve;
    return out;
}

TEST(HostNames, BecomeAddresses) {
    model::Config config;
    model::VirtualService service;
    service.servers = {server("10.0.0.1:80"), server("0.0.0.0:80", "web"), server("0.0.0.0:81", "web"),
                       server("0.0.0.0:80", "same"), server("0.0.0.0:80", "unknown")};
    service.sorry_server = server("0.0.0.0:80", "unknown");
    config.services = {service};
    const model::HostAddresses known{{{"web", Family::ipv4}, *IpAddress::parse("10.0.0.2")},
                                     {{"same", Family::ipv4}, *IpAddress::parse("10.0.0.1")},
                                     {{"unknown", Family::ipv6}, *IpAddress::parse("2001:db8::1")}};
    const auto out = with_addresses(config, known);
    ASSERT_EQ(out.services[0].servers.size(), 3U);
    EXPECT_EQ(to_string(out.services[0].servers[1].address), "10.0.0.2:80");
    EXPECT_EQ(to_string(out.services[0].servers[2].address), "10.0.0.2:81");
    EXPECT_FALSE(out.services[0].sorry_server);
}

TEST(HostNames, AreFollowedIfOneServerWantsIt) {
    model::Config config;
    config.services.resize(2);
    config.services[0].servers = {server("0.0.0.0:80", "web", model::Resolve::follow), server("10.0.0.1:80")};
    config.services[1].servers = {server("0.0.0.0:80", "web"), server("[::]:80", "web")};
    const auto names = host_names_in(config);
    ASSERT_EQ(names.size(), 2U);
    EXPECT_EQ(names.at({"web", Family::ipv4}), model::Resolve::follow);
    EXPECT_EQ(names.at({"web", Family::ipv6}), model::Resolve::start);
}

}  // namespace
}  // namespace lvs::director
