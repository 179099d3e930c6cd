// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/dialog.hpp"

#include <algorithm>
#include <array>
#include <bit>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint64_t kMaxAnswers = std::uint64_t{64} * 1024;

class DialogProbe final : public Conversation {
public:
    DialogProbe(const Dialog& dialog, DialogRun run)
        : Conversation(run.transport == Transport::udp ? read_datagram : dialog.read, dialog.goodbye),
          dialog_(dialog),
          run_(std::move(run)) {
        send(dialog.write != nullptr ? dialog.write(run_) : std::string(dialog.opening));
    }

private:
    [[nodiscard]] std::optional<std::string> describe(std::string message) const override {
        return dialog_.describe != nullptr ? dialog_.describe(message, run_) : std::move(message);
    }

    void on_message(const std::string& message) override {
        line_ = message;
        const auto rule = std::ranges::find_if(
            dialog_.rules, [this](const Rule& each) { return each.step == step_ && line_.starts_with(each.begins); });

        if (rule == dialog_.rules.end()) {
            conclude(Verdict::bad(mismatch()));
        } else if (rule->then == Then::is_healthy) {
            conclude(Verdict::good(std::string(rule->says.empty() ? dialog_.healthy : rule->says)));
        } else {
            send(rule->send);
            if (rule->then == Then::go_on) ++step_;
        }
    }

    [[nodiscard]] std::string mismatch() const override {
        const auto expected = std::ranges::find_if(
            dialog_.rules, [this](const Rule& rule) { return rule.step == step_ && rule.then != Then::wait; });
        const auto begins = expected->begins.substr(0, expected->begins.find_last_not_of(' ') + 1);
        return "expected " + excerpt(begins) + ", got " + excerpt(line_, 100);
    }

    const Dialog& dialog_;
    DialogRun run_;
    std::string line_;  // the last one
    std::uint8_t step_ = 0;
};

std::string nonce_of(std::uint64_t seed) {
    const auto bytes = std::bit_cast<std::array<char, 16>>(std::array{mixed(seed), mixed(~seed)});
    return {bytes.begin(), bytes.end()};
}

class DialogPlan final : public Plan {
public:
    DialogPlan(const Dialog& dialog, Transport transport, Params params)
        : dialog_(dialog), transport_(transport), params_(std::move(params)) {}

    [[nodiscard]] Transport transport() const override { return transport_; }

    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override {
        return std::make_unique<DialogProbe>(
            dialog_, DialogRun{.target = target, .transport = transport_, .nonce = nonce_of(seed), .params = params_});
    }

private:
    const Dialog& dialog_;
    Transport transport_;
    Params params_;
};

}  // namespace

Step Conversation::on_data(std::span<const std::uint8_t> bytes) {
    received_ += bytes.size();
    pending_ += as_text(bytes);
    output_.clear();

    while (auto message = read_(pending_)) {
        const auto line = describe(*std::move(message));
        if (!line) continue;

        has_message_ = true;
        on_message(*line);
        if (verdict_) return Step::done(*verdict_);
    }

    if (received_ > kMaxAnswers) return Step::done(Verdict::bad("more than 64 KiB without the expected response"));
    return Step::send(output_);
}

// A server that has not yet greeted or answered is not ready for another command.
Goodbye Conversation::goodbye() {
    if (!has_message_ || goodbye_.empty()) return {};
    return {.request = std::string(goodbye_), .server_closes = true};
}

Verdict Conversation::on_eof(const Progress& progress) {
    return has_message_ ? Verdict::bad(mismatch() + " before the end") : Probe::on_eof(progress);
}

Verdict Conversation::on_deadline(const Progress& progress) {
    return has_message_ ? Verdict::bad(mismatch() + " in " + in_words(progress.timeout)) : Probe::on_deadline(progress);
}

PlanPtr make_dialog_plan(const Dialog& dialog, Transport transport, Params params) {
    return std::make_shared<DialogPlan>(dialog, transport, std::move(params));
}

}  // namespace lvs::checkers
