// SPDX-License-Identifier: GPL-2.0-or-later
//
// One table of properties per interface, made from status/fields.hpp. The sd-bus vtables and the comparison of two
// views are made from these tables.
// Private to lvs_dbus.
#pragma once

#include <systemd/sd-bus.h>

#include <span>
#include <vector>

#include "lvsd/api/dbus/io/append.hpp"
#include "lvsd/api/dbus/io/objects.hpp"

namespace lvs::dbus {

inline constexpr std::size_t kBusReplyMax = 30U << 20U;  // bytes; dbus-daemon disconnects above 32 MiB

struct PropertyType {  // each `const void*` points to a member of this type
    const char* (*signature)();
    void (*write)(ValueWriter& out, const void* value);
    void (*write_entry)(ValueWriter& out, std::string_view name, const void* value);
    bool (*is_equal)(const void* a, const void* b);
};

struct Property {
    std::string name;
    const char* signature;
    const void* (*object)(const View& view);  // the struct that has the field
    status::TableField<PropertyType> field;

    // Returns the address of this property's value in the snapshot. `view` must be of the property's kind.
    [[nodiscard]] const void* in(const View& view) const { return field.in(object(view)); }

    // Returns false only for a property about a server's traffic, while Snapshot::server_traffic is off.
    [[nodiscard]] bool exists(bool server_traffic) const { return server_traffic || !field.options.is_server_traffic; }
};

// Returns the full name of the kind's interface, such as "org.linuxvirtualserver.Lvsd1.Manager".
[[nodiscard]] const char* interface_name(Kind kind);

// Returns the table of the kind, which lives as long as the process. Its positions are the bits of a PropertySet.
[[nodiscard]] std::span<const Property> properties(Kind kind);

// The bytes of all properties of an object in a message.
[[nodiscard]] std::size_t size_of_properties(const View& view);

// Bit i is set when property i announces changes and differs. Both views are of the same kind.
[[nodiscard]] PropertySet changed_properties(const View& before, const View& after);

// The vtable of a kind: `methods` first, then its properties. It must outlive every bus it is added to.
// Without `server_traffic` it leaves out the properties about a server's traffic.
[[nodiscard]] std::vector<sd_bus_vtable> make_vtable(Kind kind, std::span<const sd_bus_vtable> methods,
                                                     bool server_traffic = true);

}  // namespace lvs::dbus
