// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives the settings of the witness::Arbiter while the configuration has [cluster.witness], and explains its state.
// The driver runs the Arbiter. Pure. Owner: the director.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/witness/witness.hpp"

namespace lvs::director {

class WitnessAgent final : public Part {
public:
    WitnessAgent(RunningConfig& config, const cluster::Replica& replica, HandoffWriter& handoff, Output& out,
                 DesiredWitness& own)
        : config_(config), replica_(replica), handoff_(handoff), out_(out), own_(own) {}

    // Passes on which addresses the routers hold or want. The first request starts the Arbiter. Does nothing without a
    // witness.
    void on_grant_request(model::GrantRequest request);

    // Records which directors answer on the cluster link, and which are master.
    void on_peers(const heartbeat::Peers& peers);

    // Passes another director's vote on to the Arbiter. Drops it if no Arbiter runs.
    void on_ballot(Time now, const heartbeat::Ballot& ballot);

    // Sends the Arbiter's ballots, and makes update() due.
    void on_progress(witness::Progress progress);

    // Takes the result of the routine trial. A failure is an alert, and changes nothing else.
    void on_tried(Time now, std::string failure);

    // Records the addresses of a host name of etcd. A failed lookup causes no event.
    void on_list(const model::ListAnswer& answer);

    // Forces grants for the addresses that this director waits for and nobody serves, until the outage ends. Refuses
    // without a witness, without such an address, and without `force`.
    void run(Time now, const Call& call, const dbus::Takeover& command);

    // Reads Observed::arbiter, sets DesiredWitness, and adds the lookups to the output. Does nothing before the first
    // configuration.
    void update(Time now, const Observed& observed);

    // The addresses whose grants are about to end, or just have. A reset of their sessions needs the address.
    [[nodiscard]] const witness::Addresses& expiring() const { return expiring_; }

    // Returns the addresses whose grants have ended, and that nobody is known to have taken over.
    [[nodiscard]] const witness::Addresses& silent() const { return silent_; }

    // Returns, once, the addresses whose grants have ended and whose sessions cannot go on.
    [[nodiscard]] witness::Addresses take_lost() { return std::exchange(lost_, {}); }

    // Returns the other directors whose election states are in etcd. They write them only while the cluster link fails.
    [[nodiscard]] const std::vector<heartbeat::Peer>& peers() const { return witnessed_.value; }

    // Returns when etcd has last confirmed peers(). Time{}: it never has.
    [[nodiscard]] Time last_answer() const { return arbiter_ ? arbiter_->lease().answered() : Time{}; }

    // Returns whether this director could get the lease. True without a witness.
    [[nodiscard]] bool is_usable() const { return is_usable_.value; }

    // Returns whether there is a witness, and it does not answer. A full one still renews a master's lease.
    [[nodiscard]] bool is_unreachable() const { return shown_.value.configured && !shown_.value.reachable; }

    [[nodiscard]] Deadline deadline() const override;

    // Adds the problems of the witness, and sets `readings.cluster.witness`.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return problems_.generation + shown_.generation + own_.can_get_grants.generation + witnessed_.generation +
               is_usable_.generation;
    }

private:
    struct Other {
        std::string name;
        bool answers = false;  // on the cluster link
        bool is_deaf = false;  // its messages arrive, but for some time it has got none of ours
        bool is_master = false;
        friend bool operator==(const Other&, const Other&) = default;
    };
    [[nodiscard]] const std::optional<model::Witness>& settings() const {
        return config_.engine().config().cluster.witness;
    }
    [[nodiscard]] std::map<cluster::DirectorId, Other> others() const;
    [[nodiscard]] std::string why_no_promise(Time now) const;  // empty: all directors would give one
    [[nodiscard]] std::string why_no_lease(Time now) const;    // empty: etcd answers
    [[nodiscard]] std::vector<IpAddress> unserved(Time now, Duration at_least) const;
    [[nodiscard]] std::uint64_t sources() const;
    void end_force(Time now);
    [[nodiscard]] std::vector<std::uint64_t> cluster_numbers() const;
    void update_identity();
    [[nodiscard]] witness::Settings settings_of_arbiter() const;
    [[nodiscard]] std::vector<std::string> sealed_election_states() const;
    void read_election_states(Time now);
    void update_names();
    void update_routine_trial(Time now);
    void find_expiring(Time now);
    [[nodiscard]] bool has_select_one(const IpAddress& address) const;
    void find_lost(Time now);
    [[nodiscard]] status::Problems find_problems(Time now) const;
    void show(Time now);

    RunningConfig& config_;
    const cluster::Replica& replica_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredWitness& own_;

    LastSeen named_;       // the reloads and the trials of plans
    LastSeen identified_;  // the cluster's key and members
    std::vector<std::uint64_t> cluster_numbers_;
    std::string states_key_;
    std::optional<model::GrantRequest> request_;
    std::shared_ptr<const witness::Arbiter> arbiter_;
    Time begun_{};
    std::map<cluster::DirectorId, Other> peers_;
    std::map<cluster::DirectorId, Time> last_ballots_;
    std::uint64_t inputs_ = 0;
    LastSeen updated_;
    witness::Addresses expiring_;
    Time expired_{};  // when the last one was found
    Deadline next_expiry_;
    witness::Addresses silent_, lost_;
    std::optional<model::Witness> tried_;  // the settings of the routine trials
    Deadline next_trial_;
    std::string trial_failure_;
    Versioned<std::vector<heartbeat::Peer>> witnessed_;
    Versioned<bool> is_usable_{true};
    Versioned<status::Problems> problems_;
    Versioned<status::Witness> shown_;
};

}  // namespace lvs::director
