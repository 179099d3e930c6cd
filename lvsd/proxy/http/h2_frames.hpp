// SPDX-License-Identifier: GPL-2.0-or-later
//
// Helpers for nghttp2. Private to h2_server_codec.cpp and h2_client_codec.cpp.
#pragma once

#include <nghttp2/nghttp2.h>

#include "lvsd/proxy/http/stream.hpp"

namespace lvs::proxy {

inline constexpr std::size_t kMaxFrames = 32 * 1024;  // bytes that wait for the socket
inline constexpr std::int32_t kStreamWindow = 256 * 1024, kConnectionWindow = 1024 * 1024;

inline std::string_view as_text(const std::uint8_t* bytes, std::size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
}

// nghttp2 copies the name and the value, and converts the name to lower case.
inline nghttp2_nv as_field(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

inline bool ends_stream(const nghttp2_frame* frame) {
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

// Appends the fields of `head` that HTTP/2 allows.
inline void add_fields(std::vector<nghttp2_nv>& out, const http::Head& head) {
    out.reserve(out.size() + head.count);
    for (const auto& [name, value] : head.fields())
        if (http::is_same(name, "content-length") || !http::is_hop_by_hop(head, name))
            out.push_back(as_field(name, value));
}

// Implements the read callback of nghttp2. `is_all`: nothing follows `content`.
inline ssize_t give_content(Output& content, bool is_all, std::uint8_t* to, std::size_t room, std::uint32_t* flags) {
    if (content.is_empty() && !is_all) return NGHTTP2_ERR_DEFERRED;
    const auto size = content.rest().copy(reinterpret_cast<char*>(to), room);
    content.on_sent(size);
    if (content.is_empty() && is_all) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
}

// Appends frames until `out` holds kMaxFrames bytes. False: the connection has failed.
inline bool write_frames(nghttp2_session* session, Output& out) {
    while (out.rest().size() < kMaxFrames) {
        const std::uint8_t* bytes = nullptr;
        const auto size = nghttp2_session_mem_send(session, &bytes);
        if (size <= 0) return size == 0;
        out.bytes.append(as_text(bytes, static_cast<std::size_t>(size)));
    }
    return true;
}

}  // namespace lvs::proxy
