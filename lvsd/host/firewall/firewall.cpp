// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/firewall.hpp"

#include <fmt/core.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>

#include <algorithm>
#include <bit>
#include <climits>
#include <tuple>

#include "lvsd/host/firewall/balanced.hpp"
#include "lvsd/host/firewall/rule.hpp"

namespace lvs::firewall {
namespace {

using model::Forward;
using model::Protocol;

// ---- the chains of one table ------------------------------------------------------------------------------

struct Culprit {
    std::string_view chain{};
    const Rule* rule = nullptr;  // null: there is none
    std::string_view effect{}, unknown{};
};

// The fates that packets can have from one point of a chain on.
struct Outcome {
    bool passes = false;
    bool ends = false;     // dropped, or translated by NAT: such a flow takes the whole stack
    bool returns = false;  // the packet gets to the end of the chain
    Culprit blocker{}, translation{};
};

Outcome united(Outcome a, const Outcome& b) {
    a.passes |= b.passes;
    a.ends |= b.ends;
    a.returns |= b.returns;
    if (a.blocker.rule == nullptr) a.blocker = b.blocker;
    if (a.translation.rule == nullptr) a.translation = b.translation;
    return a;
}

Outcome branch(Match match, const Outcome& taken, const Outcome& other, Culprit here) {
    if (match == Match::yes || match == Match::no) return match == Match::yes ? taken : other;
    auto out = united(taken, other);
    here.effect = "drop some packets of a connection and accept others";
    const bool differs = (taken.passes && other.ends) || (taken.ends && other.passes);
    if (match == Match::by_packet && differs && out.blocker.rule == nullptr) out.blocker = here;
    return out;
}

class Walk {
public:
    Walk(const Table& table, const Packet& packet) : table_(table), packet_(packet) {}

    // `after`: the outcome for the packets that get to the end of the chain.
    // Each chain is evaluated at most four times.
    Outcome follow(std::string_view name, const Outcome& after) {
        // The kernel refuses loops. The first value would end one.
        const auto [found, is_new] = known_.try_emplace({name, after.passes, after.ends}, Outcome{.passes = true});
        if (is_new) found->second = evaluate(name, {.passes = after.passes, .ends = after.ends, .returns = true});

        auto outcome = found->second;
        if (!outcome.returns) return outcome;
        outcome.returns = false;
        return united(outcome, after);
    }

private:
    static bool is_final(const Reading& reading) {
        if (both(reading.reach, reading.rest) != Match::yes || reading.verdicts.empty()) return false;
        const auto& [match, verdict] = reading.verdicts.front();
        return match == Match::yes && verdict.code != NFT_JUMP && verdict.code != NFT_CONTINUE;
    }

    // The outcome of a rule depends on that of the rules behind it.
    Outcome evaluate(std::string_view name, const Outcome& end) {
        const auto& [stored_name, chain] = *table_.chains.find(name);
        std::vector<std::pair<const Rule*, Reading>> reached;
        for (const auto& rule : chain.rules) {
            auto reading = read_rule(table_, rule, packet_);
            if (reading.reach == Match::no) continue;
            reached.emplace_back(&rule, std::move(reading));
            if (is_final(reached.back().second)) break;
        }

        auto outcome = end;
        for (auto each = reached.rbegin(); each != reached.rend(); ++each)
            outcome = outcome_of(each->second, {stored_name, each->first}, outcome, end);
        return outcome;
    }

    Outcome outcome_of(const Reading& reading, Culprit here, const Outcome& next, const Outcome& end) {
        const bool decides =
            reading.rest != Match::no && (!reading.verdicts.empty() || reading.translates || !reading.unknown.empty());
        if (!decides && reading.effect.empty()) return next;
        auto out = decides ? branch(reading.rest, decision(reading, here, next, end), next, here) : next;
        // A flow that does not pass takes the whole stack, so that the rule sees all its packets.
        if (!reading.effect.empty() && out.passes) out.blocker = {here.chain, here.rule, reading.effect};
        return branch(reading.reach, out, next, here);
    }

    Outcome decision(const Reading& reading, Culprit here, const Outcome& next, const Outcome& end) {
        if (reading.translates) return {.ends = true, .translation = {here.chain, here.rule, kChanges}};
        if (!reading.unknown.empty()) return unknown(here, reading.unknown);
        auto out = next;
        for (auto each = reading.verdicts.rbegin(); each != reading.verdicts.rend(); ++each)
            out = branch(each->first, carry_out(each->second, here, next, end), out, here);
        return out;
    }

    Outcome carry_out(const Verdict& verdict, Culprit here, const Outcome& next, const Outcome& end) {
        if (verdict.code == NF_ACCEPT) return {.passes = true};
        if (verdict.code == NF_DROP) return {.ends = true};
        if (verdict.code == NFT_CONTINUE) return next;
        if (verdict.code == NFT_RETURN) return end;
        const auto chain = table_.chains.find(verdict.chain);
        if ((verdict.code != NFT_JUMP && verdict.code != NFT_GOTO) || chain == table_.chains.end())
            return unknown(here, "verdict");
        return follow(chain->first, verdict.code == NFT_JUMP ? next : end);
    }

    static Outcome unknown(Culprit here, std::string_view name) {
        here.unknown = name;
        return {.passes = true, .blocker = here};
    }

    const Table& table_;
    const Packet& packet_;
    std::map<std::tuple<std::string_view, bool, bool>, Outcome> known_;
};

struct BaseChain {
    std::string_view family, table_name, name;  // as nft(8) writes them
    const Table& table;
    const Chain& chain;

    [[nodiscard]] Outcome follow(const Packet& packet) const {
        return Walk(table, packet).follow(name, {.passes = !chain.drops, .ends = chain.drops});
    }
};

std::vector<BaseChain> chains_at(const Ruleset& ruleset, std::uint32_t hook, Family family) {
    const std::uint8_t number = family == Family::ipv4 ? NFPROTO_IPV4 : NFPROTO_IPV6;
    const auto* word = family == Family::ipv4 ? "ip" : "ip6";
    std::vector<BaseChain> out;
    for (const auto& [key, table] : ruleset.tables) {
        const bool is_inet = key.first == NFPROTO_INET;
        if (table.is_dormant || (!is_inet && key.first != number)) continue;
        for (const auto& [name, chain] : table.chains)
            if (chain.hook == hook) out.push_back({is_inet ? "inet" : word, key.second, name, table, chain});
    }
    return out;
}

std::string printable(std::string text) {
    for (auto& letter : text)
        if (letter < ' ' || letter > '~') letter = '?';
    return text;
}

// ---- the path of the packets ------------------------------------------------------------------------------

// Priorities of hooks: those of conntrack, and those of our module (ipvs/kmod/packet/nf_hooks.c).
constexpr int kConntrack = -200, kIpvsInput = 98, kIpvsForward = 99;

// The packets pass the chains of `hook` whose priority is between `first` and `last`.
struct Passage {
    std::uint32_t hook = 0;
    Packet packet;
    int first = INT_MIN, last = INT_MAX;
    bool skips_nat = false;
};

Packet with_ends(Packet packet, const End& source, const End& destination) {
    packet.source = source;
    packet.destination = destination;
    return packet;
}

Packet with_states(Packet packet, std::uint32_t states) {
    packet.states = states;
    return packet;
}

class Traversal {
public:
    // `states`: the conntrack state in which the packets reach IPVS. `source`: of full NAT; absent: leave out
    // the packets that have it.
    Traversal(const Path& path, std::uint32_t states, std::uint16_t least_port, const std::optional<End>& source) {
        const auto* key = std::get_if<ipvs::AddressKey>(&path.service);
        const End client{.least_port = least_port};
        const auto end_at = [&](const Endpoint& at) {
            const bool is_any_of_range = path.is_range && at.port == key->address.port;
            return is_any_of_range ? End{.address = at.address, .least_port = at.port} : End{at.address, at.port};
        };
        const End service = key != nullptr ? end_at(key->address) : End{};
        const End server = end_at(path.server);

        const Packet in{.family = ipvs::family_of(path.service),
                        .protocol = key != nullptr ? static_cast<std::uint8_t>(key->protocol) : std::uint8_t{0},
                        .states = states};
        // IPVS takes a new entry off the packet.
        const auto out = with_states(in, (states & kNew) != 0 ? (states & ~kNew) | kUntracked : states);

        arrive(with_ends(in, client, service), NF_INET_LOCAL_IN, kIpvsInput);
        if (path.forward == Forward::tun) {
            encapsulate(path, in.family);
        } else if (path.forward == Forward::fullnat) {
            const auto untracked = with_states(in, states == kEstablished ? states : kUntracked);
            const auto first = passages_.size();
            if (source) {
                leave(with_ends(untracked, *source, server));
                arrive(with_ends(in, server, *source), NF_INET_LOCAL_IN, kIpvsInput);
            }
            for (auto at = first; at < passages_.size(); ++at)
                passages_[at].skips_nat = !path.sources.empty();  // ipvs/kmod/packet/claim.c
            leave(with_ends(untracked, service, client));
        } else if (path.forward == Forward::nat) {
            leave(with_ends(out, client, server));
            arrive(with_ends(in, server, client), NF_INET_FORWARD, kIpvsForward);
            passages_.push_back({NF_INET_FORWARD, with_ends(out, service, client), kIpvsForward});
            passages_.push_back({NF_INET_POST_ROUTING, with_ends(out, service, client)});
        } else {
            leave(with_ends(out, client, service));
        }
    }

    [[nodiscard]] const std::vector<Passage>& passages() const { return passages_; }

private:
    // Before conntrack has seen it, a packet is invalid.
    void track(std::uint32_t hook, const Packet& packet) {
        passages_.push_back({hook, with_states(packet, kInvalid), INT_MIN, kConntrack});
        passages_.push_back({hook, packet, packet.states == kUntracked ? INT_MIN : kConntrack});
    }

    void arrive(const Packet& packet, std::uint32_t hook, int priority) {
        track(NF_INET_PRE_ROUTING, packet);
        passages_.push_back({hook, packet, INT_MIN, priority});
    }

    void leave(const Packet& packet) {
        passages_.push_back({NF_INET_LOCAL_OUT, packet});
        passages_.push_back({NF_INET_POST_ROUTING, packet});
    }

    // Conntrack takes the outer packets for a flow of the director.
    void encapsulate(const Path& path, Family inner) {
        constexpr std::uint8_t kIpip = 4, kUdp = 17, kIpv6 = 41, kGre = 47;
        Packet outer{.family = path.server.address.family(),
                     .protocol = inner == Family::ipv4 ? kIpip : kIpv6,
                     .source = {.least_port = 1024},
                     .destination = {path.server.address, path.tunnel_port}};
        if (path.tunnel != model::TunnelType::ipip)
            outer.protocol = path.tunnel == model::TunnelType::gue ? kUdp : kGre;
        for (const auto state : {kNew, kEstablished, kUntracked}) {
            track(NF_INET_LOCAL_OUT, with_states(outer, state));
            passages_.push_back({NF_INET_POST_ROUTING, with_states(outer, state)});
        }
    }

    std::vector<Passage> passages_;
};

// Without net.ipv4.vs.conntrack no entry is ever confirmed, so conntrack takes each packet for the first of its flow.
std::uint32_t states_of(const Path& path, Tracking tracking) {
    if (tracking.is_on) return kEstablished;
    const auto* key = std::get_if<ipvs::AddressKey>(&path.service);
    if (key == nullptr || key->protocol == Protocol::sctp) return kNew | kInvalid;  // it depends on the chunk
    return key->protocol == Protocol::tcp && !tracking.is_loose ? kInvalid : kNew;
}

// ---- the judgement ----------------------------------------------------------------------------------------

Culprit blocker_in(const BaseChain& base, const Passage& passage) {
    const auto& chain = base.chain;
    if (!chain.is_nat) {
        const bool is_passed = chain.priority >= passage.first && chain.priority <= passage.last;
        return is_passed ? base.follow(passage.packet).blocker : Culprit{};
    }

    // A chain for NAT sees the first packet of an entry. The module notices by itself which flows it translates.
    const bool sees_all = passage.hook == NF_INET_PRE_ROUTING && (passage.packet.states & kNew) != 0;
    if (!sees_all || passage.skips_nat) return {};
    const auto outcome = base.follow(passage.packet);
    return outcome.passes ? outcome.blocker : outcome.translation;
}

std::string describe(const BaseChain& base, const Culprit& culprit) {
    const auto what = culprit.unknown.empty()
                          ? fmt::format("a rule of the firewall can {}", culprit.effect)
                          : fmt::format("lvsd does not know `{}` in a rule of the firewall", culprit.unknown);
    return printable(fmt::format("{}: table {} {}, chain {}, handle {}", what, base.family, base.table_name,
                                 culprit.chain, culprit.rule->handle));
}

Judgement judge_passage(const Ruleset& ruleset, const Passage& passage) {
    if (ruleset.legacy_nat.contains(passage.packet.family)) return {"iptables-legacy has the table nat"};
    Judgement out;
    for (const auto& base : chains_at(ruleset, passage.hook, passage.packet.family)) {
        const auto culprit = blocker_in(base, passage);
        if (culprit.rule != nullptr) return {describe(base, culprit)};
        out.skips_counters |= base.table.is_iptables;
    }
    return out;
}

// Whether any segment of a TCP connection that passes the rules shows that all others would.
bool treats_segments_alike(const Ruleset& ruleset, const Path& path, std::uint16_t least_port,
                           const std::optional<End>& source) {
    const Traversal traversal(path, kNew | kInvalid | (ruleset.has_notrack ? kUntracked : 0), least_port, source);
    for (auto passage : traversal.passages()) {
        passage.packet.has_any_flags = true;
        for (const auto& base : chains_at(ruleset, passage.hook, passage.packet.family)) {
            if (blocker_in(base, passage).rule != nullptr) return false;
            // Invalid segments skip such a chain.
            const bool sees_some = base.chain.is_nat && passage.hook == NF_INET_PRE_ROUTING && !passage.skips_nat;
            if (sees_some && base.follow(passage.packet).ends) return false;
        }
    }
    return true;
}

Judgement judge_clients(const Ruleset& ruleset, Tracking tracking, const Path& path, std::uint16_t least_port,
                        const std::optional<End>& source) {
    Judgement judgement{.least_port = least_port};
    for (const auto states : {states_of(path, tracking), kUntracked}) {
        const Traversal traversal(path, states, least_port, source);
        for (const auto& passage : traversal.passages()) {
            merge(judgement, judge_passage(ruleset, passage));
            if (!judgement.blocker.empty()) return judgement;
        }
        if (tracking.is_on || !ruleset.has_notrack) break;
    }

    const auto* key = std::get_if<ipvs::AddressKey>(&path.service);
    if (key == nullptr || key->protocol == Protocol::tcp)
        judgement.is_steady_only = tracking.is_on || !treats_segments_alike(ruleset, path, least_port, source);
    return judgement;
}

// A rule for a port of the director also matches the replies to that source port. Halves the ports of `source` until
// the blocks with such rules are found. Their flows take the whole stack, unless they are more than a quarter.
void judge_source(const Ruleset& ruleset, Tracking tracking, const Path& path, End source, Judgement& judgement) {
    constexpr int kBlock = 1024, kLeastBlocks = 48;
    if (!judgement.blocker.empty()) return;

    const auto part = judge_clients(ruleset, tracking, path, judgement.least_port, source);
    // Few flows have a port of the first block. A rule for the SYNs of SSH must not slow the others down.
    const bool slows_others = source.port == 0 && part.is_steady_only && !judgement.is_steady_only;
    if (part.blocker.empty() && !slows_others) {
        merge(judgement, part);
        return;
    }
    if (source.open_bits < kBlock) {
        judgement.source_ports &= ~(std::uint64_t{1} << (source.port / kBlock));
        if (std::popcount(judgement.source_ports) < kLeastBlocks) judgement.blocker = part.blocker;
        return;
    }

    source.open_bits = static_cast<std::uint16_t>(source.open_bits / 2);
    judge_source(ruleset, tracking, path, source, judgement);
    source.port = static_cast<std::uint16_t>(source.port + source.open_bits + 1);
    judge_source(ruleset, tracking, path, source, judgement);
}

// ---- packets that are surely dropped ----------------------------------------------------------------------

// Whether a rule with `notrack` can match the packet, in whatever chain it is.
bool may_skip_conntrack(const Ruleset& ruleset, const Packet& packet) {
    if (!ruleset.has_notrack) return false;
    bool is_found = false;
    for (const auto& [key, table] : ruleset.tables)
        for (const auto& [name, chain] : table.chains)
            for (const auto& rule : chain.rules) {
                if (std::ranges::none_of(rule.expressions, is_notrack)) continue;
                if (read_rule(table, rule, with_states(packet, kInvalid)).reach != Match::no) return true;
                is_found = true;
            }
    return !is_found;  // it is in a family that lvsd does not read
}

// The result points into `arrival`.
Packet packet_of(const Ruleset& ruleset, const Arrival& arrival) {
    auto state = arrival.is_invalid ? kInvalid : kNew;
    if (arrival.is_established) state = kEstablished;

    Packet packet{.family = arrival.family,
                  .protocol = arrival.protocol,
                  .source = {arrival.source, arrival.source_port},
                  .destination = {arrival.destination, arrival.port},
                  .states = state,
                  .is_syn = state == kNew,
                  .may_have_mark = true,
                  .interface = arrival.interface,
                  .interface_index = arrival.interface_index,
                  .out_interface = arrival.out_interface,
                  .out_interface_index = arrival.out_interface_index,
                  .may_be_translated = arrival.is_established};
    if ((state == kNew || arrival.is_for_ipvs) && may_skip_conntrack(ruleset, packet)) packet.states |= kUntracked;
    return packet;
}

std::optional<std::string> first_drop(const Ruleset& ruleset, const std::vector<Passage>& passages) {
    for (const auto& passage : passages)
        for (const auto& base : chains_at(ruleset, passage.hook, passage.packet.family)) {
            if (base.chain.is_nat || base.chain.priority < passage.first || base.chain.priority > passage.last)
                continue;
            if (!base.follow(passage.packet).passes)
                return printable(fmt::format("{} {} {}", base.family, base.table_name, base.name));
        }
    return std::nullopt;
}

std::optional<std::string> drop_on_arrival(const Ruleset& ruleset, const Arrival& arrival, const Packet& packet) {
    if ((packet.states & kNew) != 0 && !arrival.is_forwarded)  // NAT needs a new entry of conntrack
        for (const auto& base : chains_at(ruleset, NF_INET_PRE_ROUTING, packet.family))
            if (base.chain.is_nat && base.follow(packet).translation.rule != nullptr) return std::nullopt;
    const std::uint32_t hook = arrival.is_forwarded ? NF_INET_FORWARD : NF_INET_LOCAL_IN;
    return first_drop(ruleset,
                      {{NF_INET_PRE_ROUTING, with_states(packet, packet.states | kInvalid), INT_MIN, kConntrack},
                       {NF_INET_PRE_ROUTING, packet, kConntrack + 1},
                       {hook, packet, INT_MIN, arrival.is_for_ipvs ? kIpvsInput - 1 : INT_MAX}});
}

}  // namespace

std::optional<std::string> dropping_chain(const Ruleset& ruleset, const Arrival& arrival) {
    return drop_on_arrival(ruleset, arrival, packet_of(ruleset, arrival));
}

std::optional<std::string> dropping_chain_after(const Ruleset& ruleset, const Arrival& syn) {
    auto packet = packet_of(ruleset, syn);
    packet.is_syn = false;
    if ((packet.states & kUntracked) != 0 || may_skip_conntrack(ruleset, packet)) return std::nullopt;
    if (!drop_on_arrival(ruleset, syn, with_states(packet, kInvalid))) return std::nullopt;
    return drop_on_arrival(ruleset, syn, packet);
}

std::optional<std::string> chain_that_stops(const Ruleset& ruleset, const Departure& departure) {
    const Packet packet{.family = departure.family,
                        .protocol = departure.protocol,
                        .source = departure.source,
                        .destination = departure.destination,
                        .states = departure.may_be_tracked ? kNew | kEstablished | kUntracked : kUntracked,
                        .has_any_flags = true,
                        .may_have_mark = true,
                        .may_be_translated = departure.may_be_tracked};
    // The kernel's module has a second hook there, one priority later.
    if (departure.is_forwarded) return first_drop(ruleset, {{NF_INET_FORWARD, packet, kIpvsForward + 2}});
    return first_drop(ruleset, {{NF_INET_LOCAL_OUT, packet}});
}

std::optional<std::string> redirecting_rule(const Ruleset& ruleset, const Arrival& arrival) {
    auto packet = packet_of(ruleset, arrival);
    if ((packet.states & kUntracked) != 0) return std::nullopt;
    packet.is_for_this_host = true;
    for (const auto& base : chains_at(ruleset, NF_INET_PRE_ROUTING, packet.family)) {
        const auto outcome = base.chain.is_nat ? base.follow(packet) : Outcome{};
        if (const auto& found = outcome.translation; !outcome.passes && found.rule != nullptr)
            return printable(
                fmt::format("{} {} {} handle {}", base.family, base.table_name, found.chain, found.rule->handle));
    }
    return std::nullopt;
}

std::vector<Path> paths_of(const ipvs::Table& table, const ipvs::Owned& owned) {
    std::vector<Path> out;
    for (const auto& [key, service] : table) {
        if (!owned.contains(key)) continue;
        for (const auto& [server, dest] : service.dests)
            out.push_back({key, server.address,
                           dest.settings.sources.empty() ? dest.settings.forward : model::Forward::fullnat,
                           dest.settings.tunnel.type, dest.settings.tunnel.port, dest.settings.sources,
                           service.settings.last_port != 0});
    }
    return out;
}

void merge(Judgement& into, const Judgement& other) {
    if (into.blocker.empty()) into.blocker = other.blocker;
    into.least_port = std::max(into.least_port, other.least_port);
    into.source_ports &= other.source_ports;
    into.skips_counters |= other.skips_counters;
    into.is_steady_only |= other.is_steady_only;
}

// A rule for port 22 also matches the replies to a client with that port. Such a client is left to the whole stack, so
// that the others can skip it.
Judgement judge(const Ruleset& ruleset, Tracking tracking, const Path& path) {
    const auto* key = std::get_if<ipvs::AddressKey>(&path.service);
    if (tracking.is_on && (!model::is_nat(path.forward) || (key != nullptr && key->protocol == Protocol::sctp)))
        return {"net.ipv4.vs.conntrack is 1, and then only TCP and UDP with NAT can use it"};

    Judgement judgement;
    const auto any_source = path.sources.empty() ? std::optional(End{.least_port = 1024}) : std::nullopt;
    for (const auto least_port : std::array<std::uint16_t, 3>{1, 1024, 32768}) {
        judgement = judge_clients(ruleset, tracking, path, least_port, any_source);
        if (judgement.blocker.empty()) break;
    }

    for (const auto& source : path.sources)
        judge_source(ruleset, tracking, path, {.address = source, .open_bits = UINT16_MAX}, judgement);
    return judgement;
}

}  // namespace lvs::firewall
