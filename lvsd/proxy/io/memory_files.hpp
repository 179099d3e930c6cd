// SPDX-License-Identifier: GPL-2.0-or-later
//
// The two files of the SharedMemory, as lvsd holds them.
//
// A worker gets a descriptor of the control part that is open only for reading. So the kernel refuses write(2), a
// writable mmap(2) and mprotect(2). A seal would not do, because it would also bind the next lvsd.
#pragma once

#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/proxy/io/mapping.hpp"

namespace lvs::proxy {

class MemoryFiles {
public:
    // Makes an empty SharedMemory with its format and a random seed. It needs /proc.
    [[nodiscard]] static Result<MemoryFiles> create();

    // Continues with for_handoff() of the former lvsd. It fails if that has had no memory, or another format.
    [[nodiscard]] static Result<MemoryFiles> adopt(std::vector<Fd> files);

    [[nodiscard]] SharedMemory& memory() const { return *memory_; }

    // Returns new descriptors: a read-only one of the control part, and then one of the counters.
    [[nodiscard]] std::vector<Fd> for_worker() const { return with_counters(read_only_control_); }

    // Returns new, writable descriptors for the next lvsd: that of the control part, and then that of the counters.
    [[nodiscard]] std::vector<Fd> for_handoff() const { return with_counters(control_); }

private:
    [[nodiscard]] static Result<MemoryFiles> map(Fd control, Fd counters);
    [[nodiscard]] std::vector<Fd> with_counters(const Fd& control) const;

    Fd control_;
    Fd read_only_control_;
    Fd counters_;
    Mapping memory_;
};

}  // namespace lvs::proxy
