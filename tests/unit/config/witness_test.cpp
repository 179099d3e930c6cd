// SPDX-License-Identifier: GPL-2.0-or-later
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/config/config.hpp"

namespace lvs::config {
namespace {

const std::string kWitnessTable = "[cluster.witness]\netcd = ['https://192.0.2.9:2379']\n";
const std::string kWitnessLogin = kWitnessTable + "user = 'lvsd'\npassword_file = '/p'\n";

Loaded parse_witness(const std::string& text, const std::string& file = "secret\n") {
    return parse(text, "f", {}, [&file](const std::string& path) -> Result<std::string> {
        if (path == "/missing") return fail(std::errc::no_such_file_or_directory, "");
        return file;
    });
}

TEST(Witness, IsPrintedAsItIsRead) {
    for (const auto& text :
         {kWitnessTable, kWitnessLogin + "ca = '/a'\ncertificate = '/c'\nkey = '/k'\nprefix = '/a/'\nttl = '9s'\n"}) {
        const auto config = parse_witness(text).config.value();
        ASSERT_TRUE(config.cluster.witness);
        EXPECT_EQ(parse_witness(print_effective(config, {})).config, config);
        EXPECT_EQ(parse_witness(print_brief(config, {})).config, config);
    }
}

TEST(Witness, ARenewedFileIsAChange) {
    const auto before = parse_witness(kWitnessLogin).config.value();
    const auto changes = changed_keys(before, parse_witness(kWitnessLogin, "other").config.value(), Audience::admins);
    ASSERT_EQ(changes.size(), 1U);
    EXPECT_EQ(to_string(changes[0]), "witness: password_file: the former file -> the changed file");
}

TEST(Witness, Urls) {
    EXPECT_EQ(parse_etcd_url("https://[2001:db8::9]:2379/").value().host, "2001:db8::9");
    EXPECT_EQ(parse_etcd_url("http://etcd-1.example.org:80").value().port, 80);
    for (const auto* text : {"a:1", "https://a", "https://:1", "https://a:0", "https://a:65536", "https://a:1/v3",
                             "https://u:p@a:1", "https://10.0.0:1"})
        EXPECT_FALSE(parse_etcd_url(text)) << text;
    EXPECT_THAT(parse_witness("cluster.witness.etcd = ['http://a:1']").warnings.at(0).message,
                testing::HasSubstr("no TLS"));
}

TEST(Witness, Errors) {
    const auto router = kWitnessTable + "[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\n";
    const std::vector<std::pair<std::string, std::string>> cases{
        {"[cluster]\nwitness = true", "f:2:11: `witness` is true"},
        {"[cluster.witness]", "`etcd`"},
        {"[cluster]\nchannel = false\n" + kWitnessTable, "needs the cluster link"},
        {"[cluster.witness]\netcd = ['http://a:1']\nca = '/a'", "write https://"},
        {kWitnessTable + "ttl = '3s'", "from 4s"},
        {kWitnessTable + "ttl = '4500ms'", "steps of 1s"},
        {kWitnessTable + "prefix = '/a'", "a slash at its end"},
        {kWitnessTable + "ca = '/missing'", "f:3:6: `ca` is \"/missing\", which cannot be read"},
        {kWitnessTable + "user = 'a'", "needs `password_file`"},
        {kWitnessTable + "key = '/k'", "needs `certificate`"},
        {router + "addresses = ['192.0.2.1/24']\npriority = 255", "priority 255"},
        {router + "addresses = ['192.0.2.1/24']\n[director.b]\npriority = 255", "(on director b)"},
        {router + "addresses = ['192.0.2.9/24']", "is an address of [virtual_router.r]"},
        {router + "addresses = []", "cannot guard"}};
    for (const auto& [text, error] : cases) {
        const auto found = parse_witness(text).diagnostics;
        ASSERT_EQ(found.size(), 1U) << text;
        EXPECT_THAT(to_string(found[0]), testing::HasSubstr(error));
    }
    EXPECT_FALSE(parse_witness(kWitnessLogin, "\n").config);
    EXPECT_TRUE(parse_witness(router + "addresses = []\n[virtual_router.s]\ninterface = 'eth0'\nvrid = 2\n"
                                       "addresses = ['192.0.2.1/24']\n[sync_group.g]\nrouters = ['r', 's']")
                    .config);
}

TEST(Witness, GuardsAtMost500Addresses) {
    auto text = kWitnessTable + "[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['192.0.2.1/24']\n";
    text += "excluded_addresses = [";
    for (int i = 1; i < 500; ++i)
        text += "'10.0." + std::to_string(i / 256) + "." + std::to_string(i % 256) + "/32', ";
    EXPECT_TRUE(parse_witness(text + "]").config);
    const auto refused = parse_witness(text + "'10.1.0.1/32']");
    EXPECT_FALSE(refused.config);
    EXPECT_THAT(to_string(refused.diagnostics.at(0)), testing::HasSubstr("501 addresses, expected at most 500"));
}

TEST(Witness, RoutersWithOnlyTheSameLinkLocalAddressMustMoveTogether) {
    const auto text = kWitnessTable +
                      "[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['fe80::1/64']\n"
                      "[virtual_router.s]\ninterface = 'eth1'\nvrid = 2\naddresses = ['fe80::1/64'";
    EXPECT_THAT(to_string(parse_witness(text + "]").diagnostics.at(0)), testing::HasSubstr("cannot tell this fe80::1"));
    EXPECT_TRUE(parse_witness(text + ", '2001:db8::1/64']").config);
    EXPECT_TRUE(parse_witness(text + "]\n[sync_group.g]\nrouters = ['r', 's']").config);
}

}  // namespace
}  // namespace lvs::config
