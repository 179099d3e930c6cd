// SPDX-License-Identifier: GPL-2.0-or-later
//
// DNS messages as far as a check needs them (RFC 1035): one question out, the answer section in. The resolver
// library of glibc reads the names and records.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvs::checkers::dns {

enum class RecordType : std::uint16_t {
    a = 1,
    ns = 2,
    cname = 5,
    soa = 6,
    ptr = 12,
    mx = 15,
    txt = 16,
    aaaa = 28,
    srv = 33
};

// Parses the name of a record type in upper case, such as "AAAA". Returns nothing for any other text.
[[nodiscard]] std::optional<RecordType> parse_type(std::string_view name);

// Parses the name of a response code from "NOERROR" (0) to "REFUSED" (5). Returns nothing for any other text.
[[nodiscard]] std::optional<std::uint8_t> parse_rcode(std::string_view name);

// Returns a name such as "NXDOMAIN". A code above 5 gives "rcode NUMBER".
[[nodiscard]] std::string rcode_name(std::uint8_t rcode);

// The query's bytes, or none when the name is no domain name.
[[nodiscard]] std::optional<std::vector<std::uint8_t>> encode_query(std::uint16_t id, std::string_view name,
                                                                    RecordType type);

struct Answer {
    bool is_truncated = false;  // the TC flag: the answer is truncated
    std::uint8_t rcode = 0;
    std::vector<std::string> records;  // for the queried type: an address, a name, "10 mail.example.org", a text
};

enum class Match { answer, other, broken };
struct Parsed {
    Match match = Match::broken;
    Answer answer;
};

// Parses a server's answer to `query`, which is the result of encode_query(). Match::other: the message is no response,
// answers another question or has another id. Match::broken: it is malformed. Only Match::answer has an `answer`.
[[nodiscard]] Parsed parse_answer(std::span<const std::uint8_t> bytes, std::span<const std::uint8_t> query);

}  // namespace lvs::checkers::dns
