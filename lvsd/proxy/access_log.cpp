// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/access_log.hpp"

#include <fmt/format.h>

namespace lvs::proxy {
namespace {

// Targets have no control characters, but may have quotes.
std::string in_quotes(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    return out + '"';
}

}  // namespace

std::string access_line(AccessLog format, std::string_view service, std::string_view client, const Access& access,
                        Time now) {
    const double ms = std::chrono::duration<double, std::milli>(now - access.since).count();
    const auto server = access.server ? to_string(*access.server) : "";
    if (format == AccessLog::json)
        return fmt::format(R"({{"service":{},"client":"{}",{}"method":{},"host":{},"target":{},"status":{},"bytes":{},)"
                           R"("ms":{:.3f},"server":"{}"{}{}}})"
                           "\n",
                           in_quotes(service), client, access.to.empty() ? "" : fmt::format(R"("to":"{}",)", access.to),
                           in_quotes(access.method), in_quotes(access.host), in_quotes(access.target), access.status,
                           access.bytes, ms, server,
                           access.id.empty() ? "" : R"(,"request_id":)" + in_quotes(access.id),
                           access.reason.empty() ? "" : R"(,"reason":)" + in_quotes(access.reason));

    const auto request =
        access.method.empty() ? access.host : fmt::format("{} {}{}", access.method, access.host, access.target);
    return fmt::format("{}: {}{}{} {} {} {} bytes in {:.1f} ms{}{}{}{}{}{}\n", service, client,
                       access.to.empty() ? "" : " to ", access.to, in_quotes(request), access.status, access.bytes, ms,
                       server.empty() ? "" : " from ", server, access.id.empty() ? "" : " as ", access.id,
                       access.reason.empty() ? "" : ": ", access.reason);
}

// gmtime() would open a file, which the sandbox forbids.
void Timestamps::add_to(std::string& line, AccessLog format, Duration since_1970) {
    const auto time = std::chrono::floor<std::chrono::milliseconds>(since_1970);
    if (time.count() != milliseconds_) {
        milliseconds_ = time.count();
        const auto day = std::chrono::floor<std::chrono::days>(time);
        const std::chrono::year_month_day date{std::chrono::sys_days(day)};
        const std::chrono::hh_mm_ss<std::chrono::milliseconds> of_day(time - day);
        const auto text =
            fmt::format("{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(date.year()),
                        static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), of_day.hours().count(),
                        of_day.minutes().count(), of_day.seconds().count(), of_day.subseconds().count());
        for_text_ = text + ' ';
        for_json_ = fmt::format(R"("time":"{}",)", text);
    }

    if (format == AccessLog::json)
        line.insert(1, for_json_);
    else
        line.insert(0, for_text_);
}

}  // namespace lvs::proxy
