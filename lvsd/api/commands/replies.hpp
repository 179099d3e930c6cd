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

[[nodiscard]] dbus::Answer refuse(ErrorName error, std::string text);
[[nodiscard]] inline dbus::Answer refuse_for_stop() {
    return refuse(ErrorName::not_ready, "lvsd is stopping");
}

// Returns the error InvalidConfig, with the first 50 diagnostics as `reader` may see them.
[[nodiscard]] dbus::Answer refuse(const std::vector<config::Diagnostic>& diagnostics, Audience reader);

// Returns the plan as JSON, with the first 50 warnings as `reader` may see them.
[[nodiscard]] dbus::Answer plan_answer(const engine::Plan& plan, const std::vector<config::Diagnostic>& warnings,
                                       Audience reader);

// Adds the result of each director and the revision to `plan`, which is the answer of this director alone.
[[nodiscard]] dbus::Answer rollout_answer(const dbus::Answer& plan, const cluster::Rollout& rollout);

struct Refusal {
    std::string director, text;
};

// Marks `plan` as a dry run, and adds the refusals. `plan` is from plan_answer() or lines_answer().
[[nodiscard]] dbus::Answer dry_run_answer(const dbus::Answer& plan, const std::vector<Refusal>& refusals);

// Returns the plan of a command that changes no file. Without a line it says that nothing would change.
[[nodiscard]] dbus::Answer lines_answer(const std::vector<std::string>& lines,
                                        const std::vector<engine::ServerId>& servers = {});

[[nodiscard]] dbus::Answer override_answer(const std::vector<engine::ServerId>& servers, bool is_stored);
[[nodiscard]] dbus::Answer router_answer(const std::string& router, const std::string& action, bool is_stored);
[[nodiscard]] dbus::Answer renewal_answer(const std::vector<std::string>& hosts);
[[nodiscard]] dbus::Answer member_answer(const std::string& action, bool is_stored);

// Returns the servers that `target` names. It is "SERVICE/SERVER", or "SERVER" for that server in every service.
// SERVER is an address or a host name. Without a port, every port matches. A removed server that still has an override
// is found too, so that the override can be dropped.
[[nodiscard]] std::vector<engine::ServerId> servers_named(const engine::Engine& engine, const std::string& target);

// Returns the servers with an override that are gone, and that the host name in `target` may have had.
[[nodiscard]] std::vector<engine::ServerId> former_addresses(const engine::Engine& engine, const std::string& target);

// These return the error for an unknown name, with the nearest name in `config` if one is near.
[[nodiscard]] std::string no_such_service_text(const model::Config& config, const std::string& name);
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
