// SPDX-License-Identifier: GPL-2.0-or-later
//
// An HTTP/1.1 parser (RFC 9112) for a proxy. It reads the heads of requests and responses, and finds the end of a body.
//
// The parser is stricter than most servers, to prevent request smuggling. It refuses Content-Length together with
// Transfer-Encoding, a repeated or signed length, white space before a colon, folded lines, a bare CR or LF, control
// characters, two Host fields, and chunk sizes with signs or more than 16 digits. The proxy generates every head that
// it sends and never forwards the original bytes.
//
// Debian 12 and 13 have no parser in common that refuses all of this: llhttp is in neither, http-parser (12) has no
// maintainer any more, and Boost.Beast joins folded lines. So lvsd has its own parser, with a fuzz target.
//
// Pure. Views point into the bytes that were read.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace lvs::proxy::http {

inline constexpr std::size_t kMaxHead = 16384;
inline constexpr std::size_t kMaxFields = 100;

struct Field {
    std::string_view name;
    std::string_view value;  // without white space around it
};

// How the end of a body is found.
enum class Framing : std::uint8_t { none, length, chunked, until_close };

struct Head {
    std::array<Field, kMaxFields> all;
    std::size_t count = 0;
    std::size_t size = 0;  // bytes of the head, including the final empty line
    std::uint8_t minor = 1;
    Framing framing = Framing::none;
    std::uint64_t length = 0;
    bool keep_alive = true;     // the sender wants a persistent connection (keep-alive)
    bool closes = false;        // `Connection: close`
    bool upgrades = false;      // `Connection: upgrade`, with `Upgrade`
    bool names_fields = false;  // `Connection` has names of other fields
    std::string_view upgrade;
    void start() {
        count = size = 0;
        length = 0;
        closes = upgrades = names_fields = false;
        upgrade = {};
    }
    [[nodiscard]] std::span<const Field> fields() const { return {all.data(), count}; }
};

struct Request : Head {
    std::string_view method;
    std::string_view target;     // "/path?query" or "*"
    std::string host;            // normalised by normalise_host()
    std::string_view authority;  // the host as the client wrote it
    [[nodiscard]] std::string_view path() const { return target.substr(0, target.find('?')); }
};

struct Response : Head {
    int status = 0;
    std::string_view reason;
    bool omits_body = false;  // the response describes a body, but the method or the status forbids to send it
};

// Returns 0 if the head is incomplete, 200 if `out` holds it, and otherwise the error status for the client.
[[nodiscard]] int read_request(std::string_view bytes, Request& out);
// Like read_request(); 502 means an invalid response. The request's `method` decides whether there is a body.
[[nodiscard]] int read_response(std::string_view bytes, std::string_view method, Response& out);
// True: this complete head has more bytes or more fields than read_request() accepts.
[[nodiscard]] bool exceeds_limits(std::string_view head);

// Compares field names or tokens, ignoring case.
[[nodiscard]] bool is_same(std::string_view a, std::string_view b);

// True: the field is hop-by-hop (RFC 9110 7.6.1), or the proxy generates it.
[[nodiscard]] bool is_hop_by_hop(const Head& head, std::string_view name);

// True: the field offers or uses a scheme that authenticates the connection and not the request: NTLM, Negotiate
// (RFC 4559), Nego2 or Kerberos. After such a login, the server takes every request on that connection for the user's.
[[nodiscard]] bool authenticates_connection(const Field& field);

// The value of the first cookie with this name; empty: there is none.
[[nodiscard]] std::string_view cookie_of(const Head& head, std::string_view name);

// Finds the end of a body, and validates the chunked encoding. The bytes themselves pass unchanged.
class Body {
public:
    Body() = default;
    explicit Body(const Head& head) : framing_(head.framing), left_(head.length), size_(head.length) {}

    // Returns how many of `bytes` belong to the body. A syntax error stops it early and sets is_bad(). `content`
    // receives the bytes without the chunk framing, and `trailers` receives the lines after the last chunk.
    std::size_t take(std::string_view bytes, std::string* content = nullptr, std::string* trailers = nullptr);
    [[nodiscard]] std::uint64_t size() const { return size_; }  // Content-Length, or the sum of the chunks so far
    [[nodiscard]] bool is_done() const;
    [[nodiscard]] bool is_bad() const { return at_ == At::fault; }
    [[nodiscard]] bool ends_with_connection() const { return framing_ == Framing::until_close; }

private:
    enum class At : std::uint8_t {
        size,
        extension,
        size_lf,
        data,
        data_cr,
        data_lf,
        line,
        in_line,
        line_lf,
        end_lf,
        end,
        fault
    };
    std::size_t take_chunks(std::string_view bytes, std::string* content, std::string* trailers);
    void step(char c);
    void step_size(char c);

    Framing framing_ = Framing::none;
    At at_ = At::size;
    std::uint64_t left_ = 0, size_ = 0;
    std::uint32_t digits_ = 0;  // digits of the current chunk size
    std::uint32_t extra_ = 0;
};

}  // namespace lvs::proxy::http
