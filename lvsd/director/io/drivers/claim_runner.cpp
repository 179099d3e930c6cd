// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/claim_runner.hpp"

#include "lvsd/director/io/drivers/notifier.hpp"

namespace lvs::director {

void ClaimRunner::reconcile(const ClaimRuns& runs) {
    const auto key_of = [](ClaimId id) {
        return runner::Key{runner::Purpose::claim, std::to_string(std::to_underlying(id))};
    };
    const auto before = std::exchange(begun_, {});
    for (const auto id : before)
        if (!runs.contains(id)) runner_.cancel(key_of(id));
    for (const auto& run : runs) {
        const auto id = run.first;
        begun_.insert(id);
        if (before.contains(id)) continue;
        auto command = run.second;
        command.user = or_nobody(command.user);
        runner_.run(key_of(id), std::move(command), [this, id](const runner::CommandEnd& end) { on_end_({id, end}); });
    }
}

}  // namespace lvs::director
