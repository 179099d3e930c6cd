// SPDX-License-Identifier: GPL-2.0-or-later
//
// Builds the state snapshot from the engine and the readings of the drivers.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "checkers/wire.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/balancing/table/failed_clients.hpp"
#include "lvsd/balancing/table/traffic.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "lvsd/proxy/services/proxied_services.hpp"
#include "lvsd/status/alerts.hpp"
#include "lvsd/status/status.hpp"
#include "vrrp/status.hpp"

namespace lvs::director {

class ServedServices;
class ServiceParts;

// Converts monotonic times to wall-clock times with a fixed offset.
struct Wall {
    std::int64_t offset = 0;  // nanoseconds
    status::WallTime operator()(Time time) const {
        return time == Time{} ? status::WallTime{} : status::WallTime(time.time_since_epoch() + Duration(offset));
    }
};

// The facts that only the drivers know. A part that is null or absent does not run.
struct Readings {
    HostCommands host = kWithSystemd;
    status::WallTime taken{};
    std::int64_t wall_offset_ns = 0;  // wall clock minus monotonic, see steady_offset()
    bool server_traffic = true;       // whether metrics and D-Bus objects show the traffic of each server
    status::Daemon daemon{};          // the process, the checker, IPVS, and the configuration on disk
    status::Cluster cluster{};
    status::Problems problems{};
    std::vector<status::Certificate> certificates{};
    std::string export_failure{};                 // why the routes to announce could not be written
    std::map<std::string, std::string> faults{};  // by tracker: the reason of its last result
    std::optional<vrrp::Snapshot> vrrp{};
    const std::map<std::string, std::vector<status::RankedDirector>>* rankings = nullptr;  // by router
    const ServedServices* served = nullptr;
    const ipvs::Table* table = nullptr;
    const preflight::UnassignedAddresses* unassigned_address = nullptr;
    const FastShares* fast_shares = nullptr;
    const MaglevChecksums* maglev = nullptr;
    const std::map<std::string, status::Stall>* stalls = nullptr;  // by service
    const FailedClients* failed_clients = nullptr;
    const std::map<std::string, status::FullNatStatus>* full_nat = nullptr;  // FullNat::shown
    std::function<const checkers::CheckInfo*(model::CheckId)> check_info{};
    ProxyTotals proxy_totals{};
    const Outliers* outliers = nullptr;
    std::set<Endpoint> without_listener{};        // lvsd cannot listen there
    std::set<std::string> without_certificate{};  // services
    bool is_proxy_down = false;
    bool has_former_proxy = false;
    bool lacks_ipvs = false;  // the cause of daemon.ipvs.last_error
    const LateBinding* late_binding = nullptr;
    std::map<std::string, std::string> announced{};  // by service: the state of its announcement
    std::uint64_t resolutions = 0;                   // rises whenever the engine gets a configuration
    std::optional<status::Selection> wanted{};       // a reader waits for the counters of these services
};

// Returns `before_ns`, or `measured_ns` if they differ by 100 ms or more, because then the wall clock was set. A newly
// measured offset differs slightly each time, and would change every timestamp in every snapshot.
[[nodiscard]] std::int64_t steady_offset(std::int64_t before_ns, std::int64_t measured_ns);

// Returns the status of each configured router, with monotonic times and without the reasons of its trackers. A router
// that `vrrp` does not know has no instances.
[[nodiscard]] std::vector<status::Router> router_states(const model::Config& config, const vrrp::Snapshot& vrrp);

// Returns a sentence about the first router that cannot add a virtual address, or whose address or route needs an
// interface that is missing or down. Absent: no router has such a fault.
[[nodiscard]] std::optional<std::string> interface_fault(const vrrp::Snapshot& vrrp);

// Returns the state with its alerts and totals. It shares the unchanged services with the last one that `parts` has served.
[[nodiscard]] status::Snapshot build_snapshot(const Readings& readings, const engine::Engine& engine,
                                              ServiceParts& parts);

}  // namespace lvs::director
