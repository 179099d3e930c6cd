// SPDX-License-Identifier: GPL-2.0-or-later
//
// The members of the model, listed once: each with its key in lvsd.toml, its limits and its description. The reader of
// the file, `lvsd --print-effective`, the manual lvsd.toml(5) and the JSON schema all use this list.
//
//   member<&Global::garp_burst>({.key = "garp_burst", .min = 1, .max = 1'000'000, .doc = "...", .example = "500"})
//
// The row has no type, choices or default: they come from the struct's member. To add a key, write a member in the
// struct, a row in one of the files keys*.cpp, a line in etc/lvsd.toml, and the code that uses it. The row of
// a service, a route, a server or a group is a KeyRow.
//
// A row without a member (plain_key) is for a key that needs code to read it, such as a list of servers. That code is
// in lvsd/config. All functions are pure. Each list is made at its first use.
#pragma once

#include <array>
#include <concepts>
#include <deque>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/impact.hpp"
#include "lvsd/config/model/key_scope.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::model {

inline constexpr std::int64_t kMs = 1'000'000;  // the limits of durations are in nanoseconds
inline constexpr std::int64_t kSecond = 1000 * kMs;
inline constexpr std::int64_t kHour = 3600 * kSecond;
inline constexpr std::int64_t kDay = 24 * kHour;

// ---- how the type of a member is written in the file ------------------------------------------------------

// Converts a member of type T to the value of its key with get(), and back with set(). set() expects a value that
// lvsd/config has validated, and throws std::bad_variant_access for a value of another type.
template <class T>
struct Written;

template <class T, ValueType Type>
struct WrittenAsIs {
    static constexpr ValueType kType = Type;
    static ParamValue get(const T& value) { return value; }
    static void set(T& member, const ParamValue& value) { member = std::get<T>(value); }
};
template <>
struct Written<bool> : WrittenAsIs<bool, ValueType::boolean> {};
template <>
struct Written<Duration> : WrittenAsIs<Duration, ValueType::duration> {};
template <>
struct Written<std::string> : WrittenAsIs<std::string, ValueType::string> {};
template <>
struct Written<IpAddress> : WrittenAsIs<IpAddress, ValueType::address> {};
template <>
struct Written<Prefix> : WrittenAsIs<Prefix, ValueType::prefix> {};
template <>
struct Written<std::vector<std::string>> : WrittenAsIs<std::vector<std::string>, ValueType::strings> {};
template <>
struct Written<std::vector<Prefix>> : WrittenAsIs<std::vector<Prefix>, ValueType::prefixes> {};
template <>
struct Written<FileText> : WrittenAsIs<FileText, ValueType::file> {};  // lvsd/config reads the text
template <>
struct Written<Networks> {  // lvsd/config fills Networks::sorted
    static constexpr ValueType kType = ValueType::strings;
    static ParamValue get(const Networks& value) { return value.written; }
    static void set(Networks& member, const ParamValue& value) {
        member = {std::get<std::vector<std::string>>(value), {}};
    }
};

template <std::integral T>
struct Written<T> {
    static constexpr ValueType kType = ValueType::integer;
    static ParamValue get(T value) { return static_cast<std::int64_t>(value); }
    static void set(T& member, const ParamValue& value) { member = static_cast<T>(std::get<std::int64_t>(value)); }
};
template <class Tag, class Rep, std::int64_t Min, std::int64_t Max>
struct Written<Bounded<Tag, Rep, Min, Max>> {
    using T = Bounded<Tag, Rep, Min, Max>;
    static constexpr ValueType kType = ValueType::integer;
    static constexpr std::pair<std::int64_t, std::int64_t> kRange{Min, Max};
    static ParamValue get(T value) { return static_cast<std::int64_t>(value.value()); }
    static void set(T& member, const ParamValue& value) { member = T::make(std::get<std::int64_t>(value)).value(); }
};
template <Worded T>
struct Written<T> {
    static constexpr ValueType kType = ValueType::choice;
    static ParamValue get(T value) { return std::string(to_string(value)); }
    static void set(T& member, const ParamValue& value) {
        for (const auto& word : words(T{}))
            if (word.text == std::get<std::string>(value)) member = word.value;
    }
};
template <>
struct Written<std::vector<Duration>> {
    static constexpr ValueType kType = ValueType::durations;
    static ParamValue get(const std::vector<Duration>& value) {
        std::vector<std::string> out;
        for (const auto time : value)
            out.push_back(lvs::to_string(time));
        return out;
    }
    static void set(std::vector<Duration>& member, const ParamValue& value) {
        member.clear();
        for (const auto& text : std::get<std::vector<std::string>>(value))
            member.push_back(parse_duration(text).value());
    }
};
template <>
struct Written<std::vector<IpAddress>> {  // lvsd/config reports the items that are not addresses
    static constexpr ValueType kType = ValueType::strings;
    static ParamValue get(const std::vector<IpAddress>& value) {
        std::vector<std::string> out;
        for (const auto& address : value)
            out.push_back(lvs::to_string(address));
        return out;
    }
    static void set(std::vector<IpAddress>& member, const ParamValue& value) {
        member.clear();
        for (const auto& text : std::get<std::vector<std::string>>(value))
            if (const auto address = IpAddress::parse(text)) member.push_back(*address);
    }
};
template <class T>
struct Written<std::optional<T>> : Written<T> {  // nullopt: the key is not in the file
    static void set(std::optional<T>& member, const ParamValue& value) { Written<T>::set(member.emplace(T{}), value); }
};
template <class Tag, class Rep, std::int64_t Min, std::int64_t Max>
struct Written<std::optional<Bounded<Tag, Rep, Min, Max>>> : Written<Bounded<Tag, Rep, Min, Max>> {
    using T = Bounded<Tag, Rep, Min, Max>;
    static void set(std::optional<T>& member, const ParamValue& value) {
        member = T::make(std::get<std::int64_t>(value));
    }
};

// ---- a key and its member ---------------------------------------------------------------------------------

struct Access {
    void (*set)(void* object, const ParamValue& value) = nullptr;    // null: a key without a member
    std::optional<ParamValue> (*get)(const void* object) = nullptr;  // nullopt: the key is not printed
    bool (*matters)(const void* object) = nullptr;  // true: the key has an effect and is printed; null: always
    bool brief = false;                             // printed only where it is not the default
    bool local = false;                             // the directors of one cluster may have different values
    bool needs_restart = false;                     // a reload does not apply it, and says so
    KeyScope scope{};
    std::optional<Impact> impact{};                 // absent: that of its section
    Networks* (*networks)(void* object) = nullptr;  // the member, if it has that type
    // For a key that names files: whether two objects name the same files, with another content.
    bool (*has_other_content)(const void* before, const void* after) = nullptr;
};

struct Member {
    KeySpec key;
    Access access;
};

// A row that says where its key applies, who may read the value, and what clients notice when it changes.
// The constructor asserts that only a key with free text is secret.
struct KeyRow : Member {
    constexpr KeyRow(KeyScope scope, Audience audience, Impact impact, const Member& row) : Member(row) {
        key.shown_to = audience;
        access.scope = scope;
        access.impact = impact;
        LVS_ASSERT(key.audience() == audience);  // only free text can be secret
    }
};

// Returns the rows of all parts as one list, in their order.
[[nodiscard]] std::vector<Member> join_rows(std::initializer_list<std::span<const KeyRow>> parts);

namespace detail {

// These return whether both values name the same files, but differ in the content that was read from them.
inline bool has_other_content(const FileText& before, const FileText& after) {
    return before.path == after.path && before != after;
}
inline bool has_other_content(const Networks& before, const Networks& after) {
    return before.written == after.written && before != after;
}
inline bool has_other_content(const Rules& before, const Rules& after) {
    return before.error_pages == after.error_pages && before.pages != after.pages;
}

template <class T>
struct OwnerOf;
template <class S, class T>
struct OwnerOf<T S::*> {
    using type = S;
};

// Follows the member pointers from `object`, and returns a reference to the last member.
template <auto First, auto... Rest>
constexpr auto& place(auto& object) {
    if constexpr (sizeof...(Rest) == 0)
        return object.*First;
    else
        return place<Rest...>(object.*First);
}

// The type inside of an optional; its choices and its range apply to the optional too.
template <class T>
struct Inner {
    using type = T;
};
template <class T>
struct Inner<std::optional<T>> {
    using type = T;
};

}  // namespace detail

// Returns the row with Access::has_other_content set. The pointers lead to the member that has the content of the files
// which the key names.
template <auto First, auto... Rest>
constexpr Member with_content(Member row) {
    using Owner = typename detail::OwnerOf<decltype(First)>::type;
    row.access.has_other_content = [](const void* before, const void* after) {
        return detail::has_other_content(detail::place<First, Rest...>(*static_cast<const Owner*>(before)),
                                         detail::place<First, Rest...>(*static_cast<const Owner*>(after)));
    };
    return row;
}

// Returns the row for a key that reads and writes a member. It takes the type and the choices from that member, and
// also the range of a Bounded unless `key` has one.
// The pointers lead from the section's object to the member: member<&VirtualService::tunnel, &Tunnel::type>(...).
template <auto First, auto... Rest>
constexpr Member member(KeySpec key) {
    using Owner = typename detail::OwnerOf<decltype(First)>::type;
    using T = std::remove_cvref_t<decltype(detail::place<First, Rest...>(std::declval<Owner&>()))>;
    using Value = typename detail::Inner<T>::type;

    key.type = Written<T>::kType;
    if constexpr (Worded<Value>) key.choices = kTexts<Value>;
    if constexpr (std::same_as<Value, std::string>)
        if (!key.choices.empty()) key.type = ValueType::choice;
    if constexpr (requires { Written<Value>::kRange; })
        if (key.min == 0 && key.max == 0) std::tie(key.min, key.max) = Written<Value>::kRange;

    Member row{.key = key,
               .access = {.set =
                              [](void* object, const ParamValue& value) {
                                  Written<T>::set(detail::place<First, Rest...>(*static_cast<Owner*>(object)), value);
                              },
                          .get = [](const void* object) -> std::optional<ParamValue> {
                              const auto& member = detail::place<First, Rest...>(*static_cast<const Owner*>(object));
                              if constexpr (std::same_as<T, Value>)
                                  return Written<T>::get(member);
                              else
                                  return member ? std::optional(Written<Value>::get(*member)) : std::nullopt;
                          }}};

    if constexpr (std::same_as<T, Networks>)
        row.access.networks = [](void* object) { return &detail::place<First, Rest...>(*static_cast<Owner*>(object)); };
    if constexpr (std::same_as<T, Networks> || std::same_as<T, FileText>) row = with_content<First, Rest...>(row);
    return row;
}

// Returns a row without a member. lvsd/config has the code that reads and prints such a key.
[[nodiscard]] constexpr Member plain_key(KeySpec key) {
    return {.key = key, .access = {}};
}

// Marks a key whose default is not that of the struct. `otherwise` describes the default.
[[nodiscard]] constexpr Member inherited(std::string_view otherwise, Member member) {
    member.key.otherwise = otherwise;
    return member;
}

// Marks a key that is printed only where it is not the default.
[[nodiscard]] constexpr Member brief(Member member) {
    member.access.brief = true;
    return member;
}

// Marks a key that may differ between the directors of one cluster.
[[nodiscard]] constexpr Member local(Member member) {
    member.access.local = true;
    return member;
}

// Marks a key that a reload does not apply.
[[nodiscard]] constexpr Member at_restart(Member member) {
    member.access.needs_restart = true;
    return member;
}

// Gives a key its own impact, in place of that of its section.
[[nodiscard]] constexpr Member with_impact(Impact impact, Member member) {
    member.access.impact = impact;
    return member;
}

// Marks a key that has an effect, and is printed, only if `Matters` returns true for the object.
template <class S, bool (*Matters)(const S&)>
[[nodiscard]] constexpr Member only_where(Member member) {
    member.access.matters = [](const void* object) { return Matters(*static_cast<const S*>(object)); };
    return member;
}

// The rows of one section, in the order of the manual. Keys and accesses have the same indices.
class Members {
public:
    // Copies the rows, and takes the default of each key from `defaults`. That is an object as it is when the file says
    // nothing, and it must outlive this one.
    Members(std::span<const Member> rows, const void* defaults, Impact impact);

    [[nodiscard]] std::span<const KeySpec> keys() const { return keys_; }

    // Returns the access of a row. `key` must be an element of keys(), and not a copy of one.
    [[nodiscard]] const Access& access(const KeySpec& key) const {
        return access_[static_cast<std::size_t>(&key - keys_.data())];
    }

    // Returns the section's object as it is when the file says nothing. It is never null for a result of members_of().
    [[nodiscard]] const void* defaults() const { return defaults_; }

    // Returns the element of keys() with this name, or null if there is none.
    [[nodiscard]] const KeySpec* find(std::string_view key) const;

    // The impact when a whole table comes or goes, and that of a row which names none.
    [[nodiscard]] Impact impact() const { return impact_; }

private:
    std::vector<KeySpec> keys_;
    std::vector<Access> access_;
    std::deque<std::string> texts_;  // owns the texts of KeySpec::fallback
    const void* defaults_;
    Impact impact_;
};

// Returns the section with these rows, whose object has the type `S`. `Usual` becomes Members::impact().
template <class S, const auto& Rows, Impact Usual = Impact::visible>
[[nodiscard]] const Members& members_of() {
    static const S defaults;
    static const Members members(Rows, &defaults, Usual);
    return members;
}

[[nodiscard]] const Members& global_members();
[[nodiscard]] const Members& notify_members();
[[nodiscard]] const Members& cluster_members();
[[nodiscard]] const Members& witness_members();
[[nodiscard]] const Members& metrics_members();
[[nodiscard]] const Members& sync_members();
[[nodiscard]] const Members& announce_members();
[[nodiscard]] const Members& acme_members();
[[nodiscard]] const Members& service_members();

// Returns the rows of a service for lvsd-proxy, including service_rows_of_routes(). service_members() has them, too.
[[nodiscard]] std::span<const Member> proxy_rows();

// Returns the rows of a service whose keys a route has, too. Their object is a VirtualService.
[[nodiscard]] std::vector<Member> service_rows_of_routes();

[[nodiscard]] const Members& server_members();

// Returns the rows of an item in `routes` of a service. Their object is a RouteEntry.
[[nodiscard]] const Members& http_route_members();

// Returns the rows of [server_group.NAME]. Their object is a ServerGroup.
[[nodiscard]] const Members& group_members();

[[nodiscard]] const Members& check_members();
[[nodiscard]] const Members& router_members();
[[nodiscard]] const Members& sync_group_members();
[[nodiscard]] const Members& tracker_members();
[[nodiscard]] const Members& provider_members();

// Returns the rows of a virtual router's address. Their object is a VirtualAddress.
[[nodiscard]] const Members& address_members();

// Returns the rows of an item in `peers` of a virtual router. Their object is a Peer.
[[nodiscard]] const Members& peer_members();

// Returns the rows of an item in `routes` of a virtual router. Their object is a Route.
[[nodiscard]] const Members& route_members();

// Returns the rows of an item in `rules` of a virtual router. Their object is a Rule.
[[nodiscard]] const Members& rule_members();

// Returns the rows of an item in `track` of a virtual router. Their object is a Track.
[[nodiscard]] const Members& track_members();

inline constexpr std::string_view kNameChars = "A-Za-z0-9._-";
inline constexpr std::string_view kInterfaceChars = "A-Za-z0-9._@+-";
inline constexpr std::array<std::string_view, 7> kProxySchedulers{"rr", "wrr", "lc", "wlc", "sh", "mh", "fo"};
inline constexpr std::size_t kMaxName = 64;
inline constexpr std::array<std::string_view, 2> kIpFamilies{"ipv4", "ipv6"};

}  // namespace lvs::model
