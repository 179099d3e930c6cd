// SPDX-License-Identifier: GPL-2.0-or-later
//
// The protocol between the daemon and its checker workers (lvsd/base/protocol.hpp).
//
//   daemon -> worker   Put (checks to add or change), Drop (checks to forget), Sockets, CommandDone,
//                      FileHolds (answers to Ask), RunNow (checks whose next run begins at once)
//   worker -> daemon   Changes (transitions), Statuses (last results), Heartbeat (once
//                      a second), Ask (checks that are about to run and need something of the daemon)
//
// A worker asks for sockets by the id of a check, and the daemon makes them from its own copy of the check. So an
// attacker who controls a worker cannot choose the mark or device of a socket. The worker asks shortly before the run,
// for many checks in one message. The answer carries the sockets (SCM_RIGHTS), one for each entry without an error, in
// the order of the entries. If a check has changed before its answer comes, the worker closes the socket.
//
// Ids are dense small numbers that the daemon chooses. The worker uses them as indices, bounded by kMaxChecks.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "checkers/checkers.hpp"
#include "checkers/lag.hpp"
#include "lvsd/base/protocol.hpp"

namespace lvs::checkers {

// A change of health, of the finding, or of the weight a server asks for.
struct Transition {
    CheckId id{};
    Health state = Health::unknown;
    std::optional<std::uint16_t> weight_percent;
    Advice advice = Advice::none;
    Duration latency{};  // the duration of the run that caused the change
    Time at{};           // CLOCK_MONOTONIC, the same in both processes
    std::string reason;
    bool is_assumed = false;  // `state` is the configured start state, not a result; never sent in a message
    Finding finding{};
    std::optional<Position> position{};  // a new position alone causes no transition
    friend bool operator==(const Transition&, const Transition&) = default;
};

// The state of a check, and its last run.
struct Status {
    CheckId id{};
    Health state = Health::unknown;
    Outcome outcome = Outcome::unchecked;  // the outcome of the last run
    std::uint32_t against = 0;             // results in a row that contradict the state
    std::optional<std::uint16_t> weight_percent;
    Advice advice = Advice::none;
    std::optional<std::int32_t> certificate_days;
    bool certificate_expires_soon = false;
    Duration latency{};
    Duration lag{};  // actual start - scheduled start
    Time at{};
    std::uint64_t runs = 0;
    std::uint64_t failures = 0;
    std::string reason;
    Finding finding{};
    bool is_refused = false;  // Watch::is_refused()
    std::optional<Position> position{};
    friend bool operator==(const Status&, const Status&) = default;
};

// The results of a check: its last change, its last status and earlier changes.
struct CheckInfo {
    Transition last;
    Status status;
    std::vector<Transition> history;  // oldest first, at most WorkerClient::kHistory, `last` included
    std::string output;               // the last part of stdout and stderr from a script's last run
};

}  // namespace lvs::checkers

namespace lvs::checkers::wire {

inline constexpr std::uint32_t kMaxChecks = 1'000'000;
// A worker takes so many checks without holding up its runs.
inline constexpr std::size_t kMaxEntries = 250;
// So many changes or statuses fit into one report, also with the largest positions.
inline constexpr std::size_t kMaxReported = 64;
inline constexpr std::size_t kMaxAsks = 1024;    // in one message
inline constexpr std::size_t kMaxSockets = 250;  // in one message; the kernel takes 253

// Thousands of checks can name the same large file. So the message has each text once, and the checks have only its
// path.
struct Put {
    std::vector<CheckSpec> checks{};
    std::vector<FileText> files{};

    // Adds the check and the texts of its files. Returns false, and adds nothing, if the message has kMaxEntries checks
    // or another text for one of the check's paths.
    [[nodiscard]] bool add(const CheckSpec& check);

    // Gives the checks of a decoded message the texts of their files. A file that the message lacks stays without a
    // text. Neighboring checks with equal keys then share them.
    void link_files();

    friend bool operator==(const Put&, const Put&) = default;
};
struct Drop {
    std::vector<CheckId> ids;
    friend bool operator==(const Drop&, const Drop&) = default;
};
struct SocketAnswer {
    CheckId id{};
    std::uint16_t error = 0;  // errno; 0 = the next socket is for this check
    friend bool operator==(const SocketAnswer&, const SocketAnswer&) = default;
};
struct Sockets {
    std::vector<SocketAnswer> answers;
    friend bool operator==(const Sockets&, const Sockets&) = default;
};

// The result of a check's command.
struct CommandDone {
    CheckId id{};
    runner::CommandEnd end;
    friend bool operator==(const CommandDone&, const CommandDone&) = default;
};

// The content of a check's file. Sent when the check asks for it and when the file changes.
struct FileHolds {
    CheckId id{};
    runner::WatchedFile file;
    friend bool operator==(const FileHolds&, const FileHolds&) = default;
};

// Runs these checks at once, because their servers seem to fail. The worker reports the results without waiting for its
// heartbeat.
struct RunNow {
    std::vector<CheckId> ids;
    friend bool operator==(const RunNow&, const RunNow&) = default;
};

using ToWorker = std::variant<Put, Drop, Sockets, CommandDone, FileHolds, RunNow>;

struct Changes {
    std::vector<Transition> transitions;
    friend bool operator==(const Changes&, const Changes&) = default;
};
struct Statuses {
    std::vector<Status> statuses;
    friend bool operator==(const Statuses&, const Statuses&) = default;
};

// The load of a worker. All values but the gauges cover the time since the previous heartbeat.
struct Heartbeat {
    Time at{};
    Duration lag_p50{};  // actual start - scheduled start
    Duration lag_p99{};
    Duration lag_max{};
    std::uint64_t started = 0;
    std::uint64_t unchecked = 0;
    std::uint32_t configured = 0;  // gauge
    std::uint32_t running = 0;     // gauge
    LagCounts lag_counts{};        // by kLagBounds
    friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};

struct Ask {
    std::vector<CheckId> ids;
    friend bool operator==(const Ask&, const Ask&) = default;
};
using FromWorker = std::variant<Changes, Statuses, Heartbeat, Ask>;

struct Rules;
using Protocol = WorkerProtocol<ToWorker, FromWorker, Rules>;

// True if every text and list is short enough for a message. The encoders require this.
[[nodiscard]] bool is_encodable(const CheckSpec& spec);

// Encodes a spec without its initial weight and advice, and without the texts of its files. The bytes are the same in
// every process.
[[nodiscard]] Datagram encode_spec(const CheckSpec& spec);

}  // namespace lvs::checkers::wire

extern template struct lvs::WorkerProtocol<lvs::checkers::wire::ToWorker, lvs::checkers::wire::FromWorker,
                                           lvs::checkers::wire::Rules>;
