// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any frames of a server. A connection that is used again has ended the request before it.
#include "lvsd/proxy/http/h2_client_codec.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    static const ServiceConfig config(Mode::http, {Route{}});
    Stream stream(config, lvs::IpAddress(), false, {});
    stream.on_client({}, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx", config);
    stream.on_server_chosen();
    H2ClientCodec upstream;
    Output frames;
    upstream.on_request(stream.to_server.rest());
    upstream.write(frames);
    stream.on_server({}, upstream.on_server({reinterpret_cast<const char*>(data), size}));
    upstream.write(frames);
    LVS_ASSERT(!upstream.begin_next() || stream.server() != Stream::Use::busy);
    return 0;
}
