// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the text of a script, and finds what fails under lvsd. It compares words and runs nothing. So it misses a
// command that the script computes, and anything in a compiled program.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace lvs {

// The beginning of a regular file. Absent: there is no such file, or it cannot be read.
using ReadScript = std::function<std::optional<std::string>(const std::string& path)>;

struct ScriptFault {
    enum class Kind : std::uint8_t { cannot_start, needs_keepalived };
    Kind kind = Kind::cannot_start;
    std::string text;  // "PATH:LINE: the fault; the remedy". It quotes no command, because that can have a secret.
};

// Returns the faults of a command, its script, and the scripts that these name: at most 64 files. The list is empty if
// it finds none. A missing or unreadable program is no fault here.
[[nodiscard]] std::vector<ScriptFault> script_faults(const std::vector<std::string>& argv, const ReadScript& read);

// Returns the first command that names HAProxy's process, unit or socket, as the subject of a sentence: "PATH:LINE:
// this line", or "the command". It reads the same files as script_faults(). Absent: there is no such command.
[[nodiscard]] std::optional<std::string> use_of_haproxy(const std::vector<std::string>& argv, const ReadScript& read);

// The absolute paths of the programs that `sh -c` or keepalived-notify starts for this command.
// The list is empty for any other command.
[[nodiscard]] std::vector<std::string> wrapped_programs(const std::vector<std::string>& argv);

// Returns the files whose code a command runs, as far as its words show them: the program, the interpreter in its #!
// line, and the script or program that it gives to a shell, an interpreter, or a wrapper such as env(1). The programs
// that a script starts are not among them.
[[nodiscard]] std::set<std::string> code_files(const std::vector<std::string>& argv, const ReadScript& read);

}  // namespace lvs
