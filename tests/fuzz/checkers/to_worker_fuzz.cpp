// SPDX-License-Identifier: GPL-2.0-or-later
//
// An accepted message has exactly one encoding: encode() returns the bytes that were decoded.
#include <algorithm>

#include "checkers/wire.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto message = lvs::checkers::wire::Protocol::decode_command({data, size});
    if (!message) return 0;
    const auto again = lvs::checkers::wire::Protocol::encode(*message);
    LVS_ASSERT(std::equal(again.begin(), again.end(), data, data + size));
    return 0;
}
