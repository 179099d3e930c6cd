// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any frames of a client. A stream never becomes more than one request.
#include "tests/fuzz/proxy/requests.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    Rig rig(config_with(Mode::http, {{{}, {{{lvs::IpAddress(), 80}, 1}}}}));
    auto& client = rig.connect();
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    rig.send(client, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    for (const auto half : {bytes.substr(0, size / 2), bytes.substr(size / 2)}) {
        rig.send(client, half);
        if (!rig.servers.empty()) rig.send(*rig.servers.back(), "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nbody");
    }
    check_requests(rig);
    return 0;
}
