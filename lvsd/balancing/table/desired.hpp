// SPDX-License-Identifier: GPL-2.0-or-later
//
// The desired state of IPVS, which TableWriter derives, and the effects that TableDriver performs.
#pragma once

#include <variant>
#include "ipvs/client_filter.hpp"
#include "ipvs/port_marks.hpp"
#include "ipvs/resets.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

// All of IPVS apart from its table.
struct KernelSettings {
    bool is_used = false;  // false: another program may use IPVS, or it may be missing, so its settings stay
    ipvs::DesiredSysctls sysctls{};
    ipvs::SyncDaemons sync_daemons{};
    std::optional<std::vector<std::uint16_t>> helper_ports{};  // absent: no service needs the FTP helper
    bool has_persistence = false;
    bool has_lasting_flows = false;                    // model::has_lasting_flows() holds for a service
    std::optional<ipvs::SourceNat> source_nat{};       // absent: no table in nftables
    std::vector<ipvs::ClientFilter> client_filters{};  // empty: no table in nftables
    ipvs::PortMarks port_marks{};
    friend bool operator==(const KernelSettings&, const KernelSettings&) = default;
};

struct DesiredTable {
    const ipvs::Table* table = nullptr;            // never null; Outbox::patch has its changes
    std::map<ipvs::ServiceKey, std::string> vias;  // its entries for checks, with their labels
    std::set<ipvs::ServiceKey> unsynchronised;     // its entries that the other directors do not have
    Versioned<KernelSettings> kernel;
    bool needs_module = false;  // for late binding, although the table is empty
};

// Reads the kernel's whole table. TableFound answers.
struct ReadTable {};

// Reads the counters of some services. KernelRead answers.
struct ReadServices {
    std::set<ipvs::ServiceKey> keys;
};

// Sends all connections to the other directors. ConnectionsSent answers.
struct SendConnections {
    RequestId id{};
    bool verifies = false;  // ask the other directors whether they have arrived
};

// Asks the master for all its connections, because this director could not take those of a server until now.
struct FetchConnections {};

// Lists the TCP sessions of servers that are about to leave the table. SessionsListed answers. Only one runs at a time.
struct ListSessions {
    ipvs::Departures departures;
};

// Resets the listed sessions, whose servers have now left the table.
struct ResetSessions {};

using TableEffect = std::variant<engine::Patch, ReadTable, ReadServices, SendConnections, FetchConnections,
                                 ListSessions, ResetSessions>;

}  // namespace lvs::director
