// SPDX-License-Identifier: GPL-2.0-or-later
//
// Messages of servers as lines of text. Sources: RFC 4253 4.2 (SSH), MariaDB's "Client/Server Protocol", PostgreSQL's
// "Message Formats", RFC 4511 (LDAP), MQTT 3.1.1.
#include <fmt/core.h>

#include <algorithm>

#include "checkers/der.hpp"
#include "checkers/kind.hpp"
#include "checkers/kinds/dialog.hpp"

namespace lvs::checkers {

namespace {

constexpr std::size_t kMaxMessage = 16384;  // a longer message does not belong to the protocol

std::size_t byte_at(std::string_view text, std::size_t at) {
    return at < text.size() ? static_cast<std::uint8_t>(text[at]) : 0;
}

std::size_t big_endian(std::string_view text, std::size_t at, std::size_t count) {
    std::size_t out = 0;
    for (std::size_t i = 0; i < count; ++i)
        out = out << 8U | byte_at(text, at + i);
    return out;
}

std::string take(std::string& pending, std::size_t count) {
    auto out = pending.substr(0, count);
    pending.erase(0, count);
    return out;
}

// Takes bytes that are not a message of the protocol. The prefix keeps them from matching a rule for a message.
std::string take_all(std::string& pending) {
    return "bytes " + take(pending, pending.size());
}

std::string_view until_zero(std::string_view text) {
    return text.substr(0, text.find('\0'));
}

// The field of an error message of PostgreSQL: 'C' is the code, 'M' the text.
std::string_view error_field(std::string_view fields, char wanted) {
    while (!fields.empty() && fields.front() != '\0') {
        const auto value = until_zero(fields.substr(1));
        if (fields.front() == wanted) return value;
        fields.remove_prefix(std::min(fields.size(), value.size() + 2));
    }
    return {};
}

// The payload of a packet. An error has a code, then perhaps '#' and an SQLSTATE of five characters, then its text.
std::string describe_mysql(std::string_view payload) {
    switch (byte_at(payload, 0)) {
        case 0x00:
            return "ok";
        case 0x0a:
            return fmt::format("greeting {}", until_zero(payload.substr(1)));
        case 0xfe:
            return fmt::format("switch {}", until_zero(payload.substr(1)));
        case 0xff: {
            const auto code = byte_at(payload, 1) | byte_at(payload, 2) << 8U;
            auto text = payload.substr(std::min<std::size_t>(payload.size(), 3));
            if (text.starts_with('#')) text.remove_prefix(std::min<std::size_t>(text.size(), 6));
            return fmt::format("error {} {}", code, text);
        }
        default:
            return fmt::format("packet {}", byte_at(payload, 0));
    }
}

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

std::optional<std::string> read_line(std::string& pending) {
    const auto end = pending.find('\n');
    if (end == std::string::npos) return std::nullopt;
    auto line = take(pending, end + 1);
    line.pop_back();
    if (line.ends_with('\r')) line.pop_back();
    return line;
}

// After the lines come packets, which begin with their length. It is below 2^24, so the first byte is 0.
std::optional<std::string> read_ssh(std::string& pending) {
    if (!pending.starts_with('\0')) return read_line(pending);
    pending.erase(0, 1);
    return "packet";
}

std::optional<std::string> read_mysql(std::string& pending) {
    if (pending.size() < 4) return std::nullopt;
    const auto size = byte_at(pending, 0) | byte_at(pending, 1) << 8U | byte_at(pending, 2) << 16U;
    if (size == 0 || size > kMaxMessage) return take_all(pending);
    if (pending.size() < size + 4) return std::nullopt;
    return describe_mysql(std::string_view(take(pending, size + 4)).substr(4));
}

std::optional<std::string> read_postgres(std::string& pending) {
    if (pending.size() < 5) return std::nullopt;
    const auto size = big_endian(pending, 1, 4);
    if (size < 4 || size > kMaxMessage) return take_all(pending);
    if (pending.size() < size + 1) return std::nullopt;
    const auto message = take(pending, size + 1);
    const auto body = std::string_view(message).substr(5);
    switch (message.front()) {
        case 'R':
            return fmt::format("authentication {}", big_endian(body, 0, 4));
        case 'Z':
            return "ready";
        case 'E':
            return fmt::format("error {} {}", error_field(body, 'C'), error_field(body, 'M'));
        default:
            return fmt::format("note {}", message.front());
    }
}

std::optional<std::string> read_ldap(std::string& pending) {
    constexpr char kSequence = 0x30;
    if (pending.empty()) return std::nullopt;
    if (pending.front() != kSequence) return take_all(pending);
    const auto head = read_head(as_bytes(pending));
    if (!head) return pending.size() < 6 ? std::nullopt : std::optional(take_all(pending));
    if (head->content > kMaxMessage) return take_all(pending);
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

// HandshakeResponse41 with an empty password, as packet 1. The capabilities are CLIENT_LONG_PASSWORD,
// CLIENT_PROTOCOL_41, CLIENT_SECURE_CONNECTION and CLIENT_PLUGIN_AUTH.
std::string mysql_login(std::string_view user) {
    using namespace std::string_literals;
    auto payload = "\x01\x82\x08\x00"s + "\x00\x00\x00\x01"s + "\x21"s + std::string(23, '\0');
    payload.append(user).append("\0\0mysql_native_password\0"s);
    return std::string{static_cast<char>(payload.size() & 0xffU), static_cast<char>(payload.size() >> 8U), 0, 1} +
           payload;
}

std::string postgres_startup(std::string_view user, std::string_view database) {
    std::string body{0, 3, 0, 0};  // the version of the protocol
    for (const auto word : {std::string_view("user"), user, std::string_view("database"), database,
                            std::string_view("application_name"), std::string_view("lvsd")})
        body.append(word).push_back('\0');
    body.push_back('\0');
    const auto size = body.size() + 4;
    return std::string{0, 0, static_cast<char>(size >> 8U), static_cast<char>(size & 0xffU)} + body;
}

}  // namespace lvs::checkers
