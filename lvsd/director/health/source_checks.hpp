// SPDX-License-Identifier: GPL-2.0-or-later
//
// With full NAT, all clients come from a few source addresses. MariaDB and MySQL block an address after too many broken
// logins, and the server's own check would not notice, because it comes from another one. So lvsd also logs in from
// each source address. That sets the server's count back, and finds a block. These checks change no health. On a
// director that does not have the address, they are skipped. Pure. Owner: HealthMonitor.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "ipvs/source_nat.hpp"
#include "lvsd/director/part.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/state/problems.hpp"

namespace lvs::director {

class SourceChecks {
public:
    // Appends its checks to those of the engine. `stock`: the source addresses with the kernel's module.
    [[nodiscard]] std::vector<engine::CheckWanted> configure(const engine::Engine& engine,
                                                             const ipvs::SourceNat& stock);
    // False if the check is not one of these.
    bool on_run(model::CheckId id, bool is_blocked);
    void add_problems(state::Problems& out) const;
    [[nodiscard]] std::uint64_t generation() const { return blocked_.generation; }

private:
    using Path = std::pair<IpAddress, Endpoint>;  // source, server

    std::map<Path, model::CheckId> ids_;
    std::uint32_t next_id_ = UINT32_MAX;  // falls, while the ids of the engine rise
    Versioned<std::set<model::CheckId>> blocked_;
};

}  // namespace lvs::director
