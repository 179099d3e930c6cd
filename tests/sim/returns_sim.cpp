// SPDX-License-Identifier: GPL-2.0-or-later
//
// Deploys on three servers that two services share: drains, weights of 0, their ends and expiries, broken versions, runs
// of checks that are under way for any time, reloads and restarts. The engine and the counting of `rise` and `fall` are real.
//
// Safety: a server that has returned gets clients, counts for the guard, and is called fit only after it has passed in
// runs that began after its return. Only panic mode may use it before, and only while no server passes its checks.
// Liveness: those runs are requested at once, a service in panic mode serves, and working servers serve in the end.
#include <algorithm>
#include <array>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/balancing/engine/plan.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;

class ReturnsSimulation {
public:
    ReturnsSimulation(std::uint64_t seed, bool /*with_transcript*/) : random_(seed) {}

    std::string run() {
        make_services();
        configure();
        run_all_checks();

        for (; steps_ < kSteps && failure_.empty(); ++steps_) {
            now_ += 1s;
            engine_.advance(now_, changes_);
            verify();
            now_ += 1s;
            act();
            verify();
        }

        if (failure_.empty()) verify_panic();
        if (failure_.empty()) verify_recovery();
        return failure_;
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    static constexpr std::uint64_t kSteps = 200;
    static constexpr std::size_t kServices = 2, kServers = 3;
    static constexpr std::uint32_t kRise = 2, kFall = 3;

    struct Check {
        checkers::HealthCounter health{kRise, kFall, model::Health::unknown};
        bool is_broken = false;
        std::optional<engine::Run> running;  // its result is fixed when it begins
        Time last_pass = Time::min();        // when the last run that has passed began
    };
    struct Use {  // one server in one service
        bool is_drained = false, has_no_weight = false;
        std::optional<Time> returned;
    };

    std::size_t below(std::size_t limit) { return random_.next() % limit; }
    void say(const std::string& text) { transcript_.push_back(fmt::format("{}: {}", steps_, text)); }

    // ---- the world

    void make_services() {
        for (std::size_t i = 0; i < kServices; ++i) {
            auto& service =
                services_.emplace_back(engine::service(fmt::format("s{}", i), fmt::format("192.0.2.1:8{}", i), {}));
            for (std::size_t number = 1; number <= kServers; ++number) {
                auto& server = service.servers.emplace_back(engine::server(fmt::format("10.0.0.{}:80", number)));
                if (random_.chance(50)) server.checks.push_back(engine::tcp_check(81));
                if (random_.chance(10)) server.checks.clear();
                if (random_.chance(30)) server.require = model::Require::any;
            }
            if (random_.chance(20)) service.select = model::Select::one;
            if (service.select != model::Select::one && random_.chance(40)) service.panic_threshold = 70;
        }
    }

    // As in the daemon, the results of checks outlive a restart.
    void configure() {
        engine_.configure(now_, engine::config_of(services_), changes_);
        for (const auto& wanted : engine_.checks())
            if (const auto state = checks_[wanted.target].health.state(); state != model::Health::unknown)
                engine_.on_verdict(now_, wanted.id, state == model::Health::up, "as before", changes_);
    }

    void restart() {
        engine::Engine next;
        next.kernel_seen(engine_.desired());
        next.restore(engine_.known_services(), engine_.overrides(), {});
        engine_ = std::move(next);
        for (auto& [target, check] : checks_)
            check.running.reset();
        configure();
    }

    // Begins a run, or ends the one that is under way.
    void advance_check(const engine::CheckWanted& wanted) {
        auto& check = checks_[wanted.target];
        if (!check.running) {
            say("a run begins for " + to_string(wanted.target));
            check.running = engine::Run{now_, !check.is_broken};
            return;
        }

        const auto run = *std::exchange(check.running, std::nullopt);
        say(fmt::format("the run for {} {}", to_string(wanted.target), run.passed ? "passes" : "fails"));
        if (run.passed) check.last_pass = run.began;
        if (check.health.on_result(run.passed)) engine_.on_verdict(now_, wanted.id, run.passed, "checked", changes_);
        engine_.on_run(now_, wanted.id, run, changes_);
    }

    void run_all_checks() {
        for (const auto& wanted : engine_.checks())
            for (std::uint32_t i = 0; i < 2 * (kRise + 1); ++i)
                advance_check(wanted);
    }

    void command(const engine::ServerId& id) {
        const auto name = id.first + "/" + to_string(id.second);
        const auto expires = random_.chance(40) ? std::optional(now_ + 9s) : std::nullopt;
        if (random_.chance(20)) {
            say("drain " + name);
            engine_.set_admin(now_, id, engine::AdminOverride{"", expires, {}}, changes_);
        } else if (random_.chance(40)) {
            say("enable " + name);
            engine_.set_admin(now_, id, std::nullopt, changes_);
        } else if (random_.chance(50)) {
            const auto weight = random_.between(0, 1);
            say(fmt::format("weight {} {}", name, weight));
            engine_.set_weight(now_, id, engine::WeightOverride{*Weight::make(weight), "", expires}, changes_);
        } else {
            say("reset the weight of " + name);
            engine_.set_weight(now_, id, std::nullopt, changes_);
        }
    }

    void act() {
        auto& service = services_[below(kServices)];
        const auto wanted = engine_.checks();
        if (wanted.empty() || random_.chance(30)) {
            command({service.name, service.servers[below(kServers)].address});
        } else if (random_.chance(80)) {
            advance_check(wanted[below(wanted.size())]);
        } else if (random_.chance(70)) {
            checks_[wanted[below(wanted.size())].target].is_broken = random_.chance(40);
        } else if (random_.chance(50)) {
            say("a reload renames " + service.name);
            service.name += "x";
            configure();
        } else {
            say("restart");
            restart();
        }
    }

    // ---- the properties

    void require(bool holds, std::size_t service, std::size_t server, const char* otherwise) {
        if (!holds && failure_.empty())
            failure_ = fmt::format("{}/{} {}", services_[service].name,
                                   to_string(services_[service].servers[server].address), otherwise);
    }

    // Whether the guard would allow to drain all other servers, although one of them serves.
    bool counts_for_guard(const engine::ServiceStatus& service, const engine::ServerStatus& server) const {
        engine::OverrideMap drains;
        bool is_served = false;
        for (const auto& other : service.servers) {
            if (&other == &server) continue;
            drains[{service.config->name, other.address}].admin.emplace();
            is_served |= other.effective_weight > 0;
        }

        engine::OverridePlan plan;
        plan_overrides(plan, service, engine_.preview_overrides(now_, service.config->name, drains));
        return is_served && plan.guard.empty();
    }

    void verify_server(std::size_t i, std::size_t k, const std::vector<model::CheckId>& urgent) {
        const auto& service = *engine_.service(services_[i].name);
        const auto& server = service.servers[k];
        auto& use = uses_[i][k];

        const bool was_out = use.is_drained || use.has_no_weight;
        use.is_drained = server.overrides.admin.has_value();
        use.has_no_weight = server.overrides.weight && server.overrides.weight->weight.value() == 0;
        if (was_out && !use.is_drained && !use.has_no_weight) {
            use.returned = now_;
            for (const auto id : server.checks)
                require(std::ranges::count(urgent, id) != 0, i, k, "is not checked at once");
        }
        if (!use.returned || server.checks.empty()) return;

        const auto has_passed = [&](model::CheckId id) {
            return checks_[engine_.check(id)->target].last_pass >= *use.returned;
        };
        const bool needs_any = services_[i].servers[k].require == model::Require::any;
        if (needs_any ? std::ranges::any_of(server.checks, has_passed) : std::ranges::all_of(server.checks, has_passed))
            return;

        const auto serves_well = [](const auto& each) {
            return each.state == engine::ServerState::up && each.effective_weight > 0;
        };
        const bool may_serve = service.panics && std::ranges::none_of(service.servers, serves_well);
        const bool serves = server.effective_weight > 0;
        require(!serves || may_serve, i, k, "gets clients without a new check");
        require(serves || !counts_for_guard(service, server), i, k, "counts for the guard without a new check");
        require(!engine_.why_unfit({services_[i].name, server.address}, *use.returned).empty(), i, k, "is called fit");
    }

    void verify() {
        const auto urgent = engine_.take_urgent_checks();
        for (std::size_t i = 0; i < kServices; ++i)
            for (std::size_t k = 0; k < kServers; ++k)
                verify_server(i, k, urgent);
    }

    void end_overrides_and_check(bool are_checks_broken) {
        for (auto& [target, check] : checks_)
            check.is_broken = are_checks_broken;
        for (const auto& [id, value] : engine::OverrideMap(engine_.overrides())) {
            engine_.set_admin(now_, id, std::nullopt, changes_);
            engine_.set_weight(now_, id, std::nullopt, changes_);
        }
        run_all_checks();
    }

    // The checks are wrong for all servers, and an operator drains each server and enables it again.
    void verify_panic() {
        for (const auto& service : services_)
            for (const auto& server : service.servers)
                engine_.set_admin(now_, {service.name, server.address}, engine::AdminOverride{}, changes_);
        end_overrides_and_check(true);
        run_all_checks();

        const auto serves = [](const auto& server) { return server.effective_weight > 0; };
        for (std::size_t i = 0; i < kServices; ++i) {
            const auto& service = *engine_.service(services_[i].name);
            require(!service.panics || std::ranges::any_of(service.servers, serves), i, 0, "is unused in panic mode");
        }
    }

    void verify_recovery() {
        end_overrides_and_check(false);

        for (std::size_t i = 0; i < kServices; ++i) {
            for (std::size_t k = 0; k < kServers; ++k) {
                const auto& server = engine_.service(services_[i].name)->servers[k];
                require(server.effective_weight > 0 || server.state == engine::ServerState::standby, i, k, "stays out");
                require(engine_.why_unfit({services_[i].name, server.address}, now_).empty(), i, k, "stays unfit");
            }
        }
    }

    Random random_;
    Time now_ = Time(1h);
    std::vector<model::VirtualService> services_;
    std::map<Endpoint, Check> checks_;  // by target
    std::array<std::array<Use, kServers>, kServices> uses_{};
    engine::Engine engine_;
    engine::Changes changes_;
    std::string failure_;
    std::vector<std::string> transcript_;
    std::uint64_t steps_ = 0;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::ReturnsSimulation>(argc, argv);
}
