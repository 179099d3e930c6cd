// SPDX-License-Identifier: GPL-2.0-or-later
//
// Maps keywords of keepalived, HAProxy and other load balancers to ours, for hints in error messages.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/base/text.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

using Word = ForeignWord;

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
    Word{"url", "`path` of the check"},
    Word{"uri", "`path` of the check"},
    Word{"vip", "`addresses` in [virtual_router.NAME], or `address` in [virtual_service.NAME]"},
    Word{"snat", "`forward = \"fullnat\"`"},
    Word{"TCP_CHECK", "`check = \"tcp\"`"},
    Word{"HTTP_GET", "`check = { kind = \"http\" }`"},
    Word{"SSL_GET", "`check = { kind = \"https\" }`"},
    Word{"SMTP_CHECK", "`check = { kind = \"smtp\" }`"},
    Word{"DNS_CHECK", "`check = { kind = \"dns\" }`"},
    Word{"UDP_CHECK", "`check = { kind = \"udp\" }`"},
    Word{"PING_CHECK", "`check = { kind = \"icmp\" }`"},
    Word{"MISC_CHECK", "`check = { kind = \"script\" }`"},
    Word{"FILE_CHECK", "`check = { kind = \"file\" }`"},
    // HAProxy, with "_" for its hyphens and blanks, and without "option".
    Word{"frontend", "[virtual_service.NAME]"},
    Word{"backend", "`servers`, or [server_group.NAME]"},
    Word{"default_backend", "`servers`"},
    Word{"defaults", "[service_defaults]"},
    Word{"default_server", "the same key in the service, or in [service_defaults]"},
    Word{"bind", "`address` or `addresses` of a service"},
    Word{"mode", "`forward = \"proxy\"` for TCP, and `routes` for HTTP"},
    Word{"balance", "`scheduler`"},
    Word{"hash_type", "`scheduler = \"mh\"`"},
    Word{"maxconn", "`upper_threshold` of a server, or `max_connections` of a service"},
    Word{"backup", "`tier = 1` of a server"},
    Word{"acl", "`host`, `path`, `header` or `client` of a route"},
    Word{"use_backend", "`routes`"},
    Word{"path_beg", "`path_prefix` of a route"},
    Word{"path_end", "`path_suffix` of a route"},
    Word{"path_reg", "`path_regex` of a route"},
    Word{"hdr", "`header` of a route"},
    Word{"http_request", "`set_headers`, `redirect`, `respond`, `rewrite` or `deny` of a route"},
    Word{"http_response", "`set_response_headers`"},
    Word{"set_header", "`set_headers`"},
    Word{"add_header", "`add_headers`"},
    Word{"del_header", "`remove_headers`"},
    Word{"set_path", "`rewrite` of a route"},
    Word{"replace_path", "`rewrite` of a route"},
    Word{"tcp_request", "`allow` or `deny`"},
    Word{"timeout_server", "`timeout` for HTTP, and `stream_timeout` for TCP"},
    Word{"timeout_client", "`timeout` for HTTP, and `stream_timeout` for TCP"},
    Word{"timeout_connect", "`connect_timeout`"},
    Word{"timeout_queue", "`queue_timeout`"},
    Word{"timeout_tunnel", "`stream_timeout`"},
    Word{"timeout_http_request", "`header_timeout`"},
    Word{"timeout_http_keep_alive", "`idle_timeout`"},
    Word{"timeout_check", "`timeout` of the check"},
    Word{"httpchk", "`check = { kind = \"http\" }`"},
    Word{"http_check", "`check = { kind = \"http\" }`"},
    Word{"tcp_check", "`check = { kind = \"tcp\" }`"},
    Word{"mysql_check", "`check = { kind = \"mysql\" }`"},
    Word{"pgsql_check", "`check = { kind = \"postgres\" }`"},
    Word{"redis_check", "`check = { kind = \"redis\" }`"},
    Word{"external_check", "`check = { kind = \"script\" }`"},
    Word{"inter", "`interval` of the check"},
    Word{"fastinter", "`fast_interval` of the check"},
    Word{"observe", "`passive_check`"},
    Word{"retries", "`retries` of a service or a route"},
    Word{"redispatch", "`retry` of a service"},
    Word{"slowstart", "`slow_start`"},
    Word{"on_marked_down", "`on_failure`"},
    Word{"send_proxy", "`proxy_protocol` of a service"},
    Word{"send_proxy_v2", "`proxy_protocol` of a service"},
    Word{"accept_proxy", "`proxy_protocol_from`"},
    Word{"forwardfor", "`x_forwarded`"},
    Word{"stick", "`persistence`, or `sticky_cookie` of a route"},
    Word{"sticky", "`persistence`, or `sticky_cookie` of a route"},
    Word{"stick_on", "`persistence`, or `sticky_cookie` of a route"},
    Word{"stick_table", "`persistence` or `rate_limit`"},
    Word{"ssl", "`certificates` for clients, and `server_tls` for servers"},
    Word{"crt", "`certificates`"},
    Word{"ssl_min_ver", "`tls_min_version`"},
    Word{"errorfile", "`error_pages`"},
    Word{"httplog", "`access_log`"},
    Word{"resolvers", "`resolve` and `name_servers`"},
    Word{"usesrc", "`transparent`"},
    Word{"nbthread", "`workers` in [global]"},
    Word{"stats", "[metrics]"},
    // nginx, Caddy and the load balancers of clouds.
    Word{"listen", "`address` in [virtual_service.NAME]"},
    Word{"port", "a part of `address`, or of `listen` in [metrics]"},
    Word{"upstream", "`servers`, or [server_group.NAME]"},
    Word{"pool", "`servers`, or [server_group.NAME]"},
    Word{"target", "`servers`"},
    Word{"proxy_pass", "`servers`"},
    Word{"reverse_proxy", "`servers`"},
    Word{"location", "`routes`"},
    Word{"algorithm", "`scheduler`"},
    Word{"healthcheck", "`check = { kind = \"http\" }`"},
    Word{"tls", "`certificates` for clients, and `server_tls` for servers"},
};

// Values, in lower case.
constexpr std::array kValues{
    Word{"masq", "nat"},       Word{"masquerade", "nat"}, Word{"masquerading", "nat"}, Word{"gate", "dr"},
    Word{"route", "dr"},       Word{"droute", "dr"},      Word{"tunnel", "tun"},       Word{"ipip", "tun"},
    Word{"snat", "fullnat"},   Word{"fnat", "fullnat"},   Word{"pgsql", "postgres"},   Word{"postgresql", "postgres"},
    Word{"roundrobin", "wrr"}, Word{"leastconn", "wlc"},  Word{"source", "mh"},
};

}  // namespace

std::span<const ForeignWord> foreign_words() {
    return kWords;
}

std::string translate(std::string_view word) {
    std::string plain(word);
    std::ranges::replace(plain, '-', '_');
    std::ranges::replace(plain, ' ', '_');
    if (plain.starts_with("option_")) plain.erase(0, plain.find('_') + 1);
    const auto found = std::ranges::find(kWords, std::string_view(plain), &Word::first);
    return found == kWords.end() ? "" : fmt::format("; `{}` of other programs is {} here", word, found->second);
}

std::string suggest_value(std::string_view word, std::span<const std::string_view> choices) {
    const auto small = lower_case(std::string(word));

    const auto known = std::ranges::find(kValues, small, &Word::first);
    for (const auto candidate : {std::string_view(small), known == kValues.end() ? std::string_view() : known->second})
        if (!candidate.empty() && std::ranges::find(choices, candidate) != choices.end())
            return fmt::format(", did you mean \"{}\"?", candidate);

    if (small == "https" && std::ranges::count(choices, std::string_view("http1")) != 0)
        return "; for TLS to the servers, add `server_tls = true`";
    if (small.starts_with("http") && std::ranges::count(choices, std::string_view("sctp")) != 0)
        return "; a service with `routes` speaks HTTP";
    return suggest(word, choices, '"');
}

}  // namespace lvs::config
