// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/override_store.hpp"

#include <algorithm>
#include <memory>

#include "lvsd/director/override_file.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {
namespace {

std::set<std::string> group_of(const model::Config& config, const std::string& router) {
    std::set<std::string> out{router};
    for (const auto& group : config.sync_groups)
        if (std::ranges::find(group.routers, router) != group.routers.end())
            out.insert(group.routers.begin(), group.routers.end());
    return out;
}

}  // namespace

Result<void> OverrideStore::load(engine::Engine& engine) {
    const auto text = read_file(path_);
    if (!text && text.error().code == std::errc::no_such_file_or_directory) return {};
    auto parsed = text ? parse_overrides(*text, wall_offset_ns()) : std::unexpected(text.error());
    if (!parsed) return std::unexpected(parsed.error());
    held_ = std::move(parsed->held);
    has_left_ = parsed->has_left;
    engine::Changes changes;  // there are no servers yet: nothing changes
    const auto now = monotonic_now();
    for (auto& [server, value] : parsed->servers) {
        if (value.admin) engine.set_admin(now, server, std::move(value.admin), changes);
        if (value.weight) engine.set_weight(now, server, std::move(value.weight), changes);
    }
    return {};
}

// Only the timer's handler calls `done`. A finished write cancels the timer, so the handler runs early.
void OverrideStore::store(const engine::Engine& engine, std::function<void(const Result<void>&)> done) {
    const auto timer = std::make_shared<asio::steady_timer>(loop_, kTimeout);
    const auto result = std::make_shared<Result<void>>(fail(std::errc::timed_out, "write " + path_));
    timer->async_wait([timer, result, done = std::move(done)](error_code) { done(*result); });
    blocking_worker_.run(
        [path = path_, text = encode_overrides(engine.overrides(), held_, wall_offset_ns(), has_left_)] {
            return write_file_atomically(path, text);
        },
        [weak = std::weak_ptr(timer), result](Result<void> written) {
            *result = std::move(written);
            if (const auto waiting = weak.lock()) waiting->cancel();
        });
}

bool OverrideStore::hold(const model::Config& config, const std::string& router) {
    const auto before = held_.size();
    held_.merge(group_of(config, router));
    return held_.size() != before;
}

bool OverrideStore::release(const model::Config& config, const std::string& router) {
    std::size_t released = 0;
    for (const auto& name : group_of(config, router))
        released += held_.erase(name);
    return released != 0;
}

}  // namespace lvs::director
