// SPDX-License-Identifier: GPL-2.0-or-later
//
// The JSON that the page of etc/cockpit reads when it runs without Cockpit. No query changes anything. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "lvsd/status/cluster_view.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::metrics {

inline constexpr std::uint32_t kPageServices = 50;  // in one answer

enum class PageView : std::uint8_t {
    overview,  // as Overview() of lvsd/api/dbus/api.md, without servers
    service,   // the same for one service, with its servers
    trend,     // as Trend()
};

struct PageQuery {
    PageView view = PageView::overview;
    std::string name{};  // the service; for the overview, a part of the names or addresses to show
    status::SortOrder order = status::SortOrder::name;
    std::uint32_t first = 0;  // the number of services that the overview skips

    // Returns whether `name` has at most 100 printable ASCII characters, and no blank or character of a pattern. It may
    // be empty. Anybody may ask, and a pattern can be costly.
    [[nodiscard]] bool is_valid() const;

    friend bool operator==(const PageQuery&, const PageQuery&) = default;
};

// Returns the answer to a valid query. It has only what every local user may read.
[[nodiscard]] std::string page_json(const PageQuery& query, const status::Snapshot& snapshot,
                                    const status::ClusterView& view);

// Returns the services that the answer to `query` shows. A trend shows none.
[[nodiscard]] status::Selection selection_of(const PageQuery& query);

}  // namespace lvs::metrics
