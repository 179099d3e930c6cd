// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>

#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs {
namespace {

TEST(Log, QuotesOnlyWhatNeedsIt) {
    const Field fields[] = {{"router", "web"}, {"reason", "no advert in 3.6s"}, {"count", 3}, {"text", "a\"b "}};
    EXPECT_EQ(format_line(Level::notice, ev::vrrp_state, "master", fields),
              "notice  vrrp-state: master router=web reason=\"no advert in 3.6s\" count=3 text=\"a\\\"b \"");
}

TEST(Log, NoControlCharacterReachesIt) {
    const auto expect_logged_as = [](const std::string& text, const std::string& shown) {
        testing::internal::CaptureStderr();
        log(Level::error, ev::start, text, {{"reason", "a " + text}});
        EXPECT_EQ(testing::internal::GetCapturedStderr(), fmt::format("error   start: {0} reason=\"a {0}\"\n", shown));
    };

    for (char code = 0; code < 0x20; ++code) {
        expect_logged_as({code}, code == '\n' || code == '\t' ? " " : "?");
        expect_logged_as({'\xC2', static_cast<char>(0x80 + code)}, "?");
    }
    expect_logged_as("\x7F", "?");
    expect_logged_as("\u00A7 \u00DF \u20AC", "\u00A7 \u00DF \u20AC");
}

TEST(Log, ASentenceSaysEverythingOnce) {
    const Field fields[] = {{"sequence", 7}, {"service", "www"}, {"to", "down"}, {"reason", "connection refused"}};
    EXPECT_EQ(sentence("10.0.0.7:80 is down", fields), "10.0.0.7:80 is down (service www): connection refused");
    EXPECT_EQ(sentence("www2 is down", fields), "www2 is down (service www): connection refused");
    EXPECT_EQ(sentence("www: connection refused", fields), "www: connection refused");
}

}  // namespace
}  // namespace lvs
