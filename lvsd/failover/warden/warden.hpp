// SPDX-License-Identifier: GPL-2.0-or-later
//
// The warden: a small process that outlives lvsd, and removes the virtual addresses and announced routes if lvsd does
// not come back within the lease. It is the program lvsd, started with the hidden option --warden.
//
//   lvsd                                    warden
//   runs, and renews the lease              waits
//   hangs for the lease                     removes the routes; lvsd adds them again when it goes on
//   dismiss(): a planned stop               is killed
//   crashes, or detach()                 runs the virtual routers for the lease (handoff.hpp), removes everything
//                                           that it guards, and ends
//     and another lvsd starts meanwhile     ends without touching anything
//
// A running lvsd listens on an abstract socket that is named after its WardenConfig. Such names belong to the network
// namespace. The warden trusts only a listener of its own user. A successor with another routing table has another
// name, so the routes in the old table are removed when it takes over.
//
// io/process.cpp is the process. lvsd's end is lvsd/failover/warden/io/warden_client.hpp.
#pragma once

#include <algorithm>
#include <optional>

#include "lvsd/config/model/grants.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::warden {

struct WardenConfig {  // the settings of a warden
    Duration lease{};
    std::uint32_t table = 0;  // the routing table of announced addresses; 0: none
    friend bool operator==(const WardenConfig&, const WardenConfig&) = default;
};

// Returns the warden's settings. Absent: no warden runs, because the configuration has no virtual routers, table for
// announced routes, services in lvsd-proxy, checks or host names.
[[nodiscard]] std::optional<WardenConfig> warden_config_of(const model::Config& config);

// Returns the time after which a silent lvsd may count as hanging: 5 s with a routing table, otherwise one hour. The
// warden then only withdraws routes.
[[nodiscard]] Duration longest_silence(const WardenConfig& config);

// The warden waits this long for a new lvsd that has taken the handoff, even beyond the lease.
inline constexpr Duration kPreparation = std::chrono::seconds(30);

// The time in which the warden runs the virtual routers. It begins when lvsd has ended. Pure.
class Lease {
public:
    // With `proxy_lease`, nobody serves the services with routes meanwhile, so another director should take over then.
    Lease(Time now, Duration lease, std::optional<Duration> proxy_lease);

    // Notes that a new lvsd has taken the handoff. end() is then at least kPreparation from `now`.
    void on_successor(Time now) { successor_ = now + kPreparation; }

    // Notes that the new lvsd has gone before it took over. The original end counts again.
    void on_successor_lost() { successor_.reset(); }

    // Makes a pending lowering of the priorities due at once. Does nothing without `proxy_lease`.
    void on_start_failed(Time now);

    // Ends the lease at once, because the new lvsd takes over or stops. end() is then Time{}.
    void release();

    // Returns true once, when `proxy_lease` has passed or a start has failed: the routers must lower their priorities.
    // It is false while there is a successor, which runs its own proxy.
    [[nodiscard]] bool take_lowering(Time now);

    [[nodiscard]] bool has_lowered() const { return has_lowered_; }
    [[nodiscard]] bool has_successor() const { return successor_.has_value(); }
    [[nodiscard]] bool is_released() const { return end_ == Time{}; }

    // Returns when the routers stop: at the end of the lease, or of a successor's kPreparation if that is later.
    [[nodiscard]] Time end() const { return std::max(end_, successor_.value_or(end_)); }

private:
    Time end_;
    std::optional<Time> lowering_, successor_;
    bool has_lowered_ = false;
};

// A starting lvsd renews the grants of the routers that the warden still runs. Their text has at most this size.
inline constexpr std::size_t kMaxGrantsText = 64 * (model::kMaxGrants + 1);

// Returns a line for each grant, with its address and its end in nanoseconds of the monotonic clock. Returns "off" if
// `grants` is absent: the routers need none any more.
[[nodiscard]] std::string print_grants(const std::optional<model::Grants>& grants);

// Reads the text of print_grants(). Returns nothing only for "off". It never fails: it skips a bad address and stops at
// a bad time, so these grant nothing.
[[nodiscard]] std::optional<model::Grants> parse_grants(std::string_view text);

// Messages of one byte: a sign of life, and the warden's reply if it has withdrawn the routes meanwhile.
inline constexpr std::uint8_t kAlive = 'a', kLapsed = 'l';

}  // namespace lvs::warden
