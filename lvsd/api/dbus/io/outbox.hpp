// SPDX-License-Identifier: GPL-2.0-or-later
//
// Signals one receiver has not been sent yet. Changes of one object merge, so a receiver that reads slowly
// costs at most one entry per object, and gets the newest state when it reads again. Pure. Private to
// lvs_dbus.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "lvsd/api/dbus/io/objects.hpp"

namespace lvs::dbus {

class Outbox {
public:
    struct Item {
        std::string path;
        Kind kind = Kind::manager;
        bool removed = false;      // send InterfacesRemoved first
        bool added = false;        // then send InterfacesAdded
        PropertySet properties{};  // if neither is set: the changed properties
    };

    // Merges the change into the item of its object. If an object is added and removed before take(), the two cancel
    // out.
    void put(const Change& change);

    // Takes the next item, round robin in the order of paths, so a busy object cannot starve the others.
    // Returns nothing if the outbox is empty.
    [[nodiscard]] std::optional<Item> take();

    [[nodiscard]] bool empty() const { return pending_.empty(); }
    [[nodiscard]] std::size_t size() const { return pending_.size(); }
    void clear() { pending_.clear(); }

private:
    using Pending = std::map<std::string, Item, std::less<>>;
    void put_removed(Pending::iterator entry);
    Pending pending_;
    std::string last_taken_;
};

}  // namespace lvs::dbus
