// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/sql.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "checkers/reason.hpp"
#include "checkers/tls/tls.hpp"

namespace lvs::checkers::sql {
namespace {

constexpr std::array kCommonKeys{
    kPasswordKey,
    kRoleKey,
    kMaxLagKey,
    kRequireReplicationKey,
    KeySpec{.key = "query",
            .min = 1,
            .max = 4096,
            .doc = "An SQL statement that must succeed, with at most 256 rows. With `role`, it runs only on servers "
                   "that have the role.",
            .example = "\"select state from maintenance\""},
    KeySpec{.key = "expect",
            .shown_to = Audience::admins,
            .max = 1024,
            .doc = "The whole text of the first column in the first row of `query`. True is \"t\" in PostgreSQL, and "
                   "\"1\" in MariaDB and MySQL.",
            .example = "\"open\""},
    KeySpec{.key = "keep_connection",
            .type = ValueType::boolean,
            .doc = "With `true`, the connection stays open, and a new login replaces it every 10 s. With `false`, each "
                   "run logs in and out.",
            .example = "false",
            .otherwise = "true"},
    KeySpec{.key = "reveal_password",
            .type = ValueType::boolean,
            .doc =
                "Whether a server that asks for the password itself gets it. Without verified TLS, any host that "
                "answers can then read the password. With `false`, the check logs in only where its library promises "
                "to send a mere proof: to PostgreSQL from libpq 16 on, and to MariaDB and MySQL by every method but "
                "caching_sha2_password, sha256_password, PAM and LDAP.",
            .example = "true",
            .otherwise = "true only with verified TLS"},
    KeySpec{.key = "tls",
            .type = ValueType::boolean,
            .doc = "With `true`, the check demands TLS and verifies the certificate. With `false`, it never uses TLS.",
            .example = "true",
            .otherwise = "TLS if the server offers it, without verification"},
    KeySpec{.key = "verify",
            .type = ValueType::boolean,
            .doc = "With `tls = true`: whether the client library verifies the certificate and its name.",
            .example = "false",
            .otherwise = "true"}};

std::string text_in(const Params& params, std::string_view key) {
    const auto file = file_in(params, key);
    return file.text ? *file.text : "";
}

Result<void> read_tls(const Params& params, Login& login) {
    if (!value_or<bool>(params, "tls", false)) {
        login.tls = params.contains("tls") ? TlsMode::off : TlsMode::if_offered;
        if (value_or<bool>(params, "verify", false))
            return fail(std::errc::invalid_argument, "verify needs tls = true");
        return refuse_tls_keys(params, "tls = true");
    }

    if (const auto valid = with_tls(nullptr, params, {}); !valid) return std::unexpected(valid.error());
    login.tls = value_or<bool>(params, "verify", true) ? TlsMode::verified : TlsMode::required;
    login.server_name = value_or<std::string>(params, "server_name", "");
    if (login.server_name.find_first_of(",/@ ") != std::string::npos)
        return fail(std::errc::invalid_argument, "server_name must be a host name");

    login.ca = text_in(params, "ca");
    login.certificate = text_in(params, "certificate");
    login.key = params.contains("key") ? text_in(params, "key") : login.certificate;
    if (login.tls == TlsMode::verified) return {};
    return refuse_keys(params, {"ca"}, "has no effect with verify = false; remove one of them");
}

}  // namespace

std::string_view Rows::at(std::size_t row, std::size_t column) const {
    if (row >= values.size() || column >= values[row].size()) return {};
    return values[row][column];
}

std::string_view Rows::named(std::size_t row, std::string_view column) const {
    return at(row, static_cast<std::size_t>(std::ranges::find(columns, column) - columns.begin()));
}

std::vector<KeySpec> with_common_keys(std::span<const KeySpec> own) {
    std::vector<KeySpec> out(own.begin(), own.end());
    out.insert(out.end(), kCommonKeys.begin(), kCommonKeys.end());
    for (const auto& key : tls_keys())
        if (key.type == ValueType::file) out.push_back(key);
    return out;
}

Result<void> SqlPlan::read(const Params& params, std::string default_user, std::string default_database) {
    auto account = account_in(params, std::move(default_user));
    if (!account) return std::unexpected(account.error());
    login.account = *std::move(account);
    login.database = value_or(params, "database", std::move(default_database));
    if (login.database.contains('\0'))
        return fail(std::errc::invalid_argument, "database must be the name of a database");

    const auto replica = replica_rules_in(params);
    if (!replica) return std::unexpected(replica.error());
    replica_ = *replica;
    stays_connected = value_or<bool>(params, "keep_connection", true);

    query_ = value_or<std::string>(params, "query", "");
    if (query_.contains('\0')) return fail(std::errc::invalid_argument, "query must not have a NUL byte");
    if (const auto* text = param<std::string>(params, "expect")) expect_ = *text;
    if (expect_ && query_.empty()) return fail(std::errc::invalid_argument, "expect needs query");

    if (auto valid = read_tls(params, login); !valid) return valid;
    const bool is_trusted = login.tls == TlsMode::verified || value_or<bool>(params, "get_server_public_key", false);
    login.hides_password = !login.account.password.empty() && !value_or<bool>(params, "reveal_password", is_trusted);
    return {};
}

Answer<Rows> SqlPlan::ask_position(Connection& connection, const std::string& text, Memory& memory) {
    if (memory.is_position_refused) return Rows{};

    auto rows = connection.query(text);
    if (rows || rows.error().kind != Failure::Kind::error) return rows;
    memory.is_position_refused = true;
    return Rows{};
}

Answer<Verdict> SqlPlan::examine(Connection& connection, Duration timeout, Memory& memory) const {
    auto verdict = ask_role(connection, memory);
    if (!verdict || query_.empty()) return verdict;
    if (verdict->outcome != Outcome::ok && verdict->finding.condition != ServerCondition::donor) return verdict;

    const auto rows = connection.query_within(query_, timeout);
    if (!rows) {
        auto failure = rows.error();
        if (failure.kind == Failure::Kind::error)
            failure.text = "in `query`: " + without_echo(without_password(failure.text), query_);
        return std::unexpected(std::move(failure));
    }

    if (!expect_) return verdict;
    if (rows->values.empty()) return failed_despite(*verdict, "expected the text of `expect`, got no row");
    if (rows->at(0, 0) == *expect_) return verdict;
    return failed_despite(*verdict, "expected the text of `expect`, got " + excerpt(without_password(rows->at(0, 0))));
}

Verdict SqlPlan::verdict_of(const Failure& failure) const {
    const auto text = without_password(failure.text);
    switch (failure.kind) {
        case Failure::Kind::local:
            return Verdict::skipped("not checked: " + text);
        case Failure::Kind::unreachable:
            return Verdict::bad(text, ServerCondition::gone);
        case Failure::Kind::lost:
        case Failure::Kind::broken_off:
            return Verdict::bad(text);
        case Failure::Kind::no_password:
            if (!has_question()) return Verdict::good("answered, asks for a password");
            return Verdict::bad("asks for a password; add `password_file` to the check",
                                ServerCondition::login_refused);
        case Failure::Kind::declined:
            return Verdict::bad(failure.text, ServerCondition::login_refused);
        case Failure::Kind::error:
            break;
    }

    auto verdict = Verdict::bad(fmt::format("error {} {}", failure.code, text), condition_of(failure));
    if (verdict.finding.condition == ServerCondition::full && !has_question()) verdict.outcome = Outcome::ok;
    return verdict;
}

std::string SqlPlan::without_password(std::string_view text) const {
    const auto& password = login.account.password;
    return std::string(!password.empty() && text.contains(password) ? "(a text with the password)" : text);
}

}  // namespace lvs::checkers::sql
