// SPDX-License-Identifier: GPL-2.0-or-later
//
// Copies between our structs and the classes that protoc generates, so that no header needs a generated one.
// LVS_PROTO_FIELDS(Struct, member...) pairs each member with the field of the same name. It does not compile if the
// list or the message lacks a member.
//
//   member                 field (proto2)
//   bool, integer, enum    a number. One that does not fit makes the message invalid; an enum may get an unknown value
//   Duration               int64: nanoseconds, from 0 to kLongestSpan
//   Time                   sint64: nanoseconds of the monotonic clock, within half of kLongestSpan
//   Bounded                a number in its range
//   string, IpAddress      string or bytes; an address has 4 or 16 bytes
//   struct                 a message
//   optional, shared_ptr   a field that may be absent
//   pair                   a message with the fields `first` and `second`
//   vector, set, array     repeated; an array needs exactly its size
//   map                    a repeated message with the fields `key` and `value`; no key comes twice
//
// A member keeps its default if its field is absent. A struct with the member `UnknownFields unknown` also keeps the
// fields that this version does not know, and writes them again.
//
// Equal values can have different bytes. So never compare or hash the bytes to identify a value.
#pragma once

#include <algorithm>
#include <boost/pfr/tuple_size.hpp>
#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/variadic/size.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::protobuf {

inline constexpr Duration kLongestSpan{INT64_MAX / 2};  // the sum of two does not overflow

// write(value, field) fills the field.
// take(field, value) moves all that it knows out of the field, and returns false if the field is invalid.
template <class T>
struct Mapping;

// Fills the field or message with `value`. It clamps a Duration or a Time to its range, and asserts that the preserved
// unknown fields can be parsed.
template <class T, class Field>
void write(const T& value, Field& field) {
    if constexpr (std::is_same_v<T, Field> || std::is_integral_v<T>) {
        field = value;
    } else if constexpr (std::is_enum_v<T>) {
        field = std::to_underlying(value);
    } else {
        if constexpr (requires { value.unknown; }) {
            if (!value.unknown.bytes.empty()) LVS_ASSERT(field.ParseFromString(value.unknown.bytes));
        }
        Mapping<T>::write(value, field);
    }
}

// Moves the content of the field or message into `value`. Returns false if it is invalid; both may have changed then.
template <class Field, class T>
[[nodiscard]] bool take(Field& field, T& value) {
    if constexpr (std::is_same_v<T, Field>) {
        value = std::move(field);
        return true;
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
        value = static_cast<T>(field);
        return static_cast<Field>(value) == field;
    } else {
        if (!Mapping<T>::take(field, value)) return false;
        if constexpr (requires { value.unknown; }) {
            value.unknown.bytes = field.SerializeAsString();
            field.Clear();
        }
        return true;
    }
}

// Returns the serialized bytes of `value`. `Message` is the generated class.
template <class Message, class T>
[[nodiscard]] std::string encode(const T& value) {
    Message message;
    protobuf::write(value, message);
    return message.SerializeAsString();
}

// Parses the bytes as the generated class `Message`, and converts it. Returns nothing if they or a field are invalid.
// The caller limits the number of bytes.
template <class Message, class T>
[[nodiscard]] std::optional<T> decode(std::string_view bytes) {
    Message message;
    if (!std::in_range<int>(bytes.size())) return std::nullopt;
    if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
    T value{};
    if (!protobuf::take(message, value)) return std::nullopt;
    return value;
}

// ---- structs ----------------------------------------------------------------------------------------------

// Returns false for an empty optional or a null pointer, and true for any other member.
template <class T>
[[nodiscard]] bool is_present(const T& member) {
    if constexpr (requires { *member; }) return static_cast<bool>(member);
    return true;
}

// Returns whether a message still has content, which after take() is only unknown fields. It is false for other types.
template <class Field>
[[nodiscard]] bool has_unknown_fields(const Field& field) {
    if constexpr (requires { field.ByteSizeLong(); }) return field.ByteSizeLong() != 0;
    return false;
}

// Returns the number of members of the struct, without a member named `unknown`.
template <class T>
[[nodiscard]] constexpr std::size_t count_fields() {
    if constexpr (requires { &T::unknown; }) return boost::pfr::tuple_size_v<T> - 1;
    return boost::pfr::tuple_size_v<T>;
}

// A number has no mutable_NAME(), and a repeated field has no has_NAME().
// clang-format off
#define LVS_PROTO_WRITE(message, name, member)                      \
    if (protobuf::is_present(member)) {                             \
        if constexpr (requires { message.mutable_##name(); }) {     \
            protobuf::write(member, *message.mutable_##name());     \
        } else {                                                    \
            auto number = message.name();                           \
            protobuf::write(member, number);                        \
            message.set_##name(number);                             \
        }                                                           \
    }
#define LVS_PROTO_TAKE(message, name, member)                                       \
    if constexpr (!requires { message.has_##name(); }) {                            \
        if (!protobuf::take(*message.mutable_##name(), member)) return false;       \
        message.clear_##name();                                                     \
    } else if (message.has_##name()) {                                              \
        if constexpr (requires { message.mutable_##name(); }) {                     \
            if (!protobuf::take(*message.mutable_##name(), member)) return false;   \
        } else {                                                                    \
            auto number = message.name();                                           \
            if (!protobuf::take(number, member)) return false;                      \
        }                                                                           \
        if (!protobuf::has_unknown_fields(message.name())) message.clear_##name();  \
    }
#define LVS_PROTO_EACH(unused, MACRO, name) MACRO(message, name, object.name)

// Use it in the namespace lvs::protobuf.
#define LVS_PROTO_FIELDS(Struct, ...)                                                                             \
    template <>                                                                                                   \
    struct Mapping<Struct> {                                                                                      \
        static_assert(count_fields<Struct>() == BOOST_PP_VARIADIC_SIZE(__VA_ARGS__), "the list lacks a member");  \
        template <class Message>                                                                                  \
        static void write(const Struct& object, Message& message) {                                               \
            BOOST_PP_SEQ_FOR_EACH(LVS_PROTO_EACH, LVS_PROTO_WRITE, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))         \
        }                                                                                                         \
        template <class Message>                                                                                  \
        static bool take(Message& message, Struct& object) {                                                      \
            BOOST_PP_SEQ_FOR_EACH(LVS_PROTO_EACH, LVS_PROTO_TAKE, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))          \
            return true;                                                                                          \
        }                                                                                                         \
    }
// clang-format on

// ---- other types ------------------------------------------------------------------------------------------

template <>
struct Mapping<Duration> {
    static void write(Duration value, std::int64_t& field) {
        field = std::clamp(value, Duration{}, kLongestSpan).count();
    }
    static bool take(std::int64_t field, Duration& value) {
        value = Duration(field);
        return value >= Duration{} && value <= kLongestSpan;
    }
};

template <>
struct Mapping<Time> {
    static constexpr Duration kFarthest = kLongestSpan / 2;

    static void write(Time value, std::int64_t& field) {
        field = std::clamp(value.time_since_epoch(), -kFarthest, kFarthest).count();
    }
    static bool take(std::int64_t field, Time& value) {
        value = Time(Duration(field));
        return field >= -kFarthest.count() && field <= kFarthest.count();
    }
};

template <class Tag, class Number, std::int64_t Min, std::int64_t Max>
struct Mapping<Bounded<Tag, Number, Min, Max>> {
    using Value = Bounded<Tag, Number, Min, Max>;

    static void write(Value value, auto& field) { field = value.value(); }
    static bool take(std::int64_t field, Value& value) {
        const auto made = Value::make(field);
        if (made) value = *made;
        return made.has_value();
    }
};

template <>
struct Mapping<IpAddress> {
    static void write(const IpAddress& value, std::string& field) {
        field.assign(reinterpret_cast<const char*>(value.bytes().data()), value.bytes().size());
    }
    static bool take(const std::string& field, IpAddress& value) {
        if (field.size() != 4 && field.size() != 16) return false;
        value = IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(field.data()), field.size()});
        return true;
    }
};

template <class T>
struct Mapping<std::optional<T>> {
    static void write(const std::optional<T>& value, auto& field) { protobuf::write(*value, field); }
    static bool take(auto& field, std::optional<T>& value) { return protobuf::take(field, value.emplace()); }
};

template <class T>
struct Mapping<std::vector<T>> {
    static void write(const std::vector<T>& list, auto& field) {
        for (const auto& each : list)
            protobuf::write(each, *field.Add());
    }
    static bool take(auto& field, std::vector<T>& list) {
        for (auto& each : field)
            if (!protobuf::take(each, list.emplace_back())) return false;
        return true;
    }
};

template <class T>
struct Mapping<std::set<T>> {
    static void write(const std::set<T>& set, auto& field) {
        for (const auto& each : set)
            protobuf::write(each, *field.Add());
    }
    static bool take(auto& field, std::set<T>& set) {
        for (auto& each : field) {
            T value{};
            if (!protobuf::take(each, value)) return false;
            set.insert(std::move(value));
        }
        return true;
    }
};

template <class First, class Second>
struct Mapping<std::pair<First, Second>> {
    static void write(const std::pair<First, Second>& pair, auto& field) {
        LVS_PROTO_WRITE(field, first, pair.first)
        LVS_PROTO_WRITE(field, second, pair.second)
    }
    static bool take(auto& field, std::pair<First, Second>& pair) {
        LVS_PROTO_TAKE(field, first, pair.first)
        LVS_PROTO_TAKE(field, second, pair.second)
        return true;
    }
};

template <class T, std::size_t Size>
struct Mapping<std::array<T, Size>> {
    static void write(const std::array<T, Size>& list, auto& field) {
        for (const auto& each : list)
            protobuf::write(each, *field.Add());
    }
    static bool take(auto& field, std::array<T, Size>& list) {
        if (std::cmp_not_equal(field.size(), Size)) return false;
        for (std::size_t i = 0; i < Size; ++i)
            if (!protobuf::take(field[static_cast<int>(i)], list[i])) return false;
        return true;
    }
};

template <class Key, class T, class Less>
struct Mapping<std::map<Key, T, Less>> {
    static void write(const std::map<Key, T, Less>& map, auto& field) {
        for (const auto& pair : map) {
            auto& entry = *field.Add();
            LVS_PROTO_WRITE(entry, key, pair.first)
            LVS_PROTO_WRITE(entry, value, pair.second)
        }
    }
    static bool take(auto& field, std::map<Key, T, Less>& map) {
        for (auto& entry : field) {
            std::pair<Key, T> pair{};
            LVS_PROTO_TAKE(entry, key, pair.first)
            LVS_PROTO_TAKE(entry, value, pair.second)
            if (!map.insert(std::move(pair)).second) return false;
        }
        return true;
    }
};

LVS_PROTO_FIELDS(Endpoint, address, port);

}  // namespace lvs::protobuf
