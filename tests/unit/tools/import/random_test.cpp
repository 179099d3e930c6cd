// SPDX-License-Identifier: GPL-2.0-or-later
//
// Many random files: the import never fails, and lvsd accepts the result or the result says why not. A failure prints
// its seed.
#include <fmt/core.h>

#include <array>
#include <random>

#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

// Lines as in real files, among them wrong ones. `%` is a random value.
constexpr std::array<std::string_view, 26> kInstance{"state MASTER",
                                                     "state BACKUP",
                                                     "interface eth%",
                                                     "virtual_router_id %",
                                                     "priority %",
                                                     "advert_int %",
                                                     "nopreempt",
                                                     "preempt_delay %",
                                                     "use_vmac",
                                                     "version 3",
                                                     "version 2",
                                                     "unicast_src_ip %",
                                                     "unicast_peer {\n%\n%\n}",
                                                     "authentication {\nauth_type PASS\nauth_pass %\n}",
                                                     "virtual_ipaddress {\n% dev eth% label eth%:1\n%\n}",
                                                     "virtual_ipaddress_excluded {\n%\n}",
                                                     "track_script {\ns% weight %\ns%\n}",
                                                     "track_interface {\neth% weight % reverse\n}",
                                                     "track_file {\nf% weight %\n}",
                                                     "track_process {\np%\n}",
                                                     "notify_master \"/bin/x % '%'\"",
                                                     "notify /bin/%",
                                                     "virtual_routes {\n% via % dev eth%\ndefault via % table %\n}",
                                                     "virtual_rules {\nfrom % table %\n}",
                                                     "garp_master_delay %",
                                                     "prioryti {\n%\n}"};
constexpr std::array<std::string_view, 22> kServer{
    "lb_algo rr",
    "lb_algo %",
    "lb_kind DR",
    "lb_kind TUN",
    "lvs_method TUN type gue port %",
    "protocol TCP",
    "protocol UDP",
    "persistence_timeout %",
    "persistence_granularity %",
    "quorum %",
    "hysteresis %",
    "ops",
    "mh-port",
    "delay_loop %",
    "retry %",
    "inhibit_on_failure",
    "sorry_server % %",
    "quorum_up \"/sbin/ip addr add %/32 dev eth1\"\nquorum_down \"/sbin/ip addr del %/32 dev eth1\"",
    "real_server % % {\nweight %\nTCP_CHECK {\nconnect_port %\nconnect_timeout %\n}\n}",
    "real_server % 80 {\nuthreshold %\nlthreshold %\nHTTP_GET {\nurl {\npath %\nstatus_code %\nregex %\n}\nbindto "
    "%\n}\n}",
    "real_server 10.0.0.% 80 {\nMISC_CHECK {\nmisc_path \"% %\"\nmisc_timeout %\n}\nnotify_up \"% %\"\nDNS_CHECK "
    "{\nname %\n}\n}",
    "real_server % 80 {\nSMTP_CHECK {\nhelo_name %\nfwmark %\n}\nUDP_CHECK {\npayload "
    "%\n}\nalpha\ninhibit_on_failure\n}"};
constexpr std::array<std::string_view, 12> kTop{
    "vrrp_script s% {\nscript \"killall -0 %\"\ninterval %\nweight %\nfall %\n}",
    "vrrp_script s% {\nscript \"/bin/% %\"\ntimeout %\nrise %\n}",
    "vrrp_track_file f% {\nfile /run/%\nweight %\n}",
    "vrrp_track_process p% {\nprocess %\nquorum %\n}",
    "vrrp_sync_group G% {\ngroup {\nV%\nV%\n}\nnotify_master /bin/%\ntrack_script {\ns%\n}\n}",
    "virtual_server_group g% {\n%-% %\n%/% %\nfwmark %\n}",
    "global_defs {\nvrrp_version %\nscript_user %\nvrrp_garp_master_delay %\n}",
    "$X=%",
    "@% nothing",
    "static_ipaddress {\n%\n}",
    "} {",
    "interface eth0"};
constexpr std::array<std::string_view, 30> kValues{"0",
                                                   "1",
                                                   "2",
                                                   "7",
                                                   "50",
                                                   "80",
                                                   "100",
                                                   "255",
                                                   "256",
                                                   "-5",
                                                   "0.5",
                                                   "99999999999",
                                                   "10.0.0.1",
                                                   "10.0.0.2",
                                                   "192.0.2.1",
                                                   "192.0.2.9/24",
                                                   "2001:db8::1",
                                                   "2001:db8::2/64",
                                                   "fe80::1",
                                                   "255.255.255.0",
                                                   "haproxy",
                                                   "\"a b\"",
                                                   "''",
                                                   "x\"y",
                                                   "\xc3\xbc\xff",
                                                   "$X",
                                                   "${X}",
                                                   "{",
                                                   "0x7f",
                                                   "root"};

class RandomFile {
public:
    explicit RandomFile(std::uint64_t seed) : random_(seed) {}

    std::string make() {
        std::string out;
        for (auto i = number(6); i > 0; --i)
            out += filled(pick(kTop)) + "\n";
        for (auto i = number(4); i > 0; --i)
            out += block(filled("vrrp_instance V%"), kInstance);
        for (auto i = number(4); i > 0; --i)
            out += block(filled(number(4) == 0   ? "virtual_server group g%"
                                : number(4) == 0 ? "virtual_server fwmark %"
                                                 : "virtual_server % %"),
                         kServer);
        if (number(4) == 0 && !out.empty()) out.erase(number(out.size() - 1), number(9));
        return out;
    }

private:
    std::size_t number(std::size_t max) { return std::uniform_int_distribution<std::size_t>(0, max)(random_); }
    template <class Items>
    std::string_view pick(const Items& items) {
        return items[number(items.size() - 1)];
    }
    std::string filled(std::string_view line) {
        std::string out;
        for (const char c : line)
            out += c == '%' ? number(3) == 0 ? pick(kValues) : std::string_view(&"123456789"[number(8)], 1)
                            : std::string_view(&c, 1);
        return out;
    }
    template <class Lines>
    std::string block(const std::string& head, const Lines& lines) {
        auto out = head + " {\n";
        for (auto i = number(12); i > 0; --i)
            out += filled(pick(lines)) + "\n";
        return out + "}\n";
    }

    std::mt19937_64 random_;
};

TEST(ImportRandomFiles, AreValidOrSayWhyNot) {
    std::size_t valid = 0;
    constexpr std::uint64_t kCount = 1000;
    for (std::uint64_t seed = 1; seed <= kCount; ++seed) {
        const auto text = RandomFile(seed).make();
        const auto imported = test::import(text);
        valid += imported.is_valid ? 1U : 0U;
        const auto again = config::parse(imported.toml, "f", checkers::kinds());
        ASSERT_EQ(again.config.has_value(), imported.is_valid) << "seed " << seed;
        if (imported.is_valid) continue;
        ASSERT_TRUE(imported.needs_review()) << "seed " << seed;
        ASSERT_THAT(imported.toml, testing::StartsWith("# LOOK: lvsd refuses the result: ")) << "seed " << seed;
        ASSERT_EQ(imported.toml.find("not valid TOML"), std::string::npos) << "seed " << seed << "\n" << imported.toml;
    }
    fmt::print("{} of {} are valid\n", valid, kCount);
    EXPECT_GE(valid, kCount * 9 / 10);
}

}  // namespace
}  // namespace lvs::import_from
