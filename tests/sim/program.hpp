// SPDX-License-Identifier: GPL-2.0-or-later
//
// The main() of a simulator: NAME [--count N] [--first SEED] [--step N] [--jobs N] [--max-failures N] [--seed SEED]
//
// Runs N schedules, with seeds that are --step apart, on that many threads (0: one per CPU). It prints a line for each
// that fails, and stops after --max-failures of them, by default one. The lowest is then run again with its transcript,
// and the program ends with 1. --seed runs one schedule and always prints the transcript.
//
// A Simulation has the constructor (seed, with_transcript), run(), which returns what failed or "", transcript() and
// steps().
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace lvs::sim {

template <class Simulation>
int replay(std::uint64_t seed) {
    Simulation simulation(seed, true);
    const auto failure = simulation.run();
    for (const auto& line : simulation.transcript())
        fmt::print("{}\n", line);
    fmt::print("{}\n", failure.empty() ? "fine" : "FAILED: " + failure);
    return failure.empty() ? 0 : 1;
}

struct Options {
    std::uint64_t count = 10'000, first = 1, step = 1, jobs = 1, max_failures = 1;
};

template <class Simulation>
class Batch {
public:
    explicit Batch(const Options& options) : options_(options) {}

    // Seeds begin in ascending order, and each that has begun is completed. So the lowest failure is found.
    void work() {
        while (const auto seed = next_seed()) {
            Simulation simulation(*seed, false);
            const auto failure = simulation.run();

            const std::lock_guard lock(mutex_);
            steps_ += simulation.steps();
            if (failure.empty()) continue;
            failed_.insert(*seed);
            fmt::print("seed {}: {}\n", *seed, failure);
            std::fflush(stdout);
        }
    }

    // Call these after work() has returned on all threads.
    [[nodiscard]] const std::set<std::uint64_t>& failed() const { return failed_; }
    [[nodiscard]] std::string summary() const { return fmt::format("{} schedules, {} steps", begun_, steps_); }

private:
    std::optional<std::uint64_t> next_seed() {
        const std::lock_guard lock(mutex_);
        if (begun_ == options_.count || failed_.size() >= options_.max_failures) return std::nullopt;
        return options_.first + begun_++ * options_.step;
    }

    const Options options_;
    std::mutex mutex_;
    std::uint64_t begun_ = 0, steps_ = 0;
    std::set<std::uint64_t> failed_;
};

template <class Simulation>
int run_many(const char* program, const Options& options) {
    const auto jobs = options.jobs != 0 ? options.jobs : std::max(1U, std::thread::hardware_concurrency());
    Batch<Simulation> batch(options);
    std::vector<std::thread> threads;
    for (std::uint64_t i = 1; i < jobs; ++i)
        threads.emplace_back([&batch] { batch.work(); });
    batch.work();
    for (auto& thread : threads)
        thread.join();

    fmt::print("{}\n", batch.summary());
    if (batch.failed().empty()) return 0;

    const auto lowest = *batch.failed().begin();
    (void)replay<Simulation>(lowest);
    fmt::print("seed {0} fails; again with: {1} --seed {0}\n", lowest, program);
    return 1;
}

template <class Simulation>
int run_program(int argc, char** argv) {
    Options options;
    for (int i = 1; i + 1 < argc; i += 2) {
        const std::string_view name = argv[i];
        const auto value = std::strtoull(argv[i + 1], nullptr, 10);
        if (name == "--seed") return replay<Simulation>(value);
        if (name == "--count") options.count = value;
        if (name == "--first") options.first = value;
        if (name == "--step") options.step = std::max<std::uint64_t>(value, 1);
        if (name == "--jobs") options.jobs = value;
        if (name == "--max-failures") options.max_failures = std::max<std::uint64_t>(value, 1);
    }
    return run_many<Simulation>(argv[0], options);
}

}  // namespace lvs::sim
