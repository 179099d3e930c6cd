// SPDX-License-Identifier: GPL-2.0-or-later
//
// One question to all connected members, with their answers. Pure.
#pragma once

#include <algorithm>
#include <map>
#include "lvsd/cluster/replication/replica.hpp"

namespace lvs::cluster {

template <class Answer>
class Poll {
public:
    // A poll of nobody. It is over from the start.
    Poll() = default;

    // Sends `question` to each connected member. Answers that have not come at `deadline` are not waited for.
    Poll(Replica& replica, const Message& question, Time deadline) : deadline_(deadline) {
        for (const auto member : replica.connected()) {
            awaited_.emplace(member, replica.epoch(member));
            replica.send(member, question);
        }
    }

    // Records the answer, unless that member was not asked or has answered before.
    void on_answer(DirectorId member, Answer answer) {
        if (awaited_.erase(member) != 0) answers_.emplace(member, std::move(answer));
    }

    // Returns true if no further answer is to be expected. A question is lost with the connection that it was sent on.
    [[nodiscard]] bool is_over(Time now, const Replica& replica) const {
        const auto can_answer = [&replica](const auto& each) { return replica.epoch(each.first) == each.second; };
        return now >= deadline_ || std::ranges::none_of(awaited_, can_answer);
    }

    // Returns the answer of this member; null if it has given none.
    [[nodiscard]] const Answer* answer_of(DirectorId member) const {
        const auto found = answers_.find(member);
        return found == answers_.end() ? nullptr : &found->second;
    }

    [[nodiscard]] const std::map<DirectorId, Answer>& answers() const { return answers_; }
    [[nodiscard]] Time deadline() const { return deadline_; }

private:
    std::map<DirectorId, std::uint64_t> awaited_;  // each with Replica::epoch() at the time of the question
    std::map<DirectorId, Answer> answers_;
    Time deadline_{};
};

}  // namespace lvs::cluster
