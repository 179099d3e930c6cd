// SPDX-License-Identifier: GPL-2.0-or-later
//
// postgres: logs in, and asks for the role with a query. The parameter in_hot_standby would save the query, but PgBouncer
// repeats an old value. Sources: PostgreSQL's "Message Formats", RFC 5802 and RFC 7677 (SCRAM).
#include <fmt/core.h>

#include <map>

#include "checkers/kinds/database.hpp"
#include "checkers/tls/digests.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {

namespace {

using namespace std::string_literals;

// The server chooses the number, and other checks wait meanwhile. PostgreSQL's default is 4096.
constexpr std::uint64_t kMaxIterations = 65536;

constexpr std::array kPostgresKeys{
    KeySpec{.key = "user",
            .shown_to = Audience::everybody,
            .fallback = "postgres",
            .min = 1,
            .max = 63,
            .doc = "The account to log in with. It needs no rights. Without `role` and `password_file`, a server that "
                   "asks for a password is healthy.",
            .example = "\"lvsd\""},
    KeySpec{.key = "database",
            .shown_to = Audience::everybody,
            .fallback = "postgres",
            .min = 1,
            .max = 63,
            .doc = "The database to connect to.",
            .example = "\"app\""},
    kPasswordKey, kRoleKey};
constexpr std::array kPostgresServers{
    ServerNote{"PostgreSQL", "1 line in the log", "A check of kind postgres costs none if pg_hba.conf allows it."}};

std::size_t number_at(std::string_view text, std::size_t at) {
    return byte_at(text, at) << 24U | byte_at(text, at + 1) << 16U | byte_at(text, at + 2) << 8U |
           byte_at(text, at + 3);
}

std::string four_bytes(std::size_t number) {
    return {0, 0, static_cast<char>(number >> 8U), static_cast<char>(number & 0xffU)};
}

// `type` is empty for the first message.
std::string postgres_message(std::string type, const std::string& body) {
    return type.append(four_bytes(body.size() + 4)).append(body);
}

// A message without its length: the type, then the body.
std::optional<std::string> read_postgres(std::string& pending) {
    if (pending.size() < 5) return std::nullopt;
    const auto size = number_at(pending, 1);
    if (size < 4 || size > kMaxDialogMessage) return '\0' + take_all(pending);
    if (pending.size() < size + 1) return std::nullopt;
    return take(pending, size + 1).erase(1, 4);
}

// A field of an error message: 'C' is the code, 'M' the text.
std::string_view error_field(std::string_view fields, char wanted) {
    while (!fields.empty() && fields.front() != '\0') {
        const auto value = until_zero(fields.substr(1));
        if (fields.front() == wanted) return value;
        fields = after(fields, value.size() + 2);
    }
    return {};
}

// The value of `name` in "r=abc,s=def".
std::string_view scram_field(std::string_view text, std::string_view name) {
    while (!text.empty()) {
        const auto field = text.substr(0, text.find(','));
        if (field.starts_with(name)) return field.substr(name.size());
        text = after(text, field.size() + 1);
    }
    return {};
}

struct PostgresPlan final : Plan {
    Account account;
    std::string startup;
    // Salted passwords by salt and iterations; kept between runs, without influence on verdicts.
    mutable std::map<std::pair<std::string, std::uint32_t>, std::string> salted;

    [[nodiscard]] const std::string& salted_password(const std::string& salt, std::uint32_t iterations) const {
        if (salted.size() > 256) salted.clear();
        auto& known = salted[{salt, iterations}];
        if (known.empty()) known = digests::pbkdf2_sha256(account.password, salt, iterations);
        return known;
    }
    [[nodiscard]] bool closes_by_reset() const override { return false; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class PostgresProbe final : public DatabaseProbe {
public:
    PostgresProbe(const PostgresPlan& plan, std::uint64_t seed)
        : DatabaseProbe(read_postgres, plan.account), plan_(plan), seed_(seed) {
        send(plan.startup);
        expect("authentication 0");
    }

private:
    // Each stage names the message that comes next, so the server cannot make the probe repeat a step.
    enum class Stage : std::uint8_t { method, challenge, signature, accepted, ready, row, end };
    enum : std::size_t { kAccepted = 0, kMd5 = 5, kSasl = 10, kChallenge = 11, kSignature = 12 };

    void on_message(const std::string& message) override {
        const char type = message.front();
        const auto body = after(message, 1);
        if (type == 'R') return on_authentication(number_at(body, 0), after(body, 4));
        note(type == 'E'    ? fmt::format("error {} {}", error_field(body, 'C'), error_field(body, 'M'))
             : type == '\0' ? std::string(body)
             : type == 'Z'  ? "ready"
                            : fmt::format("note {}", type));
        if (type == 'E' || type == '\0') return refuse();
        if (type == 'Z') return on_ready();
        if (type != 'D' || stage_ != Stage::row) return;
        is_primary_ = body == "\0\1\0\0\0\1f"s;  // one column of one byte
        if (!is_primary_ && body != "\0\1\0\0\0\1t"s) return refuse();
        enter(Stage::end, "ready");
    }

    void enter(Stage stage, std::string_view expected) {
        stage_ = stage;
        expect(expected);
    }

    void on_ready() {
        const auto goodbye = postgres_message("X", "");
        if (stage_ == Stage::end) return conclude_role(is_primary_, goodbye);
        if (stage_ != Stage::ready) return refuse();
        if (account_.role == Role::any) return conclude(Verdict::good("logged in"), goodbye);
        send(postgres_message("Q", "select pg_catalog.pg_is_in_recovery()\0"s));
        enter(Stage::row, "a row");
    }

    void on_authentication(std::size_t code, std::string_view data) {
        note(fmt::format("authentication {}", code));
        if (code == kAccepted && (stage_ == Stage::method || stage_ == Stage::accepted))
            return enter(Stage::ready, "ready");
        if (code == kChallenge && stage_ == Stage::challenge) return on_challenge(data);
        if (code == kSignature && stage_ == Stage::signature) {
            if (signature_.empty() || scram_field(data, "v=") != signature_)
                return conclude(Verdict::bad("the server cannot prove that it knows the password"));
            return enter(Stage::accepted, "authentication 0");
        }
        stage_ == Stage::method ? log_in(code, data) : refuse();
    }

    void log_in(std::size_t code, std::string_view data) {
        using namespace digests;
        if (account_.password.empty())
            return conclude(account_.role == Role::any
                                ? Verdict::good("answered, asks for a password")
                                : Verdict::bad("asks for a password; add `password_file` to the check"));
        if (code == kMd5) {
            const auto stored = to_hex(md5(account_.password + account_.user));
            send(postgres_message("p", "md5" + to_hex(md5(stored + std::string(data.substr(0, 4)))) + '\0'));
            return enter(Stage::accepted, "authentication 0");
        }
        if (code != kSasl || !data.contains("SCRAM-SHA-256\0"s))
            return conclude(Verdict::bad(fmt::format(
                "asks for authentication {}; allow scram-sha-256 or md5 for the check in pg_hba.conf", code)));
        nonce_ = to_base64(sha256(std::to_string(seed_)).substr(0, 18));
        const auto first = "n,,n=,r=" + nonce_;
        send(postgres_message("p", "SCRAM-SHA-256\0"s + four_bytes(first.size()) + first));
        enter(Stage::challenge, "authentication 11");
    }

    void on_challenge(std::string_view challenge) {
        using namespace digests;
        constexpr std::size_t kLongest = 512;
        const auto nonce = scram_field(challenge, "r=");
        const auto salt = from_base64(scram_field(challenge, "s="));
        const auto iterations = parse_number(scram_field(challenge, "i=")).value_or(0);
        if (challenge.size() > kLongest || !nonce.starts_with(nonce_) || salt.empty() || iterations == 0)
            return conclude(Verdict::bad("the SCRAM challenge is not valid"));
        if (iterations > kMaxIterations)
            return conclude(Verdict::bad(
                fmt::format("the password has {} SCRAM iterations, expected at most {}", iterations, kMaxIterations)));
        const auto& salted = plan_.salted_password(salt, static_cast<std::uint32_t>(iterations));
        const auto answer = fmt::format("c=biws,r={}", nonce);
        const auto exchange = fmt::format("n=,r={},{},{}", nonce_, challenge, answer);
        const auto key = hmac_sha256(salted, "Client Key");
        send(postgres_message("p", answer + ",p=" + to_base64(masked(key, hmac_sha256(sha256(key), exchange)))));
        signature_ = to_base64(hmac_sha256(hmac_sha256(salted, "Server Key"), exchange));
        enter(Stage::signature, "authentication 12");
    }

    const PostgresPlan& plan_;
    std::uint64_t seed_;
    Stage stage_ = Stage::method;
    std::string nonce_, signature_;  // ours, and the one that the server must send
    bool is_primary_ = false;
};

std::unique_ptr<Probe> PostgresPlan::start(const Endpoint& /*target*/, std::uint64_t seed) const {
    return std::make_unique<PostgresProbe>(*this, seed);
}

Result<PlanPtr> make_postgres(const Params& params) {
    auto account = account_in(params, "postgres");
    if (!account) return std::unexpected(account.error());
    const auto database = value_or<std::string>(params, "database", "postgres");
    if (database.empty() || database.size() > 63 || database.contains('\0'))
        return fail(std::errc::invalid_argument, "database must be the name of a database");
    auto plan = std::make_shared<PostgresPlan>();
    plan->account = *std::move(account);
    plan->startup = postgres_message(
        "", "\0\3\0\0user\0"s + plan->account.user + "\0database\0"s + database + "\0application_name\0lvsd\0\0"s);
    return plan;
}

}  // namespace

const Kind kPostgres{{.kind = "postgres",
                      .doc = "Logs in to PostgreSQL without TLS, and out again. pg_hba.conf must allow the address of "
                             "the director, by the method scram-sha-256, md5 or trust. The check fails while the "
                             "server starts or recovers. With `role` it asks pg_is_in_recovery().",
                      .keys = kPostgresKeys,
                      .validate = validate_by<make_postgres>,
                      .speaks = speaks_tcp,
                      .servers = kPostgresServers},
                     make_postgres};

}  // namespace lvs::checkers
