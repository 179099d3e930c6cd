// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/dialog.hpp"

#include <algorithm>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint64_t kMaxAnswers = std::uint64_t{64} * 1024;

struct DialogPlan final : Plan {
    DialogPlan(const Dialog& of, std::string message) : dialog(of), login(std::move(message)) {}
    const Dialog& dialog;
    std::string login;
    [[nodiscard]] std::string_view message(std::string_view send) const { return send == kLogin ? login : send; }
    [[nodiscard]] bool closes_by_reset() const override { return false; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class DialogProbe final : public Probe {
public:
    explicit DialogProbe(const DialogPlan& plan) : plan_(plan) {}

    Step on_connected() override { return Step::send(plan_.message(plan_.dialog.opening)); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        if (verdict_) return Step::wait();  // the answer to the goodbye does not matter
        received_ += bytes.size();
        pending_ += as_text(bytes);
        output_.clear();
        while (auto line = plan_.dialog.read(pending_)) {
            line_ = *std::move(line);
            const auto* rule = find_rule();
            if (rule == nullptr) return Step::done(Verdict::bad(wrong_answer("")));
            output_ += plan_.message(rule->send);
            if (rule->then == Then::go_on) ++step_;
            if (rule->then != Then::is_healthy) continue;
            verdict_ = Verdict::good(std::string(rule->says.empty() ? plan_.dialog.healthy : rule->says));
            return rule->send.empty() ? Step::done(*verdict_) : Step::send(output_);
        }
        if (received_ > kMaxAnswers) return Step::done(Verdict::bad("more than 64 KiB without the expected response"));
        return Step::send(output_);
    }

    Verdict on_eof(const Progress& progress) override {
        if (verdict_) return *verdict_;
        return line_.empty() ? Probe::on_eof(progress) : Verdict::bad(wrong_answer(" before the end"));
    }
    Verdict on_error(int error_number, const Progress& progress) override {
        return verdict_ ? *verdict_ : Probe::on_error(error_number, progress);
    }
    Verdict on_deadline(const Progress& progress) override {
        if (verdict_) return *verdict_;
        return line_.empty() ? Probe::on_deadline(progress)
                             : Verdict::bad(wrong_answer(" in " + in_words(progress.timeout)));
    }

private:
    [[nodiscard]] const Rule* find_rule() const {
        const auto found = std::ranges::find_if(plan_.dialog.rules, [this](const Rule& rule) {
            return rule.step == step_ && line_.starts_with(rule.begins);
        });
        return found == plan_.dialog.rules.end() ? nullptr : &*found;
    }

    [[nodiscard]] std::string wrong_answer(const std::string& where) const {
        const auto expected = std::ranges::find_if(
            plan_.dialog.rules, [this](const Rule& rule) { return rule.step == step_ && rule.then != Then::wait; });
        const auto begins = expected->begins.substr(0, expected->begins.find_last_not_of(' ') + 1);
        return "expected " + excerpt(begins) + ", got " + excerpt(line_, 100) + where;
    }

    const DialogPlan& plan_;
    std::string pending_;  // received and not yet read
    std::string line_;     // the last one
    std::string output_;
    std::optional<Verdict> verdict_;  // after the goodbye
    std::uint64_t received_ = 0;
    std::uint8_t step_ = 0;
};

std::unique_ptr<Probe> DialogPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<DialogProbe>(*this);
}

}  // namespace

PlanPtr make_dialog_plan(const Dialog& dialog, std::string login) {
    return std::make_shared<DialogPlan>(dialog, std::move(login));
}

}  // namespace lvs::checkers
