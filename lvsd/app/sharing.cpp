// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/app/sharing.hpp"

#include <fmt/core.h>

#include "ipvs/sync_records.hpp"
#include "lvsd/app/event_of.hpp"
#include "lvsd/app/surroundings.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {

Sharing::Sharing(asio::io_context& loop, ipvs::Kernel& kernel, const engine::Engine& engine, Directors& directors,
                 const Life& life, Callbacks callbacks)
    : loop_(loop),
      kernel_(kernel),
      engine_(engine),
      directors_(directors),
      life_(life),
      callbacks_(std::move(callbacks)),
      sync_keeper_(kernel, [this](const std::string& trouble) { on_trouble(trouble); }),
      catch_up_(static_cast<std::uint64_t>(wall_clock_ns())) {
    sync_keeper_.on_change([this] {
        callbacks_.on_daemons();
        callbacks_.on_change();
    });
}

void Sharing::on_trouble(const std::string& trouble) {
    trouble_ = trouble;
    callbacks_.tell(sync_event(trouble));
    callbacks_.on_change();
}

void Sharing::keep_daemons() {
    sync_keeper_.keep(ipvs::desired_sync(engine_.config(), engine_.binds_late()));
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
    const auto find_address = [this](const std::string& name) { return own_address(engine_.config(), name); };
    const auto on_peer_trouble = [this](const std::string& trouble) {
        if (life_.is_running()) on_trouble(trouble);
    };
    const auto on_way = [this](const std::string& way) {
        callbacks_.tell(daemon_event(ev::ipvs_setting, Level::info, "connections are sent " + way));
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

void Sharing::look() {
    using Job = peers::CatchUp::Job;
    if (!life_.is_running()) return;
    const auto& daemons = sync_keeper_.running();
    keep_peers();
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
    callbacks_.tell(outcome->is_whole() ? daemon_event(ev::caught_up, Level::notice, what)
                                        : daemon_event(ev::caught_up, Level::warning,
                                                       what + "; the missing ones break if this director takes over"));
}

}  // namespace lvs::app
