// SPDX-License-Identifier: GPL-2.0-or-later
//
// A director whose drivers do at once what it desires. Checks pass unless the test says otherwise. sim/cluster has delays and faults.
#pragma once

#include <gtest/gtest.h>

#include "checkers/checkers.hpp"
#include "lvsd/director/director.hpp"

namespace lvs::director {

inline config::Loaded parsed(const std::string& text) {
    return config::parse(text, "lvsd.toml", checkers::kinds(),
                         [](const std::string&) { return Result<std::string>("text"); });
}

class Rig {
public:
    // With `former`, it is the next lvsd after a crash of that one. Without `has_warden` that was long ago.
    explicit Rig(const std::string& text, bool runs_checks = true, const Rig* former = nullptr, bool has_warden = false)
        : now(former != nullptr ? former->now : Time(std::chrono::hours(1))),
          director(now, {.config_path = "lvsd.toml",
                         .config = {.loaded = parsed(text)},
                         .former = former != nullptr ? parse_handoff(print_handoff(*former->desired().handoff, {}), {})
                                                     : Recovered{},
                         .has_warden = has_warden,
                         .seed = former != nullptr ? std::to_string(now.time_since_epoch().count()) : "",
                         .store = former != nullptr ? former->store_ : cluster::Store{}}),
          runs_checks_(runs_checks) {
        if (former != nullptr) {
            looked_up = former->looked_up;
            lists = former->lists;
            failing = former->failing;
            host = former->host;
            paths = former->paths;
            unresolved_hosts = former->unresolved_hosts;
            store_ = former->store_;
        }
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
        int steps_at_once = 0;
        for (auto due = std::optional(now); due && *due <= end; due = director.deadline()) {
            steps_at_once = *due <= now ? steps_at_once + 1 : 0;
            ASSERT_LT(steps_at_once, 1000) << "the director never rests";
            now = std::max(now, *due);
            turn();
        }
        now = end;
    }

    [[nodiscard]] const Desired& desired() const { return director.desired(); }

    // Returns a copy of the desired checks, sorted by id.
    [[nodiscard]] std::vector<engine::CheckWanted> checks() const {
        std::vector<engine::CheckWanted> all;
        for (const auto& [id, check] : desired().checks.value)
            all.push_back(check);
        return all;
    }

    Time now;
    Director director;
    std::vector<std::string> warnings;
    ipvs::Table foreign;  // the entries of other programs
    HostFacts host;
    Paths paths;
    std::string looked_up = "10.0.0.1";        // the address of every host name
    proxy::PoolChanges pools;                  // the latest changes
    std::map<std::string, std::string> hosts;  // exceptions to `looked_up`
    // Further exceptions, by the list's name. An absent value is a source without an answer.
    std::map<std::string, std::optional<model::ListedServers>> lists;
    std::vector<std::string> unresolved_hosts;  // in every answer
    std::set<Endpoint> failing;                 // the checks of these servers fail
    std::set<std::string> requested;            // the names of all lists that a provider was asked for
    bool runs_trials = true;
    std::optional<flows::Request> wanted_sample;  // the test answers it, if it wants to
    int steps = 0, status_changes = 0;
    std::size_t paths_asked = 0;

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
        if (applied_.is_due(desired().store)) store_ = desired().store.value;
        answer(ListRead::Purpose::servers, desired().lists.value);
        answer(ListRead::Purpose::plan, desired().list_trials.value);
        for (const auto& [id, check] : desired().checks.value) {
            const bool passes = !failing.contains(check.target);
            if (runs_checks_ && std::exchange(checked_[id], passes) != passes)
                director.handle(now, CheckResult{id, {passes, passes ? "fine" : "refused"}});
        }
        for (const auto& check : desired().trials.value)
            if (runs_trials) director.handle(now, TrialRun{check.id, {true, "fine"}});
    }

    void answer(ListRead::Purpose purpose, const ListsWanted& wanted) {
        for (const auto& [id, follows, round] : wanted.requests) {
            requested.insert(id.name);
            const auto address = IpAddress::parse(hosts.contains(id.name) ? hosts.at(id.name) : looked_up);
            model::ListAnswer next{id, round, model::ListedServers{{{*address, 0}}}};
            if (lists.contains(id.name)) next.servers = lists.at(id.name);
            if (!next.servers || !unresolved_hosts.empty()) next.problem = "no response";
            next.unresolved_hosts = unresolved_hosts;

            auto& last = answered_[{purpose, id}];
            if (next == last || (!follows && last.round == round)) continue;
            last = next;
            director.handle(now, ListRead{purpose, next});
        }
    }

    void carry_out(const Effect& effect) {
        if (std::holds_alternative<ReadConfig>(effect)) director.handle(now, ConfigLoaded{.loaded = file_});
        if (std::holds_alternative<ReadHost>(effect)) director.handle(now, host);
        if (std::holds_alternative<ReadTable>(effect)) director.handle(now, TableFound{foreign});
        if (const auto* read = std::get_if<ReadPaths>(&effect)) {
            auto found = paths;
            std::erase_if(found, [read](const auto& entry) { return !read->servers.contains(entry.first); });
            paths_asked += read->servers.size();
            director.handle(now, PathsRead{found});
        }
        if (const auto* sample = std::get_if<SampleFlows>(&effect)) wanted_sample = sample->request;
        if (const auto* line = std::get_if<LogWarning>(&effect)) warnings.push_back(line->warning.message);
        if (const auto* reply = std::get_if<Reply>(&effect)) answer_ = reply->answer;
    }

    bool runs_checks_;
    config::Loaded file_;
    std::optional<dbus::Answer> answer_;
    std::uint64_t stored_ = 0;
    std::map<model::CheckId, std::optional<bool>> checked_;
    std::map<std::pair<ListRead::Purpose, model::ListId>, model::ListAnswer> answered_;
    cluster::Store store_;
    Applied applied_;
};

}  // namespace lvs::director
