// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-proxy: the process that serves virtual services with routes or with `forward = "proxy"`. lvsd starts it, with the
// link to lvsd as file descriptor 3. It does not work alone.
//
//   lvsd-proxy --parent PID --user NAME
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "lvsd/proxy/io/worker.hpp"
#include "lvsd/runtime/sandbox.hpp"

namespace {

using namespace lvs;

constexpr int kLink = 3;
constexpr std::uint32_t kWantedFiles = 262'144;

// Makes standard error non-blocking if it is a pipe, so that a stalled log reader cannot delay clients. The pipe is
// reopened, because O_NONBLOCK on the inherited descriptor would also affect lvsd.
void log_without_waiting() {
    struct stat about {};
    if (::fstat(STDERR_FILENO, &about) != 0 || !S_ISFIFO(about.st_mode)) return;
    const Fd pipe(::open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_CLOEXEC));
    if (pipe) static_cast<void>(::dup2(pipe.get(), STDERR_FILENO));
}

Result<void> serve(const WorkerArguments& arguments) {
    log_without_waiting();
    static_cast<void>(close_range(kLink + 1, ~0U, 0));
    const auto max_files = raise_file_limit(kWantedFiles);
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    static_cast<void>(prctl(PR_SET_PDEATHSIG, 0));  // the connections outlive lvsd
    std::signal(SIGPIPE, SIG_IGN);                  // OpenSSL writes to sockets without MSG_NOSIGNAL
    static proxy::Worker worker{Fd(kLink)};
    if (auto opened = worker.open(max_files); !opened) return opened;
    // The C library would open the time zone's file when the first certificate's dates are read.
    setenv("TZ", "UTC0", 1);
    tzset();
    if (auto installed = install_seccomp(true); !installed) return installed;
    return worker.run();
}

}  // namespace

int main(int argc, char** argv) {
    const auto arguments = parse_worker_arguments(argc, argv);
    if (!arguments) {
        std::fprintf(stderr, "lvsd-proxy is started by lvsd, see lvsd(8)\n");
        return 2;
    }
    const auto served = serve(*arguments);
    if (!served) std::fprintf(stderr, "lvsd-proxy: %s\n", lvs::to_string(served.error()).c_str());
    std::fflush(stderr);
    // Skips the destructors of static objects: they might make system calls that the sandbox forbids.
    _exit(served ? 0 : 1);
}
