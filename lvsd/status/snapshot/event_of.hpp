// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes events (lvsd/status/events.hpp) from the reports of the other parts. MainLoop::emit() adds the time to every
// event. Pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "ipvs/event.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/config/model/tracker_result.hpp"
#include "lvsd/status/events.hpp"
#include "vrrp/event.hpp"

namespace lvs::director {

[[nodiscard]] events::Event event_of(const engine::ServerChanged& change);
[[nodiscard]] events::Event event_of(const engine::ServiceChanged& change);
[[nodiscard]] events::Event event_of(const engine::QuorumChanged& change);
[[nodiscard]] events::Event event_of(const engine::PanicChanged& change);
[[nodiscard]] events::Event event_of(const engine::OverrideEnded& change);

// Returns the override event "keep": an override has followed its server to a new address or a renamed service.
[[nodiscard]] events::Event event_of(const engine::OverrideMoved& change);

// Reports that connections to a server have failed, and that lvsd checks it now. It is no change of state.
[[nodiscard]] events::Event event_of(const engine::ServerFailed& change);

// Returns the event for a change of a server's override. `action` names the change: "enable", "add", "depose".
[[nodiscard]] events::Event override_event(const engine::ServerId& which, const std::string& action,
                                           const std::string& reason);

// Returns the event for a report of VRRP. `router` is the configuration of its router, or null if that is not known.
[[nodiscard]] events::Event event_of(const vrrp::Event& event, const model::VirtualRouter* router = nullptr);

// Reports that lvsd-proxy resets its remaining connections to an address that moves to another director.
[[nodiscard]] events::Event reset_event(const std::string& router, const IpAddress& address, std::size_t connections);

// Reports the same for those connections of the TCP proxy that are not young. `connections` counts the young ones, too.
[[nodiscard]] events::Event sessions_reset_event(const std::string& router, const IpAddress& address,
                                                 std::size_t connections);

// Reports an operator's command for a router, such as "hold".
[[nodiscard]] events::Event router_command_event(const std::string& router, const std::string& action);

// Reports that the host with this MAC address also has a virtual address.
[[nodiscard]] events::Event conflict_event(const std::string& router, const std::string& interface,
                                           const IpAddress& address, const vrrp::Mac& mac);

// Reports that the other host no longer has the virtual address.
[[nodiscard]] events::Event conflict_end_event(const std::string& router, const IpAddress& address);

// Reports that lvsd has written the IPVS table, with the number of commands and their time.
[[nodiscard]] events::Event event_of(const ipvs::Applied& applied);

// Names the server whose checks use an IPVS entry, as Engine::via() does. Null: the entry is an ordinary service.
using ViaLabel = std::function<const std::string*(const ipvs::ServiceKey&)>;

// Returns one event for each of the first 20 repaired entries, and one more if there are further ones.
[[nodiscard]] std::vector<events::Event> events_of(const ipvs::Drifted& drifted, const ViaLabel& via_of = {});

// Reports that the kernel's IPVS table matches the configuration again.
[[nodiscard]] events::Event event_of(const ipvs::Recovered& recovered);

// Returns one event for each of the first 20 adopted services, and one more if there are further ones.
[[nodiscard]] std::vector<events::Event> events_of(const ipvs::Adopted& taken);

// Reports that lvsd has set a sysctl of IPVS. The event is a warning if that has failed.
[[nodiscard]] events::Event event_of(const ipvs::SysctlChange& kept);

// Returns a warning about a protocol helper of IPVS, such as that for FTP. `failure` is its whole message.
[[nodiscard]] events::Event helper_event(const std::string& failure);

// Reports that lvsd cannot write a table of nftables. With an empty `error` it reports that the table is right again;
// `is_repair` then says that another program had changed it.
[[nodiscard]] events::Event nft_table_event(std::string_view name, const std::string& error, bool is_repair);

// Returns a warning that connection synchronisation fails, or with an empty `failure` a notice that it works again.
[[nodiscard]] events::Event sync_event(const std::string& failure);

// Returns a warning that IPVS has refused `count` new connections for lack of room or memory.
[[nodiscard]] events::Event refused_connections(std::uint64_t count, const ipvs::Limits& limits);

// The first event is about the table as a whole. Then there is one for each refused command.
[[nodiscard]] std::vector<events::Event> events_of(const ipvs::Failed& failed);

// Returns why the table could not be written: the error of the whole exchange, else that of the first refused command,
// else a general sentence.
[[nodiscard]] std::string describe(const ipvs::Failed& failed);

// Returns a warning that the stock IPVS module does not support `passive_check`. `services` is the number of services
// that have it.
[[nodiscard]] events::Event passive_event(std::size_t services);

// Reports that a process of lvsd-checker runs (`up`), or has ended for `reason`.
[[nodiscard]] events::Event worker_event(bool up, const std::string& reason);

// Reports that lvsd-runner runs (`up`), or has ended for `reason`.
[[nodiscard]] events::Event runner_event(bool up, const std::string& reason);

// Reports that a process of lvsd-proxy runs (`up`), or has ended for `reason`.
[[nodiscard]] events::Event proxy_event(bool up, const std::string& reason);

// Reports the new state of a check. `from` is empty for the first verdict.
[[nodiscard]] events::Event check_event(const std::string& kind, const std::string& target, std::string_view from,
                                        std::string_view to, const std::string& reason);

// Reports that the tracker is up or down by this result, after `invert` is applied.
[[nodiscard]] events::Event event_of(const model::Tracker& tracker, const model::TrackerResult& result);

// Reports why this director cannot balance traffic. An empty `why` means that it can again.
[[nodiscard]] events::Event self_check_event(const std::string& why);

// Returns an error event about VRRP as a whole, which names no router.
[[nodiscard]] events::Event router_problem(const Error& error);

}  // namespace lvs::director
