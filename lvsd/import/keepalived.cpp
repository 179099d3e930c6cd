// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/import/keepalived.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/import/formats.hpp"
namespace lvs::import_from {
namespace {

struct KnownWord {
    std::string_view word;
    bool matters = false;
    std::string_view text = {};  // the remark; empty: the word is dropped silently
};

// Words of keepalived 2.2 that no handler takes.
constexpr std::array kKnownWords = std::to_array<KnownWord>({
    {"state"},
    {"debug"},
    {"nat_mask"},
    {"router_id"},
    {"accept"},
    {"preempt"},
    {"native_ipv6"},
    {"alpha"},
    {"warmup"},
    {"promote_secondaries"},
    {"notification_email_from"},
    {"smtp_server"},
    {"smtp_connect_timeout"},
    {"smtp_helo_name"},
    {"no_email_faults"},
    {"enable_script_security"},
    {"script_security"},
    {"use_pid_dir"},
    {"process_names"},
    {"process_name"},
    {"vrrp_process_name"},
    {"checker_process_name"},
    {"bfd_process_name"},
    {"max_auto_priority"},
    {"min_auto_priority_delay"},
    {"vrrp_priority"},
    {"checker_priority"},
    {"bfd_priority"},
    {"vrrp_no_swap"},
    {"checker_no_swap"},
    {"bfd_no_swap"},
    {"vrrp_rt_priority"},
    {"checker_rt_priority"},
    {"bfd_rt_priority"},
    {"vrrp_rlimit_rttime"},
    {"checker_rlimit_rttime"},
    {"bfd_rlimit_rttime"},
    {"vrrp_rlimit_rtime"},
    {"checker_rlimit_rtime"},
    {"bfd_rlimit_rtime"},
    {"vrrp_cpu_affinity"},
    {"checker_cpu_affinity"},
    {"bfd_cpu_affinity"},
    {"dynamic_interfaces"},
    {"include_check"},
    {"child_wait_time"},
    {"tmp_config_directory"},
    {"config_save_dir"},
    {"data_use_instance"},
    {"umask"},
    {"reload_time_file"},
    {"reload_repeat"},
    {"reload_check_config"},
    {"reload_file"},
    {"instance"},
    {"lvs_flush"},
    {"lvs_flush_on_stop"},
    {"checker_log_all_failures"},
    {"log_all_failures"},
    {"log_unknown_vrids"},
    {"smtp_alert_vrrp"},
    {"smtp_alert_checker"},
    {"vrrp_skip_check_adv_addr"},
    {"skip_check_adv_addr"},
    {"vrrp_check_unicast_src"},
    {"check_unicast_src"},
    {"vrrp_min_garp"},
    {"vrrp_garp_master_repeat"},
    {"garp_master_repeat"},
    {"vrrp_garp_lower_prio_delay"},
    {"garp_lower_prio_delay"},
    {"vrrp_garp_lower_prio_repeat"},
    {"garp_lower_prio_repeat"},
    {"vrrp_garp_master_refresh_repeat"},
    {"garp_master_refresh_repeat"},
    {"vrrp_garp_interval"},
    {"vrrp_gna_interval"},
    {"vrrp_garp_extra_if"},
    {"garp_extra_if"},
    {"garp_group"},
    {"vrrp_lower_prio_no_advert"},
    {"lower_prio_no_advert"},
    {"vrrp_higher_prio_send_advert"},
    {"higher_prio_send_advert"},
    {"old_unicast_checksum"},
    {"unicast_fault_no_peer"},
    {"track_src_ip"},
    {"vmac_xmit_base"},
    {"use_vmac_addr"},
    {"linkbeat_use_polling"},
    {"linkbeat_interfaces"},
    {"kernel_rx_buf_size"},
    {"vrrp_netlink_cmd_rcv_bufs"},
    {"vrrp_netlink_cmd_rcv_bufs_force"},
    {"vrrp_netlink_monitor_rcv_bufs"},
    {"vrrp_netlink_monitor_rcv_bufs_force"},
    {"lvs_netlink_cmd_rcv_bufs"},
    {"lvs_netlink_cmd_rcv_bufs_force"},
    {"lvs_netlink_monitor_rcv_bufs"},
    {"lvs_netlink_monitor_rcv_bufs_force"},
    {"process_monitor_rcv_bufs"},
    {"process_monitor_rcv_bufs_force"},
    {"vrrp_rx_bufs_policy"},
    {"vrrp_rx_bufs_multiplier"},
    {"rs_init_notifies"},
    {"no_checker_emails"},
    {"disable_local_igmp"},
    {"nftables"},
    {"nftables_priority"},
    {"nftables_counters"},
    {"nftables_ifindex"},
    {"nftables_ipvs"},
    {"nftables_ipvs_priority"},
    {"nftables_ipvs_start_fwmark"},
    {"vrrp_iptables"},
    {"vrrp_ipsets"},
    {"vrrp_startup_delay"},
    {"snmp_name"},
    {"snmp_socket"},
    {"ha_suspend"},
    {"global_tracking"},
    {"sync_group_tracking_weight"},
    {"init_fail"},
    {"omega"},
    {"sorry_server_inhibit"},
    {"fast_recovery"},
    {"http_protocol"},
    {"enable_sni"},
    {"regex_stack"},
    {"param_match"},
    {"full_command"},
    {"bind_port"},
    {"insecure"},
    {"random_seed"},
    {"notify_priority_changes"},
    {"vrrp_notify_priority_changes"},
    {"vrrp_strict", false, "vrrp_strict: lvsd follows RFC 9568 and always accepts packets to the virtual addresses"},
    {"strict_mode", false, "strict_mode: lvsd follows RFC 9568 and always accepts packets to the virtual addresses"},
    {"no_accept", true, "no_accept: lvsd accepts packets to the virtual addresses; a firewall rule can drop them"},
    {"dont_track_primary", true, "dont_track_primary: a virtual router of lvsd always needs its interface"},
    {"unicast_ttl", true, "unicast_ttl: lvsd sends adverts with TTL 255"},
    {"use_ipvlan", true, "use_ipvlan: the addresses are on the interface itself; virtual_mac is another way"},
    {"vrf", true, "vrf: name an interface of the VRF instead"},
    {"down_timer_adverts", true, "down_timer_adverts: a backup takes over after three adverts, as in RFC 9568"},
    {"vrrp_down_timer_adverts", true,
     "vrrp_down_timer_adverts: a backup takes over after three adverts, as in RFC 9568"},
    {"mcast_dst_ip", true, "mcast_dst_ip: lvsd uses the multicast groups of RFC 9568; `peers` make it unicast"},
    {"vrrp_mcast_group4", true, "vrrp_mcast_group4: lvsd uses 224.0.0.18; `peers` make it unicast"},
    {"vrrp_mcast_group6", true, "vrrp_mcast_group6: lvsd uses ff02::12; `peers` make it unicast"},
    {"lvs_sync_daemon", true,
     "lvs_sync_daemon: lvsd starts the synchronisation daemons itself; [sync] has their interface and id"},
    {"lvs_timeouts", true, "lvs_timeouts has no counterpart: run ipvsadm --set beside lvsd"},
    {"interface_up_down_delays", true,
     "interface_up_down_delays has no counterpart; trackers have up_delay and down_delay"},
    {"static_ipaddress", true, "static_ipaddress: write these addresses into the settings of the network"},
    {"static_routes", true, "static_routes: write these routes into the settings of the network"},
    {"static_rules", true, "static_rules: write these rules into the settings of the network"},
    {"track_group", true, "track_group has no counterpart"},
    {"net_namespace", true, "net_namespace: start lvsd in this namespace"},
    {"net_namespace_ipvs", true, "net_namespace_ipvs has no counterpart: lvsd uses the IPVS of its own namespace"},
    {"namespace_with_ipsets"},
    {"startup_script", true, "startup_script: add ExecStartPre= to the unit lvsd.service"},
    {"startup_script_timeout"},
    {"shutdown_script", true, "shutdown_script: add ExecStopPost= to the unit lvsd.service"},
    {"shutdown_script_timeout"},
    {"notify_fifo", true, "notify_fifo has no counterpart: lvsctl watch --json and D-Bus tell all events"},
    {"notify_fifo_script", true, "notify_fifo_script has no counterpart: `notify` runs a program for each event"},
    {"vrrp_notify_fifo", true, "vrrp_notify_fifo has no counterpart: lvsctl watch --json and D-Bus tell all events"},
    {"vrrp_notify_fifo_script", true,
     "vrrp_notify_fifo_script has no counterpart: `notify` runs a program for each event"},
    {"lvs_notify_fifo", true, "lvs_notify_fifo has no counterpart: lvsctl watch --json and D-Bus tell all events"},
    {"lvs_notify_fifo_script", true,
     "lvs_notify_fifo_script has no counterpart: `notify` runs a program for each event"},
    {"enable_snmp_keepalived", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_snmp_vrrp", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_snmp_checker", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_snmp_rfc", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_snmp_rfcv2", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_snmp_rfcv3", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_traps", true, "SNMP has no counterpart: see [metrics], or D-Bus"},
    {"enable_dbus"},
    {"dbus_service_name"},
    {"dbus_no_interface_name"},
    {"bfd_instance", true,
     "bfd_instance has no counterpart: adverts and checks every 10 ms notice a failure as quickly"},
    {"track_bfd", true, "track_bfd has no counterpart: adverts every 10 ms notice a failure as quickly"},
    {"SSL", true, "SSL: the checks have the keys `ca`, `certificate` and `key`"},
    {"notify_deleted", true, "notify_deleted has no counterpart"},
    {"notify_master_rx_lower_pri", true, "notify_master_rx_lower_pri has no counterpart"},
    {"regex_min_offset", true, "regex_min_offset has no counterpart"},
    {"regex_max_offset", true, "regex_max_offset has no counterpart"},
    {"min_reply_length", true, "min_reply_length has no counterpart"},
    {"max_reply_length", true, "max_reply_length has no counterpart"},
});

// keepalived logs an unknown word and goes on with the next line. It then takes the } of an unknown block for the end of
// the block around it.
void unknown_word(const Statement& statement, const Handlers& handlers, const Target& target, Draft& draft) {
    std::vector<std::string_view> words;
    for (const auto& [word, handler] : handlers)
        words.push_back(word);
    for (const auto& known : kKnownWords)
        words.push_back(known.word);
    const auto hint = config::suggest(statement.keyword(), words, '`');
    if (!statement.has_block)
        return draft.note(statement.place, target,
                          fmt::format("keepalived ignores the unknown word `{}`{}", statement.keyword(), hint));
    draft.warn(
        statement.place, target,
        fmt::format("keepalived ignores the unknown block `{}` and the rest of the block around it; here only the "
                    "unknown block is left out{}",
                    statement.keyword(), hint));
}

Globals read_globals(const std::vector<Statement>& statements, Draft& draft) {
    Globals out;
    bool has_address = false;
    const Handlers handlers{
        {"vrrp_version",
         [&](const Statement& s) {
             if (const auto version = number_in(s, 2, 3, {}, draft)) out.version = static_cast<std::uint8_t>(*version);
         }},
        {"default_interface", [&](const Statement& s) { out.interface = s.value(); }},
        {"script_user", [&](const Statement& s) { out.script_user = s.value(); }},
        {"vrrp_garp_master_delay", [&](const Statement& s) { out.garp_delay = seconds_in(s, {}, draft); }},
        {"vrrp_garp_master_refresh", [&](const Statement& s) { out.garp_refresh = seconds_in(s, {}, draft); }},
        {"smtp_alert", [](const Statement&) {}},
        {"notification_email",
         [&](const Statement& s) {
             has_address = !s.block.empty();
             out.mail = s.place;
         }},
    };
    for (const auto& statement : statements)
        if (statement.keyword() == "global_defs") each_statement(statement, handlers, {}, draft);
    if (has_address)
        draft.warn(
            out.mail, {},
            "mail alerts have no counterpart: alert on the metrics, or let a program in [notify] send mail by SMTP");
    return out;
}

}  // namespace

void each_statement(const Statement& of, const Handlers& handlers, const Target& target, Draft& draft) {
    for (const auto& statement : of.block) {
        if (const auto found = handlers.find(statement.keyword()); found != handlers.end()) {
            found->second(statement);
            continue;
        }
        const auto known = std::ranges::find(kKnownWords, statement.keyword(), &KnownWord::word);
        if (known == kKnownWords.end())
            unknown_word(statement, handlers, target, draft);
        else if (known->matters)
            draft.warn(statement.place, target, std::string(known->text));
        else if (!known->text.empty())
            draft.note(statement.place, target, std::string(known->text));
    }
}

std::optional<std::int64_t> number_in(const Statement& statement, std::int64_t least, std::int64_t most,
                                      const Target& target, Draft& draft) {
    const auto number = parse_integer(statement.value());
    if (number && *number >= least && *number <= most) return number;
    draft.warn(statement.place, target,
               fmt::format("`{} {}` is left out, expected a number from {} to {}", statement.keyword(),
                           statement.value(), least, most));
    return std::nullopt;
}

std::optional<Duration> seconds_in(const Statement& statement, const Target& target, Draft& draft) {
    const auto time = parse_seconds(statement.value());
    if (!time)
        draft.warn(
            statement.place, target,
            fmt::format("`{} {}` is left out, expected a number of seconds", statement.keyword(), statement.value()));
    return time;
}

Words program_in(std::string_view text) {
    auto out = split_command(text);
    if (!out.empty() && !out.front().starts_with('/')) out.insert(out.begin(), "/usr/bin/env");
    return out;
}

void import_keepalived(const SourceFile& file, const Options& options, Draft& draft) {
    const auto statements = read_blocks(file, options, draft);
    const auto globals = read_globals(statements, draft);
    const auto elsewhere = [](const Statement&) {};
    Handlers handlers;
    for (const std::string_view word :
         {"global_defs", "vrrp_instance", "vrrp_sync_group", "vrrp_script", "vrrp_track_process", "vrrp_track_file",
          "track_file", "track_process", "virtual_server", "virtual_server_group"})
        handlers.emplace(word, elsewhere);
    each_statement({.words = {}, .block = statements, .has_block = true, .place = {}}, handlers, {}, draft);
    import_routers(statements, globals, draft);
    import_services(statements, globals, draft);
}

}  // namespace lvs::import_from
