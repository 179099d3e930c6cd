// SPDX-License-Identifier: GPL-2.0-or-later
//
// The order of things when a server with TCP sessions leaves the IPVS table. The kernel forgets its connections at
// once, and tells nobody. So lvsd must list them first, and can reset them afterwards (ipvs/resets.hpp). Pure.
//
//   the server gets weight 0 ─► ListSessions ─► the server leaves the table ─► ResetSessions
//
// With `select = "one"`, the next server enters the table only when the former one leaves. New connections are refused
// meanwhile: for some milliseconds, or up to half a second with millions of connections.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "ipvs/resets.hpp"
#include "lvsd/balancing/engine/engine.hpp"

namespace lvs::director {

class Closing {
public:
    // Changes `patch` so that it removes no server whose sessions are not listed. `sent` is the table of the patches so
    // far, `exclusive` has the services with `select = "one"`, and `check_mark` is that key of [global].
    void hold_back(Time now, engine::Patch& patch, const ipvs::Table& sent, const std::set<ipvs::ServiceKey>& exclusive,
                   std::uint32_t check_mark);

    // Records that the listing of take_listing() has ended. The next hold_back() lets those servers go.
    void on_listed() { listed_ = std::exchange(listing_, {}); }

    // Returns the services whose sessions are listed now. The next patch must have them.
    [[nodiscard]] std::set<ipvs::ServiceKey> released() const;

    // Returns the servers whose sessions to list now, each of them once. `is_settled`: the kernel has all patches.
    // Returns nothing if no server waits, or an earlier listing is under way. It waits at most 200 ms for `is_settled`.
    [[nodiscard]] std::optional<ipvs::Departures> take_listing(Time now, bool is_settled);

    // Returns true once when the listed sessions are to be reset. `is_settled`: the kernel has all patches.
    // It waits at most 200 ms for that.
    [[nodiscard]] bool take_reset(Time now, bool is_settled);

    // Returns when take_listing() or take_reset() stops waiting for the kernel, or nothing if neither waits.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns whether a server is still held back in the table. A reset that is still due does not count.
    [[nodiscard]] bool is_busy() const { return !waiting_.empty() || !listing_.empty() || !listed_.empty(); }

private:
    [[nodiscard]] bool can_list() const { return !waiting_.empty() && listing_.empty() && listed_.empty(); }
    // True: the server must stay for now.
    bool stays(Time now, const ipvs::ServiceKey& key, const ipvs::DestKey& server, ipvs::Departure how);

    ipvs::Departures waiting_, listing_, listed_;
    Time list_by_{};  // the next step comes by then, even if the kernel is not settled
    std::optional<Time> reset_by_;
};

}  // namespace lvs::director
