// SPDX-License-Identifier: GPL-2.0-or-later
//
// mysql: logs in, and asks for the state of a Galera node and for the role. Sources: the "Client/Server Protocol" of
// MariaDB and of MySQL.
#include <fmt/core.h>

#include <utility>

#include "checkers/kinds/database.hpp"
#include "checkers/tls/digests.hpp"

namespace lvs::checkers {

namespace {

using namespace std::string_literals;

constexpr std::string_view kNative = "mysql_native_password", kCaching = "caching_sha2_password";
constexpr std::size_t kScramble = 20;  // bytes

constexpr std::array kMysqlKeys{
    KeySpec{.key = "user",
            .shown_to = Audience::everybody,
            .fallback = "lvsd",
            .min = 1,
            .max = 80,
            .doc = "The account to log in with. It needs no rights.",
            .example = "\"lvsd\""},
    kPasswordKey, kRoleKey,
    KeySpec{.key = "galera",
            .type = ValueType::boolean,
            .doc = "With `true`, the server must be a Galera node in the state Synced.",
            .example = "true"},
    KeySpec{.key = "get_server_public_key",
            .type = ValueType::boolean,
            .doc = "After each start, a server with caching_sha2_password wants the password itself once. With `true`, "
                   "the check encrypts it with a key that the server sends, so any host that answers can read it.",
            .example = "true"}};
constexpr std::array kMysqlServers{ServerNote{
    "MariaDB",
    "a warning in the log; after 100 of them the server blocks the address, unless it has `skip_name_resolve`",
    "Use a check of kind mysql, which logs in. Each login sets the count back to 0."}};

// A packet becomes 'p', its sequence number, and its payload, which is not empty.
std::optional<std::string> read_mysql(std::string& pending) {
    if (pending.size() < 4) return std::nullopt;
    const auto size = byte_at(pending, 0) | byte_at(pending, 1) << 8U | byte_at(pending, 2) << 16U;
    if (size == 0 || size > kMaxDialogMessage) return take_all(pending);
    if (pending.size() < size + 4) return std::nullopt;
    return take(pending, size + 4).substr(2).replace(0, 1, "p");
}

std::string mysql_packet(std::size_t sequence, const std::string& payload) {
    return std::string{static_cast<char>(payload.size() & 0xffU), static_cast<char>(payload.size() >> 8U), 0,
                       static_cast<char>(sequence & 0xffU)} +
           payload;
}

// An error has a code, then perhaps '#' and an SQLSTATE of five characters, then its text.
std::string describe_mysql(std::string_view payload) {
    if (payload.front() == '\xff')
        return fmt::format("error {} {}", byte_at(payload, 1) | byte_at(payload, 2) << 8U,
                           after(payload, byte_at(payload, 3) == '#' ? 9 : 3));
    if (payload.front() == '\xfe') return fmt::format("switch {}", until_zero(payload.substr(1)));
    return fmt::format("packet {}", byte_at(payload, 0));
}

// Proves the password without revealing it.
std::string scrambled(std::string_view method, const std::string& password, const std::string& scramble) {
    using namespace digests;
    if (password.empty()) return {};
    if (method == kNative) return masked(sha1(password), sha1(scramble + sha1(sha1(password))));
    return masked(sha256(password), sha256(sha256(sha256(password)) + scramble));
}

struct MysqlPlan final : Plan {
    Account account;
    bool galera = false;
    bool gets_key = false;
    [[nodiscard]] bool closes_by_reset() const override { return false; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class MysqlProbe final : public DatabaseProbe {
public:
    explicit MysqlProbe(const MysqlPlan& plan) : DatabaseProbe(read_mysql, plan.account), plan_(plan) {
        expect("greeting");
    }

private:
    // The stages only go forward, so the server cannot make the probe repeat a step.
    enum class Stage : std::uint8_t { greeting, login, switched, key, encrypted, galera, role };

    void on_message(const std::string& message) override {
        const bool is_packet = message.starts_with('p');
        const auto payload = after(message, 2);
        note(is_packet ? describe_mysql(payload) : message);
        sequence_ = byte_at(message, 1) + 1;
        if (!is_packet || payload.front() == '\xff') return refuse();
        if (stage_ == Stage::greeting) return payload.front() == '\x0a' ? log_in(payload) : refuse();
        stage_ < Stage::galera ? on_login(payload) : on_result(payload);
    }

    // The greeting has the scramble in two parts, and then the server's usual method. The capabilities of the answer are
    // CLIENT_LONG_PASSWORD, CLIENT_PROTOCOL_41, CLIENT_SECURE_CONNECTION and CLIENT_PLUGIN_AUTH.
    void log_in(std::string_view greeting) {
        const auto rest = after(greeting, until_zero(greeting).size() + 1 + 4);
        scramble_ = std::string(rest.substr(0, 8)).append(after(rest, 27).substr(0, kScramble - 8));
        const auto method = !account_.password.empty() && until_zero(after(rest, 40)) == kCaching ? kCaching : kNative;
        const auto proof = scrambled(method, account_.password, scramble_);
        send(mysql_packet(sequence_, "\x01\x82\x08\x00\x00\x00\x00\x01\x21"s + std::string(23, '\0') + account_.user +
                                         '\0' + static_cast<char>(proof.size()) + proof + std::string(method) + '\0'));
        stage_ = Stage::login;
        expect("ok");
    }

    // caching_sha2_password accepts the proof only after the server has once seen the password itself.
    void on_login(std::string_view payload) {
        if (payload.front() == '\0') return ask_next();
        if (payload.front() == '\xfe' && stage_ == Stage::login) return switch_method(payload.substr(1));
        if (payload == "\1\3") return;  // the proof is accepted
        if (payload == "\1\4" && stage_ < Stage::key) {
            if (!plan_.gets_key)
                return conclude(Verdict::bad("the server wants the password itself; see `get_server_public_key`"));
            stage_ = Stage::key;
            return send(mysql_packet(sequence_, "\2"));
        }
        if (payload.front() != '\1' || stage_ != Stage::key) return refuse();
        const auto secret = digests::encrypt(payload.substr(1), digests::masked(account_.password + '\0', scramble_));
        if (secret.empty()) return conclude(Verdict::bad("the password cannot be encrypted with the server's key"));
        stage_ = Stage::encrypted;
        send(mysql_packet(sequence_, secret));
    }

    void switch_method(std::string_view request) {
        const auto method = until_zero(request);
        if (method != kNative && method != kCaching) return refuse();
        scramble_ = after(request, method.size() + 1).substr(0, kScramble);
        const auto proof = scrambled(method, account_.password, scramble_);
        send(mysql_packet(sequence_, proof.empty() && method == kCaching ? "\0"s : proof));
        stage_ = Stage::switched;
    }

    // SHOW also works on a Galera node that refuses other queries.
    void ask_next() {
        const bool asks_galera = plan_.galera && stage_ < Stage::galera;
        if (!asks_galera && account_.role == Role::any)
            return conclude(Verdict::good(plan_.galera ? "is synced" : "logged in"), goodbye());
        stage_ = asks_galera ? Stage::galera : Stage::role;
        send(mysql_packet(0, asks_galera ? "\3SHOW GLOBAL STATUS LIKE 'wsrep_local_state'"
                                         : "\3SHOW GLOBAL VARIABLES LIKE 'read_only'"));
        expect("a row");
        has_columns_ = false;
        value_.clear();
    }

    // The columns and the rows each end with a packet EOF. A row has a name and a value, each behind its length.
    void on_result(std::string_view payload) {
        if (payload.front() != '\xfe') {
            if (has_columns_) value_ = after(payload, byte_at(payload, 0) + 2);
            return;
        }
        if (!std::exchange(has_columns_, true)) return;
        if (stage_ == Stage::galera && value_ == "4") return ask_next();
        if (stage_ == Stage::role && !value_.empty()) return conclude_role(value_ == "OFF", goodbye(), !plan_.galera);
        if (stage_ == Stage::role) return conclude(Verdict::bad("has no variable read_only"), goodbye());
        const auto state = parse_number(value_);
        conclude(
            Verdict::bad(state ? fmt::format("is not synced: wsrep_local_state is {}", *state) : "is no Galera node"),
            goodbye());
    }

    [[nodiscard]] static std::string goodbye() { return mysql_packet(0, "\1"); }

    const MysqlPlan& plan_;
    Stage stage_ = Stage::greeting;
    std::size_t sequence_ = 0;  // the number of our next packet in the login
    std::string scramble_, value_;
    bool has_columns_ = false;
};

std::unique_ptr<Probe> MysqlPlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<MysqlProbe>(*this);
}

Result<PlanPtr> make_mysql(const Params& params) {
    auto account = account_in(params, "lvsd");
    if (!account) return std::unexpected(account.error());
    auto plan = std::make_shared<MysqlPlan>();
    plan->account = *std::move(account);
    plan->galera = value_or<bool>(params, "galera", false);
    plan->gets_key = value_or<bool>(params, "get_server_public_key", false);
    return plan;
}

}  // namespace

const Kind kMysql{
    {.kind = "mysql",
     .doc = "Logs in to MariaDB or MySQL without TLS, and out again. Without the login the server would block the "
            "director. Create the account first, as in CREATE USER 'lvsd'@'192.0.2.%'. A password needs the plugin "
            "mysql_native_password or caching_sha2_password. A server with `read_only` is a replica.",
     .keys = kMysqlKeys,
     .validate = validate_by<make_mysql>,
     .speaks = speaks_tcp,
     .servers = kMysqlServers,
     .port = 3306,
     .not_tcp = "MariaDB and MySQL block a client after 100 connections without a login; use the kind \"mysql\""},
    make_mysql};

}  // namespace lvs::checkers
