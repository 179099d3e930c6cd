// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs a program of the system and waits for it. This blocks, so the daemon calls it through a BlockingWorker.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

// `argv` begins with an absolute path. Returns the output, error output included. Fails if the program cannot start, is
// killed at the `timeout`, or has an exit status other than 0; the error then has the first line of the output.
[[nodiscard]] Result<std::string> run_program(const std::vector<std::string>& argv, std::string_view input,
                                              Duration timeout);

}  // namespace lvs
