// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads [metrics], and checks the programs of `notify`.
#include <fmt/core.h>

#include "lvsd/base/host.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {

void check_command(const Fields& fields, std::string_view key, const std::vector<std::string>& command,
                   Report& report) {
    if (!command.empty() && !command.front().starts_with('/'))
        report.add(fields.place_of(key), fmt::format("`{}` begins with {}, expected the absolute path of a program",
                                                     key, in_quotes(command.front())));
    for (const auto& part : command)
        if (part.find('\0') != std::string::npos)
            report.add(fields.place_of(key), fmt::format("`{}` contains a NUL character; remove it", key));
}

void settle_section(Metrics& out, const Fields& fields, Report& report) {
    for (auto& host : out.hosts) {
        const auto name = normalise_pattern(host);
        if (name && !name->starts_with('*'))
            host = *name;
        else
            report.add(
                fields.place_of("hosts"),
                fmt::format(R"(`hosts` has {}, expected a name without port or wildcard, such as "lb.example.org")",
                            in_quotes(host)));
    }

    const auto* listen = fields.get<std::string>("listen");
    if (listen == nullptr && out.has_page)
        report.add(fields.place_of("page"), R"(`page` needs `listen`; add one, such as listen = "127.0.0.1:9107")");
    if (listen == nullptr) return;

    if (const auto endpoint = parse_endpoint(*listen); endpoint && endpoint->port != 0)
        out.listen = *endpoint;
    else if (listen->starts_with('/') && listen->find('\0') == std::string::npos)
        out.listen = *listen;
    else
        report.add(fields.place_of("listen"),
                   fmt::format("`listen` is {}, expected an address with a port or the absolute path of a socket",
                               in_quotes(*listen)));
}

}  // namespace lvs::config
