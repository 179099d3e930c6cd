// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/metrics/page.hpp"

#include <algorithm>

#include "lvsd/base/path.hpp"

namespace lvs::metrics {
namespace {

constexpr std::string_view kJson = "application/json";

// Empty: the query has no such parameter.
std::string parameter(std::string_view query, const std::string& name) {
    const auto all = '&' + std::string(query);
    const auto at = all.find('&' + name + '=');
    if (at == std::string::npos) return {};
    const auto value = std::string_view(all).substr(at + name.size() + 2);
    return decode_query(value.substr(0, value.find('&')));
}

// Anybody may ask, so the text is no pattern: it has only the characters of names and addresses.
bool is_plain(std::string_view text) {
    constexpr std::size_t kLongest = 100;
    const auto is_special = [](char c) { return c < '!' || c > '~' || c == '*' || c == '?' || c == '[' || c == '\\'; };
    return text.size() <= kLongest && std::ranges::none_of(text, is_special);
}

std::optional<Resource> selected(const ReadStatus& status, const state::Selection& selection) {
    const auto snapshot = status();
    if (!snapshot) return std::nullopt;
    return Resource{kJson, to_json(overview_of(*snapshot, selection))};
}

std::optional<Resource> overview(std::string_view query, const ReadStatus& status) {
    const auto filter = parameter(query, "filter");
    const auto order = state::from_word<state::SortOrder>(parameter(query, "order"));
    const auto first = parse_number(parameter(query, "first"));
    if (!is_plain(filter) || !order || !first || *first > UINT32_MAX) return std::nullopt;
    const state::Selection selection{'*' + filter + '*', *order, static_cast<std::uint32_t>(*first), kPageServices};
    return selected(status, selection);
}

std::string_view content_type_of(std::string_view path) {
    if (path.ends_with(".js")) return "text/javascript; charset=utf-8";
    return path.ends_with(".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

}  // namespace

std::optional<Resource> page_resource(std::string_view target, const ReadStatus& status, const state::Trends& trends) {
    const auto path = target.substr(0, target.find('?'));
    const auto query = target.substr(std::min(path.size() + 1, target.size()));
    const auto name = parameter(query, "name");
    if (path == "/overview.json") return overview(query, status);
    if (path == "/service.json" && is_plain(name)) return selected(status, {name, state::SortOrder::name, 0, 1, true});
    if (path == "/trend.json" && status()) return Resource{kJson, to_json(trends.of(name))};
    for (const auto& file : page_files())
        if (file.path == path) return Resource{content_type_of(path), std::string(file.text)};
    return std::nullopt;
}

}  // namespace lvs::metrics
