// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/dns_message.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <cstring>
#include "lvsd/base/base.hpp"

namespace lvs::checkers::dns {

namespace {

constexpr std::array<std::pair<std::string_view, RecordType>, 9> kTypes{{{"A", RecordType::a},
                                                                         {"AAAA", RecordType::aaaa},
                                                                         {"CNAME", RecordType::cname},
                                                                         {"MX", RecordType::mx},
                                                                         {"NS", RecordType::ns},
                                                                         {"PTR", RecordType::ptr},
                                                                         {"SOA", RecordType::soa},
                                                                         {"SRV", RecordType::srv},
                                                                         {"TXT", RecordType::txt}}};
constexpr std::array<std::string_view, 6> kRcodes{"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"};
constexpr int kMaxRecords = 1024;  // bounds the work; an answer with more counts as truncated

using View = std::span<const std::uint8_t>;

HEADER header_of(View message) {
    HEADER out{};
    std::memcpy(&out, message.data(), sizeof out);
    return out;
}

std::uint8_t lower_case(std::uint8_t byte) {
    return byte >= 'A' && byte <= 'Z' ? static_cast<std::uint8_t>(byte + 32) : byte;
}

// Joins strings that each begin with their length: the parts of a text, or the labels of a name.
std::optional<std::string> joined(View data, std::string_view separator) {
    std::string out;
    while (!data.empty()) {
        const std::size_t size = data.front();
        if (size >= data.size()) return std::nullopt;
        if (size != 0 && !out.empty()) out += separator;
        out.append(reinterpret_cast<const char*>(data.data()) + 1, size);
        data = data.subspan(size + 1);
    }
    return out;
}

// "10 mail.example.org": `count` numbers of 16 bits, and a name in lower case without a final dot.
std::optional<std::string> numbers_and_name(const ns_msg& message, View data, std::size_t count) {
    if (data.size() <= count * NS_INT16SZ) return std::nullopt;

    std::string numbers;
    for (std::size_t i = 0; i < count; ++i)
        numbers += fmt::format("{} ", ns_get16(&data[i * NS_INT16SZ]));

    std::array<std::uint8_t, NS_MAXCDNAME> name{};
    if (ns_name_unpack(ns_msg_base(message), ns_msg_end(message), &data[count * NS_INT16SZ], name.data(), name.size()) <
        0)
        return std::nullopt;
    std::ranges::transform(name, name.begin(), lower_case);
    return numbers + joined(name, ".").value_or("");
}

std::optional<std::string> text_of(const ns_msg& message, RecordType type, View data) {
    switch (type) {
        case RecordType::a:
        case RecordType::aaaa:
            if (data.size() != (type == RecordType::a ? 4U : 16U)) return std::nullopt;
            return to_string(IpAddress::from_bytes(data));
        case RecordType::txt:
            return joined(data, "");
        case RecordType::mx:
            return numbers_and_name(message, data, 1);
        case RecordType::srv:
            return numbers_and_name(message, data, 3);
        case RecordType::soa:
        case RecordType::ns:
        case RecordType::cname:
        case RecordType::ptr:
            return numbers_and_name(message, data, 0);
    }
    return std::nullopt;
}

// The message up to its last whole answer, because ns_initparse() refuses one that is cut off or padded. The answers
// begin at the offset `end`.
std::vector<std::uint8_t> whole_answers(View bytes, std::size_t end) {
    auto header = header_of(bytes);
    std::uint16_t count = 0;
    for (; count < std::min<int>(ntohs(header.ancount), kMaxRecords); ++count) {
        const int size = ns_skiprr(bytes.data() + end, bytes.data() + bytes.size(), ns_s_an, 1);
        if (size < 0) break;
        end += static_cast<std::size_t>(size);
    }

    header.ancount = htons(count);
    header.nscount = 0;
    header.arcount = 0;
    std::vector<std::uint8_t> message(bytes.data(), bytes.data() + end);
    std::memcpy(message.data(), &header, sizeof header);
    return message;
}

// Appends the answers that have the asked type. Returns how many answers it could read, of any type.
int read_records(View bytes, std::vector<std::string>& records) {
    ns_msg message{};
    ns_rr record{};
    if (ns_initparse(bytes.data(), static_cast<int>(bytes.size()), &message) != 0) return 0;
    if (ns_parserr(&message, ns_s_qd, 0, &record) != 0) return 0;

    const auto asked = record.type;
    int count = 0;
    for (; ns_parserr(&message, ns_s_an, count, &record) == 0; ++count) {
        if (record.type != asked) continue;
        auto text = text_of(message, static_cast<RecordType>(asked), {record.rdata, record.rdlength});
        if (text) records.push_back(std::move(*text));
    }
    return count;
}

}  // namespace

std::optional<RecordType> parse_type(std::string_view name) {
    for (const auto& [known, type] : kTypes)
        if (known == name) return type;
    return std::nullopt;
}

std::optional<std::uint8_t> parse_rcode(std::string_view name) {
    const auto found = std::find(kRcodes.begin(), kRcodes.end(), name);
    if (found == kRcodes.end()) return std::nullopt;
    return static_cast<std::uint8_t>(found - kRcodes.begin());
}

std::string rcode_name(std::uint8_t rcode) {
    return rcode < kRcodes.size() ? std::string(kRcodes.at(rcode)) : fmt::format("rcode {}", rcode);
}

std::optional<std::vector<std::uint8_t>> encode_query(std::uint16_t id, std::string_view name, RecordType type) {
    HEADER header{};
    header.id = htons(id);
    header.rd = 1;
    header.qdcount = htons(1);
    std::array<std::uint8_t, NS_HFIXEDSZ + NS_MAXCDNAME + NS_QFIXEDSZ> query{};
    std::memcpy(query.data(), &header, sizeof header);

    const int size = ns_name_compress(std::string(name).c_str(), &query[NS_HFIXEDSZ], NS_MAXCDNAME, nullptr, nullptr);
    if (size < 0) return std::nullopt;

    auto* const rest = query.data() + NS_HFIXEDSZ + size;
    ns_put16(static_cast<unsigned>(type), rest);
    ns_put16(ns_c_in, rest + NS_INT16SZ);
    return std::vector<std::uint8_t>(query.data(), rest + NS_QFIXEDSZ);
}

Parsed parse_answer(View bytes, View query) {
    if (bytes.size() < NS_HFIXEDSZ || query.size() < NS_HFIXEDSZ) return {Match::broken, {}};
    const auto header = header_of(bytes);
    if (header.id != header_of(query).id || header.qr == 0) return {Match::other, {}};

    Answer answer{.is_truncated = header.tc != 0, .rcode = static_cast<std::uint8_t>(header.rcode), .records = {}};
    if (header.qdcount == 0 && answer.rcode != 0) return {Match::answer, answer};  // a refusal may lack the question

    const int size = ns_skiprr(bytes.data() + NS_HFIXEDSZ, bytes.data() + bytes.size(), ns_s_qd, 1);
    if (ntohs(header.qdcount) != 1 || size < 0) return {Match::broken, {}};
    const auto question = bytes.subspan(NS_HFIXEDSZ, static_cast<std::size_t>(size));
    if (!std::ranges::equal(question, query.subspan(NS_HFIXEDSZ), {}, lower_case, lower_case))
        return {Match::other, {}};

    const int count = read_records(whole_answers(bytes, query.size()), answer.records);
    if (count < ntohs(header.ancount)) {
        if (count < kMaxRecords && !answer.is_truncated) return {Match::broken, {}};
        answer.is_truncated = true;
    }
    return {Match::answer, std::move(answer)};
}

}  // namespace lvs::checkers::dns
