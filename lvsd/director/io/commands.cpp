// SPDX-License-Identifier: GPL-2.0-or-later
//
// Commands of callers: plan, apply, overrides, commands to virtual routers (lvsd/dbus/api.md).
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

void Director::on_command(const dbus::Command& command, dbus::Reply reply) {
    using enum dbus::Command::Verb;
    if (!lifecycle_.is_running()) return reply(refuse("NotReady", "lvsd is starting or stopping"));
    if (command.verb != plan) publisher_.expire();  // the next caller gets a new snapshot
    if (command.verb == server) return override_servers(command, reply);
    if (command.verb == router && command.action == "failover" && is_master_of(engine_, command.target))
        return conn_sync_->send_all([this, command, reply] { command_router(command, reply); });
    if (command.verb == router && command.action == "hand-over") {
        auto failover = command;
        failover.action = "failover";
        return conn_sync_->send_and_verify([this, failover, reply](const std::string& obstacle) {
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
    reader_.read(path, [this, command, path, reply](LoadedConfig candidate) {
        reply(plan_or_apply(command, path, std::move(candidate)));
    });
}

// ---- plan and apply ---------------------------------------------------------------------------------------

dbus::Answer Director::plan_or_apply(const dbus::Command& command, const std::string& path, LoadedConfig candidate) {
    if (!lifecycle_.is_running()) return refuse("NotReady", "lvsd is stopping");
    const bool applies = command.verb == dbus::Command::Verb::apply;
    if (applies) publisher_.expire();
    auto& loaded = candidate.loaded;
    if (candidate.is_same || loaded.config)
        loaded.diagnostics = lost_certificates(engine_.config(), files_.certificates,
                                               candidate.is_same ? engine_.config() : *loaded.config,
                                               candidate.files.certificates, path);
    if (!loaded.diagnostics.empty()) {
        if (applies) note_refusal(loaded.diagnostics);
        return refuse(loaded.diagnostics);
    }
    const auto plan_for = [this](const model::Config& next) {
        return engine::make_plan(monotonic_now(), engine_, next, reconciler_->table(), reconciler_->owned(),
                                 preflight::interface_names());
    };
    auto plan =
        candidate.is_same ? plan_for(engine_.config()) : plan_for(with_addresses(*loaded.config, resolver_.known()));
    if (!applies) return plan_answer(plan);
    if (plan.needs_force && !command.force) {
        const auto why = engine::reason_to_force(engine_.config().global.max_removed_percent, plan) +
                         "; `max_removed_percent` forbids this; to do it: lvsctl apply --force";
        note_refusal({{path, 0, 0, why}});
        return refuse("Guarded", why);
    }
    for (const auto& warning : loaded.warnings)
        log(Level::warning, ev::reload, config::to_string(warning));
    commit_reload(std::move(candidate));
    plan.needs_force = false;  // the guard did not apply, or was overridden
    return plan_answer(plan);
}

void Director::note_refusal(const std::vector<config::Diagnostic>& why) {
    observed_.config.last_attempt = state::WallTime(Duration(wall_clock_ns()));
    observed_.config.last_ok = false;
    observed_.config.last_error = why.empty() ? "" : config::to_string(why.front());
    for (const auto& diagnostic : why)
        emit(events::daemon_event(ev::reload_refused, Level::error, config::to_string(diagnostic)));
    emit(events::daemon_event(ev::reload_refused, Level::error, "the configuration was refused, nothing was changed",
                              {{"errors", fmt::format("{}", why.size())}}));
    last_status_.clear();
    schedule_publish();
}

void Director::commit_reload(LoadedConfig candidate) {
    const auto changes =
        config::to_string(candidate.is_same ? config::Changes{} : config::diff(written(), *candidate.loaded.config));
    commit_config(std::move(candidate));
    emit(events::daemon_event(ev::reload, Level::notice, "configuration reloaded",
                              {{"generation", fmt::format("{}", observed_.config.generation)},
                               {"changes", changes},
                               {"routers", fmt::format("{}", engine_.config().routers.size())},
                               {"services", fmt::format("{}", engine_.config().services.size())}}));
    last_status_.clear();
    schedule_publish();
}

// ---- overrides --------------------------------------------------------------------------------------------

void Director::override_servers(const dbus::Command& command, const dbus::Reply& reply) {
    const auto servers = servers_named(engine_, command.target);
    if (servers.empty()) return reply(refuse("NoSuchServer", fmt::format("there is no server {}", command.target)));
    const auto now = monotonic_now();
    const auto request = override_request(now, command);
    if (!request) return reply(request.error());
    engine::Changes changes;
    for (const auto& server : servers) {
        if (request->is_weight)
            engine_.set_weight(now, server, request->weight, changes);
        else
            engine_.set_admin(now, server, request->admin, changes);
        emit(override_event(server, command.action, command.reason));
    }
    apply_engine_changes(changes);
    schedule_publish();
    store_overrides([servers, reply](bool is_stored) { reply(override_answer(servers, is_stored)); });
}

void Director::store_overrides(std::function<void(bool is_stored)> done) {
    override_store_.store(engine_, [this, done = std::move(done)](const Result<void>& stored) {
        if (!stored)
            emit(events::daemon_event(ev::override_lost, Level::error,
                                      to_string(stored.error()) + ", ignoring: the override holds until lvsd stops"));
        if (done) done(stored.has_value());
    });
}

// ---- virtual routers --------------------------------------------------------------------------------------

void Director::command_router(const dbus::Command& command, const dbus::Reply& reply) {
    const auto& [router, action] = std::tie(command.target, command.action);
    const auto& config = engine_.config();
    const bool is_known =
        std::ranges::find(config.routers, router, &model::VirtualRouter::name) != config.routers.end();
    if (!is_known && !(action == "release" && override_store_.held().contains(router)))
        return reply(refuse("NoSuchRouter", fmt::format("there is no virtual router {}", router)));
    if (routers_.service() == nullptr || lifecycle_.phase() != Phase::serving)
        return reply(refuse("NotReady", "the virtual routers are not started yet"));
    if (!routers_.steer(router, action))
        return reply(refuse("InvalidArgument", fmt::format("there is no action {}", action)));
    const bool is_other = (action == "hold" && override_store_.hold(config, router)) ||
                          (action == "release" && override_store_.release(config, router));
    emit(router_command_event(router, action));
    schedule_publish();
    const auto answer = [command, reply](bool is_stored) {
        reply(router_answer(command.target, command.action, is_stored));
    };
    is_other ? store_overrides(answer) : answer(true);
}

}  // namespace lvs::director
