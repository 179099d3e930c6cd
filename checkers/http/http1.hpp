// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/1.1 (RFC 9112): an answer read piece by piece, chunked coding removed.
//
// A check evaluates the health of a server, not its conformance. So this class parses the header leniently, and uses only
// the status and the length of the body. Lines can end in LF alone (2.2), and a server can send a length with a chunked
// body (6.3). The parser of Boost.Beast, which does no I/O, reads the body. Only http1.cpp includes Beast.
#pragma once

#include <optional>

#include "checkers/http/http_exchange.hpp"

namespace lvs::checkers {

class Http1Exchange final : public HttpExchange {
public:
    // Without `stores_body` the answer is complete after its header.
    Http1Exchange(std::string request, bool stores_body);
    ~Http1Exchange() override;

    [[nodiscard]] std::string take_output() override { return std::exchange(request_, {}); }
    bool feed(std::span<const std::uint8_t> bytes) override;
    bool finish() override;
    // The request has asked the server to close the connection after its response.
    [[nodiscard]] Goodbye goodbye() override { return {.server_closes = has_header()}; }
    [[nodiscard]] bool has_header() const override { return has_header_; }
    [[nodiscard]] bool is_complete() const override;
    [[nodiscard]] unsigned status() const override { return status_; }
    [[nodiscard]] const std::string& body() const override;

private:
    class BodyParser;
    bool parse_pending();
    bool take_header(std::size_t size);
    bool parse_body();
    [[nodiscard]] std::optional<std::size_t> header_size();

    std::string request_;
    bool stores_body_;
    bool has_header_ = false;
    unsigned status_ = 0;
    unsigned interim_ = 0;
    std::unique_ptr<BodyParser> body_;
    std::string pending_;       // received, not yet parsed
    std::size_t searched_ = 0;  // how far pending_ was searched for the end of the header
};

}  // namespace lvs::checkers
