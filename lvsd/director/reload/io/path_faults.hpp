// SPDX-License-Identifier: GPL-2.0-or-later
//
// Tries the paths of a configuration before lvsd uses them, for `lvsd --check` and for the plan.
#pragma once

#include <string>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/host/preflight/configured_paths.hpp"

namespace lvs::director {

// Returns the paths that lvsd/base/io/resolved_path.hpp refuses, and the access logs that would damage one of lvsd's
// files. A path that is only missing is no fault here, because it may appear later. It blocks, and changes nothing.
//
// `loaded`: has a configuration.
// `main_file`, `state_dir`: as the daemon has them; `loaded` may come from a draft in another place.
[[nodiscard]] std::vector<preflight::PathFault> refused_paths(const config::Loaded& loaded,
                                                              const std::string& main_file,
                                                              const std::string& state_dir);

// Returns a sentence for each TOML file of `loaded` that the same rule does not let lvsd replace, and one if it refuses
// new files in `log_dir`, which may be empty. lvsd serves all the same.
[[nodiscard]] std::vector<std::string> refused_writes(const config::Loaded& loaded, const std::string& log_dir);

// Returns the access logs that the kernel would not let this process open. Only the daemon can know that, because
// systemd makes its folders and its sandbox.
[[nodiscard]] std::vector<preflight::PathFault> unwritable_logs(const model::Config& config);

}  // namespace lvs::director
