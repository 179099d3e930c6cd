// SPDX-License-Identifier: GPL-2.0-or-later
#include <vector>

#include "checkers/io/run.hpp"

namespace lvs::checkers {
namespace {

// Part 0 asks the target. The others ask the voters.
class VotedRun final : public Run {
public:
    VotedRun(PlanPtr plan, std::uint64_t seed, Closer& closer) : plan_(std::move(plan)), seed_(seed), closer_(closer) {}

    std::optional<Verdict> open(const Endpoint& target, const Binding* binding, Fd made) override {
        target_ = target;
        add(plan_, target, binding, std::move(made));
        for (const auto& voter : plan_->voters()) {
            Binding without_header;
            if (binding && voter.address.address.family() == target.address.family())
                without_header.source = binding->source;
            add(voter.plan, voter.address, &without_header, {});
        }
        return result();
    }

    [[nodiscard]] std::uint8_t parts() const override { return static_cast<std::uint8_t>(runs_.size()); }
    [[nodiscard]] int descriptor(std::uint8_t part) const override {
        return runs_[part] ? runs_[part]->descriptor(0) : -1;
    }

    std::optional<Verdict> on_event(std::uint8_t part, std::uint32_t epoll_events) override {
        if (runs_[part]) record(part, runs_[part]->on_event(0, epoll_events));
        return result();
    }

    Verdict on_deadline(Duration timeout) override {
        for (std::size_t part = 0; part < runs_.size(); ++part)
            if (runs_[part]) record(part, runs_[part]->on_deadline(timeout));
        return result().value();
    }

private:
    void add(const PlanPtr& plan, const Endpoint& address, const Binding* binding, Fd made) {
        runs_.push_back(std::make_unique<SocketRun>(plan, address, seed_, closer_));
        record(runs_.size() - 1, runs_.back()->open(address, binding, std::move(made)));
    }

    void record(std::size_t part, std::optional<Verdict> verdict) {
        if (!verdict) return;
        runs_[part].reset();
        if (part == 0)
            own_ = std::move(verdict);
        else
            votes_.push_back(*std::move(verdict));
    }

    [[nodiscard]] std::optional<Verdict> result() const {
        return own_ ? plan_->count_votes(target_, *own_, votes_) : std::nullopt;
    }

    PlanPtr plan_;
    std::uint64_t seed_;
    Closer& closer_;
    Endpoint target_;
    std::vector<std::unique_ptr<Run>> runs_;  // null: it has ended
    std::optional<Verdict> own_;
    std::vector<Verdict> votes_;
};

}  // namespace

std::unique_ptr<Run> make_voted_run(PlanPtr plan, std::uint64_t seed, Closer& closer) {
    return std::make_unique<VotedRun>(std::move(plan), seed, closer);
}

}  // namespace lvs::checkers
