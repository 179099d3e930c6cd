// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/watch.hpp"

#include <cerrno>

#include "checkers/kind.hpp"

namespace lvs::checkers {
namespace {

// A server that refuses only the idle connection would otherwise be checked without a pause.
constexpr Duration kHurryPause = std::chrono::milliseconds(500);

struct IdleProbe final : Probe {
    Step on_connected() override { return Step::wait(); }
    Step on_data(std::span<const std::uint8_t> /*bytes*/) override {
        return ++reads < kMaxReads ? Step::wait() : Step::done(Verdict::skipped("not idle"));
    }
    Verdict on_eof(const Progress& /*progress*/) override { return Verdict::skipped("closed"); }
    Verdict on_error(int error_number, const Progress& /*progress*/) override {
        return error_number == ECONNREFUSED ? Verdict::bad("refused") : Verdict::skipped("failed");
    }

    static constexpr int kMaxReads = 16;  // enough for a greeting
    int reads = 0;
};

struct IdlePlan final : Plan {
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const override {
        return std::make_unique<IdleProbe>();
    }
};

}  // namespace

Result<void> validate_watch(const Params& params) {
    if (!value_or(params, kWatchKey.key, false)) return {};
    return refuse_keys(params, {"via", "interface", "fwmark"},
                       "cannot be used with `watch`; give `watch` to a second check of kind \"tcp\"");
}

PlanPtr idle_plan() {
    return std::make_shared<IdlePlan>();
}

// After a failed run, a new connection finds a server that has closed only its listening socket.
Watch::Action Watch::on_run(Time now, Outcome outcome, Health health) {
    if (outcome == Outcome::ok) is_refused_ = false;
    reconnects_ = 0;
    if (outcome == Outcome::unchecked || health != Health::up || is_refused_) return Action::none;
    if (outcome == Outcome::ok && opened_ && now - *opened_ < kRenewal) return Action::none;
    opened_ = now;
    return Action::connect;
}

Watch::Action Watch::on_end(Time now, bool was_refused) {
    opened_.reset();
    is_refused_ = was_refused;
    if (was_refused) {
        if (hurried_ && now - *hurried_ < kHurryPause) return Action::none;
        hurried_ = now;
        return Action::run_check;
    }

    if (reconnects_ == kReconnects) return Action::none;
    ++reconnects_;
    opened_ = now;
    return Action::connect;
}

}  // namespace lvs::checkers
