// SPDX-License-Identifier: GPL-2.0-or-later
//
// Builds the answers to D-Bus callers (lvsd/api/dbus/api.md), and parses the servers and overrides in their commands.
// Pure.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/cluster/replication/rollout.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::director {

using dbus::ErrorName;

// Returns an answer that is the D-Bus error `error`, with `text` as its message.
[[nodiscard]] dbus::Answer refuse(ErrorName error, std::string text);

// Returns the error NotReady, with the message that lvsd is stopping.
[[nodiscard]] inline dbus::Answer refuse_for_stop() {
    return refuse(ErrorName::not_ready, "lvsd is stopping");
}

// Returns the error InvalidConfig, with the first 50 diagnostics as `reader` may see them.
[[nodiscard]] dbus::Answer refuse(const std::vector<config::Diagnostic>& diagnostics, Audience reader);

// Returns the plan as JSON, with the first 50 warnings as `reader` may see them.
[[nodiscard]] dbus::Answer plan_answer(const engine::Plan& plan, const std::vector<config::Diagnostic>& warnings,
                                       Audience reader);

// Adds the result of each director and the revision to `plan`, which is this director's plan_answer(). The revision is
// 0 unless the rollout is committed. It throws if `plan` is an error, and so has no JSON.
[[nodiscard]] dbus::Answer rollout_answer(const dbus::Answer& plan, const cluster::Rollout& rollout);

struct Refusal {
    std::string director, text;
};

// Marks `plan` as a dry run, and adds the refusals. `plan` is from plan_answer() or lines_answer().
// It throws if `plan` is an error, and so has no JSON.
[[nodiscard]] dbus::Answer dry_run_answer(const dbus::Answer& plan, const std::vector<Refusal>& refusals);

// Returns the plan of a command that changes no file. Without a line it says that nothing would change.
[[nodiscard]] dbus::Answer lines_answer(const std::vector<std::string>& lines,
                                        const std::vector<engine::ServerId>& servers = {});

// Returns the JSON {"servers", "services_without_servers", "stored"} for a command that has changed these servers. The
// second member names those of their services in which no server is up.
[[nodiscard]] dbus::Answer override_answer(const engine::Engine& engine, const std::vector<engine::ServerId>& servers,
                                           bool is_stored);

// Returns the JSON {"router", "action", "stored"} for a command to a virtual router.
[[nodiscard]] dbus::Answer router_answer(const std::string& router, const std::string& action, bool is_stored);

// Returns the JSON {"action": "renew", "hosts"} for RenewCertificates.
[[nodiscard]] dbus::Answer renewal_answer(const std::vector<std::string>& hosts);

// Returns the JSON {"action", "stored"} for Leave and Join.
[[nodiscard]] dbus::Answer member_answer(const std::string& action, bool is_stored);

// Returns the servers that `target` names, including sorry servers. The list is empty if it names none. `target` is
// "SERVICE/SERVER", or "SERVER" for that server in every service. SERVER is an address, a host name or a server's
// `name`. Without a port, every port matches. With the service and the port, a removed server that still has an
// override is found too, so that the override can be dropped.
[[nodiscard]] std::vector<engine::ServerId> servers_named(const engine::Engine& engine, const std::string& target);

// Returns the servers with an override that are gone, and that the host name in `target` may have had.
[[nodiscard]] std::vector<engine::ServerId> former_addresses(const engine::Engine& engine, const std::string& target);

// Returns "there is no service NAME", and suggests a service of `config` if one has a similar name.
[[nodiscard]] std::string no_such_service_text(const model::Config& config, const std::string& name);

// Returns "there is no server TARGET", and suggests a server of `config` if one has a similar name or address.
[[nodiscard]] std::string no_such_server_text(const model::Config& config, const std::string& target);

// The change that an action on a server asks for.
struct OverrideRequest {
    bool is_weight = false;  // selects `weight` or `admin`; if that one is empty, the override is dropped
    std::optional<engine::AdminOverride> admin;
    std::optional<engine::WeightOverride> weight;
};

// Returns the change that `command` asks for, with times that count from `now`. A weight out of range is an error.
[[nodiscard]] std::expected<OverrideRequest, dbus::Answer> override_request(Time now,
                                                                            const dbus::OverrideServer& command);

}  // namespace lvs::director
