// SPDX-License-Identifier: GPL-2.0-or-later
//
// smtp: waits for the greeting, sends EHLO and quits (RFC 5321). A server that refuses EHLO gets HELO (3.2). With
// STARTTLS (RFC 3207), the check sends EHLO again inside TLS.
#include <fmt/core.h>
#include <strings.h>

#include <array>
#include <vector>

#include "checkers/kind.hpp"
#include "checkers/kinds/smtp.hpp"

namespace lvs::checkers {

namespace {

constexpr std::size_t kMaxReply = 16384;

bool has_code(std::string_view line) {
    const auto digit = [](char c) { return c >= '0' && c <= '9'; };
    return line.size() >= 3 && digit(line[0]) && digit(line[1]) && digit(line[2]) &&
           (line.size() == 3 || line[3] == ' ' || line[3] == '-');
}

}  // namespace

// A reply may have several lines. All but the last have a '-' after the code.
SmtpReplies::Result SmtpReplies::add(std::string_view bytes) {
    received_ += bytes.size();
    lines_.add(bytes);

    while (const auto line = lines_.next()) {
        if (!has_code(*line)) return refuse("expected an SMTP reply, got " + excerpt(*line));
        if (line->size() > 4 && ::strncasecmp(line->c_str() + 4, "STARTTLS", 8) == 0) offers_tls_ = true;
        is_begun_ = line->size() > 3 && (*line)[3] == '-';
        if (is_begun_) continue;
        last_ = *line;
        return Result::complete;
    }

    if (lines_.is_too_long() || received_ > kMaxReply) return refuse("an SMTP reply without an end");
    return Result::incomplete;
}

SmtpReplies::Result SmtpReplies::refuse(std::string why) {
    error_ = std::move(why);
    return Result::broken;
}

namespace {

constexpr std::array kSmtpKeys{
    KeySpec{.key = "helo",
            .shown_to = Audience::everybody,
            .fallback = "lvsd",
            .doc = "The host name to send with EHLO.",
            .example = "\"director.example.org\""},
    KeySpec{.key = "greeting_wait",
            .type = ValueType::duration,
            .fallback = "10s",
            .min = 0,
            .max = std::chrono::nanoseconds(std::chrono::minutes(5)).count(),
            .doc = "If the server pauses within its greeting, the run may last this much longer than `timeout`. "
                   "Postfix's postscreen tests new clients with a pause of 6 seconds.",
            .example = "\"0s\""},
};

struct SmtpPlan final : Plan {
    std::string name;
    Duration greeting_wait{};
    bool asks_for_tls = false;  // the probe passes when the server has accepted STARTTLS
    bool greeted = false;       // true inside TLS: the greeting came before, so the probe begins with EHLO
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class SmtpProbe final : public Probe {
public:
    explicit SmtpProbe(const SmtpPlan& plan) : plan_(plan) {}

    Step on_connected() override { return plan_.greeted ? greet("EHLO", State::said_ehlo) : Step::wait(); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        auto result = replies_.add(as_text(bytes));
        if (state_ == State::connected && result == SmtpReplies::Result::incomplete && replies_.is_begun())
            extra_time_ = plan_.greeting_wait;

        Step step;
        while (result == SmtpReplies::Result::complete && !step.verdict) {
            step = on_reply();
            result = replies_.add({});
        }
        if (result == SmtpReplies::Result::broken && !step.verdict) return Step::done(Verdict::bad(replies_.error()));
        return step;
    }

    [[nodiscard]] Duration extra_time() const override { return extra_time_; }

    // A client must not speak before the greeting, nor in plain text after a STARTTLS that the server may accept.
    Goodbye goodbye() override {
        const bool is_greeted = plan_.greeted || !replies_.last().empty();
        const bool may_begin_tls = state_ == State::said_starttls && replies_.last().starts_with('2');
        if (!is_greeted || may_begin_tls) return {};
        return {.request = "QUIT\r\n", .server_closes = true};
    }

private:
    enum class State { connected, said_ehlo, said_helo, said_starttls };

    Step on_reply() {
        switch (state_) {
            case State::connected:
                if (auto wrong = expect("220", "as greeting")) return *std::move(wrong);
                return greet("EHLO", State::said_ehlo);
            case State::said_ehlo:
                if (replies_.last().starts_with('5')) return greet("HELO", State::said_helo);
                return on_greeted("EHLO");
            case State::said_helo:
                return on_greeted("HELO");
            case State::said_starttls:
                if (auto wrong = expect("220", "to STARTTLS")) return *std::move(wrong);
                return begin_tls();
        }
        return Step::wait();
    }

    Step greet(std::string_view word, State next) {
        state_ = next;
        output_ = fmt::format("{} {}\r\n", word, plan_.name);
        return Step::send(output_);
    }

    Step on_greeted(std::string_view word) {
        if (auto wrong = expect("250", fmt::format("to {}", word))) return *std::move(wrong);

        if (plan_.asks_for_tls && !replies_.offers_tls())
            return Step::done(Verdict::bad("the server does not offer STARTTLS"));
        if (plan_.asks_for_tls) {
            state_ = State::said_starttls;
            return Step::send("STARTTLS\r\n");
        }

        return Step::done(
            Verdict::good(fmt::format("greeted and answered {}{}", word, plan_.greeted ? " inside TLS" : "")));
    }

    // An attacker could insert replies before the TLS handshake, so bytes after the reply to STARTTLS are an error.
    Step begin_tls() {
        if (replies_.has_more())
            return Step::done(Verdict::bad("unexpected data between STARTTLS and the TLS handshake"));
        return Step::done(Verdict::good("accepted STARTTLS"));
    }

    [[nodiscard]] std::optional<Step> expect(std::string_view code, std::string_view where) const {
        if (replies_.last().starts_with(code)) return std::nullopt;
        return Step::done(Verdict::bad(fmt::format("expected {} {}, got {}", code, where, excerpt(replies_.last()))));
    }

    const SmtpPlan& plan_;
    State state_ = State::connected;
    SmtpReplies replies_;
    std::string output_;
    Duration extra_time_{};
};

std::unique_ptr<Probe> SmtpPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<SmtpProbe>(*this);
}

std::shared_ptr<SmtpPlan> smtp_plan(const Params& params) {
    auto plan = std::make_shared<SmtpPlan>();
    plan->name = value_or<std::string>(params, "helo", "lvsd");
    plan->greeting_wait = value_or<Duration>(params, "greeting_wait", std::chrono::seconds(10));
    return plan;
}

Result<PlanPtr> make_smtp(const Params& params) {
    auto plan = smtp_plan(params);
    const auto& helo = plan->name;
    if (helo.empty() || helo.size() > 255 || as_reason(helo) != helo || helo.contains(' '))
        return fail(std::errc::invalid_argument, "helo must be a host name");
    return plan;
}

StartTls smtp_starttls(const Params& params) {
    auto before = smtp_plan(params);
    before->asks_for_tls = true;

    auto inside = smtp_plan(params);
    inside->greeted = true;
    return {std::move(before), std::move(inside)};
}

constexpr std::array kSmtpServers{
    ServerNote{"Postfix", "3 lines in the log", "A check of kind smtp costs 2 lines, none of them a warning."},
    ServerNote{"Exim", "nothing", ""}};

}  // namespace

const Kind kSmtp{
    {.kind = "smtp",
     .doc = "The server must send a greeting (220) and answer EHLO or HELO (250). With `starttls`, it must answer "
            "inside TLS, too. The check sends no mail and quits.",
     .keys = kSmtpKeys,
     .speaks = speaks_tcp,
     .servers = kSmtpServers},
    make_smtp,
    {.starttls = smtp_starttls}};

}  // namespace lvs::checkers
