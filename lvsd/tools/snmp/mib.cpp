// SPDX-License-Identifier: GPL-2.0-or-later
//
// The numbers are those of KEEPALIVED-MIB. The comments have its names without their prefix.
#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "lvsd/tools/snmp/snmp.hpp"

namespace lvs::snmp {
namespace {

using Columns = std::map<std::uint32_t, Value>;

Oid joined(Oid first, const Oid& rest) {
    for (const auto number : rest)
        first.push_back(number);
    return first;
}
Value gauge(std::uint64_t number) {
    return {Value::Type::gauge, std::min<std::uint64_t>(number, UINT32_MAX)};
}
Value counter32(std::uint64_t number) {
    return {Value::Type::counter32, number & UINT32_MAX};
}
Value counter64(std::uint64_t number) {
    return {Value::Type::counter64, number};
}
Value truth(bool is_true) {
    return integer(is_true ? 1 : 2);
}
Value address_type(Family family) {
    return truth(family == Family::ipv4);
}
Value octets(const IpAddress& address) {
    const auto bytes = address.bytes();
    return text(std::string(bytes.begin(), bytes.end()));
}
// The position of the word, from 1.
Value choice(std::string_view word, std::initializer_list<std::string_view> words, std::uint32_t otherwise) {
    const auto* found = std::ranges::find(words, word);
    return integer(found == words.end() ? otherwise : static_cast<std::uint32_t>(found - words.begin()) + 1);
}
Value forwarding(const std::string& method) {
    return choice(method, {"nat", "dr", "tun"}, 1);  // full NAT and the proxy count as NAT
}

// A router with both families is one row. A fault of either counts; otherwise IPv4 does.
VrrpState state_of(const status::Router& router) {
    using enum status::RouterState;
    if (router.instances.empty()) return kInit;
    if (router.instances.back().state == fault) return kFault;
    switch (router.instances.front().state) {
        case initialize:
            return kInit;
        case backup:
            return kBackup;
        case master:
            return kMaster;
        case fault:
            return kFault;
        case stopped:
            return kShutdown;
    }
    return kUnknown;
}

// The tables of services and of servers have the same columns in other places.
struct TrafficColumns {
    std::uint32_t connections, packets, counters64;
};
void add_traffic(Columns& row, const status::Traffic& traffic, TrafficColumns at) {
    row[at.connections] = gauge(traffic.connections & UINT32_MAX);  // a counter, although the MIB calls it a gauge
    row[at.packets++] = counter32(traffic.in_packets);
    row[at.packets++] = counter32(traffic.out_packets);
    row[at.packets++] = counter64(traffic.in_bytes);
    row[at.packets++] = counter64(traffic.out_bytes);
    for (const auto count : {traffic.connections, traffic.in_packets, traffic.out_packets})
        row[at.counters64++] = counter64(count);
    for (const auto rate : {traffic.connection_rate, traffic.in_packet_rate, traffic.out_packet_rate,
                            traffic.in_byte_rate, traffic.out_byte_rate}) {
        row[at.packets++] = gauge(rate);
        row[at.counters64++] = gauge(rate & UINT32_MAX);
        row[at.counters64++] = gauge(rate >> 32U);
    }
}

Columns columns_of(const status::Service& service) {
    Columns row{
        {5, address_type(service.family)},                         // AddrType
        {8, choice(service.protocol, {"tcp", "udp", "sctp"}, 4)},  // Protocol
        {10, forwarding(service.forward)},                         // LoadBalancingKind
        {11, truth(true)},                                         // Status: it exists, even without servers
        {13, truth(service.is_persistent)},                        // Persist
        {20, gauge(service.servers_total)},                        // RealServersTotal
        {21, gauge(service.servers_up)},                           // RealServersUp
        {22, gauge(service.quorum)},                               // Quorum
        {23, truth(service.has_quorum)},                           // QuorumStatus
        {71, text(service.name)},                                  // Name
    };
    row[9] =
        choice(service.scheduler,
               {"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "sed", "nq", "fo", "ovf", "mh", "twos"}, 99);

    const auto& addresses = service.addresses;
    if (addresses.empty())  // Type, and the columns of this type
        row.insert({{2, integer(1)}, {4, gauge(service.fwmark)}});
    else if (addresses.size() == 1)
        row.insert({{2, integer(2)}, {6, octets(addresses.front().address)}, {7, gauge(addresses.front().port)}});
    else
        row.insert({{2, integer(3)}, {3, text(service.name)}});

    add_traffic(row, service.traffic, {27, 28, 38});
    return row;
}

// A server that an operator has taken out is alive with weight 0, so planned work raises no alarm.
Columns columns_of(const status::Server& server) {
    using enum status::ServerState;
    Columns row{
        {2, truth(!server.is_sorry)},                        // Type
        {3, address_type(server.address.address.family())},  // AddrType
        {4, octets(server.address.address)},                 // Address
        {5, gauge(server.address.port)},                     // Port
        {15, gauge(server.active_connections)},              // StatsActiveConns
        {16, gauge(server.inactive_connections)},            // StatsInactiveConns
        {40, forwarding(server.forward)},                    // ForwardingMethod
    };

    if (!server.is_sorry) {
        row[6] = truth(server.state != down && server.state != starting);                      // Status
        row[7] = integer(server.overrides.empty() ? server.weight : server.effective_weight);  // Weight
    }
    if (server.upper_threshold != 0) row[8] = gauge(server.upper_threshold);
    if (server.lower_threshold != 0) row[9] = gauge(server.lower_threshold);
    if (!server.name.empty()) row[55] = text(server.name);
    add_traffic(row, server.traffic, {14, 18, 27});
    return row;
}

struct Row {
    Oid table, index;
    Columns columns;
    [[nodiscard]] Oid oid_of(std::uint32_t column) const { return keepalived(joined(table, {1, column})); }
    // Skips the columns that the row lacks. keepalived sends columns without an index, and trap handlers expect that.
    [[nodiscard]] Objects for_trap(const Oid& wanted, Objects out = {}) const {
        for (const auto column : wanted)
            if (columns.contains(column)) out.push_back({oid_of(column), columns.at(column)});
        return out;
    }
};

}  // namespace

Oid keepalived(const Oid& below) {
    return joined({1, 3, 6, 1, 4, 1, 9586, 100, 5}, below);
}
Value integer(std::uint32_t number) {
    return {Value::Type::integer, number};
}
Value text(const std::string& octets) {
    return {Value::Type::octets, 0, octets.substr(0, 255)};
}

class Mib::Builder {
public:
    Builder(Mib& mib, const Host& host) : before_(std::exchange(mib.tables_, {})), tables_(mib.tables_), host_(host) {
        for (const auto& [table, numbers] : before_)
            if (table.size() == 2) tables_[table].last = numbers.last;  // also while it has no rows
    }

    View build(const status::Snapshot& status) {
        out_.objects = {{keepalived({1, 1, 0}), text("lvsd v" + status.daemon.version)}, router_id_};

        std::map<std::string, std::vector<const status::Router*>> groups;
        for (const auto& router : status.routers)
            groups[router.sync_group].push_back(&router);
        for (const auto& router : status.routers) {
            add_router(router);
            const auto& members = groups.at(router.sync_group);
            if (!router.sync_group.empty() && members.front() == &router) add_group(router.sync_group, members);
        }

        for (const auto& service : status.services)
            if (!service.is_leaving) add_service(service);
        std::ranges::sort(out_.objects, {}, &Object::oid);
        return std::move(out_);
    }

private:
    Oid index_of(const Oid& table, const Oid& above, const std::string& name) {
        const auto& former = before_[joined(table, above)];
        auto& numbers = tables_[joined(table, above)];
        numbers.last = std::max(numbers.last, former.last);
        auto& number = numbers.rows[name];
        if (number == 0) number = former.rows.contains(name) ? former.rows.at(name) : ++numbers.last;
        return joined(above, {number});
    }

    Row add(const Oid& table, const Oid& above, const std::string& name, Columns columns) {
        Row row{table, index_of(table, above, name), std::move(columns)};
        for (const auto& [column, value] : row.columns)
            out_.objects.push_back({joined(row.oid_of(column), row.index), value});
        return row;
    }

    Watched& watch(const Row& row, std::uint32_t column, const Oid& trap, Objects objects) {
        const auto at = std::ranges::find(objects, row.oid_of(column), &Object::oid) - objects.begin();
        objects.push_back(router_id_);
        auto& out = out_.watched[joined(row.oid_of(column), row.index)];
        out = {{keepalived(trap), std::move(objects)}, static_cast<std::size_t>(at)};
        return out;
    }

    void add_group(const std::string& name, const std::vector<const status::Router*>& members) {
        auto worst = state_of(*members.front());
        for (const auto* member : members)
            if (state_of(*member) == kFault) worst = kFault;
        const auto row = add({2, 1}, {}, name, {{2, text(name)}, {3, integer(worst)}});
        watch(row, 3, {2, 10, 0, 1}, row.for_trap({2, 3})).is_router = true;
        for (const auto* member : members)
            add({2, 2}, row.index, member->name, {{2, text(member->name)}});
    }

    // Returns whether the machine has it.
    bool add_address(const status::Router& router, const Prefix& prefix) {
        const auto found = host_.interfaces.find(prefix.address);
        const bool is_set = found != host_.interfaces.end();
        const Columns columns{
            {2, address_type(prefix.address.family())},            // Type
            {3, octets(prefix.address)},                           // Value
            {5, gauge(prefix.length)},                             // Mask
            {8, text(is_set ? found->second : router.interface)},  // IfName
            {10, truth(is_set)},                                   // Status
        };
        add({2, 6}, index_of({2, 3}, {}, router.name), to_string(prefix), columns);
        return is_set;
    }

    void add_router(const status::Router& router) {
        const auto state = state_of(router);
        bool has_all = state == kMaster;
        for (const auto& instance : router.instances)
            for (const auto& prefix : instance.addresses)
                has_all = add_address(router, prefix) && has_all;

        const auto first = router.instances.empty() ? status::RouterInstance() : router.instances.front();
        Columns columns{
            {2, text(router.name)},                                   // Name
            {3, gauge(router.vrid)},                                  // VirtualRouterId
            {4, integer(state)},                                      // State
            {5, integer(first.priority == 255 ? kMaster : kBackup)},  // InitialState
            {6, integer(state)},                                      // WantedState
            {7, integer(first.priority)},                             // BasePriority
            {8, integer(first.effective_priority)},                   // EffectivePriority
            {9, truth(has_all)},                                      // VipsStatus
            {10, text(router.interface)},                             // PrimaryInterface
        };
        if (!router.sync_group.empty()) columns[18] = text(router.sync_group);

        const auto row = add({2, 3}, {}, router.name, std::move(columns));
        auto& watched = watch(row, 4, {2, 10, 0, 2}, row.for_trap({2, 4, 5}));
        watched.is_router = true;
        watched.is_known = state != kInit;
    }

    void add_address_group(const status::Service& service) {
        const auto group = add({3, 1}, {}, service.name, {{2, text(service.name)}});
        for (const auto& each : service.addresses)
            add({3, 2}, group.index, to_string(each),
                {{2, integer(2)},
                 {4, address_type(each.address.family())},
                 {5, octets(each.address)},
                 {8, gauge(each.port)}});
    }

    void add_service(const status::Service& service) {
        if (service.addresses.size() > 1) add_address_group(service);
        const auto row = add({3, 3}, {}, service.name, columns_of(service));
        const auto identity = service.addresses.size() == 1 ? Oid{2, 5, 6, 7, 8} : Oid{2, 3, 4, 8};

        bool is_starting = false;
        for (const auto& server : service.servers)  // keepalived numbers it first
            if (server.is_sorry) add({3, 4}, row.index, "sorry " + to_string(server.address), columns_of(server));
        for (const auto& server : service.servers) {
            if (server.is_sorry) continue;
            const auto own = add({3, 4}, row.index, to_string(server.address), columns_of(server));
            auto& watched =
                watch(own, 6, {3, 5, 0, 1}, row.for_trap(joined(identity, {21, 20}), own.for_trap({3, 4, 5, 6})));
            watched.is_known = server.state != status::ServerState::starting;
            is_starting |= !watched.is_known;
        }

        auto& watched = watch(row, 23, {3, 5, 0, 2}, row.for_trap(joined(identity, {23, 22, 21, 20})));
        watched.is_known = service.has_quorum || !is_starting;
    }

    std::map<Oid, Numbers> before_;
    std::map<Oid, Numbers>& tables_;
    const Host& host_;
    const Object router_id_{keepalived({1, 2, 0}), text(host_.router_id)};
    View out_;
};

View Mib::view_of(const status::Snapshot& status, const Host& host) {
    return Builder(*this, host).build(status);
}

}  // namespace lvs::snmp
