// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes the plan of a reload: it reads the new lists, and tries the new checks, the new trackers and the witness.
// It changes nothing that runs. Pure. Owner: the Reloader.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lvsd/certificates/tls_agent.hpp"
#include "lvsd/director/reload/reload.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/failover/witness/witness_agent.hpp"

namespace lvs::director {

class Planner {
public:
    Planner(const RunningConfig& config, const HostMonitor& host, const cluster::Replica& replica, const TlsAgent& tls,
            const SelfCheck& self_check, const WitnessAgent& witness, Output& out)
        : config_(config),
          host_(host),
          replica_(replica),
          tls_(tls),
          self_check_(self_check),
          witness_(witness),
          out_(out) {}

    // Returns the errors of the reload's candidate, or else the certificates that it would lose without `force`. Empty:
    // it can be planned.
    [[nodiscard]] std::vector<config::Diagnostic> errors_of(const Reload& reload) const;

    // Asks for the lists and the kernel's table that the plan needs. The reload must have its candidate.
    void begin(Time now, Reload& reload);

    // Takes the reload through `resolving` and `trying`. Returns true once, when Reload::plan is complete.
    [[nodiscard]] bool advance(Time now, Reload& reload, const Observed& observed);

private:
    [[nodiscard]] bool needs_trial(const Reload& reload, const model::ListId& list, model::Resolve resolve) const;
    [[nodiscard]] std::set<std::string> forbidden_providers(const Reload& reload) const;
    [[nodiscard]] bool has_lists(Time now, Reload& reload) const;
    void add_list_faults(engine::PlanFacts& facts, const Reload& reload) const;
    [[nodiscard]] CertificateFiles certificates_after(const Reload& reload) const;
    [[nodiscard]] std::vector<std::string> port_faults(const Reload& reload, const model::Config& next) const;
    [[nodiscard]] std::string self_check_error_after(Time now, const Reload& reload, const model::Config& next,
                                                     const Observed& observed, bool guesses) const;
    void add_address_faults(std::vector<engine::PlanFault>& faults, const model::Config& next,
                            const AddressProbe& probe, const Observed& observed) const;
    [[nodiscard]] bool changes_witness(const Reload& reload) const;
    [[nodiscard]] bool must_try_witness(const Reload& reload) const;
    void add_witness_fault(std::vector<engine::PlanFault>& faults, const Reload& reload) const;
    void make_plan(Time now, Reload& reload, const Observed& observed, std::vector<engine::Trial> trials) const;

    const RunningConfig& config_;
    const HostMonitor& host_;
    const cluster::Replica& replica_;
    const TlsAgent& tls_;
    const SelfCheck& self_check_;
    const WitnessAgent& witness_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    std::vector<engine::Trial> planned_trials_;  // the last that have run; the next reload reports them, too
    Time planned_{};
    std::uint32_t round_ = 0;  // the last ListRequest::round
};

}  // namespace lvs::director
