// SPDX-License-Identifier: GPL-2.0-or-later
//
// Values that count their own changes. The writer of such a value need not know its readers, and sets no flag for them.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace lvs::director {

template <class T>
struct Versioned {
    T value{};
    std::uint64_t generation = 0;  // rises with every new value

    // Takes `next` as a new generation only if it differs from the value.
    void set(T next) {
        if (next != value) replace(std::move(next));
    }

    // Takes `next` as a new generation, even if it equals the value.
    void replace(T next) { edit() = std::move(next); }

    // Raises the generation, and returns the value for a change in place.
    T& edit() {
        ++generation;
        return value;
    }
};

// The generation that a reader has last acted on. Generations only rise, so the sum of several is a generation, too.
class LastSeen {
public:
    [[nodiscard]] bool is_behind(std::uint64_t generation) const { return seen_ != generation; }

    // Records `generation` as seen. Returns true if it differs from the one seen before, which is 0 at first.
    bool catch_up(std::uint64_t generation) {
        const bool was_behind = is_behind(generation);
        seen_ = generation;
        return was_behind;
    }

    [[nodiscard]] bool has_seen_any() const { return seen_ != 0; }

    [[nodiscard]] bool has_missed(std::uint64_t generation) const { return generation > seen_; }

private:
    std::uint64_t seen_ = 0;
};

// Counts the changes of each item of a list, so that a reader acts only on the changed ones.
class ItemGenerations {
public:
    // Begins a new list, none of whose items has changed.
    void reset(std::size_t items) { by_position_.assign(items, 0); }

    void note_change(std::size_t position) { by_position_.at(position) = ++generation_; }

    [[nodiscard]] std::uint64_t generation() const { return generation_; }  // rises with every change

    // Returns the positions of the items that have changed since `reader` last came here.
    [[nodiscard]] std::vector<std::size_t> take_changed(LastSeen& reader) const {
        std::vector<std::size_t> positions;
        for (std::size_t i = 0; reader.is_behind(generation_) && i < by_position_.size(); ++i)
            if (reader.has_missed(by_position_[i])) positions.push_back(i);
        reader.catch_up(generation_);
        return positions;
    }

private:
    std::vector<std::uint64_t> by_position_;
    std::uint64_t generation_ = 0;
};

// Tells a driver which desired values it has not applied yet. It knows a value by its address, so that must not change.
class Applied {
public:
    // Returns true once for each new generation of `value`, but not for generation 0. The caller then applies it.
    template <class T>
    [[nodiscard]] bool is_due(const Versioned<T>& value) {
        return is_due(value.generation);
    }

    // Does the same for a bare counter.
    [[nodiscard]] bool is_due(const std::uint64_t& generation) { return seen_[&generation].catch_up(generation); }
    bool is_due(std::uint64_t&& temporary) = delete;

private:
    std::map<const std::uint64_t*, LastSeen> seen_;
};

}  // namespace lvs::director
