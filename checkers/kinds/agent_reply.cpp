// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/agent_reply.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "checkers/reason.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {

namespace {

struct Answer {
    std::optional<bool> healthy;
    std::optional<std::uint16_t> weight;
    Advice advice = Advice::none;
    std::vector<std::string_view> known_words;
};

// Returns whether the word has a meaning.
bool read_word(std::string_view word, Answer& answer) {
    if (word.ends_with('%')) {
        const auto percent = parse_number(word.substr(0, word.size() - 1));
        if (percent && *percent <= 1000) {
            answer.weight = static_cast<std::uint16_t>(*percent);
            return true;
        }
    }

    if (word == "up" || word == "ready") {
        answer.healthy = true;
    } else if (word == "drain") {
        answer.advice = std::max(answer.advice, Advice::drain);
    } else if (word == "maint") {
        answer.advice = Advice::maint;
    } else if (word == "down" || word == "fail" || word == "fail(ed)" || word == "failed" || word == "stopped") {
        answer.healthy = false;
    } else {
        return false;
    }
    return true;
}

Answer read_answer(std::string_view line) {
    Answer answer;
    for (const auto word : split_words(line.substr(0, line.find('#')), " \t,"))
        if (read_word(lower_case(std::string(word)), answer)) answer.known_words.push_back(word);
    return answer;
}

}  // namespace

std::string known_words(std::string_view line) {
    return fmt::format("{}", fmt::join(read_answer(line).known_words, " "));
}

Verdict evaluate_agent_reply(std::string_view line, std::string_view who, std::string_view sent) {
    const auto answer = read_answer(line);
    const auto shown = excerpt(without_echo(line, sent));
    const auto said = fmt::format("{} says {}", who, shown);

    if (answer.advice != Advice::none) {  // the operator wants this, so it is no failure
        auto verdict = Verdict::good(said);
        verdict.weight_percent = std::uint16_t{0};
        verdict.advice = answer.advice;
        return verdict;
    }

    if (answer.healthy == false) return Verdict::bad(said);
    if (!answer.healthy && !answer.weight)
        return Verdict::bad("expected up, down, drain, maint or a percentage, got " + shown);

    auto verdict = Verdict::good(said);
    verdict.weight_percent = answer.weight;
    return verdict;
}

}  // namespace lvs::checkers
