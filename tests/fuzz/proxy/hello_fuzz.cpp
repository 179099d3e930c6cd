// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as the first message of TLS: a decision never changes when more bytes come, and a name has its one form.
#include "lvsd/base/base.hpp"
#include "lvsd/base/host.hpp"
#include "lvsd/proxy/client_hello.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    const std::span bytes(data, size);
    const auto whole = read_hello(bytes);
    const auto half = read_hello(bytes.first(size / 2));
    LVS_ASSERT(half.state == Hello::State::more || (half.state == whole.state && half.name == whole.name));
    LVS_ASSERT((whole.state == Hello::State::named) == !whole.name.empty());
    LVS_ASSERT(lvs::normalise_host(whole.name) == whole.name);
    return 0;
}
