// SPDX-License-Identifier: GPL-2.0-or-later
//
// A normal user, or root in a container, lacks some rights. A test that needs one begins with LVS_NEEDS().
#pragma once

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/socket_options.hpp"

#define LVS_NEEDS(condition) \
    if (!(condition)) GTEST_SKIP() << "needs root with all capabilities, IPv6, iproute2, nftables and iptables"

namespace lvs::rights {

inline bool is_root() {
    return ::geteuid() == 0;
}

inline bool may_mark_packets() {
    const Fd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return set_option(fd.get(), SOL_SOCKET, SO_MARK, 1);
}

inline bool may_open_raw_sockets() {
    return static_cast<bool>(Fd(::socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP)));
}

inline bool has_ipv6() {
    const Fd fd(::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    sockaddr_in6 address{};
    address.sin6_family = AF_INET6;
    address.sin6_addr = in6addr_loopback;
    return ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

// The PATH of a normal user lacks the programs of an administrator.
inline std::string with_sbin(const std::string& command) {
    return "PATH=$PATH:/usr/sbin:/sbin; " + command;
}

inline bool has_program(const std::string& name) {
    return std::system(with_sbin("command -v " + name + " >/dev/null").c_str()) == 0;
}

// Moves this process into a new one. A normal user becomes root there, so that the programs it starts have the rights too.
inline bool enter_network_namespace() {
    if (is_root()) return ::unshare(CLONE_NEWNET) == 0;
    const auto user = ::geteuid();
    if (::unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0) return false;
    std::ofstream("/proc/self/uid_map") << "0 " << user << " 1\n";
    return is_root();
}

inline bool may_enter_network_namespace() {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(enter_network_namespace() ? 0 : 1);
    int status = 0;
    return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace lvs::rights
