// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/replicated_set.hpp"

#include <algorithm>

namespace lvs::cluster {

bool covers(const Version& version, ItemId id) {
    const auto found = version.find(id.writer);
    return found != version.end() && found->second >= id.serial;
}

bool covers(const Version& version, const Version& other) {
    return std::ranges::all_of(other, [&](const auto& each) {
        return covers(version, ItemId{each.first, each.second});
    });
}

void ReplicatedSet::note(std::uint8_t kind) {
    generations_.at(kind) = ++generation_;
}

ItemId ReplicatedSet::insert(Entry entry) {
    const ItemId id{writer_, ++seen_[writer_]};
    note(entry.kind);
    entries_.insert_or_assign(id, std::move(entry));
    return id;
}

// An erasure counts as a change, too. So the version of another director shows whether it has arrived.
void ReplicatedSet::erase(ItemId id) {
    const auto found = entries_.extract(id);
    if (!found) return;
    ++seen_[writer_];
    note(found.mapped().kind);
}

void ReplicatedSet::mark_as_estimated() {
    for (auto& [id, entry] : entries_)
        entry.is_estimated = true;
}

bool ReplicatedSet::is_estimated(ItemId id) const {
    const auto found = entries_.find(id);
    return found != entries_.end() && found->second.is_estimated;
}

void ReplicatedSet::correct_age(Time now, Entry& entry, const Payload& other) {
    constexpr Duration kTransit = std::chrono::seconds(1);  // a message makes an item seem younger
    if (!entry.is_estimated) return;
    entry.is_estimated = other.is_estimated;

    const auto added = now - other.age;
    const bool is_later = added > entry.added + kTransit;
    const bool is_earlier = added + kTransit < entry.added;
    if (!is_later && (!is_earlier || other.is_estimated)) return;

    entry.added = added;
    note(entry.kind);
}

SetState ReplicatedSet::state(Time now, const Version& known) const {
    SetState out{seen_, {}};
    for (const auto& [id, entry] : entries_) {
        auto& payload = out.items.emplace_hint(out.items.end(), id, std::nullopt)->second;
        if (!covers(known, id))
            payload = {entry.kind, age_at(now, entry.added), entry.value,
                       entry.blob, entry.is_estimated,       entry.unknown};
    }
    return out;
}

bool ReplicatedSet::merge(Time now, const SetState& other) {
    const auto is_complete = [&](const auto& item) {
        return covers(other.seen, item.first) && (item.second || covers(seen_, item.first));
    };
    if (!std::ranges::all_of(other.items, is_complete)) return false;

    std::erase_if(entries_, [&](const auto& entry) {
        const bool is_erased = covers(other.seen, entry.first) && !other.items.contains(entry.first);
        if (is_erased) note(entry.second.kind);
        return is_erased;
    });

    for (const auto& [id, payload] : other.items) {
        const auto own = entries_.find(id);
        if (own != entries_.end() && payload) correct_age(now, own->second, *payload);
        if (own != entries_.end() && !own->second.blob && payload && payload->blob) {
            own->second.blob = payload->blob;  // its file was damaged
            note(own->second.kind);
        }

        if (covers(seen_, id)) continue;
        entries_.emplace(id, Entry{payload->kind, now - payload->age, payload->value, payload->blob,
                                   payload->is_estimated, payload->unknown});
        note(payload->kind);
    }

    if (!covers(seen_, other.seen)) ++generation_;
    for (const auto& [writer, serial] : other.seen)
        seen_[writer] = std::max(seen_[writer], serial);
    return true;
}

void ReplicatedSet::reset(std::uint64_t writer) {
    writer_ = writer;
    seen_.clear();
    entries_.clear();
    generations_.fill(++generation_);
}

}  // namespace lvs::cluster
