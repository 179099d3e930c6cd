// SPDX-License-Identifier: GPL-2.0-or-later
//
// Maps the SharedMemory into this process.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>

#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

struct Unmap {
    void operator()(SharedMemory* memory) const { ::munmap(memory, sizeof(SharedMemory)); }
};
using Mapping = std::unique_ptr<SharedMemory, Unmap>;

// The sizes of the two files, in bytes.
inline constexpr std::size_t kControlBytes =
    (offsetof(SharedMemory, gap) / SharedMemory::kLargestPage + 1) * SharedMemory::kLargestPage;
inline constexpr std::size_t kCounterBytes = sizeof(SharedMemory) - kControlBytes;

// Returns new memory that only this process has. Null: mmap(2) has failed.
[[nodiscard]] inline Mapping map_memory() {
    void* memory = ::mmap(nullptr, sizeof(SharedMemory), PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return Mapping(memory == MAP_FAILED ? nullptr : static_cast<SharedMemory*>(memory));
}

// Maps the files of the two parts side by side. `control_access` is PROT_READ in a worker, and has PROT_WRITE, too, in
// lvsd. Null: mmap(2) has failed.
[[nodiscard]] inline Mapping map_memory(int control, int counters, int control_access) {
    // This only reserves the addresses, so it counts against no limit of memory.
    void* begin = ::mmap(nullptr, sizeof(SharedMemory), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (begin == MAP_FAILED) return nullptr;
    Mapping memory(static_cast<SharedMemory*>(begin));

    constexpr int kFlags = MAP_SHARED | MAP_FIXED;
    void* boundary = static_cast<std::byte*>(begin) + kControlBytes;
    if (::mmap(begin, kControlBytes, control_access, kFlags, control, 0) == MAP_FAILED) return nullptr;
    if (::mmap(boundary, kCounterBytes, PROT_READ | PROT_WRITE, kFlags, counters, 0) == MAP_FAILED) return nullptr;
    return memory;
}

}  // namespace lvs::proxy
