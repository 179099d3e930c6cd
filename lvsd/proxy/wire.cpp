// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/wire.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "lvsd/base/wire_bytes.hpp"

namespace lvs::proxy::wire {
namespace {

// The members of each struct, for writing and for reading.
auto fields(Either<Put> auto& s) {
    return std::tie(s.service, s.name, s.mode, s.settings, s.certificates, s.routes, s.late);
}
auto fields(Either<Drop> auto& s) {
    return std::tie(s.service);
}
auto fields(Either<Share> auto& s) {
    return std::tie(s.worker, s.workers);
}
auto fields(Either<Logs> auto& s) {
    return std::tie(s.paths);
}
auto fields(Either<Sockets> auto& s) {
    return std::tie(s.is_v6);
}
auto fields(Either<Files> auto& s) {
    return std::tie(s.texts);
}
auto fields(Either<Hello> auto& s) {
    return std::tie(s.version);
}
auto fields(Either<Alive> auto& s) {
    return std::tie(s.counted);
}
auto fields(Either<WantSockets> auto& s) {
    return std::tie(s.is_v6);
}
auto fields(Either<Counted> auto& s) {
    return std::tie(s.service, s.part, s.counts.flow, s.counts.answers, s.counts.duration.buckets,
                    s.counts.duration.seconds);
}
auto fields(Either<Flow> auto& s) {
    return std::tie(s.opened, s.closed, s.in_bytes, s.out_bytes);
}
auto fields(Either<Route> auto& s) {
    return std::tie(s.match.host, s.match.path, s.redirects, s.servers, s.settings);
}
auto fields(Either<Member> auto& s) {
    return std::tie(s.address, s.weight, s.limit, s.slot);
}
// The model's structs are taken apart whole: a new member that is missing here does not compile.
auto fields(Either<model::HeaderRules> auto& s) {
    auto& [set, add, remove] = s;
    return std::tie(set, add, remove);
}
auto fields(Either<model::RouteSettings> auto& s) {
    auto& [protocol, timeout, max_body, cookie, webroot, request, response] = s;
    return std::tie(protocol, timeout, max_body, cookie, webroot, request, response);
}
auto fields(Either<model::ProxySettings> auto& s) {
    auto& [log, log_file, protocol, from, forwarded, transparent, head, idle, server, queue, stream, page] = s;
    return std::tie(log, log_file, protocol, from, forwarded, transparent, head, idle, server, queue, stream, page);
}
auto fields(Either<std::pair<std::string, std::string>> auto& s) {
    return std::tie(s.first, s.second);
}
auto fields(const Questions& /*s*/) {
    return std::tie();
}
auto fields(const WantFiles& /*s*/) {
    return std::tie();
}

template <class T>
void put(WireWriter& out, const T& value) {
    if constexpr (Either<T, bool> || std::is_enum_v<T>) {
        out.number(static_cast<std::uint8_t>(value));
    } else if constexpr (std::unsigned_integral<T>) {
        out.number(value);
    } else if constexpr (Either<T, double>) {
        out.number(std::bit_cast<std::uint64_t>(value));
    } else if constexpr (Either<T, Duration>) {
        out.duration(value);
    } else if constexpr (Either<T, std::string>) {
        out.text(value);
    } else if constexpr (Either<T, Endpoint>) {
        out.endpoint(value);
    } else if constexpr (Either<T, Prefix>) {
        out.prefix(value);
    } else if constexpr (std::ranges::range<T>) {
        if constexpr (requires { value.capacity(); }) out.number(static_cast<std::uint32_t>(value.size()));
        for (const auto& item : value)
            put(out, item);
    } else {
        std::apply([&](const auto&... member) { (put(out, member), ...); }, fields(value));
    }
}

template <class T>
void get(WireReader& in, T& value) {
    if constexpr (Either<T, bool> || Either<T, Mode>) {
        value = in.choice<T>(1);
    } else if constexpr (std::is_enum_v<T>) {
        value = in.choice<T>(static_cast<std::uint8_t>(words(T{}).size() - 1));
    } else if constexpr (std::unsigned_integral<T>) {
        value = in.number<T>();
    } else if constexpr (Either<T, double>) {
        value = std::bit_cast<double>(in.number<std::uint64_t>());
    } else if constexpr (Either<T, Duration>) {
        value = in.duration();
    } else if constexpr (Either<T, std::string>) {
        value = in.text(UINT16_MAX);
    } else if constexpr (Either<T, Endpoint>) {
        value = in.endpoint();
    } else if constexpr (Either<T, Prefix>) {
        value = in.prefix();
    } else if constexpr (requires { value.capacity(); }) {
        for (auto left = in.number<std::uint32_t>(); left > 0 && in.ok(); --left)
            get(in, value.emplace_back());
    } else if constexpr (std::ranges::range<T>) {
        for (auto& item : value)
            get(in, item);
    } else {
        std::apply([&](auto&... member) { (get(in, member), ...); }, fields(value));
    }
}

template <class Message>
Bytes encode_any(const Message& message) {
    return encode_variant(message, [](WireWriter& out, const auto& body) { put(out, body); });
}

template <class Message>
Result<Message> decode_any(std::span<const std::uint8_t> bytes) {
    auto message = decode_variant<Message>(bytes, [](WireReader& in, auto& body) { get(in, body); });
    if (!message) return fail(std::errc::bad_message, "malformed proxy message");
    return *std::move(message);
}

}  // namespace

Bytes encode(const Order& order) {
    return encode_any(order);
}
Bytes encode(const Report& report) {
    return encode_any(report);
}
Result<Order> decode_order(std::span<const std::uint8_t> bytes) {
    return decode_any<Order>(bytes);
}
Result<Report> decode_report(std::span<const std::uint8_t> bytes) {
    return decode_any<Report>(bytes);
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
