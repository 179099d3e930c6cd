// SPDX-License-Identifier: GPL-2.0-or-later
//
// The common part of the probes for Redis and for its Sentinels. Source: "Redis serialization protocol".
#pragma once

#include <initializer_list>

#include "checkers/kinds/database.hpp"
#include "checkers/kinds/dialog.hpp"

namespace lvs::checkers {

// Encodes a command as an array of bulk strings.
[[nodiscard]] std::string redis_command(std::initializer_list<std::string_view> words);

// Sends AUTH if there is an account, and then the first command. No reason quotes the password.
class RedisConversation : public Conversation {
protected:
    // `expected` describes the answer for reasons, and is a literal.
    RedisConversation(const Account& account, std::string command, std::string_view expected,
                      std::string_view goodbye = {});

    // Sends a further command. `expected` describes its answer, and is a literal.
    void ask(std::string_view command, std::string_view expected);

    // Gets each line of the server, except for the answer to AUTH.
    virtual void on_line(const std::string& line) = 0;

    // Returns the failed verdict for the last line, which is not the expected answer.
    [[nodiscard]] Verdict refusal(const std::string& line) const;

    const Account& account_;

private:
    void on_message(const std::string& line) final;
    [[nodiscard]] std::string mismatch() const final;

    std::string after_login_;  // the first command, until it is sent
    std::string_view expected_;
    std::string got_;
};

// Returns the keys that configure the Sentinels of a redis check.
[[nodiscard]] std::span<const KeySpec> sentinel_keys();

// Returns the plan `server`, with the Sentinels as its voters if the check has any. Fails if their keys are invalid.
[[nodiscard]] Result<PlanPtr> with_sentinels(PlanPtr server, const Params& params);

}  // namespace lvs::checkers
