// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/properties.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstring>

namespace lvs::dbus {
namespace {

using Table = std::vector<Property>;

template <class T>
struct TypeOf {
    static const T& value(const void* member) { return *static_cast<const T*>(member); }
    static void write(ValueWriter& out, const void* member) { out.write(value(member)); }
    static void write_entry(ValueWriter& out, std::string_view name, const void* member) { out(name, value(member)); }
    static bool is_equal(const void* a, const void* b) { return value(a) == value(b); }
    static constexpr PropertyType kValue{signature<T>, write, write_entry, is_equal};
};

// "config_loaded_us" -> "ConfigLoaded"
std::string property_name(std::string_view field) {
    if (field.ends_with("_us")) field.remove_suffix(3);
    std::string out;
    bool begins_word = true;
    for (const char c : field) {
        if (c != '_') out += begins_word ? static_cast<char>(std::toupper(c)) : c;
        begins_word = c == '_';
    }
    return out;
}

template <auto Part>
const void* part_of(const View& view) {
    return view.*Part;
}

// Part: the member of View that points to the struct.
template <auto Part>
void add_fields(Table& table) {
    using Object = std::remove_cvref_t<decltype(*(View().*Part))>;
    for (const auto& field : status::field_table<Object, TypeOf>())
        table.push_back({property_name(field.name), field.handler.signature(), part_of<Part>, field});
    LVS_ASSERT(table.size() <= PropertySet().size());
}

// Adds the property `key` of the object above, as `name`.
void add_parent(Table& table, const Table& parent, std::string_view key, const char* name) {
    auto property = *std::ranges::find(parent, key, &Property::name);
    property.name = name;
    property.field.options = status::kConstant;
    table.push_back(std::move(property));
}

std::array<Table, kKinds.size()> make_tables() {
    Table manager, router, service, server, check;
    add_fields<&View::snapshot>(manager);
    add_fields<&View::router>(router);
    add_fields<&View::instance>(router);
    add_fields<&View::service>(service);
    add_parent(server, service, "Name", "Service");
    add_fields<&View::server>(server);
    add_parent(check, service, "Name", "Service");
    add_parent(check, server, "Address", "Server");
    add_fields<&View::check>(check);
    return {manager, router, service, server, check};  // in the order of Kind
}

int get_property(sd_bus* bus, const char* /*path*/, const char* /*interface*/, const char* name, sd_bus_message* reply,
                 void* userdata, sd_bus_error* /*error*/) {
    const auto& view = *static_cast<const View*>(userdata);
    for (const auto& property : properties(view.kind)) {
        if (std::strcmp(property.name.c_str(), name) != 0) continue;
        ValueWriter out(reply);
        property.field.handler.write(out, property.in(view));
        if (out.size() > kBusReplyMax && sd_bus_is_bus_client(bus) > 0) return -ENOBUFS;
        return out.result();
    }
    return -ENOENT;
}

sd_bus_vtable vtable_start() {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_START;
    row.x.start.element_size = sizeof(sd_bus_vtable);
    row.x.start.features = _SD_BUS_VTABLE_PARAM_NAMES;
    row.x.start.vtable_format_reference = &sd_bus_object_vtable_format;
    return row;
}

sd_bus_vtable vtable_property(const Property& property) {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_PROPERTY;
    const auto changes = property.field.options.changes;
    if (changes == status::Changes::never) row.flags = SD_BUS_VTABLE_PROPERTY_CONST;
    if (changes == status::Changes::with_signal) row.flags = SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE;
    row.x.property.member = property.name.c_str();
    row.x.property.signature = property.signature;
    row.x.property.get = get_property;
    return row;
}

}  // namespace

const char* interface_name(Kind kind) {
    switch (kind) {
        case Kind::manager:
            return "org.linuxvirtualserver.Lvsd1.Manager";
        case Kind::router:
            return "org.linuxvirtualserver.Lvsd1.VirtualRouter";
        case Kind::service:
            return "org.linuxvirtualserver.Lvsd1.VirtualService";
        case Kind::server:
            return "org.linuxvirtualserver.Lvsd1.RealServer";
        case Kind::check:
            return "org.linuxvirtualserver.Lvsd1.Check";
    }
    return nullptr;
}

std::span<const Property> properties(Kind kind) {
    static const auto tables = make_tables();
    return tables.at(static_cast<std::size_t>(kind));
}

std::size_t size_of_properties(const View& view) {
    ValueWriter counter;
    for (const auto& property : properties(view.kind))
        if (property.exists(view.snapshot->server_traffic))
            property.field.handler.write_entry(counter, property.name, property.in(view));
    return counter.size();
}

PropertySet changed_properties(const View& before, const View& after) {
    PropertySet changed;
    const auto table = properties(after.kind);
    for (std::size_t i = 0; i < table.size(); ++i) {
        const auto& property = table[i];
        if (property.field.options.changes != status::Changes::with_signal ||
            !property.exists(after.snapshot->server_traffic))
            continue;
        if (!property.field.handler.is_equal(property.in(before), property.in(after))) changed.set(i);
    }
    return changed;
}

std::vector<sd_bus_vtable> make_vtable(Kind kind, std::span<const sd_bus_vtable> methods, bool server_traffic) {
    std::vector<sd_bus_vtable> vtable{vtable_start()};
    vtable.insert(vtable.end(), methods.begin(), methods.end());
    for (const auto& property : properties(kind))
        if (property.exists(server_traffic)) vtable.push_back(vtable_property(property));
    sd_bus_vtable end{};
    end.type = _SD_BUS_VTABLE_END;
    vtable.push_back(end);
    return vtable;
}

}  // namespace lvs::dbus
