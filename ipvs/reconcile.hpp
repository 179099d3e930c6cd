// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the kernel's IPVS table equal to the desired one. This file has the decisions and the interface they need.
//
//   Reconcile     a state machine without I/O (lvs_ipvs). It requests reads, issues commands, remembers which
//                 services are ours, and reports results. Reconciler (reconciler.hpp) drives it on the loop.
//   KernelPort    reads and changes a kernel's table; Kernel (netlink.hpp), and fakes in tests.
//
// Our kernel module numbers the changes of its table and reports each one (ipvs.hpp, Generation). While Reconcile knows
// the current number, it need not read the table. To check the table, it asks only for the number. To change the table,
// it sends one batch that names the expected number. When another program changes a service, it reads that service. If
// the numbers do not match, it reads the whole table, as with the kernel's own module.
//
// If the kernel refuses an entry, Reconcile tries it again after growing delays. Other entries do not wait for it, and
// drift is still repaired.
//
// One cycle: read -> diff -> apply -> read again -> compare. A change of the desired table reads and writes only the
// services it affects. Every `interval`, and after an error, the whole table is read. Changes that arrive during a
// cycle wait for the next one, so a burst of changes costs two cycles. Entries that are already correct are not
// written.
//
// Ownership: a service is ours from the moment it is desired until it has gone from the kernel. The director passes
// this list to the next lvsd (lvsd/director/handoff/handoff.hpp). That one keeps the services that are still desired
// and deletes the others. It never changes services that are not in the list.
//
// Drift: after the kernel's table has matched the desired one, any later difference comes from another program. It is
// reported and repaired.
//
// The first table given to set_desired() is applied as it is. The engine decides whether a server waits for its first
// check.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "ipvs/ipvs.hpp"

namespace lvs::ipvs {

// ---- interfaces -----------------------------------------------------------------------------------------

struct CommandError {
    Command command;
    Error error;
};

struct ApplyReport {
    std::size_t done = 0;              // commands that the kernel has carried out
    std::vector<CommandError> errors;  // refused commands; they did not stop the others
    std::size_t skipped = 0;           // servers of a service that was itself refused
    std::optional<Error> fatal;        // why the remaining commands were not tried
    std::size_t lost = 0;              // commands without an answer: their effect is not known
    // Set if the table is exactly that of Job::expect plus these commands, without changes by other programs.
    std::optional<Generation> generation;
    std::vector<Command> commands;  // the job's commands, if `generation` is set
    bool stale = false;             // the generation differed from Job::expect, so the rest was not tried
};

// The commands are in the order of diff(), so they are grouped by service. Our module takes a whole service at once. A
// new service is built from its commands, and a changed one is taken from `services`.
struct Job {
    std::vector<Command> commands;
    Table services;                    // the changed services; a service missing here is changed command by command
    std::optional<Generation> expect;  // the generation that the commands were computed for
};

// Changes of the table that the module reported, in order. `lost`: some reports are missing.
struct Changes {
    bool lost = false;
    std::vector<Change> changes;
};
using ChangesHandler = std::function<void(const Changes&)>;
using GenerationHandler = std::function<void(Result<std::optional<Generation>>)>;

// The table is at least as new as the generation. The generation is absent if the module has none.
using ReadHandler = std::function<void(Result<Table>, std::optional<Generation>)>;
using ApplyHandler = std::function<void(ApplyReport)>;

class KernelPort {
public:
    virtual ~KernelPort() = default;

    // Reads the services of `scope`, without those that do not exist. The handler gets them or an error.
    // All handlers of a port run later on the loop, never inside the call, and not after the port was closed.
    virtual void read(Scope scope, ReadHandler handler) = 0;

    // Sends the commands of the job. The handler gets all errors inside its report.
    virtual void apply(Job job, ApplyHandler handler) = 0;

    // Passes the table's generation, or an error, to the handler. Absent: the module gives none.
    virtual void generation(GenerationHandler handler) = 0;

    // Sets the handler for the module's reports of changes. It may never be called.
    virtual void watch(ChangesHandler handler) = 0;
};

// ---- the machine ----------------------------------------------------------------------------------------

// Effects that request an action. The driver must carry them out in order.
struct StartRead {
    Scope scope;
};
struct StartApply {
    Job job;
};
struct ReadGeneration {};
struct Stopped {};

// Effects that only report.
struct Applied {  // commands were carried out and seen in the kernel
    std::size_t commands = 0;
    Duration took{};
    bool has_only_weights = false;  // they have changed nothing but the weights of servers
};
struct Drifted {  // another program changed our services; `repairs` undo the change
    std::vector<Command> repairs;
};
struct Failed {  // the kernel is not as desired; tried again after `retry_after`
    std::optional<Error> error;
    std::vector<CommandError> errors;
    Duration retry_after{};
};
struct Recovered {};  // the kernel is as desired again after a failure
struct Adopted {      // desired services that another program had added; lvsd owns them from now on
    std::vector<ServiceKey> services;
};

using Effect =
    std::variant<StartRead, StartApply, ReadGeneration, Stopped, Applied, Drifted, Failed, Recovered, Adopted>;
using Effects = std::vector<Effect>;

struct ReconcileOptions {
    Duration interval = std::chrono::seconds(10);     // between checks of the whole table
    Duration retry_first = std::chrono::seconds(1);   // after a failure: doubled from here ...
    Duration retry_limit = std::chrono::seconds(30);  // ... up to here
};

class Reconcile {
public:
    // `owned`: the list that the previous run stored.
    Reconcile(ReconcileOptions options, Owned owned) : options_(options), owned_(std::move(owned)) {}

    // Replaces the desired table, and applies the difference at once or after the running cycle. It does nothing after
    // stop().
    void set_desired(Time now, Table desired, Effects& out);

    // Sets the time between two checks of the whole table.
    void set_interval(Time now, Duration interval);

    // Compares the whole table as soon as possible.
    void reconcile_now(Time now, Effects& out);

    // Reads and compares these services. Does nothing while a cycle runs. It also does nothing without a desired table.
    // If the kernel's table is unknown, it reads all of it.
    void reconcile_services(Time now, std::set<ServiceKey> keys, Effects& out);

    // Like set_desired(), but changes only the named services. An empty value removes the service.
    void change_desired(Time now, std::map<ServiceKey, std::optional<Service>> changes, Effects& out);

    // For the next minute, every periodic check reads the table, so that the counters are current.
    void want_counters(Time now) { counters_wanted_ = now; }

    // Removes our services if `what` says so. Ends with Stopped after one attempt, successful or not. A running cycle
    // ends first. A second call does nothing.
    void stop(Time now, OnStop what, Effects& out);

    // These take the answer to StartRead, and go on with the cycle. An error empties table(), and appends Failed with
    // the delay of the next try. They assert that a read was requested.
    void on_read(Time now, Result<Table> table, std::optional<Generation> generation, Effects& out);
    void on_read(Time now, Result<Table> table, Effects& out) { on_read(now, std::move(table), std::nullopt, out); }

    // Takes the answer to StartApply, and verifies the result, if necessary with another read. Errors lead to Failed.
    // After a stale job it reads the whole table. Asserts that an apply was requested.
    void on_applied(Time now, ApplyReport report, Effects& out);

    // Takes the answer to ReadGeneration. Another generation, none or an error starts a read of the whole table.
    // Asserts that the generation was requested.
    void on_generation(Time now, const Result<std::optional<Generation>>& generation, Effects& out);

    // Takes the module's reports of changes, including those of our own. It reads the changed services, or the whole
    // table if reports were lost. During a cycle, that waits for its end.
    void on_changes(Time now, const Changes& changes, Effects& out);

    // Begins the periodic check if it is due.
    void advance(Time now, Effects& out);

    // Returns when to call advance(). Absent: a cycle runs, there is no desired table yet, or the machine has stopped.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns the kernel's table as last read, with foreign services. It is empty before the first read and after a
    // failed one.
    [[nodiscard]] const Table& table() const { return known_; }

    [[nodiscard]] const Table& desired() const { return desired_; }

    // Returns the services that are ours: the desired ones, and former ones that may still be in the kernel.
    [[nodiscard]] const Owned& owned() const { return owned_; }

    // True if the kernel's table matched the desired one at the last check.
    [[nodiscard]] bool is_settled() const { return settled_ && refused_.empty(); }

    // The services for which the kernel refused a command.
    [[nodiscard]] const std::set<ServiceKey>& refused() const { return refused_; }

    // Returns the generation of table(). Absent: the module has none, or it is unknown until the next whole read.
    [[nodiscard]] std::optional<Generation> generation() const { return at_; }

private:
    enum class State : std::uint8_t { idle, asking, reading, applying, verifying, stopped };

    void begin(Time now, Scope scope, Effects& out);
    void begin_next(Time now, Effects& out);
    void begin_known(Time now, Scope scope, Effects& out);
    void begin_changed(Time now, Effects& out);
    void take_changes(const Changes& changes);
    void lose_track();
    [[nodiscard]] bool is_read_due(Time now) const;
    [[nodiscard]] std::set<ServiceKey> services_changed(
        const std::map<ServiceKey, std::optional<Service>>& changes) const;
    [[nodiscard]] Table services_for(const std::vector<Command>& commands) const;
    void drop_refused(std::vector<Command>& commands) const;
    void merge(Table table);
    void decide(Time now, Effects& out);
    void verify(Time now, Effects& out);
    void settle(Time now, Effects& out);
    void on_failure(Time now, std::optional<Error> error, Effects& out);
    void finish_cycle(Time now, Effects& out);
    // True if known_ is good enough to compute which services a change of the desired table affects.
    [[nodiscard]] bool is_known() const { return read_whole_ && (!has_failed_ || !refused_.empty()); }
    void own_desired(Effects& out);
    [[nodiscard]] std::vector<Command> differences() const;
    [[nodiscard]] Scope scope_of_change() const;
    void take_up(Time now, Scope scope, Effects& out);

    ReconcileOptions options_;
    Table desired_;
    Table known_;
    Owned owned_;
    State state_ = State::idle;
    bool has_desired_ = false;       // false until the first desired table is set
    bool dirty_ = false;             // desired_ changed after the running cycle decided
    bool must_check_again_ = false;  // a full read was requested during a cycle
    bool read_whole_ = false;        // known_ holds the whole table
    bool settled_ = false;           // the kernel matches desired_, except for refused_
    bool is_rest_right_ = false;     // the kernel matches desired_ outside of scope_
    bool has_new_keys_ = false;      // desired_ may have services that owned_ lacks
    bool has_failed_ = false;
    std::optional<OnStop> stopping_;
    bool removing_ = false;             // the final cycle, which removes our services, has begun
    Scope scope_;                       // the scope of the running read
    Time began_{};                      // when the running cycle began
    std::size_t commands_ = 0;          // how many commands it sent
    bool has_only_weights_ = false;     // they change nothing but weights
    std::vector<CommandError> errors_;  // the commands that the kernel refused in it
    Duration retry_{};                  // the last back-off; 0 = none
    std::set<ServiceKey> refused_;
    std::set<ServiceKey> renewed_;  // changed after the running cycle decided, so a refusal concerns their old form
    Time retry_at_{};               // when refused_ is tried again
    // The generation of known_, except for the services in changed_, which must be read again. Absent: unknown.
    std::optional<Generation> at_;
    std::set<ServiceKey> changed_;
    Changes deferred_;    // reported during a cycle, handled at its end
    unsigned stale_ = 0;  // consecutive applies that failed because another program changed the table first
    Time read_at_{};      // the last time everything was read
    std::optional<Time> counters_wanted_;
    std::optional<Time> next_check_;
    std::optional<Time> postponed_;  // when the next full check was due before a partial read began
};

}  // namespace lvs::ipvs
