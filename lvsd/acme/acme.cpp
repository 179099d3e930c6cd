// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/acme/acme.hpp"

#include <algorithm>

#include "lvsd/base/codec.hpp"
#include "lvsd/base/host.hpp"

namespace lvs::acme {
namespace {

constexpr std::size_t kMaxToken = 256;
constexpr std::int64_t kLatestExpiry = 9'000'000'000;  // in the year 2255, so that nanoseconds fit into 63 bits

struct Rules {
    using Count = std::uint8_t;
    static bool validate(const Account& account) {
        return !account.key.empty() && account.key.size() <= kMaxAccountKey;
    }
    static bool validate(const Challenge& challenge) {
        return is_token(challenge.token) && is_token(challenge.authorization);
    }
    static bool validate(const Failed& failed) {
        return !failed.reason.empty() && failed.reason == plain_text(failed.reason);
    }
    static bool validate(const proxy::CertificateInfo& info) {
        const auto is_name = [](const std::string& name) { return normalise_pattern(name) == name; };
        return info.begins >= 0 && info.begins < info.expires && info.expires <= kLatestExpiry &&
               info.issuer == plain_text(info.issuer) && std::ranges::all_of(info.names, is_name);
    }
};

// The rest of the line after `mark`; empty without it.
std::string_view line_after(std::string_view text, std::string_view mark) {
    const auto found = text.find(mark);
    if (found == std::string_view::npos) return {};
    text.remove_prefix(found + mark.size());
    return text.substr(0, text.find('\n'));
}

}  // namespace

std::vector<std::uint8_t> encode(const Command& command) {
    return Codec<Rules>::encode(command);
}
std::vector<std::uint8_t> encode(const Report& report) {
    return Codec<Rules>::encode(report);
}
Result<Command> decode_command(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<Command>(bytes, "malformed message for lvsd-acme");
}
Result<Report> decode_report(std::span<const std::uint8_t> bytes) {
    if (bytes.size() > kMaxMessage) return fail(std::errc::message_size, "message of lvsd-acme");
    return Codec<Rules>::decode<Report>(bytes, "malformed message of lvsd-acme");
}

bool is_token(std::string_view text) {
    constexpr std::string_view kChars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
    return !text.empty() && text.size() <= kMaxToken && text.find_first_not_of(kChars) == std::string_view::npos;
}

std::string plain_text(std::string_view text) {
    std::string out(text.substr(0, kMaxReason));
    std::ranges::replace_if(
        out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
    return out;
}

Failed failure_in(std::string_view output) {
    const bool is_limited = output.contains("urn:ietf:params:acme:error:rateLimited");
    if (const auto detail = line_after(output, R"("detail": ")"); !detail.empty())
        return {plain_text("the CA says: " + std::string(detail.substr(0, detail.rfind('"')))), is_limited};
    while (!output.empty()) {
        auto line = output.substr(0, output.find('\n'));
        output.remove_prefix(std::min(line.size() + 1, output.size()));
        for (const std::string_view prefix : {"uacme: ", "curl_get: ", "curl_post: "})
            if (line.starts_with(prefix)) line.remove_prefix(prefix.size());
        if (!line.empty() && !line.starts_with("terms at ") && !line.contains("rejected nonce"))
            return {plain_text(line), is_limited};
    }
    return {"uacme failed without a message", is_limited};
}

}  // namespace lvs::acme
