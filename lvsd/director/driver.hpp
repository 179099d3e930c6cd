// SPDX-License-Identifier: GPL-2.0-or-later
//
// The interface between the Loop and the world. Each subject has one driver: in lvsd it is in the subject's io/, and
// tests/sim/cluster has one that works in virtual time.
//
// A driver never starts a turn inside one of these calls. It sends an Input, or asks for a later turn.
#pragma once

#include "lvsd/director/desired.hpp"

namespace lvs::director {

class Driver {
public:
    virtual ~Driver() = default;

    // Applies what has changed in `desired`. The Loop calls it after every step, so it must be cheap if nothing has.
    virtual void reconcile(const Desired& desired) = 0;

    // Ends its work as `desired.ending` says. The Loop calls it once.
    virtual void stop(const Desired& desired) = 0;
};

// The driver of a subject that also has effects. `Effects` is their variant.
template <class Effects>
class DriverOf : public Driver {
public:
    // Carries out or starts one effect. A result or a failure comes back as an Input, if the effect has an answer.
    virtual void perform(Effects effect, const Desired& desired) = 0;
};

// The process that runs the Loop. As a driver it speaks to the service manager, and ends in the phase `exited`.
class LoopOwner : public DriverOf<ProcessEffect> {
public:
    // Returns the monotonic time; in a simulation, the virtual one.
    [[nodiscard]] virtual Time now() const = 0;

    // Returns the present state of the drivers for one step. The result refers to their data.
    [[nodiscard]] virtual Observed observe() = 0;

    // Sees the result of a step that began at `begin`, before any driver does.
    virtual void on_step(Time begin, const Outbox& outbox) = 0;
};

struct Drivers {
    LoopOwner& process;
    DriverOf<OperatorEffect>& operators;
    DriverOf<ConfigEffect>& config;
    Driver& handoff;
    DriverOf<ClusterEffect>& cluster;
    Driver& certificates;
    Driver& lists;
    DriverOf<CheckEffect>& checks;
    DriverOf<TableEffect>& table;
    DriverOf<ClientEffect>& clients;
    DriverOf<FlowEffect>& flows;
    DriverOf<ProxyEffect>& proxy;
    DriverOf<RouterEffect>& routers;
    DriverOf<WitnessEffect>& witness;
    Driver& claims;
    Driver& routes;
};

}  // namespace lvs::director
