// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/names.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "lvsd/base/text.hpp"
#include "lvsd/config/model/witness.hpp"

namespace lvs::providers {
namespace {

constexpr std::size_t kMaxName = 253;  // bytes

std::unexpected<Error> expected(std::string_view form) {
    return std::unexpected(Error{{}, fmt::format("expected {}", form)});
}

// Returns whether the text has only letters, digits and characters of `others`, and is neither empty nor too long.
bool is_word(std::string_view text, std::string_view others) {
    const auto is_allowed = [others](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.contains(c);
    };
    return !text.empty() && text.size() <= kMaxName && std::ranges::all_of(text, is_allowed);
}

bool is_visible(std::string_view text) {
    return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

// Kubernetes names its namespaces, Services and ports so (RFC 1123, in lower case).
bool is_dns_label(std::string_view text) {
    return is_word(text, "-") && std::ranges::none_of(text, [](char c) { return c >= 'A' && c <= 'Z'; });
}

// Removes the first `separator` and all that follows from `text`. Returns the part behind the separator, if it is there.
std::optional<std::string_view> cut_at(std::string_view& text, char separator) {
    const auto at = text.find(separator);
    if (at == std::string_view::npos) return std::nullopt;

    const auto rest = text.substr(at + 1);
    text = text.substr(0, at);
    return rest;
}

template <class T>
Result<void> without_value(const Result<T>& parsed) {
    if (!parsed) return std::unexpected(parsed.error());
    return {};
}

}  // namespace

Result<void> validate_name(model::ProviderKind kind, std::string_view name) {
    if (kind == model::ProviderKind::consul) return without_value(parse_consul_name(name));
    if (kind == model::ProviderKind::kubernetes) return without_value(parse_kubernetes_name(name));
    return without_value(parse_selector(name));
}

Result<Selector> parse_selector(std::string_view name) {
    const auto refusal = expected(R"(a job such as "web", labels such as "job=web,site=east", or "*", without blanks)");
    if (name.empty() || name.size() > kMaxName || !is_visible(name)) return refusal;
    if (name == "*") return Selector{};
    if (!name.contains('=') && !name.contains(',')) return Selector{{"job", std::string(name)}};

    Selector selector;
    for (auto label : split_words(name, ",")) {
        const auto value = cut_at(label, '=');
        if (!value || !is_word(label, "_.-")) return refusal;

        const bool is_new = selector.emplace(label, *value).second;
        if (!is_new) return refusal;
    }
    if (selector.empty()) return refusal;
    return selector;
}

Result<ConsulName> parse_consul_name(std::string_view name) {
    const auto dot = name.rfind('.');
    const bool has_tag = dot != std::string_view::npos;
    const auto service = has_tag ? name.substr(dot + 1) : name;
    const auto tag = has_tag ? name.substr(0, dot) : "";

    if (!is_word(service, "_-") || (has_tag && !is_word(tag, "_.-")))
        return expected(R"(SERVICE or TAG.SERVICE, such as "web")");
    return ConsulName{std::string(service), std::string(tag)};
}

Result<KubernetesName> parse_kubernetes_name(std::string_view name) {
    const auto suffix = cut_at(name, '@');
    const auto port = cut_at(name, ':');
    auto space = name;
    const auto service = cut_at(space, '/');

    const bool has_service = is_dns_label(space) && is_dns_label(service.value_or(""));
    if (!has_service || (port && !is_dns_label(*port)) || (suffix && *suffix != "nodes"))
        return expected(R"(NAMESPACE/SERVICE[:PORT][@nodes] in lower case, such as "shop/web:https")");
    return KubernetesName{std::string(name), std::string(port.value_or("")), suffix.has_value()};
}

Result<Url> parse_url(std::string_view text) {
    const auto refusal = expected("http[s]://HOST[:PORT][/PATH][?QUERY]");
    const auto slashes = text.find("://");
    if (slashes == std::string_view::npos || !is_visible(text) || text.contains('#')) return refusal;

    const auto scheme = text.substr(0, slashes);
    auto authority = text.substr(slashes + 3);
    const auto query = cut_at(authority, '?');
    const auto path = cut_at(authority, '/');

    // The URL of etcd has the same beginning, but always with a port.
    auto beginning = fmt::format("{}://{}", scheme, authority);
    if (!authority.contains(':') || authority.ends_with(']')) beginning += scheme == "https" ? ":443" : ":80";
    const auto server = model::parse_etcd_url(beginning);
    if (!server) return refusal;

    return Url{.has_tls = server->has_tls,
               .host = server->host,
               .port = server->port,
               .authority = std::string(authority),
               .path = path ? fmt::format("/{}", *path) : "",
               .query = std::string(query.value_or(""))};
}

}  // namespace lvs::providers
