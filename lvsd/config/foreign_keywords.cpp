// SPDX-License-Identifier: GPL-2.0-or-later
//
// Maps keywords of keepalived, ldirectord and ipvsadm to ours, for hints in error messages.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

using Word = std::pair<std::string_view, std::string_view>;  // theirs, ours

constexpr std::array kWords{
    Word{"vrrp_instance", "[virtual_router.NAME]"},
    Word{"virtual_server", "[virtual_service.NAME]"},
    Word{"vrrp_sync_group", "[sync_group.NAME]"},
    Word{"vrrp_script", "[tracker.NAME] with `script`"},
    Word{"vrrp_track_process", "[tracker.NAME] with `process`"},
    Word{"vrrp_track_file", "[tracker.NAME] with `file`"},
    Word{"global_defs", "[global]"},
    Word{"virtual_router_id", "`vrid`"},
    Word{"advert_int", "`advert_interval`"},
    Word{"state", "`priority`: the director with the highest one is master"},
    Word{"nopreempt", "`preempt = false`"},
    Word{"virtual_ipaddress", "`addresses`"},
    Word{"virtual_ipaddress_excluded", "`excluded_addresses`"},
    Word{"virtual_routes", "`routes`"},
    Word{"virtual_rules", "`rules`"},
    Word{"track_interface", "`track`"},
    Word{"track_script", "`track`"},
    Word{"track_process", "`track`"},
    Word{"track_file", "`track`"},
    Word{"unicast_peer", "`peers`"},
    Word{"unicast_src_ip", "`source4` or `source6`"},
    Word{"mcast_src_ip", "`source4` or `source6`"},
    Word{"authentication", "`password`"},
    Word{"auth_pass", "`password`"},
    Word{"use_vmac", "`virtual_mac = true`"},
    Word{"vrrp_version", "`version`"},
    Word{"garp_master_repeat", "`garp_repeat`"},
    Word{"garp_master_refresh", "`garp_refresh`"},
    Word{"notify_master", "`notify`"},
    Word{"notify_backup", "`notify`"},
    Word{"notify_fault", "`notify`"},
    Word{"quorum_up", "`notify`"},
    Word{"quorum_down", "`notify`"},
    Word{"lb_algo", "`scheduler`"},
    Word{"lvs_sched", "`scheduler`"},
    Word{"lb_kind", "`forward`"},
    Word{"lvs_method", "`forward`"},
    Word{"real_server", "`servers`"},
    Word{"real", "`servers`"},
    Word{"persistence_timeout", "`persistence`"},
    Word{"persistence_granularity", "`persistence_prefix`"},
    Word{"persistent", "`persistence`"},
    Word{"ops", "`one_packet = true`"},
    Word{"hysteresis", "`quorum_hysteresis`"},
    Word{"inhibit_on_failure", "`on_failure = \"weight0\"`"},
    Word{"uthreshold", "`upper_threshold`"},
    Word{"lthreshold", "`lower_threshold`"},
    Word{"delay_loop", "`interval` of the check"},
    Word{"connect_timeout", "`timeout` of the check"},
    Word{"checktimeout", "`timeout` of the check"},
    Word{"checkinterval", "`interval` of the check"},
    Word{"delay_before_retry", "`fast_interval` of the check"},
    Word{"retry", "`fall` of the check"},
    Word{"TCP_CHECK", "`check = \"tcp\"`"},
    Word{"HTTP_GET", "`check = { kind = \"http\" }`"},
    Word{"SSL_GET", "`check = { kind = \"https\" }`"},
    Word{"SMTP_CHECK", "`check = { kind = \"smtp\" }`"},
    Word{"DNS_CHECK", "`check = { kind = \"dns\" }`"},
    Word{"UDP_CHECK", "`check = { kind = \"udp\" }`"},
    Word{"PING_CHECK", "`check = { kind = \"icmp\" }`"},
    Word{"MISC_CHECK", "`check = { kind = \"script\" }`"},
    Word{"FILE_CHECK", "`check = { kind = \"file\" }`"},
};

// Values, in lower case.
constexpr std::array kValues{
    Word{"masq", "nat"},     Word{"masquerade", "nat"}, Word{"masquerading", "nat"}, Word{"gate", "dr"},
    Word{"route", "dr"},     Word{"droute", "dr"},      Word{"tunnel", "tun"},       Word{"ipip", "tun"},
    Word{"snat", "fullnat"}, Word{"fnat", "fullnat"},
};

}  // namespace

std::string translate(std::string_view word) {
    const auto found = std::ranges::find(kWords, word, &Word::first);
    return found == kWords.end() ? "" : fmt::format("; `{}` of other programs is {} here", word, found->second);
}

std::string translate_value(std::string_view word, std::span<const std::string_view> choices) {
    std::string small(word);
    std::ranges::transform(small, small.begin(),
                           [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; });
    const auto known = std::ranges::find(kValues, small, &Word::first);
    for (const auto candidate : {std::string_view(small), known == kValues.end() ? std::string_view() : known->second})
        if (!candidate.empty() && std::ranges::find(choices, candidate) != choices.end())
            return fmt::format(", did you mean \"{}\"?", candidate);
    return {};
}

}  // namespace lvs::config
