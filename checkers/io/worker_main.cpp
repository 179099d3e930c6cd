// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-checker: the worker process that runs health checks. lvsd starts it, with the link to lvsd as file descriptor 3.
// It cannot be run by hand.
//
//   lvsd-checker --parent PID [--user NAME]
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <ctime>

#include "checkers/io/worker.hpp"
#include "checkers/tls/tls.hpp"
#include "lvsd/base/io/authorities.hpp"
#include "lvsd/base/io/sandbox.hpp"

namespace {

using namespace lvs;
using namespace lvs::checkers;

// Opens the system's CA bundle from the package ca-certificates, because the sandbox forbids open(2) later. The
// first check that needs the bundle reads it.
void find_authorities() {
    const int file = open(authorities_file().path, O_RDONLY | O_CLOEXEC);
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
    find_authorities();
    const auto max_files = raise_file_limit(kWorkerFiles);
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    Worker worker{Fd(kWorkerLink)};
    if (auto opened = worker.open(max_files); !opened) return opened;
    // Set the time zone now. Otherwise the C library opens its file inside the sandbox, for the dates of a certificate.
    setenv("TZ", "UTC0", 1);
    tzset();
    if (auto installed = install_seccomp(); !installed) return installed;
    return worker.run();
}

}  // namespace

int main(int argc, char** argv) {
    run_worker("lvsd-checker", argc, argv, serve);
}
