// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any frames of a server. The client gets one valid response at most.
#include "lvsd/net/http/http1_parser.hpp"
#include "tests/unit/proxy/rig.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    TestRoute route{{}, {{{lvs::IpAddress(), 80}, 1}}};
    route.settings.server_protocol = lvs::model::ServerProtocol::http2;
    Rig rig(config_with(Mode::http, {route}));
    auto& client = rig.connect();
    rig.send(client, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx");
    rig.send(*rig.servers.at(0), {reinterpret_cast<const char*>(data), size});
    lvs::http::Http1Parser parser(lvs::http::Http1Parser::Reads::responses, {1U << 20U, 2000});
    for (std::string_view bytes = client.received; const auto message = parser.next(bytes);) {
        LVS_ASSERT(!std::holds_alternative<lvs::http::Reset>(*message) && !parser.is_doubtful());
        LVS_ASSERT(!std::holds_alternative<lvs::http::End>(*message) || bytes.empty());
    }
    return 0;
}
