// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: finds the instance that is due next. This is a binary heap. Each entry stores its index, so
// moving a timer takes O(log n). Once the heap has grown, it allocates no memory.
#pragma once

#include <vector>

#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

class TimerHeap {
public:
    [[nodiscard]] Instance* first() const { return heap_.empty() ? nullptr : heap_.front(); }
    void set(Instance& instance, std::optional<Time> time);  // nullopt removes the instance

private:
    void up(std::size_t at);
    void down(std::size_t at);
    [[nodiscard]] bool before(std::size_t a, std::size_t b) const {
        return *heap_[a]->heap_time < *heap_[b]->heap_time;
    }
    void exchange(std::size_t a, std::size_t b);

    std::vector<Instance*> heap_;
};

}  // namespace lvs::vrrp::io
