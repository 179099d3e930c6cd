// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/http/http1.hpp"

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>

#include <fmt/core.h>

#include <algorithm>

#include "checkers/http/http_request.hpp"
#include "lvsd/base/base.hpp"

namespace lvs::checkers {

namespace http = boost::beast::http;
using boost::beast::string_view;
using boost::system::error_code;

// Keeps the beginning of the body.
class Http1Exchange::BodyParser final : public http::basic_parser<false> {
public:
    BodyParser() {
        body_limit(boost::none);  // take() limits the body
        eager(true);
    }
    std::string body;

private:
    using Text = string_view;
    using Limit = boost::optional<std::uint64_t>;

    void on_request_impl(http::verb /*method*/, Text /*name*/, Text /*target*/, int /*version*/,
                         error_code& /*ec*/) override {}
    void on_response_impl(int /*code*/, Text /*reason*/, int /*version*/, error_code& /*ec*/) override {}
    void on_field_impl(http::field /*known*/, Text /*name*/, Text /*value*/, error_code& /*ec*/) override {}
    void on_header_impl(error_code& /*ec*/) override {}
    void on_body_init_impl(const Limit& /*length*/, error_code& /*ec*/) override {}
    std::size_t on_body_impl(Text text, error_code& /*ec*/) override { return take(text); }
    void on_chunk_header_impl(std::uint64_t /*size*/, Text /*extensions*/, error_code& /*ec*/) override {}
    std::size_t on_chunk_body_impl(std::uint64_t /*left*/, Text text, error_code& /*ec*/) override {
        return take(text);
    }
    void on_finish_impl(error_code& /*ec*/) override {}

    std::size_t take(Text text) {
        body.append(text.data(), std::min(text.size(), kMaxBody - body.size()));
        return text.size();
    }
};

namespace {

// The fields that say where the body ends.
struct BodyLength {
    bool is_chunked = false;
    std::optional<std::uint64_t> length;
    bool is_unclear = false;  // the body ends with the connection
};

std::string_view without_blanks(std::string_view text) {
    const auto begin = std::min(text.find_first_not_of(" \t\r"), text.size());
    const auto end = text.find_last_not_of(" \t\r");
    return text.substr(begin, end == std::string_view::npos ? 0 : end + 1 - begin);
}

bool is_same_word(std::string_view text, std::string_view lower_case) {
    return std::ranges::equal(text, lower_case,
                              [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a + 32 : a) == b; });
}

void read_field(std::string_view line, BodyLength& out) {
    const auto colon = std::min(line.find(':'), line.size());
    const auto name = without_blanks(line.substr(0, colon));
    const auto value = without_blanks(line.substr(std::min(colon + 1, line.size())));
    if (is_same_word(name, "transfer-encoding")) {
        out.is_chunked = is_same_word(without_blanks(value.substr(value.rfind(',') + 1)), "chunked");
        out.is_unclear = out.is_unclear || !out.is_chunked;
    } else if (is_same_word(name, "content-length")) {
        const auto length = parse_number(value);
        out.is_unclear = out.is_unclear || !length || (out.length && *out.length != *length);
        out.length = length;
    }
}

// The lines after the status line.
BodyLength read_fields(std::string_view header) {
    BodyLength out;
    for (auto end = header.find('\n'); end != std::string_view::npos; end = header.find('\n')) {
        header.remove_prefix(end + 1);
        read_field(header.substr(0, header.find('\n')), out);
    }
    return out;
}

// The code in "HTTP/1.1 200 OK".
std::optional<unsigned> read_status(std::string_view header) {
    constexpr std::string_view kBefore = "HTTP/1.1 ";
    const auto line = header.substr(0, header.find('\n'));
    if (line.size() < kBefore.size() + 3 || line[kBefore.size() - 1] != ' ') return std::nullopt;
    const auto code = parse_number(line.substr(kBefore.size(), 3));
    const auto rest = line.substr(kBefore.size() + 3);
    if (!code || *code < 100 || !(rest.empty() || rest.front() == ' ' || rest.front() == '\r')) return std::nullopt;
    return static_cast<unsigned>(*code);
}

// Builds a minimal header that tells Beast's parser where the body ends.
std::string plain_header(unsigned status, const BodyLength& body) {
    auto out = fmt::format("HTTP/1.1 {} -\r\n", status);
    if (body.is_chunked)
        out += "Transfer-Encoding: chunked\r\n";
    else if (body.length && !body.is_unclear)
        out += fmt::format("Content-Length: {}\r\n", *body.length);
    return out + "\r\n";
}

}  // namespace

Http1Exchange::Http1Exchange(std::string request, bool stores_body)
    : request_(std::move(request)), stores_body_(stores_body), body_(std::make_unique<BodyParser>()) {}

Http1Exchange::~Http1Exchange() = default;

bool Http1Exchange::is_complete() const {
    return has_header_ && (!stores_body_ || body_->is_done() || body_->body.size() == kMaxBody);
}
const std::string& Http1Exchange::body() const {
    return body_->body;
}

bool Http1Exchange::feed(std::span<const std::uint8_t> bytes) {
    while (!bytes.empty() && !is_complete()) {
        // Parse in slices, so that pending_ stays small even if much data arrives at once.
        const auto slice = bytes.first(std::min(bytes.size(), kMaxHeader));
        bytes = bytes.subspan(slice.size());
        pending_.append(reinterpret_cast<const char*>(slice.data()), slice.size());
        if (!parse_pending()) return false;
        if (!is_complete() && pending_.size() > kMaxHeader)
            return refuse(has_header_ ? "a chunk header larger than 16 KiB" : "a header larger than 16 KiB");
    }
    return true;
}

// The size of the header with the empty line at its end, or nothing if that has not come yet.
std::optional<std::size_t> Http1Exchange::header_size() {
    for (auto end = pending_.find('\n', searched_); end != std::string::npos; end = pending_.find('\n', end + 1)) {
        searched_ = end;
        const auto rest = std::string_view(pending_).substr(end + 1);
        if (rest.starts_with('\n')) return end + 2;
        if (rest.starts_with("\r\n")) return end + 3;
    }
    return std::nullopt;
}

bool Http1Exchange::parse_pending() {
    constexpr std::string_view kStart = "HTTP/1.";
    while (!pending_.empty() && !has_header_) {
        if (!kStart.starts_with(std::string_view(pending_).substr(0, kStart.size())))
            return refuse("it does not begin with HTTP/1");
        const auto size = header_size();
        if (!size) return true;
        if (*size > kMaxHeader) return refuse("a header larger than 16 KiB");
        if (!take_header(*size)) return false;
    }
    return is_complete() || parse_body();
}

bool Http1Exchange::take_header(std::size_t size) {
    const auto header = pending_.substr(0, size);
    pending_.erase(0, size);
    searched_ = 0;
    const auto status = read_status(header);
    if (!status) return refuse("it has no status code");
    if (*status / 100 == 1 && *status != 101) return ++interim_ <= 8 || refuse("more than 8 interim responses");
    status_ = *status;
    has_header_ = true;
    if (stores_body_) pending_.insert(0, plain_header(status_, read_fields(header)));
    return true;
}

bool Http1Exchange::parse_body() {
    while (!pending_.empty() && !is_complete()) {
        error_code ec;
        const auto used = body_->put({pending_.data(), pending_.size()}, ec);
        pending_.erase(0, used);
        if (ec && ec != http::error::need_more) return refuse(ec.message());
        if (used == 0) break;
    }
    return true;
}

bool Http1Exchange::finish() {
    if (is_complete()) return true;
    if (!has_header_) return refuse("an incomplete header");
    error_code ec;
    body_->put_eof(ec);
    if (ec) return refuse("an incomplete response");
    return true;
}

std::unique_ptr<HttpExchange> start_http1(const HttpRequest& request, std::string_view host, bool stores_body) {
    const bool is_bare = request.is_version_1_0;
    auto text = fmt::format("{} {} HTTP/1.{}\r\n", request.method, request.path, is_bare ? 0 : 1);
    if (!host.empty()) text += fmt::format("Host: {}\r\n", host);
    if (!is_bare && !has_field(request.fields, "user-agent")) text += "User-Agent: lvsd\r\n";
    if (!is_bare && !has_field(request.fields, "accept")) text += "Accept: */*\r\n";
    for (const auto& [name, value] : request.fields)
        text.append(name).append(": ").append(value).append("\r\n");
    const bool may_have_body =
        request.method == "POST" || request.method == "PUT" || (request.method == "OPTIONS" && !is_bare);
    if (may_have_body || !request.body.empty()) text += fmt::format("Content-Length: {}\r\n", request.body.size());
    text.append(is_bare ? "\r\n" : "Connection: close\r\n\r\n").append(request.body);
    return std::make_unique<Http1Exchange>(std::move(text), stores_body);
}

}  // namespace lvs::checkers
