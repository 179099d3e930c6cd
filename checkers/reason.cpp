// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/reason.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <system_error>
#include <vector>

#include "checkers/checkers.hpp"

namespace lvs::checkers {
namespace {

std::vector<std::string_view> alphanumeric_words(std::string_view text) {
    const auto is_alphanumeric = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; };
    std::vector<std::string_view> out;
    for (const auto* end = text.begin(); end != text.end();) {
        const auto* begin = std::find_if(end, text.end(), is_alphanumeric);
        end = std::find_if_not(begin, text.end(), is_alphanumeric);
        if (begin != end) out.emplace_back(begin, end);
    }
    return out;
}

}  // namespace

std::string_view to_string(Outcome outcome) {
    switch (outcome) {
        case Outcome::ok:
            return "ok";
        case Outcome::failed:
            return "failed";
        case Outcome::unchecked:
            return "unchecked";
    }
    return "";
}

std::string_view to_string(Advice advice) {
    switch (advice) {
        case Advice::none:
            return "none";
        case Advice::drain:
            return "drain";
        case Advice::maint:
            return "maint";
        case Advice::primary:
            return "primary";
        case Advice::standby:
            return "standby";
    }
    return "";
}

std::string as_reason(std::string_view text) {
    std::string out(text.substr(0, kMaxReason));
    std::replace_if(
        out.begin(), out.end(), [](char c) { return c < ' ' || c > '~'; }, '.');
    return out;
}

std::string without_echo(std::string_view response, std::string_view sent) {
    constexpr std::size_t kLongest = 256, kShortestPart = 4;
    response = response.substr(0, kLongest);
    const auto secrets = alphanumeric_words(sent);

    std::string masked;
    const char* copied = response.data();
    for (const auto word : alphanumeric_words(response)) {
        const auto repeats = [word](std::string_view secret) {
            if (std::min(word.size(), secret.size()) < kShortestPart) return word == secret;
            return word.contains(secret) || secret.contains(word);
        };
        if (std::ranges::none_of(secrets, repeats)) continue;
        masked.append(copied, word.data()).append("***");
        copied = word.data() + word.size();
    }
    return masked.append(copied, response.data() + response.size());
}

std::string excerpt(std::string_view text, std::size_t limit) {
    const auto line = text.substr(0, text.find_first_of("\r\n"));
    std::string out = "'" + as_reason(line.substr(0, limit)) + "'";
    if (line.size() > limit) out += "...";
    return out;
}

namespace {

std::string own_fault(int error_number) {
    if (error_number == EMFILE || error_number == ENFILE) return "not checked: no file descriptor left";
    if (error_number == EADDRNOTAVAIL) return "not checked: no local address or port to connect from";
    return "not checked: no memory left in the kernel";
}

std::string system_text(int error_number) {
    return std::generic_category().message(error_number);
}

}  // namespace

std::string connect_error(int error_number) {
    if (is_shortage(error_number)) return own_fault(error_number);
    switch (error_number) {
        case ECONNREFUSED:
            return "connect refused";
        case EHOSTUNREACH:
            return "no route to the server (host unreachable)";
        case ENETUNREACH:
            return "no route to the server (network unreachable)";
        case ECONNRESET:
            return "connection reset while connecting";
        case ETIMEDOUT:
            return "connect timed out";
        default:
            return as_reason("connect failed: " + system_text(error_number));
    }
}

std::string datagram_error(int error_number) {
    return error_number == ECONNREFUSED ? "port closed (ICMP port unreachable)" : connect_error(error_number);
}

std::string stream_error(int error_number) {
    if (is_shortage(error_number)) return own_fault(error_number);
    switch (error_number) {
        case ECONNRESET:
        case EPIPE:
            return "connection reset";
        case ETIMEDOUT:
            return "connection timed out";
        default:
            return as_reason("connection failed: " + system_text(error_number));
    }
}

}  // namespace lvs::checkers
