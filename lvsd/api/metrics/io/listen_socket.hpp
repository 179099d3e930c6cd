// SPDX-License-Identifier: GPL-2.0-or-later
//
// Opens a listening TCP or Unix socket. Private to lvs_metrics_io.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::metrics {

[[nodiscard]] Result<Fd> listen_on(const Endpoint& endpoint);

// Replaces a stale socket file. Any other file at `path` is an error.
[[nodiscard]] Result<Fd> listen_on(const std::string& path);

// Removes the file of such a socket, and nothing else.
void remove_socket(const std::string& path);

}  // namespace lvs::metrics
