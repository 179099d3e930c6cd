// SPDX-License-Identifier: GPL-2.0-or-later
//
// The outcome of the one command that this process runs. A command records its document, its failure and its effect
// here. With --json, main.cpp then prints them as one JSON document (lvsd/api/dbus/api.md, "The JSON of lvsctl").
// Private to lvsctl.
#pragma once

#include <string>

#include "lvsd/tools/ctl/command.hpp"

namespace lvs::ctl {

// Records the JSON document of the command. Returns kDone.
int report_json(std::string document);

// Prints the text on standard error, and records it as the reason of the failure. Returns `status`.
int report_failure(const std::string& text, int status = kFailed);

// Prints on standard error why lvsd refused, or that it cannot be reached and what to do. Returns kFailed.
int report_error(const Error& error);

// Records the member `changed` of the JSON document, which must be an object. Every command that can change something
// calls this before it returns kDone.
void report_changed(bool has_changed);

// The document with the members `error` and `changed`, as one line. Empty: nothing was recorded, as after a stream.
[[nodiscard]] std::string outcome_json();

}  // namespace lvs::ctl
