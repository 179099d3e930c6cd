// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/client.hpp"

#include <csignal>
#include <utility>

namespace lvs::witness {
namespace {

constexpr Duration kLeaveTimeout = std::chrono::milliseconds(500);
constexpr Duration kMaxSilence = std::chrono::seconds(3);

}  // namespace

Client::Client(asio::io_context& loop, std::string program, std::function<void(Answer)> on_answer)
    : loop_(loop), program_(std::move(program)), on_answer_(std::move(on_answer)) {}

void Client::configure(const std::optional<model::Witness>& settings) {
    if (settings == settings_) return;
    settings_ = settings;

    if (in_process_ || !settings_) fail_after({}, "the settings of the witness have changed");
    kill_process();
    if (settings_) start_process();
}

void Client::set_hosts(const HostAddresses& hosts) {
    if (hosts == hosts_) return;
    hosts_ = hosts;
    if (process_) send_hosts();
}

void Client::start_process() {
    process_.emplace(
        loop_, Supervisor::Program{program_, {"--user", "lvsd-witness"}, "witness process", kMaxSilence, kLeaveTimeout},
        Worker<wire::Protocol>::Callbacks{.on_ready = std::bind_front(&Client::on_ready, this),
                                          .on_report = std::bind_front(&Client::on_report, this),
                                          .on_lost = std::bind_front(&Client::on_lost, this)});
    process_->start();
}

void Client::kill_process() {
    if (const auto pid = process_ ? process_->pid() : std::nullopt) ::kill(*pid, SIGKILL);  // it needs no time to end
    process_.reset();
    in_process_.reset();
}

void Client::stop(bool leaves) {
    if (leaves && process_ && own_) {
        process_->send(wire::Leave{*own_});
        process_->stop();
    }

    kill_process();
    settings_.reset();
    pending_.reset();
    answer_timer_.cancel();
}

void Client::on_ready() {
    loss_.clear();
    process_->send(*settings_);
    send_hosts();
    send_pending();
}

void Client::on_lost(const std::string& reason) {
    loss_ = reason;
    if (in_process_) fail_after({}, reason);
    in_process_.reset();
}

void Client::send_hosts() {
    for (const auto& [name, addresses] : hosts_)
        process_->send(wire::Host{name, addresses});
}

void Client::send(Request request) {
    own_ = request.own;
    pending_ = std::move(request);
    fail_after(kTimeout, loss_.empty() ? "lvsd-witness gave no answer in time" : loss_);
    send_pending();
}

// Requests never pile up in front of a process that has stalled.
void Client::send_pending() {
    if (!pending_ || in_process_ || !process_ || !process_->is_ready()) return;
    in_process_ = pending_->serial;
    process_->send(*pending_);
}

Result<void> Client::on_report(const wire::Report& report) {
    Answer answer;
    if (const auto* done = std::get_if<wire::Done>(&report)) answer = {done->serial, done->view};
    if (const auto* failed = std::get_if<wire::Failed>(&report))
        answer = {failed->serial, std::unexpected(failed->reason)};
    if (answer.serial != in_process_) return fail(std::errc::bad_message, "an answer without a request");

    in_process_.reset();
    if (pending_ && pending_->serial == answer.serial) answer_after({}, std::move(answer));
    send_pending();
    return {};
}

void Client::fail_after(Duration pause, std::string reason) {
    if (pending_) answer_after(pause, {pending_->serial, std::unexpected(std::move(reason))});
}

// Replaces the answer that was planned before. Only the timer calls the owner, so the owner may stop the process there.
void Client::answer_after(Duration pause, Answer answer) {
    if (pause == Duration::zero()) pending_.reset();
    answer_timer_.start(pause, [this, planned = std::move(answer)] {
        pending_.reset();
        on_answer_(planned);
    });
}

}  // namespace lvs::witness
