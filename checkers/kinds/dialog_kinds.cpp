// SPDX-License-Identifier: GPL-2.0-or-later
//
// ssh, mysql, postgres, redis, memcached, ldap, mqtt, imap, pop3, ftp: one table for each protocol, see dialog.hpp.
// tests/netns/checks/test_check_servers.py runs the checks against Debian's servers and reads the servers' logs.
#include <array>
#include <vector>

#include "checkers/kind.hpp"
#include "checkers/kinds/dialog.hpp"
#include "checkers/tls/tls.hpp"

namespace lvs::checkers {

namespace {

using namespace std::string_view_literals;
using enum Then;

// ---- the protocols ----------------------------------------------------------------------------------------

// RFC 4253 4.2. The server can send other lines before its version. After the versions both sides send packets.
constexpr std::array kSshRules{Rule{0, "SSH-2.0-", go_on, "SSH-2.0-lvsd\r\n"},
                               Rule{0, "SSH-1.99-", go_on, "SSH-2.0-lvsd\r\n"}, Rule{0, "", wait},
                               Rule{1, "packet", is_healthy}};
constexpr Dialog kSsh{.read = read_ssh, .rules = kSshRules, .healthy = "greeted"};

// The server can ask for another way to log in. An empty password is an empty packet, or a packet with a zero.
constexpr std::array kMysqlRules{Rule{0, "greeting", go_on, kLogin}, Rule{1, "ok", is_healthy, "\1\0\0\0\1"sv},
                                 Rule{1, "switch mysql_native_password", wait, "\0\0\0\3"sv},
                                 Rule{1, "switch caching_sha2_password", wait, "\1\0\0\3\0"sv}};
constexpr Dialog kMysql{.read = read_mysql, .rules = kMysqlRules, .healthy = "logged in"};

constexpr std::array kPostgresRules{
    Rule{0, "authentication 0", go_on}, Rule{0, "authentication", is_healthy, "", "answered, asks for a password"},
    Rule{0, "note", wait}, Rule{1, "ready", is_healthy, "X\0\0\0\4"sv}, Rule{1, "note", wait}};
constexpr Dialog kPostgres{.read = read_postgres, .opening = kLogin, .rules = kPostgresRules, .healthy = "logged in"};

constexpr std::array kRedisRules{Rule{0, "+PONG", is_healthy, "QUIT\r\n"},
                                 Rule{0, "-NOAUTH", is_healthy, "QUIT\r\n", "answered, asks for a password"}};
constexpr Dialog kRedis{.opening = "PING\r\n", .rules = kRedisRules, .healthy = "answered PING"};

constexpr std::array kMemcachedRules{Rule{0, "VERSION ", is_healthy, "quit\r\n"}};
constexpr Dialog kMemcached{.opening = "version\r\n", .rules = kMemcachedRules, .healthy = "answered version"};

// An anonymous bind, then an unbind. The results 8, 48 and 53 refuse anonymous clients.
constexpr auto kUnbind = "\x30\x05\x02\x01\x02\x42\x00"sv;
constexpr auto kNoStrangers = "answered, refuses anonymous clients"sv;
constexpr std::array kLdapRules{
    Rule{0, "result 0 ", is_healthy, kUnbind}, Rule{0, "result 8 ", is_healthy, kUnbind, kNoStrangers},
    Rule{0, "result 48 ", is_healthy, kUnbind, kNoStrangers}, Rule{0, "result 53 ", is_healthy, kUnbind, kNoStrangers}};
constexpr Dialog kLdap{.read = read_ldap,
                       .opening = "\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00"sv,
                       .rules = kLdapRules,
                       .healthy = "answered a bind"};

// CONNECT without a client id, for a new session; then DISCONNECT. The codes 4 and 5 refuse clients without a login.
constexpr std::array kMqttRules{Rule{0, "connack 0", is_healthy, "\xe0\x00"sv},
                                Rule{0, "connack 4", is_healthy, "", "answered, asks for a login"},
                                Rule{0, "connack 5", is_healthy, "", "answered, asks for a login"}};
constexpr Dialog kMqtt{.read = read_mqtt,
                       .opening = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x0a\x00\x00"sv,
                       .rules = kMqttRules,
                       .healthy = "accepted the connection"};

constexpr std::array kImapRules{Rule{0, "* OK", is_healthy, "a LOGOUT\r\n"},
                                Rule{0, "* PREAUTH", is_healthy, "a LOGOUT\r\n"}};
constexpr Dialog kImap{.rules = kImapRules, .healthy = "greeted"};

constexpr std::array kPop3Rules{Rule{0, "+OK", is_healthy, "QUIT\r\n"}};
constexpr Dialog kPop3{.rules = kPop3Rules, .healthy = "greeted"};

// A greeting can have several lines. Only the last one has a space after the code.
constexpr std::array kFtpRules{Rule{0, "220 ", is_healthy, "QUIT\r\n"}, Rule{0, "220", go_on},
                               Rule{1, "220 ", is_healthy, "QUIT\r\n"}, Rule{1, "", wait}};
constexpr Dialog kFtp{.rules = kFtpRules, .healthy = "greeted"};

// ---- their keys -------------------------------------------------------------------------------------------

constexpr std::array kMysqlKeys{KeySpec{.key = "user",
                                        .fallback = "lvsd",
                                        .min = 1,
                                        .max = 80,
                                        .doc = "The account to log in with. It has no password and needs no rights.",
                                        .example = "\"lvsd\""}};
constexpr std::array kPostgresKeys{
    KeySpec{.key = "user",
            .fallback = "postgres",
            .min = 1,
            .max = 63,
            .doc = "The account to log in with. The check has no password. If the server asks for one, it is healthy.",
            .example = "\"lvsd\""},
    KeySpec{.key = "database",
            .fallback = "postgres",
            .min = 1,
            .max = 63,
            .doc = "The database to connect to.",
            .example = "\"app\""}};
constexpr KeySpec kTls{.key = "tls",
                       .type = ValueType::boolean,
                       .fallback = "false",
                       .doc = "Whether to use TLS from the first byte.",
                       .example = "true"};

std::span<const KeySpec> keys_with_tls() {
    static const std::vector<KeySpec> keys = [] {
        std::vector<KeySpec> out{kTls};
        out.insert(out.end(), tls_keys().begin(), tls_keys().end());
        return out;
    }();
    return keys;
}

bool has_zero(const std::string& text) {
    return text.find('\0') != std::string::npos;
}

template <const Dialog& Of>
Result<PlanPtr> make_plain(const Params& /*params*/) {
    return make_dialog_plan(Of, "");
}

template <const Dialog& Of>
Result<PlanPtr> make_with_tls(const Params& params) {
    auto plan = make_dialog_plan(Of, "");
    if (value_or<bool>(params, "tls", false)) return wrap_in_tls(std::move(plan), params, {});
    if (auto unused = refuse_tls_keys(params, "tls = true"); !unused) return std::unexpected(unused.error());
    return plan;
}

Result<PlanPtr> make_mysql(const Params& params) {
    const auto user = value_or<std::string>(params, "user", "lvsd");
    if (user.empty() || user.size() > 80 || has_zero(user))
        return fail(std::errc::invalid_argument, "user must be the name of an account");
    return make_dialog_plan(kMysql, mysql_login(user));
}

Result<PlanPtr> make_postgres(const Params& params) {
    const auto user = value_or<std::string>(params, "user", "postgres");
    const auto database = value_or<std::string>(params, "database", "postgres");
    if (user.empty() || user.size() > 63 || has_zero(user))
        return fail(std::errc::invalid_argument, "user must be the name of an account");
    if (database.empty() || database.size() > 63 || has_zero(database))
        return fail(std::errc::invalid_argument, "database must be the name of a database");
    return make_dialog_plan(kPostgres, postgres_startup(user, database));
}

// ---- their servers ----------------------------------------------------------------------------------------

constexpr std::array kSshServers{
    ServerNote{"OpenSSH 10",
               "a penalty of 1 second; above 15 seconds the server refuses the address, and all users behind it",
               "Connect at most every 2 seconds with all checks of the server together, or exempt the directors with "
               "`PerSourcePenaltyExemptList` in sshd_config."},
    ServerNote{"OpenSSH 9", "2 lines in the log, one of them an error", "A check of kind ssh costs 1 line."}};
constexpr std::array kMysqlServers{ServerNote{
    "MariaDB",
    "a warning in the log; after 100 of them the server blocks the address, unless it has `skip_name_resolve`",
    "Use a check of kind mysql, which logs in. Each login sets the count back to 0."}};
constexpr std::array kPostgresServers{
    ServerNote{"PostgreSQL", "1 line in the log", "A check of kind postgres costs none if pg_hba.conf allows it."}};
constexpr std::array kRedisServers{ServerNote{"Redis, Valkey", "nothing", ""}};
constexpr std::array kMemcachedServers{
    ServerNote{"memcached", "nothing, or 1 line in the log", "A check of kind memcached costs none."}};
constexpr std::array kLdapServers{ServerNote{"OpenLDAP", "nothing", ""}};
constexpr std::array kMqttServers{ServerNote{"Mosquitto", "2 lines in the log, one of them can be an error",
                                             "A check of kind mqtt causes no error."}};
constexpr std::array kImapServers{
    ServerNote{"Dovecot", "1 line in the log", "A check of kind imap or pop3 says goodbye."}};
constexpr std::array kFtpServers{ServerNote{"vsftpd", "1 line in the log", ""}, ServerNote{"ProFTPD", "nothing", ""}};

template <Result<PlanPtr> (*MakePlan)(const Params&)>
Kind kind_of(KindSpec spec) {
    spec.validate = validate_by<MakePlan>;
    spec.speaks = speaks_tcp;
    return {spec, MakePlan};
}

Kind ssh_kind() {
    return kind_of<make_plain<kSsh>>(
        {.kind = "ssh",
         .doc = "Exchanges versions with an SSH server. OpenSSH 10 refuses clients that connect often without a login, "
                "see "
                "CHECKS AND SERVERS.",
         .keys = {},
         .servers = kSshServers,
         .port = 22,
         .min_interval = std::chrono::seconds(2),
         .too_often = "OpenSSH 10 refuses such clients; use a longer `interval`, or exempt this director with "
                      "PerSourcePenaltyExemptList in sshd_config"});
}

Kind mysql_kind() {
    return kind_of<make_mysql>(
        {.kind = "mysql",
         .doc = "Logs in to MariaDB or MySQL, and out again. Without the login the server would block the director. "
                "Create "
                "the account first, as in CREATE USER 'lvsd'@'192.0.2.%'.",
         .keys = kMysqlKeys,
         .servers = kMysqlServers,
         .port = 3306,
         .not_tcp = "MariaDB and MySQL block a client after 100 connections without a login; use the kind \"mysql\""});
}

}  // namespace

std::span<const Kind> dialog_kinds() {
    static const std::array kKinds{
        ssh_kind(),
        mysql_kind(),
        kind_of<make_postgres>(
            {.kind = "postgres",
             .doc =
                 "Logs in to PostgreSQL, and out again. pg_hba.conf must allow the address of the director. The check "
                 "fails while the server starts or recovers.",
             .keys = kPostgresKeys,
             .servers = kPostgresServers}),
        kind_of<make_with_tls<kRedis>>({.kind = "redis",
                                        .doc = "Sends PING to Redis or Valkey. The server must answer PONG, or ask for "
                                               "a password. The check fails while the server loads its data.",
                                        .keys = keys_with_tls(),
                                        .servers = kRedisServers}),
        kind_of<make_with_tls<kMemcached>>({.kind = "memcached",
                                            .doc = "Asks memcached for its version.",
                                            .keys = keys_with_tls(),
                                            .servers = kMemcachedServers}),
        kind_of<make_with_tls<kLdap>>({.kind = "ldap",
                                       .doc =
                                           "Sends an anonymous bind to an LDAP server. The server must accept it, or "
                                           "refuse it because it wants a login.",
                                       .keys = keys_with_tls(),
                                       .servers = kLdapServers}),
        kind_of<make_with_tls<kMqtt>>({.kind = "mqtt",
                                       .doc = "Connects to an MQTT 3.1.1 server as a client without a name. The server "
                                              "must accept it, or ask for a login.",
                                       .keys = keys_with_tls(),
                                       .servers = kMqttServers}),
        kind_of<make_with_tls<kImap>>({.kind = "imap",
                                       .doc = "Waits for the greeting of an IMAP server and logs out.",
                                       .keys = keys_with_tls(),
                                       .servers = kImapServers}),
        kind_of<make_with_tls<kPop3>>(
            {.kind = "pop3", .doc = "Waits for the greeting of a POP3 server and quits.", .keys = keys_with_tls()}),
        kind_of<make_plain<kFtp>>({.kind = "ftp",
                                   .doc = "Waits for the greeting of an FTP server and quits.",
                                   .keys = {},
                                   .servers = kFtpServers})};
    return kKinds;
}

}  // namespace lvs::checkers
