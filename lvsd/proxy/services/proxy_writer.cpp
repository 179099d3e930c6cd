// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/proxy_writer.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/proxy/services/proxied_services.hpp"

namespace lvs::director {

void ProxyWriter::on_phase(Time, Phase phase) {
    if (phase != Phase::taking_over) return;
    const auto has_one_writer = [](const auto& each) {
        return each.runs_on(model::Planes::proxy) && each.select == model::Select::one;
    };
    if (std::ranges::any_of(engine_.config().services, has_one_writer)) out_.add(KillOrphanedProxies{});
}

void ProxyWriter::update() {
    auto& desired = own_.proxy;
    const bool has_other_services =
        services_.catch_up(config_.generation() + tls_.generation() + outliers_.generation());
    const bool has_other_weights = weights_.catch_up(engine_.generation());
    if (!has_other_services && !has_other_weights) return;

    // The first value counts even if it is empty: the former lvsd may have left listening sockets.
    if (!config_.resolution().needs_proxy && desired.value.empty() && desired.generation != 0) return;

    const auto changed = engine_.take_changed_pools();
    const auto updated = config_.take_updated_services(servers_);
    const auto replaced = has_other_services ? std::nullopt : replace_servers(desired.value, updated, outliers_);
    auto pools = replaced ? update_pools(desired.value, changed, outliers_) : std::nullopt;
    if (!pools) {
        desired.replace(tls_.complete(proxied_services(engine_, tls_.files(), outliers_), engine_.config()));
        return;
    }

    for (const auto position : *replaced) {
        pools->erase(position);
        out_.add(ReplaceServers{position});
    }
    out_.set_pools(*std::move(pools));
}

}  // namespace lvs::director
