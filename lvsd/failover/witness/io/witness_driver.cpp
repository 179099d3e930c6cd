// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/witness_driver.hpp"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <utility>

#include "lvsd/base/io/clock.hpp"

namespace lvs::director {
namespace {

using Purpose = witness::Tried::Purpose;

// lvsd-witness inherits it. That process parses what etcd sends, so it gets no real-time priority.
constexpr int kNiceness = -20;

constexpr Duration kLateLoop = 2 * witness::kRenewal;

auto report_to(const LoopCallbacks& callbacks, Purpose purpose) {
    return [handle = callbacks.handle, purpose](std::string failure) {
        handle(witness::Tried{purpose, std::move(failure)});
    };
}

}  // namespace

WitnessDriver::WitnessDriver(asio::io_context& loop, const std::string& program, const LoopCallbacks& callbacks,
                             Routers routers)
    : loop_(loop),
      callbacks_(callbacks),
      routers_(std::move(routers)),
      plan_trial_(loop, program, report_to(callbacks, Purpose::plan)),
      routine_trial_(loop, program, report_to(callbacks, Purpose::routine)),
      client_(own_loop_, program, [this](const witness::Answer& answer) {
          step([&](Time now, witness::Effects&) { arbiter_->on_answer(now, answer); });
      }) {}

// ---- the thread -------------------------------------------------------------------------------------------

void WitnessDriver::start_thread() {
    thread_ = std::thread([this] {
        ::pthread_setname_np(::pthread_self(), "witness");
        ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNiceness);  // it works without that right, too

        const auto work = asio::make_work_guard(own_loop_);
        own_loop_.run();
    });
}

void WitnessDriver::end_thread(bool leaves) {
    if (!thread_.joinable()) return;

    asio::post(own_loop_, [this, leaves] {
        client_.stop(leaves);
        own_loop_.stop();
    });
    thread_.join();
}

// The routers' wishes usually come through the main loop. Without them we would keep a lease that no router uses.
void WitnessDriver::on_timer() {
    const bool is_loop_late = monotonic_now() > reported_.load() + kLateLoop;
    const auto request = is_loop_late ? routers_.grant_request() : std::nullopt;

    step([&](Time now, witness::Effects&) {
        if (request) arbiter_->on_grant_request(now, *request);
    });
}

void WitnessDriver::step(const std::function<void(Time, witness::Effects&)>& input) {
    const std::lock_guard lock(mutex_);
    if (!arbiter_) return;

    const auto now = monotonic_now();
    witness::Effects effects;
    input(now, effects);
    arbiter_->update(now, effects);
    copy_.reset();

    if (grants_ != arbiter_->grants()) {
        grants_ = arbiter_->grants();
        routers_.set_grants(grants_);
    }

    asio::post(own_loop_, [this, request = std::move(effects.request), due = arbiter_->deadline()] {
        if (request) client_.send(*request);
        timer_.start(due - monotonic_now(), [this] { on_timer(); });
    });
    asio::post(loop_, [this, progress = witness::Progress{std::move(effects.ballots)}] {
        reported_ = monotonic_now();
        callbacks_.handle(progress);
    });
}

// ---- the main loop ----------------------------------------------------------------------------------------

void WitnessDriver::reconcile(const Desired& desired) {
    if (applied_.is_due(desired.config_generation)) {
        const auto& settings = desired.written->cluster.witness;
        if (settings && !thread_.joinable()) start_thread();
        if (thread_.joinable()) asio::post(own_loop_, [this, settings] { client_.configure(settings); });
    }

    if (applied_.is_due(desired.witness_hosts)) {
        const auto& hosts = desired.witness_hosts.value;
        asio::post(own_loop_, [this, hosts] { client_.set_hosts(hosts); });
        plan_trial_.set_hosts(hosts);
        routine_trial_.set_hosts(hosts);
    }

    if (applied_.is_due(desired.arbiter)) configure(desired.arbiter.value);
    if (applied_.is_due(desired.witness_trial)) plan_trial_.begin(desired.witness_trial.value);
    if (applied_.is_due(desired.routine_trial)) routine_trial_.begin(desired.routine_trial.value);
}

void WitnessDriver::configure(const std::optional<witness::Settings>& settings) {
    std::unique_lock lock(mutex_);
    if (!settings) {
        arbiter_.reset();
        copy_.reset();
        grants_.reset();
        routers_.set_grants(std::nullopt);
        return;
    }

    if (!arbiter_) arbiter_.emplace(monotonic_now(), *settings);
    lock.unlock();
    step([&](Time now, witness::Effects&) { arbiter_->configure(now, *settings); });
}

void WitnessDriver::perform(WitnessEffect effect, const Desired&) {
    step([&](Time now, witness::Effects& out) {
        arbiter_->on_ballot(now, std::get<ReceivedBallot>(effect).ballot, out);
    });
}

void WitnessDriver::stop(const Desired& desired) {
    plan_trial_.begin(std::nullopt);
    routine_trial_.begin(std::nullopt);
    end_thread(desired.ending.is_final());
}

std::shared_ptr<const witness::Arbiter> WitnessDriver::arbiter() const {
    const std::lock_guard lock(mutex_);
    if (arbiter_ && !copy_) copy_ = std::make_shared<const witness::Arbiter>(*arbiter_);
    return copy_;
}

}  // namespace lvs::director
