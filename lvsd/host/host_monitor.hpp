// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts of this machine: sysctls, addresses, routes and the IPVS module. Pure. Owner: the director.
#pragma once

#include "lvsd/director/output.hpp"

namespace lvs::director {

class HostMonitor final : public Part {
public:
    HostMonitor(engine::Engine& engine, Output& out) : engine_(engine), out_(out) {}

    // Asks the driver for the facts that the running configuration needs, and for the next few paths of
    // full NAT. It does nothing during a probe.
    void read();

    // Stores the driver's answer, which also answers a probe. If the facts have changed and lvsd is not ending, the
    // engine learns which services can use late binding.
    void on_facts(Time now, HostFacts next);

    // Asks the driver for the paths to those of `servers` that have none. read() asks again until they have one.
    void read_missing_paths(std::set<IpAddress> servers);

    void on_paths(const PathsRead& read);

    // A probe reads the facts for a configuration that is about to run. `config` must be valid until the next step.
    void begin_probe(const model::Config& config);
    void end_probe() { probe_ = Probe::none; }
    [[nodiscard]] bool is_probing() const { return probe_ != Probe::none; }
    [[nodiscard]] bool is_probe_answered() const { return probe_ == Probe::answered; }

    [[nodiscard]] const HostFacts& facts() const { return facts_.value; }

    // Returns the paths to the servers of full NAT. A server that has lost its route keeps its last path.
    [[nodiscard]] const Paths& paths() const { return paths_.value; }

    // Rises when HostFacts::full_nat has changed.
    [[nodiscard]] std::uint64_t network_generation() const { return network_generation_; }

    // Returns the servers that have got a path, or another one, since the last call.
    [[nodiscard]] std::set<IpAddress> take_rerouted() { return std::exchange(rerouted_, {}); }

    // Adds a problem for each table of neighbors that has overflowed within the last minute, unless its limit has changed.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return facts_.generation + paths_.generation + overflows_.generation;
    }

private:
    enum class Probe : std::uint8_t { none, asked, answered };

    void begin_round();
    void update_overflows(Time now, const preflight::NeighborTables& tables);

    engine::Engine& engine_;
    Output& out_;
    Versioned<HostFacts> facts_;
    std::uint64_t network_generation_ = 0;
    Versioned<Paths> paths_;
    std::set<IpAddress> round_;     // the servers whose paths read() has yet to ask for in this round
    std::set<IpAddress> unrouted_;  // the servers that need a path, and have none
    std::set<IpAddress> rerouted_;
    Versioned<std::map<Family, Time>> overflows_;  // the last one of each table of neighbors
    Probe probe_ = Probe::none;
};

}  // namespace lvs::director
