// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/wire.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/codec.hpp"

namespace lvs::proxy::wire {
namespace {

struct Rules {
    using Count = std::uint32_t;
    static bool validate(Mode mode) { return mode <= Mode::tcp; }
    static bool validate(Scheduling::Method method) { return method <= Scheduling::Method::fo; }
    static void write(WireWriter& out, const FileText& file) {
        out.text(file.path);
        if (!file.path.empty()) out.long_text(*file.text);
    }
    static void read(WireReader& in, FileText& file) {
        file.path = in.text();
        if (!file.path.empty()) file.text = std::make_shared<const std::string>(in.long_text());
    }
    template <model::Worded Enum>
    static bool validate(Enum value) {
        return std::ranges::any_of(words(value), [value](const auto& word) { return word.value == value; });
    }
};

}  // namespace

std::uint32_t protocol_version() {
    constexpr std::uint64_t kMeaning = 2;  // raise it only if the same bytes get another meaning
    return static_cast<std::uint32_t>(Codec<Rules>::layout<std::pair<Command, Report>>() + kMeaning);
}

Bytes encode(const Command& command) {
    return Codec<Rules>::encode(command);
}
Bytes encode(const Report& report) {
    return Codec<Rules>::encode(report);
}
Result<Command> decode_command(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<Command>(bytes, "malformed proxy message");
}
Result<Report> decode_report(std::span<const std::uint8_t> bytes) {
    return Codec<Rules>::decode<Report>(bytes, "malformed proxy message");
}

std::vector<Bytes> pieces(std::span<const std::uint8_t> command) {
    std::vector<Bytes> out;
    do {
        const auto part = command.first(std::min(command.size(), kPiece));
        command = command.subspan(part.size());
        auto& piece = out.emplace_back();
        piece.push_back(command.empty() ? 1 : 0);
        piece.insert(piece.end(), part.begin(), part.end());
    } while (!command.empty());
    return out;
}

Result<std::optional<Command>> Reassembler::add(std::span<const std::uint8_t> piece) {
    if (piece.empty() || piece[0] > 1 || bytes_.size() + piece.size() > kMaxCommand)
        return fail(std::errc::bad_message, "malformed proxy message");
    bytes_.insert(bytes_.end(), piece.begin() + 1, piece.end());
    if (piece[0] == 0) return std::nullopt;
    auto command = decode_command(std::exchange(bytes_, {}));
    if (!command) return std::unexpected(command.error());
    return *std::move(command);
}

}  // namespace lvs::proxy::wire
