// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/program.hpp"

#include <fmt/core.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <csignal>

#include "lvsd/base/io/exec_words.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs {
namespace {

Result<pid_t> spawn_with(const std::vector<std::string>& argv, const Fd& input, const Fd& output) {
    posix_spawn_file_actions_t files{};
    posix_spawn_file_actions_init(&files);
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
        posix_spawn_file_actions_adddup2(&files, (fd == STDIN_FILENO ? input : output).get(), fd);
    pid_t pid = -1;
    const int error = ::posix_spawn(&pid, argv.front().c_str(), &files, nullptr, exec_words(argv).data(),
                                    exec_words({"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}).data());
    posix_spawn_file_actions_destroy(&files);
    if (error != 0) return fail_errno(error, "run " + argv.front());
    return pid;
}

}  // namespace

Result<std::string> run_program(const std::vector<std::string>& argv, std::string_view input, Duration timeout) {
    const Fd in(::memfd_create("input", MFD_CLOEXEC)), out(::memfd_create("output", MFD_CLOEXEC));
    if (!in || !out || ::pwrite(in.get(), input.data(), input.size(), 0) != std::ssize(input))
        return fail_errno(errno, "run " + argv.front());

    const auto pid = spawn_with(argv, in, out);
    if (!pid) return std::unexpected(pid.error());

    const Fd process(static_cast<int>(::syscall(SYS_pidfd_open, *pid, 0)));
    pollfd ended{process.get(), POLLIN, 0};
    const bool is_late = process && ::poll(&ended, 1, milliseconds_of(timeout)) == 0;
    if (is_late) ::kill(*pid, SIGKILL);
    int status = -1;
    while (::waitpid(*pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (is_late) return fail(std::errc::timed_out, "run " + argv.front());

    auto text = read_file(fmt::format("/proc/self/fd/{}", out.get()));
    if (!text || status == 0) return text;
    return fail(std::errc::operation_canceled, fmt::format("{}: {}", argv.front(), text->substr(0, text->find('\n'))));
}

}  // namespace lvs
