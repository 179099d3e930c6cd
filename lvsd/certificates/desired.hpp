// SPDX-License-Identifier: GPL-2.0-or-later
//
// The orders and the ticket keys that TlsAgent derives.
#pragma once

#include "lvsd/certificates/tls.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct DesiredCertificates {
    const Tls* tls = nullptr;  // never null; it has the ACME orders to run
    Versioned<std::vector<std::string>> ticket_secrets;
};

}  // namespace lvs::director
