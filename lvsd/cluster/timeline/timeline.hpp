// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_timeline: the events of all members, on the disk of each. So they can be read while their director is down.
//
//   own events ──► Timeline ◄──► Store (SQLite)        lvsctl events ──► Timeline::read()
//                     ▲
//                     └──── PeerMessage ──── replication link ──── the other members
//
// A run is one lvsd process, with a random number. It and the sequence number identify an event, so a restored disk or
// a clone confuses nobody. Each member asks each other one for the events that it lacks, whoever has made them, and
// asks again when it has stored the answer. So the events of a run arrive in order, and at most one answer is under
// way.
//
// No decision of lvsd depends on the timeline, and nothing waits for it but the end of the process, for a second.
//
// Files: timeline.cpp (the rules), io/timeline.cpp (the exchange), io/store.cpp (SQLite),
// timeline_link.cpp (its way through the director).
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "lvsd/cluster/replication/message.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::timeline {

using Record = cluster::EventRecord;

// Each has its own room. So a flapping server pushes out neither a failover nor a command, and the states through which
// drains lead their servers push out no failure of a server.
enum class Quota : std::uint8_t { operators, directors, servers, drains };
inline constexpr std::size_t kQuotaBytes = 8U << 20U;  // by bytes_of()
// In a full quota, the owner with the most bytes loses its oldest event. So a flood soon pushes out only itself. If no
// owner has more than one of this many shares, the oldest event of all goes: many quiet owners must not leave a busy
// one without room.
inline constexpr std::size_t kShares = 16;
inline constexpr std::size_t kMaxRuns = 4096;

struct Connected {};
struct Disconnected {};
struct PeerMessage {  // from or to a member
    cluster::DirectorId peer = 0;
    std::uint64_t epoch = 0;  // Replica::epoch(); a message belongs to one connection
    std::variant<Connected, Disconnected, cluster::WantEvents, cluster::Events> content{};
};

struct Clocks {
    Time monotonic{};
    status::WallTime wall{};
};

// Returns the microseconds since 1970; 0 for an earlier time.
[[nodiscard]] std::uint64_t microseconds_of(status::WallTime time);

// Returns true if the timeline stores this event: its level is `notice` or more severe.
[[nodiscard]] inline bool is_recorded(const events::Event& event) {
    return event.level <= Level::notice;
}

// Returns the event as the timeline stores it, with its JSON, its quota and its owner.
[[nodiscard]] Record record_of(const events::Event& event, std::uint64_t run, const std::string& director);

// Returns the bytes that the record takes from its quota: the sizes of its JSON, its director and its owner.
[[nodiscard]] std::size_t bytes_of(const Record& record);

// Converts the times of the sender's present run to our clock, if its clock differs by more than a second. A slow
// connection never counts as a wrong clock. `asked`: when our question has left.
void correct_times(cluster::Events& answer, Time asked, Clocks now);

}  // namespace lvs::timeline
