// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/page.hpp"

#include <algorithm>

namespace lvs::metrics {

bool PageQuery::is_valid() const {
    constexpr std::size_t kLongest = 100;
    const auto is_special = [](char c) { return c < '!' || c > '~' || c == '*' || c == '?' || c == '[' || c == '\\'; };
    return name.size() <= kLongest && std::ranges::none_of(name, is_special);
}

status::Selection selection_of(const PageQuery& query) {
    status::Selection selection{.pattern = query.name, .order = query.order, .first = query.first};
    if (query.view == PageView::service) {
        selection.count = 1;
        selection.with_servers = true;
    } else if (query.view == PageView::overview) {
        selection.pattern = '*' + query.name + '*';
        selection.count = kPageServices;
    }
    return selection;
}

std::string page_json(const PageQuery& query, const status::Snapshot& snapshot, const status::ClusterView& view) {
    if (query.view == PageView::trend) return to_json(view.trend(query.name));
    return to_json(overview_of(snapshot, selection_of(query)));
}

}  // namespace lvs::metrics
