// SPDX-License-Identifier: GPL-2.0-or-later
//
// Carries out `lvsd run`. Both functions print their errors, and return the exit status: 0, 1 after a failure, or 2 for
// a wrong request.
#pragma once

#include <functional>

#include "lvsd/director/io/run.hpp"
#include "lvsd/tools/run/run.hpp"

namespace lvs::run {

// Prints the lvsd.toml on standard output.
[[nodiscard]] int print_config(const Request& request);

// Runs `daemon` in a child until Ctrl-C, and again after a crash. Its configuration and its state are in a temporary
// folder, which is removed at the end. The function returns in the parent and in each child.
using Daemon = std::function<int(const director::Options&)>;
[[nodiscard]] int serve(const Request& request, director::Options options, const Daemon& daemon);

}  // namespace lvs::run
