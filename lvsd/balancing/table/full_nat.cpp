// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/full_nat.hpp"

#include <fmt/format.h>
#include <functional>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/table/port_sets.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/moving_addresses.hpp"

namespace lvs::director {
namespace {

using model::Forward;
using status::FullNatLimit;
using Module = FullNatFacts::Module;

template <class Do>
void with_each_server(auto& service, Do act) {
    std::ranges::for_each(service.servers, act);
    if (service.sorry_server) act(*service.sorry_server);
}

bool may_use_full_nat(const model::VirtualService& service) {
    if (service.runs_on(model::Planes::proxy) && !model::may_bind_late(service)) return false;
    bool out = false;
    with_each_server(service, [&out](const auto& server) { out |= server.forward == Forward::fullnat; });
    return out;
}

// Policies between two hosts often name only their fixed addresses. Packets from a VIP would then leave in plain text.
bool bypasses_ipsec(const Path& path, const IpAddress& source) {
    const auto is_protected = [&path](const IpAddress& address) {
        const auto covers = [&address](const Prefix& network) { return contains(network, address); };
        return std::ranges::any_of(path.protected_sources, covers);
    };
    return is_protected(path.source) && !is_protected(source);
}

// The rules 2 to 4 of full_nat.hpp.
std::optional<IpAddress> choose_source(const model::VirtualService& service, const IpAddress& server, const Path* path,
                                       std::vector<model::VirtualAddress> moving) {
    std::erase_if(moving, [&server](const Prefix& each) { return each.address.family() != server.family(); });
    if (path != nullptr)
        std::erase_if(moving, [path](const Prefix& each) { return bypasses_ipsec(*path, each.address); });

    const auto* own = service.first_ports(server.family());
    const auto is_own = [own](const Prefix& each) { return own != nullptr && each.address == own->first.address; };
    const auto next_hop = path != nullptr ? path->gateway.value_or(server) : server;
    const auto rank = [&](const model::VirtualAddress& each) {
        const bool is_on_link =
            path != nullptr && each.device == path->interface && contains({next_hop, path->link_length}, each.address);
        if (contains(each, next_hop)) return std::pair(2, is_own(each));
        return std::pair(is_on_link ? 1 : 0, is_own(each));
    };

    const auto best = std::ranges::max_element(moving, {}, rank);
    if (best != moving.end() && rank(*best).first != 0) return best->address;
    if (best != moving.end() && is_own(*best) && (path == nullptr || path->gateway)) return best->address;
    return path != nullptr ? std::optional(path->source) : std::nullopt;
}

class Resolver {
public:
    Resolver(const model::Config& config, const FullNatFacts& facts, const Paths& paths)
        : config_(config), facts_(facts), paths_(paths), moving_(config) {}

    void resolve(model::VirtualService& service, const std::set<Endpoint>& proxied) {
        choose_plane(service, proxied);
        resolve_fallback(service);
        resolve_port_set(service);
        if (may_use_full_nat(service)) resolve_sources(service);
        resolve_idle_timeout(service);
    }

    FullNat finish() {
        for (const auto& [note, services] : notes_) {
            const auto more = and_more(services.size() - 1);
            out_.notes.push_back(fmt::format("{} of {}{}: {}", note.first, services.front(), more, note.second));
        }
        return std::move(out_);
    }

private:
    void resolve_sources(model::VirtualService& service) {
        const bool is_late = service.runs_on(model::Planes::layer7);
        if (is_late && facts_.module != Module::ours) return;

        const auto moving = moving_.of(service);
        const auto candidates = facts_.is_stock() ? std::vector<model::VirtualAddress>() : moving;
        const auto keys = facts_.is_stock() ? engine::service_keys(service) : std::vector<ipvs::ServiceKey>();
        std::set<IpAddress> used;
        with_each_server(service, [&](model::RealServer& server) {
            if (server.forward != Forward::fullnat) return;
            const auto sources = resolve_server(service, server, candidates);
            if (sources.empty()) return;

            used.insert(sources.begin(), sources.end());
            const auto& address = server.address.address;
            for (const auto& key : keys)
                if (ipvs::family_of(key) == address.family()) out_.source_nat.sources[{key, address}] = sources;
        });

        if (facts_.is_stock()) add_rule_for_any_server(service);
        service.shares_sources = shares_sources(service);
        describe(service, used, moving);

        // The kernel's module would forget the client before the server answers, unless a persistence engine knows it.
        if (facts_.is_stock() && service.persistence_engine.empty() && service.one_packet) {
            service.one_packet = false;
            add_limit(service, FullNatLimit::no_one_packet, "`one_packet` is off, because it needs lvsd's IPVS module");
        }
    }

    void choose_plane(model::VirtualService& service, const std::set<Endpoint>& proxied) {
        if (!service.runs_on(model::Planes::ipvs)) return;
        const bool is_optional = is_ipvs_optional(service.plane);
        const auto addresses = addresses_of(service);
        const auto was_proxied = [&proxied](const Endpoint& address) { return proxied.contains(address); };

        service.plane = plane_on_host(service, facts_.module, facts_.abilities);
        if (is_ipvs_optional(service.plane) && std::ranges::any_of(addresses, was_proxied))
            service.plane = model::TcpPlane{model::Fallback::already_proxied};
        if (service.runs_on(model::Planes::ipvs)) return;

        service.proxy.stream_timeout = {};  // the default of a TCP proxy
        if (is_optional) out_.proxied.insert(addresses.begin(), addresses.end());
    }

    void resolve_fallback(model::VirtualService& service) {
        if (fallback_of(service.plane) == model::Fallback::none) return;
        describe_fallback(service);

        auto& settings = service.proxy;
        if (settings.idle_timeout) settings.stream_timeout = *settings.idle_timeout;
        with_each_server(service, [](model::RealServer& server) {
            server.checks.edit_each([](model::Check& check) { check.via = model::Via::server; });
        });
    }

    void resolve_port_set(model::VirtualService& service) {
        if (facts_.module == Module::unknown) return;

        const PortSets sets(config_, facts_.has_port_sets, facts_.abilities.has_nftables);
        if (const auto limit = sets.resolve(service); !limit.empty())
            notes_[{"`persistence`", std::string(limit)}].push_back(service.name);
    }

    void resolve_idle_timeout(model::VirtualService& service) {
        const auto timeout = model::ipvs_idle_timeout(service);
        if (!timeout || facts_.module == Module::unknown) return;
        if (facts_.has_idle_timeout) {
            with_each_server(service, [&](model::RealServer& server) { server.idle_timeout = *timeout; });
            return;
        }

        const bool has_ports =
            facts_.is_stock() && may_use_full_nat(service) && (service.has(model::Protocol::udp) || service.fwmark);
        if (has_ports)
            for (const auto& key : engine::service_keys(service))
                out_.source_nat.udp_timeouts[key] = std::chrono::duration_cast<std::chrono::seconds>(*timeout);

        if (!service.proxy.idle_timeout) return;
        const auto text = fmt::format(
            "it {}, because the loaded IPVS module has only the timeouts of `ipvsadm --set`; load the module of this "
            "lvsd",
            has_ports ? "only frees the UDP ports of full NAT" : "has no effect");
        notes_[{"`idle_timeout`", text}].push_back(service.name);
    }

    [[nodiscard]] bool can_fail_over(const model::VirtualService& service) const {
        return !config_.routers.empty() || service.announce != model::Announce::never;
    }

    void describe_fallback(const model::VirtualService& service) {
        auto text = fmt::format("lvsd-proxy serves it, because {}", reason_of(fallback_of(service.plane)));
        const auto ignored = ignored_ipvs_keys(service);
        if (!ignored.empty()) text += fmt::format("; it ignores `{}`", fmt::join(ignored, "`, `"));
        if (can_fail_over(service)) text += "; a failover breaks its connections";
        out_.shown[service.name] = {
            .method = status::FullNatMethod::proxy, .survives_failover = false, .summary = text};

        // A single director that does all that its file says needs no note.
        if (service.forward || !ignored.empty() || can_fail_over(service))
            notes_[{"full NAT", text}].push_back(service.name);
    }

    // The address of a virtual router or of an interface is on one director only.
    [[nodiscard]] bool shares_sources(const model::VirtualService& service) const {
        const auto is_on_one = [this](const IpAddress& source) {
            const auto is_from_it = [&source](const auto& path) { return path.second.source == source; };
            return moving_.is_virtual(source) || std::ranges::any_of(paths_, is_from_it);
        };
        const bool is_synchronised =
            config_.sync.connections && !config_.sync.interface.empty() && config_.cluster.channel;
        const bool is_on_all = service.announce != model::Announce::never && service.active == model::Active::always;
        return facts_.module == Module::ours && is_synchronised && is_on_all && service.runs_on(model::Planes::ipvs) &&
               !service.source_addresses.empty() && std::ranges::none_of(service.source_addresses, is_on_one);
    }

    std::vector<IpAddress> resolve_server(const model::VirtualService& service, model::RealServer& server,
                                          const std::vector<model::VirtualAddress>& moving) {
        const auto& address = server.address.address;
        const auto found = paths_.find(address);
        const auto* path = found == paths_.end() ? nullptr : &found->second;
        auto sources = service.source_addresses;
        std::erase_if(sources, [&address](const IpAddress& source) { return source.family() != address.family(); });
        if (const auto chosen = choose_source(service, address, path, moving); chosen && sources.empty())
            sources = {*chosen};

        // A backup checks, too, and the answers to a virtual address would go to the master.
        for (std::size_t i = 0; i < server.checks.size(); ++i) {
            const auto& check = server.checks[i];
            const bool needs_source = check.via == model::Via::service && !check.source;
            if (needs_source && path != nullptr) server.checks.edit(i).source = path->source;
        }

        if (facts_.module == Module::ours) server.sources = sources;
        return sources;
    }

    void add_rule_for_any_server(const model::VirtualService& service) {
        bool is_all = !service.servers.empty();
        with_each_server(service, [&is_all](const auto& server) { is_all &= server.forward == Forward::fullnat; });
        if (!is_all || service.fwmark) return;

        for (const auto& key : engine::service_keys(service)) {
            const auto* entry = std::get_if<ipvs::AddressKey>(&key);
            if (entry == nullptr || entry->address.port != 0) out_.source_nat.for_any_server.insert(key);
        }
    }

    void add_limit(const model::VirtualService& service, FullNatLimit limit, const std::string& text) {
        auto& shown = out_.shown[service.name];
        shown.limits.push_back(limit);
        if (limit != FullNatLimit::no_one_packet) shown.survives_failover = false;
        shown.summary += "; " + text;
        if (service.runs_on(model::Planes::layer4)) notes_[{"full NAT", text}].push_back(service.name);
    }

    void describe(const model::VirtualService& service, const std::set<IpAddress>& sources,
                  const std::vector<model::VirtualAddress>& moving) {
        std::vector<std::string> names;
        bool is_fixed = false, is_shared = false;
        for (const auto& source : sources) {
            names.push_back(to_string(source));
            is_fixed |= std::ranges::count(moving, source, &Prefix::address) == 0;
            is_shared |= moving_.is_virtual(source);
        }

        auto& shown = out_.shown[service.name];
        shown.method = facts_.is_stock() ? status::FullNatMethod::nftables : status::FullNatMethod::ipvs;
        shown.sources.assign(sources.begin(), sources.end());
        shown.summary = names.empty() ? "no route leads to a server" : fmt::format("from {}", fmt::join(names, ", "));

        if (service.shares_sources)
            shown.summary += ", which all active directors announce";
        else if (is_fixed && !facts_.is_stock() && can_fail_over(service))
            add_limit(service, FullNatLimit::fixed_source,
                      "the source address is fixed, so connections will not survive a failover (see fullnat.md)");
        if (service.shares_sources && service.has(model::Protocol::udp))
            add_limit(service, FullNatLimit::fixed_source,
                      "unless the module has `share_udp`, UDP comes from the fixed address, and a flow that moves "
                      "begins anew (see announce.md)");
        if (service.active == model::Active::master)
            add_limit(service, FullNatLimit::master_only,
                      "only the master has the service, so connections will not survive a failover");
        if (facts_.module == Module::stock)
            add_limit(
                service, FullNatLimit::stock_module,
                "the kernel's IPVS module and nftables do it; connections will not survive a failover, and there is no "
                "fast path (fullnat.md has more limits)");
        if (facts_.is_stock() && is_shared)
            add_limit(
                service, FullNatLimit::shared_source,
                "the source address is virtual, so after a failover a client can get data of another; use a fixed one");
        if (kernel_header_of(service.plane) != model::ProxyProtocol::off)
            shown.summary += "; the kernel writes the PROXY header, so the servers must not use SYN cookies";
    }

    const model::Config& config_;
    const FullNatFacts& facts_;
    const Paths& paths_;
    const model::MovingAddresses moving_;
    FullNat out_;
    std::map<std::pair<std::string, std::string>, std::vector<std::string>> notes_;  // services by subject and text
};

}  // namespace

bool depends_on_module(const model::VirtualService& service) {
    return may_use_full_nat(service) || is_ipvs_optional(service.plane) ||
           fallback_of(service.plane) != model::Fallback::none || model::ipvs_idle_timeout(service) ||
           is_port_set(service);
}

std::set<IpAddress> full_nat_servers(const model::VirtualService& service) {
    std::set<IpAddress> servers;
    if (may_use_full_nat(service))
        with_each_server(service, [&servers](const auto& server) { servers.insert(server.address.address); });
    std::erase_if(servers, std::mem_fn(&IpAddress::is_unspecified));
    return servers;
}

std::set<IpAddress> full_nat_servers(const model::Config& config) {
    std::set<IpAddress> servers;
    for (const auto& service : config.services)
        servers.merge(full_nat_servers(service));
    return servers;
}

FullNat resolve_full_nat(model::Config& config, const FullNatFacts& facts, const Paths& paths,
                         const std::set<Endpoint>& proxied) {
    Resolver resolver(config, facts, paths);
    for (auto& service : config.services)
        resolver.resolve(service, proxied);
    return resolver.finish();
}

FullNat resolve_full_nat(model::VirtualService& service, const model::Config& config, const FullNatFacts& facts,
                         const Paths& paths, const std::set<Endpoint>& proxied) {
    Resolver resolver(config, facts, paths);
    resolver.resolve(service, proxied);
    return resolver.finish();
}

bool has_share(const FullNat& whole, const FullNat& share, const model::VirtualService& service) {
    const auto summary_in = [&service](const FullNat& each) {
        const auto found = each.shown.find(service.name);
        return found != each.shown.end() ? std::optional(found->second) : std::nullopt;
    };
    if (summary_in(whole) != summary_in(share)) return false;

    const auto& all = whole.source_nat.sources;
    decltype(ipvs::SourceNat::sources) own;
    for (const auto& key : engine::service_keys(service))
        for (auto each = all.lower_bound({key, IpAddress()}); each != all.end() && each->first.first == key; ++each)
            own.insert(*each);
    return own == share.source_nat.sources;
}

}  // namespace lvs::director
