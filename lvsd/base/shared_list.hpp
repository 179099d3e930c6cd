// SPDX-License-Identifier: GPL-2.0-or-later
//
// A list whose copies share their items. So a copy costs one pointer for each item, and equal addresses show that an
// item has not changed. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace lvs {

template <class T>
class SharedList {
    using Items = std::vector<std::shared_ptr<T>>;

public:
    class Iterator {
    public:
        using value_type = T;
        using difference_type = std::ptrdiff_t;

        Iterator() = default;
        explicit Iterator(typename Items::const_iterator at) : at_(at) {}

        const T& operator*() const { return **at_; }
        const T* operator->() const { return at_->get(); }
        Iterator operator++(int) { return Iterator(at_++); }
        Iterator& operator++() {
            ++at_;
            return *this;
        }
        friend bool operator==(const Iterator&, const Iterator&) = default;

    private:
        typename Items::const_iterator at_{};
    };

    [[nodiscard]] Iterator begin() const { return Iterator(items_.begin()); }
    [[nodiscard]] Iterator end() const { return Iterator(items_.end()); }
    [[nodiscard]] std::size_t size() const { return items_.size(); }
    [[nodiscard]] bool empty() const { return items_.empty(); }

    // These throw std::out_of_range if there is no such item.
    [[nodiscard]] const T& at(std::size_t position) const { return *items_.at(position); }
    [[nodiscard]] const T& operator[](std::size_t position) const { return at(position); }
    [[nodiscard]] const T& front() const { return at(0); }
    [[nodiscard]] const T& back() const { return at(size() - 1); }

    // Returns the item for writing. It copies the item first if another list has it, too. Do not use the reference
    // after the list has been copied.
    [[nodiscard]] T& edit(std::size_t position) {
        auto& item = items_.at(position);
        if (item.use_count() > 1) item = std::make_shared<T>(*item);
        return *item;
    }

    // Appends an item, and returns it as edit() does.
    T& push_back(T item) { return *items_.emplace_back(std::make_shared<T>(std::move(item))); }

    // Appends an item of another list, without a copy.
    void share(const SharedList& other, std::size_t position) { items_.push_back(other.items_.at(position)); }

    // Other lists keep the former item.
    void replace(std::size_t position, T item) { items_.at(position) = std::make_shared<T>(std::move(item)); }

    void pop_back() { items_.pop_back(); }
    void clear() { items_.clear(); }

    friend bool operator==(const SharedList& a, const SharedList& b) { return std::ranges::equal(a, b); }

private:
    Items items_;
};

}  // namespace lvs
