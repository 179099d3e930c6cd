// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the routes that a routing daemon announces. It keeps them as desired, and repairs them in every
// `reconcile_interval`. Thread: the loop.
#pragma once

#include <functional>
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/driver.hpp"

namespace lvs::director {

class ExportDriver final : public Driver {
public:
    ExportDriver(asio::io_context& loop, std::function<void(events::Event)> emit)
        : emit_(std::move(emit)), timer_(loop) {}

    // Writes Desired::exports if they have changed, and removes our routes from a former table. A failure causes an
    // event, and stays in failure() until a write succeeds.
    void reconcile(const Desired& desired) override;

    // Ends the repairs if lvsd detaches, because the warden then guards the routes. It removes no route.
    void stop(const Desired& desired) override;

    // Makes the kernel's routes equal the desired ones now, and restarts the interval. Does nothing without a table. An
    // error goes to failure().
    void repair();

    // Returns why the last write has failed; empty if it has not.
    [[nodiscard]] const std::string& failure() const { return failure_; }

private:
    void write(const announce::Exports& exports);

    std::function<void(events::Event)> emit_;
    Timer timer_;
    Applied applied_;
    announce::Exports exports_;
    Duration interval_{};
    std::string failure_;
};

}  // namespace lvs::director
