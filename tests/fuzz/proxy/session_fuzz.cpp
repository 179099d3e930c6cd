// SPDX-License-Identifier: GPL-2.0-or-later
//
// A client and a server that say anything in any order. The first byte of each piece says whose it is and how long. The
// server must get only requests that the proxy itself would accept, one for each time it was asked for.
#include "lvsd/proxy/http/stream.hpp"

namespace {

using namespace lvs;
using namespace lvs::proxy;

const ServiceConfig kConfig(Mode::http, {{{"", ""}, false, {{{IpAddress(), 80}, 1}}}, {{"r", ""}, true, {}}});

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    std::string_view rest(reinterpret_cast<const char*>(data), size);
    Time now{};
    Stream stream(kConfig, IpAddress(), false, now);
    bool has_server = false;
    std::string head;  // the first bytes that the server got
    while (!rest.empty() && !stream.is_over()) {
        const auto command = static_cast<std::uint8_t>(rest[0]);
        const auto piece = rest.substr(1, command >> 1U);
        rest.remove_prefix(piece.size() + 1);
        if ((command & 1U) != 0 && has_server)
            piece.empty() ? stream.on_server_end(now) : stream.on_server(now, piece);
        else if (stream.wants_client())
            piece.empty() ? stream.on_client_end(now) : stream.on_client(now, piece, kConfig);
        for (int turns = 0; stream.server() != Stream::Use::busy; ++turns) {
            LVS_ASSERT(turns < 1000);
            has_server = false;
            head.clear();
            stream.begin_next(now, kConfig);
        }
        if (stream.needs_server()) {
            LVS_ASSERT(!has_server);
            has_server = true;
            stream.on_server_chosen();
            head = stream.to_server.rest();
            static http::Request request;
            LVS_ASSERT(http::read_request(head, request) == 200);
        }
        stream.to_server.on_sent(stream.to_server.rest().size());
        stream.to_client.on_sent(stream.to_client.rest().size());
    }
    return 0;
}
