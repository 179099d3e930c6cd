// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/trial.hpp"

#include <utility>

#include "lvsd/base/io/clock.hpp"

namespace lvs::witness {
namespace {

// A host name may just be looked up, or etcd may just elect a leader. And lvsd-witness needs 2 s to ask every member
// for its cluster.
constexpr Duration kPatience = std::chrono::milliseconds(2500);
constexpr Duration kRetryPause = std::chrono::milliseconds(200);

}  // namespace

Trial::Trial(asio::io_context& loop, std::string program, std::function<void(std::string)> on_end)
    : client_(loop, std::move(program), std::bind_front(&Trial::on_answer, this)),
      on_end_(std::move(on_end)),
      retry_(loop) {}

void Trial::begin(const std::optional<model::Witness>& settings) {
    retry_.cancel();
    client_.stop(false);
    if (!settings) return;

    has_several_members_ = settings->etcd.size() > 1;
    last_attempt_ = monotonic_now() + kPatience;
    client_.configure(settings);
    ask();
}

void Trial::ask() {
    client_.send({.serial = ++serial_});
}

void Trial::on_answer(const Answer& answer) {
    const bool is_final = answer.view && !has_several_members_;
    if (!is_final && monotonic_now() < last_attempt_) {
        retry_.start(kRetryPause, [this] { ask(); });
        return;
    }

    client_.stop(false);
    on_end_(answer.view ? answer.view->obstacle : answer.view.error());
}

}  // namespace lvs::witness
