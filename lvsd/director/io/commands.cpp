// SPDX-License-Identifier: GPL-2.0-or-later
//
// Commands of callers: plan, apply, overrides, orders to virtual routers (lvsd/dbus/api.md).
#include <fmt/format.h>

#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/io/director.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/preflight/io/host_facts.hpp"
#include "lvsd/preflight/preflight.hpp"

namespace lvs::director {
namespace {

bool is_master_of(const engine::Engine& engine, const std::string& router) {
    return engine.is_master(router, Family::ipv4) || engine.is_master(router, Family::ipv6);
}

}  // namespace

void Daemon::on_command(const dbus::Command& command, dbus::Reply reply) {
    using enum dbus::Command::Verb;
    if (!life_.is_running()) return reply(refuse("NotReady", "lvsd is starting or stopping"));
    if (command.verb != plan) display_.expire();  // the next caller gets a new snapshot
    if (command.verb == server) return override_servers(command, reply);
    if (command.verb == router && command.action == "failover" && is_master_of(engine_, command.target))
        return sharing_->send_all([this, command, reply] { command_router(command, reply); });
    if (command.verb == router && command.action == "hand-over") {
        auto failover = command;
        failover.action = "failover";
        return sharing_->send_and_verify([this, failover, reply](const std::string& obstacle) {
            if (obstacle.empty()) return command_router(failover, reply);
            reply(refuse("Guarded", "this director stays master: " + obstacle));
        });
    }
    if (command.verb == router) return command_router(command, reply);
    if (command.verb == member) return command_member(command, reply);
    // Every user may ask for a plan, so plans have a lower limit and cannot crowd out reloads.
    if (reader_.waiting() >= (command.verb == plan ? 8U : 64U))
        return reply(refuse("NotReady", "too many plans and reloads wait for their files; try again"));
    const auto path = command.target.empty() ? options_.config_path : command.target;
    reader_.read(path, [this, command, path, reply](Reading reading) {
        reply(plan_or_apply(command, path, std::move(reading)));
    });
}

// ---- plan and apply ---------------------------------------------------------------------------------------

dbus::Answer Daemon::plan_or_apply(const dbus::Command& command, const std::string& path, Reading reading) {
    if (!life_.is_running()) return refuse("NotReady", "lvsd is stopping");
    const bool applies = command.verb == dbus::Command::Verb::apply;
    if (applies) display_.expire();
    auto& loaded = reading.loaded;
    if (reading.is_same || loaded.config)
        loaded.diagnostics =
            lost_certificates(engine_.config(), files_.certificates,
                              reading.is_same ? engine_.config() : *loaded.config, reading.files.certificates, path);
    if (!loaded.diagnostics.empty()) {
        if (applies) note_refusal(loaded.diagnostics);
        return refuse(loaded.diagnostics);
    }
    const auto plan_for = [this](const model::Config& next) {
        return engine::make_plan(monotonic_now(), engine_, next, reconciler_->table(), reconciler_->owned(),
                                 preflight::interface_names());
    };
    auto plan =
        reading.is_same ? plan_for(engine_.config()) : plan_for(with_addresses(*loaded.config, host_names_.known()));
    if (!applies) return plan_answer(plan);
    if (plan.is_guarded && !command.force) {
        const auto why = engine::reason_to_guard(engine_.config().global.max_removed_percent, plan) +
                         "; `max_removed_percent` forbids this; to do it: lvsctl apply --force";
        note_refusal({{path, 0, 0, why}});
        return refuse("Guarded", why);
    }
    for (const auto& warning : loaded.warnings)
        log(Level::warning, ev::reload, config::to_string(warning));
    take_over(std::move(reading));
    plan.is_guarded = false;  // the guard did not apply, or was overridden
    return plan_answer(plan);
}

void Daemon::note_refusal(const std::vector<config::Diagnostic>& why) {
    facts_.config.last_attempt = state::WallTime(Duration(wall_clock_ns()));
    facts_.config.last_ok = false;
    facts_.config.last_error = why.empty() ? "" : config::to_string(why.front());
    for (const auto& diagnostic : why)
        tell(events::daemon_event(ev::reload_refused, Level::error, config::to_string(diagnostic)));
    tell(events::daemon_event(ev::reload_refused, Level::error, "the configuration was refused, nothing was changed",
                              {{"errors", fmt::format("{}", why.size())}}));
    last_status_.clear();
    touch();
}

void Daemon::take_over(Reading reading) {
    const auto changes =
        config::to_string(reading.is_same ? config::Changes{} : config::diff(written(), *reading.loaded.config));
    put_in_force(std::move(reading));
    tell(events::daemon_event(ev::reload, Level::notice, "configuration reloaded",
                              {{"generation", fmt::format("{}", facts_.config.generation)},
                               {"changes", changes},
                               {"routers", fmt::format("{}", engine_.config().routers.size())},
                               {"services", fmt::format("{}", engine_.config().services.size())}}));
    last_status_.clear();
    touch();
}

// ---- overrides --------------------------------------------------------------------------------------------

void Daemon::override_servers(const dbus::Command& command, const dbus::Reply& reply) {
    const auto servers = servers_named(engine_, command.target);
    if (servers.empty()) return reply(refuse("NoSuchServer", fmt::format("there is no server {}", command.target)));
    const auto now = monotonic_now();
    const auto order = override_order(now, command);
    if (!order) return reply(order.error());
    engine::Changes changes;
    for (const auto& server : servers) {
        if (order->is_weight)
            engine_.set_weight(now, server, order->weight, changes);
        else
            engine_.set_admin(now, server, order->admin, changes);
        tell(override_event(server, command.action, command.reason));
    }
    after_engine(changes);
    touch();
    store_orders([servers, reply](bool is_stored) { reply(override_answer(servers, is_stored)); });
}

void Daemon::store_orders(std::function<void(bool is_stored)> done) {
    orders_.store(engine_, [this, done = std::move(done)](const Result<void>& stored) {
        if (!stored)
            tell(events::daemon_event(ev::override_lost, Level::error,
                                      to_string(stored.error()) + ", ignoring: the override holds until lvsd stops"));
        if (done) done(stored.has_value());
    });
}

// ---- virtual routers --------------------------------------------------------------------------------------

void Daemon::command_router(const dbus::Command& command, const dbus::Reply& reply) {
    const auto& [router, action] = std::tie(command.target, command.action);
    const auto& config = engine_.config();
    const bool is_known =
        std::ranges::find(config.routers, router, &model::VirtualRouter::name) != config.routers.end();
    if (!is_known && !(action == "release" && orders_.held().contains(router)))
        return reply(refuse("NoSuchRouter", fmt::format("there is no virtual router {}", router)));
    if (routers_.service() == nullptr || life_.phase() != Phase::serving)
        return reply(refuse("NotReady", "the virtual routers are not started yet"));
    if (!routers_.steer(router, action))
        return reply(refuse("InvalidArgument", fmt::format("there is no action {}", action)));
    const bool is_other =
        (action == "hold" && orders_.hold(config, router)) || (action == "release" && orders_.release(config, router));
    tell(router_order(router, action));
    touch();
    const auto answer = [command, reply](bool is_stored) {
        reply(router_answer(command.target, command.action, is_stored));
    };
    is_other ? store_orders(answer) : answer(true);
}

}  // namespace lvs::director
