// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/service_config.hpp"

#include <algorithm>

namespace lvs::proxy {

Rewrite::Rewrite(const model::HeaderRules& rules) : removed_(rules.remove) {
    for (const auto& line : rules.set)
        set_.push_back(line.substr(0, line.find(':')));
    for (const auto* list : {&rules.set, &rules.add})
        for (const std::string_view line : *list)
            http::add_leniently(added_, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
}

void Rewrite::remove(http::Fields& fields) const {
    if (set_.empty() && removed_.empty()) return;
    fields.erase_if([this](const http::Field& field) { return has(set_, field.name) || has(removed_, field.name); });
}

void Rewrite::add(http::Head& head) const {
    for (const auto& field : added_.all())
        if (field.known == http::Known::host && head.status == 0)
            head.authority = field.value;
        else
            head.fields.add_valid(field);
}

bool Rewrite::has(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::any_of(names, [name](const std::string& each) { return http::is_same(each, name); });
}

ServiceConfig::ServiceConfig(Mode how, const std::vector<Route>& all, model::ProxySettings with)
    : mode(how), settings(std::move(with)) {
    std::vector<Match> matches;
    routes.reserve(all.size());
    for (const auto& route : all) {
        matches.push_back(route.match);
        routes.push_back({route, stats_key(route.match), Pool(route.servers), Rewrite(route.settings.request),
                          Rewrite(route.settings.response)});
    }
    route_table = RouteTable(matches);
    if (mode == Mode::tcp) scheduler.emplace(all.at(0).scheduling, all.at(0).servers);
}

}  // namespace lvs::proxy
