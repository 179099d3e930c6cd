// SPDX-License-Identifier: GPL-2.0-or-later
//
// udp: sends a datagram. The server must answer it or, without expectations, not refuse it by an ICMP error.
#include <array>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kUdpKeys{
    KeySpec{.key = "send", .doc = "The datagram to send.", .example = "\"ping\"", .otherwise = "an empty datagram"},
    KeySpec{.key = "expect",
            .shown_to = Audience::admins,
            .doc = "Text that must occur in a response. The check ignores responses without it.",
            .example = "\"pong\""},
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
    bool reply = false;
    [[nodiscard]] Transport transport() const override { return Transport::udp; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class UdpProbe final : public Probe {
public:
    explicit UdpProbe(const UdpPlan& plan) : plan_(plan) {}

    Step on_connected() override { return Step::send(plan_.send); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        if (as_text(bytes).find(plan_.expect) == std::string_view::npos) {
            if (wrong_.empty()) wrong_ = excerpt(without_echo(as_text(bytes), plan_.send));
            return Step::wait();
        }
        return Step::done(Verdict::good(plan_.expect.empty() ? "answered" : "got the expected response"));
    }

    Verdict on_error(int error_number, const Progress& progress) override {
        if (is_shortage(error_number)) return Probe::on_error(error_number, progress);
        return Verdict::bad(datagram_error(error_number));
    }

    Verdict on_deadline(const Progress& progress) override {
        if (!wrong_.empty()) return Verdict::bad("expected the text of `expect`, got " + wrong_);
        if (plan_.reply || !plan_.expect.empty()) return Probe::on_deadline(progress);
        return Verdict::good("not refused in " + in_words(progress.timeout));
    }

private:
    const UdpPlan& plan_;
    std::string wrong_;
};

std::unique_ptr<Probe> UdpPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<UdpProbe>(*this);
}

Result<PlanPtr> make_udp(const Params& params) {
    auto plan = std::make_shared<UdpPlan>();
    plan->send = value_or<std::string>(params, "send", "");
    plan->expect = value_or<std::string>(params, "expect", "");
    plan->reply = value_or<bool>(params, "reply", false);
    if (plan->send.size() > 1400 || plan->expect.size() > 1024)
        return fail(std::errc::invalid_argument, "send has at most 1400 bytes, expect 1024");
    return plan;
}

}  // namespace

const Kind kUdp{
    {.kind = "udp",
     .doc = "Sends a UDP datagram. With `expect` or `reply`, the server must answer it. Otherwise the check "
            "fails only if an ICMP error refuses the datagram. Routers and hosts limit the rate of ICMP "
            "errors, so set `timeout` to at least one second.",
     .keys = kUdpKeys,
     .speaks = [](const Params& /*params*/) -> std::string_view { return "udp"; }},
    make_udp};

}  // namespace lvs::checkers
