// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/client_lists.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <functional>
#include <ranges>

#include "ipvs/sync.hpp"
#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/engine/convert.hpp"

namespace lvs::director {
namespace {

using proxy::ClientCount;
using proxy::ClientKey;

constexpr Duration kMembersCount = std::chrono::seconds(10);  // a member reads its whole table within this time

cluster::ClientRow client_row_of(const ClientCount& client) {
    const auto& [key, load, open] = client;
    return {key.service, key.network, open, load.connections, load.requests, load.bytes, load.limited, load.denied};
}

// A director with copies of the connections has no others.
void add_row(ClientCount& sum, const cluster::ClientRow& row, bool are_copies) {
    if (are_copies) {
        sum.open = std::max(sum.open, row.open);
        sum.load.connections = std::max(sum.load.connections, row.connections);
        return;
    }

    sum.open += row.open;
    sum.load.add({row.connections, row.requests, row.bytes, row.limited, row.denied});
}

std::uint64_t times_limited(const ClientCount& client) {
    return client.load.limited;
}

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

std::uint64_t service_key_of(const model::VirtualService& service) {
    return ClientKey::service_of(hash_of(counted_name(service)));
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
        out_.add(Reply{call.id, answer(now, {.id = call.id, .command = command, .counted = ClientsCounted{}})});
        return;
    }

    const cluster::AskClients ask{replica_.random(), command.service, std::string(model::to_string(command.order)),
                                  command.count};
    listings_[ask.question] = {.id = call.id, .command = command, .poll = {replica_, ask, now + kMembersCount}};
    count();
}

void ClientLists::on_message(const cluster::Envelope& envelope) {
    if (const auto* ask = std::get_if<cluster::AskClients>(&envelope.message)) {
        askers_.emplace_back(envelope.peer, *ask);
        count();
    }

    const auto* listed = std::get_if<cluster::ClientsListed>(&envelope.message);
    if (listed != nullptr && listings_.contains(listed->question))
        listings_.at(listed->question).poll.on_answer(envelope.peer, *listed);
}

void ClientLists::count() {
    if (is_counting_) return;
    is_counting_ = true;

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

void ClientLists::on_counted(const ClientsCounted& counted) {
    is_counting_ = false;
    for (auto& [question, listing] : listings_)
        if (!listing.counted) listing.counted = counted;

    for (const auto& [member, ask] : std::exchange(askers_, {})) {
        const auto order = model::from_word<dbus::ClientOrder>(ask.order).value_or(dbus::ClientOrder::load);
        const auto clients = clients_of(ask.service, counted);
        const auto count = std::min(ask.count, dbus::ListClients::kMaxCount);

        std::map<ClientKey, cluster::ClientRow> rows;
        for (const auto& client : top_clients(clients, count, std::bind_back(measure_of, order)))
            rows[client.key] = client_row_of(client);
        for (const auto& client : top_clients(clients, count, times_limited))
            rows[client.key] = client_row_of(client);
        replica_.send(member, cluster::ClientsListed{
                                  ask.question, {std::from_range, rows | std::views::values}, counted.is_complete});
    }
}

void ClientLists::update(Time now) {
    std::erase_if(listings_, [&](const auto& entry) {
        const auto& listing = entry.second;
        const bool is_complete = listing.counted && listing.poll.is_over(now, replica_);
        if (is_complete) out_.add(Reply{listing.id, answer(now, listing)});
        return is_complete;
    });
}

Deadline ClientLists::deadline() const {
    Deadline due;
    for (const auto& [question, listing] : listings_)
        if (listing.counted) due = earliest({due, listing.poll.deadline()});
    return due;
}

void ClientLists::refuse_all() {
    for (const auto& [question, listing] : std::exchange(listings_, {}))
        out_.add(Reply{listing.id, refuse_for_stop()});
}

std::vector<ClientCount> ClientLists::clients_of(const std::string& service, const ClientsCounted& counted) const {
    if (service.empty()) return counted.clients;

    const auto* status = engine_.service(service);
    if (status == nullptr) return {};

    auto clients = counted.clients;
    const auto wanted = service_key_of(*status->config);
    std::erase_if(clients,
                  [wanted](const ClientCount& each) { return ClientKey::service_of(each.key.service) != wanted; });
    return clients;
}

ClientsCounted ClientLists::sum_of(const Listing& listing) const {
    std::set<std::uint64_t> synchronised;
    for (const auto& service : engine_.config().services)
        if (service.runs_on(model::Planes::ipvs) && ipvs::wants_sync(engine_.config()))
            synchronised.insert(service_key_of(service));

    std::map<ClientKey, ClientCount> by_key;
    for (const auto& client : clients_of(listing.command.service, *listing.counted))
        by_key.emplace(client.key, client);

    auto sum = *listing.counted;
    for (const auto& [member, listed] : listing.poll.answers()) {
        sum.is_complete &= listed.is_complete;
        for (const auto& row : listed.clients) {
            const ClientKey key{row.service, row.network};
            auto& client = by_key.try_emplace(key, ClientCount{.key = key}).first->second;
            add_row(client, row, synchronised.contains(ClientKey::service_of(key.service)));
        }
    }

    sum.clients.assign_range(by_key | std::views::values);
    return sum;
}

dbus::Answer ClientLists::answer(Time now, const Listing& listing) const {
    std::map<std::uint64_t, std::string> names;
    for (const auto* service : engine_.service_list())
        names.emplace(service_key_of(*service->config), counted_name(*service->config));

    std::set<std::string> directors{replica_.name()};
    for (const auto& member : replica_.members())
        if (listing.poll.answer_of(member.id) != nullptr) directors.insert(member.name);

    const auto& command = listing.command;
    const auto counted = sum_of(listing);
    const auto list = [&](auto measure) {
        boost::json::array rows;
        for (const auto& [key, load, open] : top_clients(counted.clients, command.count, measure))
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
    report["directors"] = boost::json::value_from(directors);
    report["heaviest"] = list(std::bind_back(measure_of, command.order));
    report["limited"] = list(times_limited);
    report["blocked"] = blocks_as_json(now, blocks_);
    return {boost::json::serialize(report)};
}

}  // namespace lvs::director
