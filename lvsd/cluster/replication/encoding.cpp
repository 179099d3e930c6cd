// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/encoding.hpp"

#include <fmt/core.h>

namespace lvs::cluster {
namespace {

constexpr std::size_t kChecksumSize = 16;

std::string checksum_of(std::string_view bytes) {
    return fmt::format("{:016x}", hash_of(bytes));
}

}  // namespace

std::string with_checksum(const std::string& bytes) {
    return checksum_of(bytes) + bytes;
}

std::optional<std::string_view> without_checksum(std::string_view text) {
    if (text.size() < kChecksumSize) return std::nullopt;
    const auto bytes = text.substr(kChecksumSize);
    return text.starts_with(checksum_of(bytes)) ? std::optional(bytes) : std::nullopt;
}

}  // namespace lvs::cluster
