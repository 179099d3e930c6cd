// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_director: the daemon as one state machine, without clock, socket, thread or callback.
//
//   Input ──handle()──► facts ──step()──► Desired ──► drivers ──► Input, Observed
//                                    └──► Outbox
//
// The Director only joins its parts (part.hpp). handle() gives a fact to the part that records it. step() derives all
// consequences, so no handler needs to know who else cares. status() changes nothing.
//
// The parts live with their subjects, such as lvsd/failover and lvsd/balancing; lvsd/ARCHITECTURE.md lists them.
// The Loop (loop.hpp) steps this machine and calls the drivers: in lvsd (io/main_loop.hpp), and in virtual time
// (tests/sim/cluster).
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "lvsd/api/commands/commands.hpp"
#include "lvsd/balancing/flows/flow_monitor.hpp"
#include "lvsd/balancing/health/health_monitor.hpp"
#include "lvsd/balancing/health/poller.hpp"
#include "lvsd/balancing/table/table_writer.hpp"
#include "lvsd/cluster/report_link.hpp"
#include "lvsd/cluster/timeline/timeline_link.hpp"
#include "lvsd/failover/claims/claims.hpp"
#include "lvsd/failover/ranking/mastership.hpp"
#include "lvsd/proxy/services/proxy_writer.hpp"
#include "lvsd/status/snapshot/service_parts.hpp"

namespace lvs::director {

class Director {
public:
    Director(Time now, Start start);
    Director(const Director&) = delete;
    Director& operator=(const Director&) = delete;

    // Gives the input to the part that records it; its effects come with the next step(). While lvsd starts or stops,
    // it silently drops check results, failed connections, certificates and the messages of the replication link.
    void handle(Time now, Input input);

    // Derives all consequences of the facts. Call it when deadline() has come, and when `observed` may have changed.
    // Pass desired() to the drivers, then carry out the effects. Once lvsd is ending, carry out the effects first.
    [[nodiscard]] Outbox step(Time now, const Observed& observed);

    // Returns when step() is due: kAtOnce if there is news, and absent if nothing is planned or lvsd has exited.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns true if step() is due at once. It has no clock, so a deadline that has merely passed does not count.
    [[nodiscard]] bool is_due() const { return deadline() == kAtOnce; }

    [[nodiscard]] const Desired& desired() const { return desired_; }  // only step() changes it

    // Returns the status, made from the drivers' `readings` and the state of all parts. It builds only the services that
    // have changed since the last call with the same `services`. Without that argument it builds all.
    [[nodiscard]] status::Snapshot status(Readings readings, ServiceParts& services) const;
    [[nodiscard]] status::Snapshot status(Readings readings) const;

private:
    void route(Time now, Input& input);
    void route_list(Time now, ListRead read);
    void update(Time now, const Observed& observed);
    void advance_phase(Time now, const Observed& observed);
    void enter(Time now, Phase phase, const Observed& observed);
    void derive(Time now, const Observed& observed);
    [[nodiscard]] std::uint64_t status_generation() const;

    Start start_;  // the parts take their shares out of it
    Files files_;
    engine::Engine engine_;
    Desired desired_;  // each part gets only its own share of it to write
    Output out_{engine_, desired_};

    // A part can use only those above it.
    ClusterAgent cluster_;
    TimelineLink timeline_{cluster_.replica(), out_};
    ReportLink reports_{cluster_.replica(), out_};
    HandoffWriter handoff_{std::move(start_.former.handoff), start_.former.is_stored, cluster_.replica().overrides()};
    HostMonitor host_{engine_, out_};
    ServerLists lists_{cluster_.replica(), out_, desired_};
    RunningConfig config_;
    Lifecycle lifecycle_{start_, config_, host_, handoff_, out_, desired_};
    TlsAgent tls_{std::exchange(start_.tls_seed, {}), files_.certificates, engine_, cluster_, out_, desired_};
    PathChecks paths_{config_, handoff_, start_.addresses, out_};
    HealthMonitor health_{config_, host_, tls_.state(), paths_, out_, desired_};
    Poller poller_{config_, host_, *handoff_, out_};
    TableWriter table_{config_, host_, lifecycle_, handoff_, out_, desired_};
    ProxyWriter proxy_{config_, tls_.state(), poller_.outliers(), out_, desired_};
    Blocks blocks_{config_, cluster_.replica(), out_, desired_};
    FlowMonitor flows_{config_, paths_, cluster_.replica().reports(), handoff_, out_};
    Claims claims_{config_, out_, desired_};
    WitnessAgent witness_{config_, cluster_.replica(), handoff_, out_, desired_};
    Mastership mastership_{config_, cluster_, witness_, claims_, lifecycle_, handoff_, out_, desired_};
    VirtualRouters routers_{config_, cluster_.replica(), mastership_, handoff_, out_, desired_};
    AnnouncedRoutes routes_;
    Reloader reloader_{config_, host_, cluster_, tls_, health_.self_check(), witness_, lifecycle_, out_, desired_};
    Commands commands_{config_, cluster_, handoff_, reloader_, routers_, routes_, witness_, tls_, blocks_, out_};
    // In the order of their problems in the status.
    const std::vector<Part*> parts_{&tls_,      &lifecycle_, &handoff_,    &health_, &lists_,  &config_, &routers_,
                                    &cluster_,  &host_,      &poller_,     &table_,  &proxy_,  &routes_, &witness_,
                                    &reloader_, &commands_,  &mastership_, &claims_, &blocks_, &flows_,  &paths_};

    std::uint64_t visible_inputs_ = 0, internal_inputs_ = 0;  // how many have come
    LastSeen stepped_;  // as the last step began, so a step that changes the status is followed by another one
};

}  // namespace lvs::director
