// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/sync_peers.hpp"

#include <fmt/core.h>

#include <utility>

#include "lvsd/runtime/runtime.hpp"

namespace lvs::ipvs {

void PeerKeeper::keep(std::string interface) {
    auto others = callbacks_.others();
    if (interface == interface_ && others == others_) return;
    if (interface != interface_) {
        found_.reset();
        address_.reset();
        is_ready_ = false;
        weakness_.clear();
    }
    interface_ = std::move(interface);
    others_ = std::move(others);
    look(true);
}

bool PeerKeeper::when_whole(std::function<void(const PeerState&)> handler) {
    const bool waited = static_cast<bool>(std::exchange(when_whole_, std::move(handler)));
    if (when_whole_) look(true);
    return waited;
}

void PeerKeeper::look(bool may_change) {
    if (may_change && is_busy_) {
        again_ = true;
        return;
    }
    if (may_change && interface_.empty()) return finish({}, {});  // the peers have ended with the daemons
    is_busy_ = true;
    kernel_.sync_peers([self = std::weak_ptr(self_), may_change](const Result<std::optional<PeersState>>& actual) {
        if (const auto alive = self.lock()) (*alive)->on_read(actual, may_change);
    });
}

void PeerKeeper::on_read(const Result<std::optional<PeersState>>& read, bool may_change) {
    if (!read || interface_.empty()) return finish(address_, trouble_);  // SyncKeeper reports kernel errors
    if (!*read) {
        set_weakness(why_unauthenticated(std::nullopt, others_));
        return finish({}, {});
    }
    const auto& actual = **read;
    if (!may_change) return on_settled(actual);
    // A new interface may get its IPv4 address after its IPv6 address.
    const bool is_other_family = found_ && !others_.has_multicast && !others_.all_hear(*found_);
    if (!found_ || silent_since_ || !refusal_.empty() || is_other_family) found_ = callbacks_.find_address(interface_);
    others_ = callbacks_.others();
    auto desired = plan_peers(found_, others_, actual);
    if (!desired || (desired == set_ && refusal_.empty() && actual.has(*desired))) return on_settled(actual);
    set_ = std::move(desired);
    kernel_.set_sync_peers(*set_, [self = std::weak_ptr(self_)](const Result<void>& done) {
        const auto alive = self.lock();
        if (!alive) return;
        const bool is_refused = !done && done.error().code != std::errc::no_such_process;  // the daemons have ended
        (*alive)->refusal_ = is_refused ? to_string(done.error()) : "";
        (*alive)->look(false);
    });
}

void PeerKeeper::on_settled(const PeersState& actual) {
    constexpr auto kPatience = std::chrono::seconds(5);
    set_weakness(why_unauthenticated(actual, others_));
    if (!refusal_.empty())
        return finish({}, fmt::format("UDP port {} on {} cannot be opened for the connections of other directors: {}",
                                      kSyncPort, interface_, refusal_));
    if (auto way = describe(actual); way != way_ && !way.empty()) callbacks_.on_way(way_ = std::move(way));
    // If the read began before the handler was set, its result may be out of date.
    if (const auto most = actual.whole(others_.present); most && when_whole_ && !again_)
        std::exchange(when_whole_, {})(*most);
    const auto silent = actual.silent(others_.present);
    silent_since_ = silent ? std::optional(silent_since_.value_or(monotonic_now())) : std::nullopt;
    if (!silent || actual.multicast || monotonic_now() - *silent_since_ < kPatience) return finish(actual.own, {});
    finish(actual.own, fmt::format("connections are not sent to {}: it does not answer on UDP port {} of {}; check the "
                                   "firewalls of both directors",
                                   to_string(*silent), kSyncPort, interface_));
}

void PeerKeeper::set_weakness(std::string weakness) {
    if (weakness == weakness_) return;
    weakness_ = std::move(weakness);
    callbacks_.on_change();
}

void PeerKeeper::finish(std::optional<IpAddress> address, std::string trouble) {
    using std::chrono::milliseconds;
    is_busy_ = false;
    const bool is_ready = !interface_.empty() && (is_ready_ || !again_);
    if (!is_ready) address.reset();
    const bool has_changed = is_ready != is_ready_ || address != address_;
    is_ready_ = is_ready;
    address_ = address;
    timer_.cancel();
    if (is_ready) {
        timer_.expires_after(milliseconds(when_whole_ ? 20 : 1000));
        timer_.async_wait([self = std::weak_ptr(self_)](error_code error) {
            if (const auto alive = self.lock(); alive && !error) (*alive)->look(true);
        });
    }
    if (std::exchange(again_, false)) look(true);
    if (trouble != trouble_) callbacks_.on_trouble(trouble_ = std::move(trouble));
    if (has_changed) callbacks_.on_change();
}

}  // namespace lvs::ipvs
