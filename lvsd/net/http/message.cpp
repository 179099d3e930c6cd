// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/http/message.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "lvsd/base/base.hpp"
#include "lvsd/base/host.hpp"

namespace lvs::http {
namespace {

constexpr std::size_t kRoomForOwn = 128;  // bytes, for the fields that the proxy adds
constexpr std::size_t kUsualCount = 30;   // fields in a head

enum CharKind : std::uint8_t { kToken = 1, kText = 2, kTarget = 4, kLowerToken = 8 };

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
        out[static_cast<std::uint8_t>(c)] |= c >= 'A' && c <= 'Z' ? kToken : kToken | kLowerToken;
    return out;
}();

bool is_of(char c, CharKind kind) {
    return (kKinds[static_cast<std::uint8_t>(c)] & kind) != 0;
}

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

// The first control character or tab; `end` if there is none. Cookies make most of a browser's request, so this checks
// 16 bytes at a time.
inline const char* find_control(const char* at, const char* end) {
    using Block = std::uint8_t __attribute__((vector_size(16)));
    static_assert(std::endian::native == std::endian::little);
    for (; end - at >= 16; at += 16) {
        Block block;
        std::memcpy(&block, at, sizeof block);
        const auto [low, high] = std::bit_cast<std::array<std::uint64_t, 2>>((block <= 0x1f) | (block == 0x7f));
        if ((low | high) != 0) return at + (low != 0 ? std::countr_zero(low) / 8 : 8 + std::countr_zero(high) / 8);
    }

    while (at != end && *at != '\t' && is_of(*at, kText))
        ++at;
    return at;
}

inline Known known_of(std::string_view name) {
    using enum Known;
    static constexpr std::pair<std::string_view, Known> kNames[] = {
        {"te", te},
        {"host", host},
        {"cookie", cookie},
        {"upgrade", upgrade},
        {"forwarded", forwarded},
        {"connection", connection},
        {"keep-alive", keep_alive},
        {"authorization", authentication},
        {"content-length", content_length},
        {"x-forwarded-for", x_forwarded_for},
        {"proxy-connection", keep_alive},
        {"www-authenticate", authentication},
        {"transfer-encoding", transfer_encoding},
        {"x-forwarded-proto", x_forwarded_proto},
        {"proxy-authenticate", authentication},
        {"proxy-authorization", authentication},
    };

    static constexpr std::string_view kFamily = "x-forwarded-";
    // For each first letter, a bit for each size. Most names need no comparison.
    static constexpr auto kSizes = [] {
        std::array<std::uint32_t, 32> out{};
        for (const auto& [text, known] : kNames)
            out[text[0] & 31] |= 1U << text.size();
        out['x' & 31] |= ~0U << kFamily.size();
        return out;
    }();

    if ((kSizes[name[0] & 31] >> std::min<std::size_t>(name.size(), 31) & 1U) == 0) return other;
    for (const auto& [text, known] : kNames)
        if (text.size() == name.size() && is_same(text, name)) return known;
    return is_alike(name.substr(0, kFamily.size()), kFamily) ? forwarded : other;
}

// Calls `take` for each member of a list.
template <class Take>
void each_word(std::string_view list, Take take, char separator = ',') {
    while (!list.empty()) {
        const auto end = std::min(list.find(separator), list.size());
        if (const auto word = trimmed(list.substr(0, end)); !word.empty()) take(word);
        list.remove_prefix(std::min(end + 1, list.size()));
    }
}

std::optional<std::uint64_t> read_length(std::string_view value) {
    return value.size() > 18 ? std::nullopt : parse_number(value);
}

// Reads Connection and Upgrade, and removes all fields that are not end-to-end (RFC 9110 7.6.1). Returns whether
// Connection names the upgrade.
bool take_connection_fields(Head& head, HopByHop& hop) {
    bool upgrades = false;
    std::vector<std::string_view> named;
    head.fields.erase_known_if([&](const Field& field) {
        if (field.known == Known::upgrade) head.upgrade = field.value;
        if (field.known != Known::connection) return field.known >= Known::host;
        each_word(field.value, [&](std::string_view word) {
            if (is_same(word, "close"))
                head.closes = true;
            else if (is_same(word, "keep-alive"))
                hop.keeps_alive = true;
            else if (is_same(word, "upgrade"))
                upgrades = true;
            else
                named.push_back(word);
        });
        return true;
    });

    if (!named.empty())
        head.fields.erase_if([&named](const Field& field) {
            return std::ranges::any_of(named, [&field](std::string_view name) { return is_same(name, field.name); });
        });
    return upgrades;
}

// "http://www.example.org/path" -> "/path", and the authority
bool split_target(Head& head) {
    if (head.target.starts_with('/')) return true;
    if (head.target == "*") return head.method == "OPTIONS";

    for (const std::string_view scheme : {"http://", "https://"}) {
        if (!is_same(std::string_view(head.target).substr(0, scheme.size()), scheme)) continue;
        const auto slash = std::min(head.target.find_first_of("/?", scheme.size()), head.target.size());
        head.authority = head.target.substr(scheme.size(), slash - scheme.size());
        head.has_default_port = head.authority.ends_with(scheme == "https://" ? ":443" : ":80");
        head.target = slash == head.target.size() ? "/" : head.target.substr(slash);
        return !head.authority.empty() && head.target.starts_with('/');
    }
    return false;
}

// The target overrides Host (RFC 9112 3.2.2), but :authority must agree with it (RFC 9113 8.3.1).
bool take_authority(Head& head, std::string_view host_field) {
    if (head.authority.empty()) head.authority = host_field;
    if (!host_field.empty() && host_field != head.authority) return false;
    auto host = normalise_host(head.authority);
    if (!host) return false;

    if (!head.target.starts_with('/')) {
        if (!split_target(head)) return false;
        host = normalise_host(head.authority);
    }
    if (!host) return false;

    head.host = *std::move(host);
    return true;
}

}  // namespace

// ---- fields -------------------------------------------------------------------------------------------------

bool Fields::add(std::string_view name, std::string_view value, Case letters) {
    if (name.empty() || !consists_of(name, letters == Case::lower ? kLowerToken : kToken) || !is_text(value))
        return false;
    add_valid({name, value, known_of(name)});
    return true;
}

std::size_t Fields::add_lines(std::string_view text, std::size_t limit) {
    const char *const begin = text.data(), *const end = begin + text.size();
    const char* line = begin;
    entries_.reserve(kUsualCount);
    for (; limit != 0; --limit) {
        const char* const line_end = find_control(line, end);
        if (end - line_end < 2 || line_end[0] != '\r' || line_end[1] != '\n') break;

        const char* colon = line;
        while (is_of(*colon, kToken))  // the CR ends it
            ++colon;
        if (colon == line || colon[0] != ':' || colon[1] != ' ' || colon[2] == ' ' || line_end[-1] == ' ') break;

        const std::string_view name(line, colon), value(colon + 2, line_end);
        entries_.emplace_back(text_.size() + static_cast<std::size_t>(line - begin), name.size(), value.size(),
                              known_of(name));
        line = line_end + 2;
    }

    const auto size = static_cast<std::size_t>(line - begin);
    text_.reserve(text_.size() + size + kRoomForOwn);
    text_.append(begin, size);
    return size;
}

void Fields::add_valid(const Field& field) {
    const auto at = text_.size(), size = at + field.name.size() + field.value.size() + 4;
    if (size > text_.capacity()) text_.reserve(size + kRoomForOwn);
    entries_.emplace_back(at, field.name.size(), field.value.size(), field.known);
    text_.resize_and_overwrite(size, [&field, at, size](char* text, std::size_t /*room*/) {
        text += at + field.name.copy(text + at, field.name.size());
        std::memcpy(text, ": ", 2);
        std::memcpy(text + 2 + field.value.copy(text + 2, field.value.size()), "\r\n", 2);
        return size;
    });
}

void Fields::reserve(std::size_t bytes) {
    text_.reserve(bytes);
    entries_.reserve(kUsualCount);
}

// Neighbours in the text are copied together.
void Fields::append_lines(std::string& out) const {
    std::size_t begin = 0, end = 0;
    for (const auto& entry : entries_) {
        if (entry.at != end) {
            out.append(text_, begin, end - begin);
            begin = entry.at;
        }
        end = entry.at + entry.name_size + entry.value_size + 4;
    }
    out.append(text_, begin, end - begin);
}

void add_leniently(Fields& fields, std::string_view name, std::string_view value) {
    if (fields.add(trimmed(name), trimmed(value))) return;
    std::string clean(value);
    std::ranges::replace_if(
        clean, [](char c) { return !is_of(c, kText); }, ' ');
    static_cast<void>(fields.add(trimmed(name), trimmed(clean)));
}

bool authenticates_connection(const Fields& fields) {
    bool found = false;
    const auto check = [&found](std::string_view word) {
        for (const std::string_view scheme : {"ntlm", "nego", "kerberos"})
            found = found || is_same(word.substr(0, scheme.size()), scheme);
    };
    fields.each_known([&check](const Field& field) {
        if (field.known == Known::authentication) each_word(field.value, check);
    });
    return found;
}

std::string_view cookie_of(const Fields& fields, std::string_view name) {
    std::string_view out;
    const auto match_pair = [&out, name](std::string_view pair) {
        if (out.empty() && pair.starts_with(name) && pair.substr(name.size()).starts_with('='))
            out = pair.substr(name.size() + 1);
    };
    for (const auto& field : fields.all())
        if (field.known == Known::cookie) each_word(field.value, match_pair, ';');
    return out;
}

// ---- heads --------------------------------------------------------------------------------------------------

std::optional<Reset> finish_request(Head& head, HopByHop& hop) {
    if (head.method.empty() || !consists_of(head.method, kToken) || !consists_of(head.target, kTarget))
        return invalid(400, "the method or the target is invalid");
    if (head.method == "CONNECT") return invalid(501, "CONNECT is not supported");

    std::string_view host;
    for (const auto& [name, value, known] : head.fields.all()) {
        if (known == Known::host) {
            if (std::exchange(hop.has_host, true)) return invalid(400, "the request has two Host fields");
            host = value;
        } else if (known == Known::content_length) {
            const bool is_repeated = head.length.has_value();
            head.length = read_length(value);
            if (is_repeated || !head.length) return invalid(400, "Content-Length is invalid");
        } else if (known == Known::transfer_encoding) {
            if (std::exchange(hop.is_chunked, true)) return invalid(400, "the request has two transfer codings");
            if (!is_same(value, "chunked")) return invalid(501, "the transfer coding is not supported");
        } else if (known == Known::te) {
            each_word(value, [&head](std::string_view word) { head.accepts_trailers |= is_same(word, "trailers"); });
        }
    }

    if (head.length && hop.is_chunked) return invalid(400, "the request has a length and a transfer coding");
    if (!take_authority(head, host)) return invalid(400, "the host or the target is invalid");

    bool upgrades = take_connection_fields(head, hop);
    // HTTP/2 requests in a tunnel would bypass the routes.
    each_word(head.upgrade, [&upgrades](std::string_view word) { upgrades = upgrades && !is_same(word, "h2c"); });
    if (!upgrades) head.upgrade.clear();
    return std::nullopt;
}

std::optional<Reset> finish_response(Head& head, HopByHop& hop, Tolerance tolerance) {
    if (head.status < 100 || head.status > 999) return invalid(502, "the status of the response is invalid");

    bool has_bad_length = false;
    bool has_bad_coding = false;
    const auto take_length = [&](std::string_view word) {
        const auto length = read_length(word);
        has_bad_length |= !length || (head.length && head.length != length);
        hop.is_doubtful |= head.length.has_value();
        head.length = length;
    };
    const auto take_coding = [&](std::string_view word) {
        if (is_same(word, "identity")) return;
        hop.is_doubtful |= hop.is_chunked;
        hop.is_chunked = is_same(word, "chunked");
        has_bad_coding |= !hop.is_chunked;
    };
    head.fields.each_known([&](const Field& field) {
        if (field.known == Known::content_length) each_word(field.value, take_length);
        if (field.known == Known::transfer_encoding) each_word(field.value, take_coding);
    });

    if (tolerance == Tolerance::proxy) {
        if (has_bad_coding) return invalid(502, "the response has another transfer coding than chunked");
        if (has_bad_length && !hop.is_chunked) return invalid(502, "Content-Length of the response is invalid");
    }

    // A transfer coding overrides the length: RFC 9112 6.3 (3).
    if (hop.is_chunked || has_bad_coding || has_bad_length) {
        hop.is_doubtful |= head.length.has_value();
        head.length.reset();
    }

    take_connection_fields(head, hop);
    if (head.status != 101 && head.status != 426) head.upgrade.clear();
    return std::nullopt;
}

void finish_trailers(Fields& fields) {
    fields.erase_known_if([](const Field& /*field*/) { return true; });
}

// ---- text ---------------------------------------------------------------------------------------------------

bool is_same(std::string_view a, std::string_view b) {
    return a.size() == b.size() &&
           std::equal(a.begin(), a.end(), b.begin(), [](char x, char y) { return x == y || lower(x) == lower(y); });
}

bool is_alike(std::string_view a, std::string_view b) {
    const auto plain = [](char c) { return c == '_' ? '-' : lower(c); };
    return std::ranges::equal(a, b, {}, plain, plain);
}

bool is_text(std::string_view text) {
    const auto control = find_control(text.data(), text.data() + text.size());
    return consists_of({control, text.data() + text.size()}, kText);
}

void append(std::string& out, std::initializer_list<std::string_view> parts) {
    auto size = out.size();
    for (const auto part : parts)
        size += part.size();
    out.resize_and_overwrite(size, [parts, at = out.size()](char* to, std::size_t /*room*/) mutable {
        for (const auto part : parts)
            at += part.copy(to + at, part.size());
        return at;
    });
}

}  // namespace lvs::http
