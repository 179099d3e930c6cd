// SPDX-License-Identifier: GPL-2.0-or-later
//
// Encodes the messages between lvsd and its workers. Boost.PFR finds the members of a struct, so a new member needs no
// code here or in a protocol's wire.cpp. It does change the bytes, and the version of the protocol with them.
//
//   number, enum      little-endian, in the size of its type      struct, pair, array   the members in their order
//   bool              0 or 1                                      optional              a bool, then the value
//   string            16 bits of length, then the bytes           variant               a byte of index, then the value
//   Duration, Time    64 bits of nanoseconds, from 0 to 2^61      vector, map           a count, then the entries
//
// An attacker may control a worker, so the decoder trusts nothing. It accepts one encoding for each value. It reserves
// no memory for a count: a list grows by one entry at a time, and each entry uses up input.
//
// `Rules` holds the particulars of one protocol:
//
//   Count             the unsigned type of a count
//   validate(value)   false: the decoder refuses the message. Every enum needs one; other types may have one.
//   write(), read()   optional; they replace the encoding of a type
//   kMeaning          optional; raise it when such an encoding changes, or when the same bytes get another meaning
#pragma once

#include <bit>
#include <boost/pfr/core.hpp>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/protocol.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/base/wire_bytes.hpp"

namespace lvs {

template <class T, template <class...> class Template>
inline constexpr bool kIsInstanceOf = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool kIsInstanceOf<Template<Arguments...>, Template> = true;

template <class Rules>
class Codec {
public:
    // Returns the bytes of the message. It does not validate them, but asserts that each string and list fits its
    // count.
    template <class Message>
    [[nodiscard]] static Datagram encode(const Message& message) {
        Datagram bytes;
        WireWriter out(bytes);
        write(out, message);
        return bytes;
    }

    // Fails with std::errc::bad_message unless the bytes are exactly one valid message.
    template <class Message>
    [[nodiscard]] static Result<Message> decode(std::span<const std::uint8_t> bytes) {
        WireReader in(bytes);
        Result<Message> message;
        read(in, *message);
        if (!in.ok() || !in.is_at_end()) message = fail(std::errc::bad_message, "decode the message");
        return message;
    }

    // Appends the encoding of `value`. It asserts that each string and list fits its count.
    template <class T>
    static void write(WireWriter& out, const T& value) {
        if constexpr (requires { Rules::write(out, value); }) {
            Rules::write(out, value);
        } else if constexpr (std::same_as<T, bool>) {
            out.boolean(value);
        } else if constexpr (std::integral<T> || std::is_enum_v<T>) {
            out.number(static_cast<std::make_unsigned_t<T>>(value));
        } else if constexpr (std::same_as<T, double>) {
            out.number(std::bit_cast<std::uint64_t>(value));
        } else if constexpr (std::same_as<T, Duration>) {
            out.duration(value);
        } else if constexpr (std::same_as<T, Time>) {
            out.duration(value.time_since_epoch());
        } else if constexpr (std::same_as<T, std::string>) {
            out.text(value);
        } else if constexpr (std::same_as<T, IpAddress>) {
            out.address(value);
        } else if constexpr (std::same_as<T, FileText>) {
            out.text(value.path);
            if (!value.path.empty()) out.long_text(*value.text);
        } else if constexpr (std::same_as<T, Params>) {
            write(out, value.entries());
        } else if constexpr (kIsInstanceOf<T, std::optional>) {
            out.boolean(value.has_value());
            if (value) write(out, *value);
        } else if constexpr (kIsInstanceOf<T, std::variant>) {
            out.number(static_cast<std::uint8_t>(value.index()));
            std::visit([&out](const auto& alternative) { write(out, alternative); }, value);
        } else {
            if constexpr (kHasCount<T>) {
                LVS_ASSERT(std::in_range<typename Rules::Count>(value.size()));
                out.number(static_cast<typename Rules::Count>(value.size()));
            }
            for_each_part(value, [&out](const auto& part) { write(out, part); });
        }
    }

    // Decodes the next value into `value`, which must be newly constructed. Invalid input makes in.ok() false, and
    // `value` is then meaningless.
    template <class T>
    static void read(WireReader& in, T& value) {
        if constexpr (requires { Rules::read(in, value); }) {
            Rules::read(in, value);
        } else if constexpr (std::same_as<T, bool>) {
            value = in.boolean();
        } else if constexpr (std::integral<T> || std::is_enum_v<T>) {
            value = static_cast<T>(in.number<std::make_unsigned_t<T>>());
        } else if constexpr (std::same_as<T, double>) {
            value = std::bit_cast<double>(in.number<std::uint64_t>());
        } else if constexpr (std::same_as<T, Duration> || std::same_as<T, Time>) {
            value = T(in.duration());
        } else if constexpr (std::same_as<T, std::string>) {
            value = in.text();
        } else if constexpr (std::same_as<T, IpAddress>) {
            value = in.address();
        } else if constexpr (std::same_as<T, FileText>) {
            value.path = in.text();
            if (!value.path.empty()) value.text = std::make_shared<const std::string>(in.long_text());
        } else if constexpr (std::same_as<T, Params>) {
            read(in, value.edit());
        } else if constexpr (kIsInstanceOf<T, std::optional>) {
            value.reset();
            if (in.boolean()) read(in, value.emplace());
        } else if constexpr (kIsInstanceOf<T, std::variant>) {
            read_variant(in, value, in.number<std::uint8_t>());
        } else if constexpr (kHasCount<T>) {
            value.clear();
            for (auto left = in.number<typename Rules::Count>(); left > 0 && in.ok(); --left)
                read_entry(in, value);
        } else {
            for_each_part(value, [&in](auto& part) { read(in, part); });
        }
        if (!is_valid(value)) in.refuse();
    }

    // A hash of the types and the order of all that is encoded for a T. Names do not count.
    template <class T>
    [[nodiscard]] static std::uint64_t layout() {
        if constexpr (requires(WireWriter & out, const T& value) { Rules::write(out, value); }) {
            return hash_of("custom");
        } else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
            return hash_of(std::same_as<T, bool> ? "bool" : "number") + sizeof(T);
        } else if constexpr (std::same_as<T, Duration> || std::same_as<T, Time>) {
            return hash_of("time");
        } else if constexpr (std::same_as<T, std::string>) {
            return hash_of("text");
        } else if constexpr (std::same_as<T, IpAddress>) {
            return hash_of("address");
        } else if constexpr (std::same_as<T, FileText>) {
            return hash_of("file");
        } else if constexpr (std::same_as<T, Params>) {
            return layout<Params::Map>();
        } else if constexpr (kIsInstanceOf<T, std::optional> || kHasCount<T>) {
            return layout_of<typename T::value_type>(hash_of(kHasCount<T> ? "list" : "optional"));
        } else if constexpr (std::ranges::range<T>) {
            return layout_of<typename T::value_type>(std::tuple_size_v<T>);
        } else if constexpr (kIsInstanceOf<T, std::pair>) {
            return layout_of<typename T::first_type, typename T::second_type>(hash_of("struct"));
        } else if constexpr (kIsInstanceOf<T, std::variant>) {
            return layout_of_variant<T>(std::make_index_sequence<std::variant_size_v<T>>());
        } else {
            return layout_of_struct<T>(std::make_index_sequence<boost::pfr::tuple_size_v<T>>());
        }
    }

private:
    template <class... Parts>
    static std::uint64_t layout_of(std::uint64_t hash) {
        ((hash = mixed(mixed(hash) + layout<std::remove_const_t<Parts>>())), ...);
        return hash;
    }
    template <class T, std::size_t... I>
    static std::uint64_t layout_of_variant(std::index_sequence<I...> /*all*/) {
        return layout_of<std::variant_alternative_t<I, T>...>(hash_of("variant"));
    }
    template <class T, std::size_t... I>
    static std::uint64_t layout_of_struct(std::index_sequence<I...> /*all*/) {
        return layout_of<boost::pfr::tuple_element_t<I, T>...>(hash_of("struct"));
    }

    template <class T>
    static constexpr bool kHasCount = kIsInstanceOf<T, std::vector> || kIsInstanceOf<T, std::map>;

    template <class T>
    static bool is_valid(const T& value) {
        if constexpr (std::is_enum_v<T> || requires { Rules::validate(value); }) return Rules::validate(value);
        if constexpr (std::same_as<T, Prefix>) return value.length <= value.address.max_prefix_length();
        return true;
    }

    template <class T, class Visit>
    static void for_each_part(T& whole, Visit visit) {
        if constexpr (std::ranges::range<T>) {
            for (auto& entry : whole)
                visit(entry);
        } else if constexpr (kIsInstanceOf<std::remove_const_t<T>, std::pair>) {
            visit(whole.first);
            visit(whole.second);
        } else {
            boost::pfr::for_each_field(whole, visit);
        }
    }

    template <class T>
    static void read_entry(WireReader& in, std::vector<T>& list) {
        static_assert(!std::is_empty_v<T>, "each entry must use up input");
        read(in, list.emplace_back());
    }

    // Keys must ascend, so a map has only one encoding and no key comes twice.
    template <class Key, class T, class Less>
    static void read_entry(WireReader& in, std::map<Key, T, Less>& map) {
        std::pair<Key, T> entry;
        read(in, entry);
        if (!map.empty() && entry.first <= map.rbegin()->first) in.refuse();
        map.emplace_hint(map.end(), std::move(entry));
    }

    template <std::size_t I = 0, class Variant>
    static void read_variant(WireReader& in, Variant& value, std::size_t index) {
        if constexpr (I == std::variant_size_v<Variant>)
            in.refuse();
        else if (index == I)
            read(in, value.template emplace<I>());
        else
            read_variant<I + 1>(in, value, index);
    }
};

template <class Command, class Report, class Rules>
std::uint64_t WorkerProtocol<Command, Report, Rules>::version() {
    const auto layout = Codec<Rules>::template layout<std::pair<Command, Report>>();
    if constexpr (requires { Rules::kMeaning; }) return layout + Rules::kMeaning;
    return layout;
}

template <class Command, class Report, class Rules>
Datagram WorkerProtocol<Command, Report, Rules>::encode(const Command& command) {
    return Codec<Rules>::encode(command);
}

template <class Command, class Report, class Rules>
Datagram WorkerProtocol<Command, Report, Rules>::encode(const Report& report) {
    return Codec<Rules>::encode(report);
}

template <class Command, class Report, class Rules>
Result<Command> WorkerProtocol<Command, Report, Rules>::decode_command(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::template decode<Command>(bytes);
}

template <class Command, class Report, class Rules>
Result<Report> WorkerProtocol<Command, Report, Rules>::decode_report(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::template decode<Report>(bytes);
}

}  // namespace lvs
