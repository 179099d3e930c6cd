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
// Absent: there is nothing to guard, and no warden runs.
[[nodiscard]] std::optional<WardenConfig> warden_config_of(const model::Config& config);

// The warden takes lvsd for hanging after this time. It then only withdraws routes, so without a table the time is
// long.
[[nodiscard]] Duration longest_silence(const WardenConfig& config);

// The warden waits this long for a new lvsd that has taken the handoff, even beyond the lease.
inline constexpr Duration kPreparation = std::chrono::seconds(30);

// The time in which the warden runs the virtual routers. It begins when lvsd has ended. Pure.
class Lease {
public:
    // With `proxy_lease`, nobody serves the services with routes meanwhile, so another director should take over then.
    Lease(Time now, Duration lease, std::optional<Duration> proxy_lease);

    void on_successor(Time now) { successor_ = now + kPreparation; }  // a new lvsd has taken the handoff
    void on_successor_lost() { successor_.reset(); }
    void on_start_failed(Time now);
    void release();  // the new lvsd takes over, or stops

    // Returns true once, when the routers must lower their priorities. A successor runs its own proxy.
    [[nodiscard]] bool take_lowering(Time now);
    [[nodiscard]] bool has_lowered() const { return has_lowered_; }
    [[nodiscard]] bool has_successor() const { return successor_.has_value(); }
    [[nodiscard]] bool is_released() const { return end_ == Time{}; }
    [[nodiscard]] Time end() const { return std::max(end_, successor_.value_or(end_)); }  // the routers stop then

private:
    Time end_;
    std::optional<Time> lowering_, successor_;
    bool has_lowered_ = false;
};

// A starting lvsd renews the grants of the routers that the warden still runs. Absent: they need none any more.
// The text has an address and a time in each line; a line that cannot be read grants nothing.
inline constexpr std::size_t kMaxGrantsText = 64 * (model::kMaxGrants + 1);
[[nodiscard]] std::string print_grants(const std::optional<model::Grants>& grants);
[[nodiscard]] std::optional<model::Grants> parse_grants(std::string_view text);

// Messages of one byte: a sign of life, and the warden's reply if it has withdrawn the routes meanwhile.
inline constexpr std::uint8_t kAlive = 'a', kLapsed = 'l';

}  // namespace lvs::warden
