// SPDX-License-Identifier: GPL-2.0-or-later
//
// A replicated database of three servers behind the directors of a World, with a model of lvsd-checker. In half of the
// histories a cluster manager names the primary; in the others each server speaks for itself, and mostly tells its
// position as PostgreSQL does.
//
// The rules: no write reaches a primary that lacks earlier ones; no harmless event ends a session; the clients reach each
// new primary, and in a switchover without waiting for `fall`; a healthy database has no alert. If the positions show that
// a primary has all writes, it serves within 5 s. A primary whose check merely gets no answer keeps its clients.
#pragma once

#include <array>
#include <map>
#include <tuple>
#include <vector>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

class Database {
public:
    Database(World& world, std::uint64_t seed);    // the world must have a key
    void run(const std::vector<Action>& actions);  // uses only their seeds; throws Failure

private:
    struct Server {
        model::ServerCondition condition = model::ServerCondition::fine;
        bool is_writable = false;
        bool denies = false;      // for a moment, and wrongly
        bool is_deposed = false;  // it lacks writes of the clients
        model::PostgresPosition data{};
    };
    struct Check {
        engine::Verdict verdict{};
        std::uint32_t against = 0;
        std::pair<std::uint64_t, model::CheckId> receiver{};  // the start of lvsd that has `verdict`; 0: it has not run
    };

    [[nodiscard]] model::Finding finding_of(std::size_t number) const;
    [[nodiscard]] std::optional<model::Position> position_of(std::size_t number) const;
    void write();
    void run_check(Host& host, const engine::CheckWanted& wanted);
    void tick(Host& host);
    void check_tables();
    void check_alerts();
    void await_clients(Duration longest);
    void await_directors();

    void fail_over(Random& random);
    void fail_over_to_unused(Random& random);
    void restore_alone(Random& random);
    void switch_over(Random& random);
    void restart_primary();
    void reinstall(Random& random);
    void move_folder(Random& random);
    void fail_back_unwatched(Random& random);
    void reinstate(Random& random);
    void make_replicas();
    void hinder(Random& random);
    void disturb_directors(Random& random);
    [[nodiscard]] std::size_t pick_replica(Random& random);
    void promote(std::size_t number);
    void boot(Server& server);

    World& world_;
    bool has_manager_;
    bool has_positions_;
    bool has_gone_back_ = false;  // an operator or a snapshot has given up writes
    std::array<Server, 3> servers_{};
    std::size_t primary_ = 0;
    bool protects_sessions_ = false;
    std::map<std::tuple<std::size_t, std::uint64_t, Endpoint>, Check> checks_;  // by host, boot and server
};

}  // namespace lvs::sim
