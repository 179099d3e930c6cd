// SPDX-License-Identifier: GPL-2.0-or-later
//
// Returns free memory to the kernel. A reload needs twice the memory of the running configuration for a moment, and
// free() returns only the top of a heap. Thread: the loop.
#pragma once

#include "lvsd/base/io/timer.hpp"

namespace lvs::director {

class HeapTrimmer {
public:
    explicit HeapTrimmer(asio::io_context& loop) : timer_(loop) {}

    // Schedules a trim if the process has taken many new pages since the last one. It costs one system call.
    void poll();

private:
    Timer timer_;
    long faults_at_trim_ = 0;
};

}  // namespace lvs::director
