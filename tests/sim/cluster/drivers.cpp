// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connects the Loop to the fakes, subject by subject. Each function follows the real driver of its subject.
#include "lvsd/base/overloaded.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

using namespace director;

Drivers Daemon::connect_drivers() {
    operator_driver_.on_effect = [this](OperatorEffect& effect) {
        std::visit(Overloaded{[](EmitChanges&) {}, [](LogWarning&) {}, [](ReportArrived&) {},
                              [this](auto& each) { this->carry_out(each); }},
                   effect);
    };
    flow_driver_.on_effect = [this](FlowEffect& effect) {
        wanted_sample_ = std::get<SampleFlows>(effect).request;
        take_sample();
    };
    connect_files();
    connect_cluster();
    connect_balancing();
    connect_proxy();
    connect_failover();

    return {*this,          operator_driver_, config_driver_, handoff_driver_, cluster_driver_, certificate_driver_,
            list_driver_,   check_driver_,    table_driver_,  client_driver_,  flow_driver_,    proxy_driver_,
            router_driver_, witness_driver_,  claim_driver_,  route_driver_};
}

void Daemon::connect_files() {
    config_driver_.on_reconcile = [this] {
        if (config_driver_.applied.is_due(desired().store)) write_store(desired().store);
    };
    config_driver_.on_effect = [this](ConfigEffect& effect) {
        std::visit(Overloaded{[this](ReadConfig& read) { carry_out(read, *desired().files); },
                              [this](WriteFiles& write) { carry_out(write); }},
                   effect);
    };

    handoff_driver_.on_reconcile = [this] {
        if (!desired().is_ending()) reconcile_warden(desired().warden.value);

        const auto& handoff = *desired().handoff;
        if (handoff.serial != written_serial_) write_handoff(handoff, desired().allows_spare());
        written_serial_ = handoff.serial;

        if (!desired().gives_handoff() || has_stopped_) return;
        if (handoff_driver_.applied.is_due(handoff.serial) || !wardens_handoff_)
            give_handoff(handoff, *desired().config);
    };
    handoff_driver_.on_stop = [this] {
        has_stopped_ = true;
        if (desired().ending.detaches) leave_warden();
        reconcile_warden(std::nullopt);
    };

    certificate_driver_.on_reconcile = [this] {
        if (certificate_driver_.applied.is_due(desired().config_generation)) watch_certificates(*desired().files);
        proxy_.reconcile_acme(desired().tls->jobs());
    };
    certificate_driver_.on_stop = [this] { proxy_.reconcile_acme({}); };
}

void Daemon::connect_cluster() {
    cluster_driver_.on_reconcile = [this] {
        auto& applied = cluster_driver_.applied;
        if (applied.is_due(desired().cluster)) configure_link();
        if (applied.is_due(desired().config_generation)) configure_link();
        if (applied.is_due(desired().choices)) set_choices(desired().choices.value);
        if (applied.is_due(desired().election_states)) set_election_states(desired().election_states.value);
    };
    cluster_driver_.on_effect = [this](ClusterEffect& effect) {
        std::visit([this](auto& each) { this->carry_out(each); }, effect);
    };
    cluster_driver_.on_stop = [this] { stop_links(desired().ending.is_final()); };

    connect_witness();
}

void Daemon::connect_balancing() {
    list_driver_.on_reconcile = [this] {
        reconcile_lists(ListRead::Purpose::servers, desired().lists);
        reconcile_lists(ListRead::Purpose::plan, desired().list_trials);
    };

    check_driver_.on_reconcile = [this] {
        const auto& global = desired().config->global;
        if (check_driver_.applied.is_due(desired().trials)) reconcile_trials(desired().trials.value, global);
        if (check_driver_.applied.is_due(desired().checks)) reconcile_checks();
    };
    check_driver_.on_effect = [this](CheckEffect& effect) {
        std::visit([this](auto& each) { this->carry_out(each); }, effect);
    };

    table_driver_.on_reconcile = [this, phase = Phase::reading]() mutable {
        if (table_driver_.applied.is_due(desired().config_generation)) configure_ipvs();
        if (desired().phase != phase) on_phase();
        phase = desired().phase;
    };
    table_driver_.on_effect = [this](TableEffect& effect) {
        std::visit(Overloaded{[this](engine::Patch& patch) { change_table(std::move(patch)); }, [](ResetSessions&) {},
                              [](FetchConnections&) {}, [this](auto& each) { this->carry_out(each); }},
                   effect);
    };
    table_driver_.on_stop = [this] {
        if (!desired().ending.keeps_table) stop_sync_daemons();
        stop_table();
    };

    client_driver_.on_reconcile = [this] {
        if (client_driver_.applied.is_due(desired().blocked)) proxy_.reconcile_blocks(desired().blocked.value);
    };
    client_driver_.on_effect = [this](ClientEffect& effect) { proxy_.carry_out(std::get<CountClients>(effect)); };
    client_driver_.on_stop = [this] {
        if (!desired().ending.keeps_table) proxy_.remove_blocks();
    };
}

void Daemon::connect_proxy() {
    proxy_driver_.on_reconcile = [this] {
        if (proxy_driver_.applied.is_due(desired().proxy)) proxy_.reconcile_proxy(desired().proxy.value);
        if (proxy_driver_.applied.is_due(desired().moves)) proxy_.set_moves(desired().moves.value);
    };
    proxy_driver_.on_effect = [this](ProxyEffect& effect) {
        if (const auto* changes = std::get_if<proxy::PoolChanges>(&effect))
            proxy_.update_pools(desired().proxy.value, *changes);
        if (const auto* replace = std::get_if<ReplaceServers>(&effect))
            proxy_.replace_servers(desired().proxy.value.at(replace->position));
    };
    proxy_driver_.on_stop = [this] {
        if (desired().ending.detaches) proxy_.detach_proxy();
        proxy_.stop_proxy();
        if (!desired().ending.is_restart) proxy_.kill_former_proxies();
    };
}

void Daemon::connect_failover() {
    router_driver_.on_reconcile = [this] {
        auto& applied = router_driver_.applied;
        if (applied.is_due(desired().config_generation)) read_grant_request();
        if (!desired().is_serving()) return;

        const bool has_new_results = applied.is_due(desired().trackers);
        if (applied.is_due(desired().routers))
            reconcile_routers(desired().routers.value, desired().trackers.value);
        else if (has_new_results)
            set_tracker_results(desired().routers.value, desired().trackers.value);

        if (applied.is_due(desired().probes)) reconcile_probes(desired().probes.value);
        if (applied.is_due(desired().vetoes)) set_vetoes(desired().vetoes.value);
    };
    router_driver_.on_effect = [this](RouterEffect& effect) {
        if (const auto* command = std::get_if<RouterCommand>(&effect)) carry_out(*command);
    };
    router_driver_.on_stop = [this] {
        is_detached_ = desired().ending.detaches;
        if (!is_detached_) end_lease();
        stop_routers();
    };

    claim_driver_.on_reconcile = [this] {
        if (desired().is_serving() && claim_driver_.applied.is_due(desired().claims))
            reconcile_claims(desired().claims.value);
    };
    claim_driver_.on_stop = [this] { reconcile_claims({}); };

    route_driver_.on_reconcile = [this] {
        if (route_driver_.applied.is_due(desired().exports)) host_.exports = desired().exports.value;
    };
}

}  // namespace lvs::sim
