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
        return fmt::format(
            R"({{"service":{},"client":"{}",{}"method":{},"host":{},"target":{},"status":{},"bytes":{},"ms":{:.3f},"server":"{}"{}{}}})"
            "\n",
            in_quotes(service), client, access.to.empty() ? "" : fmt::format(R"("to":"{}",)", access.to),
            in_quotes(access.method), in_quotes(access.host), in_quotes(access.target), access.status, access.bytes, ms,
            server, access.id.empty() ? "" : R"(,"request_id":)" + in_quotes(access.id),
            access.reason.empty() ? "" : R"(,"reason":)" + in_quotes(access.reason));
    const auto request =
        access.method.empty() ? access.host : fmt::format("{} {}{}", access.method, access.host, access.target);
    return fmt::format("{}: {}{}{} {} {} {} bytes in {:.1f} ms{}{}{}{}{}{}\n", service, client,
                       access.to.empty() ? "" : " to ", access.to, in_quotes(request), access.status, access.bytes, ms,
                       server.empty() ? "" : " from ", server, access.id.empty() ? "" : " as ", access.id,
                       access.reason.empty() ? "" : ": ", access.reason);
}

}  // namespace lvs::proxy
