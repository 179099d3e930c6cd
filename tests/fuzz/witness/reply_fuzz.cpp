// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a response of etcd, and as a message of lvsd-witness.
#include "lvsd/failover/witness/io/gateway.hpp"
#include "lvsd/failover/witness/io/wire.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::witness;
    const std::string_view body(reinterpret_cast<const char*>(data), size);
    if (const auto reply = parse_reply(body, "/lvsd/")) LVS_ASSERT(wire::Rules::validate(reply->view));
    LVS_ASSERT(wire::Rules::validate(wire::Failed{0, parse_refusal(body).message}));
    static_cast<void>(wire::Protocol::decode_report({data, size}));
    return 0;
}
