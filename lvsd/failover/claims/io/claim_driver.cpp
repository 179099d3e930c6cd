// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/claims/io/claim_driver.hpp"

#include "lvsd/api/io/notifier.hpp"

namespace lvs::director {

namespace {

runner::Key key_of_claim(ClaimId id) {
    return {runner::Purpose::claim, std::to_string(std::to_underlying(id))};
}

}  // namespace

void ClaimDriver::reconcile(const Desired& desired) {
    if (!desired.is_serving() || !applied_.is_due(desired.claims)) return;

    const auto& runs = desired.claims.value;
    const auto before = std::exchange(begun_, {});
    for (const auto id : before)
        if (!runs.contains(id)) runner_.cancel(key_of_claim(id));

    for (const auto& [id, command] : runs) {
        begun_.insert(id);
        if (!before.contains(id)) run(id, command);
    }
}

void ClaimDriver::run(ClaimId id, runner::Command command) {
    command.user = or_nobody(command.user);
    runner_.run(key_of_claim(id), std::move(command), [this, id](const runner::CommandEnd& end) {
        on_end_({id, end});
    });
}

}  // namespace lvs::director
