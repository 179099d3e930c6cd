// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/acme/acme.hpp"

#include <gmock/gmock.h>

#include "checkers/checkers.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::acme {
namespace {

TEST(FailureOfUacme, IsTheDetailOfTheProblemDocument) {
    const auto failed = failure_in(
        "uacme: failed to create new order\n{\n    \"type\": \"urn:ietf:params:acme:error:rateLimited\",\n"
        "    \"detail\": \"too many \x1b[2Jorders\",\n    \"status\": 429\n}\n");
    EXPECT_EQ(failed.reason, "the CA says: too many ?[2Jorders");
    EXPECT_TRUE(failed.is_limited);
}

TEST(FailureOfUacme, IsOtherwiseItsFirstError) {
    const auto failed = failure_in("uacme: terms at x autoaccepted (-y)\nuacme: curl_get: GET failed\nuacme: more\n");
    EXPECT_EQ(failed.reason, "GET failed");
    EXPECT_FALSE(failed.is_limited);
    EXPECT_EQ(failure_in("").reason, "uacme failed without a message");
}

TEST(FailureOfUacme, IsTransientUnlessTheCaRefuses) {
    const std::string limit = "urn:ietf:params:acme:error:rateLimited";
    EXPECT_TRUE(failure_in("curl_get: GET failed").is_transient);
    EXPECT_TRUE(failure_in(limit, {503}).is_transient);
    EXPECT_FALSE(failure_in(limit, {429}).is_transient);
    EXPECT_FALSE(failure_in("challenge x failed with status invalid", {200, 3}).is_transient);
    EXPECT_EQ(failure_in(limit, {429, 7}).retry_after, std::chrono::seconds(7));
    EXPECT_EQ(failure_in(limit, {429, INT64_MAX}).retry_after, kLongestRetryAfter);
    EXPECT_FALSE(is_account_closed("challenge x failed with status invalid\nacme:error:unauthorized deactivated"));
}

TEST(RenewalWindow, HasAnyFormOfRfc3339) {
    const std::string line = "uacme: certificate renewal window: start=";
    for (const auto* start : {"2027-01-15T08:00:00Z", "2027-01-15T08:00:00.25Z end=x", "2027-01-15T06:30:00-01:30"})
        EXPECT_EQ(advice_in(line + start).value().renew_from, 1'800'000'000) << start;
    for (const auto* start : {"", "2027-13-15T08:00:00Z", "2027-01-15T08:00:00"})
        EXPECT_FALSE(advice_in(line + start)) << start;
}

TEST(ReportOfTheClient, IsRefusedUnlessItIsPlain) {
    EXPECT_TRUE(Protocol::decode_report(Protocol::encode(Report(Challenge{"a-b_", "a-b_.c"}))));
    for (const auto& report :
         std::vector<Report>{Challenge{"../a", "b"}, Challenge{"a", "b\r\n"}, Failed{"a\nb"}, Account{},
                             Issued{"", {{"a.example.org"}, "", 5, INT64_MAX}}, Issued{"", {{"a b"}, "", 1, 2}}})
        EXPECT_FALSE(Protocol::decode_report(Protocol::encode(report))) << report.index();
}

std::string complaints(const std::string& account, const std::string& host, const std::string& more = "") {
    const auto loaded = config::parse("[acme]\n" + account +
                                          "\n[virtual_service.s]\naddress = '192.0.2.1:443'\nacme = true\n"
                                          "routes = [{ host = '" +
                                          host + "', servers = ['10.0.0.1:80'] }]\n" + more,
                                      "f", checkers::kinds());
    std::string out;
    for (const auto* list : {&loaded.diagnostics, &loaded.warnings})
        for (const auto& each : *list)
            out += each.message;
    return out;
}

TEST(AcmeKeys, NeedTheTermsAHostAndAWayToAnswer) {
    using testing::HasSubstr;
    const std::string terms = "accept_terms = true\n";
    EXPECT_EQ(complaints(terms, "a.example.org"), "");
    EXPECT_EQ(complaints(terms + "dns_hook = ['/bin/x']", "*.example.org"), "");
    EXPECT_THAT(complaints("", "a.example.org"), HasSubstr("accept_terms"));
    for (const auto* host : {"*.example.org", "192.0.2.1", "localhost"})
        EXPECT_THAT(complaints(terms, host), HasSubstr("needs a `host`"));
    EXPECT_THAT(complaints(terms + "directory = 'http://ca.example.org'", "a.example.org"), HasSubstr("https://"));
    EXPECT_THAT(complaints(terms + "proxy = 'example.org:3128'", "a.example.org"), HasSubstr("is no URL"));
    EXPECT_THAT(complaints(terms + "eab_key_id = 'a'", "a.example.org"), HasSubstr("needs `eab_key_file`"));
    EXPECT_THAT(
        complaints(terms, "a.example.org", "[virtual_service.t]\naddress = '192.0.2.1:80'\nservers = ['10.0.0.1']"),
        HasSubstr("cannot answer the certificate authority"));
}

}  // namespace
}  // namespace lvs::acme
