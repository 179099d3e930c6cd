// SPDX-License-Identifier: GPL-2.0-or-later
#include <future>

#include "lvsd/runtime/runtime.hpp"

namespace lvs {

void do_both(const std::function<void()>& one, const std::function<void()>& other) {
    auto beside = std::async(other);  // if no thread can be started, get() runs it
    one();
    beside.get();
}

}  // namespace lvs
