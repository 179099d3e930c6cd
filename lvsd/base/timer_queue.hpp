// SPDX-License-Identifier: GPL-2.0-or-later
//
// A 4-ary heap with one timer per owner. Setting, moving and removing a timer cost O(log n). An owner is a small number
// that serves as an index. Equal times come out in no particular order.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

template <class When>  // a time point of the owner's clock
class TimerQueue {
public:
    using Owner = std::uint32_t;

    // After this call, set() allocates no memory for owners below `owners`.
    void reserve(std::size_t owners) {
        if (owners > places_.size()) places_.resize(owners, kNone);
        heap_.reserve(places_.capacity());
    }

    // Starts the owner's timer, or moves it to `due` if it has one. The queue grows for a new owner.
    void set(Owner owner, When due) {
        if (owner >= places_.size()) places_.resize(owner + std::size_t{1}, kNone);
        auto place = places_[owner];
        if (place == kNone) {
            place = static_cast<std::uint32_t>(heap_.size());
            heap_.push_back({due, owner});
        }
        heap_[place].due = due;
        sink(rise(place));
    }

    // Removes the owner's timer. It does nothing if there is none.
    void clear(Owner owner) {
        if (owner >= places_.size() || places_[owner] == kNone) return;
        const auto place = places_[owner];
        places_[owner] = kNone;
        const auto last = heap_.back();
        heap_.pop_back();
        if (place == heap_.size()) return;
        heap_[place] = last;
        sink(rise(place));
    }

    // Returns the time of the earliest timer, or nothing if no timer is set.
    [[nodiscard]] std::optional<When> next() const {
        if (heap_.empty()) return std::nullopt;
        return heap_.front().due;
    }

    // Removes the earliest timer if its time is `now` or earlier, and returns its owner. Otherwise it returns nothing.
    [[nodiscard]] std::optional<Owner> pop(When now) {
        if (heap_.empty() || heap_.front().due > now) return std::nullopt;
        const auto owner = heap_.front().owner;
        clear(owner);
        return owner;
    }

    [[nodiscard]] std::size_t size() const { return heap_.size(); }

private:
    static constexpr std::uint32_t kNone = std::numeric_limits<std::uint32_t>::max();
    static constexpr std::uint32_t kArity = 4;
    struct Entry {
        When due;
        Owner owner;
    };

    std::uint32_t rise(std::uint32_t place) {
        const auto entry = heap_[place];
        while (place > 0) {
            const auto parent = (place - 1) / kArity;
            if (heap_[parent].due <= entry.due) break;
            put(place, heap_[parent]);
            place = parent;
        }
        put(place, entry);
        return place;
    }

    void sink(std::uint32_t place) {
        const auto entry = heap_[place];
        for (;;) {
            const auto child = earliest_child(place);
            if (child == kNone || heap_[child].due >= entry.due) break;
            put(place, heap_[child]);
            place = child;
        }
        put(place, entry);
    }

    [[nodiscard]] std::uint32_t earliest_child(std::uint32_t place) const {
        const auto first = std::size_t{place} * kArity + 1;
        const auto end = std::min(first + kArity, heap_.size());
        auto best = kNone;
        for (auto child = first; child < end; ++child)
            if (best == kNone || heap_[child].due < heap_[best].due) best = static_cast<std::uint32_t>(child);
        return best;
    }

    void put(std::uint32_t place, Entry entry) {
        heap_[place] = entry;
        places_[entry.owner] = place;
    }

    std::vector<Entry> heap_;
    std::vector<std::uint32_t> places_;  // owner -> place in the heap
};

}  // namespace lvs
