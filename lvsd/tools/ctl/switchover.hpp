// SPDX-License-Identifier: GPL-2.0-or-later
//
// The planned move of all virtual routers, for `lvsctl switchover` and `lvsctl drain --director`. Private to lvsctl.
#pragma once

#include <string>

#include "lvsd/tools/ctl/command.hpp"

namespace lvs::ctl {

struct HandoverOptions {
    bool force = false;  // even if no other director is ready
    bool is_dry_run = false;
    std::string timeout = "30s";  // for another director to become master; a valid duration
};

// Makes another director master of every router that this one is master of in `before`, and waits until it is. Prints
// its progress and its errors, and returns the exit status. Without such a router it does nothing.
[[nodiscard]] int hand_over(const Context& context, const status::Snapshot& before, const HandoverOptions& options);

}  // namespace lvs::ctl
