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
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/net/tls/io/connector.hpp"

namespace {

using namespace lvs;
using namespace lvs::checkers;

Result<void> serve(const WorkerArguments& arguments) {
    tls::read_system_authorities();
    static_cast<void>(raise_file_limit(kWorkerFiles));
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;

    Checker worker;
    if (auto opened = worker.open(); !opened) return opened;
    if (auto installed = install_seccomp(); !installed) return installed;
    return worker.run();
}

}  // namespace

int main(int argc, char** argv) {
    worker_main("lvsd-checker", argc, argv, serve);
}
