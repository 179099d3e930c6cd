// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the counters of the network interfaces. Header-only.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/text.hpp"

namespace lvs {

// The columns of /proc/net/dev that lvsd reads; see proc_net(5). Column 0 has the name.
enum class InterfaceCounter : std::uint8_t { received_packets = 2, transmit_errors = 11 };

// Returns this counter of each interface of the network namespace, by its name. It is empty without /proc.
[[nodiscard]] inline std::map<std::string, std::uint64_t> read_interface_counters(InterfaceCounter counter) {
    const auto column = static_cast<std::size_t>(counter);
    const auto devices = read_file("/proc/net/dev").value_or("");

    std::map<std::string, std::uint64_t> counts;
    for (const auto line : lines_of(devices)) {
        const auto words = split_words(line, " :");
        const auto count = words.size() > column ? parse_number(words[column]) : std::nullopt;
        if (count) counts.emplace(words[0], *count);
    }
    return counts;
}

}  // namespace lvs
