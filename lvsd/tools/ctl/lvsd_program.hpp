// SPDX-License-Identifier: GPL-2.0-or-later
//
// Commands that let the program lvsd do the work. So the program that will read a configuration also checks or writes
// it, and no running lvsd is needed.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::ctl {

// Returns the path of lvsd or lvsd-import: beside lvsctl or in ../sbin. Otherwise it returns `name`, for a search
// in PATH.
[[nodiscard]] std::string find_program(const std::string& name);

// Becomes `PROGRAM ARGUMENTS`. Returns only if the program cannot be started: kFailed, after a message.
[[nodiscard]] int become(const std::string& program, std::vector<std::string> arguments);

// The end of a program. One that cannot be executed has the status 1, and `err` says why.
struct LvsdOutput {
    int status = -1;       // its exit status; -1: it was killed, or no process could be made
    std::string out, err;  // standard output; standard error without the last line end
};

// Runs `lvsd ARGUMENTS`, and waits for its end.
[[nodiscard]] LvsdOutput run_lvsd(std::vector<std::string> arguments);

// Runs a program from the folder of lvsd's helpers, and waits for its end.
[[nodiscard]] LvsdOutput run_helper(const std::string& name, std::vector<std::string> arguments);

// Runs any program, by its path or from PATH, and waits for its end.
[[nodiscard]] LvsdOutput run_tool(const std::string& name, std::vector<std::string> arguments);

// A file without a name that child processes inherit. It is invalid after an error.
[[nodiscard]] Fd memory_file(const std::string& text);

}  // namespace lvs::ctl
