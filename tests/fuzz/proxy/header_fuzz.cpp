// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a header of the PROXY protocol. The reader decides within its limit, and takes no byte too many.
#include "lvsd/proxy/proxy_protocol.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const auto header = read_proxy_header(bytes);
    LVS_ASSERT(header.state != ProxyHeader::State::more || size < kMaxProxyHeader);
    if (header.state != ProxyHeader::State::done) return 0;
    LVS_ASSERT(header.size <= size && read_proxy_header(bytes.substr(0, header.size)).ends == header.ends);
    LVS_ASSERT(read_proxy_header(bytes.substr(0, header.size - 1)).state == ProxyHeader::State::more);
    return 0;
}
