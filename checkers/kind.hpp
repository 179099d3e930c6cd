// SPDX-License-Identifier: GPL-2.0-or-later
//
// Declares every kind of check for the list in kinds.cpp, and has helpers that read the keys of a check.
#pragma once

#include <array>
#include <initializer_list>
#include <string>
#include <string_view>

#include "checkers/checkers.hpp"

namespace lvs::checkers {

// How a kind uses TLS.
struct TlsUse {
    std::string default_name{};       // expected in the certificate without `server_name`; empty: the address
    std::vector<std::string> alpn{};  // the protocols offered
    bool alpn_required = false;       // the server must choose one of them
};

// The two halves of a check with STARTTLS. `before` passes when the server has agreed to begin the handshake.
struct StartTls {
    PlanPtr before;
    PlanPtr inside;
};

// The layers below a kind. kinds.cpp adds their keys to every kind that speaks TCP, and wraps its plans in them.
// The lowest layer is the PROXY header, which the driver sends.
struct Layers {
    enum class Tls : std::uint8_t {
        optional,  // with `tls = true`
        always,    // there is no such key
        never,     // the kind speaks only UDP, or the vendor's library has TLS with keys of its own
    };
    Tls tls = Tls::optional;
    TlsUse (*tls_use)(const Params& params) = nullptr;     // null: no name and no ALPN
    StartTls (*starttls)(const Params& params) = nullptr;  // null: the protocol has none
};

// A kind of check: its keys and documentation, the function that parses the keys, and the layers below it.
struct Kind {
    KindSpec spec;  // kinds.cpp sets `validate`
    Result<PlanPtr> (*make_plan)(const Params& params);
    Layers layers{};
};

extern const Kind kTcp;
extern const Kind kTls;
extern const Kind kHttp;
extern const Kind kHttps;
extern const Kind kGrpc;
extern const Kind kUdp;
extern const Kind kDns;
extern const Kind kIcmp;
extern const Kind kSmtp;
extern const Kind kAgent;
extern const Kind kScript;
extern const Kind kFile;
extern const Kind kProcess;
extern const Kind kRoute;

// These return static descriptions. The last two have the kinds whose protocol is a table (kinds/dialog.hpp).
[[nodiscard]] const Kind& mysql_kind();
[[nodiscard]] const Kind& postgres_kind();
[[nodiscard]] const Kind& redis_kind();
[[nodiscard]] std::span<const Kind> dialog_kinds();  // dialog_kinds.cpp
[[nodiscard]] std::span<const Kind> media_kinds();   // media_kinds.cpp

// The KindSpec::speaks of a kind that always uses TCP.
[[nodiscard]] inline std::string_view speaks_tcp(const Params& /*params*/) {
    return "tcp";
}

// The KindSpec::speaks of a kind that always uses UDP.
[[nodiscard]] inline std::string_view speaks_udp(const Params& /*params*/) {
    return "udp";
}

// The key of a kind that can use both, and its KindSpec::speaks.
inline constexpr std::array<std::string_view, 2> kTransports{"udp", "tcp"};
inline constexpr KeySpec kProtocolKey{.key = "protocol",
                                      .type = ValueType::choice,
                                      .choices = kTransports,
                                      .doc = "The transport protocol of the check.",
                                      .example = "\"tcp\"",
                                      .otherwise = "the protocol of the service; with a firewall mark, udp",
                                      .follows_service = true};
[[nodiscard]] std::string_view speaks_protocol(const Params& params);

// Returns the transport that kProtocolKey names. Fails if that is UDP, and the check has `tls = true`.
[[nodiscard]] Result<Transport> transport_in(const Params& params);

// Fails if one of `keys` is set; `why` follows its name. For this purpose KindSpec::validate also gets the general keys
// `source`, `interface`, `fwmark` and `via`, if the check uses them.
[[nodiscard]] Result<void> refuse_keys(const Params& params, std::initializer_list<std::string_view> keys,
                                       std::string_view why);

// The value of a key, or `fallback` when the key is absent or of another type.
template <class T>
[[nodiscard]] T value_or(const Params& params, std::string_view key, T fallback) {
    const auto* found = param<T>(params, key);
    return found ? *found : std::move(fallback);
}

// Returns whether the probe of a kind runs inside TLS from its first byte.
[[nodiscard]] inline bool uses_tls(const Params& params) {
    return value_or<bool>(params, "tls", false);
}

// Returns the name that a certificate needs for this value of Host. It has no port, and is empty for an address.
[[nodiscard]] std::string name_of_host(const std::string& host);

[[nodiscard]] inline std::span<const std::uint8_t> as_bytes(std::string_view text) {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}
[[nodiscard]] inline std::string_view as_text(std::span<const std::uint8_t> bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace lvs::checkers
