// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kinds that greet a server and say goodbye. The first byte chooses the kind.
#include <array>

#include "probe_fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::array<std::string_view, 8> kKinds{"ssh",  "redis", "memcached", "ldap",
                                                     "mqtt", "imap",  "pop3",      "ftp"};
    if (size != 0) lvs::checkers::fuzz_probe(kKinds.at(data[0] % kKinds.size()), {}, {data + 1, size - 1});
    return 0;
}
