// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/conn_sync.hpp"

#include <fmt/core.h>

#include "ipvs/io/direct.hpp"
#include "ipvs/sync_records.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/preflight/io/host_facts.hpp"
#include "lvsd/preflight/preflight.hpp"

namespace lvs::director {

Sharing::Sharing(asio::io_context& loop, ipvs::Kernel& kernel, const engine::Engine& engine, Directors& directors,
                 const Life& life, Callbacks callbacks)
    : loop_(loop),
      kernel_(kernel),
      engine_(engine),
      directors_(directors),
      life_(life),
      callbacks_(std::move(callbacks)),
      sync_keeper_(kernel, [this](const std::string& trouble) { on_trouble(daemon_trouble_, trouble); }),
      catch_up_(static_cast<std::uint64_t>(wall_clock_ns())) {
    sync_keeper_.on_change([this, had_both = false]() mutable {
        has_gap_ |= std::exchange(had_both, !interface().empty());
        if (life_.is_running()) keep_peers();  // until then, new daemons accept multicast
        callbacks_.on_daemons();
        callbacks_.on_change();
    });
}

const std::string& Sharing::trouble() const {
    return !link_trouble_.empty() ? link_trouble_ : !daemon_trouble_.empty() ? daemon_trouble_ : peer_trouble_;
}

void Sharing::on_trouble(std::string& of, const std::string& trouble) {
    const auto before = this->trouble();
    of = trouble;
    has_gap_ |= !trouble.empty();
    if (this->trouble() == before) return;
    callbacks_.tell(sync_event(this->trouble()));
    callbacks_.on_change();
}

std::string Sharing::exposure() const {
    if (!faces_clients_ || !peer_keeper_ || peer_keeper_->weakness().empty()) return {};
    return fmt::format("{}: {}", wanted_on_, peer_keeper_->weakness());
}

void Sharing::keep_daemons() {
    auto desired = ipvs::desired_sync(engine_.config(), engine_.binds_late());
    const auto name = desired.empty() ? "" : desired.begin()->second.interface;
    if (std::exchange(wanted_on_, name) != name) watch_link();
    const auto is_known = name.empty() ? false : faces_clients(engine_.config(), name);
    const bool faces = is_known ? *is_known : preflight::is_uplink(name);
    if (std::exchange(faces_clients_, faces) != faces) callbacks_.on_change();
    update_link();
    sync_keeper_.keep(std::move(desired));
}

void Sharing::watch_link() {
    link_timer_.expires_after(std::chrono::seconds(1));
    if (wanted_on_.empty()) return;
    link_timer_.async_wait([this](error_code error) {
        if (error || life_.is_ending()) return;
        watch_link();
        if (preflight::read_link_state(wanted_on_) != link_) keep_daemons();
    });
}

void Sharing::update_link() {
    const auto before =
        std::exchange(link_, wanted_on_.empty() ? preflight::LinkState{} : preflight::read_link_state(wanted_on_));
    if (link_.index != before.index) source_ = 0;
    // The kernel's own master daemon sends from the address that the interface had at its start.
    if (link_.address != 0 && std::exchange(source_, link_.address) != link_.address && interface() == wanted_on_ &&
        !ipvs::is_our_module())
        sync_keeper_.mark_stale();
    const auto* fault = link_.index == 0 ? "does not exist" : "is down or has no carrier";
    on_trouble(link_trouble_,
               wanted_on_.empty() || link_.has_carrier
                   ? ""
                   : fmt::format("connections are not sent to the other director: {} {}", wanted_on_, fault));
}

// The other director may have missed connections of this one, and this one those of the other.
void Sharing::resend_after_gap() {
    if (!has_gap_ || !catch_up_.has_ended() || !peer_keeper_->is_ready() || !trouble().empty()) return;
    has_gap_ = false;
    catch_up_.ask_again();
    if (directors_.has_connections()) send_all([] {});
}

bool Sharing::is_wanted() const {
    return !ipvs::desired_sync(engine_.config(), engine_.binds_late()).empty();
}

std::string Sharing::interface() const {
    const auto& daemons = sync_keeper_.running();
    return daemons.size() == 2 ? daemons.begin()->second.interface : "";
}

void Sharing::keep_peers() {
    const auto others = [this] {
        return life_.is_running() ? directors_.others() : ipvs::Others{.channel = ipvs::Others::Channel::broken};
    };
    const auto find_address = [this](const std::string& name) {
        return preflight::own_address(engine_.config(), name);
    };
    const auto on_peer_trouble = [this](const std::string& trouble) {
        if (life_.is_running()) on_trouble(peer_trouble_, trouble);
    };
    const auto on_way = [this](const std::string& way) {
        callbacks_.tell(events::daemon_event(ev::ipvs_setting, Level::info, "connections are sent " + way));
    };
    if (!peer_keeper_)
        peer_keeper_.emplace(loop_, kernel_,
                             ipvs::PeerKeeper::Callbacks{.others = others,
                                                         .find_address = find_address,
                                                         .on_trouble = on_peer_trouble,
                                                         .on_way = on_way,
                                                         .on_change = callbacks_.on_change});
    peer_keeper_->keep(interface());
    directors_.hear_at(peer_keeper_->address(), peer_keeper_->is_ready());
}

bool Sharing::begin_catch_up() {
    return catch_up_.begin(monotonic_now());
}

bool Sharing::is_catching_up(std::function<void()> ask_again) {
    constexpr auto kLookAgain = std::chrono::milliseconds(50);
    look();
    if (catch_up_.has_ended()) return false;
    catch_up_timer_.expires_after(kLookAgain);
    catch_up_timer_.async_wait([ask_again = std::move(ask_again)](error_code error) {
        if (!error) ask_again();
    });
    return true;
}

// The services that the other director has, too.
ipvs::Table Sharing::shared_table() const {
    auto table = engine_.desired();
    std::erase_if(table, [this](const auto& entry) { return engine_.via(entry.first) != nullptr; });
    for (const auto* service : engine_.service_list())  // a backup does not have these
        for (const auto& key : service->keys)
            if (service->config->active == model::Active::master) table.erase(key);
    return table;
}

void Sharing::send_all(std::function<void()> done) {
    const auto& daemons = sync_keeper_.running();
    if (daemons.size() != 2 || (peer_keeper_ && peer_keeper_->reaches_all())) return done();
    const auto& to = daemons.begin()->second;
    aside_.run([table = shared_table(), to]() mutable { return ipvs::sync_all(std::move(table), to); },
               [this, done = std::move(done)](const Result<std::uint32_t>& count) {
                   if (!count) callbacks_.tell(sync_event("cannot " + to_string(count.error())));
                   done();
               });
}

void Sharing::send_and_verify(Verified done) {
    if (verification_) return done("another switchover is in progress");
    if (!is_wanted()) return done({});
    verification_ = Verification{std::move(done)};
    sample();
}

// A connection may end, or its record may be on its way. So each further round asks for the samples that were missing
// and still exist here.
void Sharing::sample() {
    send_all([this] {
        const bool is_unicast = peer_keeper_ && peer_keeper_->reaches_all();
        auto shared = shared_table();
        for (auto& [key, service] : shared)  // lvsd cannot send late-bound connections, but our module does
            if (is_unicast) service.settings.flags &= ~ipvs::kLate;
        const ipvs::Sampling sampling{.most = peers::kMaxSamples,
                                      .with_udp = !is_unicast || !trouble().empty(),
                                      .among = verification_->last.missing};
        aside_.run([table = std::move(shared),
                    sampling]() mutable { return ipvs::sample_connections(std::move(table), sampling); },
                   [this](const Result<std::vector<std::uint32_t>>& samples) { on_samples(samples); });
    });
}

void Sharing::on_samples(const Result<std::vector<std::uint32_t>>& samples) {
    constexpr unsigned kRounds = 4;
    constexpr auto kAnswerTimeout = std::chrono::seconds(15);  // the other director reads its whole table

    if (!samples && samples.error().code == std::errc::no_such_file_or_directory)
        return end_verification({});  // no IPVS
    if (!samples) return end_verification("cannot " + to_string(samples.error()));
    if (samples->empty()) return end_verification({});
    if (verification_->rounds++ == kRounds)
        return end_verification(fmt::format(
            "connections do not arrive at {}, so they would break; run lvsctl doctor on both directors, or break them "
            "with lvsctl failover",
            verification_->last.director));
    verification_->deadline = monotonic_now() + kAnswerTimeout;
    spot_check_.asks = static_cast<std::uint64_t>(wall_clock_ns());
    spot_check_.samples = *samples;
    directors_.set_spot_check(spot_check_);
    await_answers();
}

void Sharing::await_answers() {
    using enum peers::SpotCheckResult::Kind;
    const auto& result = verification_->last = peers::result_of(spot_check_, directors_.members());
    if (result.kind == complete) return end_verification({});
    if (result.kind == unsynchronised)
        return end_verification(fmt::format("connections are not synchronised with {}, so they would break",
                                            result.director.empty() ? "a director that is ready" : result.director));
    const bool waits = result.kind == waiting;
    if (waits && monotonic_now() > verification_->deadline)
        return end_verification(fmt::format("{} does not say whether it has the connections", result.director));
    verification_timer_.expires_after(std::chrono::milliseconds(waits ? 20 : 500));
    verification_timer_.async_wait([this, waits](error_code error) {
        if (!error) waits ? await_answers() : sample();
    });
}

void Sharing::end_verification(const std::string& obstacle) {
    spot_check_.asks = 0;
    spot_check_.samples.clear();
    directors_.set_spot_check(spot_check_);
    std::exchange(verification_, std::nullopt)->done(obstacle);
}

void Sharing::answer_spot_check() {
    const auto members = directors_.members();
    const auto* question = is_answering_ ? nullptr : peers::next_question(spot_check_, members);
    if (question == nullptr) return;
    is_answering_ = true;
    aside_.run([samples = question->samples] { return ipvs::missing_connections(samples); },
               [this, number = question->asks](const Result<std::uint16_t>& missing) {
                   is_answering_ = false;
                   spot_check_.answers = number;
                   spot_check_.missing = missing.value_or(UINT16_MAX);
                   directors_.set_spot_check(spot_check_);
                   look();
               });
}

void Sharing::look() {
    using Job = peers::CatchUp::Job;
    if (!life_.is_running()) return;
    const auto& daemons = sync_keeper_.running();
    keep_peers();
    resend_after_gap();
    answer_spot_check();
    const auto job = directors_.look(catch_up_, peer_keeper_->is_ready());
    if (job == Job::none) return;
    if (job == Job::tell && peer_keeper_->reaches_all()) {
        catch_up_.on_done(peers::CatchUp::kFailed);
        return look();
    }
    if (peer_keeper_->reaches_all()) {
        peer_keeper_->when_whole([this](const ipvs::PeerState& most) { catch_up_.on_whole(most.there, most.here); });
        return;
    }
    const auto to = job == Job::tell ? std::optional(daemons.begin()->second) : std::nullopt;
    aside_.run([table = shared_table(), to]() mutable { return ipvs::sync_all(std::move(table), to); },
               [this, job](const Result<std::uint32_t>& count) {
                   if (!count) callbacks_.tell(sync_event("cannot " + to_string(count.error())));
                   // After a failure, the joiner must not assume that it has all connections.
                   catch_up_.on_done(count.value_or(job == Job::tell ? peers::CatchUp::kFailed : 0));
                   look();
               });
}

void Sharing::end_catch_up() {
    if (peer_keeper_ && peer_keeper_->when_whole({})) catch_up_.on_done(0);
    catch_up_.end();
    const auto& outcome = catch_up_.outcome();
    if (!outcome) return;
    const auto& [master, there, here] = *outcome;
    const auto what = there ? fmt::format("this director has {} of the {} connections of {}", here, *there, master)
                            : fmt::format("{} has not sent its connections", master);
    callbacks_.tell(outcome->is_whole()
                        ? events::daemon_event(ev::caught_up, Level::notice, what)
                        : events::daemon_event(ev::caught_up, Level::warning,
                                               what + "; the missing ones break if this director takes over"));
}

}  // namespace lvs::director
