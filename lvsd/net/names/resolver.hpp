// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of lvsd-resolver (resolver_main.cpp), and its interface to lvsd. Pure.
//
//   lvsd-resolver NAME 4|6 [srv] [@ADDRESS:PORT,...]
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "lvsd/config/model/host_addresses.hpp"

namespace lvs::resolver {

// The exit status of lvsd-resolver.
enum class LookupStatus : std::uint8_t {
    found = 0,       // the output is that of print_answer()
    failed = 1,      // wrong arguments, or a failure on this machine
    no_address = 2,  // the name exists, but has no usable address of this family
    no_name = 3,     // the name server says that the name does not exist
    no_answer = 4,   // no name server gave a valid answer in time
    too_many = 5,    // the answer has more than kMaxAnswer bytes
};

inline constexpr std::uint16_t kMaxAnswer = 60'000;  // bytes: 1,500 addresses, or 700 SRV records

struct Answer {
    // Some name servers send only a part of a long answer by UDP, and do not say so.
    enum class Transport : std::uint8_t { any, tcp, tcp_failed };
    std::vector<model::HostRecord> records{};  // sorted; each address and port once
    std::uint32_t ttl = 0;                     // seconds
    Transport transport = Transport::any;
    friend bool operator==(const Answer&, const Answer&) = default;
};

// Returns whether a server can have this address: it is not unspecified, multicast or IPv4-mapped.
[[nodiscard]] bool is_server_address(const IpAddress& address);

// The addresses of both families that `hosts`, a text in the format of hosts(5), gives to `name`. Case does not matter.
[[nodiscard]] std::set<IpAddress> addresses_in_hosts(std::string_view hosts, std::string_view name);

// Sorts the records. Removes those that are no servers of this family, and those that repeat an address and a port.
void tidy(std::vector<model::HostRecord>& records, Family family);

// A line for each record, "192.0.2.11" or "192.0.2.11 8080 10 5 a.example.org", and then one such as "ttl 30 1".
[[nodiscard]] std::string print_answer(const Answer& answer);

// Returns nothing unless `output` is a whole answer of that form, with at least one record, and tidy.
[[nodiscard]] std::optional<Answer> parse_answer(std::string_view output, const model::HostKey& key);

}  // namespace lvs::resolver
