// SPDX-License-Identifier: GPL-2.0-or-later
//
// script: runs a program that the operator wrote. Its exit status decides.
#include <fmt/core.h>

#include <array>
#include <cerrno>

#include "checkers/kind.hpp"
#include "checkers/kinds/agent_reply.hpp"
#include "checkers/reason.hpp"
#include "lvsd/config/model/tracker_check.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array<std::string_view, 3> kWeights{"none", "exit", "output"};

constexpr std::array kScriptKeys{
    KeySpec{.key = "command",
            .type = ValueType::strings,
            .required = true,
            .min = 1,
            .max = 64,
            .doc = "The absolute path of the program, and its arguments. lvsd starts it without a shell. Its "
                   "environment has PATH, LVSD_CHECK_ADDRESS and LVSD_CHECK_PORT.",
            .example = R"(["/usr/local/bin/check-db", "--fast"])"},
    KeySpec{.key = "user",
            .shown_to = Audience::everybody,
            .fallback = "nobody",
            .min = 1,
            .max = 32,
            .doc = "The program runs as this user, with the user's groups.",
            .example = R"("dbcheck")",
            .chars = "A-Za-z0-9._-"},
    KeySpec{.key = "weight",
            .type = ValueType::choice,
            .fallback = "none",
            .choices = kWeights,
            .doc = "How the script sets the weight of its server, in percent of the configured weight. `exit`: the "
                   "exit statuses 2 to 102 are successes and mean 0 to 100 percent. `output`: the first line "
                   "of its standard output has the words of an agent check: up, down, drain, maint, \"75%\".",
            .example = R"("output")"},
};

enum class Source : std::uint8_t { none, exit, output };

struct ScriptPlan final : Plan {
    runner::Command what;
    Source weight = Source::none;
    bool is_tracker = false;
    [[nodiscard]] Transport transport() const override { return Transport::command; }
    [[nodiscard]] runner::Command command(const Endpoint& target) const override {
        auto out = what;
        out.environment = {"LVSD_CHECK_ADDRESS=" + to_string(target.address),
                           fmt::format("LVSD_CHECK_PORT={}", target.port)};
        return out;
    }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

std::string_view last_line(std::string_view text) {
    while (text.ends_with('\n'))
        text.remove_suffix(1);
    return text.substr(text.rfind('\n') + 1);  // npos + 1 is 0
}

class ScriptProbe final : public Probe {
public:
    explicit ScriptProbe(const ScriptPlan& plan) : plan_(plan) {}
    Step on_connected() override { return Step::wait(); }
    Step on_data(std::span<const std::uint8_t> /*bytes*/) override { return Step::wait(); }

    Verdict on_command(const runner::CommandEnd& end) override {
        using How = runner::CommandEnd::How;

        // A script that cannot be started says nothing about a server. A tracker is about this host, and so it fails.
        if (end.is_own_fault() || (end.how == How::not_started && !plan_.is_tracker))
            return Verdict::skipped("not checked: the script " + to_string(end));
        if (plan_.is_tracker)
            return end.is_success() ? Verdict::good("the script succeeded")
                                    : Verdict::bad("the script " + to_string(end));

        if (end.how != How::exited) return Verdict::bad("the script " + to_string(end) + said(end));
        if (plan_.weight == Source::exit && end.number >= 2 && end.number <= 102) {
            auto verdict = Verdict::good(fmt::format("the script asks for {} % of the weight", end.number - 2));
            verdict.weight_percent = static_cast<std::uint16_t>(end.number - 2);
            return verdict;
        }
        if (end.number != 0) return Verdict::bad("the script " + to_string(end) + said(end));

        const auto line = first_line(end.output);
        if (plan_.weight == Source::output && !line.empty()) return evaluate_first_line(line);
        return Verdict::good("the script succeeded" + said(end));
    }

private:
    // The missing part of a cut line could say "down". Only a comment may be cut.
    static Verdict evaluate_first_line(std::string_view line) {
        if (line.ends_with(runner::CommandEnd::kCut) && !line.contains('#'))
            return Verdict::bad("expected a first line of at most 512 bytes, got " + excerpt(line));
        return evaluate_agent_reply(line, "the script");
    }
    static std::string said(const runner::CommandEnd& end) {
        const auto line = last_line(end.errors.empty() ? end.output : end.errors);
        return line.empty() ? "" : ": " + excerpt(line, 100);
    }
    const ScriptPlan& plan_;
};

std::unique_ptr<Probe> ScriptPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<ScriptProbe>(*this);
}

Result<PlanPtr> make_script(const Params& params) {
    auto plan = std::make_shared<ScriptPlan>();
    plan->what.argv = value_or<std::vector<std::string>>(params, "command", {});
    plan->what.user = value_or<std::string>(params, "user", "nobody");
    const auto weight = value_or<std::string>(params, "weight", "none");
    if (weight == "exit") plan->weight = Source::exit;
    if (weight == "output") plan->weight = Source::output;
    plan->is_tracker = params.contains(model::kIsTracker);

    if (const auto valid = validate(plan->what); !valid) return std::unexpected(valid.error());
    return plan;
}

}  // namespace

const Kind kScript{
    {.kind = "script",
     .doc = "Runs a program. The check succeeds if the program exits with status 0. After `timeout`, lvsd kills it "
            "with its process group. `lvsctl status SERVER` shows the first line and the end of its output. "
            "If the program cannot be started, the health of the server does not change.",
     .keys = kScriptKeys,
     .needs_port = false,
     .has_socket = false},
    make_script};

}  // namespace lvs::checkers
