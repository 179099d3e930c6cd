// SPDX-License-Identifier: GPL-2.0-or-later
//
// Evaluates a line in which an agent, a script or a file gives the state of a server, as for HAProxy's agent checks: up
// or ready; down, fail, failed or stopped; drain; maint; a percentage of the configured weight, as in "75%". A line can
// combine several words, separated by spaces, tabs and commas. Text after '#' is ignored.
#pragma once

#include <string>
#include <string_view>

#include "checkers/checkers.hpp"

namespace lvs::checkers {

// Returns the verdict on a line. "drain" and "maint" pass with weight 0, whatever else the line says. Otherwise it
// fails for "down" and its synonyms, and if no word has a meaning. A percentage of at most 1000 sets the weight.
// `who`, as in "the agent", begins the reason. The reason repeats no word of `sent`.
[[nodiscard]] Verdict evaluate_agent_reply(std::string_view line, std::string_view who, std::string_view sent = {});

// Returns the words of the line that have a meaning, with a blank between them.
[[nodiscard]] std::string known_words(std::string_view line);

}  // namespace lvs::checkers
