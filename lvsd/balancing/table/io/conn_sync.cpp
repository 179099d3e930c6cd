// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/io/conn_sync.hpp"

#include <fmt/core.h>

#include "ipvs/io/direct.hpp"
#include "ipvs/sync_records.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {

ConnSync::ConnSync(asio::io_context& loop, ipvs::Kernel& kernel, const Desired& desired, PeerChannel& peer_channel,
                   Callbacks callbacks)
    : loop_(loop),
      kernel_(kernel),
      desired_(desired),
      peer_channel_(peer_channel),
      callbacks_(std::move(callbacks)),
      daemon_reconciler_(kernel, [this](const std::string& failure) { on_failure(daemon_failure_, failure); }),
      bulk_sync_(static_cast<std::uint64_t>(wall_clock_ns())) {
    daemon_reconciler_.restore(desired.handoff->sync_daemons);
    daemon_reconciler_.on_change([this, had_both = false]() mutable {
        has_gap_ |= had_both;
        had_both = !interface().empty();
        if (desired_.is_running()) reconcile_peers();  // until then, new daemons accept multicast
        callbacks_.on_change();
    });
}

const std::string& ConnSync::failure() const {
    if (!link_failure_.empty()) return link_failure_;
    return daemon_failure_.empty() ? peer_failure_ : daemon_failure_;
}

void ConnSync::on_failure(std::string& of, const std::string& failure) {
    const auto before = this->failure();
    of = failure;
    has_gap_ |= !failure.empty();
    if (this->failure() == before) return;
    callbacks_.emit(sync_event(this->failure()));
    callbacks_.on_change();
}

std::string ConnSync::exposure() const {
    if (!faces_clients_ || !peer_reconciler_ || peer_reconciler_->auth_warning().empty()) return {};
    return fmt::format("{}: {}", wanted_on_, peer_reconciler_->auth_warning());
}

void ConnSync::reconcile_daemons() {
    auto desired = desired_.kernel.value.sync_daemons;
    const auto name = desired.empty() ? "" : desired.begin()->second.interface;
    if (wanted_on_ != name) {
        wanted_on_ = name;
        watch_link();
    }

    const auto is_known = name.empty() ? false : faces_clients(*desired_.config, name);
    const bool faces = is_known ? *is_known : preflight::is_uplink(name);
    if (faces_clients_ != faces) {
        faces_clients_ = faces;
        callbacks_.on_change();
    }

    update_link();
    daemon_reconciler_.reconcile(std::move(desired));
}

void ConnSync::watch_link() {
    link_timer_.cancel();
    if (wanted_on_.empty()) return;

    link_timer_.start(std::chrono::seconds(1), [this] {
        if (desired_.is_ending()) return;
        watch_link();
        if (preflight::read_link_state(wanted_on_) != link_) reconcile_daemons();
    });
}

void ConnSync::update_link() {
    const auto before =
        std::exchange(link_, wanted_on_.empty() ? preflight::LinkState{} : preflight::read_link_state(wanted_on_));
    if (link_.index != before.index) source_ = 0;

    // The kernel's own master daemon sends from the address that the interface had at its start.
    if (link_.address != 0 && link_.address != source_) {
        source_ = link_.address;
        if (interface() == wanted_on_ && !ipvs::is_our_module()) daemon_reconciler_.mark_stale();
    }

    const auto* fault = link_.index == 0 ? "does not exist" : "is down or has no carrier";
    on_failure(link_failure_,
               wanted_on_.empty() || link_.has_carrier
                   ? ""
                   : fmt::format("connections are not sent to the other director: {} {}", wanted_on_, fault));
}

// The other director may have missed connections of this one, and this one those of the other.
void ConnSync::resend_after_gap() {
    if (!has_gap_ || !bulk_sync_.has_ended() || !peer_reconciler_->is_ready() || !failure().empty()) return;
    has_gap_ = false;
    bulk_sync_.ask_again();
    if (peer_channel_.has_connections()) send_all([] {});
}

std::string ConnSync::interface() const {
    const auto& daemons = daemon_reconciler_.running();
    return daemons.size() == 2 ? daemons.begin()->second.interface : "";
}

void ConnSync::reconcile_peers() {
    const auto others = [this] {
        return desired_.is_running() ? peer_channel_.others()
                                     : ipvs::RemoteDirectors{.channel = ipvs::RemoteDirectors::Channel::broken};
    };
    const auto find_address = [this](const std::string& name) {
        return preflight::own_address(*desired_.config, name);
    };
    const auto on_peer_failure = [this](const std::string& failure) {
        if (desired_.is_running()) on_failure(peer_failure_, failure);
    };
    const auto on_transport = [this](const std::string& transport) {
        callbacks_.emit(events::daemon_event(ev::ipvs_setting, Level::info, "connections are sent " + transport));
    };

    if (!peer_reconciler_)
        peer_reconciler_.emplace(loop_, kernel_,
                                 ipvs::SyncPeerReconciler::Callbacks{.others = others,
                                                                     .find_address = find_address,
                                                                     .on_failure = on_peer_failure,
                                                                     .on_transport = on_transport,
                                                                     .on_change = callbacks_.on_change});
    peer_reconciler_->reconcile(interface());
    peer_channel_.set_unicast_address(peer_reconciler_->address(), peer_reconciler_->is_ready());
}

void ConnSync::on_phase() {
    if (desired_.phase == Phase::catching_up && bulk_sync_.begin(monotonic_now())) await_bulk_sync();
    if (desired_.phase == Phase::taking_over) bulk_sync_.skip();
}

void ConnSync::await_bulk_sync() {
    if (!desired_.is_running()) return;
    reconcile();

    if (bulk_sync_.has_ended())
        on_bulk_sync_ended();
    else
        bulk_sync_timer_.start(std::chrono::milliseconds(50), [this] { await_bulk_sync(); });
}

// The pause lets this director's report be updated first.
void ConnSync::reconcile_soon() {
    if (!soon_timer_.is_pending()) soon_timer_.start(std::chrono::milliseconds(25), [this] { reconcile(); });
}

// The table without the servers of unsynchronised services. These services stay in it, because their connections would
// otherwise count for a firewall-mark service with the same server.
ipvs::Table ConnSync::shared_table() const {
    auto table = *desired_.table;
    for (const auto& key : desired_.unsynchronised)
        if (const auto found = table.find(key); found != table.end()) found->second.dests.clear();
    return table;
}

void ConnSync::send_all(std::function<void()> done) {
    const auto& daemons = daemon_reconciler_.running();
    if (daemons.size() != 2 || (peer_reconciler_ && peer_reconciler_->reaches_all())) {
        done();
        return;
    }

    const auto& to = daemons.begin()->second;
    blocking_worker_.run([table = shared_table(), to]() mutable { return ipvs::sync_all(std::move(table), to); },
                         [this, done = std::move(done)](const Result<std::uint32_t>& count) {
                             if (!count) callbacks_.emit(sync_event("cannot " + to_string(count.error())));
                             done();
                         });
}

void ConnSync::fetch_all() {
    static constexpr Duration kBetweenFetches = std::chrono::seconds(5);  // a list can bring a new server each second
    if (fetch_timer_.is_pending()) return;

    fetch_timer_.start(next_fetch_ - monotonic_now(), [this] {
        next_fetch_ = monotonic_now() + kBetweenFetches;
        has_gap_ |= !peer_channel_.has_connections();
        reconcile_soon();
    });
}

void ConnSync::send_and_verify(Verified done) {
    if (verification_) {
        done("another switchover is in progress");
        return;
    }
    if (desired_.kernel.value.sync_daemons.empty()) {
        done({});
        return;
    }

    verification_ = Verification{std::move(done)};
    sample();
}

// A connection may end, or its record may be on its way. So each further round asks for the samples that were missing
// and still exist here.
void ConnSync::sample() {
    send_all([this] {
        const bool is_unicast = peer_reconciler_ && peer_reconciler_->reaches_all();
        auto shared = shared_table();
        for (auto& [key, service] : shared)  // lvsd cannot send late-bound connections, but our module does
            if (is_unicast) service.settings.flags &= ~ipvs::kLate;

        const ipvs::Sampling sampling{.max = heartbeat::kMaxSamples,
                                      .with_udp = !is_unicast || !failure().empty(),
                                      .among = verification_->last.missing};
        blocking_worker_.run([table = std::move(shared),
                              sampling]() mutable { return ipvs::sample_connections(std::move(table), sampling); },
                             [this](const Result<std::vector<std::uint32_t>>& samples) { on_samples(samples); });
    });
}

void ConnSync::on_samples(const Result<std::vector<std::uint32_t>>& samples) {
    constexpr unsigned kRounds = 4;
    constexpr auto kAnswerTimeout = std::chrono::seconds(15);  // the other director reads its whole table

    if (!samples) {
        const bool lacks_ipvs = samples.error().code == std::errc::no_such_file_or_directory;
        end_verification(lacks_ipvs ? "" : "cannot " + to_string(samples.error()));
        return;
    }
    if (samples->empty()) {
        end_verification({});
        return;
    }
    if (verification_->rounds == kRounds) {
        end_verification(fmt::format(
            "connections do not arrive at {}, so they would break; run lvsctl doctor on both directors, or break them "
            "with lvsctl failover",
            verification_->last.director));
        return;
    }

    ++verification_->rounds;
    verification_->deadline = monotonic_now() + kAnswerTimeout;
    spot_check_.asks = static_cast<std::uint64_t>(wall_clock_ns());
    spot_check_.samples = *samples;
    peer_channel_.set_spot_check(spot_check_);
    await_answers();
}

void ConnSync::await_answers() {
    using enum heartbeat::SpotCheckResult::Kind;
    verification_->last = heartbeat::result_of(spot_check_, peer_channel_.members());
    const auto& result = verification_->last;

    if (result.kind == complete) {
        end_verification({});
        return;
    }
    if (result.kind == unsynchronised) {
        end_verification(fmt::format("connections are not synchronised with {}, so they would break",
                                     result.director.empty() ? "a director that is ready" : result.director));
        return;
    }

    if (result.kind != waiting)
        verification_timer_.start(std::chrono::milliseconds(500), [this] { sample(); });
    else if (monotonic_now() > verification_->deadline)
        end_verification(fmt::format("{} does not say whether it has the connections", result.director));
    else
        verification_timer_.start(std::chrono::milliseconds(20), [this] { await_answers(); });
}

void ConnSync::end_verification(const std::string& error) {
    spot_check_.asks = 0;
    spot_check_.samples.clear();
    peer_channel_.set_spot_check(spot_check_);
    std::exchange(verification_, std::nullopt)->done(error);
}

void ConnSync::answer_spot_check() {
    const auto members = peer_channel_.members();
    const auto* question = is_answering_ ? nullptr : heartbeat::next_question(spot_check_, members);
    if (question == nullptr) return;

    is_answering_ = true;
    blocking_worker_.run([samples = question->samples] { return ipvs::missing_connections(samples); },
                         [this, number = question->asks](const Result<std::uint16_t>& missing) {
                             is_answering_ = false;
                             spot_check_.answers = number;
                             spot_check_.missing = missing.value_or(UINT16_MAX);
                             peer_channel_.set_spot_check(spot_check_);
                             reconcile();
                         });
}

void ConnSync::reconcile() {
    using Job = heartbeat::BulkSync::Job;
    if (!desired_.is_running()) return;

    const auto& daemons = daemon_reconciler_.running();
    reconcile_peers();
    resend_after_gap();
    answer_spot_check();

    const auto job = peer_channel_.update_bulk_sync(bulk_sync_, peer_reconciler_->is_ready());
    if (job == Job::none) return;
    if (job == Job::send && peer_reconciler_->reaches_all()) {
        bulk_sync_.on_done(heartbeat::BulkSync::kFailed);
        reconcile();
        return;
    }
    if (peer_reconciler_->reaches_all()) {
        peer_reconciler_->when_synced(
            [this](const ipvs::PeerState& max) { bulk_sync_.on_synced(max.there, max.here); });
        return;
    }

    const auto to = job == Job::send ? std::optional(daemons.begin()->second) : std::nullopt;
    blocking_worker_.run([table = shared_table(), to]() mutable { return ipvs::sync_all(std::move(table), to); },
                         [this, job](const Result<std::uint32_t>& count) {
                             if (!count) callbacks_.emit(sync_event("cannot " + to_string(count.error())));
                             // After a failure, the joiner must not assume that it has all connections.
                             bulk_sync_.on_done(count.value_or(job == Job::send ? heartbeat::BulkSync::kFailed : 0));
                             reconcile();
                         });
}

void ConnSync::on_bulk_sync_ended() {
    if (peer_reconciler_ && peer_reconciler_->when_synced({})) bulk_sync_.on_done(0);
    callbacks_.on_change();

    const auto& outcome = bulk_sync_.outcome();
    if (!outcome) return;
    const auto& [master, there, here] = *outcome;
    const auto what = there ? fmt::format("this director has {} of the {} connections of {}", here, *there, master)
                            : fmt::format("{} has not sent its connections", master);
    callbacks_.emit(outcome->is_whole()
                        ? events::daemon_event(ev::caught_up, Level::notice, what)
                        : events::daemon_event(ev::caught_up, Level::warning,
                                               what + "; the missing ones break if this director takes over"));
}

}  // namespace lvs::director
