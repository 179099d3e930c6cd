// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of lvsd-resolver (resolver_main.cpp), and its interface to lvsd. Pure.
//
//   lvsd-resolver NAME 4|6 [CURRENT-ADDRESS]
//
// The program sees the whole answer, however long it is, and prints only its choice. So its output always fits into
// the runner's buffer.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"

namespace lvs::runner {

// The exit status of lvsd-resolver.
enum class LookupStatus : std::uint8_t {
    found = 0,       // the output is that of print_choice()
    failed = 1,      // wrong arguments, or a failure on this machine
    no_address = 2,  // the name exists, but has no usable address of this family
    no_name = 3,     // the name server says that the name does not exist
    no_answer = 4,   // no name server gave a valid answer in time
};

struct AddressChoice {
    IpAddress address;
    std::uint64_t count = 1;  // how many addresses the name has; at least 1
    friend bool operator==(const AddressChoice&, const AddressChoice&) = default;
};

// False for an unspecified, a multicast and an IPv4-mapped address.
[[nodiscard]] bool is_server_address(const IpAddress& address);

// The addresses of both families that `hosts`, a text in the format of hosts(5), gives to `name`. Case does not matter.
[[nodiscard]] std::set<IpAddress> addresses_in_hosts(std::string_view hosts, std::string_view name);

// Chooses among the server addresses of this family: `current` if it is one of them, otherwise the lowest. Returns
// nothing if there is none.
[[nodiscard]] std::optional<AddressChoice> choose_address(std::set<IpAddress> addresses, Family family,
                                                          const std::optional<IpAddress>& current);

// One line: "192.0.2.11 14\n".
[[nodiscard]] std::string print_choice(const AddressChoice& choice);
// Returns nothing unless `output` is exactly one whole line of that form, with a server address of this family.
[[nodiscard]] std::optional<AddressChoice> parse_choice(std::string_view output, Family family);

}  // namespace lvs::runner
