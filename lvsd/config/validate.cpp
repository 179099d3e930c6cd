// SPDX-License-Identifier: GPL-2.0-or-later
//
// Rules about several keys or several objects: nothing is used twice, and everything can work. The rules skip values
// that could not be read, so an error is reported once. All lookups use maps: the cost is O(n log n).
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/config/model/weight_zero.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {

namespace {

// ---- virtual services -------------------------------------------------------------------------------------

class ServiceRules {
public:
    ServiceRules(std::span<const KindSpec> kinds, const Global& global, Report& report)
        : kinds_(kinds), global_(global), report_(report) {}

    void check(const ServiceDraft& draft) {
        check_match(draft);
        check_persistence(draft);
        check_flags(draft);
        check_fallback(draft);
        check_on_failure(draft);
        check_passive(draft);
        check_policy(draft);
        check_answers(draft);
        check_dual_stack(draft);

        const auto& service = draft.service;
        const bool has_known_protocols = !service.ports.empty() && !draft.fields.is_wrong("protocol");
        if (service.one_packet && has_known_protocols && !service.has(Protocol::udp))
            report_.add(draft.fields.place_of("one_packet"),
                        fmt::format("`one_packet` needs `protocol = \"udp\"`, but `protocol` is \"{}\"",
                                    to_string(service.ports.front().protocol)));

        validate_plane(draft, report_);
        check_servers(draft);
    }

private:
    struct Claim {
        model::VirtualPorts ports;
        const ServiceDraft* owner = nullptr;
    };
    using Seen = std::map<std::pair<std::string_view, Endpoint>, Place>;  // by host name and address

    static Place place_of_address(const ServiceDraft& draft) {
        return draft.fields.place_of(draft.fields.given("address") ? "address" : "addresses");
    }

    void check_match(const ServiceDraft& draft) {
        const auto& service = draft.service;
        if (!draft.match_known) return;

        for (const auto& ports : service.ports)
            check_address(draft, ports.first, place_of_address(draft));
        if (const auto why = why_ranges_split(service); !why.empty() && count_ports(service) > model::kMaxEntries)
            report_.add(place_of_address(draft),
                        fmt::format("`addresses` has {} ports, but this service can have only {}, because {}",
                                    count_ports(service), model::kMaxEntries, why));

        if (draft.fields.is_wrong("protocol")) return;
        if (service.fwmark) claim_mark(draft);
        for (const auto& ports : service.ports)
            claim_ports(draft, ports);
    }

    void check_address(const ServiceDraft& draft, const Endpoint& endpoint, Place place) {
        const bool is_proxied = draft.service.runs_on(Planes::proxy);
        if (endpoint.address.is_unspecified() && !is_proxied && !draft.fields.is_wrong("forward"))
            report_.add(place, "IPVS cannot serve all addresses; write one address, or set `forward = \"proxy\"`");
        if (endpoint.address.is_unspecified() && draft.service.announce != Announce::never)
            report_.add(place, "`announce` cannot announce all addresses; write the address that clients connect to");
        if (endpoint.address.is_multicast())
            report_.add(place, fmt::format("{} cannot be the address of a service, expected a unicast address",
                                           to_string(endpoint.address)));

        if (endpoint.port == 0 && is_proxied)
            report_.add(place, "lvsd-proxy cannot listen on every port; choose a port, or a range in `addresses`");
        else if (endpoint.port == 0 && !draft.fields.given("persistence"))
            report_.add(
                place,
                "port 0 means every port and needs `persistence`; add `persistence` or choose a port from 1 to 65535");
    }

    void report_taken(const std::string& what, const ServiceDraft& owner, Place place) {
        report_.add(place, fmt::format("{} already belongs to [virtual_service.{}] ({}); use it only once", what,
                                       owner.service.name, report_.where(owner.fields.place, place)));
    }

    void claim_mark(const ServiceDraft& draft) {
        const auto& service = draft.service;
        const auto [owner, is_new] = mark_owners_.try_emplace({service.family, *service.fwmark}, &draft);
        if (!is_new)
            report_taken(fmt::format("firewall mark {} for {}", service.fwmark->value(), to_string(service.family)),
                         *owner->second, draft.fields.place_of("fwmark"));
    }

    // The claimed ports never overlap. So only the last ones that begin at or below the end of `ports` can overlap these.
    void claim_ports(const ServiceDraft& draft, const model::VirtualPorts& ports) {
        auto& claimed = port_owners_[{ports.protocol, ports.first.address}];
        const auto above = claimed.upper_bound(std::max(ports.first.port, ports.last_port));
        const auto* other = above == claimed.begin() ? nullptr : &std::prev(above)->second;
        if (other == nullptr || std::max(other->ports.first.port, other->ports.last_port) < ports.first.port) {
            claimed.emplace(ports.first.port, Claim{ports, &draft});
            return;
        }

        const auto place = place_of_address(draft);
        if (other->ports == ports) {
            report_taken(describe(ports), *other->owner, place);
            return;
        }
        report_.add(place, fmt::format("{} of [virtual_service.{}] overlaps {} of [virtual_service.{}] ({}); use each "
                                       "port only once",
                                       describe(ports), draft.service.name, describe(other->ports),
                                       other->owner->service.name, report_.where(other->owner->fields.place, place)));
    }

    // lvsd judges the servers of a service together. These keys would leave the clients of one family without servers.
    void check_dual_stack(const ServiceDraft& draft) {
        const auto& service = draft.service;
        if (!service.is_dual_stack()) return;

        const auto refuse = [&](std::string_view what, Place place) {
            report_.add(place, fmt::format("{} needs `addresses` of one IP version; write a service for each", what));
        };
        if (service.active == Active::master) refuse("`active = \"master\"`", draft.fields.place_of("active"));
        if (!service.runs_on(Planes::ipvs)) return;

        if (service.select == model::Select::one) refuse("`select = \"one\"`", draft.fields.place_of("select"));
        if (service.announce != Announce::never) refuse("`announce`", draft.fields.place_of("announce"));
        if (draft.sorry_server) refuse("`sorry_server`", draft.sorry_server->place);
        for (const auto& each : draft.servers)
            if (each.server.tier != 0) refuse("`tier`", each.place);

        if (const auto family = family_without_servers(draft))
            report_.add(
                place_of_address(draft),
                fmt::format("`addresses` has an {0} address, but no server is {0}; add one, or remove that address",
                            to_string(*family)));
    }

    void check_policy(const ServiceDraft& draft) {
        const auto& service = draft.service;
        const auto& fields = draft.fields;
        if (service.quorum_hysteresis >= service.quorum && service.quorum_hysteresis != 0)
            report_.add(fields.place_of("quorum_hysteresis"),
                        fmt::format("`quorum_hysteresis` is {}, expected less than the `quorum` of {}",
                                    service.quorum_hysteresis, service.quorum));

        if (fields.given("router") && service.active == Active::always)
            report_.add(fields.place_of("router"),
                        "`router` has no effect without `active = \"master\"`; add that or remove `router`");
        const bool has_other_protocol = service.has(Protocol::udp) || service.has(Protocol::sctp);
        if (fields.given("helper") && (service.forward != Forward::nat || has_other_protocol))
            report_.add(fields.place_of("helper"),
                        "`helper` works with TCP and `forward = \"nat\"` only; for FTP with another method remove "
                        "`helper` and add `persistence`");
        if (fields.given("persistence_engine") && !fields.given("persistence"))
            report_.add(fields.place_of("persistence_engine"),
                        "`persistence_engine` has no effect without `persistence`; add `persistence` or remove it");
    }

    static std::string describe(const model::VirtualPorts& ports) {
        return fmt::format("{} {}", to_string(ports.protocol), to_string(ports, ports.protocol));
    }

    void check_persistence(const ServiceDraft& draft) {
        if (!draft.fields.given("persistence_prefix") || draft.fields.is_wrong("persistence_prefix")) return;
        const auto prefix = draft.service.persistence_prefix;
        const auto place = draft.fields.place_of("persistence_prefix");
        if (!draft.fields.given("persistence"))
            report_.add(place,
                        "`persistence_prefix` has no effect without `persistence`; add `persistence` or remove it");
        if (draft.match_known && draft.service.family == Family::ipv4 && prefix > 32)
            report_.add(place,
                        fmt::format("`persistence_prefix` is {}, expected an integer from 1 to 32 for IPv4", prefix));
    }

    void check_flags(const ServiceDraft& draft) {
        if (draft.fields.is_wrong("scheduler")) return;

        std::map<std::string_view, std::string_view> seen;
        for (const auto& flag : draft.service.scheduler_flags) {
            const auto place = draft.fields.place_of("scheduler_flags");
            const auto dash = flag.find('-');
            const auto owner = std::string_view(flag).substr(0, dash);
            const bool general = owner == "flag";
            if (!general && owner != draft.service.scheduler)
                report_.add(place, fmt::format("flag \"{}\" belongs to scheduler \"{}\", expected a flag of \"{}\"",
                                               flag, owner, draft.service.scheduler));

            auto bit = std::string_view(flag).substr(dash + 1);
            if (bit == "1") bit = "fallback";
            if (bit == "2") bit = "port";
            const auto [at, fresh] = seen.try_emplace(bit, flag);
            if (!fresh)
                report_.add(place,
                            fmt::format("\"{}\" and \"{}\" are the same flag; remove one of them", at->second, flag));
        }
    }

    void check_fallback(const ServiceDraft& draft) {
        if (!draft.fields.given("fallback") || draft.fields.is_wrong("scheduler")) return;

        const auto& service = draft.service;
        const auto place = draft.fields.place_of("fallback");
        if (!assigns_clients(service))
            report_.add(place,
                        fmt::format("`fallback` has no effect on scheduler \"{}\"; remove it", service.scheduler));

        for (const auto& flag : service.scheduler_flags)
            if (!service.fallback && has_fallback_flag(service) && (flag == "flag-1" || flag.ends_with("-fallback")))
                report_.add(place, fmt::format("`fallback = false` contradicts \"{}\" in `scheduler_flags`; remove one "
                                               "of them",
                                               flag));
    }

    // Warns of settings that leave clients with a failed server. A service with a firewall mark gets no UDP warnings,
    // because it may carry only TCP.
    void check_on_failure(const ServiceDraft& draft) {
        const auto& service = draft.service;
        const bool is_udp = service.has(Protocol::udp) && has_flows(service);
        if (is_udp && !global_.expire_nodest_conn && !warned_of_nodest_) {
            warned_of_nodest_ = true;
            report_.warn(draft.fields.place,
                         "with `expire_nodest_conn = false` in [global], UDP clients of a server that fails get no "
                         "response until they have been silent for some minutes; remove that setting");
        }

        if (!draft.fields.given("on_failure") || service.on_failure != OnFailure::weight0) return;
        const auto place = draft.fields.place_of("on_failure");
        switch (harm_of_weight0(service, global_.expire_quiescent_template)) {
            case ZeroHarm::refuses_clients:
                report_.warn(place,
                             "scheduler \"dh\" refuses the clients of a server with weight 0; remove "
                             "`on_failure` or choose \"remove\"");
                break;
            case ZeroHarm::keeps_flows:
                if (is_udp)
                    report_.warn(place,
                                 "a UDP client that keeps its port stays with a failed server while that has weight 0; "
                                 "remove `on_failure` or choose \"remove\"");
                break;
            case ZeroHarm::keeps_sessions:
                if (service.runs_on(Planes::ipvs))
                    report_.warn(place,
                                 "with `persistence`, lvsd removes a failed server all the same, because its sessions "
                                 "would stay with it; remove `on_failure`");
                break;
            case ZeroHarm::none:
                break;
        }
    }

    void check_passive(const ServiceDraft& draft) {
        const auto is_unchecked = [&draft](const ServerDraft& server) {
            return server.checks ? server.checks->empty() : draft.checks.empty();
        };
        if (draft.service.passive_check && std::ranges::any_of(draft.servers, is_unchecked))
            report_.warn(
                draft.fields.place_of("passive_check"),
                "`passive_check` has no effect on servers without a check, because nothing would bring them back; add "
                "a `check`");
    }

    // Warns of services whose clients get no answer.
    void check_answers(const ServiceDraft& draft) {
        const auto& service = draft.service;
        const auto* servers = draft.fields.table ? find(*draft.fields.table, "servers") : nullptr;
        const auto* list = servers ? std::get_if<List>(&servers->value.data) : nullptr;
        const bool has_no_servers = servers == nullptr || (list != nullptr && list->empty());
        const bool expects_commands = service.networks.is_given() || service.added_servers.has_value();
        if (service.runs_on(Planes::layer4) && !draft.sorry_server && has_no_servers && !expects_commands)
            report_.warn(
                draft.fields.place,
                fmt::format("[virtual_service.{}] has no servers, so its clients get no response; add `servers`, or "
                            "`networks` for those of `lvsctl server`",
                            service.name));

        const auto has_nat = [](const ServerDraft& each) { return each.server.forward == Forward::nat; };
        if (service.one_packet && service.persistence_engine.empty() && std::ranges::any_of(draft.servers, has_nat))
            report_.warn(draft.fields.place_of("one_packet"),
                         "with `one_packet` and NAT, IPVS forgets the client before the server answers, "
                         "so clients get no response; remove `one_packet`, or set `forward` to \"dr\" or \"tun\"");

        if (!draft.match_known || !service.has_only(Protocol::tcp)) return;
        check_speech(draft.checks);
        for (const auto& server : draft.servers)
            if (server.checks) check_speech(*server.checks);
    }

    // A server that answers UDP can refuse every TCP connection.
    void check_speech(const std::vector<CheckDraft>& checks) {
        const auto asks_udp = [this](const CheckDraft& draft) {
            const auto kind = std::ranges::find(kinds_, std::string_view(draft.check.kind), &KindSpec::kind);
            return kind != kinds_.end() && kind->speaks != nullptr && !draft.check.port &&
                   kind->speaks(draft.check.params) == "udp";
        };
        if (!checks.empty() && std::ranges::all_of(checks, asks_udp))
            report_.warn(
                checks.front().place,
                fmt::format("this check of kind \"{}\" asks by UDP, but clients of this service use TCP, which "
                            "can fail meanwhile; use a check that speaks TCP, such as \"tcp\"",
                            checks.front().check.kind));
    }

    void check_servers(const ServiceDraft& draft) {
        Seen seen;
        bool portless = false;
        for (const auto& server : draft.servers) {
            check_server(draft, server, seen);
            portless = portless || (server.address_known && server.server.address.port == 0 && !server.checks);
        }
        if (draft.sorry_server) check_server(draft, *draft.sorry_server, seen);
        if (portless) check_ports(draft.checks);  // once, not for every server
    }

    void check_server(const ServiceDraft& draft, const ServerDraft& server, Seen& seen) {
        if (!server.address_known) return;

        const auto& address = server.server.address;
        const auto place = server.place;
        const auto [at, fresh] = seen.try_emplace({server.server.host, address}, place);
        if (!fresh)
            report_.add(place, fmt::format("server {} is already on {}; a service can have it only once",
                                           written_address(server.server), report_.where(at->second, place)));

        const bool is_unusable = address.address.is_unspecified() || address.address.is_multicast();
        if (server.server.host.empty() && is_unusable)
            report_.add(place,
                        fmt::format("{} cannot be a server, expected a unicast address", to_string(address.address)));

        if (server.forward_known && draft.service.runs_on(Planes::ipvs))
            check_forward(draft.service, server.server, place);
        if (server.checks && address.port == 0) check_ports(*server.checks);
        check_sources(address.address, server.checks ? *server.checks : draft.checks);
        check_limits(server.server, place);

        for (const auto& each : server.server.name_servers)
            if (!model::parse_name_server(each))
                report_.add(
                    place,
                    fmt::format(
                        "`name_servers` of this server has {}, expected an IP address such as \"127.0.0.1:8600\"",
                        in_quotes(each)));
    }

    void check_sources(const IpAddress& server, const std::vector<CheckDraft>& checks) {
        for (const auto& draft : checks) {
            if (!draft.check.source) continue;
            const auto target = draft.check.address.value_or(server);
            if (target.family() != draft.check.source->family() && reported_.insert(draft.place).second)
                report_.add(draft.place,
                            fmt::format("`source` {} cannot reach {}, expected an {} address",
                                        to_string(*draft.check.source), to_string(target), to_string(target.family())));
        }
    }

    void check_limits(const RealServer& server, Place place) {
        if (server.lower_threshold > server.upper_threshold)
            report_.add(
                place,
                fmt::format("`lower_threshold` is {} for server {}, expected at most the `upper_threshold` of {}",
                            server.lower_threshold, to_string(server.address), server.upper_threshold));
        if (server.forward == Forward::tun && server.tunnel.type == TunnelType::gue && server.tunnel.port == 0)
            report_.add(place, fmt::format("a \"gue\" tunnel to {} needs `tunnel_port`", to_string(server.address)));
    }

    void check_forward(const VirtualService& service, const RealServer& server, Place place) {
        if (server.forward == Forward::proxy) {
            report_.add(place, "`forward = \"proxy\"` works only for a whole service; set it there, or remove it");
            return;
        }
        if (server.source == model::ServerSource::srv && !is_nat(server.forward)) {
            report_.add(
                place,
                fmt::format(
                    "`srv` gives ports, but forward \"{}\" cannot change the port; write a host name in `address`",
                    to_string(server.forward)));
            return;
        }

        const auto family = server.address.address.family();
        if (!service.has(family) && server.forward != Forward::tun && server.forward != Forward::fullnat)
            report_.add(place, fmt::format("server {} is {}, but its service is {}, expected an {} address, or "
                                           "\"fullnat\" or \"tun\" as `forward`",
                                           to_string(server.address), to_string(family), to_string(service.family),
                                           to_string(service.family)));

        const auto* endpoint = service.first_address();
        const std::uint16_t expected = endpoint ? endpoint->port : std::uint16_t{0};
        const auto port = server.address.port;
        const bool maps_ports = count_ports(service) > 1 && service.has_port_besides(port) && !server.follows_port;
        if (!is_nat(server.forward) && maps_ports) {
            report_.add(place, fmt::format("forward \"{}\" cannot change the port to {}, expected an address "
                                           "without port",
                                           to_string(server.forward), port));
            return;
        }
        if (!is_nat(server.forward) && port != expected)
            report_.add(
                place,
                fmt::format("forward \"{}\" cannot change the port to {}, expected {}", to_string(server.forward), port,
                            expected == 0 ? "an address without port" : fmt::format("port {} or none", expected)));
        else if (port == 0 && expected != 0)
            report_.add(place, "a server cannot have port 0, expected a port from 1 to 65535 or none");
    }

    void check_ports(const std::vector<CheckDraft>& checks) {
        for (const auto& draft : checks) {
            const auto kind = std::ranges::find(kinds_, std::string_view(draft.check.kind), &KindSpec::kind);
            if (kind != kinds_.end() && kind->needs_port && !draft.check.port)
                report_.add(draft.place, "the check needs a `port`, because it checks servers without one");
        }
    }

    std::span<const KindSpec> kinds_;
    const Global& global_;
    Report& report_;
    bool warned_of_nodest_ = false;
    std::map<std::pair<Family, Fwmark>, const ServiceDraft*> mark_owners_;
    std::map<std::pair<Protocol, IpAddress>, std::map<std::uint16_t, Claim>> port_owners_;  // by their first port
    std::set<Place> reported_;  // checks already reported: thousands of servers can share one
};

// The router that a service follows must exist and have an address of the service's family.
void check_followers(const Draft& draft, Report& report) {
    std::map<std::string_view, const VirtualRouter*> routers;
    for (const auto& router : draft.routers)
        routers.emplace(router.router.name, &router.router);

    for (const auto& each : draft.services) {
        const auto& service = each.service;
        if (service.active != Active::master || !each.match_known) continue;

        const auto found = routers.find(service.router);
        if (service.router.empty()) {
            report.add(
                each.fields.place_of("active"),
                "`active = \"master\"` needs `router`, because no virtual router has the address of this service");
        } else if (found == routers.end()) {
            report.add(each.fields.place_of("router"),
                       fmt::format("there is no [virtual_router.{}]; define it or correct `router`", service.router));
        } else if (!found->second->addresses.empty() && !has_election(*found->second, service.family)) {
            report.add(each.fields.place_of("router"),
                       fmt::format("[virtual_router.{}] has no {} address, so this service would never be active",
                                   service.router, to_string(service.family)));
        }
    }
}

// `announce` needs a service with addresses, and `table` in [announce].
void check_announced(const Draft& draft, Report& report) {
    for (const auto& each : draft.services) {
        if (each.service.announce == Announce::never || !each.match_known) continue;
        const auto place = each.fields.place_of("announce");
        if (each.service.fwmark)
            report.add(place, "`announce` needs a service with `address` or `addresses`; this one has `fwmark`");
        else if (!draft.config.announcing.table)
            report.add(place, "`announce` needs `table` in [announce], such as `table = 112`");
    }
}

// At a start the metrics would get the port first.
void check_metrics_port(const Draft& draft, Report& report) {
    const auto* metrics = std::get_if<Endpoint>(&draft.config.metrics.listen);
    if (metrics == nullptr) return;

    for (const auto& each : draft.services) {
        const auto& plane = each.service.plane;
        const bool is_always_ipvs = kind_of(with_stock_module(plane)) == Planes::ipvs && !is_ipvs_optional(plane);
        if (is_always_ipvs) continue;
        for (const auto& address : addresses_of(each.service))
            if (model::overlap(address, *metrics))
                report.add(each.fields.place_of(each.fields.given("address") ? "address" : "addresses"),
                           fmt::format("`listen` of [metrics] takes port {} already; give the metrics another port",
                                       address.port));
    }
}

}  // namespace

std::optional<Family> family_without_servers(const ServiceDraft& draft) {
    if (!draft.service.is_dual_stack()) return std::nullopt;

    for (const auto family : model::kBothFamilies) {
        const auto has_it = [family](const ServerDraft& each) {
            return each.server.address.address.family() == family;
        };
        if (std::ranges::none_of(draft.servers, has_it)) return family;
    }
    return std::nullopt;
}

void find_routers(Draft& draft) {
    std::map<IpAddress, std::string_view> holders;
    for (const auto& router : draft.routers)
        for (const auto& prefix : router.router.addresses)
            holders.emplace(prefix.address, router.router.name);

    for (auto& each : draft.services) {
        auto& service = each.service;
        const auto* endpoint = service.first_address();
        if (service.active != Active::master || !service.router.empty() || endpoint == nullptr) continue;
        const auto found = holders.find(endpoint->address);
        if (found != holders.end()) service.router = found->second;
    }
}

// Without `on_failure`, a failed server gets weight 0 where that harms no client.
void choose_on_failure(Draft& draft) {
    for (auto& each : draft.services) {
        if (each.fields.given("on_failure")) continue;
        each.service.on_failure = usual_on_failure(each.service, draft.config.global.expire_quiescent_template);
    }
}

void validate_services(const Draft& draft, std::span<const KindSpec> kinds, Report& report) {
    ServiceRules services(kinds, draft.config.global, report);
    for (const auto& service : draft.services)
        services.check(service);
}

void validate(const Draft& draft, std::span<const KindSpec> kinds, Report& report) {
    validate_routers(draft, report);
    validate_services(draft, kinds, report);
    check_followers(draft, report);
    check_announced(draft, report);
    validate_select(draft, report);
    validate_acme(draft, report);
    validate_witness(draft, report);
    validate_providers(draft, report);
    validate_check_headers(draft, kinds, report);
    check_metrics_port(draft, report);
    validate_full_nat(draft, report);
    validate_groups(draft, report);
    validate_via(draft, kinds, report);
    validate_load(draft, kinds, report);

    for (const auto& service : draft.services)
        validate_key_scopes(service, report);
}

}  // namespace lvs::config
