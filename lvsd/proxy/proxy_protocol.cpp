// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/proxy_protocol.hpp"

#include "lvsd/net/proxy_header.hpp"

namespace lvs::proxy {
namespace {

constexpr char kLocalV2 = 0x20, kProxiedV2 = 0x21, kTcp4 = 0x11, kTcp6 = 0x21;

ProxyHeader read_v1(std::string_view bytes) {
    constexpr std::size_t kMaxLine = 107;
    const auto end = bytes.substr(0, kMaxLine).find("\r\n");
    if (end == bytes.npos) return {bytes.size() < kMaxLine ? ProxyHeader::State::more : ProxyHeader::State::refused};

    auto line = bytes.substr(0, end);
    std::array<std::string_view, 6> words;
    for (auto& word : words) {
        word = line.substr(0, line.find(' '));
        line.remove_prefix(std::min(word.size() + 1, line.size()));
    }
    if (words[1] == "UNKNOWN") return {ProxyHeader::State::done, end + 2};

    const auto end_at = [&words](std::size_t at) -> std::optional<Endpoint> {
        const auto address = IpAddress::parse(words.at(at));
        const auto port = parse_number(words.at(at + 2));
        if (!address || !port || *port > 0xffff || words[1] != (address->is_v4() ? "TCP4" : "TCP6"))
            return std::nullopt;
        return Endpoint{*address, static_cast<std::uint16_t>(*port)};
    };
    const auto from = end_at(2), to = end_at(3);
    if (!from || !to || !line.empty()) return {};
    return {ProxyHeader::State::done, end + 2, std::pair(*from, *to)};
}

ProxyHeader read_v2(std::string_view text) {
    constexpr std::size_t kFixed = 16;
    if (text.size() < kFixed) return {ProxyHeader::State::more};

    const std::span bytes(reinterpret_cast<const std::uint8_t*>(text.data()), text.size());
    const auto number = [bytes](std::size_t at) { return static_cast<std::uint16_t>(bytes[at] << 8U | bytes[at + 1]); };
    const auto size = kFixed + number(14);
    const char command = text[12], family = text[13];
    if (size > kMaxProxyHeader || (command != kLocalV2 && command != kProxiedV2)) return {};
    if (text.size() < size) return {ProxyHeader::State::more};
    if (command == kLocalV2 || (family != kTcp4 && family != kTcp6)) return {ProxyHeader::State::done, size};

    const std::size_t length = family == kTcp4 ? 4 : 16, ports = kFixed + 2 * length;
    if (size < ports + 4) return {};
    const auto end_at = [&](std::size_t i) {
        return Endpoint{IpAddress::from_bytes(bytes.subspan(kFixed + i * length, length)), number(ports + 2 * i)};
    };
    return {ProxyHeader::State::done, size, std::pair(end_at(0), end_at(1))};
}

void add_number(std::string& out, std::size_t value) {
    out += static_cast<char>(value >> 8U);
    out += static_cast<char>(value & 0xffU);
}

std::string header_v2(const Endpoint& from, const Endpoint& to) {
    std::string out(kProxySignature);
    out += kProxiedV2;
    out += from.address.is_v4() ? kTcp4 : kTcp6;
    add_number(out, 2 * from.address.bytes().size() + 4);
    for (const auto* address : {&from.address, &to.address})
        out.append(reinterpret_cast<const char*>(address->bytes().data()), address->bytes().size());
    add_number(out, from.port);
    add_number(out, to.port);
    return out;
}

}  // namespace

ProxyHeader read_proxy_header(std::string_view bytes) {
    const auto may_begin = [bytes](std::string_view with) { return with.starts_with(bytes.substr(0, with.size())); };
    if (may_begin("PROXY ")) return read_v1(bytes);
    return may_begin(kProxySignature) ? read_v2(bytes) : ProxyHeader{};
}

std::string proxy_header(ProxyProtocol version, const Endpoint& from, const Endpoint& to) {
    switch (version) {
        case ProxyProtocol::off:
            return {};
        case ProxyProtocol::v1:
            return proxy_header_v1(from, to);
        case ProxyProtocol::v2:
            return header_v2(from, to);
    }
    return {};
}

}  // namespace lvs::proxy
