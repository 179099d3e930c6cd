// SPDX-License-Identifier: GPL-2.0-or-later
//
// The director as a member of its cluster. It owns the replica and the history (lvsd/cluster/replication), has them
// stored, and has the head of the history and the cluster's key written to their files. Pure. Owner: the director.
#pragma once

#include "lvsd/cluster/replication/branches.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/director/part.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

class ClusterAgent final : public Part {
public:
    // Takes the store out of `start`. `files` are those in force; the agent puts a key there once it is written.
    ClusterAgent(Time now, Start& start, Files& files);

    // Gives the replica the name, the key and the peers of `files`. Call it when they have changed.
    void configure(Time now);

    // Records the addresses of the routers and services in force. Call it before the first flush().
    void set_addresses(const model::Config& config);

    // Records whether a service has `shares_sources`. The next flush() puts that into ClusterSettings.
    void set_shares_ports(bool shares) { shares_ports_ = shares; }

    // Gives the event to the replica. If it brings the key of a join, the history is cleared.
    void on_event(Time now, const cluster::LinkEvent& event);

    // Records the result of a write of the store. An error sets store_failure(), and a retry follows after kStoreRetry.
    void on_stored(Time now, const ClusterStored& stored);

    // Records the result of a WriteFiles. An error sets key_failure() or why_behind(), and a retry follows later.
    void on_written(Time now, const FilesWritten& written, Effects& out);

    // Takes the news of the other members. Call it early in each step.
    void update(Time now, std::vector<cluster::Neighbor> neighbors, Effects& out);

    // Compares the history with those of the members. Call it after a change of the shared set within a step.
    void update_history(Time now);

    // Sends our news to the members, and derives the settings of the links. Call it late in each step.
    // `has_rollout`: a reload is part of a rollout, or loads the head.
    void flush(Time now, bool has_rollout, DesiredCluster& desired, Effects& out);

    // Derives the content of the state directory. It also runs while lvsd starts or stops.
    void derive_store(Time now, bool is_running, DesiredCluster& desired);

    enum class Next : std::uint8_t { any_reload, load_head, wait };

    // Works toward the head of the history being in force and on the disk, and returns which reload may come next.
    // Call it between two reloads, because a reload must not read files that are about to change.
    [[nodiscard]] Next follow_head(Time now, Effects& out);

    // Records why the head cannot be loaded or written. follow_head() tries again later.
    void fall_behind(Time now, std::string why, Effects& out);

    // The next write may replace files with these hashes without a warning.
    void set_replaceable(std::vector<std::uint64_t> texts) { replaceable_ = std::move(texts); }

    [[nodiscard]] cluster::Replica& replica() { return replica_; }
    [[nodiscard]] const cluster::Replica& replica() const { return replica_; }
    [[nodiscard]] cluster::History& history() { return history_; }
    [[nodiscard]] const cluster::History& history() const { return history_; }
    [[nodiscard]] const cluster::Branches& branches() const { return branches_; }

    // Returns the addresses of the routers and services in force. set_addresses() must have been called.
    [[nodiscard]] const cluster::ClientAddresses& client_addresses() const { return *client_addresses_; }

    // Returns this director's name under `config`: its `name`, or Start::name if that is empty.
    [[nodiscard]] const std::string& name_in(const model::Cluster& config) const {
        return config.name.empty() ? host_name_ : config.name;
    }

    // Returns true if the store has come from a backup, perhaps of another member, and this lvsd has not written it.
    [[nodiscard]] bool is_restored() const { return store_.owner == cluster::Owner::of_backup(); }

    // Returns true if the files in force are those of the head, or if the history is empty.
    [[nodiscard]] bool runs_head(Time now) const;

    // Returns true once the replica has settled, and the head is in force or has failed to load.
    [[nodiscard]] bool has_caught_up(Time now) const;

    // True if a member has a newer configuration than the one in force, or may have one. The routers then do not
    // preempt.
    [[nodiscard]] const Versioned<bool>& is_stale() const { return is_stale_; }

    // Returns true if it is stale for another reason than that it has met no member since its start.
    [[nodiscard]] bool is_behind() const { return is_behind_; }

    // Returns the number of other members, also absent ones, as of the last flush(); 0 while the link is off.
    [[nodiscard]] std::size_t other_members() const { return members_.value.size(); }

    // Returns true while it writes the key or the files of the head, or is about to write these files.
    [[nodiscard]] bool is_writing(Time now) const;

    // Returns true if the state directory has the history, has refused it, or has not answered in time.
    [[nodiscard]] bool is_history_stored(Time now) const;

    // Returns why the last write of the store has failed; empty if it has not.
    [[nodiscard]] const std::string& store_failure() const { return store_.failure.value; }

    // Returns why a new key cannot be written to its file; empty if no such write has failed, or a retry has worked.
    [[nodiscard]] const std::string& key_failure() const { return key_failure_.value; }

    // Returns why the head cannot be loaded or written; empty if nothing has failed. It is independent of is_behind().
    [[nodiscard]] const std::string& why_behind() const { return behind_.value; }

    // Returns a sentence for each file with local changes that the last write has replaced or removed.
    [[nodiscard]] const std::vector<std::string>& replaced() const { return replaced_; }

    // Returns a sentence for each director that `files` name and that is no member.
    // The result is empty if there are no other members.
    [[nodiscard]] std::vector<std::string> unknown_directors(const Files& files) const;

    void on_phase(Time now, Phase phase) override;
    [[nodiscard]] Deadline deadline() const override;
    [[nodiscard]] Deadline deadline_in_any_phase() const override;
    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override {
        return members_.generation + twins_.generation + settings_.generation + history_read_.generation +
               behind_.generation + store_.failure.generation + key_failure_.generation + is_stale_.generation;
    }

private:
    struct Writing {
        std::string key;
        std::optional<cluster::History::Entry> entry;  // absent: only the key
    };
    struct Store {
        std::pair<std::uint64_t, std::uint64_t> derived{};  // the generations of the shared set and of the history
        std::map<std::uint64_t, cluster::Version> open{};   // unanswered generations of Desired::store
        Time since{};
        std::optional<Time> retry{};
        Versioned<std::string> failure{};
        cluster::Owner owner{};
    };
    [[nodiscard]] std::vector<std::uint64_t> known_texts() const;
    [[nodiscard]] bool write_key(Time now, Effects& out);
    void update_staleness(Time now);
    void report_forks(Time now, Effects& out);

    Files& files_;
    const std::string host_name_;
    const std::uint64_t machine_;  // a hash of the machine's identifiers
    cluster::Replica replica_;
    Versioned<std::vector<cluster::MemberStatus>> members_;  // as the status shows them
    Versioned<std::vector<cluster::Member>> twins_;
    Versioned<ClusterSettings> settings_;
    std::shared_ptr<const cluster::ClientAddresses> client_addresses_;  // null until set_addresses()
    bool shares_ports_ = false;
    cluster::History history_;
    cluster::Branches branches_;
    std::vector<cluster::Fork> reported_forks_;
    bool has_met_member_ = false;       // since the start
    cluster::RevisionId last_run_ = 0;  // the last head that was in force
    bool is_behind_ = false;
    Versioned<bool> is_stale_;
    Versioned<std::array<std::uint64_t, 3>> history_read_;  // the sources of the last update_history()
    Store store_;
    Time last_step_{};

    std::optional<Writing> writing_;
    std::uint64_t files_written_ = 0;  // for DesiredCluster::files_written
    Versioned<std::string> behind_, key_failure_;
    std::optional<Time> follow_again_, write_key_again_;
    std::pair<cluster::RevisionId, bool> attempt_{};  // the head that it follows, and whether that is in force
    std::vector<std::uint64_t> replaceable_;
    std::vector<std::string> replaced_;
};

}  // namespace lvs::director
