// SPDX-License-Identifier: GPL-2.0-or-later
//
// A director whose drivers do at once what it desires. Every check passes. sim/cluster has delays and faults.
#pragma once

#include <gtest/gtest.h>

#include "checkers/checkers.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/net/names/resolver.hpp"

namespace lvs::director {

inline config::Loaded parsed(const std::string& text) {
    return config::parse(text, "lvsd.toml", checkers::kinds(),
                         [](const std::string&) { return Result<std::string>("text"); });
}

class Rig {
public:
    // With `former`, it is the next lvsd after a crash of that one.
    explicit Rig(const std::string& text, bool runs_checks = true, const Rig* former = nullptr)
        : now(former != nullptr ? former->now : Time(std::chrono::hours(1))),
          director(now, {.config_path = "lvsd.toml",
                         .config = {.loaded = parsed(text)},
                         .former = former != nullptr ? parse_handoff(print_handoff(*former->desired().handoff, {}), {})
                                                     : Recovered{}}),
          runs_checks_(runs_checks) {
        if (former != nullptr) looked_up = former->looked_up;
        wait({});
    }

    dbus::Answer command(dbus::Command command) {
        answer_.reset();
        director.handle(now, Request{{}, std::move(command)});
        wait({});
        if (!answer_) wait(std::chrono::seconds(20));
        return answer_.value();
    }

    dbus::Answer plan(const std::string& text, bool is_authorized = true) {
        file_ = parsed(text);
        return command(dbus::Plan{.is_authorized = is_authorized});
    }

    dbus::Answer apply(const std::string& text) {
        file_ = parsed(text);
        return command(dbus::Apply{.force = true});
    }

    void wait(Duration time) {
        const auto end = now + time;
        for (auto due = std::optional(now); due && *due <= end; due = director.deadline()) {
            now = std::max(now, *due);
            turn();
        }
        now = end;
    }

    [[nodiscard]] const Desired& desired() const { return director.desired(); }

    Time now;
    Director director;
    std::vector<std::string> warnings;
    ipvs::Table foreign;  // the entries of other programs
    HostFacts host;
    std::string looked_up = "10.0.0.1";        // the address of every host name
    proxy::PoolChanges pools;                  // the latest changes
    std::map<std::string, std::string> hosts;  // exceptions to `looked_up`
    bool runs_trials = true;
    std::optional<flows::Request> wanted_sample;  // the test answers it, if it wants to
    int steps = 0, status_changes = 0;

private:
    void turn() {
        const auto totals = [](const std::string&, std::uint64_t) { return proxy::StatsTable::Total{}; };
        const auto table = *desired().table;
        const auto out = director.step(now, {.table = table,
                                             .owned = {},
                                             .sync_daemons = {},
                                             .sysctls = {},
                                             .proxies = {},
                                             .proxy_totals = totals,
                                             .is_table_settled = true,
                                             .has_caught_up = true,
                                             .routers_run = true});
        ++steps;
        if (out.has_changed) ++status_changes;
        if (!out.pools.empty()) pools = out.pools;
        for (const auto& effect : out.effects)
            carry_out(effect);
        if (std::exchange(stored_, desired().handoff->serial) != desired().handoff->serial)
            director.handle(now, Stored{stored_, ""});
        for (const auto& check : desired().checks.value)
            if (runs_checks_ && checked_.insert(check.id).second)
                director.handle(now, CheckResult{check.id, {true, "fine"}});
        for (const auto& check : desired().trials.value)
            if (runs_trials) director.handle(now, TrialRun{check.id, {true, "fine"}});
    }

    void carry_out(const Effect& effect) {
        if (std::holds_alternative<ReadConfig>(effect)) director.handle(now, ConfigLoaded{.loaded = file_});
        if (std::holds_alternative<ReadHost>(effect)) director.handle(now, host);
        if (std::holds_alternative<ReadTable>(effect)) director.handle(now, TableFound{foreign});
        if (const auto* lookup = std::get_if<LookUp>(&effect)) {
            const auto& name = lookup->key.name;
            const auto address = IpAddress::parse(hosts.contains(name) ? hosts.at(name) : looked_up);
            director.handle(now, Resolved{lookup->key, {.output = resolver::print_answer({{{*address}}, 30})}});
        }
        if (const auto* sample = std::get_if<SampleFlows>(&effect)) wanted_sample = sample->request;
        if (const auto* line = std::get_if<LogWarning>(&effect)) warnings.push_back(line->warning.message);
        if (const auto* reply = std::get_if<Reply>(&effect)) answer_ = reply->answer;
    }

    bool runs_checks_;
    config::Loaded file_;
    std::optional<dbus::Answer> answer_;
    std::uint64_t stored_ = 0;
    std::set<model::CheckId> checked_;
};

}  // namespace lvs::director
