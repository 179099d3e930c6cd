// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/ruleset.hpp"

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/xt_CT.h>
#include <linux/netlink.h>

#include <algorithm>
#include <cstring>
#include <tuple>

namespace lvs::firewall {
namespace {

constexpr std::size_t kMaxElements = 4096;  // larger sets are lists of clients, which decide nothing here

// Takes the first attribute off `rest`, and returns its type and its bytes.
std::optional<std::pair<int, View>> take_attribute(View& rest) {
    nlattr head{};
    if (rest.size() < sizeof head) return std::nullopt;
    std::memcpy(&head, rest.data(), sizeof head);
    const std::size_t size = head.nla_len;
    if (size < sizeof head || size > rest.size()) return std::nullopt;
    const auto bytes = rest.subspan(sizeof head, size - sizeof head);
    rest = rest.subspan(std::min((size + 3) / 4 * 4, rest.size()));
    return std::pair(head.nla_type & NLA_TYPE_MASK, bytes);
}

Table* find_table(Ruleset& ruleset, std::uint8_t family, std::string_view name) {
    const auto found = ruleset.tables.find({family, std::string(name)});
    return found == ruleset.tables.end() ? nullptr : &found->second;
}

// A set, an element and a rule that adds elements each have one expression in `one` or several in `several`.
void note_expressions(Set& set, const Attributes& owner, int one, int several) {
    auto all = owner.list(several);
    if (owner.has(one)) all.push_back(owner.nest(one));
    for (const auto& expression : all) {
        const auto name = expression.text(NFTA_EXPR_NAME);
        if (name == "counter" || name == "last")
            set.counts = true;
        else
            set.limits = true;
    }
}

Bytes predecessor(Bytes number) {
    for (auto octet = number.rbegin(); octet != number.rend(); ++octet) {
        --*octet;
        if (*octet != 0xff) break;  // no borrow
    }
    return number;
}

}  // namespace

// ---- attributes -------------------------------------------------------------------------------------------

std::optional<View> Attributes::find(int type) const {
    auto rest = bytes_;
    while (const auto next = take_attribute(rest))
        if (next->first == type) return next->second;
    return std::nullopt;
}

std::uint64_t Attributes::wide(int type) const {
    std::uint64_t out = 0;
    for (const auto octet : bytes(type))
        out = out << 8U | octet;
    return out;
}

std::string_view Attributes::text(int type) const {
    const auto found = bytes(type);
    const std::string_view out(reinterpret_cast<const char*>(found.data()), found.size());
    return out.substr(0, out.find('\0'));
}

Bytes Attributes::value(int type) const {
    const auto found = nest(type).bytes(NFTA_DATA_VALUE);
    return {found.begin(), found.end()};
}

std::vector<Attributes> Attributes::list(int type) const {
    std::vector<Attributes> out;
    auto rest = bytes(type);
    while (const auto next = take_attribute(rest))
        out.emplace_back(next->second);
    return out;
}

std::optional<Verdict> verdict_in(const Attributes& data) {
    if (!data.has(NFTA_DATA_VERDICT)) return std::nullopt;
    const auto verdict = data.nest(NFTA_DATA_VERDICT);
    return Verdict{static_cast<std::int32_t>(verdict.number(NFTA_VERDICT_CODE)),
                   std::string(verdict.text(NFTA_VERDICT_CHAIN))};
}

bool is_among(std::string_view name, std::string_view list) {
    while (!list.empty()) {
        const auto word = list.substr(0, list.find(' '));
        if (word == name) return true;
        list.remove_prefix(std::min(word.size() + 1, list.size()));
    }
    return false;
}

bool is_notrack(const Expression& expression) {
    if (expression.name != "target") return expression.name == "notrack";
    const Attributes data(expression.data);
    const auto name = data.text(NFTA_TARGET_NAME);
    const auto info = data.bytes(NFTA_TARGET_INFO);
    std::uint16_t flags = 0;
    if (name == "CT" && info.size() >= sizeof flags) std::memcpy(&flags, info.data(), sizeof flags);
    return name == "NOTRACK" || (flags & XT_CT_NOTRACK) != 0;
}

// ---- messages ---------------------------------------------------------------------------------------------

// The chains of other families are at the device or in a bridge, where the fast path skips nothing.
void Ruleset::add_table(std::uint8_t family, const Attributes& message) {
    if (family != NFPROTO_INET && family != NFPROTO_IPV4 && family != NFPROTO_IPV6) return;
    const auto name = message.text(NFTA_TABLE_NAME);
    auto& table = tables[{family, std::string(name)}];
    table.is_dormant = (message.number(NFTA_TABLE_FLAGS) & NFT_TABLE_F_DORMANT) != 0;
    table.is_iptables = family != NFPROTO_INET && is_among(name, "filter mangle nat raw security");
}

void Ruleset::add_chain(std::uint8_t family, const Attributes& message) {
    auto* table = find_table(*this, family, message.text(NFTA_CHAIN_TABLE));
    if (table == nullptr) return;
    auto& chain = table->chains[std::string(message.text(NFTA_CHAIN_NAME))];
    if (!message.has(NFTA_CHAIN_HOOK)) return;
    chain.hook = message.nest(NFTA_CHAIN_HOOK).number(NFTA_HOOK_HOOKNUM);
    chain.priority = static_cast<std::int32_t>(message.nest(NFTA_CHAIN_HOOK).number(NFTA_HOOK_PRIORITY));
    chain.is_nat = message.text(NFTA_CHAIN_TYPE) == "nat";
    chain.drops = message.has(NFTA_CHAIN_POLICY) && message.number(NFTA_CHAIN_POLICY) == NF_DROP;
    table->is_iptables &= is_among(message.text(NFTA_CHAIN_NAME), "PREROUTING INPUT FORWARD OUTPUT POSTROUTING");
}

void Ruleset::add_set(std::uint8_t family, const Attributes& message) {
    auto* table = find_table(*this, family, message.text(NFTA_SET_TABLE));
    if (table == nullptr) return;
    auto& set = table->sets[std::string(message.text(NFTA_SET_NAME))];
    const auto flags = message.number(NFTA_SET_FLAGS);
    set.key_size = std::min<std::size_t>(message.number(NFTA_SET_KEY_LEN), NFT_DATA_VALUE_MAXLEN);
    set.data_size = std::min<std::size_t>(message.number(NFTA_SET_DATA_LEN), NFT_DATA_VALUE_MAXLEN);
    set.has_verdicts = (flags & NFT_SET_MAP) != 0 && message.number(NFTA_SET_DATA_TYPE) == NFT_DATA_VERDICT;
    set.has_intervals = (flags & (NFT_SET_INTERVAL | NFT_SET_CONCAT)) == NFT_SET_INTERVAL;
    set.is_inexact = (flags & (NFT_SET_TIMEOUT | NFT_SET_EVAL)) != 0;
    note_expressions(set, message, NFTA_SET_EXPR, NFTA_SET_EXPRESSIONS);
}

void Ruleset::add_rule(std::uint8_t family, const Attributes& message) {
    auto* table = find_table(*this, family, message.text(NFTA_RULE_TABLE));
    Rule rule{message.wide(NFTA_RULE_HANDLE)};
    for (const auto& each : message.list(NFTA_RULE_EXPRESSIONS)) {
        const auto data = each.bytes(NFTA_EXPR_DATA);
        rule.expressions.push_back({std::string(each.text(NFTA_EXPR_NAME)), {data.begin(), data.end()}});
        has_notrack |= is_notrack(rule.expressions.back());
        has_flow_offload |= rule.expressions.back().name == "flow_offload";

        if (table == nullptr || rule.expressions.back().name != "dynset") continue;
        auto& set = table->sets[std::string(Attributes(data).text(NFTA_DYNSET_SET_NAME))];
        set.is_open = true;
        set.is_inexact = true;
        note_expressions(set, Attributes(data), NFTA_DYNSET_EXPR, NFTA_DYNSET_EXPRESSIONS);
    }

    if (table == nullptr) return;
    table->is_iptables &= std::ranges::count(rule.expressions, "counter", &Expression::name) == 1;
    table->chains[std::string(message.text(NFTA_RULE_CHAIN))].rules.push_back(std::move(rule));
}

bool Ruleset::covers_elements(std::uint8_t family, const Attributes& message) const {
    const auto table = tables.find({family, std::string(message.text(NFTA_SET_ELEM_LIST_TABLE))});
    if (table == tables.end()) return true;  // another family; a new table has a notification of its own
    const auto found = table->second.sets.find(message.text(NFTA_SET_ELEM_LIST_SET));
    if (found == table->second.sets.end() || !found->second.is_open || found->second.has_verdicts) return false;
    auto set = found->second;
    add_elements(set, message);
    return set.counts == found->second.counts && set.limits == found->second.limits;
}

// Until join_intervals(), the end of an interval has only `last`, which is the first key behind it.
void add_elements(Set& set, const Attributes& message) {
    for (const auto& each : message.list(NFTA_SET_ELEM_LIST_ELEMENTS)) {
        note_expressions(set, each, NFTA_SET_ELEM_EXPR, NFTA_SET_ELEM_EXPRESSIONS);
        if (set.elements.size() >= kMaxElements && !set.has_verdicts) {
            set.is_open = true;
            set.is_inexact = true;
        }
        if (set.is_open && !set.has_verdicts) {
            set.elements.clear();
            continue;
        }

        const auto key = each.value(NFTA_SET_ELEM_KEY);
        Element element{key, key, verdict_in(each.nest(NFTA_SET_ELEM_DATA))};
        if ((each.number(NFTA_SET_ELEM_FLAGS) & NFT_SET_ELEM_INTERVAL_END) != 0) element.first.clear();
        if (each.has(NFTA_SET_ELEM_KEY_END)) {
            element.last = each.value(NFTA_SET_ELEM_KEY_END);
            set.has_intervals = false;  // nothing is left to join
            set.is_inexact = true;
        }
        set.elements.push_back(std::move(element));
    }
}

// The catch-all element ends up last.
void join_intervals(Set& set) {
    auto& all = set.elements;
    std::ranges::sort(all, {}, [](const Element& each) {
        return std::tuple<bool, const Bytes&, bool>(each.last.empty(), each.last, !each.first.empty());
    });
    if (!set.has_intervals) return;

    for (std::size_t at = 0; at < all.size(); ++at) {
        if (all[at].first.empty()) continue;
        const bool has_end = at + 1 < all.size() && !all[at + 1].last.empty();
        all[at].last = has_end ? predecessor(all[at + 1].last) : Bytes(all[at].first.size(), 0xff);
    }
    std::erase_if(all, [](const Element& each) { return each.first.empty() && !each.last.empty(); });
}

}  // namespace lvs::firewall
