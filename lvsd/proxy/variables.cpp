// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/variables.hpp"

#include <algorithm>
#include <bit>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/path.hpp"
#include "lvsd/proxy/route_table.hpp"

namespace lvs::proxy {
namespace {

// All its lines as one list (RFC 9110 5.3).
std::string header_value(const http::Head* head, std::string_view name) {
    std::string out;
    if (head == nullptr) return out;
    if (http::is_same(name, "host")) return head->authority;  // conditions see it with and without its port
    for (const auto& value : values_of_field(*head, name))
        http::append(out, {out.empty() ? "" : ", ", value});
    return out;
}

std::string_view last_item(std::string_view list) {
    return trimmed(list.substr(list.rfind(',') + 1));
}

std::string_view path_of(std::string_view target) {
    return target.substr(0, target.find('?'));
}

}  // namespace

std::string request_id(std::uint64_t request) {
    std::string out(32, '0');
    for (auto next = out.begin(); auto word : {mixed(request), mixed(~request)})
        for (int i = 0; i < 16; ++i) {
            word = std::rotl(word, 4);
            *next++ = "0123456789abcdef"[word & 15U];
        }
    return out;
}

void expand(std::string& out, const model::Template& text, const Variables& variables) {
    using enum model::Variable;
    const auto path_size = [&variables] { return std::min(variables.target.find('?'), variables.target.size()); };
    for (const auto& part : text.parts) {
        if (!part.text.empty()) out += part.text;
        // clang-format off
        switch (part.variable) {
            case client: out += variables.client; break;
            case client_port: out += std::to_string(variables.client_port); break;
            case client_subject: out += variables.client_subject; break;
            case scheme: out += variables.scheme; break;
            case host: out += variables.host; break;
            case authority: out += variables.authority; break;
            case port: out += std::to_string(variables.port); break;
            case path: out += variables.target.substr(0, path_size()); break;
            case query: out += variables.target.substr(path_size()); break;
            case request_id: out += proxy::request_id(variables.request); break;
            case server: out += variables.server; break;
            case group: if (variables.groups != nullptr) out += variables.groups->at(part.group); break;
            case header: out += header_value(variables.request_head, part.name); break;
            case header_last: out += last_item(header_value(variables.request_head, part.name)); break;
            case response_header: out += header_value(variables.response_head, part.name); break;
            case none: break;
        }
        // clang-format on
    }
}

PathRewrite::PathRewrite(const model::PathChange& change, bool has_regex)
    : text_(model::parse_template(change.strips_prefix ? "/" : change.rewrite).value_or(model::Template{})),
      replaces_all_(!change.strips_prefix && (has_regex || text_.has(model::Variable::path))) {}

std::string PathRewrite::apply(const Variables& variables, std::size_t matched) const {
    const auto path = path_of(variables.target);
    auto query = variables.target.substr(path.size());
    if (!path.starts_with('/')) return std::string(variables.target);

    std::string target, own_query;
    target.reserve(variables.target.size() + 32);
    expand(target, text_, variables);
    if (const auto mark = target.find('?'); mark != target.npos) {
        own_query = target.substr(mark) + (query.size() > 1 ? "&" : "");
        query.remove_prefix(query.empty() ? 0 : 1);
        target.resize(mark);
    }

    if (!replaces_all_) {
        const auto rest = path.substr(std::max<std::size_t>(matched, 1));  // every path has matched the prefix "/"
        target += rest.substr(target.ends_with('/') && rest.starts_with('/') ? 1 : 0);
    }

    if (!target.starts_with('/')) target.insert(0, 1, '/');
    target.append(own_query).append(query);
    return target;
}

std::optional<std::string> normal_target(std::string target, bool merges_slashes) {
    if (target.contains(' ') || target.contains('#')) return std::nullopt;  // from the subject of a certificate

    const auto path = path_of(target);
    if (is_plain_path(path)) return target;

    const auto normal = has_dot_segment(path) ? std::nullopt : normalise_path(path, merges_slashes);
    if (!normal) return std::nullopt;
    return target.replace(0, path.size(), *normal);
}

bool is_safe_spelling(const std::string& target, const std::string& normal, bool merges_slashes) {
    if (target == normal) return true;
    if (normal_target(target, merges_slashes) != normal) return false;

    const auto escapes = [](const std::string& path) { return has_dot_segment(path) || path.starts_with("//"); };
    const auto readings = all_readings(path_of(target));
    return !readings.empty() && std::ranges::none_of(readings, escapes);
}

}  // namespace lvs::proxy
