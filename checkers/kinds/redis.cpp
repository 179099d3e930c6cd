// SPDX-License-Identifier: GPL-2.0-or-later
//
// redis: AUTH if there is an account, PING, and INFO and ROLE if a role is wanted. Source: "Redis serialization protocol".
#include "checkers/kinds/redis.hpp"

#include <fmt/core.h>

#include <utility>
#include <vector>

#include "checkers/reason.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kRedisServers{ServerNote{"Redis, Valkey", "nothing", ""}};

ServerCondition condition_of_reply(std::string_view line) {
    if (line.starts_with("-ERR max number of clients")) return ServerCondition::full;
    if (line.starts_with("-BUSY ")) return ServerCondition::busy;
    for (const auto* refusal : {"-NOAUTH", "-WRONGPASS", "-NOPERM", "-ERR invalid password", "-ERR AUTH"})
        if (line.starts_with(refusal)) return ServerCondition::login_refused;
    return ServerCondition::unfit;
}

struct RedisPlan final : Plan {
    Account account;
    ReplicaRules replica;
    std::uint64_t min_replicas = 0;
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

// The fields of an answer to INFO that the check needs.
class RedisInfo {
public:
    // Takes one line, such as "run_id:3f7a". It ignores other fields.
    void read(std::string_view line) {
        const auto name = line.substr(0, line.find(':'));
        const auto value = line.substr(std::min(name.size() + 1, line.size()));

        if (name == "run_id") position_.run_id = hash_of(value);
        if (name == "master_replid") position_.replid = hash_of(value);
        if (name == "master_repl_offset") position_.offset = parse_number(value).value_or(0);
        if (name == "master_replid2") position_.replid2 = hash_of(value);
        if (name == "second_repl_offset") position_.second_offset = parse_number(value).value_or(0);
        if (name.starts_with("db") && value.starts_with("keys=")) position_.has_keys = true;
        if (name == "master_last_io_seconds_ago") seconds_of_silence_ = parse_number(value);
    }

    [[nodiscard]] std::optional<Position> position() const {
        if (position_.run_id == 0 || position_.replid == 0) return std::nullopt;
        return position_;
    }

    [[nodiscard]] bool is_empty() const { return position() && !position_.has_keys; }

    // Returns the time since the master of a replica has sent anything.
    [[nodiscard]] std::optional<std::uint64_t> seconds_of_silence() const { return seconds_of_silence_; }

private:
    model::RedisPosition position_;
    std::optional<std::uint64_t> seconds_of_silence_;
};

// A master answers ROLE with "master", its offset and the list of its replicas. A replica answers with "slave", the
// address and port of its master, the state of the link and its offset.
class RedisProbe final : public RedisConversation {
public:
    explicit RedisProbe(const RedisPlan& plan)
        : RedisConversation(plan.account, "PING\r\n", "+PONG", "QUIT\r\n"), plan_(plan) {}

private:
    enum class Stage : std::uint8_t { ping, info_size, info, role, replicas, port, link };

    void on_line(const std::string& line) override {
        if (stage_ == Stage::ping) {
            on_pong(line);
        } else if (stage_ == Stage::info_size) {
            on_info_size(line);
        } else if (stage_ == Stage::info) {
            on_info(line);
        } else if (line.starts_with('-')) {
            conclude(refusal(line));
        } else if (line.starts_with('$')) {
            // This is only the size of the next line.
        } else if (stage_ == Stage::role && !line.starts_with('*')) {
            on_role(line);
        } else if (stage_ == Stage::replicas && line.starts_with('*')) {
            on_replicas(parse_number(line.substr(1)).value_or(0));
        } else if (stage_ == Stage::link) {
            on_link(line == "connected");
        } else if (stage_ == Stage::port && line.starts_with(':') && parse_number(line.substr(1))) {
            stage_ = Stage::link;
        }
    }

    void on_pong(const std::string& line) {
        const bool needs_role = account_.role != Role::any;
        if (line.starts_with("-NOAUTH")) {
            conclude(needs_role ? Verdict::bad("asks for a password; add `password_file` to the check",
                                               ServerCondition::login_refused)
                                : Verdict::good("answered, asks for a password"));
        } else if (line.starts_with("-MASTERDOWN") && account_.role == Role::primary) {
            on_role("slave");
        } else if (!line.starts_with("+PONG")) {
            conclude(refusal(line));
        } else if (!needs_role) {
            conclude(Verdict::good("answered PING"));
        } else {
            stage_ = Stage::info_size;
            ask("INFO\r\nROLE\r\n", "master or slave");
        }
    }

    // The account may lack the right to INFO. Only `max_lag` cannot do without it.
    void on_info_size(const std::string& line) {
        const auto size = line.starts_with('$') ? parse_number(line.substr(1)) : std::nullopt;
        if (!size) info_refusal_ = refusal(line);
        info_left_ = size.value_or(0) + kLineEnd;
        stage_ = size ? Stage::info : Stage::role;
    }

    void on_info(const std::string& line) {
        info_.read(line);
        info_left_ -= std::min<std::uint64_t>(info_left_, line.size() + kLineEnd);
        if (info_left_ == 0) stage_ = Stage::role;
    }

    void on_role(const std::string& line) {
        if (line != "master" && line != "slave") {
            conclude(refusal(line));
            return;
        }

        role_ = role_verdict(line == "master", account_.role);
        role_.position = info_.position();
        if (role_.outcome != Outcome::ok || (plan_.min_replicas == 0 && plan_.replica.is_empty()))
            conclude(role_);
        else
            stage_ = line == "master" ? Stage::replicas : Stage::port;
    }

    void on_replicas(std::uint64_t count) {
        if (count >= plan_.min_replicas)
            conclude(role_);
        else
            conclude(failed_despite(
                role_, fmt::format("is primary with {} replicas, expected at least {}", count, plan_.min_replicas)));
    }

    void on_link(bool is_connected) {
        if (is_connected && plan_.replica.max_lag && info_refusal_) {
            conclude(*info_refusal_);
            return;
        }

        // A replica that has restarted without its data has nothing to offer as a last resort.
        auto rules = plan_.replica;
        if (info_.is_empty()) rules.may_be_last_resort = false;
        conclude(rules.apply(role_, is_connected, info_.seconds_of_silence()));
    }

    static constexpr std::uint64_t kLineEnd = 2;  // CR LF

    const RedisPlan& plan_;
    Stage stage_ = Stage::ping;
    std::uint64_t info_left_ = 0;  // bytes
    RedisInfo info_;
    std::optional<Verdict> info_refusal_;
    Verdict role_;
};

std::unique_ptr<Probe> RedisPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<RedisProbe>(*this);
}

Result<PlanPtr> make_redis(const Params& params) {
    auto account = account_in(params, "");
    if (!account) return std::unexpected(account.error());
    const auto replica = replica_rules_in(params);
    if (!replica) return std::unexpected(replica.error());
    if (account->role != Role::primary)
        if (auto unused = refuse_keys(params, {"min_replicas", "sentinels"}, "needs role = \"primary\""); !unused)
            return std::unexpected(unused.error());

    auto plan = std::make_shared<RedisPlan>();
    plan->account = *std::move(account);
    plan->replica = *replica;
    plan->min_replicas = static_cast<std::uint64_t>(value_or<std::int64_t>(params, "min_replicas", 0));
    return with_sentinels(std::move(plan), params);
}

std::span<const KeySpec> redis_keys() {
    static const std::vector<KeySpec> keys = [] {
        std::vector<KeySpec> out{
            {.key = "user",
             .shown_to = Audience::everybody,
             .min = 1,
             .max = 80,
             .doc =
                 "The ACL user to log in as. It needs +ping, and +role for `role`. With +info lvsd also compares the "
                 "data of the servers; `max_lag` needs that.",
             .example = "\"lvsd\"",
             .otherwise = "the default user"},
            kPasswordKey,
            kRoleKey,
            kMaxLagKey,
            kRequireReplicationKey,
            {.key = "min_replicas",
             .type = ValueType::integer,
             .min = 0,
             .max = 100,
             .doc = "With `role = \"primary\"`: a primary with fewer connected replicas is down.",
             .example = "1"}};
        out.insert(out.end(), sentinel_keys().begin(), sentinel_keys().end());
        return out;
    }();
    return keys;
}

}  // namespace

std::string redis_command(std::initializer_list<std::string_view> words) {
    auto out = fmt::format("*{}\r\n", words.size());
    for (const auto word : words)
        out += fmt::format("${}\r\n{}\r\n", word.size(), word);
    return out;
}

RedisConversation::RedisConversation(const Account& account, std::string command, std::string_view expected,
                                     std::string_view goodbye)
    : Conversation(read_line, goodbye), account_(account), after_login_(std::move(command)), expected_(expected) {
    if (!account.user.empty())
        send(redis_command({"AUTH", account.user, account.password}));
    else if (!account.password.empty())
        send(redis_command({"AUTH", account.password}));
    else
        send(std::exchange(after_login_, {}));
}

void RedisConversation::ask(std::string_view command, std::string_view expected) {
    send(command);
    expected_ = expected;
}

void RedisConversation::on_message(const std::string& line) {
    got_ = line;
    if (after_login_.empty()) {
        on_line(line);
        return;
    }

    // The text of an error can repeat a part of the command, and so of the password.
    got_ = line.substr(0, line.find(' '));
    if (line == "+OK")
        send(std::exchange(after_login_, {}));
    else
        conclude(refusal(line));
}

Verdict RedisConversation::refusal(const std::string& line) const {
    const auto condition = condition_of_reply(line);
    return Verdict::bad(condition == ServerCondition::full ? "has reached maxclients" : mismatch(), condition);
}

std::string RedisConversation::mismatch() const {
    const bool has_password = !account_.password.empty() && got_.contains(account_.password);
    return fmt::format("expected {}, got {}", excerpt(after_login_.empty() ? expected_ : "+OK"),
                       has_password ? "a text with the password" : excerpt(got_, 100));
}

const Kind& redis_kind() {
    static const Kind kind{{.kind = "redis",
                            .doc = "Sends PING to Redis or Valkey, and INFO and ROLE with `role`. Without `role` and "
                                   "`password_file`, a server that asks for a password is healthy. The check fails "
                                   "while the server loads its data. The lag of a replica is the time since its "
                                   "primary last sent anything, so `max_lag` must be above repl-ping-replica-period.",
                            .keys = redis_keys(),
                            .speaks = speaks_tcp,
                            .servers = kRedisServers},
                           make_redis};
    return kind;
}

}  // namespace lvs::checkers
