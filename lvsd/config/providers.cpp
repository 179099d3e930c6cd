// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads [provider.NAME], and judges the servers that name a provider.
#include <fmt/core.h>

#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/value.hpp"
#include "lvsd/providers/names.hpp"

namespace lvs::config {
namespace {

using model::Provider;
using model::ProviderKind;

void check_keys_of_kind(const Provider& provider, const Fields& fields, Report& report) {
    const bool is_file = provider.kind == ProviderKind::file;
    const auto kind = to_string(provider.kind);

    const auto* needed = is_file ? "path" : "url";
    if (!fields.given(needed))
        report.add(fields.place, fmt::format("[provider.{}] of kind \"{}\" needs `{}`", provider.name, kind, needed));

    const auto allow = [&](std::string_view key, bool is_allowed) {
        if (fields.given(key) && !is_allowed)
            report.add(fields.place_of(key), fmt::format("kind \"{}\" has no `{}`; remove it", kind, key));
    };
    allow("path", is_file);
    allow("url", !is_file);
    allow("token_file", !is_file);
    allow("ca_file", !is_file);
    allow("interval", provider.kind == ProviderKind::http);
}

void check_provider_url(const Provider& provider, const Fields& fields, Report& report) {
    const auto place = fields.place_of("url");
    const auto url = providers::parse_url(provider.url);
    if (!url) {
        report.add(place, "`url` is not valid, " + url.error().context);
        return;
    }
    if (url->has_tls) return;

    const auto address = IpAddress::parse(url->host);
    const bool is_local = url->host == "localhost" || (address && address->is_loopback());
    if (fields.given("ca_file"))
        report.add(place, "`url` has no TLS, which `ca_file` needs; write https://");
    else if (fields.given("token_file") && !is_local)
        report.warn(place, "`url` has no TLS, so anybody on the way to it can read the token; use https://");
}

void check_listed_entry(const Draft& draft, const ServerDraft& entry, Report& report) {
    const auto list = list_of(entry.server);
    const auto* provider = find_provider(draft.config.providers, list.provider);
    if (provider == nullptr) {
        report.add(entry.place, fmt::format("`from` is {}, but there is no [provider.{}]; add that table",
                                            in_quotes(list.provider), list.provider));
        return;
    }

    if (const auto valid = providers::validate_name(provider->kind, list.name); !valid)
        report.add(entry.place, fmt::format("`name` is {}, {}", in_quotes(list.name), valid.error().context));
}

}  // namespace

Provider build_provider(const std::string& name, const Value& value, const ReadFile& read_file, Report& report) {
    Provider provider;
    provider.name = name;
    const auto& rows = model::provider_members();
    const auto fields = read_object(&provider, rows, value, fmt::format("[provider.{}]", name), report);

    NamedFiles files(read_file);
    RouteValues(fields, files, report).read_files(rows, &provider);
    if (!fields.given("kind") || fields.is_wrong("kind")) return provider;

    check_keys_of_kind(provider, fields, report);
    if (!provider.url.empty()) check_provider_url(provider, fields, report);
    if (!provider.path.empty() && !provider.path.starts_with('/'))
        report.add(fields.place_of("path"),
                   fmt::format("`path` is {}, expected the absolute path of a file", in_quotes(provider.path)));
    return provider;
}

void validate_providers(const Draft& draft, Report& report) {
    for (const auto& service : draft.services)
        for (const auto& entry : service.servers)
            if (entry.server.source == model::ServerSource::provider) check_listed_entry(draft, entry, report);
}

}  // namespace lvs::config
