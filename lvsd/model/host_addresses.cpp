// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/model/host_addresses.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace lvs::model {
namespace {

template <class Do>
void each_server(auto& config, Do&& act) {
    for (auto& service : config.services) {
        for (auto& server : service.servers)
            act(server);
        if (service.sorry_server) act(*service.sorry_server);
    }
}

HostKey key_of(const RealServer& server) {
    return {server.host, server.address.address.family()};
}

}  // namespace

Config with_addresses(Config config, const HostAddresses& known) {
    for (auto& service : config.services) {
        std::set<Endpoint> taken;
        for (const auto& server : service.servers)
            if (server.host.empty()) taken.insert(server.address);
        const auto is_unusable = [&](RealServer& server) {
            if (server.host.empty()) return false;
            const auto found = known.find(key_of(server));
            if (found == known.end()) return true;
            server.address.address = found->second;
            return !taken.insert(server.address).second;
        };
        for (auto& server : std::exchange(service.servers, {}))
            if (!is_unusable(server)) service.servers.push_back(std::move(server));
        auto& sorry = service.sorry_server;
        if (sorry && (sorry->host.empty() ? taken.contains(sorry->address) : is_unusable(*sorry))) sorry.reset();
    }
    return config;
}

std::map<HostKey, Resolve> host_names_in(const Config& config) {
    std::map<HostKey, Resolve> out;
    each_server(config, [&out](const RealServer& server) {
        if (server.host.empty()) return;
        auto& resolve = out.try_emplace(key_of(server), server.resolve).first->second;
        resolve = std::max(resolve, server.resolve);
    });
    return out;
}

}  // namespace lvs::model
