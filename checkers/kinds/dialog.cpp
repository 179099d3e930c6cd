// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/dialog.hpp"

#include <algorithm>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint64_t kMaxAnswers = std::uint64_t{64} * 1024;

class DialogProbe final : public Conversation {
public:
    explicit DialogProbe(const Dialog& dialog) : Conversation(dialog.read, dialog.goodbye), dialog_(dialog) {
        send(dialog.opening);
    }

private:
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
    std::string line_;  // the last one
    std::uint8_t step_ = 0;
};

struct DialogPlan final : Plan {
    explicit DialogPlan(const Dialog& of) : dialog(of) {}
    const Dialog& dialog;
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const override {
        return std::make_unique<DialogProbe>(dialog);
    }
};

}  // namespace

Step Conversation::on_data(std::span<const std::uint8_t> bytes) {
    received_ += bytes.size();
    pending_ += as_text(bytes);
    output_.clear();

    while (const auto message = read_(pending_)) {
        has_message_ = true;
        on_message(*message);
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

PlanPtr make_dialog_plan(const Dialog& dialog) {
    return std::make_shared<DialogPlan>(dialog);
}

}  // namespace lvs::checkers
