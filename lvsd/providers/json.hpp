// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads JSON in which Go leaves out an empty member, or writes it as null. A value of the wrong type throws a
// std::exception, which the reader of a document or of an entry catches.
#pragma once

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <string>
#include <string_view>

namespace lvs::providers {

using Json = boost::json::value;

// Throws unless the text is exactly one JSON value.
[[nodiscard]] inline Json parse_json(std::string_view text) {
    return boost::json::parse(text);
}

// Returns the member of an object. It is null if the object lacks it, or is null itself.
[[nodiscard]] inline const Json& member(const Json& object, std::string_view key) {
    static const Json absent;
    const auto* found = object.is_null() ? nullptr : object.as_object().if_contains(key);
    return found != nullptr ? *found : absent;
}

// These four return an empty array, an empty text, or `otherwise` for a member that is null.
[[nodiscard]] inline const boost::json::array& array_at(const Json& object, std::string_view key) {
    static const boost::json::array empty;
    const auto& value = member(object, key);
    return value.is_null() ? empty : value.as_array();
}
[[nodiscard]] inline std::string text_at(const Json& object, std::string_view key) {
    const auto& value = member(object, key);
    return value.is_null() ? "" : std::string(value.as_string());
}
[[nodiscard]] inline bool flag_at(const Json& object, std::string_view key, bool otherwise) {
    const auto& value = member(object, key);
    return value.is_null() ? otherwise : value.as_bool();
}
[[nodiscard]] inline std::uint16_t number_at(const Json& object, std::string_view key, std::uint16_t otherwise = 0) {
    const auto& value = member(object, key);
    return value.is_null() ? otherwise : value.to_number<std::uint16_t>();
}

}  // namespace lvs::providers
