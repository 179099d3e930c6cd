// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the timeline (lvsd/cluster/timeline) on a thread aside, one batch at a time. So a slow disk holds up nothing
// else.
//
// Owner: OperatorDriver. Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/cluster/timeline/io/timeline.hpp"
#include "lvsd/director/io/callbacks.hpp"

namespace lvs::director {

class TimelineWriter {
public:
    using OnOpenAlerts = std::function<void(const std::vector<events::AlertName>&)>;
    TimelineWriter(asio::io_context& loop, const std::string& state_dir, LoopCallbacks callbacks,
                   OnOpenAlerts on_open_alerts);

    void set_director(std::string name);  // nothing is written before the first call
    void add(const events::Event& event);
    void receive(timeline::PeerMessage message);
    void read(const events::Query& query, const status::Cluster& cluster, dbus::Reply reply);
    void close();                                                          // waits at most a second for the disk
    [[nodiscard]] const std::string& failure() const { return failure_; }  // empty: none

private:
    struct Batch {
        std::vector<events::Event> own;
        std::vector<std::pair<timeline::Clocks, timeline::PeerMessage>> messages;  // with the time of their arrival
    };
    struct Flushed {
        std::vector<timeline::PeerMessage> messages;
        std::string failure;
    };
    void plan_flush();
    void flush();
    void on_flushed(Flushed flushed);

    LoopCallbacks callbacks_;
    OnOpenAlerts on_open_alerts_;
    const std::uint64_t run_;
    std::shared_ptr<timeline::Timeline> timeline_;  // only the thread uses it, and may outlive this object
    BlockingWorker worker_;
    Timer timer_;
    std::string director_, failure_;
    Batch batch_;
    std::uint64_t lost_ = 0;   // for lack of room in `batch_`
    std::size_t flushes_ = 0;  // under way
};

}  // namespace lvs::director
