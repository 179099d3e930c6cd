// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds other programs on the ports that lvsd-proxy needs.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lvsd/config/config.hpp"

namespace lvs::preflight {

// Returns the addresses of all listening TCP sockets in this network namespace.
// A table of /proc/net that cannot be read counts as empty.
[[nodiscard]] std::set<Endpoint> read_listeners();

// Returns a warning, with `path` as its file, for each service of lvsd-proxy on whose port another program listens.
//
// The sockets of a running lvsd do not count, because an operator checks a file before a reload. Neither do those whose
// process the caller may not inspect, so only root sees the programs of other users. It searches all processes, so the
// running daemon does not call this.
[[nodiscard]] std::vector<config::Diagnostic> port_warnings(const model::Config& config, const std::string& path);

}  // namespace lvs::preflight
