// SPDX-License-Identifier: GPL-2.0-or-later
//
// The file in which the package ca-certificates keeps the system's certificate authorities.
// Header-only, for the workers.
#pragma once

#include <unistd.h>

namespace lvs {

struct AuthoritiesFile {
    const char* folder;
    const char* path;
};

// Returns the place of RHEL's file if that exists, and otherwise Debian's, which may be missing, too. Call it before
// the sandbox closes; later calls make no system call. On RHEL, /etc/ssl/certs has only symbolic links.
[[nodiscard]] inline const AuthoritiesFile& authorities_file() {
    static constexpr AuthoritiesFile kDebian{"/etc/ssl/certs", "/etc/ssl/certs/ca-certificates.crt"};
    static constexpr AuthoritiesFile kRhel{"/etc/pki/ca-trust/extracted/pem",
                                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"};
    static const bool is_rhel = ::access(kRhel.path, F_OK) == 0;
    return is_rhel ? kRhel : kDebian;
}

}  // namespace lvs
