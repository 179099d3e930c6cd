// SPDX-License-Identifier: GPL-2.0-or-later
//
// The bytes of the items and messages of lvs_cluster (lvsd/base/codec.hpp). A reader ignores bytes after the members
// that it knows, so a later version may append members to an item or a message. It then gives the struct the
// constant kRequiredMembers: the bytes may end after that many members, and the others keep their defaults.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lvsd/base/codec.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::cluster {

struct Content {
    std::uint64_t hash = 0;  // hash_of(text)
    std::string text;
};
// A large text that never changes. The state directory has it in a file of its own.
using Blob = std::shared_ptr<const Content>;
[[nodiscard]] inline Blob make_blob(std::string text) {
    const auto hash = hash_of(text);
    return std::make_shared<const Content>(Content{hash, std::move(text)});
}

[[nodiscard]] inline std::span<const std::uint8_t> bytes_of(std::string_view text) {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

// The longest span that the encoding takes.
inline constexpr Duration kLongestSpan{std::int64_t{1} << 61U};
[[nodiscard]] inline Duration age_at(Time now, Time then) {
    return std::clamp(now - then, Duration{}, kLongestSpan);
}

[[nodiscard]] std::string to_hex(std::string_view bytes);
[[nodiscard]] std::optional<std::string> from_hex(std::string_view text);

// For files: a checksum and then the bytes, and the reverse. Absent: the text is damaged.
[[nodiscard]] std::string with_checksum(const std::string& bytes);
[[nodiscard]] std::optional<std::string_view> without_checksum(std::string_view text);

struct Rules {
    using Count = std::uint32_t;

    template <class Enum>
    requires std::is_enum_v<Enum>
    static bool validate(Enum value) { return value <= Enum::last; }
    static void write(WireWriter& out, const std::string& text) { out.long_text(text); }
    static void read(WireReader& in, std::string& text) { text = in.long_text(); }
    static void write(WireWriter& out, const Blob& blob) {
        out.boolean(blob != nullptr);
        if (blob) out.long_text(blob->text);
    }
    static void read(WireReader& in, Blob& blob) {
        if (in.boolean()) blob = make_blob(in.long_text());
    }
    template <class T, std::size_t Required = T::kRequiredMembers>
    static void read(WireReader& in, T& value) {
        boost::pfr::for_each_field(value, [&in](auto& member, std::size_t index) {
            if (std::cmp_less(index, Required) || !in.is_at_end()) Codec<Rules>::read(in, member);
        });
    }
};

template <class T, class With = Rules>
[[nodiscard]] std::string encode(const T& value) {
    std::vector<std::uint8_t> bytes;
    WireWriter out(bytes);
    Codec<With>::write(out, value);
    return {bytes.begin(), bytes.end()};
}

template <class T, class With = Rules>
[[nodiscard]] std::optional<T> decode(std::string_view bytes) {
    WireReader in(bytes_of(bytes));
    std::optional<T> out(std::in_place);
    Codec<With>::read(in, *out);
    if (!in.ok()) out.reset();
    return out;
}

}  // namespace lvs::cluster
