// SPDX-License-Identifier: GPL-2.0-or-later
//
// tls: the handshake is the whole check.
#include <array>

#include "checkers/kind.hpp"

namespace lvs::checkers {
namespace {

constexpr std::array kHandshakeKeys{KeySpec{.key = "alpn",
                                            .shown_to = Audience::everybody,
                                            .type = ValueType::strings,
                                            .doc = "The protocols to offer, of which the server must choose one.",
                                            .example = "[\"h2\", \"http/1.1\"]"}};

Result<PlanPtr> nothing_inside(const Params& /*params*/) {
    return nullptr;
}

TlsUse tls_with_alpn(const Params& params) {
    const auto protocols = value_or<std::vector<std::string>>(params, "alpn", {});
    return {.alpn = protocols, .alpn_required = !protocols.empty()};
}

}  // namespace

const Kind kTls{{.kind = "tls",
                 .doc = "The server completes a TLS handshake (1.2 or later) with a valid certificate. The days until "
                        "it expires are reported.",
                 .keys = kHandshakeKeys,
                 .speaks = speaks_tcp},
                nothing_inside,
                {.tls = Layers::Tls::always, .tls_use = tls_with_alpn}};

}  // namespace lvs::checkers
