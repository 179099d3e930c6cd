// SPDX-License-Identifier: GPL-2.0-or-later
#include <errmsg.h>
#include <fmt/core.h>
#include <mysql.h>
#include <poll.h>
#include <sys/socket.h>

#include <utility>

#include "checkers/sql/io/libraries.hpp"

namespace lvs::checkers::sql {
namespace {

constexpr int kAuthenticationPlugin = 2;  // from mysql/client_plugin.h, which needs a header that Debian 12 lacks

// These login methods send only a proof of the password. caching_sha2_password sends the password itself on request.
constexpr const char* kHashingMethods = "mysql_native_password,client_ed25519,parsec";

constexpr const char* kSelfSignedAdvice =
    "; name its issuer in `ca`. A certificate that the server makes by itself needs `verify = false`";

using MyHandle = std::unique_ptr<MYSQL, Freer<mysql_close>>;

class MyConnection final : public Connection {
public:
    explicit MyConnection(InterruptibleSocket& interruptible)
        : interruptible_(interruptible), guard_(*interruptible.closer) {}
    ~MyConnection() override {
        // The library would wait for room in the socket to say goodbye.
        pollfd room{.fd = handle_ ? socket() : -1, .events = POLLOUT, .revents = 0};
        if (room.fd >= 0 && poll(&room, 1, 0) != 1) static_cast<void>(shutdown(room.fd, SHUT_RDWR));
    }

    Answer<void> log_in(const Login& login, const TlsPaths& paths) {
        if (!handle_ || !set_options(login, paths))
            return failure(Failure::Kind::local, "MariaDB Connector/C refuses an option");

        const auto address = to_string(interruptible_.target.address);
        MYSQL* done = nullptr;
        const int status = mysql_real_connect_start(
            &done, handle_.get(), address.c_str(), login.account.user.c_str(), login.account.password.c_str(),
            login.database.empty() ? nullptr : login.database.c_str(), interruptible_.target.port, nullptr, 0);
        if (status == 0) return failure(Failure::Kind::local, mysql_error(handle_.get()));

        guard_.hold(socket());
        if (const auto connected = interruptible_.connect(socket()); !connected) break_off(connected.error());
        finish(status, [&](int ready) { return mysql_real_connect_cont(&done, handle_.get(), ready); });

        if (done == nullptr || broken_) return last_error(true);
        if (login.tls >= TlsMode::required && mysql_get_ssl_cipher(handle_.get()) == nullptr)
            return failure(Failure::Kind::lost, "the server does not offer TLS");
        return {};
    }

    // A procedure has several results. The first one counts.
    Answer<Rows> query(const std::string& text) override {
        if (const auto used = interruptible_.use(socket()); !used) return std::unexpected(used.error());

        int failed = 0;
        finish(mysql_real_query_start(&failed, handle_.get(), text.data(), text.size()),
               [&](int ready) { return mysql_real_query_cont(&failed, handle_.get(), ready); });
        if (failed != 0) return last_error();

        auto rows = read_rows();
        while (!has_failed() && mysql_more_results(handle_.get()) != 0) {
            finish(mysql_next_result_start(&failed, handle_.get()),
                   [&](int ready) { return mysql_next_result_cont(&failed, handle_.get(), ready); });
            if (failed != 0) return last_error();
            read_rows();
        }
        if (has_failed()) return last_error();
        return rows;
    }

    Answer<Rows> query_within(const std::string& text, Duration limit) override {
        if (!has_limit_) {
            has_limit_ = true;
            const auto ms = limit / std::chrono::milliseconds(1);
            auto set =
                query(mariadb_connection(handle_.get()) != 0 ? fmt::format("SET max_statement_time = {} / 1000", ms)
                                                             : fmt::format("SET max_execution_time = {}", ms));
            if (!set && set.error().kind != Failure::Kind::error) return set;  // a server may lack the variable
        }
        return query(text);
    }

private:
    [[nodiscard]] int socket() const override { return mysql_get_socket(handle_.get()); }
    [[nodiscard]] bool has_failed() const { return broken_ || mysql_errno(handle_.get()) != 0; }

    bool set_options(const Login& login, const TlsPaths& paths) {
        const auto set = [this](mysql_option option, auto value) {
            return mysql_options(handle_.get(), option, &value) == 0;
        };
        const auto set_text = [this](mysql_option option, const std::string& text) {
            return text.empty() || mysql_options(handle_.get(), option, text.c_str()) == 0;
        };

        // The library would begin with the server's default method, which need not be that of the account.
        if (login.hides_password && !(set_text(MARIADB_OPT_RESTRICTED_AUTH, kHashingMethods) &&
                                      set_text(MYSQL_DEFAULT_AUTH, "mysql_native_password")))
            return false;

        constexpr std::size_t kStack = std::size_t{256} * 1024;
        const auto& source = interruptible_.binding.source;
        return set(MYSQL_OPT_NONBLOCK, kStack) && set(MYSQL_OPT_LOCAL_INFILE, 0U) &&
               set(MYSQL_OPT_SSL_ENFORCE, static_cast<my_bool>(login.tls != TlsMode::off)) &&
               set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, static_cast<my_bool>(login.tls == TlsMode::verified)) &&
               set_text(MYSQL_OPT_SSL_CA, paths.ca) && set_text(MYSQL_OPT_SSL_CERT, paths.certificate) &&
               set_text(MYSQL_OPT_SSL_KEY, paths.key) && set_text(MYSQL_SET_CHARSET_NAME, "utf8mb4") &&
               set_text(MYSQL_OPT_BIND, source ? to_string(*source) : "");
    }

    // A call that has begun must run to its end, or its memory is lost. On a closed socket it ends soon.
    void break_off(const Failure& why) {
        if (!broken_) broken_ = why;
        static_cast<void>(shutdown(socket(), SHUT_RDWR));
    }

    template <class Continue>
    void finish(int status, Continue go_on) {
        while (status != 0) {
            const bool writes = (status & MYSQL_WAIT_WRITE) != 0;
            if (!broken_)
                if (const auto ready = interruptible_.wait(writes ? POLLOUT : POLLIN); !ready) break_off(ready.error());
            const int awaited = writes ? MYSQL_WAIT_WRITE : MYSQL_WAIT_READ;
            status = go_on(broken_ ? MYSQL_WAIT_TIMEOUT : awaited);
        }
    }

    Rows read_rows() {
        Rows rows;
        if (mysql_field_count(handle_.get()) == 0) return rows;
        const std::unique_ptr<MYSQL_RES, Freer<mysql_free_result>> result(mysql_use_result(handle_.get()));
        if (!result) return rows;

        for (const auto& field : std::span(mysql_fetch_fields(result.get()), mysql_num_fields(result.get())))
            rows.columns.emplace_back(field.name != nullptr ? field.name : "");

        while (!broken_) {
            MYSQL_ROW row = nullptr;
            finish(mysql_fetch_row_start(&row, result.get()),
                   [&](int ready) { return mysql_fetch_row_cont(&row, result.get(), ready); });
            if (row == nullptr) break;

            auto& values = rows.values.emplace_back();
            for (const char* value : std::span(row, rows.columns.size()))
                values.emplace_back(value != nullptr ? value : "");
            if (rows.values.size() > Rows::kMax) break_off({Failure::Kind::lost, "the query has too many rows"});
            if (const auto within_limit = interruptible_.wait(POLLOUT); !within_limit) break_off(within_limit.error());
        }
        return rows;
    }

    [[nodiscard]] std::unexpected<Failure> last_error(bool in_login = false) const {
        constexpr unsigned kKilled = 1927, kIdleTooLong = 4031;
        if (broken_) return std::unexpected(*broken_);

        const auto number = mysql_errno(handle_.get());
        const std::string text = mysql_error(handle_.get());
        if (number == CR_PLUGIN_NOT_ALLOWED) return failure(Failure::Kind::broken_off, kPasswordIsWithheld);

        if (number == CR_SSL_CONNECTION_ERROR && text.contains("self-signed certificate"))
            return failure(Failure::Kind::broken_off, text + kSelfSignedAdvice);

        // A server says "full" and "blocked" before TLS begins. The library then has the number only in its text.
        constexpr std::string_view kUnverified = "cannot be verified: ";
        if (const auto at = text.find(kUnverified); number == CR_CONNECTION_ERROR && at != text.npos) {
            const auto quoted = text.substr(at + kUnverified.size());
            if (const auto end = quoted.find(" - "); end != quoted.npos)
                return std::unexpected(Failure{Failure::Kind::error, quoted.substr(end + 3), quoted.substr(0, end)});
        }

        const bool is_closed = number == CR_SERVER_LOST || number == CR_SERVER_GONE_ERROR ||
                               number == CR_CONNECTION_ERROR || number == kKilled || number == kIdleTooLong;
        if (is_closed) return failure(Failure::Kind::lost, text);

        const bool is_from_library =
            (number >= CR_MIN_ERROR && number <= CR_MAX_ERROR) || (number >= CER_MIN_ERROR && number <= CER_MAX_ERROR);
        if (is_from_library) return failure(in_login ? Failure::Kind::broken_off : Failure::Kind::lost, text);
        return std::unexpected(Failure{Failure::Kind::error, text, std::to_string(number)});
    }

    InterruptibleSocket& interruptible_;
    CloseGuard guard_;
    MyHandle handle_{mysql_init(nullptr)};
    std::optional<Failure> broken_;
    bool has_limit_ = false;
};

}  // namespace

Result<void> load_mysql_plugins() {
    const MyHandle handle(mysql_init(nullptr));
    if (!handle) return fail(std::errc::not_enough_memory, "start MariaDB Connector/C");
    const std::size_t largest_packet = Run::kMaxReceived;
    mysql_options(nullptr, MYSQL_OPT_MAX_ALLOWED_PACKET, &largest_packet);

    // Not every version has all of them. A login that needs a missing one says so.
    for (const auto* name :
         {"caching_sha2_password", "sha256_password", "client_ed25519", "parsec", "dialog", "mysql_clear_password"})
        mysql_client_find_plugin(handle.get(), name, kAuthenticationPlugin);
    return {};
}

Answer<ConnectionPtr> log_in_mysql(const Login& login, const TlsPaths& paths, InterruptibleSocket& interruptible) {
    auto connection = std::make_unique<MyConnection>(interruptible);
    if (const auto done = connection->log_in(login, paths); !done) return std::unexpected(done.error());
    return connection;
}

}  // namespace lvs::checkers::sql
