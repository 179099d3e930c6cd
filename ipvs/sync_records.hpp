// SPDX-License-Identifier: GPL-2.0-or-later
//
// The synchronisation daemons send a connection only when it begins or carries packets. A director that joins needs all
// connections at once. So lvsd reads /proc/net/ip_vs_conn and builds the datagrams itself, in version 1 of the protocol
// (kmod/sync/wire.h). This works with both modules.
#pragma once

#include "ipvs/ipvs.hpp"
#include "ipvs/proc.hpp"
#include "ipvs/sync.hpp"

namespace lvs::ipvs {

// Fills one datagram after the other. Pure.
class SyncRecords {
public:
    // Only connections to the servers of `table` are included.
    SyncRecords(Table table, std::uint8_t id);

    // Appends the record of a connection to the datagram; check is_full() afterwards. Returns false if it skips the
    // row: the connection is opening or closing, belongs to a SIP call, uses late binding, or has a server that is not
    // in the table or of another IP family.
    bool add(const proc::ConnectionRow& row);

    // Returns true if another record might not fit into the datagram.
    [[nodiscard]] bool is_full() const;

    // Returns the datagram, and begins the next one. The result is empty if there is no record.
    [[nodiscard]] std::vector<std::uint8_t> take();

private:
    [[nodiscard]] const Table::value_type* service_of(const proc::ConnectionRow& row, std::uint8_t protocol) const;

    Table table_;
    std::map<Endpoint, ServiceKey> marked_;  // maps a server to a firewall-mark service that has it
    std::uint8_t id_, count_ = 0;
    std::vector<std::uint8_t> records_;
};

// Returns a hash of the protocol, the client, the service and, except with UDP, the server. It is the same on every
// director.
[[nodiscard]] std::uint32_t fingerprint_of(const proc::ConnectionRow& row);

// Counts the connections that SyncRecords accepts. With `to`, it also sends them on that daemon's interface. It reads
// the whole connection table, so call it on a thread of its own. In bulk_sync.cpp, part of lvs_ipvs_io. Fails with the
// errno if it cannot read the table or send.
[[nodiscard]] Result<std::uint32_t> sync_all(Table table, const std::optional<SyncDaemon>& to);

// The next two read the whole table, too.
struct Sampling {
    std::size_t max = 0;
    bool with_udp = false;               // our module does not send every UDP flow to its peers
    std::vector<std::uint32_t> among{};  // fingerprints; empty: any
};

// Returns the lowest fingerprints of the connections that SyncRecords accepts, without templates: at most
// `sampling.max`, in ascending order. Fails with the errno if /proc/net/ip_vs_conn cannot be opened.
[[nodiscard]] Result<std::vector<std::uint32_t>> sample_connections(Table table, const Sampling& sampling);

// Returns a mask whose bit i is set if no connection has the fingerprint `samples[i]`. Asserts at most 16 samples.
// Fails with the errno if /proc/net/ip_vs_conn cannot be opened.
[[nodiscard]] Result<std::uint16_t> missing_connections(const std::vector<std::uint32_t>& samples);

}  // namespace lvs::ipvs
