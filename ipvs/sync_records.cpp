// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/sync_records.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/hash.hpp"

namespace lvs::ipvs {
namespace {

constexpr std::size_t kSyncHeader = 8, kFixedPart = 24, kLongestRecord = 72, kLongestDatagram = 1232;
// IP_VS_CONN_F_* of linux/ip_vs.h.
constexpr std::uint32_t kByTunnel = 2, kByRouting = 3, kNoOutput = 0x80, kInactive = 0x100, kTemplate = 0x1000;

void put_number(std::vector<std::uint8_t>& out, std::size_t value, unsigned size) {
    while (size-- != 0)
        out.push_back(static_cast<std::uint8_t>(value >> (8 * size)));
}

// A persistence template of a firewall mark shows the protocol "IP", which is 0.
std::uint8_t protocol_number(std::string_view word) {
    if (word == "IP") return 0;
    if (word == "TCP") return std::to_underlying(Protocol::tcp);
    return std::to_underlying(word == "UDP" ? Protocol::udp : Protocol::sctp);
}

// Returns the kernel's number for the row's state, or nothing if the connection is opening or closing.
std::optional<std::uint16_t> state_number(const proc::ConnectionRow& row) {
    if (row.client.port == 0) return row.state == "ASSURED" ? 1 : 0;
    if (row.state == "ESTABLISHED") return row.protocol == "SCTP" ? 8 : 1;
    if (row.state == "UDP") return 0;
    return std::nullopt;
}

}  // namespace

SyncRecords::SyncRecords(Table table, std::uint8_t id) : table_(std::move(table)), id_(id) {
    for (const auto& [key, service] : table_)
        for (const auto& [server, dest] : service.dests)
            if (std::holds_alternative<FwmarkKey>(key)) marked_.emplace(server.address, key);
}

// A row does not show the firewall mark of its connection. A template has the mark in place of the virtual address.
const Table::value_type* SyncRecords::service_of(const proc::ConnectionRow& row, std::uint8_t protocol) const {
    const auto find = [this](const ServiceKey& key) {
        const auto found = table_.find(key);
        return found == table_.end() ? nullptr : &*found;
    };

    const auto& [address, port] = row.service;
    if (protocol == 0) return find(FwmarkKey{address.family(), IpAddress::from_bytes(address.bytes().first(4)).v4()});
    if (const auto* exact = find(AddressKey{Protocol{protocol}, row.service})) return exact;
    for (const auto other : {std::uint16_t{21}, std::uint16_t{0}})  // persistent services that take other ports, too
        if (const auto* wide = find(AddressKey{Protocol{protocol}, {address, other}});
            wide != nullptr && (wide->second.settings.flags & kPersistent) != 0)
            return wide;

    auto marked = marked_.find(row.server);
    if (marked == marked_.end()) marked = marked_.lower_bound({row.server.address, 0});  // add() compares the address
    return marked == marked_.end() ? nullptr : find(marked->second);
}

bool SyncRecords::add(const proc::ConnectionRow& row) {
    const auto protocol = protocol_number(row.protocol);
    const auto state = state_number(row);
    const auto* entry = state && !row.has_call ? service_of(row, protocol) : nullptr;
    if (entry == nullptr || row.server.address.family() != row.client.address.family()) return false;
    const auto& [key, service] = *entry;
    if ((service.settings.flags & kLate) != 0) return false;  // a row does not show its sequence numbers

    const auto server = service.dests.lower_bound(DestKey{{row.server.address, 0}});
    const bool is_template = row.client.port == 0;
    if (server == service.dests.end() || server->first.address.address != row.server.address ||
        (is_template && (service.settings.flags & kPersistent) == 0))
        return false;

    const auto forward = server->second.settings.forward;
    std::uint32_t flags = 0;
    if (forward != Forward::nat) flags = kNoOutput | (forward == Forward::tun ? kByTunnel : kByRouting);
    if (is_template)
        flags |= kTemplate;
    else if (row.protocol == "UDP")
        flags |= kInactive;

    const auto* mark = std::get_if<FwmarkKey>(&key);
    put_number(records_, row.client.address.is_v4() ? 0 : 1, 1);
    put_number(records_, protocol, 1);
    put_number(records_, kFixedPart + 3 * row.client.address.bytes().size(), 2);
    put_number(records_, flags, 4);
    for (const auto number : {*state, row.client.port, row.service.port, row.server.port})
        put_number(records_, number, 2);
    put_number(records_, mark == nullptr ? 0 : mark->mark, 4);
    // A template must live as long as its connections, but the other director does not link them to it. So it gets at
    // least the full persistence timeout.
    put_number(records_, std::max(row.left + 1, is_template ? service.settings.persistence_seconds : 0), 4);
    for (const auto* end : {&row.client, &row.service, &row.server})
        std::ranges::copy(end->address.bytes(), std::back_inserter(records_));
    ++count_;
    return true;
}

std::uint32_t fingerprint_of(const proc::ConnectionRow& row) {
    auto text = row.protocol + ' ' + to_string(row.client) + ' ' + to_string(row.service);
    // The kernel's own module ignores a UDP record that names another server than an earlier flow from that port.
    if (row.protocol != "UDP") text += ' ' + to_string(row.server);
    return static_cast<std::uint32_t>(mixed(hash_of(text)));
}

bool SyncRecords::is_full() const {
    return kSyncHeader + records_.size() + kLongestRecord > kLongestDatagram;
}

std::vector<std::uint8_t> SyncRecords::take() {
    std::vector<std::uint8_t> datagram;
    if (count_ == 0) return datagram;

    put_number(datagram, id_, 2);
    put_number(datagram, kSyncHeader + records_.size(), 2);
    put_number(datagram, std::exchange(count_, 0), 1);
    put_number(datagram, 1, 1);  // the version
    put_number(datagram, 0, 2);

    datagram.insert(datagram.end(), records_.begin(), records_.end());
    records_.clear();
    return datagram;
}

}  // namespace lvs::ipvs
