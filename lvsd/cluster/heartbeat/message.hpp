// SPDX-License-Identifier: GPL-2.0-or-later
//
// The wire format of the messages between directors. Part of lvs_heartbeat. Pure.
//
//   offset  size
//        0     4  "LVSp"
//        4     1  format: 2
//        5     1  kind
//        6     2  0
//        8     8  session of the sender, a random number chosen at its start
//       16     8  counter: greater in each message of a session
//       24     8  session of the receiver; 0: not known
//       32     8  the number of the receiver's last challenge; 0: none
//       40    32  HMAC-SHA256 of the whole message, with zeros here; without a key all zeros
//       72        the message Body of heartbeat.proto
//
// Numbers are little-endian. read() checks the size, the first five bytes and the HMAC before it looks at anything
// else. It skips kinds and fields that it does not know, and cuts long texts and lists, so a later version can add
// more. A field that is missing keeps its default.
#pragma once

#include <expected>
#include <span>
#include <string_view>
#include <vector>

#include "lvsd/cluster/heartbeat/config_digest.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"

namespace lvs::heartbeat {

inline constexpr std::size_t kHeader = 72;
inline constexpr std::size_t kMaxMessage = 1232;  // fits into one packet on every IPv6 link
inline constexpr std::size_t kRolesPerMessage = 32;
inline constexpr std::size_t kIdsPerMessage = 8;
inline constexpr std::size_t kChoicesPerMessage = 52;
inline constexpr std::size_t kAddressesPerVote = 48;
inline constexpr std::size_t kSourcesPerMessage = 37;
inline constexpr std::size_t kRoomForStates = kMaxMessage - kHeader - 18 * kMaxNetworks - 9 * kMaxMembers;

// Returns an upper bound for the bytes that this election state takes in a message.
[[nodiscard]] inline std::size_t max_size_of(const ElectionState& state) {
    return 107 + state.unserved.size() + 19 * state.hints.size();
}

enum class Kind : std::uint8_t {
    hello = 1,            // announces the sender
    challenge = 2,        // asks an unknown session to return a nonce, to rule out a replay
    report = 3,           // the sender's state
    ask = 4,              // requests the sums of `branch`
    answer = 5,           // the sums of `branch`
    bye = 6,              // the sender's lvsd stops
    choices = 7,          // follows a report, which has no room for them
    sources = 8,          // follows a report, too
    election_states = 9,  // follows a report, and comes at once after a change; only with a key
    vote = 10,            // only with a key
    digests = 11,         // follows a report whose tables need several messages
};

struct Origin {            // the message whose election states another director passes on
    std::uint64_t id = 0;  // Report::id of its sender
    std::string name{};
    std::uint64_t session = 0, counter = 0;
    friend bool operator==(const Origin&, const Origin&) = default;
};

// The entries that a director repeats in every round of reports.
struct Tables {
    std::vector<Role> roles{};
    std::vector<Choice> choices{};
    std::vector<AdvertSource> sources{};
    std::vector<ElectionState> election_states{};
};

// Returns a hash of all entries. Their order does not count.
[[nodiscard]] std::uint64_t digest_of(Tables tables);

struct Digests {
    std::uint64_t own = 0;   // the digest of the sender's tables
    std::uint64_t held = 0;  // the digest of the receiver's tables, as the sender has them
    friend bool operator==(const Digests&, const Digests&) = default;
};

struct Message {
    Kind kind = Kind::hello;
    std::uint64_t from = 0;
    std::uint64_t counter = 0;
    std::uint64_t to = 0;
    std::uint64_t nonce = 0;
    bool is_mutual = false;  // in a report: the sender hears the receiver on this path
    Report report;           // in a report; holds at most kRolesPerMessage of the director's roles
    // In a hello or a report: at most kIdsPerMessage of Settings::ids.
    std::vector<std::uint64_t> ids;
    Branch branch;
    Sums sums;
    std::vector<Choice> choices{};                 // at most kChoicesPerMessage
    std::vector<AdvertSource> sources{};           // at most kSourcesPerMessage
    bool is_final = false;                         // in a bye: this is no restart, so the sender's connections end
    std::vector<ElectionState> election_states{};  // they fit into kRoomForStates
    std::vector<IpAddress> addresses{};            // with election states: the sender's Settings::networks
    Vote vote{};                                   // with at most kAddressesPerVote
    std::vector<std::uint64_t>
        heard{};  // with election states: Report::id of the directors that the sender hears itself
    std::optional<Origin>
        origin{};  // with the election states of another director, in place of `addresses` and `heard`
    Digests digests{};
    friend bool operator==(const Message&, const Message&) = default;
};

// Returns the datagram of a message, with its HMAC unless `key` is empty.
// It silently cuts long texts and lists, but asserts that the report has at most kRolesPerMessage roles.
[[nodiscard]] std::vector<std::uint8_t> write(const Message& message, std::string_view key);

// Returns the message in a datagram, or why it must be ignored. With an empty `key`, the HMAC must be all zeros.
[[nodiscard]] std::expected<Message, Ignored> read(std::span<const std::uint8_t> bytes, std::string_view key);

// Divides the election states into lists that fit into one message each. Without any there is one empty list.
[[nodiscard]] std::vector<std::vector<ElectionState>> in_portions(std::span<const ElectionState> states);

// Writes the HMAC into the header. It does nothing without a key. With one, it asserts that `bytes` has a whole header.
void seal(std::span<std::uint8_t> bytes, std::string_view key);

}  // namespace lvs::heartbeat
