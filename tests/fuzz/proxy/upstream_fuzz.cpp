// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any frames of a server. A connection that is used again has ended the request before it.
#include "lvsd/proxy/http/h2_client_codec.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    static const Site site(Mode::http, {Route{}});
    Session session(site, lvs::IpAddress(), false, {});
    session.on_client({}, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx", site);
    session.on_server_chosen();
    Upstream upstream;
    Output frames;
    upstream.on_request(session.to_server.rest());
    upstream.write(frames);
    session.on_server({}, upstream.on_server({reinterpret_cast<const char*>(data), size}));
    upstream.write(frames);
    LVS_ASSERT(!upstream.begin_next() || session.server() != Session::Use::busy);
    return 0;
}
