// SPDX-License-Identifier: GPL-2.0-or-later
//
// Counts each client for `lvsctl clients`, and ends the connections of blocked ones. A request only counts in its
// connection. The ClientTable gets these counts once a second, and when the connection ends.
#include "lvsd/proxy/balancer.hpp"

namespace lvs::proxy {

ClientEntry& Balancer::count_load(const ServiceConfig& config, const IpAddress& address, const ClientLoad& load) {
    auto& table = memory_->heaviest[row_];
    if (table.is_used == 0) {
        table.on_second(now_);
        table.is_used = 1;
    }
    return count_client(table.buckets, memory_->seed, ClientKey::of(config.key, address), load);
}

void Balancer::count_relayed(const Exchange& exchange) {
    const auto& stream = exchange.stream;
    ClientLoad load{.requests = 1, .bytes = stream.access().bytes};
    load.add(stream.destination().rejection);
    count_load(*exchange.client.config, stream.request().sender().address(), load);
    exchange.client.is_relay = true;
}

// Call it before the connection's Flow goes to its service.
void Balancer::count_connection(ClientConnection& client) {
    if (client.is_relay) return;
    auto& load = client.load;
    load.connections = client.flow.opened;
    load.bytes = client.flow.in_bytes + client.flow.out_bytes;
    if (client.config->mode != Mode::http) load.requests = 0;
    auto& entry = count_load(*client.config, client.origin.source.address, load);
    if (client.flow.closed != 0) return;
    ++entry.next_open;
    load = {};
}

// The connection of a trusted proxy has other clients, too, so only the streams of the blocked one end.
void Balancer::cut_blocked_clients() {
    const auto& blocks = memory_->blocks;
    seen_blocks_ = blocks.generation();

    for (std::size_t i = 0; i < all_.size(); ++i) {
        if (!all_[i]->is_client || all_[i]->forced != Ending::none) continue;
        auto& client = static_cast<ClientConnection&>(*all_[i]);
        if (blocks.contains(client.origin.source.address)) {
            cut(client);
            continue;
        }

        for (auto next = client.streams.begin(); next != client.streams.end();) {
            auto& exchange = (next++)->second;
            if (!blocks.contains(exchange.stream.request().sender().address())) continue;
            exchange.stream.on_blocked();
            update(exchange);
        }
    }
}

}  // namespace lvs::proxy
