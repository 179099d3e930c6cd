// SPDX-License-Identifier: GPL-2.0-or-later
//
// The five questions of `lvsctl config new`, and the file that the answers make. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace lvs::ctl {

struct Answers {
    std::string address;    // "192.0.2.10/24"
    std::string interface;  // "eth0"
    bool is_preferred = true;
    std::vector<std::string> servers;  // "10.0.0.11"; empty: a program on this machine answers
    std::string port;                  // with servers
    std::string process;               // without servers; may be empty
};

// Stores an answer. Returns an error message, or an empty string if the answer is valid. `number` counts the questions
// from 1.
[[nodiscard]] std::string take_answer(Answers& answers, int number, std::string_view text);
[[nodiscard]] std::string question(const Answers& answers, int number);
// The default answer; empty if there is none.
[[nodiscard]] std::string usual_answer(const Answers& answers, int number);
inline constexpr int kQuestions = 5;

// `key_file`: the absolute path of the key of the cluster.
[[nodiscard]] std::string first_config(const Answers& answers, const std::string& key_file);

}  // namespace lvs::ctl
