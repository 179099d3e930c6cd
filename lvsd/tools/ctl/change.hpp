// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shared by the commands that change something. Private to lvsctl.
#pragma once

#include <boost/json.hpp>
#include <string>

#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

namespace lvs::ctl {

inline constexpr std::uint64_t kLong = 120'000'000;  // microseconds; lvsd needs long to plan a large file

// Asks lvsd with the deadline kLong. On a terminal it says after two seconds what it waits for. It returns and fails as
// ask() does.
[[nodiscard]] Result<std::string> ask_patiently(const Source& source, MethodCall question, std::string_view waits_for);

// Returns a duration such as "30s" in microseconds. An empty text gives 0. Any other text must pass is_duration().
[[nodiscard]] std::uint64_t microseconds(const std::string& span);

// Refuses a duration of 0, because on D-Bus it means "never".
[[nodiscard]] CLI::Validator is_not_zero();

// Returns a JSON string after printable(). Throws if the value is no string.
[[nodiscard]] std::string text_of(const boost::json::value& text);

// Adds the flag --dry-run, which sets `is_dry_run`.
void declare_dry_run(CLI::App& app, bool& is_dry_run);

// Prints the answer of a dry run. Returns kFailed if a director would refuse the command. Throws if the answer is not
// the expected JSON.
[[nodiscard]] int report_dry_run(const Context& context, const std::string& answer);

// The state from which --json derives `changed`. Nothing without --json, or if lvsd does not give it.
[[nodiscard]] std::optional<status::Overview> state_for_json(const Context& context,
                                                             const status::Selection& selection = {});

// Warns if a command for all directors has reached only this one, because it is no member of a cluster.
void warn_of_other_directors(const Context& context);

// Where a command has arrived, as lines; empty without other members. It warns if lvsd could not store the command.
[[nodiscard]] std::string arrival_text(const boost::json::value& answer);

}  // namespace lvs::ctl
