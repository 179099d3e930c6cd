// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-checker: the worker process that runs health checks. lvsd starts it, with the link to lvsd as file descriptor 3.
// It cannot be run by hand.
//
//   lvsd-checker --parent PID [--user NAME]
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "checkers/io/worker.hpp"
#include "checkers/tls/tls.hpp"
#include "lvsd/runtime/sandbox.hpp"

namespace {

using namespace lvs;
using namespace lvs::checkers;

constexpr int kLink = 3;
constexpr std::uint32_t kWantedFiles = 262'144;

bool is_link(int fd) {
    int type = 0;
    socklen_t size = sizeof type;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_SEQPACKET;
}

// Opens the system's CA bundle from Debian's package ca-certificates, because the sandbox forbids open(2) later. The
// first check that needs the bundle reads it.
void find_authorities() {
    const int file = open("/etc/ssl/certs/ca-certificates.crt", O_RDONLY | O_CLOEXEC);
    if (file < 0) return;
    use_system_authorities([file] {
        std::string text;
        std::array<char, 65536> buffer;
        for (ssize_t size = 0; (size = read(file, buffer.data(), buffer.size())) > 0;)
            text.append(buffer.data(), static_cast<std::size_t>(size));
        return text;
    });
}

Result<void> serve(const WorkerArguments& arguments) {
    static_cast<void>(close_range(kLink + 1, ~0U, 0));
    find_authorities();
    const auto max_files = raise_file_limit(kWantedFiles);
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    Worker worker{Fd(kLink)};
    if (auto opened = worker.open(max_files); !opened) return opened;
    // Set the time zone now. Otherwise the C library opens its file inside the sandbox, for the dates of a certificate.
    setenv("TZ", "UTC0", 1);
    tzset();
    if (auto installed = install_seccomp(); !installed) return installed;
    return worker.run();
}

}  // namespace

int main(int argc, char** argv) {
    const auto arguments = parse_worker_arguments(argc, argv);
    if (!arguments || !is_link(kLink)) {
        std::fprintf(stderr, "lvsd-checker is started by lvsd, see lvsd(8)\n");
        return 2;
    }
    const auto served = serve(*arguments);
    if (!served) std::fprintf(stderr, "lvsd-checker: %s\n", lvs::to_string(served.error()).c_str());
    std::fflush(stderr);
    // Skips the destructors of static objects: they might make system calls that the sandbox forbids.
    _exit(served ? 0 : 1);
}
