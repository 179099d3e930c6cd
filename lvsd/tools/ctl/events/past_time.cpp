// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>
#include <cctype>
#include <charconv>
#include <ctime>
#include <utility>

#include "lvsd/base/text.hpp"
#include "lvsd/tools/ctl/events/timeline.hpp"

namespace lvs::ctl {
namespace {

// In seconds.
std::optional<std::time_t> parse_age(std::string text) {
    constexpr std::pair<std::string_view, std::time_t> kUnits[] = {{"seconds", 1},  {"minutes", 60}, {"mins", 60},
                                                                   {"hours", 3600}, {"days", 86400}, {"weeks", 604800}};

    std::erase(text, ' ');
    if (text.starts_with('-')) text.erase(0, 1);
    if (text.ends_with("ago")) text.resize(text.size() - 3);
    if (const auto span = parse_duration(text)) return *span / std::chrono::seconds(1);

    std::uint32_t count = 0;
    const auto number = std::from_chars(text.data(), text.data() + text.size(), count);
    if (number.ec != std::errc() || *number.ptr == '\0') return std::nullopt;
    for (const auto& [name, length] : kUnits)
        if (name.starts_with(number.ptr)) return count * length;
    return std::nullopt;
}

// The time of `text` on the day of `midnight`.
std::optional<std::time_t> parse_time_of_day(const char* text, const std::tm& midnight) {
    for (const auto* format : {"", "%H:%M", "%H:%M:%S", "%I %p", "%I:%M %p"}) {
        auto parts = midnight;
        const char* end = ::strptime(text, format, &parts);
        parts.tm_isdst = -1;
        if (end != nullptr && *end == '\0') return std::mktime(&parts);
        if (end != nullptr && (std::string_view(end) == "z" || std::string_view(end) == " utc"))
            return ::timegm(&parts);
    }
    return std::nullopt;
}

std::optional<std::time_t> parse_seconds(const std::string& text, std::time_t now) {
    if (const auto age = parse_age(text)) return now - *age;

    std::tm date{};
    if (const char* end = ::strptime(text.c_str(), "@%s", &date); end != nullptr && *end == '\0')
        return std::mktime(&date);
    if (const char* rest = ::strptime(text.c_str(), "%Y-%m-%d", &date))
        return parse_time_of_day(*rest == 't' ? rest + 1 : rest, date);

    std::tm today{};
    ::localtime_r(&now, &today);
    today.tm_hour = 0;
    today.tm_min = 0;
    today.tm_sec = 0;
    auto yesterday = today;
    --yesterday.tm_mday;

    for (const auto& [word, day] :
         {std::pair(std::string_view("today"), today), std::pair(std::string_view("yesterday"), yesterday)})
        if (text.starts_with(word)) return parse_time_of_day(text.c_str() + word.size(), day);
    const auto time = parse_time_of_day(text.c_str(), today);
    return time > now ? parse_time_of_day(text.c_str(), yesterday) : time;
}

}  // namespace

std::optional<status::WallTime> parse_past_time(std::string text, status::WallTime now) {
    text = lower_case(std::move(text));
    if (text == "now") return now;
    const auto time = parse_seconds(text, now.time_since_epoch() / std::chrono::seconds(1));
    if (!time || text.empty()) return std::nullopt;
    return status::WallTime(std::chrono::seconds(std::clamp<std::time_t>(*time, 1, INT64_MAX / std::nano::den)));
}

}  // namespace lvs::ctl
