// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/listed_servers.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "lvsd/base/text.hpp"
#include "lvsd/config/model/server_address.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::model {
namespace {

constexpr std::ptrdiff_t kLastTier = 15;

// Such an address leads to the director itself, or to the metadata service of a cloud.
bool is_local(const IpAddress& address) {
    return address.is_loopback() || address.is_link_local();
}

std::uint8_t later_tier(std::uint8_t tier, std::ptrdiff_t steps) {
    return static_cast<std::uint8_t>(std::min(tier + steps, kLastTier));
}

// Servers of a lower rank serve first. Weight 0 means "only if no other one of this priority can" (RFC 2782).
std::pair<std::uint16_t, bool> rank_of(const ListedServer& listed) {
    return {listed.priority, listed.weight == 0};
}

// Returns the servers of an entry, with its settings.
std::vector<RealServer> servers_of_entry(const RealServer& entry, const ListedServers& list) {
    std::set<std::pair<std::uint16_t, bool>> ranks;
    for (const auto& listed : list)
        ranks.insert(rank_of(listed));
    const auto lasting = std::ranges::count(list, false, &ListedServer::is_terminating);

    std::vector<RealServer> servers;
    servers.reserve(list.size());
    for (const auto& listed : list) {
        auto& server = servers.emplace_back(entry);
        server.address = address_of(entry, listed);
        server.has_siblings = entry.source != ServerSource::file || lasting > (listed.is_terminating ? 0 : 1);
        server.is_terminating = listed.is_terminating;
        if (entry.source != ServerSource::file || lasting > 1) server.cookie.clear();

        if (entry.source != ServerSource::file) server.host = entry.source == ServerSource::srv ? listed.host : "";
        if (entry.source == ServerSource::provider) server.name = listed.host;

        if (entry.source == ServerSource::command) {  // an operator's weight 0 means "no clients"
            if (listed.weight) server.weight = Weight::make(*listed.weight).value();
            continue;
        }
        if (listed.weight) server.weight = Weight::make(std::max<std::int64_t>(*listed.weight, 1)).value();
        server.tier = later_tier(entry.tier, std::distance(ranks.begin(), ranks.find(rank_of(listed))));
    }
    return servers;
}

// Replaces the entries of one service.
class Expansion {
public:
    Expansion(VirtualService& service, const std::vector<Provider>& providers, const ServersOf& servers_of,
              ListFaults& faults)
        : service_(service), providers_(providers), servers_of_(servers_of), faults_(faults) {}

    void run() {
        const auto in_file = std::ranges::count_if(service_.servers, std::not_fn(names_list));
        room_ -= std::min(room_, static_cast<std::size_t>(in_file));

        for (const auto& entry : service_.servers)
            items_[{entry.host, entry.address}] = {entry.tier, expand(entry)};
        const auto sorry_servers = service_.sorry_server ? expand(*service_.sorry_server) : std::vector<RealServer>();

        fill_service();
        for (auto& pool : service_.pools)
            fill_pool(pool);
        for (auto& pool : service_.pools)
            for (auto& each : pool.servers)
                if (each.checks == service_.servers[positions_.at(each)].checks) each.checks.reset();

        service_.sorry_server.reset();
        if (sorry_servers.empty() || positions_.contains(sorry_servers.front().address)) return;
        service_.sorry_server = sorry_servers.front();
        service_.sorry_server->has_siblings = false;
    }

private:
    struct Item {  // an entry or a server of the written service
        std::uint8_t tier = 0;
        std::vector<RealServer> servers;
    };

    [[nodiscard]] std::vector<RealServer> expand(const RealServer& entry) {
        if (!names_list(entry)) return {entry};

        auto list = servers_of_(entry);
        const auto* provider =
            entry.source == ServerSource::provider ? find_provider(providers_, list_of(entry).provider) : nullptr;
        const auto is_allowed = [&](const ListedServer& listed) {
            const auto& address = listed.address.address;
            return may_use(service_, entry.source, address) &&
                   (provider == nullptr || provider->networks.contains(address));
        };
        retain_if(list, is_allowed, entry, "outside the `networks` that the file allows");

        // IPVS can deliver to this host, but a proxy would connect to itself without end.
        const bool may_be_proxy = service_.runs_on(Planes::proxy) || is_ipvs_optional(service_.plane);
        const auto own_addresses = addresses_of(service_);
        const auto is_elsewhere = [&](const ListedServer& listed) {
            return !may_be_proxy || !leads_back(own_addresses, address_of(entry, listed), entry.follows_port);
        };
        retain_if(list, is_elsewhere, entry, "it is the service itself");

        const auto count = std::min(list.size(), room_);
        refuse(entry, std::span(list).subspan(count), fmt::format("beyond the limit of {} servers", kMaxServers));
        list.resize(count);
        room_ -= count;

        return servers_of_entry(entry, list);
    }

    // Removes the other servers from the entry's list, and notes them as refused.
    void retain_if(ListedServers& list, const auto& is_usable, const RealServer& entry, std::string_view why) {
        const auto others = std::ranges::stable_partition(list, is_usable);
        refuse(entry, others, why);
        list.erase(others.begin(), others.end());
    }

    void refuse(const RealServer& entry, std::span<const ListedServer> servers, std::string_view why) {
        if (servers.empty()) return;

        const auto list = entry.source == ServerSource::command ? "`lvsctl server`" : entry.host;
        const auto more = and_more(servers.size() - 1);
        faults_.refused.push_back(fmt::format("{} does not use {}{} of {}: {}", service_.name,
                                              to_string(address_of(entry, servers.front())), more, list, why));
    }

    void fill_service() {
        const auto written = std::exchange(service_.servers, {});
        for (const auto& entry : written)
            for (const auto& server : items_.at({entry.host, entry.address}).servers) {
                const bool is_in_file = names_list(entry) && items_.contains({"", server.address});
                if (!is_in_file && positions_.emplace(server.address, service_.servers.size()).second)
                    service_.servers.push_back(server);
            }
    }

    // A server of the service gets the checks of all its pools.
    void fill_pool(Pool& pool) {
        const auto written = std::exchange(pool.servers, {});
        std::set<Endpoint> in_file, taken;
        for (const auto& entry : written)
            if (entry.host.empty()) in_file.insert(entry);

        for (const auto& entry : written) {
            const auto& item = items_.at({entry.host, entry});
            for (const auto& server : item.servers) {
                if (!taken.insert(server.address).second) continue;

                auto& whole = service_.servers[positions_.at(server.address)];
                if (!in_file.contains(server.address)) note_conflict(entry, server, whole);

                auto& member = pool.servers.emplace_back(server.address, whole.host);
                member.checks = entry.checks.value_or(server.checks);
                member.weight = entry.weight;
                member.upper_threshold = entry.upper_threshold;
                if (entry.tier) member.tier = later_tier(*entry.tier, server.tier - item.tier);

                for (const auto& check : *member.checks)
                    if (std::ranges::count(whole.checks, check) == 0) whole.checks.push_back(check);
            }
        }
    }

    // `wanted` is the server as the pool's entry gives it, and `whole` as the service has it.
    void note_conflict(const PoolServer& entry, const RealServer& wanted, const RealServer& whole) {
        const bool differs =
            (whole.weight != wanted.weight && !entry.weight) || (whole.tier != wanted.tier && !entry.tier);
        if (!differs || wanted.source == ServerSource::command) return;

        faults_.conflicts.push_back(fmt::format(
            "{} of {} is in several routes, but has one weight and tier: {} and {}, not {} and {} as {} has it",
            to_string(wanted.address), service_.name, whole.weight.value(), whole.tier, wanted.weight.value(),
            wanted.tier, entry.host));
    }

    VirtualService& service_;
    const std::vector<Provider>& providers_;
    const ServersOf& servers_of_;
    ListFaults& faults_;

    std::map<std::pair<std::string, Endpoint>, Item> items_;  // by RealServer::host and address
    std::map<Endpoint, std::size_t> positions_;               // in the service's new servers
    std::size_t room_ = kMaxServers;                          // for further servers from lists
};

}  // namespace

bool has_lists(const VirtualService& service) {
    return std::ranges::any_of(service.servers, names_list) ||
           (service.sorry_server && names_list(*service.sorry_server));
}

bool takes_listed_ports(const RealServer& entry) {
    if (entry.source == ServerSource::provider) return entry.forward != Forward::dr && entry.forward != Forward::tun;
    return entry.source != ServerSource::file;
}

ListId list_of(const RealServer& entry) {
    ListId list{
        .name = entry.host, .family = entry.address.address.family(), .is_srv = entry.source == ServerSource::srv};
    if (entry.source == ServerSource::provider) {
        const auto slash = entry.host.find('/');
        list.provider = entry.host.substr(0, slash);
        list.name = entry.host.substr(slash + 1);
        return list;
    }

    for (const auto& each : entry.name_servers) {
        if (!list.name_servers.empty()) list.name_servers += ',';
        list.name_servers += to_string(parse_name_server(each).value_or(Endpoint{}));
    }
    return list;
}

std::string to_string(const ListId& list) {
    return list.provider.empty() ? list.name : list.provider + '/' + list.name;
}

std::map<ListId, Resolve> lists_in(const VirtualService& service) {
    std::map<ListId, Resolve> lists;
    const auto add = [&lists](const RealServer& entry) {
        if (!names_list(entry)) return;
        auto& resolve = lists[list_of(entry)];
        resolve = std::max(resolve, entry.resolve);
    };

    std::ranges::for_each(service.servers, add);
    if (service.sorry_server) add(*service.sorry_server);
    return lists;
}

std::map<ListId, Resolve> lists_in(const Config& config) {
    std::map<ListId, Resolve> lists;
    for (const auto& service : config.services)
        for (const auto& [list, resolve] : lists_in(service))
            lists[list] = std::max(lists[list], resolve);
    return lists;
}

const Provider* find_provider(const std::vector<Provider>& providers, std::string_view name) {
    const auto found = std::ranges::find(providers, name, &Provider::name);
    return found != providers.end() ? &*found : nullptr;
}

Endpoint address_of(const RealServer& entry, const ListedServer& listed) {
    return {listed.address.address, takes_listed_ports(entry) ? listed.address.port : entry.address.port};
}

// Whoever can register a name or add a server gets the secrets of the checks, and decides where clients connect.
bool may_use(const VirtualService& written, ServerSource source, const IpAddress& address) {
    if (!is_server_address(address)) return false;
    if (written.networks.is_given()) return written.networks.contains(address);
    if (source == ServerSource::file || source == ServerSource::provider || !is_local(address)) return true;

    const auto is_local_in_file = [](const RealServer& each) {
        return is_local(each.address.address) || each.host == "localhost";
    };
    return std::ranges::any_of(written.servers, is_local_in_file);
}

VirtualService with_servers(VirtualService service, const std::vector<Provider>& providers, const ServersOf& servers_of,
                            ListFaults& faults) {
    if (has_lists(service)) Expansion(service, providers, servers_of, faults).run();
    return service;
}

Config with_servers(Config config, const ListContents& lists) {
    const auto servers_of = [&lists](const RealServer& entry) {
        const auto found = lists.find(list_of(entry));
        return found != lists.end() ? found->second : ListedServers();
    };

    ListFaults ignored;
    for (auto& service : config.services)
        service = with_servers(std::move(service), config.providers, servers_of, ignored);
    return config;
}

std::optional<Endpoint> parse_name_server(std::string_view text) {
    const auto address = IpAddress::parse(text);
    const auto out = address ? std::optional(Endpoint{*address, 53}) : parse_endpoint(text);
    if (!out || out->port == 0 || out->address.is_unspecified() || out->address.is_multicast()) return std::nullopt;
    return out;
}

}  // namespace lvs::model
