// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl config new: asks five questions and writes a configuration that `lvsd --check` accepts. The questions and the
// text are pure (first_config()); the command reads the answers from standard input, one a line.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lvsd/ctl/command.hpp"

namespace lvs::ctl {

struct Answers {
    std::string address;    // "192.0.2.10/24"
    std::string interface;  // "eth0"
    bool is_preferred = true;
    std::vector<std::string> servers;  // "10.0.0.11"; empty: a program on this machine answers
    std::string port;                  // with servers
    std::string process;               // without servers; may be empty
};

// The mistake in an answer; empty: nothing. `number` is that of the question, from 1.
[[nodiscard]] std::string take_answer(Answers& answers, int number, std::string_view text);
[[nodiscard]] std::string question(const Answers& answers, int number);
// The answer to an empty line; empty: there is none.
[[nodiscard]] std::string usual_answer(const Answers& answers, int number);
inline constexpr int kQuestions = 5;

[[nodiscard]] std::string first_config(const Answers& answers);

class ConfigNew : public Command {
public:
    void declare(CLI::App& app) override;
    int run(const Context& context) override;

private:
    std::string file_ = "/etc/lvsd/lvsd.toml";
};

}  // namespace lvs::ctl
