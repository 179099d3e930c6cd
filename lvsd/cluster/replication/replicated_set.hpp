// SPDX-License-Identifier: GPL-2.0-or-later
//
// A set of items that every director may change at any time, and that is the same on all once they have exchanged
// their states, in any order and as often as they like. No clock takes part in that.
//
// It is an observed-remove set without tombstones (Bieniusa et al., "An optimized conflict-free replicated set", 2012).
// An item never changes; a writer erases it and adds another. An erasure removes only items that the eraser has seen.
// So after two directors have each replaced the same item, both new ones exist, and the reader chooses between them.
//
// Items have ages, which the monotonic clocks count. Only the wall clock knows how long lvsd did not run, so the ages
// from a disk are estimated. In a merge, a counted age replaces an estimated one, and the lower of two estimates wins.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/cluster/replication/encoding.hpp"

namespace lvs::cluster {

struct ItemId {
    std::uint64_t writer = 0;  // a random number of one lvsd process
    std::uint64_t serial = 0;  // from 1
    friend auto operator<=>(const ItemId&, const ItemId&) = default;
};

// The changes that a set has seen: for each writer, all up to this serial number.
using Version = std::map<std::uint64_t, std::uint64_t>;

// Returns true if `version` includes the change `id`, or all changes of `other`.
[[nodiscard]] bool covers(const Version& version, ItemId id);
[[nodiscard]] bool covers(const Version& version, const Version& other);

// The types of items. Each names its value in `static constexpr Kind kKind`. The numbers never change. A director
// passes on the kinds that it does not know.
enum class Kind : std::uint8_t {
    server_order,
    added_server,
    member,
    removed_member,
    next_key,
    revision,
    due_revision,
    confirmation,
    certificate,
    ticket_key,
    acme_account,
    acme_order,
    acme_challenge,
    acme_certificate,
    branch_entry,
    own_files,
    deposed_server,
    blocked_client,
    server_list,
};

struct Payload {
    std::uint8_t kind = 0;
    Duration age{};  // the time since the item was added
    std::string value;
    Blob blob;
    bool is_estimated = false;  // its age
    UnknownFields unknown{};
};
struct SetState {
    Version seen;
    std::map<ItemId, std::optional<Payload>> items;  // absent: the receiver has seen this item
};

template <class T>
struct Item {
    ItemId id;
    Time added{};  // by this director's clock
    T value;
    Blob blob;  // may be null
};

class ReplicatedSet {
public:
    // `writer`: a random number that no other process has.
    explicit ReplicatedSet(std::uint64_t writer = 0) : writer_(writer) {}

    // Adds an item, and returns its id.
    template <class T>
    ItemId add(Time added, const T& value, Blob blob = nullptr, bool has_estimated_age = false) {
        static_assert(std::is_same_v<decltype(T::unknown), UnknownFields>, "a changed copy must keep later fields");
        return insert({static_cast<std::uint8_t>(T::kKind), added, encode(value), std::move(blob), has_estimated_age});
    }

    // Marks the ages of all present items as estimated, so that a merge may correct them.
    void mark_as_estimated();

    // Returns true if the item's age is estimated; false if it is counted, or if there is no such item.
    [[nodiscard]] bool is_estimated(ItemId id) const;

    // Erases the item; other directors follow when they merge. It does nothing if there is no such item.
    void erase(ItemId id);

    template <class T, class Fits>
    void erase_if(Fits fits) {
        for (const auto& item : all<T>())
            if (fits(item)) erase(item.id);
    }

    // Returns the items of this type by id, which is the same order on all directors. It decodes them, so call it only
    // after generation<T>() has changed.
    // It silently skips an item that cannot be decoded.
    template <class T>
    [[nodiscard]] std::vector<Item<T>> all() const {
        std::vector<Item<T>> out;
        for (const auto& [id, entry] : entries_)
            if (entry.kind == static_cast<std::uint8_t>(T::kKind))
                if (auto value = decode<T>(entry.value))
                    out.push_back({id, entry.added, *std::move(value), entry.blob});
        return out;
    }

    // Rises when an item of this type comes or goes, or gets another age.
    template <class T>
    [[nodiscard]] std::uint64_t generation() const {
        return generations_.at(static_cast<std::size_t>(T::kKind));
    }
    [[nodiscard]] std::uint64_t generation() const { return generation_; }  // rises with every change of state()

    // Returns the additions and erasures that this set has seen, also its own.
    [[nodiscard]] const Version& version() const { return seen_; }

    [[nodiscard]] bool empty() const { return entries_.empty(); }

    // Returns the state for another director. It has no payloads for `known`, the changes that the receiver is sure to
    // have seen.
    [[nodiscard]] SetState state(Time now, const Version& known = {}) const;

    // Merges the state of another director. Returns false, and changes nothing, if the state lacks the payload of an
    // item that this set has not seen.
    [[nodiscard]] bool merge(Time now, const SetState& other);

    // Forgets everything, without erasing it on other directors. `writer` must be a new one.
    void reset(std::uint64_t writer);

private:
    struct Entry {
        std::uint8_t kind = 0;
        Time added{};
        std::string value;
        Blob blob;
        bool is_estimated = false;
        UnknownFields unknown{};
    };
    ItemId insert(Entry entry);
    void correct_age(Time now, Entry& entry, const Payload& other);
    void note(std::uint8_t kind);

    std::uint64_t writer_;
    Version seen_;
    std::map<ItemId, Entry> entries_;
    std::uint64_t generation_ = 0;
    std::array<std::uint64_t, 256> generations_{};
};

}  // namespace lvs::cluster
