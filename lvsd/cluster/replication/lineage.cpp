// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/lineage.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>

namespace lvs::cluster {
namespace {

bool has_ancestor(const Lineage& lineage, const Ancestor& wanted) {
    const auto found = std::ranges::find(lineage, wanted.files, &Ancestor::files);
    return found != lineage.end() && found->depth >= wanted.depth;
}

}  // namespace

Lineage child_of(const Lineage& parent, std::uint64_t files, bool is_shared) {
    const Ancestor child{files, parent.empty() ? 1 : parent.front().depth + 1, is_shared};
    return merged({child}, parent);
}

Lineage merged(Lineage a, const Lineage& b) {
    a.insert(a.end(), b.begin(), b.end());
    const auto rank = [](const Ancestor& each) { return std::tuple(each.depth, each.is_shared, each.files); };
    std::ranges::sort(a, std::greater(), rank);
    Lineage out;
    std::set<std::uint64_t> known;
    for (const auto& each : a)
        if (out.size() < kMaxAncestors && known.insert(each.files).second) out.push_back(each);
    return out;
}

bool contains(const Lineage& lineage, const Lineage& other) {
    return other.empty() || has_ancestor(lineage, other.front());
}

bool contains_shared(const Lineage& lineage, const Lineage& other) {
    const auto last = std::ranges::find(other, true, &Ancestor::is_shared);
    if (last == other.end() || has_ancestor(lineage, *last)) return true;
    // Directors with files of their own forget their last common one at different times.
    return last != other.begin() && lineage.size() == kMaxAncestors && last->depth <= lineage.back().depth;
}

}  // namespace lvs::cluster
