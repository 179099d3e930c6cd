// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/acme/acme.hpp"

#include <algorithm>
#include <cstdio>

#include "lvsd/base/codec.hpp"
#include "lvsd/base/host.hpp"

namespace lvs::acme {
namespace {

constexpr std::size_t kMaxToken = 256;
constexpr std::int64_t kLatestExpiry = 9'000'000'000;  // in the year 2255, so that nanoseconds fit into 63 bits

// The rest of the line after `mark`; empty without it.
std::string_view line_after(std::string_view text, std::string_view mark) {
    const auto found = text.find(mark);
    if (found == std::string_view::npos) return {};
    text.remove_prefix(found + mark.size());
    return text.substr(0, text.find('\n'));
}

std::string reason_in(std::string_view output) {
    if (const auto detail = line_after(output, R"("detail": ")"); !detail.empty())
        return "the CA says: " + std::string(detail.substr(0, detail.rfind('"')));
    if (output.contains("requires external credentials"))
        return "the CA demands external account binding; set `eab_key_id` and `eab_key_file` in [acme]";

    while (!output.empty()) {
        auto line = output.substr(0, output.find('\n'));
        output.remove_prefix(std::min(line.size() + 1, output.size()));
        for (const std::string_view prefix : {"uacme: ", "curl_get: ", "curl_post: "})
            if (line.starts_with(prefix)) line.remove_prefix(prefix.size());
        if (!line.empty() && !line.starts_with("terms at ") && !line.contains("rejected nonce"))
            return std::string(line);
    }
    return "uacme failed without a message";
}

}  // namespace

struct Rules {
    using Count = std::uint8_t;
    static bool validate(const Account& account) {
        return !account.key.empty() && account.key.size() <= kMaxAccountKey;
    }
    static bool validate(const Challenge& challenge) {
        return is_token(challenge.token) && is_token(challenge.authorization);
    }
    static bool validate(const Issued& issued) { return issued.text.size() <= kMaxMessage; }
    static bool validate(const Failed& failed) {
        return !failed.reason.empty() && failed.reason == plain_text(failed.reason) &&
               failed.retry_after <= kLongestRetryAfter;
    }
    static bool validate(const tls::CertificateInfo& info) {
        const auto is_name = [](const std::string& name) { return normalise_pattern(name) == name; };
        return info.begins >= 0 && info.begins < info.expires && info.expires <= kLatestExpiry &&
               info.issuer == plain_text(info.issuer) && std::ranges::all_of(info.names, is_name);
    }
};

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

// Let's Encrypt also sheds load with the type rateLimited, but then with the status 503.
Failed failure_in(std::string_view output, Response last) {
    Failed failure{plain_text(reason_in(output))};
    if (last.status >= 400)
        failure.retry_after =
            std::chrono::seconds(std::clamp<std::int64_t>(last.retry_after, 0, kLongestRetryAfter.count()));

    const bool is_busy = last.status >= 500 || output.contains("acme:error:badNonce");
    failure.is_limited = !is_busy && output.contains("acme:error:rateLimited");
    const bool is_refused = !is_busy && failure.retry_after == Duration::zero() && output.contains("acme:error:");
    failure.is_transient = !is_refused && !output.contains(" failed with status ");
    return failure;
}

// RFC 8555 7.3.6. A failed validation has the type `unauthorized`, too.
bool is_account_closed(std::string_view output) {
    if (output.contains("invalid account status")) return true;
    if (!output.contains("acme:error:unauthorized")) return false;
    return output.contains("failed to retrieve account") ||
           (output.contains("failed to create new order") && output.contains("deactivated"));
}

std::optional<Advice> advice_in(std::string_view output) {
    const std::string line(line_after(output, "renewal window: start="));  // RFC 3339
    int year = 0, hour = 0, minute = 0, second = 0, end = 0;
    unsigned month = 0, day = 0;
    if (std::sscanf(line.c_str(), "%4d-%2u-%2uT%2d:%2d:%2d%n", &year, &month, &day, &hour, &minute, &second, &end) != 6)
        return std::nullopt;

    const auto date = std::chrono::year(year) / std::chrono::month(month) / std::chrono::day(day);
    const auto zone = line.find_first_not_of(".0123456789", static_cast<std::size_t>(end));
    if (!date.ok() || zone == std::string::npos) return std::nullopt;

    int zone_hours = 0, zone_minutes = 0;
    if (line[zone] != 'Z' && std::sscanf(&line[zone], "%*[+-]%2d:%2d", &zone_hours, &zone_minutes) != 2)
        return std::nullopt;
    const int offset = (line[zone] == '-' ? -60 : 60) * (60 * zone_hours + zone_minutes);

    const std::chrono::seconds midnight = std::chrono::sys_days(date).time_since_epoch();
    return Advice{midnight.count() + 3600 * hour + 60 * minute + second - offset};
}

}  // namespace lvs::acme

template struct lvs::WorkerProtocol<lvs::acme::Command, lvs::acme::Report, lvs::acme::Rules>;
