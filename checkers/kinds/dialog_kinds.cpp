// SPDX-License-Identifier: GPL-2.0-or-later
//
// ssh, memcached, ldap, mqtt, imap, pop3, ftp: one table for each protocol, see dialog.hpp.
// tests/netns/checks/test_check_servers.py runs the checks against Debian's servers and reads the servers' logs.
#include <array>
#include <vector>

#include "checkers/kind.hpp"
#include "checkers/kinds/dialog.hpp"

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

// Dovecot says this in place of its greeting while nobody can log in.
constexpr Rule kImapCannotLogIn{0, "* OK Waiting for authentication", wait};
constexpr std::array kImapRules{kImapCannotLogIn, Rule{0, "* OK", is_healthy}, Rule{0, "* PREAUTH", is_healthy}};
constexpr Dialog kImap{.rules = kImapRules, .healthy = "greeted", .goodbye = "a LOGOUT\r\n"};

constexpr std::array kPop3Rules{Rule{0, "+OK", is_healthy}};
constexpr Dialog kPop3{.rules = kPop3Rules, .healthy = "greeted", .goodbye = "QUIT\r\n"};

// A greeting can have several lines. Only the last one has a space after the code.
constexpr std::array kFtpRules{Rule{0, "220 ", is_healthy}, Rule{0, "220", go_on}, Rule{1, "220 ", is_healthy},
                               Rule{1, "", wait}};
constexpr Dialog kFtp{.rules = kFtpRules, .healthy = "greeted", .goodbye = "QUIT\r\n"};

// ---- their STARTTLS: one dialog asks for it, and the next shows that the server answers inside it ---------

// RFC 2595 3.1
constexpr std::array kImapAskRules{kImapCannotLogIn, Rule{0, "* OK", go_on, "t STARTTLS\r\n"},
                                   Rule{1, "t OK", is_healthy}, Rule{1, "* ", wait}};
constexpr Dialog kImapAsks{.rules = kImapAskRules, .healthy = "accepted STARTTLS", .goodbye = kImap.goodbye};
constexpr std::array kImapInsideRules{Rule{0, "n OK", is_healthy}, Rule{0, "* ", wait}};
constexpr Dialog kImapInside{
    .opening = "n NOOP\r\n", .rules = kImapInsideRules, .healthy = "answered inside TLS", .goodbye = kImap.goodbye};

// RFC 2595 4
constexpr std::array kPop3AskRules{Rule{0, "+OK", go_on, "STLS\r\n"}, Rule{1, "+OK", is_healthy}};
constexpr Dialog kPop3Asks{.rules = kPop3AskRules, .healthy = "accepted STLS", .goodbye = kPop3.goodbye};
constexpr Dialog kPop3Inside{
    .opening = "CAPA\r\n", .rules = kPop3Rules, .healthy = "answered inside TLS", .goodbye = kPop3.goodbye};

// RFC 4217 4 and 9
constexpr std::array kFtpAskRules{Rule{0, "220 ", go_on, "AUTH TLS\r\n"}, Rule{0, "", wait},
                                  Rule{1, "234", is_healthy}};
constexpr Dialog kFtpAsks{.rules = kFtpAskRules, .healthy = "accepted AUTH TLS", .goodbye = kFtp.goodbye};
constexpr std::array kFtpInsideRules{Rule{0, "200", is_healthy}};
constexpr Dialog kFtpInside{
    .opening = "PBSZ 0\r\n", .rules = kFtpInsideRules, .healthy = "answered inside TLS", .goodbye = kFtp.goodbye};

template <const Dialog& Asks, const Dialog& Inside>
constexpr Layers kWithStartTls{.starttls = [](const Params& /*params*/) {
    return StartTls{make_dialog_plan(Asks), make_dialog_plan(Inside)};
}};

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

template <const Dialog& Of>
Kind kind_of(KindSpec spec, Layers layers = {}) {
    spec.speaks = speaks_tcp;
    return {spec, [](const Params& /*params*/) -> Result<PlanPtr> { return make_dialog_plan(Of); }, layers};
}

Kind ssh_kind() {
    return kind_of<kSsh>(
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

std::span<const Kind> dialog_kinds() {
    static const std::array kKinds{
        ssh_kind(),
        kind_of<kMemcached>(
            {.kind = "memcached", .doc = "Asks memcached for its version.", .keys = {}, .servers = kMemcachedServers}),
        kind_of<kLdap>({.kind = "ldap",
                        .doc = "Sends an anonymous bind to an LDAP server. The server must accept it, or "
                               "refuse it because it wants a login.",
                        .keys = {},
                        .servers = kLdapServers}),
        kind_of<kMqtt>({.kind = "mqtt",
                        .doc = "Connects to an MQTT 3.1.1 server as a client without a name. The server "
                               "must accept it, or ask for a login.",
                        .keys = {},
                        .servers = kMqttServers}),
        kind_of<kImap>({.kind = "imap",
                        .doc = "Waits for the greeting of an IMAP server and logs out.",
                        .keys = {},
                        .servers = kImapServers},
                       kWithStartTls<kImapAsks, kImapInside>),
        kind_of<kPop3>({.kind = "pop3", .doc = "Waits for the greeting of a POP3 server and quits.", .keys = {}},
                       kWithStartTls<kPop3Asks, kPop3Inside>),
        kind_of<kFtp>({.kind = "ftp",
                       .doc = "Waits for the greeting of an FTP server and quits.",
                       .keys = {},
                       .servers = kFtpServers},
                      kWithStartTls<kFtpAsks, kFtpInside>)};
    return kKinds;
}

}  // namespace lvs::checkers
