// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps four sysctls of IPVS as configured; each network namespace has its own. Two decide what happens to the
// connections of a server that is removed or has weight 0. The third, sloppy_tcp, lets an active director take over the
// connections of another. Full NAT with the kernel's module needs conntrack. Part of lvs_ipvs_io.
//
// The sysctls exist only while the IPVS module is loaded.
// Call reconcile() after it was loaded, and again from time to time.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ipvs/event.hpp"

namespace lvs::ipvs {

class Sysctls {
public:
    explicit Sysctls(std::string directory = "/proc/sys/net/ipv4/vs") : directory_(std::move(directory)) {}

    // Reads the sysctls, and writes any that differ from `wanted`. Returns one entry for each change or error, but a
    // lasting error only once.
    [[nodiscard]] std::vector<SysctlChange> reconcile(const DesiredSysctls& wanted);

    // Returns the error of the last reconcile(). It is empty if that has worked.
    [[nodiscard]] const std::string& failure() const { return failure_; }

    // Makes the kernel's own module synchronise by time, and not by the count of packets. It would otherwise send a record
    // for every packet of a persistent service, and none before the third packet of a UDP flow.
    //
    // It sets sync_refresh_period to 10 seconds, and with `from_first_packet` sync_threshold to "0 0". Returns the changes.
    // A sysctl stays as it is if it does not have the kernel's default, or cannot be read or written.
    [[nodiscard]] std::vector<SysctlChange> synchronise_by_time(bool from_first_packet);

    // Sets net.ipv4.tcp_early_demux to 0. Returns false if it stays on, and true if it is off or cannot be read.
    // With it, the kernel drops a server's packet for a transparent socket before our module sees it
    // (ipvs/kmod/late/divert.c). The sysctl also covers IPv6.
    [[nodiscard]] bool turn_off_early_demux();

    // Writes the values of found() back, ignores errors, and forgets the values. Call it before the IPVS table is
    // emptied: expire_nodest_conn would end the connections of the removed servers. Without it they continue when lvsd
    // adds the servers again.
    void restore();

    // Returns the values that the sysctls had before lvsd changed them, for restore().
    [[nodiscard]] const SysctlValues& found() const { return found_; }

    // Replaces found() with that of the former lvsd. Call it before the first reconcile().
    void inherit(SysctlValues found) { found_ = std::move(found); }

private:
    static constexpr std::string_view kEarlyDemux = "tcp_early_demux";  // in the parent of the directory

    void reconcile(std::string_view name, bool wanted, std::vector<SysctlChange>& out);
    void replace_default(const SysctlChange& change, std::vector<SysctlChange>& out);
    [[nodiscard]] std::string path_of(std::string_view name) const;
    [[nodiscard]] std::error_code write(std::string_view name, const std::string& value) const;

    std::string directory_;
    std::string failure_;
    std::map<std::string_view, std::error_code> errors_;  // the last errors
    SysctlValues found_;                                  // the values that the first reconcile() found
};

}  // namespace lvs::ipvs
