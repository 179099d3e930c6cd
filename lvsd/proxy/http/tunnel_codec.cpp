// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/tunnel_codec.hpp"

#include <utility>

#include "lvsd/proxy/client_hello.hpp"

namespace lvs::http {
namespace {

constexpr StreamId kOnlyStream = 1;

// A fatal alert "unrecognized_name" (RFC 6066 3), in a record of TLS 1.2.
constexpr std::string_view kUnknownName("\x15\x03\x03\x00\x02\x02\x70", 7);

}  // namespace

std::optional<Event> TunnelCodec::decode(std::string_view& bytes, bool is_last) {
    if (state_ >= State::lingering || has_input_ended_) {
        bytes = {};
        return std::nullopt;
    }
    if (!has_head_) return read_head(bytes, is_last);

    if (owes_hello_) {
        owes_hello_ = false;
        return Event{kOnlyStream, Data{hello_}};
    }
    if (!hello_.empty()) std::string().swap(hello_);

    if (!bytes.empty()) return Event{kOnlyStream, Data{std::exchange(bytes, {})}};
    if (!is_last) return std::nullopt;

    has_input_ended_ = true;
    if (state_ == State::half_closed) state_ = State::closed;
    return Event{kOnlyStream, End{}};
}

std::optional<Event> TunnelCodec::read_head(std::string_view& bytes, bool is_last) {
    auto head = std::make_unique<Head>();
    head->has_body = true;

    if (peer_ == Peer::tls_client) {
        hello_.append(std::exchange(bytes, {}));
        auto hello = proxy::read_hello({reinterpret_cast<const std::uint8_t*>(hello_.data()), hello_.size()});
        if (hello.state == proxy::Hello::State::more || hello.state == proxy::Hello::State::refused) {
            if (is_last || hello.state == proxy::Hello::State::refused) state_ = State::closed;
            return std::nullopt;
        }
        head->host = std::move(hello.name);
        owes_hello_ = true;
    }

    has_head_ = true;
    return Event{kOnlyStream, std::move(head)};
}

std::uint64_t TunnelCodec::raw_bytes() const {
    return has_head_ && !has_input_ended_ && state_ < State::lingering ? kAnyNumber : 0;
}

void TunnelCodec::send(StreamId /*stream*/, const Data& data) {
    output.piped += data.piped;
    output.bytes.append(data.bytes);
}

void TunnelCodec::send(StreamId /*stream*/, End /*end*/) {
    if (state_ == State::open) state_ = has_input_ended_ ? State::closed : State::half_closed;
}

void TunnelCodec::send(StreamId /*stream*/, const Reset& reset) {
    const bool is_refused = peer_ == Peer::tls_client && reset.status != 0;
    if (is_refused && reset.status == 404) output.bytes.append(kUnknownName);
    state_ = is_refused ? State::closed : State::aborted;
}

}  // namespace lvs::http
