// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a message between lvsd and lvsd-proxy: what is accepted is written the same again.
#include <algorithm>

#include "lvsd/proxy/wire.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy::wire;
    const std::span bytes(data, size);
    if (const auto command = decode_command(bytes)) LVS_ASSERT(std::ranges::equal(encode(*command), bytes));
    if (const auto report = decode_report(bytes)) LVS_ASSERT(std::ranges::equal(encode(*report), bytes));
    Reassembler joiner;
    static_cast<void>(joiner.add(bytes));
    return 0;
}
