// SPDX-License-Identifier: GPL-2.0-or-later
//
// An HTTP/1.1 parser (RFC 9112). It turns the bytes of one direction into messages, however they are cut.
//
// For requests it is stricter than most servers, to prevent request smuggling. It refuses white space before a colon,
// folded lines, a bare CR or LF, and chunk sizes with signs, spaces or more than 16 digits; message.hpp checks the
// rest. In a response it accepts a bare LF, folded lines and stray white space, and then marks the connection as not
// reusable.
//
// Debian 12 and 13 have no parser in common that refuses all of this: llhttp is only in 13, http-parser has no
// maintainer any more, and Boost.Beast joins folded lines. So lvsd has its own parser, with a fuzz target.
//
// Pure.
#pragma once

#include "lvsd/net/http/message.hpp"

namespace lvs::http {

class Http1Parser {
public:
    enum class Reads : std::uint8_t { requests, responses };
    Http1Parser(Reads reads, HeadLimits limits, Tolerance tolerance = Tolerance::proxy)
        : limits_(limits), tolerance_(tolerance), is_strict_(reads == Reads::requests) {}

    // Returns the next message, and consumes `bytes` up to its end; Data points into them. Without a result it has
    // consumed all. Invalid input gives a Reset with a status, which is 502 for a response. After that the parser
    // consumes everything and returns nothing.
    [[nodiscard]] std::optional<Message> next(std::string_view& bytes);

    // Call it when the sender has closed. Returns true if that ends the body. The parser then returns no more messages.
    [[nodiscard]] bool on_close();

    void set_limits(HeadLimits limits) { limits_ = limits; }

    // Says whether the following responses answer a HEAD request, and so have no body.
    void set_answers_head(bool answers_head) { answers_head_ = answers_head; }

    void begin_tunnel();  // between messages: all further bytes are Data

    // Returns how many of the next bytes are Data as they are: the rest of the body or the chunk, and 0 outside of
    // these. It is UINT64_MAX in a tunnel, and in a body that ends with the connection.
    [[nodiscard]] std::uint64_t raw_bytes() const { return at_ == At::body ? left_ : 0; }

    // Consumes `size` bytes of Data unseen. It must not exceed raw_bytes(), and nothing checks that.
    void skip(std::size_t size);

    // Returns true if a part of a head has come, but not its end.
    [[nodiscard]] bool is_in_head() const { return at_ <= At::fields && size_ != 0; }

    // Returns whether the latest head has the version 1.0.
    [[nodiscard]] bool is_http10() const { return is_http10_; }

    // Returns whether the latest response describes a body that it must not have.
    [[nodiscard]] bool omits_body() const { return omits_body_; }

    // Returns true once the server has broken a rule, so its next response might not begin where the parser expects it.
    [[nodiscard]] bool is_doubtful() const { return is_doubtful_; }

private:
    enum class At : std::uint8_t { start_line, fields, body, chunk_size, chunk_end, trailers, end, failed };
    enum class Framing : std::uint8_t { length, chunked, until_close };

    [[nodiscard]] std::optional<Message> on_line(std::string_view line);
    [[nodiscard]] std::optional<Reset> read_request_line(std::string_view line);
    [[nodiscard]] std::optional<Reset> read_status_line(std::string_view line);
    [[nodiscard]] std::optional<Reset> read_field(std::string_view line);
    [[nodiscard]] std::optional<Reset> read_chunk_size(std::string_view line);
    [[nodiscard]] Message end_head();
    [[nodiscard]] Reset fail(int status, std::string_view reason);
    void enter(At at);

    std::unique_ptr<Head> head_;  // or the trailers; null between them
    std::string line_;            // an incomplete line
    HeadLimits limits_;
    std::uint64_t left_ = 0;            // bytes of the body or of the chunk
    std::size_t size_ = 0, lines_ = 0;  // read so far in the head, the trailers or the line of a chunk
    At at_ = At::start_line;
    Framing framing_ = Framing::length;
    Tolerance tolerance_;
    bool is_strict_;
    bool answers_head_ = false, is_http10_ = false, omits_body_ = false, is_doubtful_ = false;
};

}  // namespace lvs::http
