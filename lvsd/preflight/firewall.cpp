// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/preflight/firewall.hpp"

#include <algorithm>
#include <array>

namespace lvs::preflight {
namespace {

using Words = std::vector<std::string_view>;

// Splits at blanks. A quoted text is one word, without its quotes.
Words words_in(std::string_view line) {
    Words out;
    for (std::size_t at = line.find_first_not_of(" \t"); at < line.size(); at = line.find_first_not_of(" \t", at)) {
        const bool is_quoted = line[at] == '"';
        const auto end = std::min(line.find_first_of(is_quoted ? "\"" : " \t", at + 1), line.size());
        out.push_back(line.substr(at + (is_quoted ? 1 : 0), end - at - (is_quoted ? 1 : 0)));
        at = std::min(end + (is_quoted ? 1 : 0), line.size());
    }
    return out;
}

// ---- one rule ---------------------------------------------------------------------------------------------

std::string_view without_comma(std::string_view word) {
    return word.substr(0, word.find(','));
}

enum class Match : std::uint8_t { no, perhaps, yes };

// The right side of a comparison: [!=] VALUE, or several between braces.
struct Values {
    bool is_inverted = false;
    Words list;
};

Values take_values(const Words& rule, std::size_t& at) {
    Values out;
    if (at < rule.size() && rule[at] == "!=") {
        out.is_inverted = true;
        ++at;
    }
    const bool is_set = at < rule.size() && rule[at] == "{";
    if (is_set) ++at;
    for (; at < rule.size() && rule[at] != "}"; ++at) {
        for (auto rest = rule[at]; !rest.empty();) {
            const auto comma = std::min(rest.find(','), rest.size());
            if (comma != 0) out.list.push_back(rest.substr(0, comma));
            rest.remove_prefix(std::min(comma + 1, rest.size()));
        }
        if (!is_set) break;
    }
    ++at;
    return out;
}

// `matches` compares one value.
template <class Matches>
Match compare(const Values& values, Matches matches) {
    auto best = Match::no;
    for (const auto value : values.list)
        best = std::max(best, value.starts_with('@') ? Match::perhaps : matches(value));
    if (!values.is_inverted || best == Match::perhaps) return best;
    return best == Match::yes ? Match::no : Match::yes;
}

Match yes_if(bool matches) {
    return matches ? Match::yes : Match::no;
}

Match is_in(const IpAddress& address, std::string_view text) {
    const auto prefix = parse_prefix(text);
    if (!prefix) return Match::perhaps;
    if (prefix->address.family() != address.family()) return Match::no;
    const auto ours = address.bytes(), theirs = prefix->address.bytes();
    for (std::size_t bit = 0; bit < prefix->length; ++bit)
        if (((ours[bit / 8] ^ theirs[bit / 8]) & (0x80U >> bit % 8)) != 0) return Match::no;
    return Match::yes;
}

Match is_port(std::uint16_t port, std::string_view text) {
    const auto dash = text.find('-');
    const auto first = parse_number(text.substr(0, dash));
    const auto last = dash == std::string_view::npos ? first : parse_number(text.substr(dash + 1));
    if (!first || !last) return Match::perhaps;  // a name
    return yes_if(port >= *first && port <= *last);
}

class Rule {
public:
    Rule(const Words& words, const Packet& packet) : words_(words), packet_(packet) {}

    // Evaluates the rule up to its verdict. Unless the result is Match::no, at() is then the index of the verdict.
    Match match() {
        auto out = Match::yes;
        while (at_ < words_.size() && !is_verdict(words_[at_]) && out != Match::no)
            out = std::min(out, next());
        return out;
    }
    [[nodiscard]] std::size_t at() const { return at_; }

private:
    static bool is_verdict(std::string_view word) {
        constexpr std::array<std::string_view, 8> kVerdicts{"accept", "drop", "reject", "return",
                                                            "jump",   "goto", "queue",  "vmap"};
        return std::ranges::find(kVerdicts, without_comma(word)) != kVerdicts.end();
    }

    Match next() {
        const auto word = words_[at_++];
        constexpr std::array<std::string_view, 3> kFree{"meta", "counter", "log"};
        constexpr std::array<std::string_view, 7> kNotes{"packets", "bytes", "comment", "prefix",
                                                         "level",   "group", "flags"};
        if (std::ranges::find(kFree, word) != kFree.end()) return Match::yes;
        if (std::ranges::find(kNotes, word) != kNotes.end()) return skip();
        if (word == "iifname" || word == "iif") return interface();
        if (word == "l4proto") return protocol();
        if (word == "ip" || word == "ip6") return header(word == "ip" ? Family::ipv4 : Family::ipv6);
        if (word == "ct" && at_ < words_.size() && words_[at_] == "state") return state();
        constexpr std::array<std::string_view, 6> kOthers{"tcp", "udp", "sctp", "icmp", "icmpv6", "dccp"};
        if (std::ranges::find(kOthers, word) != kOthers.end()) return word == packet_.protocol ? port() : Match::no;
        if (word == "th") return port();
        return Match::perhaps;
    }

    Match skip() {
        ++at_;
        return Match::yes;
    }

    // The packet belongs to no tracked connection.
    Match state() {
        ++at_;
        if (is_map()) {
            const auto key = std::ranges::find(words_, packet_.is_invalid ? "invalid" : "new");
            if (words_.end() - key < 3) return Match::no;
            if (key[1] == ":" && key[2].starts_with("drop")) at_ = static_cast<std::size_t>(key + 2 - words_.begin());
            return Match::yes;
        }
        return compare(take_values(words_, at_), [this](std::string_view value) {
            return yes_if(packet_.is_invalid ? value == "invalid" : value == "new" || value == "untracked");
        });
    }

    // "vmap { 80 : accept }": the verdict depends on the value.
    [[nodiscard]] bool is_map() const { return at_ < words_.size() && words_[at_] == "vmap"; }

    Match interface() {
        if (is_map()) return Match::perhaps;
        return compare(take_values(words_, at_), [this](std::string_view value) {
            if (value.ends_with('*')) return Match::perhaps;
            if (packet_.interface.empty()) return value == "lo" ? Match::no : Match::perhaps;
            return yes_if(value == packet_.interface);
        });
    }

    Match protocol() {
        if (is_map()) return Match::perhaps;
        return compare(take_values(words_, at_), [this](std::string_view value) {
            return yes_if(value == packet_.protocol || (value == "112" && packet_.protocol == "vrrp"));
        });
    }

    Match port() {
        const bool is_port_of_ours = at_ < words_.size() && words_[at_] == "dport";
        ++at_;
        if (!is_port_of_ours || is_map()) return Match::perhaps;
        return compare(take_values(words_, at_),
                       [this](std::string_view value) { return is_port(packet_.port, value); });
    }

    Match header(Family family) {
        if (family != packet_.family) return Match::no;
        const auto field = at_ < words_.size() ? words_[at_++] : "";
        if (field == "protocol" || field == "nexthdr") return protocol();
        if (field != "daddr" || is_map() || !packet_.destination) return Match::perhaps;
        return compare(take_values(words_, at_), [this](std::string_view value) {
            return value.find('-') != std::string_view::npos ? Match::perhaps : is_in(*packet_.destination, value);
        });
    }

    const Words& words_;
    const Packet& packet_;
    std::size_t at_ = 0;
};

}  // namespace

// ---- the chains -------------------------------------------------------------------------------------------

Firewall::Firewall(std::string_view ruleset) {
    Table* table = nullptr;
    Chain* chain = nullptr;
    for (const auto line : lines_of(ruleset)) {
        auto words = words_in(line);
        if (words.size() == 4 && words[0] == "table") {
            const auto* name = words[1].data();
            table = &tables_[{name, static_cast<std::size_t>(words[2].data() + words[2].size() - name)}];
            table->family = words[1];
        } else if (words.size() == 3 && words[0] == "chain" && table != nullptr) {
            chain = &table->chains[words[1]];
        } else if (words.size() == 1 && words[0] == "}") {
            chain = nullptr;
        } else if (chain != nullptr && !words.empty() && words[0] == "type") {
            chain->is_input = line.contains(" hook input ");
            chain->drops = line.contains("policy drop");
        } else if (chain != nullptr && !words.empty()) {
            chain->rules.push_back(std::move(words));
        }
    }
}

// `depth` bounds chains that jump in circles, which the kernel refuses.
Firewall::Fate Firewall::follow(const Table& table, const Chain& chain, const Packet& packet, int depth) {
    constexpr int kDeepest = 16;
    if (depth > kDeepest) return Fate::passes;
    for (const auto& words : chain.rules) {
        Rule rule(words, packet);
        const auto match = rule.match();
        if (match == Match::no || rule.at() >= words.size()) continue;  // a rule without a verdict decides nothing
        const auto verdict = without_comma(words[rule.at()]);
        if (verdict == "drop" || verdict == "reject") {
            if (match == Match::yes) return Fate::dropped;
            continue;
        }
        if (verdict == "return") return match == Match::yes ? Fate::goes_on : Fate::passes;
        if (verdict != "jump" && verdict != "goto") return Fate::passes;
        const auto next = rule.at() + 1 < words.size() ? table.chains.find(words[rule.at() + 1]) : table.chains.end();
        if (next == table.chains.end()) return Fate::passes;
        const auto fate = follow(table, next->second, packet, depth + 1);
        if (fate == Fate::passes || (fate == Fate::dropped && match == Match::yes)) return fate;
        if (verdict == "goto") return match == Match::yes ? Fate::goes_on : Fate::passes;
    }
    return Fate::goes_on;
}

std::optional<std::string> Firewall::dropping_chain(const Packet& packet) const {
    const auto* ours = packet.family == Family::ipv4 ? "ip" : "ip6";
    for (const auto& [name, table] : tables_) {
        if (table.family != "inet" && table.family != ours) continue;
        for (const auto& [chain_name, chain] : table.chains) {
            if (!chain.is_input) continue;
            const auto fate = follow(table, chain, packet, 0);
            if (fate == Fate::dropped || (fate == Fate::goes_on && chain.drops))
                return std::string(name) + " " + std::string(chain_name);
        }
    }
    return std::nullopt;
}

}  // namespace lvs::preflight
