// SPDX-License-Identifier: GPL-2.0-or-later
//
// Hashes that are the same on every machine and in every version. They do not resist an attacker.
#pragma once

#include <cstdint>
#include <string_view>

namespace lvs {

[[nodiscard]] constexpr std::uint64_t mixed(std::uint64_t value) {  // the last step of splitmix64
    value = (value ^ (value >> 30U)) * 0xbf58476d1ce4e5b9;
    value = (value ^ (value >> 27U)) * 0x94d049bb133111eb;
    return value ^ (value >> 31U);
}

[[nodiscard]] constexpr std::uint64_t hash_of(std::string_view text) {  // FNV-1a, then mixed
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const char c : text)
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    return mixed(hash);
}

}  // namespace lvs
