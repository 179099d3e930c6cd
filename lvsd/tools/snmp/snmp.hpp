// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_snmp: the status of lvsd as the objects and traps of KEEPALIVED-MIB that monitors use. Pure.
//
//   lvsd ──status──► io/reader.cpp ──► mib.cpp, traps.cpp ──► io/agent.cpp ──AgentX──► snmpd
//
// io/main.cpp is lvsd-snmp. Its reader and its agent have a thread each, so no request waits for lvsd. It reads only
// what every user may read, and changes nothing. lvsd does not know it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::snmp {

using Oid = std::vector<std::uint32_t>;
[[nodiscard]] Oid keepalived(const Oid& below = {});  // 1.3.6.1.4.1.9586.100.5, and then `below`

struct Value {
    enum class Type : std::uint8_t { integer, gauge, counter32, counter64, octets, zero_oid };
    Type type = Type::integer;
    std::uint64_t number = 0;  // it fits the type
    std::string octets{};
    friend bool operator==(const Value&, const Value&) = default;
};
[[nodiscard]] Value integer(std::uint32_t number);
[[nodiscard]] Value text(const std::string& octets);  // cut to the 255 bytes of a DisplayString

enum VrrpState : std::uint32_t { kInit, kBackup, kMaster, kFault, kUnknown, kShutdown };

struct Object {
    Oid oid;
    Value value;
};
using Objects = std::vector<Object>;

struct Trap {
    Oid oid;
    Objects objects;
};

// A row that has a trap for each change of its state.
struct Watched {
    Trap trap;
    std::size_t state_at = 0;  // in trap.objects
    bool is_known = true;      // false: its first checks still run
    bool is_router = false;    // or a sync group
};

struct View {
    Objects objects;                 // sorted
    std::map<Oid, Watched> watched;  // by the OID of the state
};

struct Host {
    std::string router_id;
    std::map<IpAddress, std::string> interfaces;  // the addresses that this machine has now
};

// A row keeps its number for the life of this object, because graphs depend on it. No number is used twice.
class Mib {
public:
    // Returns all objects of the MIB for this status, and the rows that have traps. It numbers new rows, and forgets
    // those that have gone.
    [[nodiscard]] View view_of(const status::Snapshot& status, const Host& host);

private:
    class Builder;
    struct Numbers {
        std::map<std::string, std::uint32_t> rows;
        std::uint32_t last = 0;
    };
    std::map<Oid, Numbers> tables_;  // by the table and the row above it
};

inline constexpr Duration kTrapPatience = std::chrono::seconds(5);  // a shorter alert has no trap

class Traps {
public:
    // The traps for the changes since the last call. The first view has none. Without lvsd, pass an empty view.
    [[nodiscard]] std::vector<Trap> on_view(const View& view);

    // Returns one mteTriggerRising of RFC 2981 when a kind has more urgent alerts than before, and one
    // mteTriggerFalling when it has none left.
    // `alerts` is null if lvsd does not answer. That is the kind "unreachable", and ends no other alert.
    [[nodiscard]] std::vector<Trap> on_alerts(Time now, const std::vector<status::Alert>* alerts,
                                              const std::string& router_id);

private:
    struct Open {
        Time since{};
        std::size_t reported = 0;  // alerts
        std::string summary{};
    };
    bool has_view_ = false;
    std::map<Oid, Watched> known_;
    std::map<std::string, Open> open_;  // by kind
};

}  // namespace lvs::snmp
