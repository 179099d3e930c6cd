// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads [cluster.witness], and checks its rules.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "lvsd/config/model/grants.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void check_etcd_urls(const Witness& witness, const Fields& fields, Report& report) {
    const auto place = fields.place_of("etcd");
    for (const auto& text : witness.etcd) {
        const auto url = parse_etcd_url(text);
        if (!url)
            report.add(place, fmt::format("`etcd` contains {}, expected URLs such as \"https://192.0.2.9:2379\"",
                                          in_quotes(text)));
        else if (!url->has_tls && (fields.given("ca") || fields.given("certificate")))
            report.add(place, fmt::format("{} has no TLS, which `ca` and `certificate` need; write https://",
                                          in_quotes(text)));
        else if (!url->has_tls)
            report.warn(place, fmt::format("{} has no TLS, so anybody on the way to it can cause two masters or none; "
                                           "use https://",
                                           in_quotes(text)));
    }
}

void check_etcd_credentials(const Witness& witness, const Fields& fields, Report& report) {
    constexpr std::size_t kMaxPassword = 256;
    const auto needs = [&](std::string_view key, std::string_view other) {
        if (fields.given(key) && !fields.given(other))
            report.add(fields.place_of(key), fmt::format("`{}` needs `{}`; add it", key, other));
    };
    needs("key", "certificate");
    needs("user", "password_file");
    needs("password_file", "user");

    const auto password = etcd_password(witness);
    if (witness.password_file.text && (password.empty() || password.size() > kMaxPassword || password.contains('\n')))
        report.add(fields.place_of("password_file"),
                   "`password_file` must have one line: a password of 1 to 256 bytes");
}

std::vector<std::string> moving_with(const Draft& draft, const std::string& router) {
    for (const auto& each : draft.sync_groups)
        if (std::ranges::count(each.group.routers, router) != 0) return each.group.routers;
    return {router};
}

// The witness knows a router only by its addresses, or by those of its sync group.
bool is_known_to_witness(const Draft& draft, const std::string& router) {
    const auto names = moving_with(draft, router);
    return std::ranges::any_of(draft.routers, [&names](const RouterDraft& each) {
        return std::ranges::count(names, each.router.name) != 0 &&
               (!each.addresses_known || !each.router.addresses.empty());
    });
}

// The witness knows no interfaces. An IPv6 link-local address goes with another one of its router (vrrp::granted_as()).
void check_link_local_twins(const Draft& draft, Report& report) {
    const auto is_global6 = [](const Prefix& each) { return each.address.is_v6() && !each.address.is_link_local(); };
    std::map<IpAddress, std::string> owners;
    for (const auto& each : draft.routers) {
        const auto& router = each.router;
        const bool has_global6 = std::ranges::any_of(router.addresses, is_global6);
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& entry : *list) {
                if (!entry.address.is_link_local() || (entry.address.is_v6() && has_global6)) continue;

                const auto& owner = owners.try_emplace(entry.address, router.name).first->second;
                if (moving_with(draft, owner) == moving_with(draft, router.name)) continue;
                report.add(each.fields.place_of("addresses"),
                           fmt::format("the witness cannot tell this {} from that of [virtual_router.{}]; use another "
                                       "address, or put both routers into one sync group",
                                       to_string(entry.address), owner));
            }
    }
}

bool is_address_of(const VirtualRouter& router, const std::string& etcd) {
    const auto address = IpAddress::parse(parse_etcd_url(etcd).value_or(EtcdUrl{}).host);
    const auto is_it = [&address](const VirtualAddress& each) { return each.address == address; };
    return std::ranges::any_of(router.addresses, is_it) || std::ranges::any_of(router.excluded, is_it);
}

}  // namespace

void build_witness(const Value& value, const ReadFile& read_file, Draft& out, Report& report) {
    if (!std::holds_alternative<Table>(value.data)) {
        report.add(value.place, fmt::format("`witness` is {}, expected a table [cluster.witness]", show(value)));
        return;
    }

    auto& witness = out.config.cluster.witness.emplace();
    out.witness = read_object(&witness, witness_members(), value, "[cluster.witness]", report);
    const auto& fields = out.witness;

    NamedFiles files(read_file);
    const auto read = [&](std::string_view key, FileText& file) {
        if (!file.path.empty())
            file.text = files.read(key, file.path, fields.place_of(key), report,
                                   key == "password_file" ? kMaxNamedFile : kMaxPemFile);
    };
    read("ca", witness.ca);
    read("certificate", witness.certificate);
    read("key", witness.key);
    read("password_file", witness.password_file);

    check_etcd_urls(witness, fields, report);
    check_etcd_credentials(witness, fields, report);
    if (!witness.prefix.ends_with('/'))
        report.add(fields.place_of("prefix"),
                   fmt::format("`prefix` is {}, expected a slash at its end", in_quotes(witness.prefix)));
}

void validate_witness(const Draft& draft, Report& report) {
    const auto& cluster = draft.config.cluster;
    if (!cluster.witness) return;

    if (!cluster.channel)
        report.add(draft.witness.place, "a witness needs the cluster link; remove `channel = false` from [cluster]");
    check_link_local_twins(draft, report);

    std::size_t count = 0;
    for (const auto& each : draft.routers)
        count += each.router.addresses.size() + each.router.excluded.size();
    if (count > model::kMaxGrants)
        report.add(draft.witness.place, fmt::format("the routers have {} addresses, expected at most {} with a witness",
                                                    count, model::kMaxGrants));

    for (const auto& each : draft.routers) {
        const auto& router = each.router;
        if (router.priority == Priority::of(255))
            report.add(each.fields.place_of("priority"),
                       "a router with priority 255 owns its addresses, so a witness cannot take them away; use 254");
        if (!is_known_to_witness(draft, router.name))
            report.add(each.fields.place,
                       fmt::format("the witness cannot guard [virtual_router.{}], which has no addresses; give it one, "
                                   "or put it into a sync group with a router that has one",
                                   router.name));
        for (const auto& url : cluster.witness->etcd)
            if (is_address_of(router, url))
                report.add(draft.witness.place_of("etcd"),
                           fmt::format("{} is an address of [virtual_router.{}], which nobody has without the witness; "
                                       "name the members of etcd themselves",
                                       in_quotes(url), router.name));
    }
}

}  // namespace lvs::config
