// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts about a certificate. They travel with its text, so that only one process has to parse it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace lvs::tls {

struct CertificateInfo {
    std::vector<std::string> names{};  // normalised by normalise_pattern()
    std::string issuer{};
    std::int64_t begins = 0, expires = 0;  // seconds since 1970
    friend bool operator==(const CertificateInfo&, const CertificateInfo&) = default;
};

struct CertificateText {
    std::string pem;  // the certificate, its chain and its key
    std::vector<std::string> names{};
    friend bool operator==(const CertificateText&, const CertificateText&) = default;
};

// lvsd-proxy considers only so many certificates with the same name, in their order.
inline constexpr std::size_t kCertificatesPerName = 8;

}  // namespace lvs::tls
