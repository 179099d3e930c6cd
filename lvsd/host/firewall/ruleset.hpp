// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules of nftables as the kernel runs them: lists of expressions (linux/netfilter/nf_tables.h).
//
// The output of nft(8) would not do. Its JSON omits the arguments of iptables' matches (findings/nft-json-iptables.sh),
// its text is a large language that changes with each version, and a director need not have the program.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::firewall {

using Bytes = std::vector<std::uint8_t>;
using View = std::span<const std::uint8_t>;

// One level of netlink attributes. Accepts any bytes. A missing attribute is empty or 0.
class Attributes {
public:
    explicit Attributes(View bytes) : bytes_(bytes) {}
    [[nodiscard]] bool has(int type) const { return find(type).has_value(); }
    [[nodiscard]] View bytes(int type) const { return find(type).value_or(View()); }
    [[nodiscard]] Attributes nest(int type) const { return Attributes(bytes(type)); }

    // Reads the attribute as a big-endian number. number() returns its lowest 32 bits.
    [[nodiscard]] std::uint64_t wide(int type) const;
    [[nodiscard]] std::uint32_t number(int type) const { return static_cast<std::uint32_t>(wide(type)); }

    // Returns the attribute up to its first NUL. The view points into the bytes.
    [[nodiscard]] std::string_view text(int type) const;

    [[nodiscard]] Bytes value(int type) const;                   // the NFTA_DATA_VALUE in a nest
    [[nodiscard]] std::vector<Attributes> list(int type) const;  // the members of a nest

private:
    [[nodiscard]] std::optional<View> find(int type) const;
    View bytes_;
};

struct Verdict {
    std::int32_t code = 0;  // NF_ACCEPT, NFT_JUMP, ...
    std::string chain{};
};

// Returns the verdict in a nest of NFTA_DATA_*, or nothing if the nest has a value or is empty.
[[nodiscard]] std::optional<Verdict> verdict_in(const Attributes& data);

struct Expression {
    std::string name;  // "cmp"
    Bytes data;        // its attributes
};

struct Rule {
    std::uint64_t handle = 0;
    std::vector<Expression> expressions{};
};

struct Chain {
    std::optional<std::uint32_t> hook;  // NF_INET_*; absent: no base chain
    std::int32_t priority = 0;
    bool is_nat = false;
    bool drops = false;  // its policy
    std::vector<Rule> rules;
};

struct Element {
    Bytes first{}, last{};  // equal unless the set has intervals; both empty: the catch-all element
    std::optional<Verdict> verdict{};
};

struct Set {
    std::vector<Element> elements;
    std::size_t key_size = 0, data_size = 0;  // octets
    bool is_open = false;  // it can have other members, too: packets add them, or they were too many to store
    // A key between `first` and `last` need not be a member: it expires, or has several ranges.
    bool is_inexact = false;
    bool has_verdicts = false;
    bool has_intervals = false;
    bool counts = false;  // a lookup runs a counter of the element
    bool limits = false;  // it runs another expression
};

struct Table {
    bool is_dormant = false;
    bool is_iptables = false;  // table and base chains have the names of iptables, and each rule has a counter
    std::map<std::string, Chain, std::less<>> chains;
    std::map<std::string, Set, std::less<>> sets;
};

struct Ruleset {
    std::map<std::pair<std::uint8_t, std::string>, Table> tables;  // by NFPROTO_* and name; only ip, ip6 and inet
    bool has_notrack = false;                                      // in any family
    bool has_flow_offload = false;                                 // a rule adds connections to a flowtable
    std::set<Family> legacy_nat;  // iptables-legacy has the table "nat", which the module cannot see

    // Each of these four takes the attributes of one message of a dump. Call them in this order. None fails.
    // add_table() ignores all families except ip, ip6 and inet.
    void add_table(std::uint8_t family, const Attributes& message);

    // Adds a chain to its table. It does nothing if add_table() has not stored that table.
    void add_chain(std::uint8_t family, const Attributes& message);

    // Adds a set, without its elements, to its table. It does nothing if add_table() has not stored that table.
    void add_set(std::uint8_t family, const Attributes& message);

    // Appends a rule to its chain. The rule of an unknown table counts only for `has_notrack` and `has_flow_offload`.
    void add_rule(std::uint8_t family, const Attributes& message);

    // Whether it still describes the firewall after the elements of `message` were added or removed.
    [[nodiscard]] bool covers_elements(std::uint8_t family, const Attributes& message) const;
};

// Adds the elements of one message of a dump. A set with too many stores none and becomes open, unless it has verdicts.
void add_elements(Set& set, const Attributes& message);

// Joins the start and the end of each interval, which the kernel lists as two elements. Call it after the last element.
void join_intervals(Set& set);

// Whether `name` is one of the words in `list`, which are separated by blanks.
[[nodiscard]] bool is_among(std::string_view name, std::string_view list);

// Whether the expression exempts the packet from connection tracking.
[[nodiscard]] bool is_notrack(const Expression& expression);

}  // namespace lvs::firewall
