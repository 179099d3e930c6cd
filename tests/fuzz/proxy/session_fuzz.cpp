// SPDX-License-Identifier: GPL-2.0-or-later
//
// A client and a server that say anything in any order. The first byte of each piece says whose it is and how long.
#include "tests/fuzz/proxy/requests.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::proxy;
    Rig rig(config_with(Mode::http,
                        {{{}, {{{lvs::IpAddress(), 80}, 1}}}, {{.hosts = {"r"}}, {}, lvs::model::Redirect{"https"}}}));
    auto& client = rig.connect();
    for (std::string_view rest(reinterpret_cast<const char*>(data), size); !rest.empty();) {
        const auto command = static_cast<std::uint8_t>(rest[0]);
        const auto piece = rest.substr(1, command >> 1U);
        rest.remove_prefix(piece.size() + 1);
        auto& peer = (command & 1U) != 0 && !rig.servers.empty() ? *rig.servers.back() : client;
        if (!piece.empty())
            rig.send(peer, piece);
        else if (peer.connection != nullptr && rig.balancer.wants_input(*peer.connection))
            rig.close(peer);
    }
    check_requests(rig);
    return 0;
}
