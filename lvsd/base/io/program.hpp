// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs a program of the system and waits for it. This blocks, so the daemon calls it through a BlockingWorker.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

// Runs `argv`, which begins with an absolute path, with `input` as its standard input and only PATH as its environment.
// Returns the output, error output included. Fails with the errno if the program cannot start, and with timed_out if it
// is killed at the `timeout`. Any other end but status 0 gives operation_canceled, with the first line of the output.
[[nodiscard]] Result<std::string> run_program(const std::vector<std::string>& argv, std::string_view input,
                                              Duration timeout);

}  // namespace lvs
