// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_checkers_client: the daemon's side of health checking. It gets the list of all checks, has worker processes run
// them, and reports changes.
//
//   configure(specs)  --same checks merged-->  slots  --Put/Drop-->  workers (one Worker each)
//   callbacks         <--fanned out to ids---  slots  <--Changes, Statuses, Heartbeat--
//
// Identical checks (same_check) run once, whatever their ids, and serve all of them. A check that is the same
// after configure() is not touched: it keeps its state, its phase and the run under way. One whose settings
// changed starts with the health it had (known_results.hpp).
//
// When a worker dies or no longer answers, servers keep their last known health, and only on_worker is called. The
// replacement continues with this health. Every message of a worker is checked and bounded, and a worker can change
// only the results of its own checks.
//
// SQL checks run in one more worker, lvsd-dbchecker from the same folder. It runs only while there are such checks.
//
// With use_memory(), the health of every check outlives this process, and the next lvsd starts with it.
//
// Owner: main. Thread: the loop's. Callbacks come from the loop, on_transition also from within configure(),
// for ids whose check is already known to be up or down. They may call configure() or stop() but not destroy
// the client.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "checkers/checkers.hpp"
#include "checkers/io/host_facts.hpp"
#include "checkers/wire.hpp"
#include "lvsd/base/io/shared_table.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/base/runner/io/client.hpp"

namespace lvs::checkers {

// The last change of a check, for the next process.
struct SavedResult {
    static constexpr std::uint64_t kFormat = 1;
    static constexpr std::size_t kCapacity = wire::kMaxChecks;
    std::uint64_t identity = 0;
    Time at{};
    Health state = Health::unknown;
    Advice advice = Advice::none;
    std::optional<std::uint16_t> weight_percent{};
    std::array<char, 100> reason{};  // truncated, padded with NUL
    // An older lvsd has four more bytes of the reason here, and none of them is kHasFinding.
    static constexpr char kHasFinding = 1;
    char mark = kHasFinding;
    Finding finding{};
};
using Results = SharedTable<SavedResult>;

class WorkerClient {
public:
    static constexpr std::size_t kHistory = 8;

    struct Options {
        std::string program = "/usr/libexec/lvsd/lvsd-checker";
        std::string user = "lvsd-check";  // nobody, if there is no such user
        unsigned workers = 1;             // at most 16
        Duration silence = std::chrono::seconds(3);
    };
    struct Callbacks {
        std::function<void(const Transition&)> on_transition;  // the health or the requested weight changed
        std::function<void(const Status&)> on_status;          // may be empty
        std::function<void(bool up, const std::string& reason)> on_worker;
        // May be empty. Workers are numbered from 0.
        std::function<void(std::size_t worker, const wire::Heartbeat&)> on_heartbeat{};
        // May be empty. Called before a socket is made. Returns 0 to allow it, or an errno to refuse it.
        std::function<int(const CheckSpec&)> refuse_socket{};
    };

    // Starts no process before start(). Asserts that there are 1 to 16 workers.
    WorkerClient(asio::io_context& io, Options options, Callbacks callbacks);

    ~WorkerClient();
    WorkerClient(const WorkerClient&) = delete;
    WorkerClient& operator=(const WorkerClient&) = delete;

    // The runner runs the commands and watches the files of checks. Without it, such checks stay unchecked. The runner
    // must outlive this object, or be replaced by nullptr before it is destroyed.
    void use_runner(runner::Runner* runner);

    // Sets whether later commands run in the sandbox, unless their check has its own setting. At first they do.
    void set_script_sandbox(bool is_on) { has_script_sandbox_ = is_on; }

    // Call it before the first configure(). Checks that are configured before forget_former() start with the health
    // that `memory` has now. `memory` must outlive this object.
    void use_memory(Results& memory);

    // Drops the results that use_memory() has read. Checks that are configured later do not start with them.
    void forget_former() { former_ = {}; }

    // Starts the workers without waiting for them. Callbacks::on_worker reports each one that is ready or lost.
    void start();

    // Sets the complete list of checks. Every spec must be valid (validate()). Asserts that every id is unique.
    void configure(const std::vector<CheckSpec>& specs);

    // Adds or replaces the checks `specs`, and removes the checks `dropped`, under the same conditions. The work does
    // not depend on the other checks. An unknown id in `dropped` is ignored. KnownResults explains `is_reload`.
    void update(const std::vector<CheckSpec>& specs, const std::vector<CheckId>& dropped, bool is_reload);

    // Runs these checks at once, outside of their schedule. Unknown ids are ignored.
    void run_now(const std::vector<CheckId>& ids);

    // Ends the workers at once. find() still works.
    void stop();

    // Returns the results of a check, or null if no check has this id. The next configure() can invalidate the pointer.
    [[nodiscard]] const CheckInfo* find(CheckId id) const;

    // These change the number of workers or their user, and restart the workers if the value is new. The checks keep
    // their health, history and schedule. set_workers() asserts a count from 1 to 16.
    void set_workers(unsigned count);
    void set_user(const std::string& user);

    // Returns how many workers should run, including lvsd-dbchecker if it is needed.
    [[nodiscard]] unsigned workers() const { return options_.workers + (needs_sql_ ? 1 : 0); }

    // True if no lvsd-checker runs, or if lvsd-dbchecker is needed and keeps failing.
    [[nodiscard]] bool lacks_worker() const;

    // Returns the number of configured checks. Identical ones count once.
    [[nodiscard]] std::size_t checks_run() const { return slot_of_.size(); }

    // Returns how many workers run and have said hello, including lvsd-dbchecker.
    [[nodiscard]] unsigned ready() const;

    // Returns the process ids of the workers that have a process now.
    [[nodiscard]] std::vector<pid_t> pids() const;

private:
    struct Slot;
    using Slots = std::vector<std::uint32_t>;  // slot numbers
    struct SpecHash {
        std::size_t operator()(const CheckSpec* spec) const { return identity(*spec); }
    };
    struct SameSpec {
        bool operator()(const CheckSpec* a, const CheckSpec* b) const { return same_check(*a, *b); }
    };
    using SlotIndex = std::unordered_map<const CheckSpec*, std::uint32_t, SpecHash, SameSpec>;

    struct Place {
        std::size_t worker;
        CheckId id;  // in the messages of this worker
    };

    [[nodiscard]] Place place_of(std::uint32_t number) const;
    [[nodiscard]] std::optional<std::uint32_t> slot_at(Place place) const;
    void reconcile_sql_worker();
    void make_workers();
    void replace_workers();
    void on_ready(std::size_t worker);
    void on_message(std::size_t worker, const wire::FromWorker& message);
    void on_ask(std::size_t worker, const wire::Ask& ask);
    void run_command(std::uint32_t number, Slot& slot);
    void send_fact(std::uint32_t number, Slot& slot);
    void on_fact(std::uint32_t number, const runner::WatchedFile& fact);
    void release_runner(Slot& slot) const;
    void on_change(std::size_t worker, Transition change);
    void take_change(Slot& slot, Transition change);
    void confirm(Slot& slot, const Status& status);
    void on_status(std::size_t worker, Status status);
    [[nodiscard]] Slot* slot_from(std::size_t worker, CheckId wire_id, Time at);
    [[nodiscard]] Slots add_slots(const std::vector<const CheckSpec*>& missing, bool is_reload);
    [[nodiscard]] std::uint32_t take_slot(const CheckSpec& spec, const Transition& inherited);
    void save_result(const Slot& slot);
    void assign(CheckId id, std::uint32_t number);
    void release_unused(const std::map<CheckId, std::uint32_t>& left);
    void send_puts(const Slots& numbers);
    void send_drops(const std::vector<Place>& places);
    [[nodiscard]] CheckSpec wire_spec(std::uint32_t slot) const;

    asio::io_context& io_;
    Options options_;
    Callbacks callbacks_;
    bool is_started_ = false;
    bool needs_sql_ = false;
    std::size_t sql_slots_ = 0;
    runner::Runner* runner_ = nullptr;
    HostThreads host_threads_{io_};
    bool has_script_sandbox_ = true;
    Results* memory_ = nullptr;
    std::unordered_map<std::uint64_t, SavedResult> former_;         // by identity
    std::shared_ptr<WorkerClient*> self_;                           // the runner's callbacks hold it weakly
    std::vector<std::unique_ptr<Worker<wire::Protocol>>> workers_;  // the last one is lvsd-dbchecker
    std::vector<std::unique_ptr<Slot>> slots_;
    std::vector<std::uint32_t> free_slots_;
    SlotIndex slot_of_;                                       // keys point into the slots
    std::unordered_map<CheckId, std::uint32_t> slot_of_id_;   // the ids callers know
    std::set<std::pair<Endpoint, std::uint32_t>> by_target_;  // the numbers of all slots
};

}  // namespace lvs::checkers
