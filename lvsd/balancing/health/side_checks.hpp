// SPDX-License-Identifier: GPL-2.0-or-later
//
// Checks that change no health, and only raise alerts. Pure. Owner: HealthMonitor.
//
// With full NAT, all clients come from a few source addresses. MariaDB and MySQL block an address after too many broken
// logins, and the server's own check would not notice, because it comes from another one. So lvsd also logs in from
// each source address. That sets the server's count back, and finds a block. On a director that does not have the
// address, these checks are skipped.
//
// A redis check ends as soon as most Sentinels agree, so it misses a silent one.
// So lvsd repeats it with each Sentinel alone.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ipvs/source_nat.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/director/part.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class SideChecks {
public:
    // Returns whether a server of this service has a check of a kind that can have side checks.
    [[nodiscard]] static bool apply_to(const engine::Engine& engine, const engine::ServiceStatus& service);

    // Returns the side checks for the checks of the engine. `stock` has the source addresses of full NAT with the
    // kernel's module.
    [[nodiscard]] std::vector<engine::CheckWanted> configure(const engine::Engine& engine,
                                                             const ipvs::SourceNat& stock);

    // Records the finding of a run. Returns false if the check is no side check.
    bool on_run(model::CheckId id, model::ServerCondition found);

    // Appends a problem for each blocked source address and each Sentinel that names no primary, by the last runs.
    void add_problems(status::Problems& out) const;

    // Rises when a side check comes, goes or has another finding.
    [[nodiscard]] std::uint64_t generation() const { return found_.generation; }

private:
    struct Purpose {
        Endpoint server;
        model::ServerCondition fault{};  // a run that finds it raises the problem
        status::Cause cause{};
        std::string detail;
        friend auto operator<=>(const Purpose&, const Purpose&) = default;
    };
    using Wanted = std::map<Purpose, engine::CheckWanted>;
    static void add_logins(const engine::Engine& engine, const engine::ServiceStatus& service,
                           const ipvs::SourceNat& stock, Wanted& out);
    static void add_sentinels(const engine::CheckWanted& of_server, Wanted& out);

    std::map<Purpose, model::CheckId> ids_;
    std::uint32_t next_id_ = UINT32_MAX;                                 // falls, while the ids of the engine rise
    Versioned<std::map<model::CheckId, model::ServerCondition>> found_;  // by the last run
};

}  // namespace lvs::director
