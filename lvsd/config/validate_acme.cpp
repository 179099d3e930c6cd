// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for [acme] and for services with `acme = true`.
#include <fmt/core.h>

#include "lvsd/config/model/acme.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void check_acme_hosts(const model::Acme& acme, const ServiceDraft& draft, Report& report) {
    const auto& service = draft.service;
    const auto place = draft.fields.place_of("acme");
    if (!acme.accept_terms)
        report.add(place, "`acme` needs `accept_terms = true` in [acme]; read the terms of the certificate authority");
    if (model::acme_hosts(acme, service).empty()) {
        report.add(place,
                   "`acme` needs a `host` such as \"www.example.org\", beside `servers` or in a route; a "
                   "wildcard also needs `dns_hook` in [acme]");
        return;
    }

    for (std::size_t i = 0; i < draft.routes.size() && service.certificates.empty(); ++i)
        for (const auto& host : host_patterns(service.routes[i].match))
            if (!host.empty() && !model::can_order(acme, host))
                report.warn(draft.routes[i].place,
                            fmt::format("{} gets no certificate; {}", in_quotes(host),
                                        host.starts_with("*.") ? "a wildcard needs `dns_hook` in [acme]"
                                                               : "`acme` needs a name with a domain"));
}

// Only lvsd-proxy can answer a challenge, and only if it reads every request.
void check_challenge_port(const Draft& draft, const ServiceDraft& own, Report& report) {
    const auto wanted = model::challenge_addresses(draft.config.acme, own.service);
    const auto is_wanted = [&wanted](const Endpoint& address) {
        return std::ranges::any_of(wanted, [&](const Endpoint& each) { return model::overlap(each, address); });
    };

    for (const auto& each : draft.services) {
        const auto& other = each.service;
        const bool answers =
            other.runs_on(Planes::http) && !other.ends_tls() && other.late_binding != model::LateBindingMode::on;
        if (!answers && other.has(Protocol::tcp) && std::ranges::any_of(addresses_of(other), is_wanted))
            report.warn(own.fields.place_of("acme"),
                        fmt::format("[virtual_service.{}] has port 80 and cannot answer the certificate authority; "
                                    "give it `routes` without TLS and late binding, or use `challenge = \"dns-01\"`",
                                    other.name));
    }
}

void check_account_binding(const model::Acme& acme, const Fields& fields, Report& report) {
    constexpr std::size_t kLongestKey = 1024;
    if (fields.given("eab_key_id") && !fields.given("eab_key_file"))
        report.add(fields.place_of("eab_key_id"), "`eab_key_id` needs `eab_key_file`; add it");
    if (fields.given("eab_key_file") && !fields.given("eab_key_id"))
        report.add(fields.place_of("eab_key_file"), "`eab_key_file` needs `eab_key_id`; add it");
    if (acme.eab_key_id.contains(':'))
        report.add(fields.place_of("eab_key_id"),
                   "`eab_key_id` has a colon, expected only the identifier; put the key into `eab_key_file`");

    const auto key = model::eab_key(acme);
    if (acme.eab_key_file.text && (key.empty() || key.size() > kLongestKey || !consists_of(key, "A-Za-z0-9_-")))
        report.add(fields.place_of("eab_key_file"),
                   "`eab_key_file` has no key, expected one line in base64url, as the certificate authority gave it");
}

}  // namespace

void settle_section(model::Acme& out, const Fields& fields, Report& report) {
    check_command(fields, "dns_hook", out.dns_hook, report);
    if (!out.directory.starts_with("https://"))
        report.add(
            fields.place_of("directory"),
            fmt::format("`directory` is {}, expected a URL that begins with https://", in_quotes(out.directory)));
    if (!out.ca_file.empty() && !out.ca_file.starts_with('/'))
        report.add(fields.place_of("ca_file"),
                   fmt::format("`ca_file` is {}, expected the absolute path of a file", in_quotes(out.ca_file)));

    if (out.challenge == "dns-01" && out.dns_hook.empty())
        report.add(fields.place_of("challenge"), "`challenge = \"dns-01\"` needs `dns_hook`; add it");
    if (!out.proxy.empty() && !out.proxy.starts_with("http://") && !out.proxy.starts_with("https://"))
        report.add(fields.place_of("proxy"), "`proxy` is no URL, expected one such as \"http://192.0.2.9:3128\"");
    check_account_binding(out, fields, report);
}

void validate_acme(const Draft& draft, Report& report) {
    for (const auto& each : draft.services) {
        if (!each.service.acme || !each.service.runs_on(Planes::http)) continue;
        check_acme_hosts(draft.config.acme, each, report);
        check_challenge_port(draft, each, report);
    }
}

}  // namespace lvs::config
