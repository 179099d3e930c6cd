// SPDX-License-Identifier: GPL-2.0-or-later
//
// A client and a server that say anything in any order. The first byte of each piece says whose it is and how long. The
// server must get only requests that the proxy itself would accept, one for each time it was asked for.
#include "lvsd/proxy/http/stream.hpp"

namespace {

using namespace lvs;
using namespace lvs::proxy;

const Site kSite(Mode::http, {{{"", ""}, false, {{{IpAddress(), 80}, 1}}}, {{"r", ""}, true, {}}});

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    std::string_view rest(reinterpret_cast<const char*>(data), size);
    Time now{};
    Session session(kSite, IpAddress(), false, now);
    bool has_server = false;
    std::string head;  // the first bytes that the server got
    while (!rest.empty() && !session.is_over()) {
        const auto order = static_cast<std::uint8_t>(rest[0]);
        const auto piece = rest.substr(1, order >> 1U);
        rest.remove_prefix(piece.size() + 1);
        if ((order & 1U) != 0 && has_server)
            piece.empty() ? session.on_server_end(now) : session.on_server(now, piece);
        else if (session.wants_client())
            piece.empty() ? session.on_client_end(now) : session.on_client(now, piece, kSite);
        for (int turns = 0; session.server() != Session::Use::busy; ++turns) {
            LVS_ASSERT(turns < 1000);
            has_server = false;
            head.clear();
            session.begin_next(now, kSite);
        }
        if (session.needs_server()) {
            LVS_ASSERT(!has_server);
            has_server = true;
            session.on_server_chosen();
            head = session.to_server.rest();
            static http::Request request;
            LVS_ASSERT(http::read_request(head, request) == 200);
        }
        session.to_server.on_sent(session.to_server.rest().size());
        session.to_client.on_sent(session.to_client.rest().size());
    }
    return 0;
}
