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

    // With an empty `state_dir`, the events stay in memory.
    TimelineWriter(asio::io_context& loop, const std::string& state_dir, LoopCallbacks callbacks,
                   OnOpenAlerts on_open_alerts);

    // Sets this director's name. Nothing is written before the first call. After that call, `on_open_alerts` gets the
    // alerts that former runs have left open.
    void set_director(std::string name);

    // Queues an own event for the disk, if is_recorded() is true for it. While kMaxUnstored events wait, it loses the
    // event, and read() reports their number.
    void add(const events::Event& event);

    // Queues a member's message for the timeline. It replaces a waiting one of the same kind from that member.
    void receive(timeline::PeerMessage message);

    // Calls `reply` later with the JSON of Timeline::read(), after writing the waiting events. The reply is never an
    // error: its `notes` name a database that cannot be read, lost events, and the absent directors of `cluster`.
    void read(const events::Query& query, const status::Cluster& cluster, dbus::Reply reply);

    // Writes the waiting events, and blocks for at most a second. It reports no failure.
    void close();

    // Returns why the last batch could not be stored or exchanged; empty if it could. The writer tries again each
    // second.
    [[nodiscard]] const std::string& failure() const { return failure_; }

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
