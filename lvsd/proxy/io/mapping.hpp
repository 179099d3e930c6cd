// SPDX-License-Identifier: GPL-2.0-or-later
//
// Maps the SharedMemory into this process.
#pragma once

#include <sys/mman.h>

#include <memory>

#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

struct Unmap {
    void operator()(SharedMemory* memory) const { ::munmap(memory, sizeof(SharedMemory)); }
};
using Mapping = std::unique_ptr<SharedMemory, Unmap>;

// `file` must have the size of a SharedMemory; -1 gives new memory. Null: mmap(2) has failed.
[[nodiscard]] inline Mapping map_memory(int file = -1) {
    const int flags = file < 0 ? MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE : MAP_SHARED;
    void* memory = ::mmap(nullptr, sizeof(SharedMemory), PROT_READ | PROT_WRITE, flags, file, 0);
    return Mapping(memory == MAP_FAILED ? nullptr : static_cast<SharedMemory*>(memory));
}

}  // namespace lvs::proxy
