// SPDX-License-Identifier: GPL-2.0-or-later
//
// Values whose copies share their memory until one of them is edited. So a copy costs one pointer, and equal addresses
// show that a value has not changed. Pure.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

namespace lvs {

// One value. It is never null, so it has no moves. It compares as its value does.
template <class T>
class Shared {
public:
    Shared() : Shared(T{}) {}
    Shared(T value) : value_(std::make_shared<T>(std::move(value))) {}
    Shared(const Shared&) = default;
    Shared& operator=(const Shared&) = default;

    const T& operator*() const { return *value_; }
    const T* operator->() const { return value_.get(); }

    // Returns the value for writing. It copies the value first if that is shared. Do not use the reference after this
    // object has been copied.
    [[nodiscard]] T& edit() {
        if (value_.use_count() > 1) value_ = std::make_shared<T>(*value_);
        return *value_;
    }

    friend bool operator==(const Shared& a, const Shared& b) { return a.value_ == b.value_ || *a == *b; }
    friend std::strong_ordering operator<=>(
        const Shared& a, const Shared& b) requires std::three_way_comparable<T, std::strong_ordering> {
        return a.value_ == b.value_ ? std::strong_ordering::equal : *a <=> *b;
    }

private:
    std::shared_ptr<T> value_;
};

// A list of such values.
template <class T>
class SharedList {
    using Items = std::vector<Shared<T>>;

public:
    class Iterator {
    public:
        using value_type = T;
        using difference_type = std::ptrdiff_t;

        Iterator() = default;
        explicit Iterator(typename Items::const_iterator at) : at_(at) {}

        const T& operator*() const { return **at_; }
        const T* operator->() const { return &**at_; }
        Iterator operator++(int) { return Iterator(at_++); }
        Iterator& operator++() {
            ++at_;
            return *this;
        }
        friend bool operator==(const Iterator&, const Iterator&) = default;

    private:
        typename Items::const_iterator at_{};
    };

    SharedList() = default;
    SharedList(std::initializer_list<T> items) : items_(items.begin(), items.end()) {}
    SharedList(const std::vector<T>& items) : items_(items.begin(), items.end()) {}

    [[nodiscard]] Iterator begin() const { return Iterator(items_.begin()); }
    [[nodiscard]] Iterator end() const { return Iterator(items_.end()); }
    [[nodiscard]] std::size_t size() const { return items_.size(); }
    [[nodiscard]] bool empty() const { return items_.empty(); }

    // These throw std::out_of_range if there is no such item.
    [[nodiscard]] const T& at(std::size_t position) const { return *items_.at(position); }
    [[nodiscard]] const T& operator[](std::size_t position) const { return at(position); }
    [[nodiscard]] const T& front() const { return at(0); }
    [[nodiscard]] const T& back() const { return at(size() - 1); }

    // Returns the item for writing, as Shared::edit() does.
    [[nodiscard]] T& edit(std::size_t position) { return items_.at(position).edit(); }

    // Calls `change` with each item for writing. The items that it leaves as they are stay shared.
    void edit_each(const auto& change) {
        for (auto& item : items_) {
            auto copy = *item;
            change(copy);
            if (copy != *item) item = std::move(copy);
        }
    }

    // Appends an item, and returns it as edit() does.
    T& push_back(T item) { return items_.emplace_back(std::move(item)).edit(); }

    // Appends an item of another list, without a copy.
    void share(const SharedList& other, std::size_t position) { items_.push_back(other.items_.at(position)); }
    void share(Shared<T> item) { items_.push_back(std::move(item)); }

    // Returns an item for another owner. It throws as at() does.
    [[nodiscard]] const Shared<T>& shared(std::size_t position) const { return items_.at(position); }

    // Other lists keep the former item.
    void replace(std::size_t position, T item) { items_.at(position) = std::move(item); }

    void pop_back() { items_.pop_back(); }
    void clear() { items_.clear(); }

    friend bool operator==(const SharedList& a, const SharedList& b) { return a.items_ == b.items_; }

private:
    Items items_;
};

}  // namespace lvs
