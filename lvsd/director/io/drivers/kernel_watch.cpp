// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/kernel_watch.hpp"

#include <algorithm>
#include <utility>

#include "ipvs/io/direct.hpp"
#include "lvsd/announce/io/announcer.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/runtime/interface.hpp"

namespace lvs::director {

ipvs::DesiredSysctls settings_of(const model::Config& config) {
    return {.expire_nodest_conn = config.global.expire_nodest_conn,
            .expire_quiescent_template = config.global.expire_quiescent_template,
            .sloppy_tcp = announce::adopts_connections(config)};
}

KernelWatch::KernelWatch(asio::io_context& loop, ipvs::Kernel& kernel,
                         const std::optional<ipvs::Reconciler>& reconciler, const engine::Engine& engine,
                         const Lifecycle& lifecycle, Observed& observed, Callbacks callbacks)
    : kernel_(kernel),
      reconciler_(reconciler),
      engine_(engine),
      lifecycle_(lifecycle),
      observed_(observed),
      callbacks_(std::move(callbacks)),
      helper_(loop) {}

void KernelWatch::reconcile_sysctls() {
    for (const auto& kept : settings_.reconcile(settings_of(engine_.config())))
        callbacks_.emit(event_of(kept));
    reconcile_helper();
}

void KernelWatch::reconcile_helper() {
    std::vector<std::uint16_t> ports;
    bool is_wanted = false;
    for (const auto& service : engine_.config().services) {
        if (service.helper.empty()) continue;
        is_wanted = true;
        if (const auto* address = std::get_if<Endpoint>(&service.match)) ports.push_back(address->port);
        for (const auto& address : service.more)
            ports.push_back(address.port);
    }
    if (is_wanted)
        helper_.reconcile(ports, [this](const std::string& trouble) { callbacks_.emit(helper_event(trouble)); });
}

void KernelWatch::set_sync_refresh_period() {
    const auto is_persistent = [](const model::VirtualService& service) { return service.persistence.has_value(); };
    if (status().module != "stock" || std::ranges::none_of(engine_.config().services, is_persistent)) return;
    if (const auto kept = settings_.set_sync_refresh_period()) callbacks_.emit(event_of(*kept));
}

void KernelWatch::on_event(const ipvs::ReconcileEvent& event, metrics::Stats& stats) {
    const auto via_of = [this](const ipvs::ServiceKey& key) { return engine_.via(key); };
    for (auto& told : status_.on_event(event, wall_now(), via_of, stats))
        callbacks_.emit(std::move(told));
    if (const auto* read = std::get_if<ipvs::TableRead>(&event); read != nullptr && read->whole) read_fast_paths();
    if (const auto* drifted = std::get_if<ipvs::Drifted>(&event)) {
        drift_.on_drift(*drifted, monotonic_now(), engine_.config().global.reconcile_interval);
        observed_.troubles.kube_proxy =
            interface_index(preflight::kKubeProxyDevice) != 0 ? preflight::kube_proxy_flag(engine_.config()) : "";
    }
    if (std::holds_alternative<ipvs::Applied>(event)) read_maglev();
    if (status_.wants_version(event)) read_version();
    if (is_read_only(event)) read_limits();
}

void KernelWatch::read_version() {
    kernel_.info([this](Result<ipvs::codec::Info> info) {
        if (!info) return;
        status_.on_version(ipvs::is_our_module(), info->version);
        callbacks_.on_module();
        warn_of_passive();
        callbacks_.on_change();
    });
}

// Only our module reports servers that fail connections.
void KernelWatch::warn_of_passive() {
    if (status().module != "stock") return;
    const auto count = std::ranges::count_if(engine_.config().services, &model::VirtualService::passive_check);
    if (count != 0) callbacks_.emit(passive_event(static_cast<std::size_t>(count)));
}

// Runs with every read of the table. Refused clients get no answer, so only these counters reveal the refusals.
void KernelWatch::read_limits() {
    kernel_.limits([this](const Result<std::optional<ipvs::Limits>>& limits) {
        if (!limits || !*limits) return;
        if (auto told = status_.on_limits(**limits, monotonic_now(), wall_now())) {
            callbacks_.emit(std::move(*told));
            callbacks_.on_change();
        }
    });
}

// The result appears in the next snapshot.
void KernelWatch::read_fast_paths() {
    kernel_.fast_paths([this](const Result<std::optional<ipvs::FastPaths>>& paths) {
        if (paths) observed_.fast_shares.on_read(paths->value_or(ipvs::FastPaths{}), reconciler_->table());
        if (paths) observed_.maglev.on_read(paths->value_or(ipvs::FastPaths{}));
    });
}

// Reads the Maglev checksums after every change of the table. Only one query runs at a time.
void KernelWatch::read_maglev() {
    if (!engine_.config().announcing.table || ++maglev_requests_ > 1) return;
    kernel_.fast_paths([this](const Result<std::optional<ipvs::FastPaths>>& paths) {
        if (paths) observed_.maglev.on_read(paths->value_or(ipvs::FastPaths{}));
        callbacks_.on_change();
        if (std::exchange(maglev_requests_, 0) > 1 && !lifecycle_.is_ending()) read_maglev();
    });
}

}  // namespace lvs::director
