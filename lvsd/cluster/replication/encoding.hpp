// SPDX-License-Identifier: GPL-2.0-or-later
//
// The bytes of the items, messages and files of lvs_cluster. They are Protocol Buffers (cluster.proto), so a later
// version may add fields anywhere. Equal values can have different bytes: never take a hash of the bytes as an
// identity.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "lvsd/base/base.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::cluster {

struct Content {
    std::uint64_t hash = 0;      // its identity on all directors: that of a Bundle, or else hash_of(text)
    std::uint64_t checksum = 0;  // hash_of(text); it names and guards the file
    std::string text;
};
// A large text that never changes. The state directory has it in a file of its own.
using Blob = std::shared_ptr<const Content>;

// Returns a blob whose hash and checksum are both hash_of(text). It is never null.
[[nodiscard]] inline Blob make_blob(std::string text) {
    const auto hash = hash_of(text);
    return std::make_shared<const Content>(Content{hash, hash, std::move(text)});
}

// The fields of a later version, also those inside the message's non-repeated fields. Comparisons ignore them.
struct UnknownFields {
    std::string bytes{};
    friend bool operator==(const UnknownFields&, const UnknownFields&) { return true; }
};

[[nodiscard]] inline std::span<const std::uint8_t> bytes_of(std::string_view text) {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

// Returns the time from `then` to `now`; zero if `then` is later.
[[nodiscard]] inline Duration age_at(Time now, Time then) {
    return std::max(now - then, Duration{});
}

// Returns a checksum followed by the bytes, as a file stores them.
[[nodiscard]] std::string with_checksum(const std::string& bytes);

// Returns the bytes of a text from with_checksum(); absent if the text is damaged.
[[nodiscard]] std::optional<std::string_view> without_checksum(std::string_view text);

// Both exist for the types that have an LVS_ENCODING (schema.hpp). Absent: the bytes are invalid.
template <class T>
[[nodiscard]] std::string encode(const T& value);
template <class T>
[[nodiscard]] std::optional<T> decode(std::string_view bytes);

}  // namespace lvs::cluster
