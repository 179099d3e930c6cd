// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/http.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <sstream>

#include "lvsd/base/host.hpp"
#include "lvsd/base/path.hpp"

namespace lvs::metrics {
namespace {

Response make_response(std::string_view status, std::string_view type, std::shared_ptr<const std::string> body) {
    auto head = fmt::format(
        "HTTP/1.1 {}\r\n"
        "Content-Type: {}\r\n"
        "Content-Length: {}\r\n"
        "Connection: close\r\n"
        "Allow: GET, HEAD\r\n"
        "Cache-Control: no-store\r\n"
        "X-Content-Type-Options: nosniff\r\n"
        "Content-Security-Policy: default-src 'self'; img-src 'self' data:\r\n\r\n",
        status, type, body->size());
    return {std::move(head), std::move(body)};
}

Response make_response(std::string_view status, std::string_view type, std::string body) {
    return make_response(status, type, std::make_shared<const std::string>(std::move(body)));
}

// Empty: the query has no such parameter.
std::string parameter(std::string_view query, const std::string& name) {
    const auto all = '&' + std::string(query);
    const auto at = all.find('&' + name + '=');
    if (at == std::string::npos) return {};
    const auto value = std::string_view(all).substr(at + name.size() + 2);
    return decode_query(value.substr(0, value.find('&')));
}

std::optional<PageQuery> parse_page_query(std::string_view path, std::string_view query) {
    if (path == "/service.json") return PageQuery{PageView::service, parameter(query, "name")};
    if (path == "/trend.json") return PageQuery{PageView::trend, parameter(query, "name")};
    if (path != "/overview.json") return std::nullopt;

    const auto order = status::from_word<status::SortOrder>(parameter(query, "order"));
    const auto first = parse_number(parameter(query, "first"));
    if (!order || !first || *first > UINT32_MAX) return std::nullopt;
    return PageQuery{PageView::overview, parameter(query, "filter"), *order, static_cast<std::uint32_t>(*first)};
}

std::string_view content_type_of(std::string_view name) {
    if (name.ends_with(".html")) return "text/html; charset=utf-8";
    if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
    if (name.ends_with(".css")) return "text/css; charset=utf-8";
    return name.ends_with(".woff2") ? "font/woff2" : "application/octet-stream";
}

Response file_response(std::string_view path, const PageFiles& page) {
    if (path == "/" && page.empty())
        return error_response("404 Not Found",
                              "The page is not installed. Install the package cockpit-lvsd, or in a build folder run "
                              "`cmake --build . --target page`, which needs Node.js. Then restart lvsd.");

    const auto file = path.starts_with('/') ? page.find(path == "/" ? "standalone.html" : path.substr(1)) : page.end();
    if (file == page.end()) return error_response("404 Not Found");
    return make_response("200 OK", content_type_of(file->first), file->second);
}

bool is_known_host(std::string_view field, const std::vector<std::string>& names) {
    if (field.empty()) return true;  // no browser omits the field

    const auto host = normalise_host(field);
    if (!host) return false;
    const bool is_address = host->starts_with('[') || IpAddress::parse(*host).has_value();
    return is_address || std::ranges::count(names, *host) > 0;
}

}  // namespace

std::variant<Response, wire::Query> route(const Request& request, const wire::Settings& settings,
                                          const PageFiles& page) {
    if (request.method != "GET" && request.method != "HEAD") return error_response("405 Method Not Allowed");

    const auto path = request.target.substr(0, request.target.find('?'));
    const bool is_metrics = path == "/metrics";
    if (!is_metrics && !settings.has_page) return error_response("404 Not Found");

    // A browser adds Accept-Language to each request, and a script cannot remove it (Fetch Standard, "fetch").
    const bool is_scraper = is_metrics && !request.has_accept_language;
    if (!is_scraper && !is_known_host(request.host, settings.hosts))
        return error_response(
            "421 Misdirected Request",
            "lvsd does not know this host name. Use an IP address, or add the name to `hosts` in [metrics].");

    if (is_metrics) return wire::Query(format_for(request.accept));

    const auto parameters = request.target.substr(std::min(path.size() + 1, request.target.size()));
    const auto query = parse_page_query(path, parameters);
    if (query && query->is_valid()) return wire::Query(*query);

    return file_response(path, page);
}

Response document_response(const wire::Query& query, std::string document) {
    if (document.empty()) return error_response("404 Not Found");

    const auto* format = std::get_if<Format>(&query);
    return make_response("200 OK", format ? content_type(*format) : "application/json", std::move(document));
}

Response error_response(std::string_view status, std::string_view advice) {
    return make_response(status, "text/plain; charset=utf-8", fmt::format("{}\n{}\n", status, advice));
}

std::vector<std::string> own_names(std::string_view host_name, const std::string& hosts_file) {
    const auto own = normalise_host(host_name).value_or("localhost");
    std::vector<std::string> names{"localhost", own, own.substr(0, own.find('.'))};

    std::istringstream lines(hosts_file);
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line.substr(0, line.find('#')));
        std::vector<std::string> aliases;
        for (std::string word; words >> word;)
            if (const auto alias = normalise_host(word)) aliases.push_back(*alias);

        if (std::ranges::count(aliases, own) > 0) names.insert(names.end(), aliases.begin(), aliases.end());
    }
    return names;
}

}  // namespace lvs::metrics
