// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides how lvsd-metrics answers a request. Pure.
//
//   /metrics                                   the metrics
//   /overview.json?filter=F&order=O&first=N    with `page`: the views of page.hpp
//   /service.json?name=S, /trend.json?name=S
//   / and the files that it loads              with `page`: those of the package cockpit-lvsd
//
// A foreign site can point its own name at the director, and read the answers through an operator's browser (DNS
// rebinding). So the page answers only for IP addresses and known names. For the metrics this rule holds only in a
// browser, because a scraper may know the director by any name.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/api/metrics/wire.hpp"

namespace lvs::metrics {

// The files of the page, by name. Empty: the page is not installed. The one for / is standalone.html.
using PageFiles = std::map<std::string, std::shared_ptr<const std::string>, std::less<>>;

// The parts of a request that decide its answer. An absent field is empty.
struct Request {
    std::string_view method = "GET";
    std::string_view target{};
    std::string_view host{};
    std::string_view accept{};
    bool has_accept_language = false;
};

struct Response {
    std::string head;                         // up to and with the empty line
    std::shared_ptr<const std::string> body;  // never null; the clients that asked together share it
};

// Returns the response, or the query whose document lvsd must supply first. `settings.hosts` has all known names.
// The response is 405 for other methods than GET and HEAD, 421 for an unknown host name, and 404 for an unknown path or
// an invalid query.
[[nodiscard]] std::variant<Response, wire::Query> route(const Request& request, const wire::Settings& settings,
                                                        const PageFiles& page);

// Returns the response that carries lvsd's answer to `query`.
// An empty `document` gives 404 Not Found.
[[nodiscard]] Response document_response(const wire::Query& query, std::string document);

// Returns an error in plain text. `status` is a code with its phrase, such as "404 Not Found".
[[nodiscard]] Response error_response(std::string_view status, std::string_view advice = "Metrics are at /metrics.");

// Returns localhost, the host name with and without its domain, and its aliases in `hosts_file`, a text as in hosts(5).
[[nodiscard]] std::vector<std::string> own_names(std::string_view host_name, const std::string& hosts_file);

}  // namespace lvs::metrics
