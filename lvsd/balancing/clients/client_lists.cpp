// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/client_lists.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <functional>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/engine/convert.hpp"

namespace lvs::director {
namespace {

using proxy::ClientCount;
using proxy::ClientKey;

std::uint64_t measure_of(const ClientCount& client, dbus::ClientOrder order) {
    switch (order) {
        case dbus::ClientOrder::open:
            return client.open;
        case dbus::ClientOrder::connections:
            return client.load.connections;
        case dbus::ClientOrder::requests:
            return client.load.requests;
        case dbus::ClientOrder::bytes:
            return client.load.bytes;
        case dbus::ClientOrder::load:
            break;
    }
    return std::max({client.open, client.load.connections, client.load.requests});
}

template <class Measure>
std::vector<ClientCount> top_clients(const std::vector<ClientCount>& all, std::size_t count, Measure measure) {
    std::vector<ClientCount> out(std::min(count, all.size()));
    std::partial_sort_copy(all.begin(), all.end(), out.begin(), out.end(),
                           [&measure](const ClientCount& a, const ClientCount& b) { return measure(a) > measure(b); });
    std::erase_if(out, [&measure](const ClientCount& each) { return measure(each) == 0; });
    return out;
}

// A connection does not show its mark. So the services with one are counted together, under the empty name.
std::string counted_name(const model::VirtualService& service) {
    return service.fwmark ? "" : service.name;
}

boost::json::array blocks_as_json(Time now, const Blocks& blocks) {
    boost::json::array list;
    for (const auto& [network, block] : blocks.in_force()) {
        boost::json::object one{{"client", client_text(network)},
                                {"left_us", nullptr},
                                {"reason", block.item.reason},
                                {"user", block.item.user},
                                {"director", block.item.director}};
        if (block.ends != Time::max()) one["left_us"] = (block.ends - now) / std::chrono::microseconds(1);
        list.push_back(std::move(one));
    }
    return list;
}

}  // namespace

void ClientLists::run(Time now, const Call& call, const dbus::ListClients& command) {
    if (!command.service.empty() && engine_.service(command.service) == nullptr) {
        out_.refuse(call.id, ErrorName::no_such_server, no_such_service_text(engine_.config(), command.service));
        return;
    }
    if (command.count == 0) {
        out_.add(Reply{call.id, answer(now, command, {})});
        return;
    }

    waiting_.emplace_back(call.id, command);
    if (waiting_.size() > 1) return;

    CountClients count{.seed = replica_.random()};
    for (const auto* service : engine_.service_list()) {
        const auto name = hash_of(counted_name(*service->config));
        for (const auto& [key, last_port] : engine::service_matches(*service->config, service->configured_keys())) {
            if (!engine_.desired().contains(key)) continue;

            const auto* address = std::get_if<ipvs::AddressKey>(&key);
            if (service->config->fwmark) count.marked = name;
            if (address != nullptr) count.services.emplace(*address, name);
            if (last_port != 0)
                count.ranges.emplace(model::VirtualPorts{address->address, address->protocol, last_port}, name);
        }
    }
    out_.add(std::move(count));
}

void ClientLists::on_counted(Time now, const ClientsCounted& counted) {
    for (const auto& [id, command] : std::exchange(waiting_, {}))
        out_.add(Reply{id, answer(now, command, counted)});
}

void ClientLists::refuse_all() {
    for (const auto& [id, command] : std::exchange(waiting_, {}))
        out_.add(Reply{id, refuse_for_stop()});
}

dbus::Answer ClientLists::answer(Time now, const dbus::ListClients& command, const ClientsCounted& counted) const {
    std::map<std::uint64_t, std::string> names;
    for (const auto* service : engine_.service_list()) {
        const auto name = counted_name(*service->config);
        if (command.service.empty() || command.service == service->config->name)
            names.emplace(ClientKey::service_of(hash_of(name)), name);
    }

    auto clients = counted.clients;
    if (!command.service.empty())
        std::erase_if(clients, [&names](const ClientCount& each) {
            return !names.contains(ClientKey::service_of(each.key.service));
        });

    const auto list = [&](auto measure) {
        boost::json::array rows;
        for (const auto& [key, load, open] : top_clients(clients, command.count, measure))
            rows.push_back(boost::json::object{{"client", client_text(key.prefix())},
                                               {"service", names[ClientKey::service_of(key.service)]},
                                               {"open", open},
                                               {"connections", load.connections},
                                               {"requests", load.requests},
                                               {"bytes", load.bytes},
                                               {"limited", load.limited},
                                               {"denied", load.denied}});
        return rows;
    };

    boost::json::object report{{"director", replica_.name()},
                               {"span_us", proxy::ClientTable::span(now) / std::chrono::microseconds(1)},
                               {"ipvs_entries", counted.ipvs_entries},
                               {"complete", counted.is_complete}};
    report["heaviest"] = list([&command](const ClientCount& each) { return measure_of(each, command.order); });
    report["limited"] = list([](const ClientCount& each) { return each.load.limited; });
    report["blocked"] = blocks_as_json(now, blocks_);
    return {boost::json::serialize(report)};
}

}  // namespace lvs::director
