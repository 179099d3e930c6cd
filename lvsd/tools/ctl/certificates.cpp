// SPDX-License-Identifier: GPL-2.0-or-later
//
// The table of `lvsctl certificates`.
#include <fmt/format.h>

#include <chrono>
#include <format>

#include "lvsd/tools/ctl/lists.hpp"

namespace lvs::ctl {
namespace {

Cell expiry_cell(status::WallTime expires, status::WallTime now) {
    if (expires == status::WallTime{}) return {"-", Style::warn};
    const auto date = std::format("{:%F}", std::chrono::sys_time<std::chrono::nanoseconds>(expires.time_since_epoch()));
    if (expires < now) return {date + " (expired)", Style::bad};
    return {fmt::format("{} ({})", date, short_span(expires - now))};
}

Cell order_cell(const status::Certificate& certificate, status::WallTime now) {
    if (!certificate.file.empty()) return {printable(certificate.error), Style::bad};
    std::string next = "next order is due";
    if (certificate.next_order > now) next = "next order in " + short_span(certificate.next_order - now);
    if (certificate.is_ordering) next = "an order is running";
    if (certificate.error.empty()) return {next, Style::dim};
    return {printable(certificate.error) + "; " + next, Style::bad};
}

}  // namespace

std::string certificates_table(const status::Snapshot& snapshot, const View& view) {
    if (snapshot.certificates.empty())
        return "lvsd has no certificate; a service gets them from `certificates` or `acme`\n";

    Table table({{"NAMES"}, {"ISSUER"}, {"EXPIRES"}, {"ORIGIN"}, {"REASON"}});
    for (const auto& each : snapshot.certificates) {
        const auto origin =
            (each.file.empty() ? "ACME" : each.file) + (each.director.empty() ? "" : " on " + each.director);
        table.add({{printable(fmt::format("{}", fmt::join(each.names, " "))), Style::bold},
                   {each.issuer.empty() ? "-" : printable(each.issuer)},
                   expiry_cell(each.expires, view.now),
                   {printable(origin)},
                   order_cell(each, view.now)});
    }
    return table.render(view.color, view.width);
}

}  // namespace lvs::ctl
