// SPDX-License-Identifier: GPL-2.0-or-later
//
// The body of Patroni's answers to /primary and /replica. Their status code alone does not say whether PostgreSQL runs.
#pragma once

#include <optional>
#include <string_view>

namespace lvs::checkers {

struct PatroniStatus {
    bool is_stopped = false;   // PostgreSQL does not run, or does not take connections yet
    bool is_replica = false;   // it runs as a replica
    bool is_excluded = false;  // the tag noloadbalance
};

// Returns nothing if the body is not from Patroni.
[[nodiscard]] std::optional<PatroniStatus> read_patroni(std::string_view body);

}  // namespace lvs::checkers
