// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/sync_peers.hpp"

#include <fmt/core.h>

#include <utility>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {
namespace {

// Empty: the module has the shares, or no service needs them. `set` is what it has accepted.
std::string why_unshared(const RemoteDirectors& others, const std::optional<PeerSettings>& set) {
    if (!others.shares || !set || !set->own || set->shares) return {};
    if (others.key.empty())
        return "active directors share `source_addresses` only with a key, so each uses its fixed address; set "
               "`key_file` in [cluster]";
    return "the loaded IPVS module cannot share `source_addresses` among active directors; load the module of this "
           "lvsd";
}

}  // namespace

void SyncPeerReconciler::reconcile(std::string interface) {
    auto others = callbacks_.others();
    if (interface == interface_ && others == others_) return;

    if (interface != interface_) {
        found_.reset();
        address_.reset();
        is_ready_ = false;
        auth_warning_.clear();
    }
    interface_ = std::move(interface);
    others_ = std::move(others);
    read_kernel(true);
}

bool SyncPeerReconciler::when_synced(std::function<void(const PeerState&)> handler) {
    const bool waited = static_cast<bool>(std::exchange(when_synced_, std::move(handler)));
    if (when_synced_) read_kernel(true);
    return waited;
}

void SyncPeerReconciler::read_kernel(bool may_change) {
    if (may_change && is_busy_) {
        again_ = true;
        return;
    }
    if (may_change && interface_.empty()) {
        finish({}, {});  // the peers have ended with the daemons
        return;
    }

    is_busy_ = true;
    kernel_.sync_peers([self = std::weak_ptr(self_), may_change](const Result<std::optional<PeersState>>& actual) {
        if (const auto alive = self.lock()) (*alive)->on_read(actual, may_change);
    });
}

void SyncPeerReconciler::on_read(const Result<std::optional<PeersState>>& read, bool may_change) {
    if (!read || interface_.empty()) {
        finish(address_, failure_);  // SyncDaemonReconciler reports kernel errors
        return;
    }
    if (!*read) {
        set_auth_warning(why_unauthenticated(std::nullopt, others_));
        finish({}, {});
        return;
    }

    const auto& actual = **read;
    if (!may_change) {
        on_settled(actual);
        return;
    }

    // A new interface may get its IPv4 address after its IPv6 address.
    const bool is_other_family = found_ && !others_.has_multicast && !others_.all_reachable_from(*found_);
    if (!found_ || silent_since_ || !refusal_.empty() || is_other_family) found_ = callbacks_.find_address(interface_);

    others_ = callbacks_.others();
    auto desired = plan_peers(found_, others_, actual);
    if (!desired || (desired == set_ && refusal_.empty() && actual.has(*desired))) {
        on_settled(actual);
        return;
    }

    set_ = std::move(desired);
    kernel_.set_sync_peers(*set_, [self = std::weak_ptr(self_)](const Result<void>& done) {
        const auto alive = self.lock();
        if (!alive) return;

        const bool is_refused = !done && done.error().code != std::errc::no_such_process;  // the daemons have ended
        (*alive)->refusal_ = is_refused ? to_string(done.error()) : "";
        if (!is_refused || done.error().code != std::errc::invalid_argument || !(*alive)->set_->shares) {
            (*alive)->read_kernel(false);
            return;
        }

        // A former module knows no shares, but it can synchronise.
        (*alive)->set_->shares.reset();
        (*alive)->kernel_.set_sync_peers(*(*alive)->set_, [self](const Result<void>& plain) {
            const auto still = self.lock();
            if (!still) return;
            if (plain) (*still)->refusal_.clear();
            (*still)->read_kernel(false);
        });
    });
}

void SyncPeerReconciler::on_settled(const PeersState& actual) {
    constexpr auto kSilenceLimit = std::chrono::seconds(5);
    set_auth_warning(why_unauthenticated(actual, others_));
    if (!refusal_.empty()) {
        finish({}, fmt::format("UDP port {} on {} cannot be opened for the connections of other directors: {}",
                               kSyncPort, interface_, refusal_));
        return;
    }

    if (auto transport = describe(actual); transport != transport_ && !transport.empty()) {
        transport_ = std::move(transport);
        callbacks_.on_transport(transport_);
    }

    // If the read began before the handler was set, its result may be out of date.
    if (const auto max = actual.whole(others_.present); max && when_synced_ && !again_)
        std::exchange(when_synced_, {})(*max);

    const auto silent = actual.silent(others_.present);
    silent_since_ = silent ? std::optional(silent_since_.value_or(monotonic_now())) : std::nullopt;
    if (!silent || actual.multicast || monotonic_now() - *silent_since_ < kSilenceLimit)
        finish(actual.own, again_ ? failure_ : why_unshared(others_, set_));
    else
        finish(actual.own,
               fmt::format("connections are not sent to {}: it does not answer on UDP port {} of {}; check the "
                           "firewalls of both directors",
                           to_string(*silent), kSyncPort, interface_));
}

void SyncPeerReconciler::set_auth_warning(std::string auth_warning) {
    if (auth_warning == auth_warning_) return;
    auth_warning_ = std::move(auth_warning);
    callbacks_.on_change();
}

void SyncPeerReconciler::finish(std::optional<IpAddress> address, std::string failure) {
    using std::chrono::milliseconds;
    is_busy_ = false;
    const bool is_ready = !interface_.empty() && (is_ready_ || !again_);
    if (!is_ready) address.reset();
    const bool has_changed = is_ready != is_ready_ || address != address_;
    is_ready_ = is_ready;
    address_ = address;

    timer_.cancel();
    if (is_ready) timer_.start(milliseconds(when_synced_ ? 20 : 1000), [this] { read_kernel(true); });
    if (again_) {
        again_ = false;
        read_kernel(true);
    }

    if (failure != failure_) {
        failure_ = std::move(failure);
        callbacks_.on_failure(failure_);
    }
    if (has_changed) callbacks_.on_change();
}

}  // namespace lvs::ipvs
