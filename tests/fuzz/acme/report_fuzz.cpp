// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a message of lvsd-acme, and as the output of uacme, which quotes the CA.
#include <algorithm>

#include "lvsd/certificates/acme/acme.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::acme;
    const std::span bytes(data, size);
    if (const auto report = Protocol::decode_report(bytes))
        LVS_ASSERT(std::ranges::equal(Protocol::encode(*report), bytes));
    LVS_ASSERT(
        Protocol::decode_report(Protocol::encode(Report(failure_in({reinterpret_cast<const char*>(data), size})))));
    static_cast<void>(advice_in({reinterpret_cast<const char*>(data), size}));
    return 0;
}
