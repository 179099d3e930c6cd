// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/core.h>
#include <libpq-fe.h>
#include <poll.h>

#include <map>

#include "checkers/sql/io/libraries.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers::sql {
namespace {

constexpr const char* kLibpqIsTooOld =
    "asks for a password, and this libpq could be made to reveal it; verify the server with `tls = true`, or set "
    "`reveal_password = true`";

using PgHandle = std::unique_ptr<PGconn, Freer<PQfinish>>;
using PgResult = std::unique_ptr<PGresult, Freer<PQclear>>;

// libpq gives the SQLSTATE of a failed login only in its message: "... failed: FATAL:  53300: sorry, ...". It may have
// tried with and without TLS. Then the attempt counts for which pg_hba.conf has a line.
Failure last_failure(const PGconn* handle) {
    constexpr std::string_view kAfterAddress = " failed: ", kAfterSeverity = ":  ", kNoLine = "28000";
    constexpr std::size_t kCode = 5;

    Failure found;
    for (auto line : split_words<std::string_view>(PQerrorMessage(handle), "\n")) {
        if (const auto at = line.find(kAfterAddress); at != line.npos) line.remove_prefix(at + kAfterAddress.size());
        if (found.text.empty()) found.text = line;

        const auto at = line.find(kAfterSeverity);
        if (at == line.npos) continue;
        line.remove_prefix(at + kAfterSeverity.size());
        if (line.find(": ") != kCode) continue;
        if (found.code.empty() || (found.code == kNoLine && !line.starts_with(kNoLine)))
            found = {Failure::Kind::error, std::string(line.substr(kCode + 2)), std::string(line.substr(0, kCode))};
    }
    return found;
}

Answer<Rows> rows_of(const PGresult* result) {
    const auto field = [result](int name) {
        const char* text = PQresultErrorField(result, name);
        return std::string(text != nullptr ? text : "");
    };

    if (PQresultStatus(result) == PGRES_FATAL_ERROR) {
        if (field(PG_DIAG_SEVERITY_NONLOCALIZED) == "ERROR" || field(PG_DIAG_SEVERITY) == "ERROR")
            return std::unexpected(
                Failure{Failure::Kind::error, field(PG_DIAG_MESSAGE_PRIMARY), field(PG_DIAG_SQLSTATE)});
        return failure(Failure::Kind::lost, "connection closed: " + field(PG_DIAG_MESSAGE_PRIMARY));
    }
    if (PQresultStatus(result) != PGRES_TUPLES_OK && PQresultStatus(result) != PGRES_COMMAND_OK)
        return failure(Failure::Kind::lost, "the answer to the query is no table");
    if (static_cast<std::size_t>(PQntuples(result)) > Rows::kMax)
        return failure(Failure::Kind::lost, "the query has too many rows");

    Rows rows;
    for (int column = 0; column < PQnfields(result); ++column)
        rows.columns.emplace_back(PQfname(result, column));
    for (int row = 0; row < PQntuples(result); ++row) {
        auto& values = rows.values.emplace_back();
        for (int column = 0; column < PQnfields(result); ++column)
            values.emplace_back(PQgetvalue(result, row, column));
    }
    return rows;
}

class PgConnection final : public Connection {
public:
    PgConnection(CloseGuard guard, PgHandle handle, InterruptibleSocket& interruptible)
        : guard_(std::move(guard)), handle_(std::move(handle)), interruptible_(interruptible) {}

    // The result of the last statement counts.
    Answer<Rows> query(const std::string& text) override {
        if (const auto used = interruptible_.use(PQsocket(handle_.get())); !used) return std::unexpected(used.error());
        if (PQsendQuery(handle_.get(), text.c_str()) == 0) return lost();

        Answer<Rows> rows;
        while (rows || rows.error().kind == Failure::Kind::error) {
            if (const auto ready = await_result(); !ready) return std::unexpected(ready.error());
            const PgResult result(PQgetResult(handle_.get()));
            if (!result) break;
            rows = rows_of(result.get());
        }
        return rows;
    }

    // The setting ends with the implicit transaction, so it reaches no other client of a pooler.
    Answer<Rows> query_within(const std::string& text, Duration limit) override {
        return query(fmt::format("set local statement_timeout = {}; {}", limit / std::chrono::milliseconds(1), text));
    }

private:
    [[nodiscard]] int socket() const override { return PQsocket(handle_.get()); }
    [[nodiscard]] std::unexpected<Failure> lost() const {
        return failure(Failure::Kind::lost, last_failure(handle_.get()).text);
    }

    Answer<void> await_result() {
        while (PQisBusy(handle_.get()) != 0) {
            const bool has_unsent = PQflush(handle_.get()) == 1;
            if (const auto ready = interruptible_.wait(has_unsent ? POLLIN | POLLOUT : POLLIN); !ready)
                return std::unexpected(ready.error());
            if (PQconsumeInput(handle_.get()) == 0) return lost();
        }
        return {};
    }

    CloseGuard guard_;
    PgHandle handle_;
    InterruptibleSocket& interruptible_;
};

// Before version 16, libpq sends the password itself to any server that asks for it.
bool can_hide_password() {
    return PQlibVersion() >= 160000;
}

Failure login_failure(const PGconn* handle, const Login& login) {
    const bool lacks_password = PQconnectionNeedsPassword(handle) != 0;
    if (lacks_password && login.hides_password) return {Failure::Kind::declined, kLibpqIsTooOld};
    if (lacks_password) return {Failure::Kind::no_password};

    // libpq has only words for this.
    auto last = last_failure(handle);
    if (last.text.contains("requested a cleartext password")) return {Failure::Kind::declined, kPasswordIsWithheld};
    return last;
}

PgHandle start_login(const Login& login, const TlsPaths& paths, const Endpoint& target) {
    constexpr std::array kModes{"disable", "prefer", "require", "verify-full"};  // by TlsMode
    const auto address = to_string(target.address);
    std::map<std::string, std::string> settings{{"hostaddr", address},
                                                {"host", login.server_name.empty() ? address : login.server_name},
                                                {"port", std::to_string(target.port)},
                                                {"user", login.account.user},
                                                {"password", login.account.password},
                                                {"dbname", login.database},
                                                {"application_name", "lvsd"},
                                                {"gssencmode", "disable"},
                                                {"sslmode", kModes.at(static_cast<std::size_t>(login.tls))},
                                                {"sslrootcert", paths.ca},
                                                {"sslcert", paths.certificate},
                                                {"sslkey", paths.key}};
    if (login.hides_password && can_hide_password())
        settings["require_auth"] = "!password";
    else if (login.hides_password)
        settings["password"] = "";

    std::vector<const char*> keys, values;
    for (const auto& [key, value] : settings) {
        keys.push_back(key.c_str());
        values.push_back(value.c_str());
    }
    keys.push_back(nullptr);
    values.push_back(nullptr);
    return PgHandle(PQconnectStartParams(keys.data(), values.data(), 0));
}

}  // namespace

Answer<ConnectionPtr> log_in_postgres(const Login& login, const TlsPaths& paths, InterruptibleSocket& interruptible) {
    CloseGuard guard(*interruptible.closer);
    auto handle = start_login(login, paths, interruptible.target);
    if (PQstatus(handle.get()) != CONNECTION_STARTED)
        return failure(Failure::Kind::local, last_failure(handle.get()).text);
    PQsetErrorVerbosity(handle.get(), PQERRORS_VERBOSE);
    PQsetNoticeProcessor(
        handle.get(), [](void*, const char*) {}, nullptr);

    for (auto state = PGRES_POLLING_WRITING; state != PGRES_POLLING_OK; state = PQconnectPoll(handle.get())) {
        if (state == PGRES_POLLING_FAILED) return std::unexpected(login_failure(handle.get(), login));
        if (PQstatus(handle.get()) == CONNECTION_STARTED) {
            guard.hold(PQsocket(handle.get()));
            if (const auto connected = interruptible.connect(PQsocket(handle.get())); !connected)
                return std::unexpected(connected.error());
        } else if (const auto ready = interruptible.wait(state == PGRES_POLLING_READING ? POLLIN : POLLOUT); !ready) {
            return std::unexpected(ready.error());
        }
    }
    PQsetnonblocking(handle.get(), 1);
    return std::make_unique<PgConnection>(std::move(guard), std::move(handle), interruptible);
}

}  // namespace lvs::checkers::sql
