// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes and reads the basic values of binary messages, for codec.hpp and the peer channel. After the first invalid
// value, ok() of a WireReader stays false and all further values are zero.
#pragma once

#include <concepts>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

// Appends values to a vector, which must outlive it. Numbers are little-endian, in the size of their type.
class WireWriter {
public:
    explicit WireWriter(std::vector<std::uint8_t>& out) : out_(out) {}

    template <std::unsigned_integral T>
    void number(T value) {
        for (std::size_t i = 0; i < sizeof(T); ++i)
            out_.push_back(static_cast<std::uint8_t>(static_cast<std::uint64_t>(value) >> (8U * i)));
    }
    void signed_number(std::int64_t value) { number(static_cast<std::uint64_t>(value)); }
    void boolean(bool value) { number<std::uint8_t>(value ? 1 : 0); }

    // Appends 64 bits of nanoseconds. It checks nothing, but the reader refuses a negative value or one above 2^61.
    void duration(Duration value) { signed_number(value.count()); }

    // Appends 16 bits of length, and then the bytes. It asserts that the length fits.
    void text(std::string_view value) {
        LVS_ASSERT(value.size() <= std::numeric_limits<std::uint16_t>::max());
        number(static_cast<std::uint16_t>(value.size()));
        out_.insert(out_.end(), value.begin(), value.end());
    }

    // Appends 32 bits of length, and then the bytes. It asserts that the length fits.
    void long_text(std::string_view value) {
        LVS_ASSERT(value.size() <= std::numeric_limits<std::uint32_t>::max());
        number(static_cast<std::uint32_t>(value.size()));
        out_.insert(out_.end(), value.begin(), value.end());
    }

    // Appends a byte with 4 or 6 for the family, and then the 4 or 16 bytes of the address.
    void address(const IpAddress& value) {
        number(static_cast<std::uint8_t>(value.family()));
        out_.insert(out_.end(), value.bytes().begin(), value.bytes().end());
    }

private:
    std::vector<std::uint8_t>& out_;
};

// Consumes the values that WireWriter has written. If a value is invalid or cut short, ok() becomes false and stays so.
// This read and all later ones then return zero, false, an empty text or 0.0.0.0.
class WireReader {
public:
    explicit WireReader(std::span<const std::uint8_t> bytes) : rest_(bytes) {}

    [[nodiscard]] bool ok() const { return ok_; }

    // Returns true if no bytes are left, which is also so after an invalid value.
    [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

    // Marks the input as invalid, and drops its rest.
    void refuse() {
        ok_ = false;
        rest_ = {};
    }

    template <std::unsigned_integral T>
    T number() {
        const auto bytes = take(sizeof(T));
        std::uint64_t value = 0;
        for (std::size_t i = 0; i < bytes.size(); ++i)
            value |= static_cast<std::uint64_t>(bytes[i]) << (8U * i);
        return static_cast<T>(value);
    }
    std::int64_t signed_number() { return static_cast<std::int64_t>(number<std::uint64_t>()); }

    // Reads one byte, and refuses any but 0 and 1.
    bool boolean() {
        const auto value = number<std::uint8_t>();
        if (value > 1) refuse();
        return value == 1;
    }

    // Reads nanoseconds. It refuses a negative value or one above 2^61, so sums and differences of two do not overflow.
    Duration duration() {
        constexpr std::int64_t kLimit = std::int64_t{1} << 61U;
        const auto value = signed_number();
        if (value < 0 || value > kLimit) refuse();
        return Duration(ok_ ? value : 0);
    }
    std::string text() {
        const auto bytes = take(number<std::uint16_t>());
        return {bytes.begin(), bytes.end()};
    }
    std::string long_text() {
        const auto bytes = take(number<std::uint32_t>());
        return {bytes.begin(), bytes.end()};
    }
    IpAddress address() {
        const auto family = number<std::uint8_t>();
        if (family != 4 && family != 6) refuse();
        const auto bytes = take(family == 4 ? 4 : 16);
        return bytes.empty() ? IpAddress() : IpAddress::from_bytes(bytes);
    }

private:
    std::span<const std::uint8_t> take(std::size_t size) {
        if (size > rest_.size()) refuse();
        if (!ok_) return {};
        const auto out = rest_.first(size);
        rest_ = rest_.subspan(size);
        return out;
    }
    std::span<const std::uint8_t> rest_;
    bool ok_ = true;
};

}  // namespace lvs
