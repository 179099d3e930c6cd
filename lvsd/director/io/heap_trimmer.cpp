// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/heap_trimmer.hpp"

#include <malloc.h>
#include <sys/resource.h>

namespace lvs::director {
namespace {

constexpr long kManyPages = 2048;
constexpr Duration kRestOfTheWork = std::chrono::milliseconds(200);

long page_faults() {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    return usage.ru_minflt;
}

}  // namespace

void HeapTrimmer::poll() {
    if (timer_.is_pending() || page_faults() - faults_at_trim_ < kManyPages) return;

    timer_.start(kRestOfTheWork, [this] {
        ::malloc_trim(0);
        faults_at_trim_ = page_faults();
    });
}

}  // namespace lvs::director
