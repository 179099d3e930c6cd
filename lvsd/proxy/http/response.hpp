// SPDX-License-Identifier: GPL-2.0-or-later
//
// The response of a Stream, and the responses that lvsd-proxy makes itself. Pure.
#pragma once

#include <optional>
#include <string>

#include "lvsd/net/http/codec.hpp"
#include "lvsd/proxy/service_config.hpp"

namespace lvs::proxy {

// The progress of a response.
class Response {
public:
    enum class Phase : std::uint8_t { head, body, done };
    enum class Kind : std::uint8_t {
        takes_upload,  // the request may go on after it
        stops_upload,
        tunnel,
    };

    void expect_tunnel() { kind_ = Kind::tunnel; }  // it will have no head
    void begin_tunnel() { phase_ = Phase::body; }

    // Takes a final head, or status 101, and begins the body. Status 101 makes a tunnel. A status from 300 on, or a
    // head that closes the connection, stops the upload.
    void on_head(const http::Head& head);

    void end() { phase_ = Phase::done; }

    [[nodiscard]] Phase phase() const { return phase_; }
    [[nodiscard]] Kind kind() const { return kind_; }

    // Returns the bytes of the body that the server has promised, and 0 without a body. It is absent before the head,
    // in a tunnel, and for a body of unknown length.
    [[nodiscard]] const std::optional<std::uint64_t>& length() const { return length_; }

private:
    std::optional<std::uint64_t> length_;
    Phase phase_ = Phase::head;
    Kind kind_ = Kind::takes_upload;
};

// A response of lvsd-proxy itself.
struct LocalReply {
    enum class Kind : std::uint8_t {
        error,
        action,  // the route's rules for headers that describe the content apply, too
    };
    Kind kind = Kind::error;
    int status = 0;
    std::string_view reason{};     // static text for the log
    Duration retry_after{};        // 0: none
    std::string location{};        // empty: none
    std::string body{};            // text/plain; empty: an error or a redirect gets the page for its status
    std::string_view challenge{};  // that of a Realm; empty: none
};

// Returns a reply with status 401. It points into `realm`, and `reason` is static text for the log.
[[nodiscard]] inline LocalReply unauthorized(const Realm& realm, std::string_view reason) {
    return {.status = 401, .reason = reason, .challenge = realm.challenge};
}

// The page of the route, which may be null, or else of the service. Null: neither has one.
[[nodiscard]] const model::ErrorPage* error_page(const ServiceConfig& service, const Route* route, int status);

// Returns the head of the reply. An error or a redirect without a body gets one: that of its error_page(), which also
// sets the status, or else a line of plain text. `route` may be null.
[[nodiscard]] http::Head render(LocalReply& reply, const ServiceConfig& service, const Route* route);

// Returns the standard phrase, such as "Not Found", or "Status" for an unknown code.
[[nodiscard]] std::string_view reason_phrase(int status);

}  // namespace lvs::proxy
