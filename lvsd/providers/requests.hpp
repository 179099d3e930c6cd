// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of lvsd's end of lvsd-provider: which commands the worker needs, which of its answers count, and which
// request has waited too long. io/client.hpp carries them out.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "lvsd/providers/wire.hpp"

namespace lvs::providers {

inline constexpr Duration kAnswerTimeout = std::chrono::milliseconds(9500);

class Requests {
public:
    // Replaces the providers and the requests. The commands that follow concern only those that have changed.
    void configure(Time now, std::vector<model::Provider> providers, const std::vector<model::ListRequest>& requests);

    // Replaces the pending commands with the whole state, for a worker that has just started.
    void on_new_worker();

    // Takes a report of the worker. It drops an answer that nobody waits for, because a command may have crossed it.
    // Fails for an answer that no correct worker sends.
    [[nodiscard]] Result<void> on_piece(wire::Piece piece);

    // Answers each list that the worker should read with this problem, and without servers.
    void fail_all(const std::string& problem);

    // Answers each request that has waited for kAnswerTimeout with a problem.
    void advance(Time now);

    // Returns when advance() is due next, or nothing if it has no work.
    [[nodiscard]] std::optional<Time> deadline() const { return deadline_; }

    // Returns the commands for the worker, in their order, and forgets them.
    [[nodiscard]] std::vector<wire::Command> take_commands() { return std::exchange(commands_, {}); }

    // Removes and returns an answer for lvsd. Only the latest answer of each list waits here.
    [[nodiscard]] std::optional<model::ListAnswer> take_answer();

    [[nodiscard]] bool has_answer() const { return !answers_.empty(); }

private:
    struct Entry {
        std::uint32_t round = 0;
        bool follows = true;
        bool had_servers = false;   // an answer of this round had at least one
        std::optional<Time> due{};  // absent: this round has been answered
        std::string failure{};      // the problem of the last answer, if that had no servers

        [[nodiscard]] bool is_watched() const { return follows || !had_servers; }
    };

    void update(Time now, const model::ListRequest& request);
    void accept(model::ListAnswer answer);

    std::vector<model::Provider> providers_;
    std::map<model::ListId, Entry> entries_;
    std::optional<Time> deadline_;
    std::optional<model::ListAnswer> partial_;  // the pieces so far
    std::vector<wire::Command> commands_;
    std::map<model::ListId, model::ListAnswer> answers_;
};

}  // namespace lvs::providers
