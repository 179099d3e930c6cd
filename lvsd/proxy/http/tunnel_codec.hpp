// SPDX-License-Identifier: GPL-2.0-or-later
//
// The codec of a connection that is passed on unchanged. It has one stream: the bytes are Data, a half-close is End,
// and a Reset becomes a TCP reset. A client's stream begins with a Head, which has only the server name of TLS, or
// nothing.
#pragma once

#include "lvsd/net/http/codec.hpp"

namespace lvs::http {

class TunnelCodec final : public Codec {
public:
    enum class Peer : std::uint8_t { server, tcp_client, tls_client };
    explicit TunnelCodec(Peer peer) : peer_(peer), has_head_(peer == Peer::server) {}

    using Codec::send;

    // A TLS client gets its Head when the ClientHello is complete. An invalid one closes the codec without an event.
    [[nodiscard]] std::optional<Event> decode(std::string_view& bytes, bool is_last) override;

    void send(StreamId /*stream*/, const Head& /*head*/) override {}
    void send(StreamId stream, const Data& data) override;
    void send(StreamId stream, End end) override;

    // Aborts the connection. For a TLS client, a Reset with a status closes it in order instead, and status 404 first
    // sends the alert "unrecognized_name".
    void send(StreamId stream, const Reset& reset) override;

    [[nodiscard]] std::uint64_t raw_bytes() const override;
    [[nodiscard]] bool sends_raw() const override { return true; }
    [[nodiscard]] bool is_in_head() const override { return !has_head_ && !hello_.empty(); }

    // Aborts the connection of a TCP client, and closes any other in order.
    void time_out() override { state_ = peer_ == Peer::tcp_client ? State::aborted : State::closed; }

private:
    [[nodiscard]] std::optional<Event> read_head(std::string_view& bytes, bool is_last);

    std::string hello_;  // the first bytes of a TLS client
    Peer peer_;
    bool has_head_;
    bool owes_hello_ = false, has_input_ended_ = false;
};

}  // namespace lvs::http
