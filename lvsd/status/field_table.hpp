// SPDX-License-Identifier: GPL-2.0-or-later
//
// The fields of a struct of the state as a table, for readers that take one field of many objects: the D-Bus properties
// and the metrics. The members of a struct inside it are rows, too. A list or an optional is one row.
#pragma once

#include <cstddef>

#include "lvsd/status/fields.hpp"

namespace lvs::status {

// A visitor that does nothing. HasFields uses it to test whether fields() exists for a type.
struct AnyVisitor {
    template <class T>
    void operator()(std::string_view, const T&, const FieldOptions& = {}) {}
};

template <class T>
concept HasFields = requires(AnyVisitor& visitor, const T& value) {
    fields(visitor, value);
};

template <class Handler>
struct TableField {
    std::string name;  // after the names of the structs around it: "ipvs_limit_max"
    FieldOptions options;
    std::ptrdiff_t offset;
    Handler handler;  // knows the type of the member

    // The member in `object`, which must have the type of the table.
    [[nodiscard]] const void* in(const void* object) const { return static_cast<const std::byte*>(object) + offset; }
};

template <template <class> class HandlerOf>
struct FieldCollector {
    using Table = std::vector<TableField<std::remove_const_t<decltype(HandlerOf<bool>::kValue)>>>;

    // Appends a row for the member to `table`, or for a struct the rows of its fields. It skips a member with
    // FieldOptions::has_objects.
    template <class T>
    void operator()(std::string_view name, const T& member, FieldOptions options = {}) {
        if (options.has_objects) return;
        if (outer.changes != Changes::with_signal) options.changes = outer.changes;
        options.is_server_traffic |= outer.is_server_traffic;
        const auto path = prefix + std::string(name);
        if constexpr (HasFields<T>) {
            FieldCollector inner{table, object, options.is_unprefixed ? prefix : path + '_', options};
            fields(inner, member);
        } else {
            table.push_back(
                {path, options, reinterpret_cast<const std::byte*>(&member) - object, HandlerOf<T>::kValue});
        }
    }

    // No handler can write the list of services, and it always has objects.
    void operator()(std::string_view, const Services&, FieldOptions) {}

    Table& table;
    const std::byte* object;
    std::string prefix{};
    FieldOptions outer{};
};

// Returns a row for each field of `Object`, except for those with FieldOptions::has_objects. The handler of a member of
// type T is HandlerOf<T>::kValue.
template <class Object, template <class> class HandlerOf>
[[nodiscard]] auto field_table() {
    const Object object{};
    typename FieldCollector<HandlerOf>::Table table;
    FieldCollector<HandlerOf> collector{table, reinterpret_cast<const std::byte*>(&object)};
    fields(collector, object);
    return table;
}

}  // namespace lvs::status
