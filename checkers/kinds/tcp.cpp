// SPDX-License-Identifier: GPL-2.0-or-later
//
// tcp: the server must accept a connection. With `send` and `expect`, it must also answer with the expected text.
#include <array>

#include "checkers/kinds/database.hpp"
#include "checkers/reason.hpp"
#include "checkers/watch.hpp"

namespace lvs::checkers {

namespace {

constexpr std::size_t kMaxSearched = 16384;  // bytes searched for `expect`

constexpr std::array<std::string_view, 2> kCloses{"reset", "fin"};

constexpr std::array kTcpServers{
    ServerNote{"nginx, Apache, HAProxy", "nothing",
               "A check of kind http also sees whether they have a working server."},
    ServerNote{"RabbitMQ", "nothing", "Do not set `send`: half a handshake costs 2 warnings."},
    ServerNote{"Squid", "1 line in access.log", ""},
    ServerNote{"BIND", "nothing, or 1 line in the log for a reset", "Use a check of kind dns."},
    ServerNote{"Python's http.server", "a traceback with ConnectionResetError, because the check ends with a reset",
               "Set `close = \"fin\"`."},
    ServerNote{"unbound, Samba, CUPS, etcd", "nothing", ""}};

constexpr std::array kTcpKeys{
    KeySpec{.key = "send", .doc = "Bytes to send after connecting.", .example = "\"PING\\r\\n\""},
    KeySpec{.key = "expect",
            .shown_to = Audience::admins,
            .doc = "Text that must occur in the first 16 KiB that the server sends. Without it, the server has "
                   "to accept the connection, and to answer anything if there is `send`. With \"role:master\", a "
                   "Redis that answers \"role:slave\" is a standby.",
            .example = "\"+PONG\""},
    KeySpec{.key = "close",
            .type = ValueType::choice,
            .choices = kCloses,
            .doc =
                "How lvsd closes the connection. A reset costs the director and the server least, but it is an error "
                "for a server that has begun to serve the client.",
            .example = "\"fin\"",
            .otherwise = "\"fin\" with `send`, `expect` or a PROXY header, and otherwise \"reset\""},
    kWatchKey,
};

struct TcpPlan final : Plan {
    std::string send;
    std::string expect;
    Role role = Role::any;
    std::string close;  // It is empty if the key is not set.
    [[nodiscard]] bool closes_by_reset(bool has_header) const override {
        if (!close.empty()) return close == "reset";
        return !has_header && send.empty() && expect.empty();
    }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class TcpProbe final : public Probe {
public:
    explicit TcpProbe(const TcpPlan& plan) : plan_(plan) {}

    Step on_connected() override {
        if (plan_.expect.empty() && plan_.send.empty()) return Step::done(Verdict::good("connected"));
        return Step::send(plan_.send);
    }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        if (plan_.expect.empty()) return Step::done(Verdict::good("connected, answered"));

        const auto searched = seen_.size() < plan_.expect.size() ? 0 : seen_.size() - plan_.expect.size() + 1;
        seen_ += as_text(bytes.first(std::min(bytes.size(), kMaxSearched - seen_.size())));

        const auto role = plan_.role;
        if (seen_.find(plan_.expect, searched) != std::string::npos) {
            auto verdict = with_role(Verdict::good("got the expected text"), role);
            if (role == Role::primary) verdict.finding.role = ReportedRole::primary;
            return Step::done(std::move(verdict));
        }

        if (role == Role::primary && seen_.contains("role:slave")) return Step::done(role_verdict(false, role));
        if (seen_.size() == kMaxSearched) return Step::done(Verdict::bad(wrong_answer("in the first 16 KiB")));
        return Step::wait();
    }

    Verdict on_eof(const Progress& progress) override {
        if (seen_.empty()) return Probe::on_eof(progress);
        return Verdict::bad(wrong_answer("before the end"));
    }

    Verdict on_deadline(const Progress& progress) override {
        if (seen_.empty()) return Probe::on_deadline(progress);
        return Verdict::bad(wrong_answer("in " + in_words(progress.timeout)));
    }

private:
    [[nodiscard]] std::string wrong_answer(const std::string& where) const {
        return "expected the text of `expect`, got " + excerpt(without_echo(seen_, plan_.send)) + " " + where;
    }

    const TcpPlan& plan_;
    std::string seen_;
};

std::unique_ptr<Probe> TcpPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<TcpProbe>(*this);
}

Result<PlanPtr> make_tcp(const Params& params) {
    if (auto watch = validate_watch(params); !watch) return std::unexpected(watch.error());
    auto plan = std::make_shared<TcpPlan>();
    plan->send = value_or<std::string>(params, "send", "");
    plan->expect = value_or<std::string>(params, "expect", "");
    plan->role = model::wanted_role("tcp", params);
    plan->close = value_or<std::string>(params, "close", "");
    if (plan->expect.size() > 1024 || plan->send.size() > 4096)
        return fail(std::errc::invalid_argument, "send has at most 4096 bytes, expect 1024");
    return plan;
}

}  // namespace

const Kind kTcp{
    {.kind = "tcp",
     .doc = "Connects by TCP. With `expect`, the server must also send the expected text. A check that only "
            "connects ends with a reset, unless `close` is \"fin\". Some servers log "
            "such connections, or block clients that make many of them, see CHECKS AND SERVERS.",
     .keys = kTcpKeys,
     .speaks = speaks_tcp,
     .servers = kTcpServers},
    make_tcp};

}  // namespace lvs::checkers
