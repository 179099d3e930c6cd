// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/reporter.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr Duration kReportAgain = std::chrono::minutes(1);

}  // namespace

// The status has a failure while it lasts. The log has it once, not at every retry.
void Reporter::report(Time now, const Failure& failure) {
    const auto before = std::exchange(failures_[static_cast<std::size_t>(failure.problem)], failure);
    if (failure.error == before.error) return;

    if (failure.error == 0)
        core_.host.wake_owner();
    else
        emit_problem(now, failure.problem, failure.error, failure.address);
}

void Reporter::emit_problem(Time now, Problem what, int error, std::optional<IpAddress> address) {
    core_.host.emit({.kind = Event::Kind::problem,
                     .router = core_.id,
                     .time = now,
                     .family = core_.family,
                     .problem = what,
                     .error = error,
                     .address = address});
}

// Reports a discarded advert. The reports are rate-limited, because any host on the network can cause them.
void Reporter::emit_discard(Time now, Discard discard, const IpAddress& source, const Advert* advert) {
    auto& last = reported_[static_cast<std::size_t>(discard)];
    if (last && now - *last < kReportAgain) return;
    if (!core_.host.may_emit(now)) return;

    last = now;
    core_.host.emit(
        {.kind = Event::Kind::problem,
         .router = core_.id,
         .time = now,
         .family = core_.family,
         .problem = Problem::discarded,
         .discard = discard,
         .address = source,
         .received_version = advert == nullptr ? std::uint8_t{0} : static_cast<std::uint8_t>(advert->version),
         .received_interval = advert == nullptr ? Duration{} : advert->interval});
}

}  // namespace lvs::vrrp::io
