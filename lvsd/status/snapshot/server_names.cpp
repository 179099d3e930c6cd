// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/server_names.hpp"

namespace lvs::director {

void ServerNames::configure(const model::Config& config) {
    removed_ = std::exchange(names_, {});
    for (const auto& service : config.services)
        for (const auto& server : service.servers) {
            const auto& name = server.name.empty() ? server.host : server.name;
            if (name.empty() && removed_.empty()) continue;
            const std::pair key(service.name, to_string(server.address));
            removed_.erase(key);
            if (!name.empty()) names_[key] = name;
        }
}

void ServerNames::add_to(events::Event& event) const {
    Names::key_type key;
    for (const auto& [name, value] : event.details) {
        if (name == "service") key.first = value;
        if (name == "server") key.second = value;
    }

    const auto& names = removed_.contains(key) ? removed_ : names_;
    const auto found = names.find(key);
    if (found == names.end()) return;

    event.details.emplace_back("server_name", found->second);
    if (const auto at = event.message.find(key.second); at != std::string::npos)
        event.message.insert(at, found->second + ' ');
}

}  // namespace lvs::director
