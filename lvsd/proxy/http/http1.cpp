// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/http1.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "lvsd/base/base.hpp"
#include "lvsd/base/host.hpp"

namespace lvs::proxy::http {
namespace {

constexpr std::uint32_t kMaxExtra = 8192;  // extensions and trailers of one body

enum CharKind : std::uint8_t { kToken = 1, kText = 2, kTarget = 4 };

// RFC 9110 5.6.2 and 5.5; bytes above 127 are text.
constexpr auto kKinds = [] {
    std::array<std::uint8_t, 256> out{};
    for (std::size_t c = 0x20; c < 256; ++c)
        if (c != 0x7f) out[c] = kText;
    out['\t'] = kText;
    for (std::size_t c = 0x21; c < 0x7f; ++c)
        if (c != '#') out[c] |= kTarget;
    for (const char c :
         std::string_view("!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"))
        out[static_cast<std::uint8_t>(c)] |= kToken;
    return out;
}();

bool consists_of(std::string_view text, CharKind kind) {
    unsigned common = kind;
#pragma GCC unroll 4
    for (const char c : text)
        common &= kKinds[static_cast<std::uint8_t>(c)];
    return common != 0;
}

constexpr char lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

std::string_view trimmed(std::string_view text) {
    while (text.starts_with(' ') || text.starts_with('\t'))
        text.remove_prefix(1);
    while (text.ends_with(' ') || text.ends_with('\t'))
        text.remove_suffix(1);
    return text;
}

// Calls `take` for each member of a list.
template <class Take>
void each_word(std::string_view list, Take take, char separator = ',') {
    while (!list.empty()) {
        const auto comma = std::min(list.find(separator), list.size());
        if (const auto word = trimmed(list.substr(0, comma)); !word.empty()) take(word);
        list.remove_prefix(std::min(comma + 1, list.size()));
    }
}

// The lines of a head. A line ends with CR LF; the text in between has neither.
class Lines {
public:
    explicit Lines(std::string_view bytes) : bytes_(bytes) {}
    enum class Next : std::uint8_t { line, more, fault, too_long };
    Next next(std::string_view& line) {
        const auto end = bytes_.find('\n', at_);
        if (end == std::string_view::npos) return bytes_.size() >= kMaxHead ? Next::too_long : Next::more;
        if (end >= kMaxHead) return Next::too_long;
        if (end == at_ || bytes_[end - 1] != '\r') return Next::fault;
        line = bytes_.substr(at_, end - 1 - at_);
        at_ = end + 1;
        return consists_of(line, kText) ? Next::line : Next::fault;
    }
    [[nodiscard]] std::size_t at() const { return at_; }

private:
    std::string_view bytes_;
    std::size_t at_ = 0;
};

struct Seen {
    std::string_view host;
    bool has_host = false, has_length = false, has_coding = false;
};

enum class Outcome : std::uint8_t { done, more, fault, too_long, unknown_coding };

bool read_length(std::string_view value, std::uint64_t& out) {
    const auto number = parse_number(value);
    if (!number || value.size() > 18) return false;
    out = *number;
    return true;
}

Outcome take_field(Field field, Head& out, Seen& seen) {
    switch (field.name.size()) {  // most fields need no comparison
        case 4:
            if (!is_same(field.name, "host")) break;
            if (std::exchange(seen.has_host, true)) return Outcome::fault;
            seen.host = field.value;
            break;
        case 7:
            if (is_same(field.name, "upgrade")) out.upgrade = field.value;
            break;
        case 10:
            if (!is_same(field.name, "connection")) break;
            each_word(field.value, [&out](std::string_view word) {
                if (is_same(word, "close"))
                    out.keep_alive = false, out.closes = true;
                else if (is_same(word, "keep-alive"))
                    out.keep_alive = !out.closes;
                else if (is_same(word, "upgrade"))
                    out.upgrades = true;
                else
                    out.names_fields = true;
            });
            break;
        case 14:
            if (!is_same(field.name, "content-length")) break;
            if (std::exchange(seen.has_length, true) || !read_length(field.value, out.length)) return Outcome::fault;
            break;
        case 17:
            if (!is_same(field.name, "transfer-encoding")) break;
            if (std::exchange(seen.has_coding, true)) return Outcome::fault;
            if (!is_same(field.value, "chunked")) return Outcome::unknown_coding;
            break;
        default:
            break;
    }
    return Outcome::done;
}

Outcome read_fields(Lines& lines, Head& out, Seen& seen) {
    out.count = 0;
    for (std::string_view line;;) {
        const auto next = lines.next(line);
        if (next == Lines::Next::more) return Outcome::more;
        if (next != Lines::Next::line) return next == Lines::Next::fault ? Outcome::fault : Outcome::too_long;
        if (line.empty()) break;
        const auto colon = line.find(':');
        if (colon == std::string_view::npos || colon == 0) return Outcome::fault;
        const Field field{line.substr(0, colon), trimmed(line.substr(colon + 1))};
        if (!consists_of(field.name, kToken)) return Outcome::fault;
        if (out.count == kMaxFields) return Outcome::too_long;
        out.all[out.count++] = field;
        if (const auto taken = take_field(field, out, seen); taken != Outcome::done) return taken;
    }
    out.size = lines.at();
    if (seen.has_length && seen.has_coding) return Outcome::fault;
    if (seen.has_coding && out.minor == 0) return Outcome::fault;
    out.framing = seen.has_coding ? Framing::chunked : seen.has_length ? Framing::length : Framing::none;
    out.upgrades = out.upgrades && !out.upgrade.empty();
    each_word(out.upgrade, [&out](std::string_view word) {
        if (is_same(word, "h2c")) out.upgrades = false;  // HTTP/2 requests in a tunnel would bypass the routes
    });
    return Outcome::done;
}

// "HTTP/1.1" -> 1
std::optional<std::uint8_t> read_version(std::string_view text) {
    if (text == "HTTP/1.1") return std::uint8_t{1};
    if (text == "HTTP/1.0") return std::uint8_t{0};
    return std::nullopt;
}

// "http://www.example.org/path" -> "/path", and the authority
bool split_target(Request& out) {
    if (out.target.starts_with('/')) return true;
    if (out.target == "*") return out.method == "OPTIONS";
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (!is_same(out.target.substr(0, scheme.size()), scheme)) continue;
        const auto rest = out.target.substr(scheme.size());
        const auto slash = std::min(rest.find_first_of("/?"), rest.size());
        out.authority = rest.substr(0, slash);
        out.target = rest.substr(slash);
        if (out.target.empty()) out.target = "/";
        return !out.authority.empty() && out.target.starts_with('/');
    }
    return false;
}

int read_request_line(std::string_view line, Request& out) {
    const auto first = line.find(' ');
    const auto last = line.rfind(' ');
    if (first == std::string_view::npos || first == last) return 400;
    out.method = line.substr(0, first);
    out.target = line.substr(first + 1, last - first - 1);
    if (out.method.empty() || !consists_of(out.method, kToken) || !consists_of(out.target, kTarget)) return 400;
    const auto version = read_version(line.substr(last + 1));
    if (!version) return line.substr(last + 1).starts_with("HTTP/") ? 505 : 400;
    out.minor = *version;
    out.keep_alive = out.minor == 1;
    if (out.method == "CONNECT") return 501;
    return split_target(out) ? 200 : 400;
}

}  // namespace

bool is_same(std::string_view a, std::string_view b) {
    return a.size() == b.size() &&
           std::equal(a.begin(), a.end(), b.begin(), [](char x, char y) { return x == y || lower(x) == lower(y); });
}

int read_request(std::string_view bytes, Request& out) {
    Lines lines(bytes);
    std::string_view line;
    auto next = lines.next(line);
    if (next == Lines::Next::line && line.empty()) next = lines.next(line);  // RFC 9112 2.2 (4)
    if (next == Lines::Next::more) return 0;
    if (next != Lines::Next::line) return next == Lines::Next::too_long ? 414 : 400;
    out.start();
    out.authority = {};
    if (const int status = read_request_line(line, out); status != 200) return status;
    Seen seen;
    switch (read_fields(lines, out, seen)) {
        case Outcome::more:
            return 0;
        case Outcome::fault:
            return 400;
        case Outcome::too_long:
            return 431;
        case Outcome::unknown_coding:
            return 501;
        case Outcome::done:
            break;
    }
    if (!seen.has_host && out.minor == 1) return 400;
    auto host = normalise_host(seen.host);
    if (!host) return 400;
    if (out.authority.empty()) {
        out.authority = seen.host;
    } else if (host = normalise_host(out.authority); !host) {  // the target overrides Host: RFC 9112 3.2.2
        return 400;
    }
    out.host = *std::move(host);
    return 200;
}

int read_response(std::string_view bytes, std::string_view method, Response& out) {
    Lines lines(bytes);
    std::string_view line;
    const auto next = lines.next(line);
    if (next == Lines::Next::more) return 0;
    const auto version = read_version(line.substr(0, 8));
    if (next != Lines::Next::line || !version || line.size() < 12 || line[8] != ' ') return 502;
    const auto status = parse_number(line.substr(9, 3));
    if (!status || *status < 100 || *status > 599 || (line.size() > 12 && line[12] != ' ')) return 502;
    out.start();
    out.status = static_cast<int>(*status);
    out.reason = line.size() > 13 ? line.substr(13) : std::string_view{};
    out.minor = *version;
    out.keep_alive = out.minor == 1;
    Seen seen;
    const auto read = read_fields(lines, out, seen);
    if (read == Outcome::more) return 0;
    if (read != Outcome::done) return 502;
    const bool has_no_body = method == "HEAD" || out.status < 200 || out.status == 204 || out.status == 304;
    out.omits_body = has_no_body && (method == "HEAD" || out.framing == Framing::chunked || out.length != 0);
    if (has_no_body)
        out.framing = Framing::none;
    else if (out.framing == Framing::none)
        out.framing = Framing::until_close;
    return 200;
}

bool exceeds_limits(std::string_view head) {
    const auto lines = static_cast<std::size_t>(std::ranges::count(head, '\n'));
    return head.size() > kMaxHead || lines > kMaxFields + 2;  // the first and the last line are no fields
}

bool is_hop_by_hop(const Head& head, std::string_view name) {
    const auto is = [name](std::string_view known) { return is_same(name, known); };
    switch (name.size()) {
        case 2:
            if (is("te")) return true;
            break;
        case 4:
            if (is("host")) return true;
            break;
        case 7:
            if (is("upgrade")) return true;
            break;
        case 10:
            if (is("connection") || is("keep-alive")) return true;
            break;
        case 14:
            if (is("content-length")) return true;
            break;
        case 16:
            if (is("proxy-connection")) return true;
            break;
        case 17:
            if (is("transfer-encoding")) return true;
            break;
        default:
            break;
    }
    bool is_named = false;
    if (head.names_fields)
        for (const auto& field : head.fields())
            if (is_same(field.name, "connection"))
                each_word(field.value, [&](std::string_view word) { is_named = is_named || is(word); });
    return is_named;
}

bool authenticates_connection(const Field& field) {
    const auto is = [&field](std::string_view name) { return is_same(field.name, name); };
    if (!is("authorization") && !is("www-authenticate") && !is("proxy-authorization") && !is("proxy-authenticate"))
        return false;
    bool found = false;
    each_word(field.value, [&found](std::string_view word) {
        for (const std::string_view scheme : {"ntlm", "nego", "kerberos"})
            found = found || is_same(word.substr(0, scheme.size()), scheme);
    });
    return found;
}

std::string_view cookie_of(const Head& head, std::string_view name) {
    std::string_view out;
    const auto match_pair = [&out, name](std::string_view pair) {
        if (out.empty() && pair.starts_with(name) && pair.substr(name.size()).starts_with('='))
            out = pair.substr(name.size() + 1);
    };
    for (const auto& field : head.fields())
        if (is_same(field.name, "cookie")) each_word(field.value, match_pair, ';');
    return out;
}

// ---- bodies -----------------------------------------------------------------------------------------------

bool Body::is_done() const {
    switch (framing_) {
        case Framing::none:
            return true;
        case Framing::length:
            return left_ == 0;
        case Framing::chunked:
            return at_ == At::end;
        case Framing::until_close:
            return false;
    }
    return true;
}

std::size_t Body::take(std::string_view bytes, std::string* content, std::string* trailers) {
    if (framing_ == Framing::chunked) return take_chunks(bytes, content, trailers);
    if (framing_ == Framing::none) return 0;
    if (framing_ == Framing::length) {
        bytes = bytes.substr(0, static_cast<std::size_t>(std::min<std::uint64_t>(left_, bytes.size())));
        left_ -= bytes.size();
    }
    if (content != nullptr) content->append(bytes);
    return bytes.size();
}

std::size_t Body::take_chunks(std::string_view bytes, std::string* content, std::string* trailers) {
    std::size_t at = 0;
    while (at < bytes.size() && at_ != At::end && at_ != At::fault) {
        if (at_ == At::data) {
            const auto size = std::min<std::uint64_t>(left_, bytes.size() - at);
            left_ -= size;
            size_ += size;
            if (content != nullptr) content->append(bytes.substr(at, static_cast<std::size_t>(size)));
            at += static_cast<std::size_t>(size);
            if (left_ == 0) at_ = At::data_cr;
            continue;
        }
        if (trailers != nullptr && at_ >= At::line) *trailers += bytes[at];
        step(bytes[at]);
        if (at_ != At::fault) ++at;
    }
    return at;
}

void Body::step_size(char c) {
    const char small = lower(c);
    const bool is_digit = c >= '0' && c <= '9';
    if (is_digit || (small >= 'a' && small <= 'f')) {
        left_ = left_ << 4U | static_cast<std::uint64_t>(is_digit ? c - '0' : small - 'a' + 10);
        if (++digits_ > 16) at_ = At::fault;
    } else if (digits_ == 0) {
        at_ = At::fault;
    } else {
        at_ = c == '\r' ? At::size_lf : c == ';' ? At::extension : At::fault;
    }
}

void Body::step(char c) {
    const bool is_text = (kKinds[static_cast<std::uint8_t>(c)] & kText) != 0;
    const auto expect = [this, c](char wanted, At next) { at_ = c == wanted ? next : At::fault; };
    switch (at_) {
        case At::size:
            return step_size(c);
        case At::extension:
            if (c == '\r')
                at_ = At::size_lf;
            else if (!is_text || ++extra_ > kMaxExtra)
                at_ = At::fault;
            return;
        case At::size_lf:
            expect('\n', left_ == 0 ? At::line : At::data);
            digits_ = 0;
            return;
        case At::data_cr:
            return expect('\r', At::data_lf);
        case At::data_lf:
            return expect('\n', At::size);
        case At::line:  // a trailer or the end
            if (c == '\r')
                at_ = At::end_lf;
            else
                at_ = (kKinds[static_cast<std::uint8_t>(c)] & kToken) != 0 ? At::in_line : At::fault;
            return;
        case At::in_line:
            if (c == '\r')
                at_ = At::line_lf;
            else if (!is_text || ++extra_ > kMaxExtra)
                at_ = At::fault;
            return;
        case At::line_lf:
            return expect('\n', At::line);
        case At::end_lf:
            return expect('\n', At::end);
        case At::data:
        case At::end:
        case At::fault:
            return;
    }
}

}  // namespace lvs::proxy::http
