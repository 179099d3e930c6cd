// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections of an address that moves to another director, or that this host has lost.
#include "lvsd/proxy/balancer.hpp"

namespace lvs::proxy {
namespace {

// The next request of a busy client may be on its way for so long. It would fail if the connection closed before.
constexpr Duration kRequestInFlight = std::chrono::milliseconds(250);

// A tunnel does not show its requests: the TCP proxy, TLS passthrough, and a WebSocket. Null: it has none.
const Stream* tunnel_of(const ClientConnection& client) {
    if (client.codec->is_multiplexed() || client.streams.empty()) return nullptr;

    const auto& stream = client.streams.begin()->second.stream;
    return stream.is_tunnel() ? &stream : nullptr;
}

}  // namespace

void Balancer::apply_moves() {
    const bool has_changed = moves_.read(*memory_);
    if (moves_.empty() || (!has_changed && now_ < next_move_check_)) return;
    next_move_check_ = now_ + kMoveInterval;

    for (std::size_t i = 0; i < all_.size(); ++i) {
        if (!all_[i]->is_client || all_[i]->forced != Ending::none) continue;
        auto& client = static_cast<ClientConnection&>(*all_[i]);
        const auto action = moves_.action_for(client.local.address);
        const bool is_http = client.config->mode == Mode::http;
        const bool is_old = now_ - client.opened >= kMoveDrain;  // no short request lasts so long
        const bool is_session = is_old && (!is_http || tunnel_of(client) != nullptr);

        if (action == Move::Action::reset || (action == Move::Action::drain && is_session))
            cut(client);
        else if (action == Move::Action::drain || (action == Move::Action::drain_tunnels && !is_http))
            drain_for_move(client);
    }
}

void Balancer::on_address_lost(const IpAddress& address) {
    if (moves_.action_for(address) == Move::Action::keep) return;

    for (std::size_t i = 0; i < all_.size(); ++i) {
        if (!all_[i]->is_client) continue;
        auto& client = static_cast<ClientConnection&>(*all_[i]);
        if (client.local.address == address) cut(client);
    }
}

// A reset could destroy a last response that the client has not read yet.
void Balancer::cut(ClientConnection& client) {
    const bool is_complete =
        client.streams.empty() && client.output().is_empty() && client.codec->state() == http::Codec::State::lingering;
    if (!is_complete) force(client, Ending::reset);
    lose(client, {});
}

void Balancer::drain_for_move(ClientConnection& client) {
    auto& codec = *client.codec;
    if (codec.state() != http::Codec::State::open) return;

    // Clients do not repeat the first request of a connection, so it gets the whole time to arrive.
    const bool is_new = client.last_stream == 0 && now_ - client.since < kMoveDrain;
    if (codec.is_multiplexed()) {
        if (is_new) return;
        if (!client.warned) {
            client.warned = now_;
            codec.announce_drain();
        }
        if (now_ - *client.warned >= kRequestInFlight) codec.drain();
        wake(client);
        return;
    }

    codec.drain();
    if (!client.output().is_empty()) return;
    if (!client.streams.empty()) {
        // A tunnel is idle if it was silent for longer than a request may take.
        const auto* tunnel = tunnel_of(client);
        if (tunnel != nullptr && now_ - tunnel->last_active() >= kMoveDrain) cut(client);
        return;
    }

    if (is_new || codec.is_in_head() || now_ - client.since < kRequestInFlight) return;
    lose(client, {});
}

}  // namespace lvs::proxy
