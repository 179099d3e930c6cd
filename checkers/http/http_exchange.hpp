// SPDX-License-Identifier: GPL-2.0-or-later
//
// One HTTP request and its answer, independent of the HTTP version. The result is a status and the beginning of the body.
// http1.hpp and http2.hpp implement the versions; http.cpp and grpc.cpp evaluate the answer.
//
// Both versions accept a header of at most 16 KiB, keep the first 64 KiB of the body, and skip interim (1xx) answers.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "checkers/checkers.hpp"

namespace lvs::checkers {

using HeaderFields = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
    std::string method = "GET";
    std::string path = "/";
    HeaderFields fields;  // extra header fields, sent with the standard ones
    std::string body;
    bool is_version_1_0 = false;
};

class HttpExchange {
public:
    static constexpr std::size_t kMaxHeader = std::size_t{16} * 1024;
    static constexpr std::size_t kMaxBody = std::size_t{64} * 1024;

    HttpExchange() = default;
    HttpExchange(const HttpExchange&) = delete;
    HttpExchange& operator=(const HttpExchange&) = delete;
    virtual ~HttpExchange() = default;

    // Returns the bytes to send now. The first call returns the request.
    [[nodiscard]] virtual std::string take_output() = 0;
    // Returns false if the answer is malformed; error() then says why. Do not call it again after that.
    virtual bool feed(std::span<const std::uint8_t> bytes) = 0;
    // Call it when the server has closed the connection. Returns false if the answer is incomplete.
    virtual bool finish() = 0;
    // Ends the exchange, for Probe::goodbye().
    [[nodiscard]] virtual Goodbye goodbye() = 0;

    [[nodiscard]] virtual bool has_header() const = 0;
    [[nodiscard]] virtual bool is_complete() const = 0;  // also true when the body has reached kMaxBody
    [[nodiscard]] virtual unsigned status() const = 0;   // the final status, valid after has_header()
    [[nodiscard]] virtual const std::string& body() const = 0;
    [[nodiscard]] const std::string& error() const { return error_; }

protected:
    bool refuse(std::string why) {
        error_ = std::move(why);
        return false;
    }

private:
    std::string error_;
};

// `stores_body`: store the body for body().
[[nodiscard]] std::unique_ptr<HttpExchange> start_http1(const HttpRequest& request, std::string_view host,
                                                        bool stores_body);
// Field names are in lower case; `scheme` is "http" or "https".
[[nodiscard]] std::unique_ptr<HttpExchange> start_http2(const HttpRequest& request, std::string_view authority,
                                                        std::string_view scheme, bool stores_body);

}  // namespace lvs::checkers
