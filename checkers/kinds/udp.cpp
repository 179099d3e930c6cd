// SPDX-License-Identifier: GPL-2.0-or-later
//
// udp: sends a datagram. The server must answer it or, without expectations, not refuse it by an ICMP error.
#include <algorithm>
#include <array>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kUdpKeys{
    KeySpec{.key = "send", .doc = "The datagram to send.", .example = "\"ping\"", .otherwise = "an empty datagram"},
    KeySpec{.key = "expect",
            .shown_to = Audience::admins,
            .doc = "Text that must occur in a response. The check ignores responses without it.",
            .example = "\"pong\""},
    KeySpec{.key = "send_hex",
            .doc = "Instead of `send`: the bytes of the datagram, with two hexadecimal digits for each.",
            .example = "\"00ff\"",
            .chars = "0-9A-Fa-f"},
    KeySpec{.key = "expect_hex",
            .shown_to = Audience::admins,
            .doc = "The first bytes of a response, in hexadecimal digits without \"0x\". An x stands for any digit. "
                   "The check ignores "
                   "responses that begin differently.",
            .example = "\"01xx00\"",
            .chars = "0-9A-Fa-fXx"},
    KeySpec{.key = "reply",
            .type = ValueType::boolean,
            .fallback = "false",
            .doc = "Whether the server must answer. If this is false and `expect` is not set, the check succeeds if no "
                   "ICMP error arrives before the timeout.",
            .example = "true"},
};

struct UdpPlan final : Plan {
    std::string send;
    std::string expect;
    std::string expect_hex;  // in lower case
    bool reply = false;
    [[nodiscard]] Transport transport() const override { return Transport::udp; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

bool begins_with(std::string_view response, std::string_view hex_pattern) {
    const auto fits = [](char digit, char wanted) { return wanted == 'x' || digit == wanted; };
    return std::ranges::equal(to_hex(response.substr(0, hex_pattern.size() / 2)), hex_pattern, fits);
}

class UdpProbe final : public Probe {
public:
    explicit UdpProbe(const UdpPlan& plan) : plan_(plan) {}

    Step on_connected() override { return Step::send(plan_.send); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        const auto response = as_text(bytes);
        const bool has_bytes = begins_with(response, plan_.expect_hex);
        if (has_bytes && response.contains(plan_.expect))
            return Step::done(Verdict::good(has_expectation() ? "got the expected response" : "answered"));

        // A reason is public, and a response may repeat a secret of the request. So it shows little of that.
        if (mismatch_.empty() && has_bytes)
            mismatch_ = "expected the text of `expect`, got " + excerpt(without_echo(response, plan_.send));
        else if (mismatch_.empty())
            mismatch_ = "expected the bytes of `expect_hex`, got " + to_hex(response.substr(0, kShownBytes));
        return Step::wait();
    }

    Verdict on_deadline(const Progress& progress) override {
        if (!mismatch_.empty()) return Verdict::bad(mismatch_);
        if (plan_.reply || has_expectation()) return Probe::on_deadline(progress);
        return Verdict::good("not refused in " + in_words(progress.timeout));
    }

private:
    static constexpr std::size_t kShownBytes = 4;

    [[nodiscard]] bool has_expectation() const { return !plan_.expect.empty() || !plan_.expect_hex.empty(); }

    const UdpPlan& plan_;
    std::string mismatch_;  // how the first response differed
};

std::unique_ptr<Probe> UdpPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<UdpProbe>(*this);
}

Result<PlanPtr> make_udp(const Params& params) {
    auto plan = std::make_shared<UdpPlan>();
    plan->send = value_or<std::string>(params, "send", "");
    plan->expect = value_or<std::string>(params, "expect", "");
    plan->reply = value_or<bool>(params, "reply", false);

    if (const auto* digits = param<std::string>(params, "send_hex")) {
        if (params.contains("send"))
            return fail(std::errc::invalid_argument, "send_hex does not go with send; remove one");
        const auto bytes = from_hex(*digits);
        if (!bytes) return fail(std::errc::invalid_argument, "send_hex must have two digits for each byte");
        plan->send = *bytes;
    }

    plan->expect_hex = lower_case(value_or<std::string>(params, "expect_hex", ""));
    if (plan->expect_hex.size() % 2 != 0)
        return fail(std::errc::invalid_argument, "expect_hex must have two digits for each byte");

    if (plan->send.size() > 1400 || plan->expect.size() > 1024)
        return fail(std::errc::invalid_argument, "send has at most 1400 bytes, expect 1024");
    return plan;
}

}  // namespace

const Kind kUdp{{.kind = "udp",
                 .doc = "Sends a UDP datagram. With `expect`, `expect_hex` or `reply`, the server must answer it. "
                        "Otherwise the check "
                        "fails only if an ICMP error refuses the datagram. Routers and hosts limit the rate of ICMP "
                        "errors, so set `timeout` to at least one second.",
                 .keys = kUdpKeys,
                 .speaks = speaks_udp},
                make_udp,
                {.tls = Layers::Tls::never}};

}  // namespace lvs::checkers
