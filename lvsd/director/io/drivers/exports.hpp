// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the routes that a routing daemon announces as desired, and repairs them in every interval. Thread: the loop.
#pragma once

#include <functional>
#include <string>

#include "lvsd/base/io/asio.hpp"
#include "lvsd/failover/announce/announcer.hpp"

namespace lvs::director {

class ExportDriver {
public:
    ExportDriver(asio::io_context& loop, std::function<void(events::Event)> emit)
        : emit_(std::move(emit)), timer_(loop) {}

    void reconcile(const announce::Exports& desired, Duration interval);  // empties the last table if this is another
    void repair();
    void stop() { desired_ = {}; }  // the routes stay as they are
    [[nodiscard]] const std::string& failure() const { return failure_; }

private:
    void write(const announce::Exports& exports);

    std::function<void(events::Event)> emit_;
    asio::steady_timer timer_;
    announce::Exports desired_;
    Duration interval_{};
    std::string failure_;
};

}  // namespace lvs::director
