// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/warden/io/warden_client.hpp"

#include <fmt/core.h>

#include "lvsd/base/io/reserved_name.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/failover/warden/io/process.hpp"

namespace lvs::director {

Warden::Warden(asio::io_context& loop, Callbacks callbacks)
    : loop_(loop), callbacks_(std::move(callbacks)), timer_(loop) {}

void Warden::reconcile(const std::optional<warden::WardenConfig>& config) {
    if (config_ == config) return;
    config_ = config;

    timer_.cancel();
    table_lock_.reset();
    failure_.clear();
    table_lock_failure_.clear();
    if (process_ && process_->is_ready()) replaced_ = std::move(process_);
    process_.reset();
    if (!config_) {
        replaced_.reset();
        return;
    }

    start();
    lock_table();  // after start(), because the previous warden stops guarding the routes when it sees the lock
    renew();
}

void Warden::start() {
    const auto on_message = [this](std::span<const std::uint8_t> message) {
        if (message.front() == warden::kLapsed) callbacks_.on_lapse();
        return Result<void>{};
    };
    const auto on_lost = [this](const std::string& reason) {
        failure_ = reason;
        callbacks_.emit(events::daemon_event(ev::worker_lost, Level::warning, reason + ", starting another one"));
    };
    const auto on_ready = [this] {
        failure_.clear();
        send_handoff(*process_);
        replaced_.reset();
        callbacks_.on_ready();
    };

    process_ = std::make_unique<Supervisor>(
        loop_,
        Supervisor::Program{
            .path = "/proc/self/exe",  // this version, also after an upgrade
            .arguments = {"--warden", std::to_string(milliseconds_of(config_->lease)), std::to_string(config_->table)},
            .name = "warden",
            .silence = warden::longest_silence(*config_)},
        Supervisor::Callbacks{
            .on_hello = on_message, .on_ready = on_ready, .on_message = on_message, .on_lost = on_lost});
    process_->start();
}

void Warden::set_handoff(warden::Descriptors handoff) {
    handoff_ = std::move(handoff);
    const auto& on_duty = replaced_ ? replaced_ : process_;
    if (on_duty) send_handoff(*on_duty);
}

// lvsd serves without waiting for its first warden, so it can crash before that is ready.
void Warden::send_handoff(Supervisor& process) {
    warden::send_handoff(
        handoff_, [&process](std::uint8_t kind, std::vector<Fd> fds) { process.send_early({kind}, std::move(fds)); });
}

void Warden::lock_table() {
    if (config_->table == 0) return;
    auto lock = reserve_name(warden::table_lock_name(*config_));
    if (lock) {
        table_lock_ = *std::move(lock);
        return;
    }

    const Error error{lock.error().code, fmt::format("take over routing table {} from the last lvsd", config_->table)};
    table_lock_failure_ = to_string(error) + "; does another lvsd run?";
    callbacks_.emit(events::daemon_event(ev::announce_failed, Level::error, table_lock_failure_));
}

void Warden::renew() {
    process_->send({warden::kAlive});
    timer_.start(warden::longest_silence(*config_) / 5, [this] { renew(); });
}

void Warden::detach() {
    table_lock_.reset();
    if (process_) process_->detach();
    dismiss();
}

}  // namespace lvs::director
