// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds running processes in /proc.
#pragma once

#include <string>

namespace lvs {

// Returns the PID of a running process with this name, or 0. A name with a slash is the path of the executable. Where
// the kernel denies access to the executable of a process, its name and its command line decide.
[[nodiscard]] int find_process(const std::string& name);

// Returns true if /proc hides process 1, and so those of other users, even from the group of its mount option `gid`.
[[nodiscard]] bool processes_are_hidden();

}  // namespace lvs
