// SPDX-License-Identifier: GPL-2.0-or-later
//
// A queue of log lines for a receiver that can block. A thread of its own writes the lines, so add() never waits. If
// kMax lines wait, further ones are dropped and counted, and a line with their number follows when there is room. The
// thread never ends; flush() waits for the last lines at the end of the process. Part of lvs_runtime.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

class LineQueue {
public:
    using Line = std::vector<std::string>;  // its fields, "NAME=value"
    static constexpr std::size_t kMax = 4096;

    // `take` writes a line and may block. `lost` makes the line that reports the number of dropped lines.
    LineQueue(std::function<void(Line)> take, std::function<Line(std::size_t)> lost);
    LineQueue(const LineQueue&) = delete;
    LineQueue& operator=(const LineQueue&) = delete;

    // Queues the line for the thread, and never waits for the receiver. If kMax lines wait, it drops and counts the
    // line.
    void add(Line line);

    // Waits until all queued lines are written. Returns false if the timeout passes first; the lines then stay queued.
    bool flush(Duration timeout);

private:
    ~LineQueue() = default;
    void run();

    std::function<void(Line)> take_;
    std::function<Line(std::size_t)> lost_line_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Line> lines_;
    std::size_t lost_ = 0;
    bool is_taking_ = false;
};

}  // namespace lvs
