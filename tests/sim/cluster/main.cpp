// SPDX-License-Identifier: GPL-2.0-or-later
//
// cluster_sim: random histories of a cluster (world.hpp). program.hpp has the options. A failure prints its seed, and
// the transcript of the shortest history that still fails.
#include <algorithm>
#include "tests/sim/cluster/databases.hpp"
#include "tests/sim/cluster/world.hpp"
#include "tests/sim/program.hpp"

namespace lvs::sim {
namespace {

constexpr std::uint64_t kTwinEvery = 8;   // histories
constexpr std::uint64_t kCutsEvery = 16;  // half of those with a key
constexpr std::uint64_t kWatchEvery = 4;
constexpr std::uint64_t kClaimsEvery = 7;  // odd, so that some have a key or a witness

// `watch = true`: a server refuses its idle connection. It leaves before any verdict, and returns after one good run.
void refuse_watch(World& world) {
    if (world.run_twin({}, false).empty()) return;  // this brings the first director to rest
    auto& host = world.hosts.front();
    const auto config = *host.daemon->desired().config;
    const auto checks = host.daemon->desired().checks.value;
    for (const auto& service : config.services) {
        if (!service.runs_on(model::Planes::ipvs) || service.select != model::Select::all) continue;
        const auto serving = [&] {
            std::set<Endpoint> out;
            const auto status = host.daemon->status();
            for (const auto& each : status.services)
                for (const auto& server : each.servers)
                    if (each.name == service.name && server.effective_weight > 0) out.insert(server.address);
            return out;
        };
        if (serving().size() < 2) continue;
        const auto victim = *serving().begin();
        for (const bool refuses : {true, false}) {
            world.dead.clear();
            if (refuses) world.dead.insert(victim.address);
            for (const auto& [id, check] : checks)
                if (check.target == victim)
                    host.daemon->handle(director::CheckRun{check.id, {world.now, !refuses, refuses}, {}});
            world.wait(2s);
            if (serving().contains(victim) == refuses)
                world.fail(host, "the weight of " + to_string(victim) + " does not follow its watch");
        }
    }
}

std::string without_digits(std::string text) {
    std::erase_if(text, [](char each) { return each >= '0' && each <= '9'; });
    return text;
}

class ClusterSimulation {
public:
    ClusterSimulation(std::uint64_t seed, bool with_transcript)
        : seed_(seed), with_transcript_(with_transcript), actions_(history_of(seed)) {}

    std::string run() {
        if (seed_ % kCutsEvery == 5)
            if (auto failure = attempt_apart(&World::run_cuts, with_transcript_); !failure.empty()) return failure;
        if (has_snapshots(seed_))
            if (auto failure = attempt_apart(&World::run_restore, with_transcript_); !failure.empty()) return failure;
        if (seed_ % kClaimsEvery == 3)
            for (const auto history : {&World::run_claims, &World::run_trackers})
                if (auto failure = attempt_apart(history, with_transcript_); !failure.empty()) return failure;
        if (seed_ % 32 == 5)
            if (auto failure = attempt_apart(&World::run_timeline, with_transcript_); !failure.empty()) return failure;
        if (seed_ % 16 == 5)
            if (auto failure = attempt_apart(&World::run_blocks, with_transcript_); !failure.empty()) return failure;
        if (seed_ % kWatchEvery == 2)
            if (auto failure = attempt_apart(refuse_watch, with_transcript_); !failure.empty()) return failure;
        if (!with_transcript_) return attempt(actions_, false);
        if (const auto failure = attempt(actions_, false); !failure.empty()) shrink(failure);
        return attempt(actions_, true);
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return actions_.size(); }

private:
    std::string attempt(const std::vector<Action>& actions, bool with_transcript) {
        const auto before_database = [&](World& each) { Database(each, seed_).run(actions); };
        if (auto failed = has_key(seed_) ? attempt_apart(before_database, with_transcript) : ""; !failed.empty())
            return failed;
        World world(seed_, with_transcript);
        std::string failure;
        try {
            world.run(actions);
        } catch (const Failure& found) {
            failure = found.what;
        }
        transcript_ = std::move(world.transcript);
        return failure.empty() && seed_ % kTwinEvery == 0 ? compare_twins(actions, with_transcript) : failure;
    }

    // Runs a further history in a world of its own. Returns its failure; empty: there is none.
    std::string attempt_apart(const std::function<void(World&)>& history, bool with_transcript) {
        World world(seed_, with_transcript);
        try {
            history(world);
        } catch (const Failure& found) {
            transcript_ = std::move(world.transcript);
            return found.what;
        }
        return {};
    }

    std::string compare_twins(const std::vector<Action>& actions, bool with_transcript) {
        World restarted(seed_, with_transcript);
        std::string failure;
        try {
            const auto with = restarted.run_twin(actions, true);
            const auto without = with.empty() ? with : World(seed_, false).run_twin(actions, false);
            const auto [first, second] = std::ranges::mismatch(with, without);
            if (with != without)
                failure = fmt::format("a restart is visible: \"{}\" in place of \"{}\"",
                                      first == with.end() ? "" : *first, second == without.end() ? "" : *second);
        } catch (const Failure& found) {
            failure = found.what;
        }
        if (!failure.empty()) transcript_ = std::move(restarted.transcript);
        return failure;
    }

    // Removes one action after another, as long as the history still has this failure. Its numbers may change.
    void shrink(const std::string& failure) {
        for (auto before = SIZE_MAX; std::exchange(before, actions_.size()) != actions_.size();)
            for (auto i = std::ssize(actions_); i-- > 0;) {
                auto fewer = actions_;
                fewer.erase(fewer.begin() + i);
                if (without_digits(attempt(fewer, false)) == without_digits(failure)) actions_ = std::move(fewer);
            }
    }

    std::uint64_t seed_;
    bool with_transcript_;
    std::vector<Action> actions_;
    std::vector<std::string> transcript_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::ClusterSimulation>(argc, argv);
}
