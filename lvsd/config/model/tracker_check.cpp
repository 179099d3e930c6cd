// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/tracker_check.hpp"

#include <string>
#include <utility>

namespace lvs::model {

std::optional<Check> check_of(const Tracker& tracker, const Global& global) {
    const auto check = [&tracker](std::string kind, Params params) {
        params.emplace(kIsTracker, true);
        return Check{.kind = std::move(kind),
                     .interval = tracker.interval,
                     .timeout = tracker.timeout,
                     .rise = tracker.rise,
                     .fall = tracker.fall,
                     .params = std::move(params)};
    };

    switch (tracker.kind) {
        case TrackerKind::check: {
            auto own = tracker.check;
            if (own.kind == "file") own.params.emplace(kIsTracker, true);  // so it means the same as `file`
            return own;
        }
        case TrackerKind::file:
            return check("file", {{"path", tracker.target}});
        case TrackerKind::process:
            return check("process", {{"name", tracker.target}});
        case TrackerKind::route:
            return check("route", {{"to", tracker.route}, {"table", std::int64_t{tracker.table}}});
        case TrackerKind::script:
            return check("script", {{"command", tracker.script},
                                    {"user", (tracker.user.empty() ? global.checker_user : tracker.user) + ",nobody"},
                                    {std::string(kIsSandboxed), global.script_sandbox}});
        default:
            return std::nullopt;
    }
}

}  // namespace lvs::model
