// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/wire.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/codec.hpp"

namespace lvs::proxy::wire {
namespace {

struct Rules {
    using Count = std::uint32_t;
    static bool validate(Mode mode) { return mode <= Mode::tls; }
    template <model::Worded Enum>
    static bool validate(Enum value) {
        return std::ranges::any_of(words(value), [value](const auto& word) { return word.value == value; });
    }
};

}  // namespace

Bytes encode(const Order& order) {
    return Codec<Rules>::encode(order);
}
Bytes encode(const Report& report) {
    return Codec<Rules>::encode(report);
}
Result<Order> decode_order(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<Order>(bytes, "malformed proxy message");
}
Result<Report> decode_report(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<Report>(bytes, "malformed proxy message");
}

std::vector<Bytes> pieces(std::span<const std::uint8_t> order) {
    std::vector<Bytes> out;
    do {
        const auto part = order.first(std::min(order.size(), kPiece));
        order = order.subspan(part.size());
        auto& piece = out.emplace_back();
        piece.push_back(order.empty() ? 1 : 0);
        piece.insert(piece.end(), part.begin(), part.end());
    } while (!order.empty());
    return out;
}

Result<std::optional<Order>> Joiner::add(std::span<const std::uint8_t> piece) {
    if (piece.empty() || piece[0] > 1 || bytes_.size() + piece.size() > kMaxOrder)
        return fail(std::errc::bad_message, "malformed proxy message");
    bytes_.insert(bytes_.end(), piece.begin() + 1, piece.end());
    if (piece[0] == 0) return std::nullopt;
    auto order = decode_order(std::exchange(bytes_, {}));
    if (!order) return std::unexpected(order.error());
    return *std::move(order);
}

}  // namespace lvs::proxy::wire
