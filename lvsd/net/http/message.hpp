// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP messages without a version (RFC 9110 6). A request or a response is a Head, any number of Data, perhaps
// Trailers, and an End. A Reset can replace any of them. Interim responses are further Heads before the final one.
//
// Every codec validates its input here: Fields::add() checks the characters, and finish_request() and finish_response()
// check the meaning. Requests are held to the letter, to prevent request smuggling. Responses come from the operator's
// own servers, so a response is accepted if it has one meaning. The proxy never forwards the original bytes of a head.
//
// Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <variant>
#include <vector>
#include "lvsd/base/text.hpp"

namespace lvs::http {

// The limits of a head, and of trailers.
struct HeadLimits {
    std::size_t size = 0;  // bytes, as HTTP/1.1 would write them
    std::size_t fields = 0;
};
inline constexpr HeadLimits kResponseLimits{.size = 65536, .fields = 1000};

// The fields that have a meaning for the proxy.
enum class Known : std::uint8_t {
    other,
    cookie,
    authentication,  // credentials or a challenge
    x_forwarded_for,
    x_forwarded_proto,
    forwarded,  // Forwarded, or another X-Forwarded-*
    // A finished head has none of the following fields.
    host,
    content_length,
    te,
    // HTTP/2 forbids the following fields (RFC 9113 8.2.2).
    connection,
    keep_alive,  // or Proxy-Connection
    transfer_encoding,
    upgrade,
};

struct Field {
    std::string_view name, value;
    Known known = Known::other;
};

// A list of valid fields. It owns their text; a change invalidates every Field that was taken from it.
class Fields {
public:
    enum class Case : std::uint8_t { any, lower };  // the letters that a name may have

    // Adds a field. Returns false, and adds nothing, if the name is no token or the value has a control character.
    [[nodiscard]] bool add(std::string_view name, std::string_view value, Case letters = Case::any);

    // Adds up to `limit` lines of the usual form "Name: value\r\n", with the checks of add(). It stops without an error
    // at the first other or incomplete line. Returns the number of bytes that it has taken, which may be 0.
    [[nodiscard]] std::size_t add_lines(std::string_view text, std::size_t limit);

    // Adds a field without any check. The caller vouches for its name and value.
    void add_valid(const Field& field);

    void reserve(std::size_t bytes);

    // Removes the last field. The list must not be empty.
    void pop_back() { entries_.pop_back(); }

    template <class Predicate>
    void erase_if(Predicate is_erased) {
        std::erase_if(entries_, [&](const Entry& entry) { return is_erased(field_of(entry)); });
    }

    // Erases the fields for which `is_erased` returns true. It skips those that are Known::other.
    template <class Predicate>
    void erase_known_if(Predicate is_erased) {
        std::erase_if(entries_, [&](const Entry& entry) { return is_known(entry) && is_erased(field_of(entry)); });
    }

    // Calls `take` with each Field that is not Known::other, in their order.
    template <class Take>
    void each_known(Take take) const {
        for (const auto& entry : entries_)
            if (is_known(entry)) take(field_of(entry));
    }

    // Returns a view of every Field, in their order. It is valid until the list changes.
    [[nodiscard]] auto all() const {
        return entries_ | std::views::transform([this](const Entry& entry) { return field_of(entry); });
    }
    [[nodiscard]] std::size_t size() const { return entries_.size(); }

    // Returns the size of all fields as lines "Name: value\r\n". Erased fields still count.
    [[nodiscard]] std::size_t bytes() const { return text_.size(); }

    // Appends "Name: value\r\n" to `out` for each field.
    void append_lines(std::string& out) const;

private:
    struct Entry {
        std::size_t at, name_size, value_size;
        Known known;
    };
    [[nodiscard]] static bool is_known(const Entry& entry) { return entry.known != Known::other; }
    [[nodiscard]] Field field_of(const Entry& entry) const {
        const char* name = text_.data() + entry.at;
        return {{name, entry.name_size}, {name + entry.name_size + 2, entry.value_size}, entry.known};
    }
    std::string text_;
    std::vector<Entry> entries_;
};

struct Head {
    // A request:
    std::string method;
    std::string target;     // "/path?query" or "*"
    std::string authority;  // as the client wrote it; empty: it named none
    std::string host;       // normalised by normalise_host()
    // A response:
    int status = 0;
    std::string reason;

    Fields fields;                        // only end-to-end fields
    std::optional<std::uint64_t> length;  // Content-Length; a response to HEAD has it without a body
    std::string upgrade;                  // the protocols of an upgrade that is asked for, granted or demanded
    bool has_body = false;                // false: End follows at once
    bool closes = false;                  // the sender reads nothing more after the response
    bool accepts_trailers = false;        // `TE: trailers`
    bool has_default_port = false;        // the request names a scheme, and `authority` ends with its port
    [[nodiscard]] std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
    [[nodiscard]] std::string_view query() const {  // without the "?"
        return std::string_view(target).substr(std::min(path().size() + 1, target.size()));
    }
};

struct Data {
    std::string_view bytes;  // valid until the codec decodes again
    std::size_t piped = 0;   // instead of `bytes`: so many bytes wait in a pipe of the driver
    [[nodiscard]] std::size_t size() const { return bytes.size() + piped; }
};
struct Trailers {
    Fields fields;
};
struct End {};

// The codes of RFC 9113 7. A peer may send others.
enum class ErrorCode : std::uint32_t { no_error = 0, protocol = 1, internal = 2, refused_stream = 7, cancel = 8 };

struct Reset {
    ErrorCode code = ErrorCode::internal;
    int status = 0;             // not 0: the message was invalid or could not be served, and this status says so
    std::string_view reason{};  // static text for the log
};

using Message = std::variant<std::unique_ptr<Head>, Data, Trailers, End, Reset>;  // a Head is too large to move often

// Returns the Head in the message, or null if the message is no Head.
[[nodiscard]] inline Head* head_of(const Message& message) {
    const auto* head = std::get_if<std::unique_ptr<Head>>(&message);
    return head == nullptr ? nullptr : head->get();
}

// The Reset for an invalid message.
[[nodiscard]] inline Reset invalid(int status, std::string_view reason) {
    return {ErrorCode::protocol, status, reason};
}

// The fields about the connection, which only HTTP/1 has.
struct HopByHop {
    bool is_chunked = false;
    bool keeps_alive = false;
    bool has_host = false;
    bool is_doubtful = false;  // a response whose end the server may see elsewhere
};

// How much a reader tolerates in the framing of a response.
enum class Tolerance : std::uint8_t {
    proxy,     // it must frame the body anew, so the length must be clear, and the only coding is chunked
    end_user,  // it reads until the connection closes if the framing is not clear (RFC 9112 6.3)
};

// Both functions validate a head that has its first line and all its fields. They move the fields that the proxy writes
// itself into the members of `head` and `hop`. The codec sets `has_body`. A result says why the head is invalid.
// They return nothing for a valid head.
[[nodiscard]] std::optional<Reset> finish_request(Head& head, HopByHop& hop);

[[nodiscard]] std::optional<Reset> finish_response(Head& head, HopByHop& hop, Tolerance tolerance = Tolerance::proxy);

// Removes the fields that must not come after the body (RFC 9110 6.5.1): all that are not Known::other.
void finish_trailers(Fields& fields);

// Returns false if the response has no body, whatever its fields say (RFC 9110 6.4.1).
[[nodiscard]] inline bool may_have_body(int status, bool answers_head) {
    return !answers_head && status >= 200 && status != 204 && status != 304;
}

// ---- text ---------------------------------------------------------------------------------------------------

// Compares two texts, and ignores the case of ASCII letters.
[[nodiscard]] bool is_same(std::string_view a, std::string_view b);

// Compares like is_same(), and also takes "_" for "-". CGI, PHP and WSGI do that with the names of fields, so a rule
// for one name must catch both.
[[nodiscard]] bool is_alike(std::string_view a, std::string_view b);

// Returns whether the text has no control character but the tab.
[[nodiscard]] bool is_text(std::string_view text);

// Appends all parts, with at most one allocation.
void append(std::string& out, std::initializer_list<std::string_view> parts);

// Adds a field of a server. Control characters become spaces (RFC 9110 5.5), and a field with an invalid name is left
// out.
void add_leniently(Fields& fields, std::string_view name, std::string_view value);

// True: a field offers or uses a scheme that authenticates the connection and not the request: NTLM, Negotiate
// (RFC 4559), Nego2 or Kerberos. After such a login, the server takes every request on that connection for the user's.
[[nodiscard]] bool authenticates_connection(const Fields& fields);

// The value of the first cookie with this name; empty: there is none.
[[nodiscard]] std::string_view cookie_of(const Fields& fields, std::string_view name);

}  // namespace lvs::http
