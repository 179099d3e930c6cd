// SPDX-License-Identifier: GPL-2.0-or-later
//
// Messages of servers as lines of text. Sources: RFC 4253 4.2 (SSH), RFC 4511 (LDAP), MQTT 3.1.1.
#include <fmt/core.h>

#include <algorithm>

#include "checkers/der.hpp"
#include "checkers/kind.hpp"
#include "checkers/kinds/dialog.hpp"

namespace lvs::checkers {

namespace {

// The content of an LDAPMessage: an id, then the response, which begins with the result, a name and a text.
std::string describe_ldap(std::span<const std::uint8_t> content) {
    constexpr std::uint8_t kBindResponse = 0x61;
    const auto id = read_element(content);
    const auto response = id ? read_element(content.subspan(id->size())) : std::nullopt;
    if (!response) return "message";
    if (response->tag != kBindResponse) return fmt::format("message {}", response->tag);

    auto rest = content.subspan(id->size() + response->header, response->content);
    const auto code = read_element(rest);
    if (!code || code->content != 1) return "message";
    const auto number = rest[code->header];

    rest = rest.subspan(code->size());
    const auto name = read_element(rest);
    const auto text = name ? read_element(rest.subspan(name->size())) : std::nullopt;
    return fmt::format("result {} {}", number,
                       text ? as_text(rest.subspan(name->size() + text->header, text->content)) : "");
}

}  // namespace

std::size_t byte_at(std::string_view text, std::size_t at) {
    return at < text.size() ? static_cast<std::uint8_t>(text[at]) : 0;
}

std::string take(std::string& pending, std::size_t count) {
    auto out = pending.substr(0, count);
    pending.erase(0, count);
    return out;
}

// The prefix keeps the bytes from matching a rule for a message.
std::string take_all(std::string& pending) {
    return "bytes " + take(pending, pending.size());
}

std::optional<std::string> read_line(std::string& pending) {
    const auto end = pending.find('\n');
    if (end == std::string::npos) return std::nullopt;
    auto line = take(pending, end + 1);
    line.pop_back();
    if (line.ends_with('\r')) line.pop_back();
    return line;
}

std::optional<std::string> read_datagram(std::string& pending) {
    if (pending.empty()) return std::nullopt;
    return take(pending, pending.size());
}

// After the lines come packets, which begin with their length. It is below 2^24, so the first byte is 0.
std::optional<std::string> read_ssh(std::string& pending) {
    if (!pending.starts_with('\0')) return read_line(pending);
    pending.erase(0, 1);
    return "packet";
}

std::optional<std::string> read_ldap(std::string& pending) {
    constexpr char kSequence = 0x30;
    if (pending.empty()) return std::nullopt;
    if (pending.front() != kSequence) return take_all(pending);

    const auto head = read_head(as_bytes(pending));
    if (!head) return pending.size() < 6 ? std::nullopt : std::optional(take_all(pending));
    if (head->content > kMaxDialogMessage) return take_all(pending);
    if (pending.size() < head->size()) return std::nullopt;

    const auto message = take(pending, head->size());
    return describe_ldap(as_bytes(message).subspan(head->header));
}

std::optional<std::string> read_mqtt(std::string& pending) {
    constexpr std::size_t kConnack = 0x20;
    if (pending.empty()) return std::nullopt;
    if (byte_at(pending, 0) != kConnack) return take_all(pending);
    if (pending.size() < 4) return std::nullopt;
    return fmt::format("connack {}", byte_at(take(pending, 4), 3));
}

}  // namespace lvs::checkers
