// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sections of lvsd.toml, and the few keys that belong to no member of the model. The other keys are in
// lvsd/config/model.
#include <array>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::string_view kServiceDefaultsDoc =
    "Defaults for every service in this file. A key of the service itself counts first. A service skips a key "
    "that does not apply to its kind. If that key restricts clients or turns on TLS, it is an error instead.";

constexpr std::string_view kGroupDoc =
    "A named pool of servers. Routes use it in `group`, and services in `groups`. In lvsd-proxy, the "
    "`upper_threshold` of its servers holds for all of them together, except for a service with several "
    "groups. IPVS counts for each service.";

constexpr std::array kTop{
    KeySpec{.key = "include",
            .shown_to = Audience::everybody,
            .type = ValueType::strings,
            .min = 0,
            .max = 64,
            .doc = "More files to read, as patterns relative to the directory of this file, in alphabetical order. An "
                   "included file cannot include other files. `service_defaults` applies only to "
                   "the file that has it.",
            .example = R"(["conf.d/*.toml"])"},
};

constexpr std::string_view kClusterDoc =
    "The cluster link, on which the directors of one cluster exchange their state. It is on by default where there "
    "are virtual routers.";
constexpr std::string_view kWitnessDoc =
    "An etcd on a third machine, which decides who may hold the virtual addresses while the directors cannot talk. "
    "lvsd "
    "reads the files with the configuration, so reload lvsd after you renew one.";
constexpr std::string_view kAnnounceDoc =
    "Addresses of services that a routing daemon such as BIRD or FRR announces: lvsd keeps a route for each in a table "
    "that the daemon reads.";

constexpr std::string_view kDirectorDoc =
    "The settings of one director, so that all directors can have the same file. NAME is `name` of [cluster], or else "
    "that of `lvsd --name`, or else the host name, whole or up to its first dot. A director without such a table uses "
    "the rest of the file as it is. Every director reports the errors in all these tables. "
    "`interfaces = { eth0 = \"ens3\" }` replaces the name of an interface wherever the rest of the file has it. "
    "`priority` and the other keys of a virtual router apply to all virtual routers, but `priority` not to those with "
    "`preferred`. Tables such as [director.NAME.virtual_router.web] and [director.NAME.sync] replace keys of that "
    "table, and count first.";

constexpr std::array kItems{
    ItemSpec{"address", "address", R"(addresses such as "192.0.2.1/24" or "2001:db8::1/64")",
             "^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)(/[0-9]{1,3})?( .*)?$",
             model::address_members},
    ItemSpec{"peer", "address", R"(peers such as "10.0.0.3" or tables)",
             "^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)( .*)?$", model::peer_members},
    ItemSpec{"route", "to", R"(routes such as "198.51.100.0/24 via 192.0.2.1" or tables)", "^.+$",
             model::route_members},
    ItemSpec{"http_route", "host", R"(tables such as { host = "www.example.org", servers = ["10.0.0.21:80"] })", "^.+$",
             model::http_route_members},
    ItemSpec{"rule", "", R"(rules such as "from 192.0.2.10 table 100 priority 1000" or tables)", "^.+$",
             model::rule_members},
    ItemSpec{"track", "tracker", R"(names of trackers such as "uplink", "uplink weight -20", or tables)", "^.+$",
             model::track_members},
};

}  // namespace

std::span<const KeySpec> group_keys() {
    return model::group_members().keys();
}
std::span<const KeySpec> top_keys() {
    return kTop;
}

std::span<const ItemSpec> item_specs() {
    return kItems;
}

const ItemSpec& item_spec(std::string_view section) {
    for (const auto& item : kItems)
        if (item.section == section) return item;
    LVS_ASSERT(false);  // a key table names an unknown section
    return kItems[0];
}

std::span<const Section> sections() {
    static const std::array kSections{
        Section{"global", "Settings of the daemon as a whole.", model::global_members().keys()},
        Section{"virtual_router.NAME",
                "A VRRP virtual router: one or more virtual addresses that move between directors. One director, the "
                "master, holds them.",
                model::router_members().keys()},
        Section{"virtual_service.NAME",
                "A virtual service: the address clients connect to, and the real servers behind it.",
                model::service_members().keys()},
        Section{"server",
                "A real server, in `servers` and `sorry_server`: its address as a string, or a table with these keys.",
                model::server_members().keys(), "", "A server"},
        Section{"check",
                "A health check, in `check` and `checks`: the name of a kind as a string, or a table with these keys "
                "and those of its kind.",
                model::check_members().keys(), "", "A check"},
        Section{"notify",
                "Programs that lvsd runs for events. For each router, service and server they run one after the other, "
                "in the order of the events.",
                model::notify_members().keys()},
        Section{"metrics", "Metrics for Prometheus.", model::metrics_members().keys()},
        Section{"cluster", kClusterDoc, model::cluster_members().keys()},
        Section{"cluster.witness", kWitnessDoc, model::witness_members().keys()},
        Section{"sync", "Connection synchronisation, which lets connections continue after a failover.",
                model::sync_members().keys()},
        Section{"announce", kAnnounceDoc, model::announce_members().keys()},
        Section{"acme", "The account at the certificate authority, for services with `acme = true`.",
                model::acme_members().keys()},
        Section{"server_group.NAME", kGroupDoc, group_keys()},
        Section{"service_defaults", kServiceDefaultsDoc, model::service_members().keys(), "virtual_service.NAME"},
        Section{"sync_group.NAME", "Virtual routers that become master or backup together.",
                model::sync_group_members().keys()},
        Section{"tracker.NAME",
                "A condition that virtual routers can depend on, in their `track`. It has exactly one of the keys "
                "`interface`, `file`, `process`, `script`, `check`, `route`, `service` and `router`. The tracker is "
                "down until lvsd "
                "knows its state.",
                model::tracker_members().keys()},
        Section{"provider.NAME",
                "A source of lists of servers. A service names a list with `from` and `name` in its `servers`, and "
                "follows it without a reload. While the source does not answer, the last list stays in force.",
                model::provider_members().keys()},
        Section{"director.NAME", kDirectorDoc, director_keys()},
        Section{"address",
                "A virtual address: a string (\"192.0.2.10/24\", \"192.0.2.10/24 dev eth1\"), or a table with "
                "these keys.",
                model::address_members().keys(), "", "An address"},
        Section{"peer", "A director in `peers`: its address as a string, or a table with these keys.",
                model::peer_members().keys(), "", "A peer"},
        Section{"route",
                "A route: a string such as \"198.51.100.0/24 via 192.0.2.1 table 100\" or "
                "\"blackhole 203.0.113.0/24\", or a table with these keys.",
                model::route_members().keys(), "", "An IP route"},
        Section{"rule",
                "A routing rule: a string such as \"from 192.0.2.10 table 100 priority 1000\", or a table with "
                "these keys.",
                model::rule_members().keys(), "", "A rule"},
        Section{"track",
                "In `track`: the name of a tracker as a string, a string such as \"uplink weight -20\", or a "
                "table with these keys.",
                model::track_members().keys(), "", "A track"},
        Section{"http_route",
                "A route, in `routes` of a virtual service. It has servers, `redirect`, `respond` or `webroot`.",
                model::http_route_members().keys(), "", "A route of a service"},
    };
    return kSections;
}

}  // namespace lvs::config
