// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/config_digest.hpp"

#include <algorithm>
#include <span>

namespace lvs::heartbeat {
namespace {

std::uint64_t number_of(std::string_view object, std::string_view key) {
    const auto high = hash_of(object) & 0xffff'ffff'0000'0000;
    return key.empty() ? high
                       : high | std::max<std::uint64_t>(hash_of(key) >> 32U, 1);  // the object itself comes first
}

// How many bits are below a digit: 60 for the first one.
unsigned shift_of(unsigned digits) {
    return 60 - 4 * digits;
}

Branch branch_below(Branch branch, std::size_t digit) {
    return {branch.number | (std::uint64_t{digit} << shift_of(branch.digits)),
            static_cast<std::uint8_t>(branch.digits + 1)};
}

std::uint64_t last_of(Branch branch) {
    return branch.digits == 0 ? ~std::uint64_t{0}
                              : branch.number | ((std::uint64_t{1} << (64 - 4 * branch.digits)) - 1);
}

template <class Items>
auto within(const Items& items, Branch branch) {
    using Item = typename Items::value_type;
    const auto first = std::ranges::lower_bound(items, branch.number, {}, &Item::number);
    const auto last = std::ranges::upper_bound(first, items.end(), last_of(branch), {}, &Item::number);
    return std::span(first, last);
}

}  // namespace

void ConfigDigest::add(std::string_view object, std::string_view key, std::string_view text) {
    if (objects_.empty() || objects_.back() != object) objects_.emplace_back(object);
    const auto number = number_of(object, key);
    items_.push_back({number, mixed(number + hash_of(text)), static_cast<std::uint32_t>(objects_.size() - 1), key});
}

void ConfigDigest::finish() {
    std::ranges::sort(items_, {}, &Item::number);

    std::size_t kept = 0;
    for (std::size_t i = 0; i < items_.size(); ++i) {
        if (kept > 0 && items_[kept - 1].number == items_[i].number)
            items_[kept - 1].hash += items_[i].hash;
        else
            items_[kept++] = items_[i];
    }
    items_.resize(kept);
    items_.shrink_to_fit();

    hash_ = 1;
    for (const auto& item : items_)
        hash_ += item.hash;
    if (hash_ == 0) hash_ = 1;
}

Sums ConfigDigest::sums(Branch branch) const {
    Sums result;
    const auto items = within(items_, branch);
    if (items.empty()) return result;

    result.first = name_of(items.front());
    for (const auto& item : items) {
        auto& sum = result.below.at(branch.digits < 16 ? (item.number >> shift_of(branch.digits)) & 0xfU : 0);
        ++sum.count;
        sum.hash += item.hash;
    }
    return result;
}

std::variant<std::monostate, Branch, Difference> ConfigDigest::compare(Branch branch, const Sums& theirs) const {
    using Where = Difference::Where;
    const auto ours = sums(branch);
    const auto is_empty = [](const Sums& sums) { return sums.first.object.empty(); };
    if (ours.below == theirs.below) return {};
    if (is_empty(ours)) return Difference{theirs.first, Where::there};
    if (is_empty(theirs)) return Difference{ours.first, Where::here};

    for (std::size_t digit = 0; digit < ours.below.size(); ++digit) {
        const auto& [our, their] = std::pair(ours.below.at(digit), theirs.below.at(digit));
        if (our == their) continue;
        if (branch.digits >= 15) return Difference{ours.first, Where::both};

        const auto below = branch_below(branch, digit);
        if (our.count == 1 && their.count == 1) return Difference{name_of(within(items_, below).front()), Where::both};
        if (our.count != 0 && their.count == 0) return Difference{name_of(within(items_, below).front()), Where::here};
        return below;
    }
    return {};
}

}  // namespace lvs::heartbeat
