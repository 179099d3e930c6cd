// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/server_names.hpp"

#include <utility>

namespace lvs::director {

void ServerNames::configure(const model::Config& config) {
    auto gone = std::exchange(services_, {});
    for (const auto& service : config.services) {
        services_.insert(gone.extract(service.name));
        configure(service);
    }
    for (auto& [service, names] : gone)
        if (!names.present.empty()) services_[service].removed = std::move(names.present);
}

void ServerNames::configure(const model::VirtualService& service) {
    auto& names = services_[service.name];
    names.removed = std::exchange(names.present, {});
    for (const auto& server : service.servers) {
        names.removed.erase(server.address);
        const auto& name = server.name.empty() ? server.host : server.name;
        if (!name.empty()) names.present[server.address] = name;
    }
}

void ServerNames::add_to(events::Event& event) const {
    std::string service, server;
    for (const auto& [key, value] : event.details) {
        if (key == "service") service = value;
        if (key == "server") server = value;
    }

    const auto address = parse_endpoint(server);
    const auto known = services_.find(service);
    if (!address || known == services_.end()) return;

    const auto& names = known->second.removed.contains(*address) ? known->second.removed : known->second.present;
    const auto found = names.find(*address);
    if (found == names.end()) return;

    event.details.emplace_back("server_name", found->second);
    if (const auto at = event.message.find(server); at != std::string::npos)
        event.message.insert(at, found->second + ' ');
}

}  // namespace lvs::director
