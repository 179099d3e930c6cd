// SPDX-License-Identifier: GPL-2.0-or-later
//
// Confines a worker in case an attacker controls it: no privileges, no files, no processes. In the order of use:
//
//   raise_file_limit()   needs privileges
//   drop_privileges()    changes to another user without groups and capabilities, which cannot get new ones; turns core
//                        dumps off; makes the worker die with its parent
//   install_seccomp()    installs a seccomp filter that allows sockets, epoll, memory and clocks; any other system call
//                        kills the process
//
// The library lvs_sandbox has nothing else, so a worker links no part of lvsd that it does not need.
#pragma once

#include <sys/types.h>

#include "lvsd/base/base.hpp"

namespace lvs {

// Sets the soft limit on open files to `wanted`, or to the hard limit if that is lower and cannot be raised. Returns
// the new limit, or 0 if the limits cannot be read.
[[nodiscard]] std::uint32_t raise_file_limit(std::uint32_t wanted);

// The name for `--user` with which a worker of root stays root. It still loses all capabilities.
inline constexpr const char* kSameUser = "=";

struct Identity {
    uid_t user = 65534;
    gid_t group = 65534;
};
struct WorkerArguments {
    pid_t parent = 0;
    Identity identity;  // nobody, if the machine has no such user or it is root; root only for kSameUser
};

// Parses `PROGRAM --parent PID [--user NAME]`, and returns nothing for any other form. An unknown NAME is no error. The
// worker looks the name up, so that lvsd never waits for a name service.
[[nodiscard]] std::optional<WorkerArguments> parse_worker_arguments(int argc, char** argv);

// The body of a worker's main(). If lvsd has started the process, it closes all files but the link and calls `serve`.
// It exits with 0; with 1 after an error of `serve`, which it prints; and with 2 if somebody else has started it.
[[noreturn]] void worker_main(const char* name, int argc, char** argv, Result<void> (*serve)(const WorkerArguments&));

// Drops all capabilities for good, turns core dumps off, and makes the process die with `parent`. Only root also
// changes to `identity`. Fails with the errno of a step, or with no_such_process if `parent` is no longer its parent.
[[nodiscard]] Result<void> drop_privileges(const Identity& identity, pid_t parent);

// With Landlock: afterwards the process can open only the files in `folder` and its own in memory. Call it after
// drop_privileges() and before the first thread. It does nothing if the kernel has no Landlock.
// It fails with the errno if Landlock refuses the rules. A missing `folder` is no error.
[[nodiscard]] Result<void> hide_files_except(const char* folder);

enum class Sandbox : std::uint8_t {
    checker,
    proxy,  // may also accept connections, and splice them
    link,   // may also accept connections, and run a loop of Asio that exists already
    // May also start threads, make files in memory, and open files to read them; see hide_files_except(). Any other
    // system call fails with ENOSYS, because the vendors' libraries try many things that they do not need.
    dbchecker,
    provider,  // like dbchecker, and may run a loop of Asio that exists already
    sampler,   // may only read from a socket that it gets, and can make none. It sends to nobody but lvsd
};

// Restricts all threads of the process to the system calls of this sandbox, for good. Any other call kills the process,
// except in Sandbox::dbchecker and Sandbox::provider. Fails if the filter cannot be built or loaded.
[[nodiscard]] Result<void> install_seccomp(Sandbox sandbox = Sandbox::checker);

}  // namespace lvs
