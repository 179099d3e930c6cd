// SPDX-License-Identifier: GPL-2.0-or-later
//
// A part of the director, and the types that the parts share. A part owns its state, its deadline and its share of the
// status. It gets the parts that it needs in its constructor, and never calls the director.
//
// No part asks for a step or for a new status. The director derives both from deadline() and generation(). A part that
// depends on another one compares generations (versioned.hpp), so a step without changes costs little.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <optional>

#include "lvsd/director/desired.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

using Effects = std::vector<Effect>;

using Deadline = std::optional<Time>;  // absent or Time::max(): never
inline constexpr Time kAtOnce{};

// Returns the earliest of the deadlines; absent if each is absent or Time::max().
[[nodiscard]] inline Deadline earliest(std::initializer_list<Deadline> deadlines) {
    auto due = Time::max();
    for (const auto& each : deadlines)
        due = std::min(due, each.value_or(due));
    return due == Time::max() ? std::nullopt : Deadline(due);
}

// Returns `deadline` only if it is after `last_step`. It is for a deadline that stays set although a step has seen it.
[[nodiscard]] inline Deadline if_after(Time last_step, Deadline deadline) {
    return deadline > last_step ? deadline : std::nullopt;
}

// Returns true if the deadline is `now` or earlier. An absent one never comes.
[[nodiscard]] inline bool has_come(Deadline deadline, Time now) {
    return deadline && *deadline <= now;
}

class Part {
public:
    Part() = default;
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    virtual ~Part() = default;

    virtual void on_phase(Time, Phase) {}  // the director has entered it

    // Returns when the part needs the next step; absent: never. It counts only while Desired::is_running().
    [[nodiscard]] virtual Deadline deadline() const { return std::nullopt; }

    // Returns a second such time, which also counts while lvsd starts or stops.
    [[nodiscard]] virtual Deadline deadline_in_any_phase() const { return std::nullopt; }

    virtual void describe(Readings&) const {}  // adds its share of the status
    // The sum of the generations of the values that describe() shows. A change that has an event need not count.
    [[nodiscard]] virtual std::uint64_t generation() const { return 0; }
};

struct Call {  // the circumstances of a command
    RequestId id;
    const Observed& observed;
    const cluster::InterfaceAddresses& addresses;  // this machine's; only for dbus::ClusterInit
    const dbus::Caller& caller;
};

inline constexpr Duration kStoreTimeout = std::chrono::seconds(3);  // then lvsd goes on without the state directory
inline constexpr Duration kStoreRetry = std::chrono::seconds(2);    // after a failed write

struct Start {
    std::string config_path;
    ConfigLoaded config;  // it has a configuration
    Recovered former{};
    bool has_warden = false;        // the former lvsd's warden waits for this one
    bool resumes = false;           // and it has roles to resume
    std::vector<RoleRead> roles{};  // the masters among them
    cluster::DirectorId id = 1;
    std::string name{};      // unless the configuration has one
    std::string seed{};      // 32 random bytes
    std::string tls_seed{};  // 32 others, which Tls takes away
    cluster::Store store{};
    bool is_store_spare = false;  // the state directory has refused it, so a reboot would lose it
    std::string store_damage{};   // why `store` is incomplete; empty: it is whole
    std::uint64_t machine = 0;    // a hash of the machine's identifiers
    cluster::InterfaceAddresses addresses{};
};

}  // namespace lvs::director
