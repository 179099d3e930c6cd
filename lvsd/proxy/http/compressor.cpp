// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/compressor.hpp"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace lvs::proxy {
namespace {

constexpr std::uint64_t kFullWindow = 32768;  // bytes
constexpr std::uint64_t kEventWindow = 4095;  // such streams are many, and live long

std::string_view first_value(const http::Head& head, std::string_view name) {
    for (const auto& field : head.fields.all())
        if (http::is_same(field.name, name)) return field.value;
    return {};
}

std::vector<std::string_view> list_items(const http::Head& head, std::string_view name) {
    std::vector<std::string_view> out;
    for (const auto& field : head.fields.all())
        if (http::is_same(field.name, name))
            for (const auto item : split_words(field.value, ","))
                out.push_back(trimmed(item));
    return out;
}

bool has_item(const http::Head& head, std::string_view name, std::string_view item) {
    return std::ranges::any_of(list_items(head, name),
                               [item](std::string_view each) { return http::is_same(each, item); });
}

void erase_field(http::Head& head, std::string_view name) {
    head.fields.erase_if([name](const http::Field& field) { return http::is_same(field.name, name); });
}

// RFC 9110 12.5.3
bool accepts_gzip(const http::Head& request) {
    bool accepts_any = false;
    for (const auto item : list_items(request, "accept-encoding")) {
        const auto end = item.find(';');
        const auto coding = trimmed(item.substr(0, end));
        const bool is_wanted = end == item.npos || item.find_first_of("123456789", end) != item.npos;
        if (http::is_same(coding, "gzip")) return is_wanted;
        if (coding == "*") accepts_any = is_wanted;
    }
    return accepts_any;
}

bool is_listed_type(const std::vector<std::string>& types, std::string_view value) {
    constexpr std::array kUsual{"text/",           "application/json",     "application/javascript",
                                "application/xml", "application/x-ndjson", "application/wasm"};
    const auto type = trimmed(value.substr(0, value.find(';')));
    const auto begins = [type](std::string_view each) {
        return each == "*" || http::is_same(type.substr(0, each.size()), each);
    };
    if (begins("multipart/") || begins("application/grpc")) return false;
    if (!types.empty()) return std::ranges::any_of(types, begins);
    return std::ranges::any_of(kUsual, begins) || type.ends_with("+json") || type.ends_with("+xml");
}

bool may_transform(const http::Head& response) {
    for (const auto* name : {"content-encoding", "content-md5", "digest", "content-digest", "repr-digest"})
        if (!first_value(response, name).empty()) return false;
    return !has_item(response, "cache-control", "no-transform");
}

void weaken_etag(http::Head& response) {
    const std::string tag(first_value(response, "etag"));
    if (tag.empty() || tag.starts_with("W/")) return;
    erase_field(response, "etag");
    if (tag.starts_with('"')) response.fields.add_valid({"ETag", "W/" + tag});
}

}  // namespace

// Only a strong ETag proves that the part which the client has is not compressed.
Compressor::Compressor(const model::Compression& settings, http::Head& request, std::size_t& memory)
    : settings_(settings),
      memory_(memory),
      accepts_gzip_(accepts_gzip(request)),
      is_head_(request.method == "HEAD"),
      cached_tags_(first_value(request, "if-none-match")) {
    const auto validator = first_value(request, "if-range");
    has_doubtful_range_ = accepts_gzip_ && !validator.empty() && !validator.starts_with('"');
    if (has_doubtful_range_ && (request.method != "GET" || request.has_body)) remove_range(request);
}

// A server may leave out the type of a range (RFC 9110 15.3.7), and several ranges hide it in their parts.
bool Compressor::would_mix_codings(const http::Head& response) const {
    if (!has_doubtful_range_ || response.status != 206) return false;

    const auto type = first_value(response, "content-type");
    const bool is_unknown = type.empty() || first_value(response, "content-range").empty();
    return (is_unknown || is_listed_type(settings_.types, type)) && may_transform(response);
}

void Compressor::remove_range(http::Head& request) {
    erase_field(request, "range");
    erase_field(request, "if-range");
    has_doubtful_range_ = false;
}

Compressor::~Compressor() {
    if (zlib_) deflateEnd(zlib_.get());
    memory_ -= own_memory_;
}

bool Compressor::begin(http::Head& response) {
    const bool is_whole = response.status >= 200 && response.status <= 203;
    const bool is_unchanged = response.status == 304;
    if (!is_whole && !is_unchanged && response.status != 206) return false;

    const auto type = first_value(response, "content-type");
    const bool has_events = type.starts_with("text/event-stream");
    if (!is_listed_type(settings_.types, type) && !(is_unchanged && type.empty())) return false;
    if (is_whole && response.length && *response.length < std::max(settings_.min_size, 1U)) return false;
    if (!may_transform(response)) return false;

    if (!has_item(response, "vary", "accept-encoding") && !has_item(response, "vary", "*"))
        response.fields.add_valid({"Vary", "Accept-Encoding"});
    if (!accepts_gzip_) return false;

    if (is_unchanged && std::ranges::count(split_words(cached_tags_, ", "), first_value(response, "etag")) == 0) {
        weaken_etag(response);
        response.length.reset();
    }

    if (!is_whole || (!response.has_body && !is_head_)) return false;
    if (response.has_body && !open(has_events ? kEventWindow : response.length.value_or(kFullWindow))) return false;
    weaken_etag(response);
    erase_field(response, "accept-ranges");
    response.fields.add_valid({"Content-Encoding", "gzip"});
    response.length.reset();
    return response.has_body;
}

// zlib clears its tables for each response, so a small one gets small tables. zconf.h has the formula for the memory.
bool Compressor::open(std::uint64_t window) {
    constexpr int kGzipFormat = 16;
    const int bits = std::clamp(static_cast<int>(std::bit_width(window)), 11, 15);
    const int memory_level = bits - 7;
    const std::size_t bytes = (1U << (bits + 2)) + (1U << (memory_level + 9)) + 6000;
    if (memory_ + bytes > kMaxMemory) return false;

    zlib_ = std::make_unique<z_stream>();
    own_memory_ = bytes;
    memory_ += bytes;
    return deflateInit2_(zlib_.get(), settings_.level, Z_DEFLATED, bits + kGzipFormat, memory_level, Z_DEFAULT_STRATEGY,
                         ZLIB_VERSION, sizeof(z_stream)) == Z_OK;
}

void Compressor::run(std::string_view bytes, int mode) {
    std::array<char, 16384> buffer;
    zlib_->next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    zlib_->avail_in = static_cast<uInt>(bytes.size());
    do {
        zlib_->next_out = reinterpret_cast<Bytef*>(buffer.data());
        zlib_->avail_out = static_cast<uInt>(buffer.size());
        deflate(zlib_.get(), mode);
        output_.append(buffer.data(), buffer.size() - zlib_->avail_out);
    } while (zlib_->avail_out == 0);
    has_unflushed_ = mode == Z_NO_FLUSH;
}

void Compressor::write(std::string_view bytes) {
    run(bytes, Z_NO_FLUSH);
}

std::string Compressor::flush() {
    if (has_unflushed_) run({}, Z_SYNC_FLUSH);
    return std::exchange(output_, {});
}

std::string Compressor::finish() {
    run({}, Z_FINISH);
    return std::exchange(output_, {});
}

}  // namespace lvs::proxy
