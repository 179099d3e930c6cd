// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/rule.hpp"

#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <array>
#include <bit>

namespace lvs::firewall {
namespace {

constexpr std::size_t kRegister = NFT_REG_SIZE;  // octets

// The machine of nftables, with values that are known in part.
class Machine {
public:
    Machine(const Table& table, const Packet& packet, Reading& out) : table_(table), packet_(packet), out_(out) {}

    void run(const Expression& expression) {
        using Step = void (Machine::*)(const Attributes&);
        static constexpr std::array<std::pair<std::string_view, Step>, 11> kSteps{{
            {"immediate", &Machine::immediate},
            {"cmp", &Machine::cmp},
            {"meta", &Machine::meta},
            {"payload", &Machine::payload},
            {"ct", &Machine::ct},
            {"bitwise", &Machine::bitwise},
            {"lookup", &Machine::lookup},
            {"range", &Machine::range},
            {"byteorder", &Machine::byteorder},
            {"exthdr", &Machine::exthdr},
            {"hash", &Machine::hash},
        }};

        const Attributes data(expression.data);
        const std::string_view name = expression.name;
        for (const auto& [known, step] : kSteps) {
            if (name != known) continue;
            (this->*step)(data);
            return;
        }
        if (is_notrack(expression)) return;

        const bool is_named_counter = name == "objref" && data.number(NFTA_OBJREF_IMM_TYPE) == NFT_OBJECT_COUNTER;
        if (name == "match")
            read_match(data, packet_, out_);
        else if (name == "target")
            read_target(data, out_);
        else if (name == "fib")
            fib(data);
        else if (name == "rt")
            store(data.number(NFTA_RT_DREG), Value::by_flow(kRegister));
        else if (name == "numgen")
            store(data.number(NFTA_NG_DREG), Value::by_packet(4));
        else if (name == "log")
            out_.add_effect(kLogs);
        else if (is_among(name, "counter last") || is_named_counter)
            out_.add_effect(kCounts);
        else if (is_among(name, "limit quota connlimit dynset objref"))
            out_.add_limit();
        else if (name == "reject")
            out_.verdicts.push_back({Match::yes, {NF_DROP}});
        else if (is_among(name, "nat masq redir"))
            out_.translates = true;
        else
            out_.unknown = name;
    }

private:
    // Registers have two numberings: of 16 octets, and of 4.
    static std::size_t offset_of(std::size_t number) {
        return number < NFT_REG32_00 ? number * kRegister : kRegister + (number - NFT_REG32_00) * NFT_REG32_SIZE;
    }

    // Like the kernel, this fills the last word with zeros.
    void store(std::uint32_t number, Value value) {
        const auto offset = offset_of(number), size = value.octets.size();
        for (std::size_t at = 0; at < (size + 3) / 4 * 4 && offset + at < registers_.size(); ++at)
            registers_[offset + at] = at < size ? value.octets[at] : Octet{0, 0, false};
        last_ = std::move(value);
        last_offset_ = offset;
    }

    [[nodiscard]] Value load(std::uint32_t number, std::size_t size) const {
        const auto offset = offset_of(number);
        auto out = offset == last_offset_ ? last_ : Value();
        out.octets.assign(std::min(size, registers_.size()), Octet{});
        for (std::size_t at = 0; at < size && offset + at < registers_.size(); ++at)
            out.octets[at] = registers_[offset + at];
        return out;
    }

    void immediate(const Attributes& data) {
        if (const auto verdict = verdict_in(data.nest(NFTA_IMMEDIATE_DATA)))
            out_.verdicts.emplace_back(Match::yes, *verdict);
        else
            store(data.number(NFTA_IMMEDIATE_DREG), Value::of(data.value(NFTA_IMMEDIATE_DATA)));
    }

    void cmp(const Attributes& data) {
        const auto other = data.value(NFTA_CMP_DATA);
        const auto op = data.number(NFTA_CMP_OP);
        const auto first = op == NFT_CMP_LTE || op == NFT_CMP_GT ? Bytes(other.size(), 0) : other;
        const auto last = op == NFT_CMP_GTE || op == NFT_CMP_LT ? Bytes(other.size(), 0xff) : other;
        out_.add_test(inverted(load(data.number(NFTA_CMP_SREG), other.size()).is_within(first, last),
                               op == NFT_CMP_NEQ || op == NFT_CMP_GT || op == NFT_CMP_LT));
    }

    void range(const Attributes& data) {
        const auto first = data.value(NFTA_RANGE_FROM_DATA), last = data.value(NFTA_RANGE_TO_DATA);
        out_.add_test(inverted(load(data.number(NFTA_RANGE_SREG), first.size()).is_within(first, last),
                               data.number(NFTA_RANGE_OP) == NFT_RANGE_NEQ));
    }

    // A value that is computed from `source` in a way that does not matter here.
    static Value derived(const Value& source, std::size_t size) {
        return source.undecided() == Match::by_flow ? Value::by_flow(size) : Value::by_packet(size);
    }

    void bitwise(const Attributes& data) {
        const auto mask = data.value(NFTA_BITWISE_MASK), flip = data.value(NFTA_BITWISE_XOR);
        auto octets = load(data.number(NFTA_BITWISE_SREG), data.number(NFTA_BITWISE_LEN)).octets;
        if (mask.size() != octets.size() || flip.size() != octets.size()) {  // a shift, or two registers
            store(data.number(NFTA_BITWISE_DREG), Value::by_packet(octets.size()));
            return;
        }

        for (std::size_t at = 0; at < octets.size(); ++at) {
            octets[at].unknown &= mask[at];
            octets[at].bits =
                static_cast<std::uint8_t>(((octets[at].bits & mask[at]) ^ flip[at]) & ~octets[at].unknown);
        }
        store(data.number(NFTA_BITWISE_DREG), {std::move(octets)});
    }

    void byteorder(const Attributes& data) {
        auto octets = load(data.number(NFTA_BYTEORDER_SREG), data.number(NFTA_BYTEORDER_LEN)).octets;
        const std::size_t size = std::max(data.number(NFTA_BYTEORDER_SIZE), 1U);
        for (std::size_t at = 0; std::endian::native == std::endian::little && at + size <= octets.size(); at += size)
            std::ranges::reverse(std::span(octets).subspan(at, size));
        store(data.number(NFTA_BYTEORDER_DREG), {std::move(octets)});
    }

    void hash(const Attributes& data) {
        const auto source = load(data.number(NFTA_HASH_SREG), data.number(NFTA_HASH_LEN));
        store(data.number(NFTA_HASH_DREG), derived(source, 4));
    }

    void payload(const Attributes& data) {
        if (data.has(NFTA_PAYLOAD_SREG)) {
            out_.add_effect(kChanges);
            return;
        }

        const std::size_t offset = data.number(NFTA_PAYLOAD_OFFSET);
        const auto size = std::min<std::size_t>(data.number(NFTA_PAYLOAD_LEN), registers_.size());
        const auto base = data.number(NFTA_PAYLOAD_BASE);
        const auto to = data.number(NFTA_PAYLOAD_DREG);
        if (base == NFT_PAYLOAD_NETWORK_HEADER)
            store(to, packet_.network_header(offset, size));
        else if (base == NFT_PAYLOAD_TRANSPORT_HEADER)
            store(to, packet_.transport_header(offset, size));
        else
            store(to, Value::by_packet(size));
    }

    void exthdr(const Attributes& data) {
        const auto op = data.number(NFTA_EXTHDR_OP), to = data.number(NFTA_EXTHDR_DREG);
        if (!data.has(NFTA_EXTHDR_DREG)) {
            out_.add_effect(kChanges);
            return;
        }

        // The packet has no extension header and no option. But IPv6 also finds the transport header this way.
        const bool is_missing =
            op == NFT_EXTHDR_OP_IPV4 || (op == NFT_EXTHDR_OP_IPV6 && !is_transport(data.number(NFTA_EXTHDR_TYPE)));
        const bool tests_presence = (data.number(NFTA_EXTHDR_FLAGS) & NFT_EXTHDR_F_PRESENT) != 0;
        if (!is_missing) {
            if (!tests_presence) out_.add_test(Match::by_packet);
            store(to, Value::by_packet(kRegister));
        } else if (tests_presence) {
            store(to, Value::of_host(0));
        } else {
            out_.add_test(Match::no);
        }
    }

    [[nodiscard]] bool is_transport(std::uint32_t protocol) const {
        return packet_.protocol == 0 || protocol == packet_.protocol;
    }

    void fib(const Attributes& data) {
        const bool is_local = packet_.is_for_this_host && data.number(NFTA_FIB_RESULT) == NFT_FIB_RESULT_ADDRTYPE &&
                              data.number(NFTA_FIB_FLAGS) == NFTA_FIB_F_DADDR;
        store(data.number(NFTA_FIB_DREG), is_local ? Value::of_host(RTN_LOCAL) : Value::by_flow(kRegister));
    }

    static Value name_value(std::string_view interface) {
        Bytes name(kRegister);
        std::ranges::copy(interface.substr(0, kRegister), name.begin());
        return Value::of(name);
    }

    // A packet never comes from the loopback device or leads to it.
    [[nodiscard]] Value meta_value(std::uint32_t key) const {
        const bool is_v4 = packet_.family == Family::ipv4;
        if (key == NFT_META_IIF && packet_.interface_index != 0) return Value::of_host(packet_.interface_index);
        if (key == NFT_META_IIFNAME && !packet_.interface.empty()) return name_value(packet_.interface);
        if (key == NFT_META_OIF && packet_.out_interface_index != 0) return Value::of_host(packet_.out_interface_index);
        if (key == NFT_META_OIFNAME && !packet_.out_interface.empty()) return name_value(packet_.out_interface);

        switch (key) {
            case NFT_META_NFPROTO:
                return Value::of(Bytes{is_v4 ? std::uint8_t{NFPROTO_IPV4} : std::uint8_t{NFPROTO_IPV6}});
            case NFT_META_PROTOCOL:
                return Value::of(is_v4 ? Bytes{0x08, 0x00} : Bytes{0x86, 0xdd});
            case NFT_META_L4PROTO:
                return packet_.protocol_value();
            case NFT_META_MARK:
                return packet_.may_have_mark ? Value::by_flow(4) : Value::of_host(0);
            case NFT_META_IIF:
            case NFT_META_OIF: {
                const auto one = std::bit_cast<std::array<std::uint8_t, 4>>(1U);
                return {.octets = Value::by_flow(4).octets, .never = {one.begin(), one.end()}};
            }
            case NFT_META_IIFNAME:
            case NFT_META_OIFNAME:
                return {.octets = Value::by_flow(kRegister).octets, .never = {'l', 'o', 0}};
            case NFT_META_IIFKIND:
            case NFT_META_OIFKIND:
                return Value::by_flow(kRegister);
            case NFT_META_IFTYPE:
            case NFT_META_OIFTYPE:
            case NFT_META_IIFGROUP:
            case NFT_META_OIFGROUP:
            case NFT_META_PKTTYPE:
            case NFT_META_RTCLASSID:
            case NFT_META_SECPATH:
                return Value::by_flow(4);
            default:
                return Value::by_packet(kRegister);
        }
    }

    void meta(const Attributes& data) {
        const auto key = data.number(NFTA_META_KEY);
        if (!data.has(NFTA_META_DREG))
            out_.add_effect(kChanges);
        else if (key == NFT_META_SKUID || key == NFT_META_SKGID)
            out_.add_test(Match::no);  // it has no socket
        else
            store(data.number(NFTA_META_DREG), meta_value(key));
    }

    void ct(const Attributes& data) {
        const auto key = data.number(NFTA_CT_KEY), to = data.number(NFTA_CT_DREG);
        if (!data.has(NFTA_CT_DREG)) {
            out_.add_effect(kChanges);
            return;
        }
        if (key == NFT_CT_STATE) {
            store(to, Value::of_host(packet_.states, std::has_single_bit(packet_.states) ? 0 : packet_.states, true));
            return;
        }

        const auto has_entry = packet_.has_state(kNew | kEstablished);
        out_.add_test(has_entry);

        // The module does not offload a flow that conntrack translates.
        if (key == NFT_CT_STATUS && !packet_.may_be_translated) {
            store(to, Value::of_host(0, ~std::uint32_t{IPS_NAT_MASK}));
            return;
        }

        const bool varies = key == NFT_CT_PKTS || key == NFT_CT_BYTES || key == NFT_CT_AVGPKT ||
                            key == NFT_CT_EXPIRATION || key >= NFT_CT_ID;
        store(to, varies ? Value::by_packet(kRegister) : Value::by_flow(kRegister));
    }

    void lookup(const Attributes& data) {
        const auto found = table_.sets.find(data.text(NFTA_LOOKUP_SET));
        if (found == table_.sets.end()) {
            out_.unknown = "lookup";
            return;
        }

        const auto& set = found->second;
        const auto key = load(data.number(NFTA_LOOKUP_SREG), set.key_size);
        auto is_member = set.is_open ? key.undecided() : Match::no;
        std::vector<std::pair<Match, Verdict>> verdicts;
        for (const auto& element : set.elements) {
            auto match = element.first.empty() ? Match::yes : key.is_within(element.first, element.last);
            if (set.is_inexact) match = both(match, key.undecided());
            is_member = either(is_member, match);
            if (element.verdict && match != Match::no) verdicts.emplace_back(match, *element.verdict);
        }

        const bool inverts = (data.number(NFTA_LOOKUP_FLAGS) & NFT_LOOKUP_F_INV) != 0;
        std::string_view effect = set.counts ? kCounts : "";
        if (set.limits) effect = kLimits;
        out_.add_lookup(is_member, inverts, effect);

        if (set.has_verdicts)
            out_.verdicts = std::move(verdicts);
        else if (data.has(NFTA_LOOKUP_DREG))
            store(data.number(NFTA_LOOKUP_DREG), derived(key, set.data_size));
    }

    const Table& table_;
    const Packet& packet_;
    Reading& out_;
    std::array<Octet, 5 * kRegister> registers_{};
    Value last_;  // for its bounds
    std::size_t last_offset_ = 0;
};

// iptables gives each rule a counter. Only a rule without a target is there for the counting.
bool has_target(const Rule& rule) {
    return !rule.expressions.empty() && is_among(rule.expressions.back().name, "immediate target");
}

}  // namespace

void Reading::add_test(Match match) {
    auto& into = effect.empty() ? reach : rest;
    into = both(into, match);
}

void Reading::add_effect(std::string_view what) {
    if (effect.empty()) effect = what;
}

void Reading::add_limit() {
    add_effect(kLimits);
    add_test(Match::by_packet);
}

void Reading::add_lookup(Match is_member, bool inverts, std::string_view what) {
    if (!inverts) add_test(is_member);
    if (is_member != Match::no && what == kLimits)
        add_limit();
    else if (is_member != Match::no && !what.empty())
        add_effect(what);
    if (inverts) add_test(inverted(is_member));
}

bool Reading::is_over() const {
    return both(reach, rest) == Match::no || !unknown.empty() || translates || !verdicts.empty();
}

Reading read_rule(const Table& table, const Rule& rule, const Packet& packet) {
    Reading out;
    Machine machine(table, packet, out);
    const bool ignores_counter = table.is_iptables && has_target(rule);
    for (const auto& expression : rule.expressions) {
        if (!ignores_counter || expression.name != "counter") machine.run(expression);
        if (out.is_over()) break;
    }
    return out;
}

}  // namespace lvs::firewall
