// SPDX-License-Identifier: GPL-2.0-or-later
//
// Configuration keys as data. The parser, the manual lvsd.toml(5) and the JSON schema all use tables of KeySpec.
// Every checker kind has such a table for its own keys, so lvs_config can read them without knowing the kind.
#pragma once

#include <compare>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

enum class ValueType {
    string,  // min..max bytes, only characters from `chars`
    boolean,
    integer,    // min..max
    duration,   // string with unit; min..max in nanoseconds, a multiple of `step`
    address,    // IpAddress
    endpoint,   // address with port
    host,       // IpAddress, or Endpoint where a port is given
    prefix,     // address with optional /length
    choice,     // one of `choices`
    strings,    // list of min..max strings; with `choices`: only these, and none twice
    prefixes,   // list of min..max prefixes
    file,       // an absolute path; the file's text is read with the configuration
    durations,  // list of min..max durations, stored as strings
    ranges,     // status ranges: 200, "200-299", or a list of them; always within 100..599
    // Structure, known to lvs_config alone; not for checker kinds:
    server,           // a host, or a table of section "server"
    servers,          // list of them
    server_settings,  // a table of section "server" without an address
    check,            // a kind's name, or a table of section "check"
    checks,           // list of them
    items,            // list of min..max strings or tables of the section that KeySpec::items names
};

// The readers of a value, from the narrowest circle to the widest. Admins are the users who may apply a configuration.
// Status, events and metrics are for everybody.
enum class Audience : std::uint8_t { nobody, admins, everybody };
inline constexpr std::string_view kHidden = "(hidden)";  // stands for a value that the reader may not see

struct KeySpec {
    std::string_view key;
    Audience shown_to = Audience::nobody;  // for free text; see audience()
    ValueType type = ValueType::string;
    // The default, written as in the file but without quotes and brackets ("2s", "true", "GET, HEAD"); empty
    // = none.
    std::string_view fallback = {};
    bool required = false;
    std::int64_t min = 0;
    std::int64_t max = 0;  // min == max == 0: no range
    std::span<const std::string_view> choices = {};
    std::string_view doc = {};      // one or two sentences for the manual
    std::string_view example = {};  // as written in the file
    std::int64_t step = 0;          // duration: a multiple of this many nanoseconds; 0 = any
    std::string_view chars = {};    // string: the characters it may hold, as between [] in a regular expression
    std::string_view items = {};    // items: the section of their tables
    // Describes a default that is not a fixed value: "the setting of the service".
    std::string_view otherwise = {};
    // For keys of checks: the default is the value of the service's key with the same name, if it is in `choices`.
    bool follows_service = false;
    // For keys of checks: Params has the key only if the file has it, so that a pool can give it a value.
    bool is_left_unset = false;
    bool may_be_single = false;  // strings: one string can stand for a list with only this item

    // Returns who may see the value: `shown_to` for a string or strings without `choices`, and everybody for all
    // others.
    [[nodiscard]] constexpr Audience audience() const {
        const bool is_free_text = (type == ValueType::string || type == ValueType::strings) && choices.empty();
        return is_free_text ? shown_to : Audience::everybody;
    }
};

struct StatusRange {
    std::uint16_t first = 200;
    std::uint16_t last = 299;
    friend auto operator<=>(const StatusRange&, const StatusRange&) = default;
};

// A file that the configuration names, and its text when the configuration was read. Processes that run checks cannot
// open files. All checks that name the same file share the text.
struct FileText {
    std::string path;
    std::shared_ptr<const std::string> text;
    friend bool operator==(const FileText& a, const FileText& b) { return (a <=> b) == 0; }
    friend std::strong_ordering operator<=>(const FileText& a, const FileText& b) {
        if (const auto order = a.path <=> b.path; order != 0) return order;
        if (a.text == b.text) return std::strong_ordering::equal;
        if (!a.text || !b.text) return a.text ? std::strong_ordering::greater : std::strong_ordering::less;
        return *a.text <=> *b.text;
    }
};

// A parsed value of one key. endpoint/address/prefix values keep their type, choice is a string.
using ParamValue = std::variant<std::string, bool, std::int64_t, Duration, IpAddress, Endpoint, Prefix,
                                std::vector<std::string>, std::vector<Prefix>, std::vector<StatusRange>, FileText>;

// The parsed values of one table, defaults filled in; keys without value and default are absent.
//
// It works like a std::map, but its copies share their entries until one of them changes. So the thousands of servers
// of a service cost the settings of only one check. A copy ends the right to write through an earlier reference.
class Params {
public:
    using Map = std::map<std::string, ParamValue, std::less<>>;
    using value_type = Map::value_type;

    Params() = default;
    Params(std::initializer_list<value_type> entries) : shared_(std::make_shared<Map>(entries)) {}

    [[nodiscard]] const Map& entries() const {
        static const Map none;
        return shared_ ? *shared_ : none;
    }

    [[nodiscard]] Map::const_iterator begin() const { return entries().begin(); }
    [[nodiscard]] Map::const_iterator end() const { return entries().end(); }
    [[nodiscard]] Map::const_iterator find(std::string_view key) const { return entries().find(key); }
    [[nodiscard]] const ParamValue& at(const std::string& key) const { return entries().at(key); }
    [[nodiscard]] bool contains(std::string_view key) const { return entries().contains(key); }
    [[nodiscard]] std::size_t size() const { return entries().size(); }
    [[nodiscard]] bool empty() const { return entries().empty(); }

    // Returns entries that no copy shares.
    Map& edit() {
        if (shared_.use_count() != 1) shared_ = std::make_shared<Map>(entries());
        return *shared_;
    }

    ParamValue& operator[](const std::string& key) { return edit()[key]; }
    void emplace(std::string_view key, ParamValue value) { edit().try_emplace(std::string(key), std::move(value)); }
    void insert_or_assign(const std::string& key, ParamValue value) { edit()[key] = std::move(value); }
    std::size_t erase(const std::string& key) { return edit().erase(key); }

    friend bool operator==(const Params& a, const Params& b) {
        return a.shared_ == b.shared_ || a.entries() == b.entries();
    }
    friend std::strong_ordering operator<=>(const Params& a, const Params& b) {
        return a.shared_ == b.shared_ ? std::strong_ordering::equal : a.entries() <=> b.entries();
    }

private:
    std::shared_ptr<Map> shared_;  // null: it has no entries
};

// Returns a pointer to the value of `key` in `params`. It is null if the key is absent, or if its value is no T.
template <class T>
[[nodiscard]] const T* param(const Params& params, std::string_view key) {
    const auto found = params.find(key);
    return found == params.end() ? nullptr : std::get_if<T>(&found->second);
}

// How a server program reacts to the connections of checks: an entry of the manual's list CHECKS AND SERVERS.
struct ServerNote {
    std::string_view server;
    std::string_view connect;  // the effect of a connection that only opens and closes
    std::string_view remedy;   // a check that costs less, or a setting of the server; empty: none is needed
};

// A kind of check as the configuration knows it: its name, its keys, its paragraph in the manual.
struct KindSpec {
    std::string_view kind;  // "http"
    std::string_view doc;
    std::span<const KeySpec> keys;
    bool needs_port = true;  // false: a server without a port can be checked too (ping)
    // Checks rules that the key table cannot express ("a path begins with a slash"); null: there are none.
    Result<void> (*validate)(std::string_view kind, const Params& params) = nullptr;
    bool has_socket = true;  // false: it sends no packets, so keys about packets have no effect (script)
    // The protocol of its packets, "tcp" or "udp"; null: this kind cannot check through a virtual service.
    std::string_view (*speaks)(const Params& params) = nullptr;
    std::span<const ServerNote> servers = {};
    // Servers on this port tolerate only a few connections without a login. This also applies to tcp checks.
    std::uint16_t port = 0;
    Duration min_interval{};          // minimum time between connections of all checks to one server; 0 = any
    std::string_view too_often = {};  // for the warning about `min_interval`: the reason and the remedy
    std::string_view not_tcp = {};    // why a check of the kind tcp harms such a server
};

}  // namespace lvs
