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
    [[nodiscard]] std::string_view rest() const { return std::string_view(bytes).substr(sent_); }
    [[nodiscard]] std::size_t size() const { return bytes.size() - sent_ + piped; }
    [[nodiscard]] bool is_empty() const { return size() == 0; }
    [[nodiscard]] std::uint64_t total_sent() const { return total_sent_; }

    // Frees the memory of the sent bytes, because most connections are idle most of the time.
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
    [[nodiscard]] virtual bool has_room(StreamId /*stream*/) const {
        return output.piped == 0 && output.size() < kRoom;
    }
    [[nodiscard]] virtual bool has_unsent(StreamId /*stream*/) const { return !output.is_empty(); }

    // Rises while the peer takes messages.
    [[nodiscard]] virtual std::uint64_t progress() const { return output.total_sent(); }

    Output output;

    // ---- splice(2)
    [[nodiscard]] virtual std::uint64_t raw_bytes() const { return 0; }  // the next so many input bytes are Data
    virtual void skip(std::size_t /*size*/) {}                           // the driver has taken some of those
    [[nodiscard]] virtual bool sends_raw() const { return false; }       // Data goes to the peer as it is

    // ---- the connection
    [[nodiscard]] State state() const { return state_; }

    // True: streams have flow control and reset codes of their own, and several can be open.
    [[nodiscard]] bool is_multiplexed() const { return is_multiplexed_; }

    virtual void drain() {}  // the connection ends after the requests that it has, or after the next one

    // ---- only to a client
    virtual void announce_drain() {}  // asks for no more requests, but still takes them (RFC 9113 6.8)
    virtual void set_limits(HeadLimits /*limits*/) {}
    virtual void allow_resets(std::uint32_t /*count*/) {}  // so many streams without a response were no attack
    [[nodiscard]] virtual bool is_in_head() const { return false; }
    virtual void time_out() { state_ = State::closed; }  // it has had no stream for too long

    // ---- only to a server
    [[nodiscard]] virtual StreamId open_stream() { return 1; }  // its Head must be sent next
    enum class Capacity : std::uint8_t {
        none,
        unknown,  // the server has not yet said how many streams it takes
        client,   // a stream of the same client may follow, because the server may have left bytes or a challenge
        any,
    };
    [[nodiscard]] virtual Capacity capacity() const { return Capacity::none; }
    [[nodiscard]] virtual std::uint32_t stream_limit() const { return 1; }  // at a time; 0: unknown

protected:
    State state_ = State::open;
    bool is_multiplexed_ = false;
};

// One stream of a codec.
struct Channel {
    Codec* codec = nullptr;
    StreamId id = 0;
    template <class Part>
    void send(const Part& message) const {
        codec->send(id, message);
    }
};

}  // namespace lvs::http
