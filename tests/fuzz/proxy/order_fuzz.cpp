// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a message between lvsd and lvsd-proxy: what is accepted is written the same again.
#include <algorithm>

#include "lvsd/proxy/wire.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy::wire;
    const std::span bytes(data, size);
    if (const auto command = Protocol::decode_command(bytes))
        LVS_ASSERT(std::ranges::equal(Protocol::encode(*command), bytes));
    if (const auto report = Protocol::decode_report(bytes))
        LVS_ASSERT(std::ranges::equal(Protocol::encode(*report), bytes));
    return 0;
}
