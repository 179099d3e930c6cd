// SPDX-License-Identifier: GPL-2.0-or-later
//
// The words for a Ranking. Pure.
#pragma once

#include <string>
#include <vector>

#include "lvsd/failover/ranking/ranking.hpp"
#include "lvsd/failover/routers/router_groups.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// Returns why `worse` comes after `better`, as a clause that follows its name: "reaches no server of web".
[[nodiscard]] std::string why_behind(const Candidate& worse, const Candidate& better, const RouterGroup& group);

// Returns why a switchover from `master` to `backup` would harm clients, in the same form. Empty: it would not.
[[nodiscard]] std::string why_not_ready(const Candidate& backup, const Candidate& master, const RouterGroup& group);

// Returns the ranking for the status. `own_name` is that of the candidate without a name.
[[nodiscard]] std::vector<status::RankedDirector> shown(const Ranking& ranking, const RouterGroup& group,
                                                        const std::string& own_name);

}  // namespace lvs::director
