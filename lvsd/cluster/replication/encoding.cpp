// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/encoding.hpp"

#include <fmt/core.h>

namespace lvs::cluster {
namespace {

constexpr std::string_view kDigits = "0123456789abcdef";
constexpr std::size_t kChecksumSize = 16;

std::string checksum_of(std::string_view bytes) {
    return fmt::format("{:016x}", hash_of(bytes));
}

}  // namespace

std::optional<std::string> from_hex(std::string_view text) {
    if (text.size() % 2 != 0 || text.find_first_not_of(kDigits) != std::string_view::npos) return std::nullopt;
    std::string out;
    for (std::size_t i = 0; i < text.size(); i += 2)
        out.push_back(static_cast<char>(kDigits.find(text[i]) * 16 + kDigits.find(text[i + 1])));
    return out;
}

std::string with_checksum(const std::string& bytes) {
    return checksum_of(bytes) + bytes;
}

std::optional<std::string_view> without_checksum(std::string_view text) {
    if (text.size() < kChecksumSize) return std::nullopt;
    const auto bytes = text.substr(kChecksumSize);
    return text.starts_with(checksum_of(bytes)) ? std::optional(bytes) : std::nullopt;
}

}  // namespace lvs::cluster
