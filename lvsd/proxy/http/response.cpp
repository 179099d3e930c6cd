// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/response.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/status.hpp>

namespace lvs::proxy {

void Response::on_head(const http::Head& head) {
    phase_ = Phase::body;
    if (head.status == 101) {
        kind_ = Kind::tunnel;
        return;
    }
    kind_ = head.status < 300 && !head.closes ? Kind::takes_upload : Kind::stops_upload;
    length_ = head.has_body ? head.length : 0;
}

const model::ErrorPage* error_page(const ServiceConfig& service, const Route* route, int status) {
    for (const auto* rules : {route != nullptr ? &route->rules : nullptr, &service.settings.rules}) {
        if (rules == nullptr) continue;
        const auto found = std::ranges::find(rules->pages, status, &model::ErrorPage::error);
        if (found != rules->pages.end()) return &*found;
    }
    return nullptr;
}

http::Head render(LocalReply& reply, const ServiceConfig& service, const Route* route) {
    http::Head head;
    head.status = reply.status;

    const bool needs_page = reply.body.empty() && (reply.status >= 400 || !reply.location.empty());
    const auto* page = needs_page ? error_page(service, route, reply.status) : nullptr;
    if (page != nullptr) {
        head.status = page->status;
        for (const std::string_view line : page->headers)
            http::add_leniently(head.fields, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
        reply.body = page->body;
    } else {
        if (needs_page) reply.body = fmt::format("{} {}\n", reply.status, reason_phrase(reply.status));
        if (!reply.body.empty()) head.fields.add_valid({"Content-Type", "text/plain"});
    }

    if (!reply.location.empty()) head.fields.add_valid({"Location", reply.location});
    if (!reply.challenge.empty()) head.fields.add_valid({"WWW-Authenticate", reply.challenge});
    if (reply.retry_after != Duration{})
        head.fields.add_valid(
            {"Retry-After", std::to_string(std::chrono::ceil<std::chrono::seconds>(reply.retry_after).count())});
    return head;
}

std::string_view reason_phrase(int status) {
    if (status == 413) return "Content Too Large";  // RFC 9110 has renamed it
    const auto known = boost::beast::http::int_to_status(static_cast<unsigned>(status));
    return known == boost::beast::http::status::unknown ? "Status" : boost::beast::http::obsolete_reason(known);
}

}  // namespace lvs::proxy
