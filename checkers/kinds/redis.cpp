// SPDX-License-Identifier: GPL-2.0-or-later
//
// redis: AUTH if there is an account, PING, and ROLE if a role is wanted. Source: "Redis serialization protocol".
#include <fmt/core.h>

#include <vector>

#include "checkers/kinds/database.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kRedisServers{ServerNote{"Redis, Valkey", "nothing", ""}};

class RedisProbe final : public DatabaseProbe {
public:
    explicit RedisProbe(const Account& account) : DatabaseProbe(read_line, account) {
        const auto bulk = [](const std::string& text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); };
        if (!account.user.empty())
            ask(Stage::login, "*3\r\n" + bulk("AUTH") + bulk(account.user) + bulk(account.password), "+OK");
        else if (!account.password.empty())
            ask(Stage::login, "*2\r\n" + bulk("AUTH") + bulk(account.password), "+OK");
        else
            ask(Stage::ping, "PING\r\n", "+PONG");
    }

private:
    enum class Stage : std::uint8_t { login, ping, role };
    static constexpr std::string_view kQuit = "QUIT\r\n";

    void ask(Stage stage, std::string_view command, std::string_view answer) {
        stage_ = stage;
        send(command);
        expect(answer);
    }

    void on_message(const std::string& line) override {
        // The text of an error can repeat a part of the command, and so of the password.
        note(stage_ == Stage::login ? line.substr(0, line.find(' ')) : line);
        if (stage_ == Stage::login) return line == "+OK" ? ask(Stage::ping, "PING\r\n", "+PONG") : refuse();
        if (stage_ == Stage::ping) return on_pong(line);
        if (line.starts_with('*') || line.starts_with('$')) return;  // the sizes of the list and of its first item
        if (line != "master" && line != "slave") return refuse();
        conclude_role(line == "master", kQuit);
    }

    void on_pong(const std::string& line) {
        const bool needs_role = account_.role != Role::any;
        if (line.starts_with("-NOAUTH"))
            return conclude(needs_role ? Verdict::bad("asks for a password; add `password_file` to the check")
                                       : Verdict::good("answered, asks for a password"),
                            kQuit);
        if (!line.starts_with("+PONG")) return refuse();
        needs_role ? ask(Stage::role, "ROLE\r\n", "master or slave") : conclude(Verdict::good("answered PING"), kQuit);
    }

    Stage stage_ = Stage::ping;
};

struct RedisPlan final : Plan {
    Account account;
    [[nodiscard]] bool closes_by_reset() const override { return false; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const override {
        return std::make_unique<RedisProbe>(account);
    }
};

Result<PlanPtr> make_redis(const Params& params) {
    auto account = account_in(params, "");
    if (!account) return std::unexpected(account.error());
    auto plan = std::make_shared<RedisPlan>();
    plan->account = *std::move(account);
    return with_optional_tls(std::move(plan), params);
}

std::span<const KeySpec> redis_keys() {
    static const std::vector<KeySpec> keys = [] {
        std::vector<KeySpec> out{{.key = "user",
                                  .shown_to = Audience::everybody,
                                  .min = 1,
                                  .max = 80,
                                  .doc = "The ACL user to log in as. It needs +ping, and +role for `role`.",
                                  .example = "\"lvsd\"",
                                  .otherwise = "the default user"},
                                 kPasswordKey,
                                 kRoleKey};
        out.insert(out.end(), keys_with_tls().begin(), keys_with_tls().end());
        return out;
    }();
    return keys;
}

}  // namespace

const Kind& redis_kind() {
    static const Kind kind{{.kind = "redis",
                            .doc = "Sends PING to Redis or Valkey, and ROLE with `role`. Without `role` and "
                                   "`password_file`, a server that asks for a password is healthy. The check fails "
                                   "while the server loads its data.",
                            .keys = redis_keys(),
                            .validate = validate_by<make_redis>,
                            .speaks = speaks_tcp,
                            .servers = kRedisServers},
                           make_redis};
    return kind;
}

}  // namespace lvs::checkers
