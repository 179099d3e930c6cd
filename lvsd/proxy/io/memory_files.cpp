// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/memory_files.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/resolved_path.hpp"

namespace lvs::proxy {
namespace {

// The memory of another build can end earlier or later. Its workers still use it, so a file never shrinks.
bool grow_file(const Fd& file, off_t bytes) {
    struct stat about {};
    if (::fstat(file.get(), &about) != 0) return false;
    return about.st_size >= bytes || ::ftruncate(file.get(), bytes) == 0;
}

}  // namespace

Result<MemoryFiles> MemoryFiles::create() {
    Fd control(::memfd_create("lvsd-proxy-control", MFD_CLOEXEC));
    Fd counters(::memfd_create("lvsd-proxy-counters", MFD_CLOEXEC));
    if (!control || !counters) return fail_errno(errno, "make shared memory");

    // With the default mode, any user who has a descriptor could open the file again for writing.
    if (::fchmod(control.get(), 0600) != 0) return fail_errno(errno, "protect shared memory");

    auto files = map(std::move(control), std::move(counters));
    if (!files) return files;

    auto& memory = files->memory();
    memory.format = SharedMemory::kFormat;
    if (::getrandom(&memory.seed, sizeof memory.seed, GRND_NONBLOCK) < 0) memory.seed = 0;
    return files;
}

// Only their order tells the files apart, because a worker can give the counters any content.
Result<MemoryFiles> MemoryFiles::adopt(std::vector<Fd> files) {
    if (files.size() != 2) return fail(std::errc::invalid_argument, "adopt shared memory");

    auto adopted = map(std::move(files[0]), std::move(files[1]));
    if (adopted && adopted->memory().format != SharedMemory::kFormat)
        return fail(std::errc::invalid_argument, "adopt shared memory of another format");
    return adopted;
}

Result<MemoryFiles> MemoryFiles::map(Fd control, Fd counters) {
    if (!grow_file(control, kControlBytes) || !grow_file(counters, kCounterBytes))
        return fail_errno(errno, "set the size of shared memory");

    MemoryFiles files;
    files.memory_ = map_memory(control.get(), counters.get(), PROT_READ | PROT_WRITE);
    if (!files.memory_) return fail_errno(errno, "map shared memory");

    files.read_only_control_ = Fd(::open(proc_path(control).c_str(), O_RDONLY | O_CLOEXEC));
    if (!files.read_only_control_) return fail_errno(errno, "open shared memory through /proc");

    files.control_ = std::move(control);
    files.counters_ = std::move(counters);
    return files;
}

std::vector<Fd> MemoryFiles::with_counters(const Fd& control) const {
    std::vector<Fd> both;
    both.push_back(copy_of(control));
    both.push_back(copy_of(counters_));
    return both;
}

}  // namespace lvs::proxy
