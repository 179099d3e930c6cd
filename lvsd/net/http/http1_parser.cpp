// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/http/http1_parser.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "lvsd/base/base.hpp"

namespace lvs::http {
namespace {

constexpr std::size_t kMaxChunkLine = 4096;
constexpr std::uint64_t kEndless = std::numeric_limits<std::uint64_t>::max();

}  // namespace

std::optional<Message> Http1Parser::next(std::string_view& bytes) {
    while (at_ != At::failed) {
        if (at_ == At::end) {
            enter(At::start_line);
            return End{};
        }
        if (bytes.empty()) return std::nullopt;

        if (at_ == At::body) {
            const Data data{bytes.substr(0, static_cast<std::size_t>(std::min<std::uint64_t>(left_, bytes.size())))};
            bytes.remove_prefix(data.size());
            skip(data.size());
            return data;
        }

        // The fast path takes all whole field lines of the usual form at once.
        if (at_ == At::fields && line_.empty()) {
            const auto before = head_->fields.size();
            const auto size = head_->fields.add_lines(bytes.substr(0, limits_.size - size_), limits_.fields - lines_);
            bytes.remove_prefix(size);
            size_ += size;
            lines_ += head_->fields.size() - before;
            if (bytes.empty()) return std::nullopt;
        }

        // Any other line is taken alone. It counts towards the limit before it is stored.
        const auto end = bytes.find('\n');
        auto line = bytes.substr(0, end);
        bytes.remove_prefix(std::min(line.size() + 1, bytes.size()));
        size_ += line.size() + (end == bytes.npos ? 0 : 1);
        if (at_ == At::chunk_size || at_ == At::chunk_end) {
            if (size_ > kMaxChunkLine) return fail(400, "a chunk is invalid");
        } else if (size_ + (end == bytes.npos ? 1 : 0) > limits_.size) {
            return fail(at_ == At::start_line ? 414 : 431, "the headers are too large");
        }

        // An incomplete line waits in `line_` for its rest.
        if (end == bytes.npos) {
            line_.append(line);
            return std::nullopt;
        }
        if (line_.empty()) {
            if (auto message = on_line(line)) return message;
        } else if (auto message = on_line(std::exchange(line_, {}).append(line))) {
            return message;
        }
    }

    bytes = {};
    return std::nullopt;
}

void Http1Parser::skip(std::size_t size) {
    if (framing_ == Framing::until_close) return;
    left_ -= size;
    if (left_ == 0) enter(framing_ == Framing::chunked ? At::chunk_end : At::end);
}

bool Http1Parser::on_close() {
    return std::exchange(at_, At::failed) == At::body && framing_ == Framing::until_close;
}

void Http1Parser::begin_tunnel() {
    framing_ = Framing::until_close;
    left_ = kEndless;
    enter(At::body);
}

void Http1Parser::enter(At at) {
    at_ = at;
    size_ = lines_ = 0;
}

Reset Http1Parser::fail(int status, std::string_view reason) {
    at_ = At::failed;
    return invalid(is_strict_ ? status : 502, reason);
}

// ---- lines --------------------------------------------------------------------------------------------------

std::optional<Message> Http1Parser::on_line(std::string_view line) {
    if (line.ends_with('\r'))
        line.remove_suffix(1);
    else if (is_strict_)
        return fail(400, "a line ends without CR");
    else
        is_doubtful_ = true;

    if (at_ == At::fields && line.empty()) return end_head();
    if (at_ == At::trailers && line.empty()) {
        enter(At::end);
        const auto trailers = std::move(head_);
        if (!trailers) return std::nullopt;
        finish_trailers(trailers->fields);
        return Trailers{std::move(trailers->fields)};
    }

    switch (at_) {
        case At::start_line:
            if (line.empty() && (lines_++ == 0 || !is_strict_)) return std::nullopt;  // RFC 9112 2.2
            head_ = std::make_unique<Head>();
            at_ = At::fields;
            lines_ = 0;
            return is_strict_ ? read_request_line(line) : read_status_line(line);
        case At::chunk_size:
            return read_chunk_size(line);
        case At::chunk_end:
            enter(At::chunk_size);
            if (line.empty()) return std::nullopt;
            return fail(400, "a chunk is longer than its size");
        default:
            return read_field(line);
    }
}

std::optional<Reset> Http1Parser::read_request_line(std::string_view line) {
    const auto first = line.find(' '), last = line.rfind(' ');
    if (first == last) return fail(400, "the request line is invalid");

    const auto version = line.substr(last + 1);
    is_http10_ = version == "HTTP/1.0";
    if (!is_http10_ && version != "HTTP/1.1")
        return fail(version.starts_with("HTTP/") && is_text(version) ? 505 : 400, "the version is not HTTP/1");

    head_->method = line.substr(0, first);
    head_->target = line.substr(first + 1, last - first - 1);
    return std::nullopt;
}

std::optional<Reset> Http1Parser::read_status_line(std::string_view line) {
    const auto take_word = [&line] {
        line = trimmed(line);
        const auto end = std::ranges::find_if(line, [](char c) { return c == ' ' || c == '\t'; });
        const std::string_view word(line.begin(), end);
        line.remove_prefix(word.size());
        return word;
    };

    const auto version = take_word(), status = take_word();
    const auto number = status.size() == 3 ? parse_number(status) : std::nullopt;
    if (!is_same(version.substr(0, 7), "HTTP/1.") || !number) return fail(502, "the response is not HTTP/1");

    is_http10_ = version.ends_with(".0");
    head_->status = static_cast<int>(*number);
    if (is_text(line)) head_->reason = trimmed(line);
    return std::nullopt;
}

std::optional<Reset> Http1Parser::read_field(std::string_view line) {
    if (++lines_ > limits_.fields) return fail(431, "there are too many headers");

    if (!head_) head_ = std::make_unique<Head>();
    auto& fields = head_->fields;
    const auto colon = line.find(':');
    if (colon != line.npos && fields.add(line.substr(0, colon), trimmed(line.substr(colon + 1)))) return std::nullopt;
    if (is_strict_) return fail(400, "a header is invalid");

    // The invalid line of a response is repaired or left out.
    is_doubtful_ = true;
    if ((line[0] == ' ' || line[0] == '\t') && fields.size() != 0) {  // a folded line, RFC 9112 5.2
        const auto last = fields.all().back();
        const std::string name(last.name), value = std::string(last.value).append(" ").append(trimmed(line));
        fields.pop_back();
        add_leniently(fields, name, value);
        if (fields.bytes() > 4 * limits_.size) return fail(502, "the headers are too large");
    } else if (colon != line.npos) {
        add_leniently(fields, line.substr(0, colon), line.substr(colon + 1));
    }
    return std::nullopt;
}

std::optional<Reset> Http1Parser::read_chunk_size(std::string_view line) {
    auto digits = line.substr(0, line.find(';'));
    if (!is_strict_) {
        is_doubtful_ |= trimmed(digits) != digits;
        digits = trimmed(digits);
    }

    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), left_, 16);
    if (error != std::errc{} || end != digits.data() + digits.size() || digits.size() > 16 || !is_text(line))
        return fail(400, "the size of a chunk is invalid");

    enter(left_ == 0 ? At::trailers : At::body);
    return std::nullopt;
}

// RFC 9112 6.3
Message Http1Parser::end_head() {
    HopByHop hop;
    if (const auto reset = is_strict_ ? finish_request(*head_, hop) : finish_response(*head_, hop, tolerance_))
        return fail(reset->status, reset->reason);
    if (is_strict_ && (is_http10_ ? hop.is_chunked : !hop.has_host))
        return fail(400, "the version needs other headers");
    if (is_strict_ && is_http10_) head_->upgrade.clear();
    is_doubtful_ |= hop.is_doubtful || (is_http10_ && hop.is_chunked);

    // Without chunks and without a length, a request has no body, and a response ends with the connection.
    framing_ = hop.is_chunked ? Framing::chunked : head_->length || is_strict_ ? Framing::length : Framing::until_close;
    left_ = framing_ == Framing::until_close ? kEndless : head_->length.value_or(0);
    head_->has_body = (hop.is_chunked || left_ != 0) && (is_strict_ || may_have_body(head_->status, answers_head_));
    omits_body_ = !head_->has_body && (answers_head_ || hop.is_chunked || head_->length.value_or(0) != 0);
    head_->closes |= (is_http10_ && !hop.keeps_alive) || (head_->has_body && framing_ == Framing::until_close);

    if (head_->status == 101)
        begin_tunnel();
    else if (!is_strict_ && head_->status < 200)
        enter(At::start_line);
    else
        enter(!head_->has_body ? At::end : hop.is_chunked ? At::chunk_size : At::body);
    return std::move(head_);
}

}  // namespace lvs::http
