// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/media_messages.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"
#include "checkers/tls/digests.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {
namespace {

using namespace std::string_view_literals;

// Returns the big-endian number at this index. Bytes behind the end count as 0.
std::size_t u16_at(std::string_view message, std::size_t at) {
    return byte_at(message, at) << 8U | byte_at(message, at + 1);
}

}  // namespace

// ---- SIP and RTSP -----------------------------------------------------------------------------------------

std::optional<std::string> read_header_section(std::string& pending) {
    constexpr auto kEmptyLine = "\r\n\r\n"sv;
    const auto end = pending.find(kEmptyLine);
    if (end == std::string::npos) return std::nullopt;
    return take(pending, end + kEmptyLine.size());
}

// A server takes a request with a known branch for a retransmission. With `rport` (RFC 3581) it responds to the source
// of the request, so Via needs no real address.
std::string write_sip(const DialogRun& run) {
    const std::string_view over_tcp = uses_tls(run.params) ? "TLS" : "TCP";
    return fmt::format(
        "OPTIONS {uri} SIP/2.0\r\n"
        "Via: SIP/2.0/{transport} lvsd.invalid;rport;branch=z9hG4bK{nonce}\r\n"
        "Max-Forwards: 70\r\n"
        "From: <{from}>;tag={nonce}\r\n"
        "To: <{uri}>\r\n"
        "Call-ID: {nonce}\r\n"
        "CSeq: 1 OPTIONS\r\n"
        "Content-Length: 0\r\n\r\n",
        fmt::arg("uri", value_or(run.params, "uri", "sip:" + to_string(run.target))),
        fmt::arg("from", value_or<std::string>(run.params, "from", "sip:lvsd@lvsd.invalid")),
        fmt::arg("transport", run.transport == Transport::udp ? "UDP" : over_tcp),
        fmt::arg("nonce", to_hex(run.nonce)));
}

// A server may also send keep-alives, which are empty lines, and requests of its own.
std::optional<std::string> describe_sip(std::string_view message, const DialogRun& run) {
    const auto start = message.find_first_not_of("\r\n");
    if (start == std::string_view::npos) return std::nullopt;

    const auto line = first_line(message.substr(start));
    const bool is_request = line.ends_with(" SIP/2.0");
    const bool answers_another_run = line.starts_with("SIP/2.0 ") && !message.contains(to_hex(run.nonce));
    if (is_request || answers_another_run) return std::nullopt;
    return std::string(line);
}

std::optional<std::string> describe_rtsp(std::string_view message, const DialogRun& /*run*/) {
    return std::string(first_line(message));
}

// ---- STUN -------------------------------------------------------------------------------------------------

namespace {

constexpr std::size_t kStunHeader = 20;
constexpr auto kMagicCookie = "\x21\x12\xa4\x42"sv;

// Returns the bytes that follow the type and the length, in a request and in its response.
std::string stun_transaction(const DialogRun& run) {
    return std::string(kMagicCookie) + run.nonce.substr(0, 12);
}

// RFC 8489 14.8. An attribute has a type, a length and a value, which is padded to four bytes.
std::string describe_stun_error(std::string_view attributes) {
    constexpr std::size_t kErrorCode = 9;
    while (attributes.size() >= 4) {
        const auto value = attributes.substr(4, u16_at(attributes, 2));
        if (u16_at(attributes, 0) == kErrorCode && value.size() >= 4) {
            const auto code = (byte_at(value, 2) & 7U) * 100 + byte_at(value, 3);
            const auto phrase = value.substr(4);
            return fmt::format("error {} {}", code, phrase.substr(0, phrase.find('\0')));
        }
        attributes.remove_prefix(std::min(attributes.size(), 4 + (value.size() + 3) / 4 * 4));
    }
    return "error";
}

}  // namespace

std::optional<std::string> read_stun(std::string& pending) {
    if (pending.size() < kStunHeader) return std::nullopt;
    if (pending.substr(4, 4) != kMagicCookie) return take_all(pending);

    const auto size = kStunHeader + u16_at(pending, 2);
    if (pending.size() < size) return std::nullopt;
    return take(pending, size);
}

std::string write_stun(const DialogRun& run) {
    constexpr auto kEmptyBindingRequest = "\x00\x01\x00\x00"sv;
    return std::string(kEmptyBindingRequest) + stun_transaction(run);
}

std::optional<std::string> describe_stun(std::string_view message, const DialogRun& run) {
    constexpr std::size_t kBindingSuccess = 0x0101, kBindingError = 0x0111;
    if (message.size() < kStunHeader || message.substr(4, 4) != kMagicCookie) return "no STUN message";
    if (message.substr(4, 16) != stun_transaction(run)) return std::nullopt;

    const auto type = u16_at(message, 0);
    if (type == kBindingSuccess) return "success";
    if (type == kBindingError) return describe_stun_error(message.substr(kStunHeader));
    return fmt::format("a message of type {:#06x}", type);
}

// ---- RADIUS -----------------------------------------------------------------------------------------------

std::string radius_secret(const Params& params) {
    const auto* file = param<FileText>(params, "secret_file");
    if (file == nullptr || !file->text) return {};
    return file->text->substr(0, file->text->find_last_not_of("\r\n") + 1);
}

// The nonce is the Request Authenticator, and its first byte the identifier. The only attribute is the
// Message-Authenticator, which covers the packet with zeros in its own place (RFC 3579 3.2).
std::string write_radius(const DialogRun& run) {
    constexpr char kStatusServer = 12, kLength = 38, kMessageAuthenticator = 80, kAttributeLength = 18;
    const auto head = std::string{kStatusServer, run.nonce.front(), 0, kLength} + run.nonce +
                      std::string{kMessageAuthenticator, kAttributeLength};
    return head + digests::hmac_md5(radius_secret(run.params), head + std::string(16, '\0'));
}

// RFC 2865 3. Bytes beyond the length are padding.
std::optional<std::string> describe_radius(std::string_view message, const DialogRun& run) {
    constexpr std::size_t kHeader = 20, kAccessAccept = 2, kAccessReject = 3, kAccountingResponse = 5;
    const auto packet = message.substr(0, u16_at(message, 2));
    if (packet.size() < kHeader) return "no RADIUS packet";
    if (packet[1] != run.nonce.front()) return std::nullopt;

    const auto covered =
        fmt::format("{}{}{}{}", packet.substr(0, 4), run.nonce, packet.substr(kHeader), radius_secret(run.params));
    if (packet.substr(4, 16) != digests::md5(covered)) return "a response with another secret";

    const auto code = byte_at(packet, 0);
    if (code == kAccessAccept) return "Access-Accept";
    if (code == kAccessReject) return "Access-Reject";
    if (code == kAccountingResponse) return "Accounting-Response";
    return fmt::format("code {}", code);
}

// ---- QUIC -------------------------------------------------------------------------------------------------

namespace {

// Both connection IDs, each behind its length. They are equal, so they are the same in the response, which swaps them.
std::string connection_ids(const DialogRun& run) {
    const auto id = '\x08' + run.nonce.substr(0, 8);
    return id + id;
}

}  // namespace

// A server must drop a smaller datagram (RFC 9000 5.2.2).
std::string write_quic(const DialogRun& run) {
    constexpr std::size_t kSmallestInitial = 1200;
    constexpr auto kLongHeaderWithReservedVersion = "\xc0\x1a\x2a\x3a\x4a"sv;
    auto packet = std::string(kLongHeaderWithReservedVersion) + connection_ids(run);
    packet.resize(kSmallestInitial);
    return packet;
}

// RFC 9000 17.2.1. The version is 0, and at least one supported version follows the connection IDs.
std::optional<std::string> describe_quic(std::string_view message, const DialogRun& run) {
    const auto expected = std::string(4, '\0') + connection_ids(run);
    const bool has_long_header = (byte_at(message, 0) & 0x80U) != 0;
    if (!has_long_header || message.size() < 1 + expected.size() + 4) return "another datagram";
    return message.substr(1).starts_with(expected) ? "Version Negotiation" : "another datagram";
}

}  // namespace lvs::checkers
