// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any frames of a client. A stream never becomes more than one request.
#include "lvsd/proxy/http/h2_server_codec.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    H2ServerCodec http2({}, {});
    http2.on_client({}, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    http2.on_client({}, {reinterpret_cast<const char*>(data), size});
    for (const auto id : http2.take_opened()) {
        if (!http2.is_open(id)) continue;
        const auto bytes = http2.take_request(id);
        static http::Request request;
        const int status = http::read_request(bytes, request);
        LVS_ASSERT(status != 0);
        if (status == 200)
            LVS_ASSERT(!request.keep_alive &&
                       request.size + http::Body(request).take(std::string_view(bytes).substr(request.size)) ==
                           bytes.size());
        http2.on_response(id, "HTTP/1.1 200 OK\r\n\r\nbody");
        http2.on_response_end(id);
    }
    while (http2.write({}))
        http2.to_client.clear();
    return 0;
}
