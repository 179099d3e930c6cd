// SPDX-License-Identifier: GPL-2.0-or-later
//
// The protocol between lvsd and each of its workers. Datagrams travel on a SOCK_SEQPACKET pair:
//
//   lvsd                            worker
//                 <-- hello         the first datagram; it has the version of the protocol
//   command       -->               of any size, in pieces; it can carry file descriptors
//                 <-- report        one datagram
//                 <-- heartbeat     unless reports show that the worker lives
//
// io/worker.hpp is lvsd's end, and io/daemon_link.hpp is the worker's. An attacker may control a worker, so the decoder
// of reports trusts nothing (codec.hpp). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

using Datagram = std::vector<std::uint8_t>;

// The messages of one kind of worker. Both types are variants, and `Rules` are those of codec.hpp, which also defines
// the functions. A protocol with large messages instantiates them in one source file, and declares them `extern`
// elsewhere.
template <class CommandType, class ReportType, class Rules>
struct WorkerProtocol {
    using Command = CommandType;
    using Report = ReportType;

    // Returns a number that changes with the members of the messages, and with `Rules::kMeaning` if there is one.
    [[nodiscard]] static std::uint64_t version();

    // Both return the bytes of the message, without framing. They assert that each string and list fits its count.
    [[nodiscard]] static Datagram encode(const Command& command);
    [[nodiscard]] static Datagram encode(const Report& report);

    // Both fail with std::errc::bad_message unless the bytes are exactly one valid message.
    [[nodiscard]] static Result<Command> decode_command(std::span<const std::uint8_t> bytes);
    [[nodiscard]] static Result<Report> decode_report(std::span<const std::uint8_t> bytes);
};

namespace framing {

inline constexpr std::size_t kMaxPiece = std::size_t{64} * 1024;   // bytes of a command in one datagram
inline constexpr std::size_t kMaxReport = std::size_t{96} * 1024;  // bytes

// Returns a worker's first datagram: the version in eight bytes, little-endian.
[[nodiscard]] Datagram hello(std::uint64_t version);

// Returns the datagram of one byte with which a worker shows that it lives. No report has these bytes.
[[nodiscard]] Datagram heartbeat();

// Cuts an encoded command into pieces of at most kMaxPiece bytes, and adds empty ones until there are `at_least`. Each
// datagram has a byte that says whether it is the last, and then its piece. `at_least` must not be 0.
[[nodiscard]] std::vector<Datagram> pieces(std::span<const std::uint8_t> command, std::size_t at_least = 1);

// Joins the datagrams of pieces().
class Reassembler {
public:
    // Returns the encoded command once its last piece has come, and nothing before. `datagram` must not be empty.
    [[nodiscard]] std::optional<Datagram> add(std::span<const std::uint8_t> datagram);

private:
    Datagram command_;
};

}  // namespace framing
}  // namespace lvs
