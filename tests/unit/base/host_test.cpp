// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/host.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs {
namespace {

TEST(Host, has_one_form) {
    for (const auto* text : {"www.example.org", "WWW.EXAMPLE.ORG", "www.example.org.", "www.example.org:8443",
                             "www.Example.org.:80", "www.example.org:"})
        EXPECT_EQ(normalise_host(text), "www.example.org") << text;
    EXPECT_EQ(normalise_host("192.0.2.1:80"), "192.0.2.1");
    EXPECT_EQ(normalise_host("[2001:DB8:0::1]:80"), "[2001:db8::1]");
    EXPECT_EQ(normalise_host(""), "");
    for (const auto* bad : {".", "..", "a..b", ".a", "a..", ":80", "a:b", "a:80:80", "a:123456", "a b", "a\tb", "a/b",
                            "a@b", "a,b", "[::1", "[::1]x", "[::1]:x", "[192.0.2.1]", "\xc3\xa4.org"})
        EXPECT_EQ(normalise_host(bad), std::nullopt) << bad;
    EXPECT_EQ(normalise_host(std::string(254, 'a')), std::nullopt);
}

TEST(Host, has_patterns_for_routes) {
    EXPECT_EQ(normalise_pattern("*.Example.org."), "*.example.org");
    EXPECT_EQ(normalise_pattern("example.org"), "example.org");
    EXPECT_EQ(normalise_pattern("[::1]"), "[::1]");
    for (const auto* bad : {"", "*", "*.", "a.*.org", "*a.org", "a.org:80", "[::1]:80", "*.*.org", "*.[::1]", "a.org:"})
        EXPECT_EQ(normalise_pattern(bad), std::nullopt) << bad;
}

}  // namespace
}  // namespace lvs
