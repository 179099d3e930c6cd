// SPDX-License-Identifier: GPL-2.0-or-later
//
// Says which checks, trackers, providers and witness a dry run may try. Nobody may have reviewed its configuration yet. So it
// starts a program, or logs in with a password or key from a file, only as the running configuration does anyway. Pure.
#pragma once

#include <set>
#include <string_view>
#include <utility>

#include "lvsd/balancing/engine/engine.hpp"

namespace lvs::director {

class DryRunPolicy {
public:
    // The reason for the operator, after "was not tried: ".
    static constexpr std::string_view kReason =
        "only an apply starts a new program, or makes a new login with a password or key from a file";

    // `running` must outlive this object.
    explicit DryRunPolicy(const engine::Engine& running);

    // Returns true if a dry run may try this check. One without a program and without credentials is always allowed.
    // Any other may differ from a running one only in its timing. Its target counts, too: that is the environment of
    // the program, and the receiver of the credentials.
    [[nodiscard]] bool allows(const engine::CheckWanted& wanted) const;

    // Returns true if a dry run may try this witness. Credentials may only go from the running files to the running
    // URLs, under the running authority.
    [[nodiscard]] bool allows(const model::Witness& witness) const;

    // Returns true if a dry run may try this provider, by the same rule for its token.
    [[nodiscard]] static bool allows(const model::Provider& provider, const model::Config& running);

private:
    const std::optional<model::Witness>& witness_;                   // the running one
    std::set<std::pair<Endpoint, model::Check>> privileged_checks_;  // the running ones, without their timing
};

}  // namespace lvs::director
