// SPDX-License-Identifier: GPL-2.0-or-later
//
// ssh, memcached, ldap, mqtt, imap, pop3, ftp: one table for each protocol, see dialog.hpp.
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

constexpr std::array kMemcachedRules{Rule{0, "VERSION ", is_healthy}};
constexpr Dialog kMemcached{
    .opening = "version\r\n", .rules = kMemcachedRules, .healthy = "answered version", .goodbye = "quit\r\n"};

// An anonymous bind, then an unbind. The results 8, 48 and 53 refuse anonymous clients.
constexpr auto kUnbind = "\x30\x05\x02\x01\x02\x42\x00"sv;
constexpr auto kNoStrangers = "answered, refuses anonymous clients"sv;
constexpr std::array kLdapRules{Rule{0, "result 0 ", is_healthy}, Rule{0, "result 8 ", is_healthy, "", kNoStrangers},
                                Rule{0, "result 48 ", is_healthy, "", kNoStrangers},
                                Rule{0, "result 53 ", is_healthy, "", kNoStrangers}};
constexpr Dialog kLdap{.read = read_ldap,
                       .opening = "\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00"sv,
                       .rules = kLdapRules,
                       .healthy = "answered a bind",
                       .goodbye = kUnbind};

// CONNECT without a client id, for a new session; then DISCONNECT. The codes 4 and 5 refuse clients without a login.
constexpr std::array kMqttRules{Rule{0, "connack 0", is_healthy},
                                Rule{0, "connack 4", is_healthy, "", "answered, asks for a login"},
                                Rule{0, "connack 5", is_healthy, "", "answered, asks for a login"}};
constexpr Dialog kMqtt{.read = read_mqtt,
                       .opening = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x0a\x00\x00"sv,
                       .rules = kMqttRules,
                       .healthy = "accepted the connection",
                       .goodbye = "\xe0\x00"sv};

constexpr std::array kImapRules{Rule{0, "* OK", is_healthy}, Rule{0, "* PREAUTH", is_healthy}};
constexpr Dialog kImap{.rules = kImapRules, .healthy = "greeted", .goodbye = "a LOGOUT\r\n"};

constexpr std::array kPop3Rules{Rule{0, "+OK", is_healthy}};
constexpr Dialog kPop3{.rules = kPop3Rules, .healthy = "greeted", .goodbye = "QUIT\r\n"};

// A greeting can have several lines. Only the last one has a space after the code.
constexpr std::array kFtpRules{Rule{0, "220 ", is_healthy}, Rule{0, "220", go_on}, Rule{1, "220 ", is_healthy},
                               Rule{1, "", wait}};
constexpr Dialog kFtp{.rules = kFtpRules, .healthy = "greeted", .goodbye = "QUIT\r\n"};

// ---- their keys -------------------------------------------------------------------------------------------

constexpr KeySpec kTls{.key = "tls",
                       .type = ValueType::boolean,
                       .fallback = "false",
                       .doc = "Whether to use TLS from the first byte.",
                       .example = "true"};

template <const Dialog& Of>
Result<PlanPtr> make_plain(const Params& /*params*/) {
    return make_dialog_plan(Of);
}

template <const Dialog& Of>
Result<PlanPtr> make_with_tls(const Params& params) {
    return with_optional_tls(make_dialog_plan(Of), params);
}

// ---- their servers ----------------------------------------------------------------------------------------

constexpr std::array kSshServers{
    ServerNote{"OpenSSH 10",
               "a penalty of 1 second; above 15 seconds the server refuses the address, and all users behind it",
               "Connect at most every 2 seconds with all checks of the server together, or exempt the directors with "
               "`PerSourcePenaltyExemptList` in sshd_config."},
    ServerNote{"OpenSSH 9", "2 lines in the log, one of them an error", "A check of kind ssh costs 1 line."}};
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

}  // namespace

std::span<const KeySpec> keys_with_tls() {
    static const std::vector<KeySpec> keys = [] {
        std::vector<KeySpec> out{kTls};
        out.insert(out.end(), tls_keys().begin(), tls_keys().end());
        return out;
    }();
    return keys;
}

Result<PlanPtr> with_optional_tls(PlanPtr plan, const Params& params) {
    if (value_or<bool>(params, "tls", false)) return wrap_in_tls(std::move(plan), params, {});
    if (auto unused = refuse_tls_keys(params, "tls = true"); !unused) return std::unexpected(unused.error());
    return plan;
}

std::span<const Kind> dialog_kinds() {
    static const std::array kKinds{
        ssh_kind(),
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
