// SPDX-License-Identifier: GPL-2.0-or-later
//
// A director that starts gets all connections of the master, so that it can preempt without breaking any.
// Pure. Part of lvs_heartbeat.
//
//   joiner                                        master
//   wants = N          ------ report ------>      tells all its connections to the synchronisation daemons
//   counts its own     <----- report -------      told = N, count
//   too few: wants = N + 1, after a growing pause
//
// Reports repeat, so a lost one does no harm. Only a master sends its connections, because a backup can hold stale
// ones. The joiner waits only for a master that is present and has synchronisation on. With a key it also notices a
// master that no longer hears it. The wait has no time limit. It ends early if no such master is left, or if the
// joiner itself becomes master.
//
// In an active-active cluster (Membership), every director acts as a master. The joiner waits for the first of them.
#pragma once

#include "lvsd/cluster/heartbeat/heartbeat.hpp"

namespace lvs::heartbeat {

class BulkSync {
public:
    static constexpr Duration kListen = std::chrono::milliseconds(500);  // how long a joiner looks for a master
    // How long it looks if another director is heard but has not answered yet. A lost ARP request costs a second.
    static constexpr Duration kListenInHandshake = std::chrono::seconds(3);
    // The pause before the next request doubles, because the master reads its whole table for each one.
    static constexpr Duration kFirstPause = std::chrono::milliseconds(250), kLongestPause = std::chrono::minutes(1);
    static constexpr std::uint32_t kFailed = UINT32_MAX;  // as a count: the master did not send its connections

    // `number` is not 0, and differs from that of every other start.
    explicit BulkSync(std::uint64_t number) : number_(number) {}

    // Starts to look for a master. Call it when the IPVS table has its servers. Returns false if it has begun before.
    bool begin(Time now);

    // Ends the wait, or says that there will be none.
    void end();

    // Says that there will be no wait. It does nothing after begin().
    void skip();

    // Asks the master for all connections once more, after synchronisation was interrupted. Nothing waits for them.
    // Call it only after end().
    void ask_again() { sync_state_.wants = number_ + ++tries_; }

    // Says whether a director is heard but has not answered yet. Call it before update().
    void set_handshake(bool is_pending) { listen_ = is_pending ? kListenInHandshake : kListen; }

    // Returns true from begin() until the wait ends.
    [[nodiscard]] bool is_joining() const { return begun_ && !has_ended_; }

    // Returns true once the joiner waits no longer, whether or not it has got the connections.
    [[nodiscard]] bool has_ended() const { return has_ended_; }

    enum class Job : std::uint8_t { none, send, count };

    // Returns the job to start now. Call it after every change. One job runs at a time, and on_done() gets its result.
    // `is_on`: the synchronisation daemons of this director run.
    [[nodiscard]] Job update(Time now, bool is_on, bool is_master, const std::vector<Member>& others);

    // Ends the job that update() has returned; there must be one. `connections`: the number sent, or kFailed, for
    // `send`, and the number here for `count`. With too few, the joiner asks again.
    void on_done(std::uint32_t connections);

    // If both directors use our kernel module, the module sends all connections and repairs losses itself. The master
    // then answers kFailed at once. The joiner ends its count job with this call when its module has all connections.
    void on_synced(std::uint32_t there, std::uint32_t here);

    // Returns our request and our answer, for Report::conn_sync.
    [[nodiscard]] const SyncState& sync_state() const { return sync_state_; }

    struct Outcome {
        std::string master;
        std::optional<std::uint32_t> there;  // the master's count; absent: it has not answered
        std::uint32_t here = 0;

        // Returns true if we have as many connections as the master has sent; false if `there` is absent. 0.1% may be
        // missing, because connections end during the transfer.
        [[nodiscard]] bool is_whole() const { return there && here >= *there - *there / 1000; }
    };
    [[nodiscard]] const std::optional<Outcome>& outcome() const { return outcome_; }  // absent: there was no master

private:
    [[nodiscard]] Job join(Time now, const std::vector<Member>& others);
    [[nodiscard]] Job serve(const std::vector<Member>& others);

    std::uint64_t number_, serving_ = 0;
    std::optional<Time> begun_;
    Duration listen_ = kListen;
    bool has_ended_ = false;
    unsigned tries_ = 0;
    Duration pause_{};
    std::optional<Time> next_try_;  // absent: the pause has not begun
    Job job_ = Job::none;
    SyncState sync_state_;
    std::optional<Outcome> outcome_;
};

// The result of the spot check `own`, from the directors that could take over.
struct SpotCheckResult {
    enum class Kind : std::uint8_t {
        complete,        // all have all samples, or their version cannot answer
        waiting,         // `director` has not answered yet
        missing,         // `director` lacks the samples in `missing`
        unsynchronised,  // `director` does not run the synchronisation daemons; it is empty if nobody could take over
    };
    Kind kind = Kind::complete;
    std::string director{};
    std::vector<std::uint32_t> missing{};
};

// Returns the verdict of the first director that is not complete, among the present and ready ones with virtual
// routers. If there is no such director at all, the result is `unsynchronised`.
[[nodiscard]] SpotCheckResult result_of(const SpotCheck& own, const std::vector<Member>& others);

// Returns the question of a present director to answer next; it points into `others`. Null: nobody asks, or the
// director that `own` answers has not seen that answer yet.
[[nodiscard]] const SpotCheck* next_question(const SpotCheck& own, const std::vector<Member>& others);

}  // namespace lvs::heartbeat
