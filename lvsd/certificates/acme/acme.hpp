// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_acme: the messages between lvsd and lvsd-acme, which carries out one order (RFC 8555 7.4) with the program uacme.
// lvsd/certificates/acme_orders.hpp decides when.
//
//   lvsd               lvsd-acme, without privileges
//   Order     ──►      runs uacme, whose hook is lvsd-acme again
//             ◄──      Account, if it has made one
//             ◄──      Challenge, for http-01
//   Proceed   ──►      uacme asks the CA to validate
//             ◄──      Issued or Failed; for an inquiry, Advice or Failed
//
// Only lvsd-acme and uacme parse what the CA sends. An attacker may control them, so decode_report() trusts nothing.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/protocol.hpp"
#include "lvsd/net/tls/certificate_info.hpp"

namespace lvs::acme {

inline constexpr std::size_t kMaxMessage = 32768, kMaxAccountKey = 4096, kMaxReason = 400;
inline constexpr std::chrono::seconds kLongestHook{600}, kLongestRetryAfter{86400};

struct Order {
    std::string directory{}, email{}, host{};
    std::string account_key{};            // PEM; empty: there is no account yet
    std::vector<std::string> dns_hook{};  // not empty: the challenge is dns-01
    std::string proxy{};                  // a URL; empty: that of the environment
    std::string binding{};                // "ID:KEY" of an external account; empty: none
    // Not empty: this is only an inquiry, for the renewal information (RFC 9773) of this Issued::text.
    std::string certificate{};
};
struct Proceed {};  // every director answers the challenge now
using Command = std::variant<Order, Proceed>;

struct Account {
    std::string key;
};
struct Challenge {
    std::string token, authorization;
};
struct Issued {
    std::string text;  // the chain and the private key, as PEM
    tls::CertificateInfo info;
};
struct Failed {
    std::string reason;
    bool is_limited = false;    // by a rate limit of the CA
    bool is_transient = false;  // the CA has refused nothing: it was busy, or was not reached or asked
    Duration retry_after{};     // as the CA demands; 0: it does not say
};
struct Advice {
    std::int64_t renew_from = 0;  // seconds since 1970
};
using Report = std::variant<Account, Challenge, Issued, Failed, Advice>;

struct Response {                  // the last one that uacme has got
    std::int64_t status = 0;       // the HTTP status; 0: none has come
    std::int64_t retry_after = 0;  // seconds
};

struct Rules;
using Protocol = WorkerProtocol<Command, Report, Rules>;

// Returns whether the text has 1 to 256 characters, all of base64url or dots, as a token and a key authorization do.
[[nodiscard]] bool is_token(std::string_view text);

// Cuts the text to kMaxReason bytes, and puts "?" in place of each byte that is not printable ASCII.
[[nodiscard]] std::string plain_text(std::string_view text);

// Why uacme failed, from its output: the `detail` of the CA's problem document, or else the first error.
// The reason is never empty. `last` gives `retry_after`, at most kLongestRetryAfter, if its status is 400 or above.
[[nodiscard]] Failed failure_in(std::string_view output, Response last = {});

// Whether the output of uacme says that the CA has deactivated or revoked the account.
[[nodiscard]] bool is_account_closed(std::string_view output);

// The start of the renewal window in the output of `uacme --verbose issue`. Absent: it has none.
[[nodiscard]] std::optional<Advice> advice_in(std::string_view output);

}  // namespace lvs::acme

extern template struct lvs::WorkerProtocol<lvs::acme::Command, lvs::acme::Report, lvs::acme::Rules>;
