// SPDX-License-Identifier: GPL-2.0-or-later
//
// The document of the providers `file` and `http`. It is the JSON of Prometheus's file_sd and http_sd:
//
//   [{"targets": ["192.0.2.11:80"], "labels": {"job": "web", "lvsd_weight": "5", "lvsd_priority": "1"}}]
//
// Our two labels may have the prefix "__meta_", with which Prometheus does not put them on its time series.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/providers/listing.hpp"
#include "lvsd/providers/names.hpp"

namespace lvs::providers {

class TargetGroups {
public:
    struct Group {
        Selector labels{};
        model::ListedServers servers{};
        std::string problem{};  // it names a target or a label that is invalid
    };

    // Parses a document. A bad target, weight or priority spoils only the lists that select its group. Any other fault
    // spoils all lists, because nobody can tell whose entry it is.
    [[nodiscard]] static TargetGroups parse(std::string_view text);

    // Returns a document that could not be read. Each of its lists has this problem.
    [[nodiscard]] static TargetGroups unreadable(std::string problem);

    // Returns whether a fault spoils all lists.
    [[nodiscard]] bool is_spoilt() const { return !problem_.empty(); }

    // Returns the targets of the groups that have all these labels. A label that a group lacks counts as empty.
    [[nodiscard]] Listing select(const Selector& selector, Family family) const;

private:
    std::vector<Group> groups_;
    std::string problem_;
};

}  // namespace lvs::providers
