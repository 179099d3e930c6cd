// SPDX-License-Identifier: GPL-2.0-or-later
//
// Whether this director can balance traffic. While it cannot, its virtual routers have a priority so low that any
// director that can takes over. If none can, the priorities keep their order and one director holds the addresses.
// Pure.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// The tracker that lvsd adds to every virtual router. No tracker of the configuration can have a "/" in its name.
inline constexpr const char* kBalancing = "lvsd/balancing";

// Returns a configuration with only the routers, groups and trackers of `config`. With `tracks_self_check`, it adds the
// tracker kBalancing, and every router but an address owner depends on it.
[[nodiscard]] model::Config with_balancing(const model::Config& config, bool tracks_self_check);

class SelfCheck {
public:
    // The current reports of the parts.
    struct Inputs {
        std::string ipvs_error;  // empty: the kernel has the table
        bool checks_run = true;
        bool forwards4 = true, forwards6 = true;
        std::string proxy_error{};  // empty: lvsd-proxy can serve all services with routes
    };

    // Records which features this configuration needs. A configuration without services needs none.
    // `is_stock`: the kernel's own IPVS module is loaded, which needs forwarding for full NAT, too.
    void configure(const model::Config& config, bool is_stock = false);

    // Returns whether the self-check demands IP forwarding in this family, because a server uses NAT. Always false
    // without `track_self_check`, and if there is neither a virtual router nor a table for announced routes.
    [[nodiscard]] bool needs_forwarding(Family family) const {
        return family == Family::ipv4 ? needs_forwarding4_ : needs_forwarding6_;
    }

    // Returns true if the director became able or unable. The first call decides at once. Later a fault counts only
    // after 3 to 10 s, because the kernel may refuse a single command and the checker may be restarting. A fault of the
    // proxy counts at once.
    [[nodiscard]] bool update(Time now, const Inputs& inputs);

    // Returns the kind of the first fault in why(), or `none`.
    [[nodiscard]] status::SelfCheckFault fault() const { return fault_; }

    // Returns the faults that counted at the last update(), joined by "; ". Empty: the director can balance traffic.
    [[nodiscard]] const std::string& why() const { return why_; }

private:
    static constexpr std::size_t kFaults = 5;

    bool has_services_ = false;  // and another director could serve them
    bool needs_ipvs_ = false, needs_checks_ = false, needs_forwarding4_ = false, needs_forwarding6_ = false;
    bool has_updated_ = false;
    std::array<std::optional<Time>, kFaults> since_;
    status::SelfCheckFault fault_ = status::SelfCheckFault::none;
    std::string why_;
};

// The checks that this machine cannot run, for example because their program is missing. Their servers keep the last
// health, or get no clients if they have none yet. A check counts from its second skipped run in a row.
class SkippedChecks {
public:
    // Records a skipped run. Ignores a check that the engine does not know, and a file check that has a verdict.
    void on_skipped(const engine::Engine& engine, model::CheckId id, const std::string& reason);

    // Records that the check has run, so it no longer counts as skipped.
    void on_run(model::CheckId id);

    // Forgets the checks that the engine no longer has.
    void forget_removed(const engine::Engine& engine);

    // Describes the first check that counts: "script check of 10.0.0.11:80: ...; and 2 more". Empty: there is none.
    [[nodiscard]] std::string failure() const;

    [[nodiscard]] std::uint64_t generation() const { return lasting_.generation; }
    // True if a service has no server for its clients, and one of its servers waits for such a check.
    [[nodiscard]] bool leave_service_unserved(const engine::Engine& engine) const;

private:
    std::set<model::CheckId> once_;
    Versioned<std::map<model::CheckId, std::string>> lasting_;
};

}  // namespace lvs::director
