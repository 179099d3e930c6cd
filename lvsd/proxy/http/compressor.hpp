// SPDX-License-Identifier: GPL-2.0-or-later
//
// Compresses one response with gzip, and corrects the headers that depend on its coding. Pure.
//
// A compressed response is another representation (RFC 9110 8.8.3.3). So its ETag is weak, and it offers no ranges.
// A range is always one of the server's own bytes. It must not continue a compressed download.
#pragma once

#include <memory>
#include <string>

#include "lvsd/config/model/proxy.hpp"
#include "lvsd/net/http/message.hpp"

struct z_stream_s;

namespace lvs::proxy {

class Compressor {
public:
    static constexpr std::size_t kMaxMemory = std::size_t{128} << 20U;  // beyond it, responses stay as they are

    // It may remove Range from a request that cannot be repeated. `memory` counts the bytes of all compressors of a
    // service. It outlives this object, and so does `settings`.
    Compressor(const model::Compression& settings, http::Head& request, std::size_t& memory);
    ~Compressor();
    Compressor(const Compressor&) = delete;
    Compressor& operator=(const Compressor&) = delete;

    // Returns true if the request resumes a download, and does not prove that its first part was not compressed.
    [[nodiscard]] bool has_doubtful_range() const { return has_doubtful_range_; }

    // Returns true if the response is a range that could continue a compressed download. The client must not get it.
    [[nodiscard]] bool would_mix_codings(const http::Head& response) const;

    // Makes the request one for the whole representation.
    void remove_range(http::Head& request);

    // Changes the final head of the response. Returns true if the body must go through write().
    // Returns false if the response or the client does not suit gzip, or if memory is short. The head may change even
    // then, for example by a Vary field.
    [[nodiscard]] bool begin(http::Head& response);

    // Compresses the bytes, which flush() or finish() then returns. Call all three only after begin() returned true.
    void write(std::string_view bytes);

    // Returns the next compressed bytes, or an empty string. With them, the client can read all that was written.
    [[nodiscard]] std::string flush();

    // Returns the last compressed bytes.
    [[nodiscard]] std::string finish();

private:
    [[nodiscard]] bool open(std::uint64_t window);
    void run(std::string_view bytes, int mode);

    const model::Compression& settings_;
    std::size_t& memory_;
    std::size_t own_memory_ = 0;
    bool accepts_gzip_, is_head_;
    std::string cached_tags_;  // If-None-Match
    std::unique_ptr<z_stream_s> zlib_;
    std::string output_;
    bool has_doubtful_range_ = false;
    bool has_unflushed_ = false;
};

}  // namespace lvs::proxy
