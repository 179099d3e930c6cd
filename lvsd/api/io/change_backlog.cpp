// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/change_backlog.hpp"

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {

void ChangeBacklog::add(Time now, const engine::Changes& changes) {
    const bool emitted_later = !changes_.empty();
    for (const auto& change : changes)
        changes_.emplace_back(change, now);
    if (!emitted_later) emit_some(kAtOnce);
}

void ChangeBacklog::emit_some(std::size_t max) {
    for (; max > 0 && !changes_.empty(); --max) {
        const auto [change, when] = std::move(changes_.front());
        changes_.pop_front();
        emit_(std::visit([](const auto& which) { return event_of(which); }, change), when);
    }
    if (!changes_.empty()) asio::post(loop_, [this] { emit_some(kInATurn); });
}

}  // namespace lvs::director
