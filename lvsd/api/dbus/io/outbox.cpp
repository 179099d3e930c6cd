// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/outbox.hpp"

namespace lvs::dbus {

void Outbox::put(const Change& change) {
    auto entry = pending_.find(change.path);
    const bool fresh = entry == pending_.end();
    if (fresh) entry = pending_.emplace(change.path, Item{change.path, change.kind}).first;

    auto& item = entry->second;
    switch (change.event) {
        case Event::changed:
            if (!item.added) item.properties |= change.properties;
            return;
        case Event::added:
            item.added = true;
            return;
        case Event::removed:
            put_removed(entry);
            return;
    }
}

// A removed object needs a signal only if the receiver knows the object. If it was removed and added again, the
// receiver gets both signals.
void Outbox::put_removed(Pending::iterator entry) {
    auto& item = entry->second;
    const bool announced = !item.added || item.removed;
    if (!announced) {
        pending_.erase(entry);
        return;
    }

    item.removed = true;
    item.added = false;
    item.properties.reset();
}

std::optional<Outbox::Item> Outbox::take() {
    if (pending_.empty()) return std::nullopt;
    auto next = pending_.upper_bound(last_taken_);
    if (next == pending_.end()) next = pending_.begin();
    auto item = std::move(next->second);
    pending_.erase(next);
    last_taken_ = item.path;
    return item;
}

}  // namespace lvs::dbus
