// SPDX-License-Identifier: GPL-2.0-or-later
//
// Opens a listening TCP or Unix socket. Private to lvs_metrics_io.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::metrics {

// Returns a non-blocking TCP socket that listens, or the error of the system call. An IPv6 socket takes no IPv4.
[[nodiscard]] Result<Fd> listen_on(const Endpoint& endpoint);

// Returns a non-blocking Unix socket with mode 0666 that listens. It replaces a stale socket file. A missing directory,
// a socket in use, and any other file at `path` are errors.
[[nodiscard]] Result<Fd> listen_on(const std::string& path);

// Removes the file at `path` if it is a socket. It ignores all errors.
void remove_socket(const std::string& path);

}  // namespace lvs::metrics
