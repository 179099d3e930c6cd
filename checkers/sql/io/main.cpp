// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-dbchecker: the worker process for the checks postgres and mysql. lvsd starts it like lvsd-checker, and only
// while it has such checks.
#include <openssl/ssl.h>

#include <csignal>
#include <cstdlib>
#include <ctime>

#include "checkers/io/worker.hpp"
#include "checkers/sql/io/libraries.hpp"
#include "lvsd/base/io/authorities.hpp"

namespace {

// The libraries take settings from variables such as PGSSLMODE, and from files in the home directory.
void reset_environment() {
    clearenv();
    for (const auto* name : {"HOME", "SSL_CERT_FILE", "SSL_CERT_DIR"})
        setenv(name, "/nonexistent", 1);
    setenv("TZ", "UTC0", 1);
    tzset();
}

lvs::Result<void> serve(const lvs::WorkerArguments& arguments) {
    using namespace lvs;
    using namespace lvs::checkers;

    reset_environment();
    static_cast<void>(raise_file_limit(kWorkerFiles));
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;

    OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
    if (auto loaded = sql::load_mysql_plugins(); !loaded) return loaded;
    if (auto hidden = hide_files_except(authorities_file().folder); !hidden) return hidden;

    Checker worker(sql::make_threaded_check);
    if (auto opened = worker.open(); !opened) return opened;
    if (auto installed = install_seccomp(Sandbox::dbchecker); !installed) return installed;
    return worker.run();
}

}  // namespace

int main(int argc, char** argv) {
    lvs::worker_main("lvsd-dbchecker", argc, argv, serve);
}
