// SPDX-License-Identifier: GPL-2.0-or-later
//
// sip, rtsp, stun, radius, quic: one table for each protocol, see dialog.hpp.
// tests/netns/checks/test_check_media.py runs the checks against Debian's servers.
#include <algorithm>
#include <array>

#include "checkers/kind.hpp"
#include "checkers/kinds/media_messages.hpp"

namespace lvs::checkers {
namespace {

using enum Then;

// ---- the protocols ----------------------------------------------------------------------------------------

// A server that refuses a stranger with 4xx works. One that stops or is overloaded says 503.
constexpr std::array kSipRules{Rule{0, "SIP/2.0 1", wait}, Rule{0, "SIP/2.0 2", is_healthy},
                               Rule{0, "SIP/2.0 3", is_healthy, "", "answered, redirects OPTIONS"},
                               Rule{0, "SIP/2.0 4", is_healthy, "", "answered, refuses OPTIONS"}};
constexpr Dialog kSip{.read = read_header_section,
                      .rules = kSipRules,
                      .healthy = "answered OPTIONS",
                      .write = write_sip,
                      .describe = describe_sip};

// RFC 2326 10.1
constexpr std::array kRtspRules{Rule{0, "RTSP/1.0 200", is_healthy},
                                Rule{0, "RTSP/1.0 401", is_healthy, "", "answered, asks for a login"}};
constexpr Dialog kRtsp{.read = read_header_section,
                       .opening = "OPTIONS * RTSP/1.0\r\nCSeq: 1\r\n\r\n",
                       .rules = kRtspRules,
                       .healthy = "answered OPTIONS",
                       .describe = describe_rtsp};

constexpr std::array kStunRules{Rule{0, "success", is_healthy},
                                Rule{0, "error 401", is_healthy, "", "answered, asks for a login"}};
constexpr Dialog kStun{.read = read_stun,
                       .rules = kStunRules,
                       .healthy = "answered a Binding request",
                       .write = write_stun,
                       .describe = describe_stun};

constexpr std::array kRadiusRules{Rule{0, "Access-Accept", is_healthy}, Rule{0, "Accounting-Response", is_healthy}};
constexpr Dialog kRadius{
    .rules = kRadiusRules, .healthy = "answered Status-Server", .write = write_radius, .describe = describe_radius};

constexpr std::array kQuicRules{Rule{0, "Version Negotiation", is_healthy}};
constexpr Dialog kQuic{
    .rules = kQuicRules, .healthy = "offered its versions", .write = write_quic, .describe = describe_quic};

// ---- their keys -------------------------------------------------------------------------------------------

constexpr KeySpec sip_uri(KeySpec key) {
    key.shown_to = Audience::everybody;  // a response repeats it, and a reason may quote that
    key.min = 5;
    key.max = 255;
    return key;
}

constexpr std::array kSipKeys{
    kProtocolKey,
    sip_uri({.key = "uri",
             .doc = "The Request-URI.",
             .example = R"("sip:ping@example.org")",
             .otherwise = "the address and the port of the server"}),
    sip_uri({.key = "from",
             .doc = "The URI in From. Asterisk shows a graceful stop only to an endpoint that it knows.",
             .example = R"("sip:director@example.org")",
             .otherwise = "sip:lvsd@lvsd.invalid"})};

constexpr std::array kStunKeys{kProtocolKey};

constexpr std::array kRadiusKeys{KeySpec{.key = "secret_file",
                                         .type = ValueType::file,
                                         .required = true,
                                         .doc = "A file with the secret that the server shares with this director.",
                                         .example = R"("/etc/lvsd/radius.secret")"}};

template <const Dialog& Of>
Result<PlanPtr> over_either_protocol(const Params& params) {
    const auto transport = transport_in(params);
    if (!transport) return std::unexpected(transport.error());
    return make_dialog_plan(Of, *transport, params);
}

// A server refuses a malformed request with 400, so such a check would pass whatever the server's state.
Result<PlanPtr> make_sip(const Params& params) {
    for (const std::string key : {"uri", "from"}) {
        const auto uri = value_or<std::string>(params, key, "sip:valid");
        const bool has_scheme = uri.starts_with("sip:") || uri.starts_with("sips:");
        const bool fits_request =
            std::ranges::all_of(uri, [](char c) { return c > ' ' && c <= '~' && c != '<' && c != '>'; });
        if (!has_scheme || !fits_request)
            return fail(std::errc::invalid_argument, key + R"( must be a SIP URI, such as "sip:ping@example.org")");
    }
    return over_either_protocol<kSip>(params);
}

Result<PlanPtr> make_radius(const Params& params) {
    const auto secret = radius_secret(params);
    if (secret.empty() || secret.contains('\n'))
        return fail(std::errc::invalid_argument, "secret_file must have one line: the shared secret");
    return make_dialog_plan(kRadius, Transport::udp, params);
}

}  // namespace

std::span<const Kind> media_kinds() {
    static const std::array kKinds{
        Kind{{.kind = "sip",
              .doc = "Sends an OPTIONS request to a SIP server. Any final response below 500 shows that it works.",
              .keys = kSipKeys,
              .speaks = speaks_protocol},
             make_sip},
        Kind{{.kind = "rtsp",
              .doc = "Sends an OPTIONS request to an RTSP server. It must accept that, or ask for a login.",
              .keys = {},
              .speaks = speaks_tcp},
             [](const Params& /*params*/) -> Result<PlanPtr> { return make_dialog_plan(kRtsp); }},
        Kind{{.kind = "stun",
              .doc = "Sends a Binding request to a STUN or TURN server. It must answer that, or ask for a login.",
              .keys = kStunKeys,
              .speaks = speaks_protocol},
             over_either_protocol<kStun>},
        Kind{{.kind = "radius",
              .doc = "Sends Status-Server to the port for authentication or accounting of a RADIUS server. The server "
                     "does not answer if the secret is wrong, or if the director is not among its clients.",
              .keys = kRadiusKeys,
              .speaks = speaks_udp},
             make_radius,
             {.tls = Layers::Tls::never}},
        Kind{
            {.kind = "quic",
             .doc = "Asks a QUIC server, such as one for HTTP/3, for its versions. The check makes no handshake, so it "
                    "sees neither the certificate nor the application.",
             .keys = {},
             .speaks = speaks_udp},
            [](const Params& /*params*/) -> Result<PlanPtr> { return make_dialog_plan(kQuic, Transport::udp); },
            {.tls = Layers::Tls::never}}};
    return kKinds;
}

}  // namespace lvs::checkers
