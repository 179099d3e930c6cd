// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parts of lvsd-dbchecker. Each run has a thread, because even the non-blocking calls of the libraries can take
// long: they hash passwords and do TLS handshakes. The worker's loop owns all deadlines, and never waits for a thread.
#pragma once

#include "checkers/sql/io/interruptible_socket.hpp"

namespace lvs::checkers::sql {

// The libraries take certificates and keys only from files. An empty path: there is none.
struct TlsPaths {
    std::string ca, certificate, key;
};

// Both functions connect to the target of `interruptible` and log in. They block. `interruptible` must outlive the
// connection. The result is never null; a refused or broken login gives a Failure.
[[nodiscard]] Answer<ConnectionPtr> log_in_postgres(const Login& login, const TlsPaths& paths,
                                                    InterruptibleSocket& interruptible);
[[nodiscard]] Answer<ConnectionPtr> log_in_mysql(const Login& login, const TlsPaths& paths,
                                                 InterruptibleSocket& interruptible);

// Logs in to MariaDB or MySQL without a password, and returns the server's certificates. It blocks. It fails with
// `broken_off` if the server counts this login after all, and with another kind if the server has not greeted.
[[nodiscard]] Answer<Fingerprint> try_mysql_login(const Login& login, InterruptibleSocket& interruptible);

// Loads the plugins for the login methods. Call it before the sandbox closes. A missing plugin is no error. It fails
// only if the library has no memory.
[[nodiscard]] Result<void> load_mysql_plugins();

// Returns the source of the runs of an SQL check. `plan` must be an SqlPlan.
[[nodiscard]] std::unique_ptr<RunSource> make_threaded_check(const CheckSpec& spec, PlanPtr plan,
                                                             std::shared_ptr<Closer> closer);

}  // namespace lvs::checkers::sql
