// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/client_hello.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "lvsd/base/host.hpp"

namespace lvs::proxy {
namespace {

using Bytes = std::span<const std::uint8_t>;

constexpr std::uint8_t kHandshake = 22;
constexpr std::uint8_t kClientHello = 1;
constexpr std::size_t kRecordHeader = 5;
constexpr std::size_t kMessageHeader = 4;
constexpr std::size_t kMaxRecord = 16384;

// Reads big-endian numbers and vectors. After a read past the end, every result is empty or 0.
class Reader {
public:
    explicit Reader(Bytes bytes) : rest_(bytes) {}
    [[nodiscard]] bool ok() const { return ok_; }
    [[nodiscard]] bool is_at_end() const { return rest_.empty(); }
    Bytes take(std::size_t size) {
        if (size > rest_.size()) {
            ok_ = false;
            rest_ = {};
            return {};
        }
        const auto out = rest_.first(size);
        rest_ = rest_.subspan(size);
        return out;
    }
    std::size_t number(std::size_t size) {
        std::size_t out = 0;
        for (const auto byte : take(size))
            out = out << 8U | byte;
        return out;
    }
    Bytes vector(std::size_t size_of_length) { return take(number(size_of_length)); }

private:
    Bytes rest_;
    bool ok_ = true;
};

Hello refused() {
    return {Hello::State::refused, {}};
}

// Parses the server_name extension, which must list exactly one host name.
std::optional<std::string> name_in(Bytes extension) {
    Reader outer(extension);
    Reader list(outer.vector(2));
    if (!outer.ok() || !outer.is_at_end()) return std::nullopt;
    const auto type = list.number(1);
    const auto name = list.vector(2);
    if (!list.ok() || !list.is_at_end() || type != 0) return std::nullopt;
    const std::string_view text(reinterpret_cast<const char*>(name.data()), name.size());
    if (text.empty() || text.find(':') != std::string_view::npos) return std::nullopt;
    return normalise_host(text);
}

Hello read_message(Bytes message) {
    Reader in(message);
    in.take(2 + 32);  // version, random
    in.vector(1);     // session
    in.vector(2);     // ciphers
    in.vector(1);     // compressions
    if (!in.ok()) return refused();

    if (in.is_at_end()) return {Hello::State::unnamed, {}};
    Reader extensions(in.vector(2));
    if (!in.ok() || !in.is_at_end()) return refused();

    std::optional<Bytes> found;
    while (!extensions.is_at_end()) {
        const auto type = extensions.number(2);
        const auto body = extensions.vector(2);
        if (!extensions.ok() || (type == 0 && found)) return refused();
        if (type == 0) found = body;
    }

    auto name = found ? name_in(*found) : std::nullopt;
    if (!name) return {Hello::State::unnamed, {}};
    return {Hello::State::named, *std::move(name)};
}

}  // namespace

Hello read_hello(Bytes bytes) {
    std::vector<std::uint8_t> joined;  // used only if the message spans several records
    Bytes message;
    for (auto rest = bytes;;) {
        if (!rest.empty() && rest[0] != kHandshake) return refused();
        if (rest.size() > 1 && rest[1] != 3) return refused();  // versions 3.0 to 3.3 are in use here

        const auto full = [&bytes] { return bytes.size() >= kMaxHello ? refused() : Hello{}; };
        if (rest.size() < kRecordHeader) return full();
        const auto size = static_cast<std::size_t>(rest[3]) << 8U | rest[4];
        if (size == 0 || size > kMaxRecord) return refused();
        if (rest.size() - kRecordHeader < size) return full();

        const auto record = rest.subspan(kRecordHeader, size);
        rest = rest.subspan(kRecordHeader + size);
        if (message.empty()) {
            message = record;
        } else {
            if (joined.empty()) joined.assign(message.begin(), message.end());
            joined.insert(joined.end(), record.begin(), record.end());
            message = joined;
        }

        if (message[0] != kClientHello) return refused();
        if (message.size() < kMessageHeader) continue;
        const auto length = Reader(message.subspan(1)).number(3);
        if (length > kMaxHello) return refused();
        if (message.size() - kMessageHeader >= length) return read_message(message.subspan(kMessageHeader, length));
    }
}

}  // namespace lvs::proxy
