// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds an interface by its name, without waiting. An ioctl with the name of a missing interface makes the kernel run
// modprobe and wait for it, if the caller has CAP_NET_ADMIN (dev_load() in net/core/dev_ioctl.c). if_nametoindex(3) is
// such an ioctl. SO_BINDTODEVICE only searches. Header-only.
#pragma once

#include <sys/socket.h>

#include <string>

#include "lvsd/base/io/fd.hpp"

namespace lvs {

// Returns the index of the interface in the network namespace of the calling thread. Returns 0 if there is no such
// interface, or after any other error.
[[nodiscard]] inline unsigned interface_index(const std::string& name) {
    const Fd any(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    unsigned index = 0;
    socklen_t size = sizeof index;
    if (::setsockopt(any.get(), SOL_SOCKET, SO_BINDTODEVICE, name.data(), static_cast<socklen_t>(name.size())) == 0)
        ::getsockopt(any.get(), SOL_SOCKET, SO_BINDTOIFINDEX, &index, &size);
    return index;
}

}  // namespace lvs
