// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes fields of Protocol Buffers by hand, as another version of lvsd would. A message is its fields in any order, and
// two fields with the same number that are messages count as one. https://protobuf.dev/programming-guides/encoding/
#pragma once

#include <cstdint>
#include <string>

namespace lvs {

inline std::string varint(std::uint64_t value) {
    std::string out;
    for (; value >= 128; value /= 128)
        out.push_back(static_cast<char>(128 + value % 128));
    out.push_back(static_cast<char>(value));
    return out;
}

inline std::string number_field(std::uint64_t field, std::uint64_t value) {
    return varint(field * 8) + varint(value);
}

inline std::string bytes_field(std::uint64_t field, const std::string& value) {  // also for a message
    return varint(field * 8 + 2) + varint(value.size()) + value;
}

}  // namespace lvs
