// SPDX-License-Identifier: GPL-2.0-or-later
//
// The Sentinels of a redis check. A server is the primary if it says so, and more than half of them name it.
#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "checkers/kinds/redis.hpp"
#include "checkers/reason.hpp"
#include "checkers/tls/tls.hpp"

namespace lvs::checkers {
namespace {

constexpr std::uint16_t kSentinelPort = 26379;

constexpr std::array kSentinelKeys{
    KeySpec{.key = "sentinels",
            .shown_to = Audience::everybody,
            .type = ValueType::strings,
            .min = 1,
            .max = 15,
            .doc = "With `role = \"primary\"`: the addresses of all Sentinels; the default port is 26379. More than "
                   "half of them must name the server, by its address. The keys for TLS apply to them, too.",
            .example = "[\"192.0.2.11\", \"192.0.2.12\", \"192.0.2.13\"]"},
    KeySpec{.key = "master_name",
            .shown_to = Audience::everybody,
            .min = 1,
            .max = 128,
            .doc = "The name in the line `sentinel monitor` of the Sentinels.",
            .example = "\"main\""},
    KeySpec{.key = "sentinel_user",
            .shown_to = Audience::everybody,
            .min = 1,
            .max = 80,
            .doc = "The ACL user on the Sentinels. It needs +sentinel|get-master-addr-by-name.",
            .example = "\"lvsd\"",
            .otherwise = "the default user"},
    KeySpec{.key = "sentinel_password_file",
            .type = ValueType::file,
            .doc = "As `password_file`, for the Sentinels.",
            .example = "\"/etc/lvsd/sentinel.password\""}};

// It says no goodbye: a Sentinel of Redis 7.0 does not know QUIT, and leaves the connection open.
class SentinelProbe final : public RedisConversation {
public:
    SentinelProbe(const Account& account, const std::string& name)
        : RedisConversation(account, redis_command({"SENTINEL", "get-master-addr-by-name", name}),
                            "an IP address and a port") {}

private:
    void on_line(const std::string& line) override {
        if (line == "*-1") {
            conclude(Verdict::bad("does not know `master_name`"));
            return;
        }
        if (line == "*2" || line.starts_with('$')) return;

        if (!address_) {
            address_ = IpAddress::parse(line);
            if (!address_) conclude(refusal(line));
            return;
        }

        const auto port = parse_number(line);
        if (!port || *port > UINT16_MAX) {
            conclude(refusal(line));
            return;
        }

        auto vote = Verdict::good("names a primary");
        vote.named_primary = Endpoint{*address_, static_cast<std::uint16_t>(*port)};
        conclude(std::move(vote));
    }

    std::optional<IpAddress> address_;
};

struct SentinelPlan final : Plan {
    Account account;
    std::string name;
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const override {
        return std::make_unique<SentinelProbe>(account, name);
    }
};

Verdict with_majority(const Verdict& own, const Endpoint& target, const Endpoint& named) {
    auto out = role_verdict(named == target, Role::primary);
    out.finding.source = RoleSource::manager;
    out.position = own.position;
    out.certificate_days = own.certificate_days;
    out.certificate_expires_soon = own.certificate_expires_soon;
    if (named == target) return own.outcome == Outcome::ok ? out : passed_despite(out, own);
    out.reason = fmt::format("the Sentinels name {}", to_string(named));
    out.finding.role = ReportedRole::not_primary;
    return out;
}

struct MonitoredPlan final : Plan {
    PlanPtr server;
    std::vector<Voter> sentinels;

    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override {
        return server->start(target, seed);
    }
    [[nodiscard]] std::span<const Voter> voters() const override { return sentinels; }

    [[nodiscard]] std::optional<Verdict> count_votes(const Endpoint& target, const Verdict& own,
                                                     std::span<const Verdict> votes) const override {
        if (own.outcome != Outcome::ok && !is_obstacle(own.finding.condition)) return own;

        std::string why = "they disagree";
        for (const auto& vote : votes) {
            const auto equal =
                static_cast<std::size_t>(std::ranges::count(votes, vote.named_primary, &Verdict::named_primary));
            if (!vote.named_primary)
                why = vote.reason;
            else if (2 * equal > sentinels.size())
                return with_majority(own, target, *vote.named_primary);
        }

        if (votes.size() < sentinels.size()) return std::nullopt;
        return Verdict::bad("no majority of the Sentinels names a primary: " + why, ServerCondition::no_majority);
    }
};

Result<std::vector<Voter>> sentinels_in(const Params& params, const PlanPtr& question) {
    std::vector<Voter> voters;
    for (const auto& text : value_or<std::vector<std::string>>(params, "sentinels", {})) {
        auto endpoint = parse_endpoint(text);
        if (const auto address = IpAddress::parse(text)) endpoint = Endpoint{*address, kSentinelPort};
        if (!endpoint)
            return fail(std::errc::invalid_argument,
                        fmt::format("sentinels has {}; expected an address such as 192.0.2.11:26379", excerpt(text)));
        if (std::ranges::count(voters, *endpoint, &Voter::address) != 0)
            return fail(std::errc::invalid_argument, fmt::format("sentinels has {} twice; remove one", excerpt(text)));
        voters.push_back({*endpoint, question});
    }
    return voters;
}

}  // namespace

std::span<const KeySpec> sentinel_keys() {
    return kSentinelKeys;
}

Result<PlanPtr> with_sentinels(PlanPtr server, const Params& params) {
    const bool has_sentinels = params.contains("sentinels");
    const auto fits =
        has_sentinels
            ? refuse_keys(params, {"interface", "fwmark", "via"}, "does not work with sentinels; remove it")
            : refuse_keys(params, {"master_name", "sentinel_user", "sentinel_password_file"}, "needs sentinels");
    if (!fits) return std::unexpected(fits.error());
    if (!has_sentinels) return server;

    auto account = account_in(params, "", "sentinel_");
    if (!account) return std::unexpected(account.error());
    auto plain = std::make_shared<SentinelPlan>();
    plain->account = *std::move(account);
    plain->name = value_or<std::string>(params, "master_name", "");
    if (plain->name.empty())
        return fail(std::errc::invalid_argument, "sentinels needs master_name, as in `sentinel monitor`");

    auto question = uses_tls(params) ? with_tls(std::move(plain), params, {}) : Result<PlanPtr>(std::move(plain));
    if (!question) return question;
    auto sentinels = sentinels_in(params, *question);
    if (!sentinels) return std::unexpected(sentinels.error());

    auto plan = std::make_shared<MonitoredPlan>();
    plan->server = std::move(server);
    plan->sentinels = *std::move(sentinels);
    return plan;
}

}  // namespace lvs::checkers
