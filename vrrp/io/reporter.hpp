// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the failures of an Instance, and the events about them. It never allocates.
#pragma once

#include "vrrp/io/host.hpp"

namespace lvs::vrrp::io {

class Reporter {
public:
    explicit Reporter(const InstanceCore& core) : core_(core) {}

    // Records a failure, and emits an event if its errno is new. An errno of 0 ends the failure.
    void report(Time now, const Failure& failure);

    // Returns the last report() of this problem. Its `error` is 0 if the failure has ended or has never occurred.
    [[nodiscard]] const Failure& last(Problem what) const { return failures_[static_cast<std::size_t>(what)]; }

    // Returns one entry for each Problem, indexed by its value. Only those with an `error` are present failures.
    [[nodiscard]] std::span<const Failure> failures() const { return failures_; }

    // Emits an event, and records no failure. `error` is an errno, or 0.
    void emit_problem(Time now, Problem what, int error, std::optional<IpAddress> address = std::nullopt);

    // Emits an event for a discarded advert, at most once a minute per reason. `advert`: null if it could not be read.
    void emit_discard(Time now, Discard discard, const IpAddress& source, const Advert* advert);

private:
    const InstanceCore& core_;
    std::array<Failure, kProblems> failures_{};
    std::array<std::optional<Time>, kDiscards> reported_{};
};

}  // namespace lvs::vrrp::io
