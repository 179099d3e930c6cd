// SPDX-License-Identifier: GPL-2.0-or-later
//
// A codec is the proxy's end of one connection. It turns the peer's bytes into messages, and messages into bytes for
// the peer. It knows nothing of routes or servers. Each version of HTTP has a codec, and plain TCP has one, too.
//
// Pure. A codec calls nobody, so every function may be called while a message of it is handled.
#pragma once

#include <limits>

#include "lvsd/net/http/message.hpp"

namespace lvs::http {

// Bytes for a socket.
class Output {
public:
    std::string bytes;
    std::size_t piped = 0;  // bytes that the driver holds in a pipe; they go before `bytes`

    // Returns the part of `bytes` that is not sent yet. It does not include the piped bytes.
    [[nodiscard]] std::string_view rest() const { return std::string_view(bytes).substr(sent_); }

    // Returns the number of unsent bytes, the piped ones included.
    [[nodiscard]] std::size_t size() const { return bytes.size() - sent_ + piped; }

    [[nodiscard]] bool is_empty() const { return size() == 0; }
    [[nodiscard]] std::uint64_t total_sent() const { return total_sent_; }

    // Consumes `size` sent bytes: piped ones if there are any, and otherwise those of rest(). It must not exceed that
    // part. It frees their memory, because most connections are idle most of the time.
    void on_sent(std::size_t size) {
        total_sent_ += size;
        if (piped != 0)
            piped -= size;
        else
            sent_ += size;

        if (sent_ == bytes.size()) {
            std::string().swap(bytes);
            sent_ = 0;
        } else if (sent_ >= 65536 && sent_ >= bytes.size() / 2) {
            bytes.erase(0, sent_);
            sent_ = 0;
        }
    }

private:
    std::size_t sent_ = 0;
    std::uint64_t total_sent_ = 0;
};

using StreamId = std::int64_t;

struct Event {
    StreamId stream = 0;
    Message message;
};

class Codec {
public:
    static constexpr std::size_t kRoom = 64 * 1024;  // bytes; a full buffer takes one more read
    static constexpr std::uint64_t kAnyNumber = std::numeric_limits<std::uint64_t>::max();

    // From `lingering` on, the connection is lost for its streams. The driver acts when it has sent the output.
    enum class State : std::uint8_t {
        open,
        half_closed,  // a tunnel sends nothing more, but still receives
        lingering,    // the driver shuts down its side, and waits for the peer to close
        closed,
        aborted,  // the driver closes with a TCP reset
    };

    Codec() = default;
    Codec(const Codec&) = delete;
    Codec& operator=(const Codec&) = delete;
    virtual ~Codec() = default;

    // ---- from the peer
    // Returns the next message and consumes its bytes. Call it until it returns nothing. Messages can come without
    // bytes after skip() and time_out(), and from a multiplexed codec after any call. Bytes that are left then must be
    // offered again later. `is_last`: the peer has closed after them.
    // A client's new stream begins with a Head, or with a Reset that has a status.
    [[nodiscard]] virtual std::optional<Event> decode(std::string_view& bytes, bool is_last) = 0;

    // Returns false while the driver should not read from the peer. Only HTTP/2 does, while many frames wait for the
    // peer.
    [[nodiscard]] virtual bool wants_input() const { return true; }

    // Says that the stream's Data so far has been passed on, so the peer may send more. Only a multiplexed codec acts.
    virtual void grant(StreamId /*stream*/) {}

    // ---- to the peer; a stream that has ended ignores these calls
    virtual void send(StreamId stream, const Head& head) = 0;
    virtual void send(StreamId stream, const Data& data) = 0;
    virtual void send(StreamId /*stream*/, const Trailers& /*trailers*/) {}
    virtual void send(StreamId stream, End end) = 0;

    // After the End of a response, `no_error` says that the rest of the request is not needed.
    virtual void send(StreamId stream, const Reset& reset) = 0;

    virtual void flush() {}  // moves waiting messages into `output`, as far as it has room

    // Returns whether the caller should send more on this stream now. This is advice: send() does not check it.
    [[nodiscard]] virtual bool has_room(StreamId /*stream*/) const {
        return output.piped == 0 && output.size() < kRoom;
    }

    // Returns whether output of this stream still waits. By default, any unsent byte of the connection counts.
    [[nodiscard]] virtual bool has_unsent(StreamId /*stream*/) const { return !output.is_empty(); }

    // Rises while the peer takes messages.
    [[nodiscard]] virtual std::uint64_t progress() const { return output.total_sent(); }

    Output output;

    // ---- splice(2)
    // Returns how many of the next input bytes are plain Data, which the driver may splice. 0: it must call decode().
    [[nodiscard]] virtual std::uint64_t raw_bytes() const { return 0; }

    // Consumes `size` input bytes that the driver has spliced. It must not exceed raw_bytes().
    virtual void skip(std::size_t /*size*/) {}

    // Returns true if Data goes to the peer without framing now, so that it may be piped.
    [[nodiscard]] virtual bool sends_raw() const { return false; }

    // ---- the connection
    [[nodiscard]] State state() const { return state_; }

    // True: streams have flow control and reset codes of their own, and several can be open.
    [[nodiscard]] bool is_multiplexed() const { return is_multiplexed_; }

    virtual void drain() {}  // the connection ends after the requests that it has, or after the next one

    // ---- only to a client
    virtual void announce_drain() {}  // asks for no more requests, but still takes them (RFC 9113 6.8)

    // Sets the limits for the heads and trailers that the client sends from now on.
    virtual void set_limits(HeadLimits /*limits*/) {}

    // Says that `count` streams without a response were no attack. Only HTTP/2 counts such streams.
    virtual void allow_resets(std::uint32_t /*count*/) {}

    // Returns true while only a part of a request's head has come. Only HTTP/1 ever does.
    [[nodiscard]] virtual bool is_in_head() const { return false; }

    // Ends a connection that has had no stream for too long.
    virtual void time_out() { state_ = State::closed; }

    // ---- only to a server
    // Begins a stream, and returns its id. Its Head must be sent next. It does not check capacity(); the caller does.
    [[nodiscard]] virtual StreamId open_stream() { return 1; }

    enum class Capacity : std::uint8_t {
        none,
        unknown,  // the server has not yet said how many streams it takes
        client,   // a stream of the same client may follow, because the server may have left bytes or a challenge
        any,
    };

    // Returns whether the connection can take a further stream now, and from which clients.
    [[nodiscard]] virtual Capacity capacity() const { return Capacity::none; }

    // Returns how many streams the server takes at a time, or 0 if that is not known yet.
    [[nodiscard]] virtual std::uint32_t stream_limit() const { return 1; }

protected:
    State state_ = State::open;
    bool is_multiplexed_ = false;
};

// One stream of a codec.
struct Channel {
    Codec* codec = nullptr;
    StreamId id = 0;

    // Sends the message on this stream. `codec` must not be null.
    template <class Part>
    void send(const Part& message) const {
        codec->send(id, message);
    }
};

}  // namespace lvs::http
