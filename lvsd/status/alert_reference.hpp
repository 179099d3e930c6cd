// SPDX-License-Identifier: GPL-2.0-or-later
//
// The meaning of each kind of alert, for `lvsd --print-alerts` and the reference that is made of it.
#pragma once

#include <string>

namespace lvs::status {

// Returns a JSON array with one object for each row of kAlertKinds: {"kind": text, "urgent": boolean, "meaning": text}.
// A meaning consists of whole sentences, and has keys and commands in backticks.
[[nodiscard]] std::string alert_reference();

}  // namespace lvs::status
