// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads one element of ASN.1 in BER or DER (X.690): messages of LDAP consist of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

namespace lvs::checkers {

// The tag and the sizes of one element. size() is its whole length in bytes.
struct Element {
    std::uint8_t tag = 0;
    std::size_t header = 0;   // bytes of tag and length
    std::size_t content = 0;  // bytes
    [[nodiscard]] std::size_t size() const { return header + content; }
};

// Reads tag and length at the beginning of `bytes`. Returns nothing if they are incomplete, or if the length has more
// than four bytes. The content can be incomplete.
[[nodiscard]] inline std::optional<Element> read_head(std::span<const std::uint8_t> bytes) {
    if (bytes.size() < 2) return std::nullopt;

    Element element{.tag = bytes[0], .header = 2, .content = bytes[1]};
    if (bytes[1] >= 0x80) {
        const std::size_t digits = bytes[1] & 0x7fU;
        if (digits > 4 || bytes.size() < 2 + digits) return std::nullopt;
        element.header += digits;
        element.content = 0;
        for (std::size_t i = 0; i < digits; ++i)
            element.content = element.content << 8U | bytes[2 + i];
    }
    return element;
}

// Reads tag and length like read_head(), but also returns nothing if the content is incomplete.
[[nodiscard]] inline std::optional<Element> read_element(std::span<const std::uint8_t> bytes) {
    const auto out = read_head(bytes);
    return out && out->content <= bytes.size() - out->header ? out : std::nullopt;
}

}  // namespace lvs::checkers
