// SPDX-License-Identifier: GPL-2.0-or-later
//
// A configuration and its ancestors. Each is known by its files and its depth, which is greater than that of its
// parents. So directors that get the same files one after the other have the same lineage, and a return to former files
// is a descendant. A new installation has depth 1, so it is an ancestor of every lineage that once had its files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace lvs::cluster {

inline constexpr std::size_t kMaxAncestors = 500;  // an older one is forgotten, and then looks like a fork

struct Ancestor {
    std::uint64_t files = 0;  // the hash of the Bundle
    std::uint64_t depth = 0;  // from 1; the greatest at which these files were in force
    bool is_shared = false;   // it was for all members
    friend bool operator==(const Ancestor&, const Ancestor&) = default;
};

// The deepest first: the configuration itself, its parent, and so on. Empty: it comes from an older lvsd.
using Lineage = std::vector<Ancestor>;

// Returns the lineage of a configuration with these files that follows `parent`.
[[nodiscard]] Lineage child_of(const Lineage& parent, std::uint64_t files, bool is_shared);

// Returns the ancestors of both, each at its greatest depth.
[[nodiscard]] Lineage merged(Lineage a, const Lineage& b);

// Whether `other` is this configuration or one of its ancestors. An empty one is.
[[nodiscard]] bool contains(const Lineage& lineage, const Lineage& other);

// Whether it has the last configuration of `other` that was for all members, if there is one.
[[nodiscard]] bool contains_shared(const Lineage& lineage, const Lineage& other);

}  // namespace lvs::cluster
