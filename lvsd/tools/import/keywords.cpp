// SPDX-License-Identifier: GPL-2.0-or-later
//
// The words of keepalived 2.2 and 2.3, and some of 2.4, that have no counterpart. Each gets a remark; none is
// dropped silently.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/base/suggest.hpp"
#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

struct Keywords {
    Block block = Block::root;
    std::string_view words;
    bool matters = false;
    std::string_view text;
    std::string_view usual = {};  // with this argument, lvsd does the same
};

constexpr bool kLook = true, kNote = false;
constexpr std::string_view kProcess =
    "for keepalived's own processes, files and log; lvsd leaves that to its service manager";
constexpr std::string_view kGarp = "lvsd announces addresses by garp_repeat, garp_refresh and garp_rate";
constexpr std::string_view kAdverts = "lvsd checks and answers adverts as RFC 9568 says";
constexpr std::string_view kLinkbeat = "lvsd gets the state of links from the kernel";
constexpr std::string_view kThreeAdverts = "a backup takes over after three adverts, as in RFC 9568";
constexpr std::string_view kPriorities = "lvsd runs no program when a priority changes";
constexpr std::string_view kBfd = "let BIRD or FRR run BFD, and track its route; trackers.md has the recipe";
constexpr std::string_view kSnmp = "install lvsd-snmp, which serves KEEPALIVED-MIB and its traps; see snmp.md";
constexpr std::string_view kSnmpName = "lvsd-snmp shows the name that it has in this file";
constexpr std::string_view kWarmup = "lvsd spreads the first checks by itself";
constexpr std::string_view kNoEvent = "lvsd has no such event";
constexpr std::string_view kTls =
    "lvsd sends `server_name`, or else `host`, as the server name, and ends TLS in its own way";

constexpr std::array kKeywords = std::to_array<Keywords>({
    {Block::root, "instance use_pid_dir child_wait_time namespace_with_ipsets", kNote, kProcess},
    {Block::root, "linkbeat_use_polling linkbeat_interfaces", kNote, kLinkbeat},
    {Block::root, "garp_group", kNote, kGarp},
    {Block::root, "net_namespace", kLook, "start lvsd in this namespace"},
    {Block::root, "net_namespace_ipvs", kLook, "lvsd uses the IPVS of its own namespace"},
    {Block::root, "static_ipaddress static_routes static_rules track_group", kLook,
     "write these into the settings of the network"},
    {Block::root, "interface_up_down_delays", kLook, "no counterpart; trackers have up_delay and down_delay"},
    {Block::root, "bfd_instance", kLook, kBfd},
    {Block::root, "SSL", kLook, "the checks have the keys `ca`, `certificate` and `key`"},

    {Block::globals,
     "router_id process_names process_name vrrp_process_name checker_process_name lvs_process_name bfd_process_name "
     "max_auto_priority min_auto_priority_delay vrrp_priority checker_priority bfd_priority vrrp_no_swap "
     "checker_no_swap bfd_no_swap vrrp_rt_priority checker_rt_priority bfd_rt_priority vrrp_rlimit_rttime "
     "checker_rlimit_rttime bfd_rlimit_rttime vrrp_rlimit_rtime checker_rlimit_rtime bfd_rlimit_rtime "
     "vrrp_cpu_affinity checker_cpu_affinity bfd_cpu_affinity include_check tmp_config_directory config_save_dir "
     "data_use_instance random_seed reload_check_config reload_file checker_log_all_failures log_unknown_vrids "
     "vrrp_netlink_cmd_rcv_bufs vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs "
     "vrrp_netlink_monitor_rcv_bufs_force lvs_netlink_cmd_rcv_bufs lvs_netlink_cmd_rcv_bufs_force "
     "lvs_netlink_monitor_rcv_bufs lvs_netlink_monitor_rcv_bufs_force process_monitor_rcv_bufs "
     "process_monitor_rcv_bufs_force vrrp_rx_bufs_policy vrrp_rx_bufs_multiplier use_symlink_paths json_version "
     "state_dump_file stats_dump_file json_dump_file state_file_location stats_file_location json_file_location "
     "iproute_etc_dir iproute_usr_dir",
     kNote, kProcess},
    {Block::globals,
     "vrrp_min_garp vrrp_garp_master_repeat vrrp_garp_master_refresh_repeat vrrp_garp_lower_prio_delay "
     "vrrp_garp_lower_prio_repeat vrrp_garp_interval vrrp_gna_interval vrrp_garp_extra_if vrrp_vmac_garp_intvl",
     kNote, kGarp},
    {Block::globals,
     "vrrp_skip_check_adv_addr vrrp_check_unicast_src vrrp_lower_prio_no_advert vrrp_higher_prio_send_advert "
     "vrrp_owner_ignore_adverts",
     kNote, kAdverts},
    {Block::globals,
     "nftables nftables_priority nftables_counters nftables_ifindex vrrp_iptables vrrp_ipsets disable_local_igmp",
     kNote, "lvsd makes no firewall rules for virtual routers"},
    {Block::globals, "umask", kLook, "scripts get the umask 077; begin each script with the command umask"},
    {Block::globals, "dynamic_interfaces", kNote, "lvsd always waits for an interface that does not exist"},
    {Block::globals, "default_interface", kNote, "keepalived uses it only for static addresses"},
    {Block::globals, "rs_init_notifies", kLook, "notify_up and notify_down run only when a server changes its state"},
    {Block::globals, "vrrp_delay_after_boot", kLook,
     "give each router this `startup_delay`; it then applies to every start"},
    {Block::globals, "nftables_ipvs nftables_ipvs_priority nftables_ipvs_start_fwmark", kLook,
     "lvsd makes a service for each address of a group, not one for a firewall mark"},
    {Block::globals, "vmac_prefix vmac_addr_prefix", kLook,
     "lvsd names its devices vrrp4.VRID.N and vrrp6.VRID.N; change firewall rules that have the old names"},
    {Block::globals, "reload_time_file reload_repeat", kLook, "let a timer or cron run `lvsctl reload`"},
    {Block::globals, "lvs_flush lvs_flush_on_stop lvs_flush_onstop", kLook,
     "lvsd removes only the IPVS entries that it made", "VS"},
    {Block::globals, "vrrp_notify_priority_changes", kLook, kPriorities},
    {Block::globals, "vrrp_down_timer_adverts", kLook, kThreeAdverts, "3"},
    {Block::globals, "vrrp_mcast_group4", kLook, "lvsd uses 224.0.0.18; `peers` make it unicast", "224.0.0.18"},
    {Block::globals, "vrrp_mcast_group6", kLook, "lvsd uses ff02::12; `peers` make it unicast", "ff02::12"},
    {Block::globals, "lvs_sync_daemon", kLook,
     "lvsd starts the synchronisation daemons itself; [sync] has their interface and id"},
    {Block::globals, "lvs_timeouts", kLook, "no counterpart; run ipvsadm --set beside lvsd"},
    {Block::globals, "startup_script startup_script_timeout", kLook, "add ExecStartPre= to the unit lvsd.service"},
    {Block::globals, "shutdown_script shutdown_script_timeout", kLook, "add ExecStopPost= to the unit lvsd.service"},
    {Block::globals,
     "notify_fifo vrrp_notify_fifo lvs_notify_fifo notify_fifo_script vrrp_notify_fifo_script lvs_notify_fifo_script "
     "fifo_write_vrrp_states_on_reload",
     kLook, "no counterpart; `notify`, lvsctl events -f --json and D-Bus report all events"},
    {Block::globals,
     "enable_snmp_keepalived enable_snmp_vrrp enable_snmp_checker "
     "enable_traps snmp_socket snmp_vs_stats_update_interval snmp_rs_stats_update_interval",
     kLook, kSnmp},
    {Block::globals, "enable_snmp_rfc enable_snmp_rfcv2 enable_snmp_rfcv3", kLook,
     "lvsd-snmp serves only KEEPALIVED-MIB; see snmp.md"},
    {Block::globals, "enable_dbus dbus_service_name dbus_no_interface_name", kLook,
     "lvsd has other names and interfaces on D-Bus"},

    {Block::instance, "debug kernel_rx_buf_size thread_timer_expired", kNote, kProcess},
    {Block::instance, "linkbeat_use_polling", kNote, kLinkbeat},
    {Block::instance,
     "garp_master_repeat garp_master_refresh_repeat garp_lower_prio_delay garp_lower_prio_repeat garp_extra_if "
     "vmac_garp_intvl",
     kNote, kGarp},
    {Block::instance,
     "skip_check_adv_addr check_unicast_src lower_prio_no_advert higher_prio_send_advert owner_ignore_adverts "
     "timer_expired_backup",
     kNote, kAdverts},
    {Block::instance, "promote_secondaries", kNote, "lvsd always promotes them when it removes an address"},
    {Block::instance, "vmac_xmit_base", kLook, "lvsd has no setting for the MAC address of its adverts"},
    {Block::instance, "use_vmac_addr", kLook, "addresses on other interfaces get no virtual MAC address"},
    {Block::instance, "use_ipvlan", kLook, "the addresses are on the interface itself; virtual_mac is another way"},
    {Block::instance, "vrf", kLook, "name an interface of the VRF instead"},
    {Block::instance, "dont_track_primary", kLook, "a virtual router of lvsd always needs its interface"},
    {Block::instance, "track_src_ip", kLook, "add a tracker with `interface` and `address`"},
    {Block::instance, "unicast_fault_no_peer", kLook, "without `peers`, lvsd uses multicast"},
    {Block::instance, "unicast_ttl", kLook, "lvsd sends adverts with TTL 255", "255"},
    {Block::instance, "old_unicast_checksum", kLook, "lvsd does not have the checksum of keepalived before 1.3.6",
     "never"},
    {Block::instance, "mcast_dst_ip", kLook, "lvsd uses the multicast groups of RFC 9568; `peers` make it unicast",
     "224.0.0.18"},
    {Block::instance, "down_timer_adverts", kLook, kThreeAdverts, "3"},
    {Block::instance, "lvs_sync_daemon_interface", kLook, "lvsd starts the synchronisation daemons itself; see [sync]"},
    {Block::instance, "notify_priority_changes", kLook, kPriorities},
    {Block::instance, "notify_deleted", kLook, kNoEvent},
    {Block::instance, "track_bfd", kLook, kBfd},
    {Block::instance, "auth_hmac", kLook,
     "lvsd does not sign adverts. keepalived 2.4 discards them if it enforces signatures, and both directors become "
     "master. First set `mode receive-only` on every director that runs keepalived"},

    {Block::group, "notify_priority_changes", kLook, kPriorities},
    {Block::group, "notify_deleted", kLook, kNoEvent},
    {Block::group, "track_bfd", kLook, kBfd},

    {Block::service, "snmp_name", kNote, kSnmpName},
    {Block::service, "warmup", kNote, kWarmup},
    {Block::service, "hashed", kNote, "without effect in keepalived, too"},
    {Block::service, "ha_suspend", kNote, "a backup also runs the checks, so it knows its servers when it takes over"},
    {Block::service, "sorry_server_inhibit", kLook, "lvsd has no setting for how the sorry server leaves the table"},
    {Block::server, "snmp_name", kNote, kSnmpName},
    {Block::server, "warmup", kNote, kWarmup},

    {Block::check, "warmup", kNote, kWarmup},
    {Block::check, "log_all_failures", kNote, kProcess},
    {Block::check, "http_protocol", kNote, "lvsd speaks HTTP/1.1"},
    {Block::check, "fast_recovery", kNote, "lvsd checks all urls at the same time"},
    {Block::check, "enable_sni tls_compliant", kNote, kTls},
    {Block::check, "bind_port", kLook, "the kernel chooses the source port of a check"},
    {Block::check, "min_reply_length max_reply_length", kLook, "a response of any length will do"},
    {Block::url, "tls_compliant", kNote, kTls},
    {Block::url, "regex_stack", kNote, kProcess},
    {Block::url, "regex_min_offset regex_max_offset", kLook, "lvsd searches the first 64 KiB of the body"},
    {Block::url, "digest", kLook, "no counterpart, so only the status counts; `body` or `body_regex` check the page"},
});

const Keywords* find_keywords(std::string_view word, Block block) {
    const auto found = std::ranges::find_if(
        kKeywords, [&](const Keywords& row) { return row.block == block && is_among(word, row.words); });
    return found == kKeywords.end() ? nullptr : &*found;
}

// keepalived logs an unknown word and goes on with the next line. It then takes the } of an unknown block for the end
// of the block around it.
void drop_unknown(const Statement& statement, Block block, const Handlers& handlers, const Scope& scope) {
    Words known;
    for (const auto& [word, handler] : handlers)
        known.emplace_back(word);
    for (const auto& row : kKeywords)
        if (row.block == block) std::ranges::move(split_command(row.words), std::back_inserter(known));
    const auto hint = suggest(statement.keyword(), std::vector<std::string_view>(known.begin(), known.end()), '`');

    if (!statement.has_block) {
        scope.drop(statement, false,
                   fmt::format("keepalived ignores the unknown word `{}`{}", statement.keyword(), hint));
        return;
    }
    scope.drop(
        statement, true,
        fmt::format("keepalived 2.2 ignores the unknown block `{}` and the rest of the block around it; here only "
                    "the unknown block is left out{}",
                    statement.keyword(), hint));
}

}  // namespace

bool may_protect_in_keepalived(const Statement& statement) {
    const auto& word = statement.keyword();
    const auto is_permissive = [](const Statement& each) {
        return each.keyword() == "mode" && is_among(each.peek(), "permissive receive-only");
    };
    if (word == "auth_hmac") return std::ranges::none_of(statement.block, is_permissive);

    // A startup script often loads a firewall.
    if (is_among(word, "net_namespace net_namespace_ipvs vrf startup_script")) return true;
    for (std::size_t at = 0; at < statement.size(); ++at)
        if (is_among(statement.peek(at), "AH blackhole prohibit unreachable min_ttl max_ttl")) return true;
    return std::ranges::any_of(statement.block, may_protect_in_keepalived);
}

bool is_keyword(std::string_view word, Block block) {
    return find_keywords(word, block) != nullptr;
}

const std::vector<Statement>& block_of(const Statement& statement, const Scope& scope) {
    if (!statement.has_block)
        scope.warn(statement.place,
                   fmt::format("{} has no {{ }}; keepalived reads the following lines as its block", statement.text()));
    return statement.block;
}

void each_statement(const std::vector<Statement>& statements, Block block, const Handlers& handlers,
                    const Scope& scope) {
    struct Dropped {
        std::string words;
        std::vector<const Statement*> statements;
    };
    std::map<const Keywords*, Dropped> dropped;  // one note for the words of a row

    for (const auto& statement : statements) {
        const auto& word = statement.keyword();
        if (const auto found = handlers.find(word); found != handlers.end()) {
            statement.take(0);
            found->second(statement);
        } else if (const auto* row = find_keywords(word, block)) {
            const bool is_usual = (!row->usual.empty() && statement.peek() == row->usual) ||
                                  (word.ends_with("_priority_changes") && parse_bool(statement.peek()) == false);
            if (row->matters) {
                scope.drop(statement, !is_usual, fmt::format("{}: {}", word, row->text));
                continue;
            }
            auto& [words, all] = dropped[row];
            if (!is_among(word + ",", words)) words += word + ", ";
            all.push_back(&statement);
        } else {
            drop_unknown(statement, block, handlers, scope);
        }
    }

    for (const auto& [row, group] : dropped)
        for (const auto* statement : group.statements)
            scope.drop(*statement, false,
                       fmt::format("{}: {}", group.words.substr(0, group.words.size() - 2), row->text));
}

}  // namespace lvs::import_from
