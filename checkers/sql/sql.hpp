// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks postgres and mysql. libpq and MariaDB Connector/C log in and carry the queries; only lvsd-dbchecker links
// them (io/). The code here decides, and sees the server only through Connection:
//
//   SqlPlan   the keys of a check, its queries, and the meaning of their rows and errors (postgres.cpp, mysql.cpp)
//   Session   one check over time: when it logs in, and which connection it asks
//
// A plan is immutable, so threads share it. One thread at a time uses a Session.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "checkers/kinds/database.hpp"
#include "lvsd/config/model/lag_meter.hpp"

namespace lvs::checkers::sql {

struct Failure {
    enum class Kind : std::uint8_t {
        local,        // this host lacks something
        unreachable,  // there is no TCP connection
        lost,         // the connection has ended, or cannot be used any more
        broken_off,   // the library has ended the login, and the server holds that against this address
        no_password,  // the server asks for a password, and the check has none
        declined,     // the check does not log in as the server demands
        error,        // the server has sent an error
    };
    Kind kind = Kind::lost;
    std::string text{};
    std::string code{};  // for `error`: PostgreSQL's SQLSTATE, or MySQL's number
};
inline constexpr const char* kPasswordIsWithheld =
    "asks for the password itself; verify the server with `tls = true`, or set `reveal_password = true`";

template <class T>
using Answer = std::expected<T, Failure>;

struct Rows {
    static constexpr std::size_t kMax = 256;  // a longer result is a failure
    std::vector<std::string> columns{};
    std::vector<std::vector<std::string>> values{};  // NULL is empty

    // Both return an empty text if there is no such value.
    [[nodiscard]] std::string_view at(std::size_t row, std::size_t column) const;
    [[nodiscard]] std::string_view named(std::size_t row, std::string_view column) const;
};

// The destructor logs out without waiting.
class Connection {
public:
    virtual ~Connection() = default;

    // Runs the statement, and blocks until all rows have come. An error of the server is a Failure of the kind `error`.
    // After any other kind the connection is unusable.
    [[nodiscard]] virtual Answer<Rows> query(const std::string& text) = 0;

    // Runs the statement like query(), and asks the server to cancel it after `limit`. With MySQL the first limit stays
    // for the connection.
    [[nodiscard]] virtual Answer<Rows> query_within(const std::string& text, Duration limit) = 0;

    // Returns the library's descriptor. The library still owns it.
    [[nodiscard]] virtual int socket() const = 0;
};
using ConnectionPtr = std::unique_ptr<Connection>;

enum class TlsMode : std::uint8_t { off, if_offered, required, verified };

struct Login {
    Account account;
    std::string database;
    TlsMode tls = TlsMode::if_offered;
    bool hides_password = false;  // there is one, and the server may get only a proof of it
    std::string server_name;
    std::string ca, certificate, key;  // PEM, or empty
};

// The hashes of the certificates that a server presents. It is empty without TLS.
using Fingerprint = std::string;

// The state that one check keeps between its runs.
struct Memory {
    Time now{};                            // the start of the present run
    std::optional<model::LagMeter> lag{};  // measures a PostgreSQL standby against the WAL that it has received
    bool is_position_refused = false;      // until the next login, because each error costs a line in the server's log
};

class SqlPlan : public Plan {
public:
    // Reads the keys that both kinds have. Fails if one of them is invalid.
    [[nodiscard]] Result<void> read(const Params& params, std::string default_user, std::string default_database);

    // Returns null, because an SQL check has a Session in place of a probe.
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const final {
        return nullptr;
    }

    // Asks for the role, and then runs the check's own query. A wrong role or a wrong row gives a failed Verdict. An
    // error of the server or the connection gives a Failure, for verdict_of().
    [[nodiscard]] Answer<Verdict> examine(Connection& connection, Duration timeout, Memory& memory) const;

    // Returns the verdict on a failed login or query. A full server, or one that asks for a password, passes if the
    // check has no question. A fault of this host gives an unchecked verdict.
    [[nodiscard]] Verdict verdict_of(const Failure& failure) const;

    Login login;
    bool stays_connected = true;
    bool demands_group = false;  // the server must be a member of a replication group

protected:
    [[nodiscard]] virtual Answer<Verdict> ask_role(Connection& connection, Memory& memory) const = 0;
    [[nodiscard]] virtual ServerCondition condition_of(const Failure& error) const = 0;

    // False if a living server is all that the check wants.
    [[nodiscard]] virtual bool has_question() const { return login.account.role != Role::any || !query_.empty(); }

    // Runs a query that only adds a position to the verdict. If the server refuses it, there are no rows.
    [[nodiscard]] static Answer<Rows> ask_position(Connection& connection, const std::string& text, Memory& memory);

    ReplicaRules replica_;

private:
    [[nodiscard]] std::string without_password(std::string_view text) const;

    std::string query_;
    std::optional<std::string> expect_;
};

// Returns `own`, followed by the keys that both kinds have.
[[nodiscard]] std::vector<KeySpec> with_common_keys(std::span<const KeySpec> own);

class Session {
public:
    // An open connection does not show whether the server takes new ones, and it delays PostgreSQL's smart shutdown.
    // So the session logs in again after this time. If an obstacle prevents that, it goes on with the old connection.
    static constexpr Duration kLoginInterval = std::chrono::seconds(10);

    // MariaDB and MySQL block an address after 100 logins that were broken off, and only a successful one resets that
    // count. So such a login is followed by a pause, which begins with a second and doubles up to this.
    static constexpr Duration kLongestPause = std::chrono::hours(24);

    // In the pause, each run makes a trial login, which the server does not count. A new certificate ends the pause. Trials
    // stop when they have added this many to the count, since the last successful login.
    static constexpr int kMostTrialErrors = 16;

    using LogIn = std::function<Answer<ConnectionPtr>()>;
    using TryLogin = std::function<Answer<Fingerprint>()>;

    // The plan outlives the session.
    Session(const SqlPlan& plan, Duration timeout, LogIn log_in, TryLogin try_login)
        : plan_(plan), timeout_(timeout), log_in_(std::move(log_in)), try_login_(std::move(try_login)) {}

    // Runs the check once, and logs in first if that is due. It blocks. A failed login or query is reported in the
    // verdict.
    [[nodiscard]] Verdict run(Time now);

    // A member of a replication group can restart between two runs, and then takes writes outside its group. The end of
    // this connection shows that in time. -1: there is none to watch.
    [[nodiscard]] int watched_socket() const { return connection_ && is_member_ ? connection_->socket() : -1; }

private:
    void log_in(Time now, bool was_connected);
    void update_pause(Time now, const Answer<ConnectionPtr>& login);
    [[nodiscard]] bool find_new_certificate();
    [[nodiscard]] Verdict examine();

    const SqlPlan& plan_;
    Duration timeout_;
    LogIn log_in_;
    TryLogin try_login_;
    ConnectionPtr connection_;
    Memory memory_;
    std::optional<Verdict> refusal_;  // the last login has failed
    Time last_login_{};
    Duration pause_{};
    std::optional<Fingerprint> fingerprint_;  // the result of the last trial in this pause
    int trial_errors_ = 0;
    bool is_member_ = plan_.demands_group;  // or its last answer came from a group
};

}  // namespace lvs::checkers::sql
