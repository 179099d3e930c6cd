// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as sampled packets, each behind a byte with its size, and as a message of lvsd-sampler.
#include "lvsd/balancing/flows/flow_table.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::flows;
    std::span bytes(data, size);
    static_cast<void>(Protocol::decode_report(bytes));

    const auto address = *lvs::parse_endpoint("192.0.2.10:80");
    lvs::Time now{};
    FlowTable table(now, {.targets = {{.target = {address, false}}, {.target = {address, true}}}});
    while (!bytes.empty() && !table.is_full()) {
        const auto length = std::min<std::size_t>(bytes.front(), bytes.size() - 1);
        now += std::chrono::seconds(1);
        if (const auto packet = parse_packet(bytes.subspan(1, length))) table.on_received(now, *packet);
        bytes = bytes.subspan(1 + length);
    }

    LVS_ASSERT(Rules::validate(table.sample(now)));
    return 0;
}
