// SPDX-License-Identifier: GPL-2.0-or-later
//
// STARTTLS (RFC 3207, 2595, 4217): one probe asks for TLS in plain text, and a second one runs inside it. The first is
// dropped with all bytes that it has not read, so nobody can slip a reply in before the handshake.
#include <memory>
#include <utility>

#include "checkers/tls/tls.hpp"

namespace lvs::checkers {
namespace {

class StartTlsProbe final : public Probe {
public:
    StartTlsProbe(const StartTls& plans, const Endpoint& target, std::uint64_t seed)
        : current_(plans.before->start(target, seed)), next_(plans.inside->start(target, seed)) {}

    Step on_connected() override { return current_->on_connected(); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        auto step = current_->on_data(bytes);
        if (next_) extra_time_ = current_->extra_time();
        const bool server_agrees = next_ && step.verdict && step.verdict->outcome == Outcome::ok;
        if (!server_agrees) return step;

        current_ = std::move(next_);
        return current_->on_connected();
    }

    Verdict on_eof(const Progress& progress) override { return current_->on_eof(progress); }
    Verdict on_error(int error_number, const Progress& progress) override {
        return current_->on_error(error_number, progress);
    }
    [[nodiscard]] Duration extra_time() const override { return extra_time_; }
    Verdict on_deadline(const Progress& progress) override { return current_->on_deadline(progress); }
    Goodbye goodbye() override { return current_->goodbye(); }

private:
    std::unique_ptr<Probe> current_;
    std::unique_ptr<Probe> next_;  // null once TLS has begun
    Duration extra_time_{};        // the first probe has asked for it
};

struct StartTlsPlan final : Plan {
    StartTls plans;  // `inside` has the layer of TLS

    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override {
        return std::make_unique<StartTlsProbe>(plans, target, seed);
    }
};

}  // namespace

const KeySpec kStartTlsKey{.key = "starttls",
                           .type = ValueType::boolean,
                           .fallback = "false",
                           .doc = "Whether to switch to TLS after the greeting. The server must offer it.",
                           .example = "true",
                           .is_left_unset = true};

Result<PlanPtr> with_starttls(StartTls halves, const Params& params, const TlsUse& use) {
    if (uses_tls(params)) return fail(std::errc::invalid_argument, "starttls does not go with tls = true; remove one");

    auto encrypted = with_tls(std::move(halves.inside), params, use);
    if (!encrypted) return encrypted;

    auto plan = std::make_shared<StartTlsPlan>();
    plan->plans = {std::move(halves.before), *std::move(encrypted)};
    return plan;
}

}  // namespace lvs::checkers
