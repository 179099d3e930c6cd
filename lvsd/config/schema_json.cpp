// SPDX-License-Identifier: GPL-2.0-or-later
//
// The key tables as JSON Schema. Durations and addresses get a pattern that finds simple mistakes in an editor.
// lvsd --check finds all of them.
#include <fmt/core.h>

#include <algorithm>

#include <boost/json/serialize.hpp>
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::string_view kDurationPattern = "^([0-9]+(\\.[0-9]+)?(d|h|m|s|ms|us|ns))+$";
constexpr std::string_view kAddressPattern = "^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$";
constexpr std::string_view kPrefixPattern =
    "^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)(/[0-9]{1,3})?$";
constexpr std::string_view kEndpointPattern = "^([*]?|[0-9]{1,3}(\\.[0-9]{1,3}){3}|\\[[0-9A-Fa-f:.]+\\]):[0-9]{1,5}$";
constexpr std::string_view kHostPattern =
    "^([0-9]{1,3}(\\.[0-9]{1,3}){3}(:[0-9]{1,5})?|\\[[0-9A-Fa-f:.]+\\]:[0-9]{1,5}|[0-9A-Fa-f:.]*:[0-9A-"
    "Fa-f:.]*|[A-Za-z0-9._-]*[A-Za-z_-][A-Za-z0-9_-]*(:[0-9]{1,5})?)$";

using Schema = boost::json::object;

Schema with_member(std::string_view name, boost::json::value value) {
    Schema out;
    out[name] = std::move(value);
    return out;
}

boost::json::array text_array(std::span<const std::string_view> texts) {
    boost::json::array out;
    for (const auto text : texts)
        out.emplace_back(text);
    return out;
}

Schema of_type(const char* type) {
    return with_member("type", type);
}

Schema any_of(const Schema& first, const Schema& second) {
    return with_member("anyOf", boost::json::array{first, second});
}

// With anyOf, an editor cannot know which form was meant, and marks a whole table for one wrong key.
Schema text_or(Schema table, const Schema& text) {
    table["type"] = boost::json::array{"string", "object"};
    table["if"] = of_type("string");
    table["then"] = text;
    return table;
}

Schema pattern(std::string_view regex) {
    return {{"type", "string"}, {"pattern", regex}};
}

Schema with_range(Schema schema, const KeySpec& key, const char* min_name, const char* max_name) {
    if (has_range(key)) {
        schema[min_name] = key.min;
        schema[max_name] = key.max;
    }
    return schema;
}

Schema string_type(const KeySpec& key) {
    auto out = with_range(of_type("string"), key, "minLength", "maxLength");
    if (!key.chars.empty()) out["pattern"] = fmt::format("^[{}]*$", key.chars);
    return out;
}

Schema list_type(const KeySpec& key, const Schema& items) {
    return with_range({{"type", "array"}, {"items", items}}, key, "minItems", "maxItems");
}

Schema status_ranges() {
    const auto one = any_of({{"type", "integer"}, {"minimum", 100}, {"maximum", 599}},
                            pattern("^[1-5][0-9][0-9](-[1-5][0-9][0-9])?$"));
    return any_of(one, {{"type", "array"}, {"minItems", 1}, {"items", one}});
}

Schema choices(const KeySpec& key) {
    return with_member("enum", text_array(key.choices));
}

Schema reference(std::string_view what) {
    return with_member("$ref", fmt::format("#/$defs/{}", what).c_str());
}

Schema type_of(const KeySpec& key) {
    switch (key.type) {
        case ValueType::string:
            return string_type(key);
        case ValueType::boolean:
            return of_type("boolean");
        case ValueType::integer:
            return with_range(of_type("integer"), key, "minimum", "maximum");
        case ValueType::duration:
            return pattern(kDurationPattern);
        case ValueType::address:
            return pattern(kAddressPattern);
        case ValueType::endpoint:
            return pattern(kEndpointPattern);
        case ValueType::host:
            return pattern(kHostPattern);
        case ValueType::prefix:
            return pattern(kPrefixPattern);
        case ValueType::file:
            return pattern("^/");
        case ValueType::choice:
            return choices(key);
        case ValueType::strings:
            if (key.may_be_single) return any_of(of_type("string"), list_type(key, of_type("string")));
            return list_type(key, key.choices.empty() ? of_type("string") : choices(key));
        case ValueType::prefixes:
            return list_type(key, pattern(kPrefixPattern));
        case ValueType::durations:
            return list_type(key, pattern(kDurationPattern));
        case ValueType::ranges:
            return status_ranges();
        case ValueType::server:
            return reference("server");
        case ValueType::server_settings:
            return reference("server_settings");
        case ValueType::servers:
            return list_type(key, reference("server"));
        case ValueType::check:
            return reference("check");
        case ValueType::checks:
            return list_type(key, reference("check"));
        case ValueType::items:
            return list_type(key, reference(key.items));
    }
    return {};
}

// The default of the key.
boost::json::value fallback(const KeySpec& key) {
    if (key.type == ValueType::boolean) return key.fallback == "true";
    if (key.type == ValueType::integer) return std::stoll(std::string(key.fallback));
    if (key.type == ValueType::strings || key.type == ValueType::prefixes || key.type == ValueType::durations ||
        key.type == ValueType::ranges)
        return text_array(split_list(key.fallback));
    return boost::json::string(key.fallback);
}

Schema properties(std::span<const KeySpec> keys) {
    Schema out;
    for (const auto& key : keys) {
        auto one = type_of(key);
        one["description"] = key.doc;
        if (!key.otherwise.empty()) one["description"] = fmt::format("{} Default: {}.", key.doc, key.otherwise);
        if (!key.fallback.empty()) one["default"] = fallback(key);
        if (key.audience() != Audience::everybody) one["writeOnly"] = true;
        out[key.key] = std::move(one);
    }
    return out;
}

Schema requiring(std::string_view key) {
    return with_member("required", text_array({&key, 1}));
}

// A table with these keys and no others.
Schema object(std::string_view doc, std::span<const KeySpec> keys) {
    Schema out{{"type", "object"}, {"description", doc}, {"additionalProperties", false}};
    const bool is_server = std::ranges::count(keys, "srv", &KeySpec::key) != 0;
    if (is_server) {
        out["else"] = with_member("oneOf", boost::json::array{requiring("address"), requiring("srv"),
                                                              requiring("from")});  // text_or() adds the "if"
    } else {
        auto& required = out["required"].emplace_array();
        for (const auto& key : keys)
            if (key.required) required.emplace_back(key.key);
    }
    out["properties"] = properties(keys);

    // With `from`, the provider decides which names there are.
    if (is_server) {
        auto& name = out["properties"].at("name").as_object();
        name.erase("pattern");
        name.erase("maxLength");
    }
    return out;
}

Schema named(const Schema& each) {
    const auto name = fmt::format("^[{}]{{1,{}}}$", kNameChars, kMaxName);
    return {
        {"type", "object"}, {"propertyNames", with_member("pattern", name.c_str())}, {"additionalProperties", each}};
}

// The schema of one kind of check: the common keys, with `kind` fixed, and the kind's own keys.
Schema check_of(const KindSpec& kind) {
    const auto& rows = model::check_members();
    std::vector<KeySpec> keys;
    for (const auto& key : rows.keys())
        if (kind.has_socket || rows.access(key).scope.needs != Needs::socket) keys.push_back(key);

    for (auto& key : keys)
        if (key.key == "kind") {
            key.type = ValueType::choice;
            key.choices = {&kind.kind, 1};
        }
    keys.insert(keys.end(), kind.keys.begin(), kind.keys.end());
    return object(kind.doc, keys);
}

std::string_view doc_of(std::string_view section) {
    for (const auto& one : sections())
        if (one.name == section) return one.doc;
    return {};
}

Schema check_schema(std::span<const KindSpec> kinds) {
    boost::json::array names, forms;
    Schema keys;  // editors complete only keys that depend on no condition
    for (const auto& kind : kinds) {
        names.emplace_back(kind.kind);
        const auto form = check_of(kind);
        for (const auto& key : form.at("properties").as_object())
            keys.emplace(key.key(), with_member("description", key.value().at("description")));

        auto has_kind = requiring("kind");
        has_kind["type"] = "object";
        has_kind["properties"] = with_member("kind", with_member("enum", text_array({&kind.kind, 1})));
        forms.push_back(Schema{{"if", has_kind}, {"then", form}});
    }

    keys["kind"] = with_member("enum", names);
    auto table = requiring("kind");
    table["properties"] = std::move(keys);
    table["allOf"] = std::move(forms);
    return text_or(std::move(table), with_member("enum", names));
}

Schema director_schema() {
    auto out = object(doc_of("director.NAME"), director_keys());
    auto& more = out["properties"].as_object();
    more["interfaces"] = Schema{{"type", "object"},
                                {"additionalProperties", string_type(director_keys().front())},
                                {"description", "Other names for interfaces of this file."}};
    for (const auto& [name, members, is_named] : local_sections()) {
        const auto table = object("The keys that can differ between directors.", local_keys(*members));
        more[name] = is_named ? named(table) : table;
    }
    return named(out);
}

Schema server_settings_schema() {
    std::vector<KeySpec> keys(model::server_members().keys().begin(), model::server_members().keys().end());
    std::erase_if(keys, [](const KeySpec& key) {
        return key.key == "address" || key.key == "srv" || key.key == "from" || key.key == "family";
    });
    return object("The keys of a server, without its address.", keys);
}

Schema top_properties() {
    auto tables = properties(top_keys());
    const auto add = [&tables](std::string_view name, std::span<const KeySpec> keys) {
        tables[name] = object(doc_of(name), keys);
    };
    const auto add_named = [&tables](const std::string& name, std::span<const KeySpec> keys) {
        tables[name] = named(object(doc_of(name + ".NAME"), keys));
    };

    each_singleton(
        [&add](std::string_view name, const Members& members, auto /*member*/) { add(name, members.keys()); });
    auto& in_cluster = tables["cluster"].at("properties").as_object();
    in_cluster["witness"] = object(doc_of("cluster.witness"), model::witness_members().keys());

    add_named("virtual_router", model::router_members().keys());
    add_named("virtual_service", model::service_members().keys());
    add_named("server_group", group_keys());
    add("service_defaults", model::service_members().keys());
    add_named("sync_group", model::sync_group_members().keys());
    add_named("tracker", model::tracker_members().keys());
    add_named("provider", model::provider_members().keys());
    tables["director"] = director_schema();
    return tables;
}

Schema definitions(std::span<const KindSpec> kinds) {
    Schema out;
    for (const auto& spec : item_specs())
        out[spec.section] = text_or(object(doc_of(spec.section), spec.keys()), pattern(spec.pattern));
    out["server_settings"] = server_settings_schema();
    out["server"] = text_or(object(doc_of("server"), model::server_members().keys()), pattern(kHostPattern));
    out["check"] = check_schema(kinds);
    return out;
}

}  // namespace

std::string json_schema(std::span<const KindSpec> kinds) {
    return boost::json::serialize(Schema{{"$schema", "https://json-schema.org/draft/2020-12/schema"},
                                         {"title", "lvsd.toml"},
                                         {"type", "object"},
                                         {"additionalProperties", false},
                                         {"properties", top_properties()},
                                         {"$defs", definitions(kinds)}});
}

}  // namespace lvs::config
