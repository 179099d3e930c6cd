// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/runner/io/outside.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <vector>

#include "lvsd/base/io/fd_link.hpp"

namespace lvs::runner {
namespace {

void await_readable(int fd) {
    pollfd wanted{.fd = fd, .events = POLLIN, .revents = 0};
    static_cast<void>(TEMP_FAILURE_RETRY(::poll(&wanted, 1, -1)));
}

// The default of systemd must not replace a PATH from an EnvironmentFile= of this unit.
bool is_usual_path(const std::string& assignment) {
    const std::string usual = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";
    return assignment == usual || assignment == usual + ":/sbin:/bin";
}

Result<void> join_network(const std::string& path) {
    std::error_code ignored;
    if (std::filesystem::equivalent(path, "/proc/self/ns/net", ignored)) return {};
    const Fd network(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!network || ::setns(network.get(), CLONE_NEWNET) != 0) return fail_errno(errno, "enter " + path);
    return {};
}

}  // namespace

Result<void> pass_link(int link, const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    const Fd other(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    if (!other || ::connect(other.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        return fail_errno(errno, "`script_sandbox = false` needs lvsd-scripts.socket: connect to " + path);

    const std::array<std::uint8_t, 1> byte{};
    if (const std::array<Fd, 1> fds{Fd(link)}; send_message(other.get(), byte, fds) < 0)
        return fail_errno(errno, "send to " + path);
    await_readable(other.get());
    return {};
}

Result<void> accept_link(int link) {
    ucred sender{};
    socklen_t size = sizeof sender;
    if (::getsockopt(STDIN_FILENO, SOL_SOCKET, SO_PEERCRED, &sender, &size) != 0 || sender.uid != 0)
        return fail(std::errc::permission_denied, "accept a caller");

    if (::dup2(STDIN_FILENO, link) != link) return fail_errno(errno, "reserve a descriptor");
    await_readable(STDIN_FILENO);
    std::array<std::uint8_t, 1> byte{};
    std::vector<Fd> fds;
    if (receive_message(STDIN_FILENO, byte, fds) != 1 || fds.size() != 1 || ::dup2(fds[0].get(), link) != link)
        return fail(std::errc::bad_message, "receive the link");

    const auto folder = "/proc/" + std::to_string(sender.pid);
    std::ifstream environment(folder + "/environ");
    if (!environment) return fail_errno(errno, "read the environment of lvsd");
    for (std::string assignment; std::getline(environment, assignment, '\0');)
        if (!is_usual_path(assignment)) set_variable(assignment);
    return join_network(folder + "/ns/net");
}

void set_variable(const std::string& assignment) {
    const auto equals = assignment.find('=');
    if (equals != std::string::npos) ::setenv(assignment.substr(0, equals).c_str(), &assignment[equals + 1], 1);
}

void remove_daemon_variables() {
    for (const char* name :
         {kSocketVariable, "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "GLIBC_TUNABLES", "JOURNAL_STREAM",
          "RUNTIME_DIRECTORY", "STATE_DIRECTORY", "LOGS_DIRECTORY", "CONFIGURATION_DIRECTORY"})
        ::unsetenv(name);
}

}  // namespace lvs::runner
