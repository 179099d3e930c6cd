// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads values and tables by their KeySpecs. This file does not know what the keys mean.
#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "lvsd/base/text.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::size_t kMaxString = 4096;  // where the table sets no range
constexpr std::size_t kMaxList = 256;

bool is_structural(ValueType type) {
    return type == ValueType::server || type == ValueType::servers || type == ValueType::check ||
           type == ValueType::checks || type == ValueType::items || type == ValueType::server_settings;
}

bool in_range(const KeySpec& key, std::int64_t value) {
    return !has_range(key) || (value >= key.min && value <= key.max);
}

std::string number_range(const KeySpec& key) {
    return has_range(key) ? fmt::format(" from {} to {}", key.min, key.max) : "";
}

std::string duration_range(const KeySpec& key) {
    std::string out;
    if (has_range(key)) out = fmt::format(" from {} to {}", to_string(Duration(key.min)), to_string(Duration(key.max)));
    if (key.step != 0) out += fmt::format(" in steps of {}", to_string(Duration(key.step)));
    return out;
}

std::string string_range(const KeySpec& key) {
    const auto longest = has_range(key) ? key.max : static_cast<std::int64_t>(kMaxString);
    auto out = fmt::format("a string of {} to {} characters", key.min, longest);
    if (!key.chars.empty()) out += fmt::format(" from [{}]", key.chars);
    return out;
}

std::string list_of(const KeySpec& key, std::string_view items) {
    const auto longest = has_range(key) ? key.max : static_cast<std::int64_t>(kMaxList);
    return fmt::format("a list of {} to {} {}", key.min, longest, items);
}

// ---- single values: nullopt = not what was expected -------------------------------------------------------

std::optional<ParamValue> as_string(const KeySpec& key, const std::string& text) {
    const auto longest = has_range(key) ? static_cast<std::size_t>(key.max) : kMaxString;
    if (text.size() < static_cast<std::size_t>(key.min) || text.size() > longest) return std::nullopt;
    if (!key.chars.empty() && !consists_of(text, key.chars)) return std::nullopt;
    return text;
}

std::optional<ParamValue> as_duration(const KeySpec& key, std::string_view text) {
    const auto value = parse_duration(text);
    if (!value || !in_range(key, value->count())) return std::nullopt;
    if (key.step != 0 && value->count() % key.step != 0) return std::nullopt;
    return *value;
}

std::optional<ParamValue> as_host(std::string_view text) {
    if (const auto endpoint = parse_endpoint(text)) return *endpoint;
    if (const auto address = IpAddress::parse(text)) return *address;
    return std::nullopt;
}

template <class T>
std::optional<ParamValue> widen(const std::optional<T>& value) {
    return value ? std::optional<ParamValue>(*value) : std::nullopt;
}

// Every type that is written as a string.
std::optional<ParamValue> from_text(const KeySpec& key, const std::string& text) {
    switch (key.type) {
        case ValueType::string:
            return as_string(key, text);
        case ValueType::duration:
            return as_duration(key, text);
        case ValueType::address:
            return widen(IpAddress::parse(text));
        case ValueType::endpoint:
            return widen(parse_endpoint(as_ipv4_wildcard(text).value_or(text)));
        case ValueType::prefix:
            return widen(parse_prefix(text));
        case ValueType::host:
            return as_host(text);
        case ValueType::file:
            if (!text.starts_with('/') || text.size() > kMaxString) return std::nullopt;
            return FileText{text, nullptr};
        case ValueType::choice:
            if (std::ranges::find(key.choices, text) == key.choices.end()) return std::nullopt;
            return text;
        case ValueType::boolean:
        case ValueType::integer:
        case ValueType::strings:
        case ValueType::prefixes:
        case ValueType::durations:
        case ValueType::ranges:
        case ValueType::server:
        case ValueType::servers:
        case ValueType::server_settings:
        case ValueType::check:
        case ValueType::checks:
        case ValueType::items:
            return std::nullopt;
    }
    return std::nullopt;
}

std::optional<std::uint16_t> status_code(std::string_view text) {
    const auto number = parse_number(text);
    if (!number || *number < 100 || *number > 599) return std::nullopt;
    return static_cast<std::uint16_t>(*number);
}

std::optional<StatusRange> status_range(const Value& value) {
    std::string text;
    if (const auto* number = std::get_if<std::int64_t>(&value.data)) text = fmt::format("{}", *number);
    if (const auto* written = std::get_if<std::string>(&value.data)) text = *written;
    const auto dash = text.find('-');
    const auto first = status_code(std::string_view(text).substr(0, dash));
    const auto last = dash == std::string::npos ? first : status_code(std::string_view(text).substr(dash + 1));
    if (!first || !last || *first > *last) return std::nullopt;
    return StatusRange{*first, *last};
}

// ---- values with their errors -----------------------------------------------------------------------------

// Returns the right spellings for an address to listen on that is written as "localhost:8080" or as 8080.
std::string hint_for_endpoint(const Value& value) {
    const auto* text = std::get_if<std::string>(&value.data);
    const auto written = text != nullptr ? *text : show(value);
    const auto host = parse_host_name(written);
    const std::uint64_t port = host ? host->port.value_or(0) : parse_number(written).value_or(0);
    if (port == 0 || port > 65535) return {};

    return fmt::format(R"(; write ":{0}" for all addresses of this machine, or "127.0.0.1:{0}" for local clients)",
                       port);
}

// `verb` is "contains" for an item of a list.
void report_error(const KeySpec& key, const Value& value, Report& report, std::string_view verb = "is") {
    std::string hint;
    const auto* text = std::get_if<std::string>(&value.data);
    if (text) hint = suggest_value(*text, key.choices);
    if (key.type == ValueType::endpoint) hint = hint_for_endpoint(value);
    report.add_once(value.place, {"", fmt::format("`{}` {} {}", key.key, verb, show(value)),
                                  fmt::format(", expected {}{}", expectation(key), hint)});
}

struct Count {
    std::size_t least = 0;
    std::size_t max = kMaxList;
};
Count count_of(const KeySpec& key) {
    if (!has_range(key)) return {};
    return {static_cast<std::size_t>(key.min), static_cast<std::size_t>(key.max)};
}

// `read_one` gives the item or nothing; every bad item is reported at its own place.
template <class T, class ReadOne>
std::optional<ParamValue> read_list(const KeySpec& key, Count count, const Value& value, Report& report,
                                    ReadOne read_one) {
    const auto* list = std::get_if<List>(&value.data);
    if (!list || list->size() < count.least || list->size() > count.max) {
        const auto found = list ? fmt::format("has {} items", list->size()) : "is " + show(value);
        report.add(value.place, fmt::format("`{}` {}, expected {}", key.key, found, expectation(key)));
        return std::nullopt;
    }

    std::vector<T> items;
    for (const auto& item : *list) {
        if (auto read = read_one(item))
            items.push_back(std::move(*read));
        else
            report_error(key, item, report, "contains");
    }
    if (items.size() != list->size()) return std::nullopt;
    return items;
}

std::optional<ParamValue> read_strings(const KeySpec& key, const Value& value, Report& report) {
    if (key.may_be_single && std::holds_alternative<std::string>(value.data))
        return read_strings(key, {value.place, List{value}}, report);

    std::vector<std::string_view> seen;
    const auto read_one = [&](const Value& item) -> std::optional<std::string> {
        const auto* text = std::get_if<std::string>(&item.data);
        if (!text || text->size() > kMaxString) return std::nullopt;
        if (key.choices.empty()) return *text;

        if (std::ranges::find(key.choices, *text) == key.choices.end()) return std::nullopt;
        if (std::ranges::find(seen, *text) != seen.end()) return std::nullopt;
        seen.push_back(*text);
        return *text;
    };
    return read_list<std::string>(key, count_of(key), value, report, read_one);
}

std::optional<ParamValue> read_prefixes(const KeySpec& key, const Value& value, Report& report) {
    return read_list<Prefix>(key, count_of(key), value, report, [](const Value& item) -> std::optional<Prefix> {
        const auto* text = std::get_if<std::string>(&item.data);
        return text ? parse_prefix(*text) : std::nullopt;
    });
}

std::optional<ParamValue> read_durations(const KeySpec& key, const Value& value, Report& report) {
    return read_list<std::string>(key, count_of(key), value, report,
                                  [](const Value& item) -> std::optional<std::string> {
                                      const auto* text = std::get_if<std::string>(&item.data);
                                      return text && parse_duration(*text) ? std::optional(*text) : std::nullopt;
                                  });
}

std::optional<ParamValue> read_ranges(const KeySpec& key, const Value& value, Report& report) {
    if (std::holds_alternative<List>(value.data))
        return read_list<StatusRange>(key, {1, kMaxList}, value, report, status_range);
    if (const auto one = status_range(value)) return std::vector{*one};
    report_error(key, value, report);
    return std::nullopt;
}

std::optional<ParamValue> read_scalar(const KeySpec& key, const Value& value, Report& report) {
    std::optional<ParamValue> out;
    if (const auto* text = std::get_if<std::string>(&value.data)) out = from_text(key, *text);
    if (const auto* truth = std::get_if<bool>(&value.data); truth && key.type == ValueType::boolean) out = *truth;
    if (const auto* number = std::get_if<std::int64_t>(&value.data);
        number && key.type == ValueType::integer && in_range(key, *number))
        out = *number;
    if (!out) report_error(key, value, report);
    return out;
}

}  // namespace

std::optional<ParamValue> read_value(const KeySpec& key, const Value& value, Report& report) {
    if (key.type == ValueType::strings) return read_strings(key, value, report);
    if (key.type == ValueType::prefixes) return read_prefixes(key, value, report);
    if (key.type == ValueType::durations) return read_durations(key, value, report);
    if (key.type == ValueType::ranges) return read_ranges(key, value, report);
    return read_scalar(key, value, report);
}

namespace {

// ---- defaults ---------------------------------------------------------------------------------------------

Value fallback_item(const KeySpec& key, std::string_view text) {
    if (key.type == ValueType::boolean) return {{}, text == "true"};
    if (key.type == ValueType::integer) {
        const bool negative = text.starts_with('-');
        const auto number = parse_number(text.substr(negative ? 1 : 0));
        LVS_ASSERT(number.has_value());
        const auto value = static_cast<std::int64_t>(*number);
        return {{}, negative ? -value : value};
    }
    return {{}, std::string(text)};
}

Value fallback_value(const KeySpec& key) {
    const bool list = key.type == ValueType::strings || key.type == ValueType::prefixes ||
                      key.type == ValueType::durations || key.type == ValueType::ranges;
    if (!list) return fallback_item(key, key.fallback);
    List items;
    for (const auto item : split_list(key.fallback))
        items.push_back(fallback_item(key, item));
    return {{}, std::move(items)};
}

ParamValue fallback_of(const KeySpec& key) {
    Report none("");
    auto value = read_value(key, fallback_value(key), none);
    LVS_ASSERT(value.has_value());  // the key table contradicts itself
    return std::move(*value);
}

void complain_unknown(const Entry& entry, std::string_view where, std::span<const KeySpec> keys, Report& report) {
    if (report.full()) {  // skip the search for similar names, which is slow
        report.add(entry.place, "");
        return;
    }

    std::vector<std::string_view> names;
    for (const auto& key : keys)
        names.push_back(key.key);
    auto hint = hint_for_key(entry.key, names);
    const bool is_plain = translate(entry.key).empty() && suggest(entry.key, names, '`').empty();
    if (is_plain && std::holds_alternative<Table>(entry.value.data))
        hint += "; put a name that contains a dot in quotes";

    // A word that is nearly a key is no secret.
    report.add_once(entry.place, {std::string(where), fmt::format(" has an unknown key `{}`", entry.key), hint},
                    is_plain ? Audience::admins : Audience::everybody);
}

}  // namespace

bool has_range(const KeySpec& key) {
    return key.min != 0 || key.max != 0;
}

std::vector<std::string_view> split_list(std::string_view text) {
    auto out = split_words(text, ",");
    for (auto& item : out)
        item = trimmed(item);
    return out;
}

bool consists_of(std::string_view text, std::string_view chars) {
    const auto allowed = [chars](char c) {
        for (std::size_t i = 0; i < chars.size(); ++i) {
            const bool range = i + 2 < chars.size() && chars[i + 1] == '-';
            if (range ? (c >= chars[i] && c <= chars[i + 2]) : c == chars[i]) return true;
            if (range) i += 2;
        }
        return false;
    };
    return std::ranges::all_of(text, allowed);
}

std::string expectation(const KeySpec& key) {
    switch (key.type) {
        case ValueType::string:
            return string_range(key);
        case ValueType::boolean:
            return "true or false";
        case ValueType::integer:
            return "an integer" + number_range(key);
        case ValueType::duration:
            return "a duration" + duration_range(key) + R"(, such as "2s" or "100ms")";
        case ValueType::address:
            return R"(an address such as "192.0.2.1" or "2001:db8::1")";
        case ValueType::endpoint:
            return R"(an address with port such as "192.0.2.1:80" or "[2001:db8::1]:80")";
        case ValueType::host:
            return R"(an address such as "192.0.2.1:80", "[2001:db8::1]:80", "192.0.2.1" or "web.example.org:80")";
        case ValueType::prefix:
            return R"(an address with prefix length such as "192.0.2.1/24")";
        case ValueType::file:
            return R"(the absolute path of a file such as "/etc/lvsd/ca.pem")";
        case ValueType::choice:
            return "one of " + listed(key.choices, '"');
        case ValueType::strings:
            if (key.may_be_single) return "a string, or " + list_of(key, "strings");
            return key.choices.empty() ? list_of(key, "strings")
                                       : list_of(key, "different strings from ") + listed(key.choices, '"');
        case ValueType::prefixes:
            return list_of(key, R"(addresses such as "192.0.2.1/24" or "2001:db8::1/64")");
        case ValueType::durations:
            return list_of(key, R"(durations such as "2s" or "100ms")");
        case ValueType::ranges:
            return R"(a status from 100 to 599, a range such as "200-299", or a list of them)";
        case ValueType::server:
            return R"(a server such as "10.0.0.11:80" or a table)";
        case ValueType::server_settings:
            return "a table with the keys of a server, without `address`";
        case ValueType::servers:
            return list_of(key, R"(servers such as "10.0.0.11:80" or tables)");
        case ValueType::check:
            return R"(a check such as "tcp" or { kind = "tcp" })";
        case ValueType::checks:
            return list_of(key, R"(checks such as "tcp" or { kind = "tcp" })");
        case ValueType::items:
            return list_of(key, item_spec(key.items).noun);
    }
    return "something else";
}

Place Fields::place_of(std::string_view key) const {
    const auto* entry = table ? find(*table, key) : nullptr;
    return entry ? entry->value.place : place;
}

bool Fields::is_wrong(std::string_view key) const {
    return std::ranges::find(wrong, key) != wrong.end();
}

Params defaults_of(std::span<const KeySpec> keys) {
    Params out;
    for (const auto& key : keys)
        if (!key.fallback.empty() && !key.is_left_unset) out.emplace(key.key, fallback_of(key));
    return out;
}

namespace {

class ObjectReader {
public:
    ObjectReader(void* object, const Members* members, std::span<const KeySpec> keys, MoreKeys more,
                 std::string_view where, Report& report)
        : object_(object), members_(members), keys_(keys), more_(more), where_(where), report_(report) {}

    Fields read(const Value& value) {
        out_.place = value.place;
        out_.table = std::get_if<Table>(&value.data);
        LVS_ASSERT(out_.table != nullptr);
        if (more_.defaults != nullptr) out_.values = *more_.defaults;
        for (const auto& entry : *out_.table)
            take(entry);
        require(keys_);
        require(more_.keys);
        return std::move(out_);
    }

private:
    void take(const Entry& entry) {
        const auto* key = find_key(keys_, entry.key);
        const auto* access = key != nullptr && members_ != nullptr ? &members_->access(*key) : nullptr;
        if (key == nullptr) key = find_key(more_.keys, entry.key);
        if (key == nullptr) {
            complain_unknown(entry, where_, all_keys(), report_);
            return;
        }
        if (is_structural(key->type)) return;

        auto read = read_value(*key, entry.value, report_);
        if (!read) {
            out_.wrong.push_back(key->key);
            out_.values.erase(std::string(key->key));
        } else if (access != nullptr && access->set != nullptr) {
            access->set(object_, *read);
        } else {
            out_.values.insert_or_assign(std::string(key->key), std::move(*read));
        }
    }

    void require(std::span<const KeySpec> keys) {
        for (const auto& key : keys)
            if (key.required && !out_.given(key.key))
                report_.add_once(out_.place, {std::string(where_),
                                              fmt::format(" has no `{}`, expected {}", key.key, expectation(key))});
    }

    static const KeySpec* find_key(std::span<const KeySpec> keys, std::string_view name) {
        const auto found = std::ranges::find(keys, name, &KeySpec::key);
        return found == keys.end() ? nullptr : &*found;
    }

    [[nodiscard]] std::vector<KeySpec> all_keys() const {
        std::vector<KeySpec> out(keys_.begin(), keys_.end());
        out.insert(out.end(), more_.keys.begin(), more_.keys.end());
        return out;
    }

    void* object_;
    const Members* members_;
    std::span<const KeySpec> keys_;
    MoreKeys more_;
    std::string_view where_;
    Report& report_;
    Fields out_;
};

}  // namespace

Fields read_fields(const Value& value, std::string_view where, std::span<const KeySpec> keys, Report& report) {
    return ObjectReader(nullptr, nullptr, keys, {}, where, report).read(value);
}

Fields read_object(void* object, const Members& members, const Value& value, std::string_view where, Report& report,
                   MoreKeys more) {
    return ObjectReader(object, &members, members.keys(), more, where, report).read(value);
}

}  // namespace lvs::config
