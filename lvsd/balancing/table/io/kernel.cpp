// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/io/kernel.hpp"

#include <algorithm>
#include <utility>

#include "ipvs/io/direct.hpp"
#include "lvsd/base/io/interface.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/host/preflight/io/ipsec.hpp"

namespace lvs::director {

KernelDriver::KernelDriver(asio::io_context& loop, const Desired& desired, metrics::Stats& stats, Callbacks callbacks)
    : desired_(desired),
      stats_(stats),
      callbacks_(std::move(callbacks)),
      kernel_(loop),
      reconciler_(loop, kernel_, desired.handoff->owned, {},
                  [this](const ipvs::ReconcileEvent& event) { on_event(event); }),
      helper_(loop),
      permits_(loop, {.paths = [this] { return firewall::paths_of(reconciler_.table(), reconciler_.owned()); },
                      .on_judged = [this](firewall::Judgements judgements) { on_judged(std::move(judgements)); }}),
      source_nat_(loop, {ipvs::kSourceNatTable, "full NAT"}, desired.handoff->sysctls.contains(ipvs::kConntrack),
                  [this](ipvs::NftTable::News news) { on_nft_table(source_nat_, news); }),
      client_filter_(loop, {ipvs::kClientFilterTable, "`allow` or `deny`"}, desired.handoff->filters_clients,
                     [this](ipvs::NftTable::News news) { on_nft_table(client_filter_, news); }),
      port_marks_(loop, {ipvs::kPortMarkTable, "a range of ports with the kernel's IPVS module"},
                  desired.handoff->marks_ports,
                  [this](ipvs::NftTable::News news) { on_nft_table(port_marks_, news); }) {
    settings_.inherit(desired.handoff->sysctls);
    reconciler_.on_table([this](const ipvs::Scope& scope) {
        callbacks_.handle(KernelRead{&reconciler_.table(), scope, preflight::read_ipsec_drops()});
    });
    kernel_.watch_failures([this](const std::vector<ipvs::FailureReport>& reports) {
        for (const auto& report : reports)
            ++stats_.failure_reports[ipvs::to_string(report.failure)];
        callbacks_.handle(ConnectionsFailed{reports});
    });
}

void KernelDriver::on_reload() {
    reconciler_.set_interval(desired_.config->global.reconcile_interval);
    if (desired_.needs_module) read_version();  // this loads it
    warn_of_passive();
}

// on_event() sets the sysctls once IPVS has answered.
void KernelDriver::on_settings() {
    const auto& wanted = desired_.kernel.value;
    constexpr Duration kFilterFirst = std::chrono::seconds(1);  // a new service must not be open to everybody
    const auto& [nat, filters] = std::tie(wanted.source_nat, wanted.client_filters);
    source_nat_.reconcile(nat ? std::optional(nft_table(*nat)) : std::nullopt, nat && !nat->sources.empty());
    client_filter_.reconcile(filters.empty() ? std::nullopt : std::optional(nft_table(filters)), !filters.empty(),
                             kFilterFirst);
    const bool has_marks = !wanted.port_marks.sets.empty();
    port_marks_.reconcile(has_marks ? std::optional(nft_table(wanted.port_marks)) : std::nullopt, has_marks);

    if (wanted.sysctls.conntrack && wanted.is_used) reconcile_settings();  // before the first packet of a new service
    const bool has_new_sysctls = last_sysctls_ != wanted.sysctls;
    last_sysctls_ = wanted.sysctls;
    if (has_new_sysctls && wanted.is_used && desired_.config_generation > 1) reconciler_.reconcile_now();
}

void KernelDriver::stop() {
    if (!desired_.ending.keeps_table) {
        settings_.restore();
        source_nat_.remove();
        port_marks_.remove();
    }

    if (!desired_.ending.stops_table) return;
    reconciler_.stop(desired_.ending.keeps_table ? model::OnStop::keep : model::OnStop::remove, [this] {
        if (!desired_.ending.keeps_table) client_filter_.remove();
        is_stopped_ = true;
        callbacks_.on_change();
    });
}

void KernelDriver::read_table() {
    kernel_.read(
        [this](Result<ipvs::Table> table) { callbacks_.handle(TableFound{std::move(table).value_or(ipvs::Table())}); });
}

void KernelDriver::count_for_screen() {
    if (desired_.is_running() && desired_.kernel.value.is_used && status_.begin_counting(monotonic_now()))
        reconciler_.reconcile_now();
}

void KernelDriver::add_problems(status::Problems& out) const {
    using status::Cause;
    add_error(out, Cause::sysctl, sysctl_failure());
    add_error(out, Cause::ftp_helper, helper_failure());
    if (const auto repair = repeated_drift(); !repair.empty())
        out.push_back({kube_proxy_.empty() ? Cause::drift : Cause::kube_proxy, repair, kube_proxy_});
}

void KernelDriver::add_readings(Readings& out) const {
    out.daemon.ipvs = status();
    out.daemon.ipvs.last_error = error();
    out.lacks_ipvs = status_.lacks_ipvs();
    out.daemon.ipvs.refused = reconciler_.refused().size();
    out.daemon.ipvs.available = is_available();
    out.table = &reconciler_.table();
    out.fast_shares = &fast_shares_;
    out.maglev = &maglev_;
}

void KernelDriver::on_nft_table(const ipvs::NftTable& table, ipvs::NftTable::News news) {
    using enum ipvs::NftTable::News;
    if (news != written) callbacks_.emit(nft_table_event(table.name(), table.error(), news == repaired));
    callbacks_.on_change();
}

void KernelDriver::reconcile_settings() {
    for (const auto& kept : settings_.reconcile(desired_.kernel.value.sysctls))
        callbacks_.emit(event_of(kept));
    if (const auto& ports = desired_.kernel.value.helper_ports)
        helper_.reconcile(*ports, [this](const std::string& failure) { callbacks_.emit(helper_event(failure)); });
}

void KernelDriver::tune_stock_sync() {
    const auto& wanted = desired_.kernel.value;
    if (status().module != "stock" || !(wanted.has_persistence || wanted.has_lasting_flows)) return;
    for (const auto& change : settings_.synchronise_by_time(wanted.has_lasting_flows))
        callbacks_.emit(event_of(change));
}

void KernelDriver::on_event(const ipvs::ReconcileEvent& event) {
    if (shows_ipvs(event) && !desired_.is_ending()) {
        if (desired_.kernel.value.is_used) reconcile_settings();
        callbacks_.on_available();
    }

    const auto via_of = [this](const ipvs::ServiceKey& key) {
        const auto found = desired_.vias.find(key);
        return found == desired_.vias.end() ? nullptr : &found->second;
    };
    for (auto& told : status_.on_event(event, wall_now(), via_of, stats_))
        callbacks_.emit(std::move(told));

    if (const auto* read = std::get_if<ipvs::TableRead>(&event); read != nullptr && read->whole) read_fast_paths();
    if (const auto* drifted = std::get_if<ipvs::Drifted>(&event)) {
        drift_.on_drift(*drifted, monotonic_now(), desired_.config->global.reconcile_interval);
        kube_proxy_ =
            interface_index(preflight::kKubeProxyDevice) != 0 ? preflight::kube_proxy_flag(*desired_.config) : "";
    }

    const auto* applied = std::get_if<ipvs::Applied>(&event);
    if (applied != nullptr) read_maglev();

    // A round of permits costs as much as the whole table, and no permit depends on a weight.
    const bool may_need_permits = shows_ipvs(event) && (applied == nullptr || !applied->has_only_weights);
    if (may_need_permits && status().module == "lvsd" && !desired_.is_ending()) permits_.on_table(!is_read_only(event));
    if (status_.wants_version(event)) read_version();

    if (is_read_only(event))
        read_limits();
    else
        callbacks_.on_change();
}

void KernelDriver::read_version() {
    kernel_.info([this](Result<ipvs::codec::Info> info) {
        if (!info) return;
        status_.on_version(ipvs::is_our_module(), info->version);
        if (status().module == "lvsd") permits_.on_module();
        callbacks_.on_module();
        warn_of_passive();
        callbacks_.on_change();
    });
}

// Only our module reports servers that fail connections.
void KernelDriver::warn_of_passive() {
    if (status().module != "stock") return;
    const auto count = std::ranges::count_if(desired_.config->services, &model::VirtualService::passive_check);
    if (count != 0) callbacks_.emit(passive_event(static_cast<std::size_t>(count)));
}

// Runs with every read of the table. Refused clients get no answer, so only these counters reveal the refusals.
void KernelDriver::read_limits() {
    kernel_.limits([this](const Result<std::optional<ipvs::Limits>>& limits) {
        if (!limits || !*limits) return;
        if (auto told = status_.on_limits(**limits, monotonic_now(), wall_now())) {
            callbacks_.emit(std::move(*told));
            callbacks_.on_change();
        }
    });
}

// The result appears in the next snapshot.
void KernelDriver::read_fast_paths() {
    kernel_.fast_paths([this](const Result<std::optional<ipvs::FastPaths>>& paths) {
        if (paths) fast_shares_.on_read(paths->value_or(ipvs::FastPaths{}), reconciler_.table());
        if (paths) maglev_.on_read(paths->value_or(ipvs::FastPaths{}));
    });
}

void KernelDriver::on_judged(firewall::Judgements judgements) {
    kernel_.fast_paths([this, all = std::move(judgements)](const Result<std::optional<ipvs::FastPaths>>& paths) {
        fast_shares_.on_judged(all, paths.value_or(std::nullopt).value_or(ipvs::FastPaths{}));
        callbacks_.on_change();
    });
}

// Reads the Maglev checksums after every change of the table. Only one query runs at a time.
void KernelDriver::read_maglev() {
    if (!desired_.config->announcing.table) return;
    ++maglev_requests_;
    if (maglev_requests_ > 1) return;

    kernel_.fast_paths([this](const Result<std::optional<ipvs::FastPaths>>& paths) {
        if (paths) maglev_.on_read(paths->value_or(ipvs::FastPaths{}));
        callbacks_.on_change();

        const bool is_outdated = maglev_requests_ > 1;
        maglev_requests_ = 0;
        if (is_outdated && !desired_.is_ending()) read_maglev();
    });
}

}  // namespace lvs::director
