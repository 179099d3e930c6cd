// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/view_publisher.hpp"

#include <ranges>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"
#include "lvsd/director/io/wall_time.hpp"

namespace lvs::director {
namespace {

// Any local user can read the status. These bound the work that this causes on the other directors.
constexpr Duration kBetweenReports = std::chrono::milliseconds(100);
constexpr std::size_t kMaxWanted = 4;

}  // namespace

void ViewPublisher::on_snapshot(StatusPublisher::Snapshot own) {
    own_ = std::move(own);
    view_.record(*own_);
    show();

    if (own_->cluster.replicates && !timer_.is_pending())
        timer_.start(next_report_ - monotonic_now(), [this] { send(); });
}

void ViewPublisher::on_reader(const status::Selection& wanted) {
    if (wanted_.size() < kMaxWanted && !std::ranges::contains(wanted_, wanted)) wanted_.push_back(wanted);
}

void ViewPublisher::on_report(ReportArrived arrived) {
    status::adapt(arrived.report, status::WallTime(Duration(wall_clock_ns_of(arrived.made))));
    const auto wanted = arrived.report.wanted | std::views::take(kMaxWanted) | std::ranges::to<std::vector>();
    view_.receive(arrived.member, std::move(arrived.report));

    if (!wanted.empty() && monotonic_now() >= rests_until_)
        refresh(wanted);
    else if (own_)
        show();
}

void ViewPublisher::refresh(const std::vector<status::Selection>& wanted) {
    const auto before = thread_cpu_time();
    for (const auto& selection : wanted)
        callbacks_.refresh(selection);
    rests_until_ = monotonic_now() + PublishTimes::kRest * (thread_cpu_time() - before);
}

void ViewPublisher::show() {
    shown_ = std::make_shared<const status::Snapshot>(view_.merge(*own_));
    callbacks_.show(shown_);
}

void ViewPublisher::send() {
    next_report_ = monotonic_now() + kBetweenReports;
    auto report = view_.report(*own_, std::exchange(wanted_, {}));
    report.taken = wall_now();  // the members compare it with their clocks
    callbacks_.send(std::move(report));
}

}  // namespace lvs::director
