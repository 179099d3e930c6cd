// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-proxy: the process that serves virtual services with routes or with `forward = "proxy"`. lvsd starts it, with
// the link to lvsd as file descriptor 3. It does not work alone.
//
//   lvsd-proxy --parent PID --user NAME
#include <malloc.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/proxy/io/worker.hpp"

namespace {

using namespace lvs;

constexpr std::uint32_t kWantedFiles = 262'144;
constexpr Duration kLastLines = std::chrono::seconds(10);  // how long the exit waits for the access log

Result<void> serve(const WorkerArguments& arguments) {
    const auto max_files = raise_file_limit(kWantedFiles);
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    static_cast<void>(prctl(PR_SET_PDEATHSIG, 0));  // the connections outlive lvsd

    // Buffers come and go with each read. The allocator must not give their memory to the kernel in between.
    mallopt(M_MMAP_THRESHOLD, 4 << 20);
    mallopt(M_TRIM_THRESHOLD, 16 << 20);
    mallopt(M_ARENA_MAX, 1);  // the C library opens a file when it shrinks the heap of another thread

    static proxy::LogWriter log_writer;
    static proxy::Proxy worker{log_writer};
    if (auto opened = worker.open(max_files); !opened) return opened;
    if (auto installed = install_seccomp(lvs::Sandbox::proxy); !installed) return installed;

    auto result = worker.run();
    log_writer.flush(kLastLines);
    return result;
}

}  // namespace

int main(int argc, char** argv) {
    worker_main("lvsd-proxy", argc, argv, serve);
}
