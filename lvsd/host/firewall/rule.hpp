// SPDX-License-Identifier: GPL-2.0-or-later
//
// Evaluates one rule for the packets of a path.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/host/firewall/value.hpp"

namespace lvs::firewall {

// The effects of a rule, as they end the sentence "a rule of the firewall can ...".
inline constexpr std::string_view kCounts = "count its packets", kLimits = "limit its packets",
                                  kLogs = "log its packets", kChanges = "change its packets";

// The result of a rule: `reach` says whether a packet gets to the first effect, and `rest` whether it then gets to the
// verdicts. Without an effect, `rest` is yes.
struct Reading {
    Match reach = Match::yes, rest = Match::yes;
    std::string_view effect{};
    std::string_view unknown{};  // the name of an expression that lvsd does not know; it ends the rule
    bool translates = false;     // NAT, which ends the rule
    std::vector<std::pair<Match, Verdict>> verdicts{};  // the first that matches holds

    // Adds a condition: to `reach` before the first effect, and to `rest` after it.
    void add_test(Match match);

    // Sets `effect`, unless the rule has one already.
    void add_effect(std::string_view what);

    // A limit: an effect, and a test that some packets fail.
    void add_limit();

    // Adds the test of a lookup in a set. `what` is the effect that its members have; empty: they have none.
    void add_lookup(Match is_member, bool inverts, std::string_view what);

    // Returns true if no packet gets to the next expression of the rule.
    [[nodiscard]] bool is_over() const;
};

// Evaluates the rule for the packet. It never fails; an unknown expression is named in Reading::unknown. The views in
// the result point into `rule`.
[[nodiscard]] Reading read_rule(const Table& table, const Rule& rule, const Packet& packet);

// Adds an expression "match", which holds an extension of iptables, to `out`. An unknown one sets Reading::unknown.
void read_match(const Attributes& data, const Packet& packet, Reading& out);

// Adds the effect, verdict or NAT of a target of iptables to `out`. An unknown one sets Reading::unknown.
void read_target(const Attributes& data, Reading& out);

}  // namespace lvs::firewall
