// SPDX-License-Identifier: GPL-2.0-or-later
//
// Mail alerts of keepalived and HAProxy become a command of mail-notify.
#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr auto kMailNotify = "/usr/libexec/lvsd/mail-notify";

std::string mail_globals(const std::string& settings) {
    return "global_defs {\nnotification_email {\na@example.org\n}\n" + settings + "\n}\n";
}

std::string mail_router(int number, const std::string& settings = "") {
    const auto n = std::to_string(number);
    return "vrrp_instance R" + n + " {\ninterface eth0\nvirtual_router_id " + n + "\nvirtual_ipaddress {\n192.0.2." +
           n + "\n}\n" + settings + "\n}\n";
}

std::string mail_service(const std::string& settings = "", const std::string& of_second = "") {
    return "virtual_server 192.0.2.1 80 {\nprotocol TCP\n" + settings +
           "\nreal_server 10.0.0.1 80 {\nTCP_CHECK {\n}\n}\nreal_server 10.0.0.2 80 {\n" + of_second +
           "\nTCP_CHECK {\n}\n}\n}\n";
}

// The events that cause a mail.
std::string mailed(const std::string& settings, const std::string& rest) {
    const auto imported = test::import(mail_globals("smtp_server 127.0.0.1\n" + settings) + rest);
    EXPECT_EQ(test::complaints(imported), "");
    const auto notify = test::config_of(imported).notify;
    if (notify.command.empty()) return "";
    if (const auto only = std::ranges::find(notify.command, "--only"); only != notify.command.end()) return only[1];
    std::string out;
    for (const auto& event : notify.events)
        out += (out.empty() ? "" : ",") + event;
    return out;
}

TEST(ImportMail, HasTheServerAndTheAddresses) {
    const auto imported = test::import(
        mail_globals(
            "notification_email {\nroot\n}\nnotification_email_from lb@example.org\nsmtp_server 2001:db8::1 587\n"
            "smtp_helo_name lb\nsmtp_connect_timeout 30") +
        mail_router(1, "smtp_alert"));
    EXPECT_FALSE(imported.needs_review()) << imported.toml;
    const auto notify = test::config_of(imported).notify;
    EXPECT_THAT(notify.command, ElementsAre(kMailNotify, "--server", "[2001:db8::1]:587", "--helo", "lb", "--from",
                                            "lb@example.org", "a@example.org", "root"));
    EXPECT_EQ(notify.user, "lvsd-notify");
}

TEST(ImportMail, IsSentForTheSameObjects) {
    const auto group = [](const std::string& settings) {
        return "vrrp_sync_group G {\ngroup {\nR1\nR2\n}\n" + settings + "\n}\n" + mail_router(1) + mail_router(2);
    };
    EXPECT_EQ(mailed("", mail_router(1)), "");
    EXPECT_EQ(mailed("", mail_router(1, "smtp_alert") + mail_router(2)), "vrrp-state/R1");
    EXPECT_EQ(mailed("smtp_alert_vrrp on", mail_router(1, "smtp_alert off") + mail_router(2)), "vrrp-state/R2");
    EXPECT_EQ(mailed("", group("smtp_alert") + mail_router(3)), "vrrp-state/R1,vrrp-state/R2");
    EXPECT_EQ(mailed("", mail_service()), "server-state");
    EXPECT_EQ(mailed("", mail_service("smtp_alert")), "server-state,service-quorum");
    EXPECT_EQ(mailed("", mail_service("", "smtp_alert off")), "server-state/web/10.0.0.1:80");
    EXPECT_EQ(mailed("smtp_alert off", mail_service()), "");
    EXPECT_EQ(mailed("smtp_alert", mail_router(1) + mail_service()), "server-state,service-quorum,vrrp-state");
    EXPECT_EQ(mailed("smtp_alert_checker off\nsmtp_alert", mail_router(1) + mail_service()), "vrrp-state");
    // The event of a script causes no mail.
    EXPECT_EQ(mailed("", mail_router(1, "notify_master /bin/true") + mail_service()), "server-state");
}

TEST(ImportMail, NeedsAServerAndAPlainAddress) {
    const auto without = test::import(mail_globals("") + mail_router(1, "smtp_alert"));
    EXPECT_THAT(test::config_of(without).notify.command, ElementsAre());
    EXPECT_FALSE(without.needs_review());
    const auto odd = test::import(mail_globals("notification_email {\n-oQ/tmp\n}\nsmtp_server lb") + mail_service());
    EXPECT_THAT(test::config_of(odd).notify.command, ElementsAre(kMailNotify, "--server", "lb", "a@example.org"));
    EXPECT_THAT(test::complaints(odd), HasSubstr("needs a plain address"));
}

TEST(ImportMail, OfHaproxy) {
    const std::string text =
        "mailers m\n timeout mail 20s\n mailer one 192.0.2.25:587\ndefaults\n mode tcp\n"
        "listen a\n bind 192.0.2.1:80\n server s 10.0.0.1:80 check\n email-alert mailers m\n"
        " email-alert from lb@example.org\n email-alert to a@example.org\n email-alert level notice\n";
    const auto imported = test::import(text, Format::haproxy);
    EXPECT_EQ(test::complaints(imported), "");
    const auto notify = test::config_of(imported).notify;
    EXPECT_THAT(notify.command,
                ElementsAre(kMailNotify, "--server", "192.0.2.25:587", "--from", "lb@example.org", "a@example.org"));
    EXPECT_THAT(notify.events, ElementsAre("server-state"));

    const auto more = text + "listen b\n bind 192.0.2.1:81\n server s 10.0.0.1:81 check\n";
    EXPECT_THAT(test::complaints(test::import(more, Format::haproxy)), HasSubstr("also sends mail about `b`"));
    const auto other =
        more + " email-alert mailers m\n email-alert from lb@example.org\n email-alert to b@example.org\n";
    EXPECT_THAT(test::complaints(test::import(other, Format::haproxy)), HasSubstr("the recipients of the others"));
}

}  // namespace
}  // namespace lvs::import_from
