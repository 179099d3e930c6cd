# SPDX-License-Identifier: GPL-2.0-or-later
"""Differences between the two modules that are meant to be, each with its reason.

A Rule names cases and places by pattern (fnmatch; a place is the path compare.py prints) and judges the two values.
A Fork describes a packet that the modules treat differently, with the events that must have led to it. The later steps of
that case depend on this packet, so its comparison ends there. A reason that explains nothing in a complete run is reported,
so that the list cannot rot. tests/lint/differences.py refuses a rule that accepts anything, or that names a seed.
"""

import ipaddress
import re
import struct
from collections.abc import Callable
from dataclasses import dataclass

from kmod.vm import decode, nl, wire
from kmod.vm.case import DEST, NEW_DEST

COUNTER = "*/genl:[48]/replies/*/attributes/0/1/*/1/[0-4]/2"  # a service's or a server's


@dataclass(frozen=True)
class Rule:
    cases: str
    place: str
    reason: str
    allows: Callable  # (stock, ours)


@dataclass(frozen=True)
class Fork:
    cases: str
    reason: str
    allows: Callable  # (the earlier steps, this step of stock, this step of ours)
    place = "fork"


def _longest_timeout(_stock, ours) -> bool:
    return ours == "6e128300"  # INT_MAX / HZ seconds, as an attribute


def _sum_left_out(stock, ours) -> bool:
    return (stock, ours) in (("good", "absent"), ("(absent)", True))


def _told_too_big(stock, ours) -> bool:
    """Nothing there, one ICMPv6 Packet Too Big here."""
    return stock == [] and len(ours) == 1 and (ours[0].get("proto"), ours[0].get("type")) == (58, 2)


def _less(stock, ours) -> bool:
    return isinstance(stock, int) and isinstance(ours, int) and ours < stock


def _sees_untracked(stock, ours) -> bool:
    return "ct state untracked counter" in str(stock) and "ct state untracked counter" in str(ours)


def _hooks(lines) -> tuple[set, set]:
    """The hooks of either module and the others, each as (family, hook, priority), the others with their names."""
    module, others, family, hook = set(), set(), "", ""
    for line in lines:
        word, *rest = line.split()
        if word == "family":
            family = rest[0]
        elif word == "hook":
            hook = rest[0]
        elif rest and rest[-1] == "[ip_vs]":
            module.add((family, hook, int(word)))
        elif word != "}":
            others.add((family, hook, int(word), *rest))
    return module, others


def _one_function_a_hook(stock, ours) -> bool:
    """In each place the first of stock's priorities, or the only one; and the rest of the list as it is there, but for
    the defragmentation."""
    if not _lists(stock, ours):
        return False
    (module, others), (our_module, our_others) = _hooks(stock), _hooks(ours)
    first = {min(one for one in module if one[:2] == place) for place in {one[:2] for one in module}}
    left = {one for one in others if one[3] == "ipv6_defrag"} if not any(one[0] == "ip6" for one in module) else set()
    return our_module == first and our_others == others - left


def _more(stock, ours) -> bool:
    return _less(ours, stock)


def _numbers(stock, ours) -> bool:
    return _less(stock, ours) or _more(stock, ours)


def _columns(judge):
    """For the counters in /proc/net/ip_vs_stats: `judge` must allow each one that differs."""

    def allows(stock, ours) -> bool:
        rows = [re.fullmatch(r" *(\w+)" + r" +(\w+)" * 4, str(line)) for line in (stock, ours)]
        return all(rows) and all(
            a == b or judge(int(a, 16), int(b, 16)) for a, b in zip(*(row.groups() for row in rows))
        )

    return allows


def _counters(cases: str, reason: str, judge) -> tuple[Rule, ...]:
    """The counters of connections, packets and bytes, wherever they are shown."""
    return (
        Rule(cases, COUNTER, reason, judge),
        Rule(cases, "*/proc:ip_vs_stats_percpu/text/sum/?", reason, judge),
        Rule(cases, "*/proc:ip_vs_stats/text/counters", reason, _columns(judge)),
    )


def _both(pattern: str):
    return lambda stock, ours: all(re.fullmatch(pattern, str(value)) for value in (stock, ours))


def _same_server_line(stock, ours) -> bool:
    """Address, method and weight are equal; the numbers of connections are not."""
    return str(stock).startswith("  -> ") and str(stock).split()[:4] == str(ours).split()[:4]


def _lists(stock, ours) -> bool:
    return isinstance(stock, list) and isinstance(ours, list) and bool(stock) and bool(ours)


def _other_server(cases: str, reason: str) -> tuple[Rule, ...]:
    """A client gets another server. So the connections and the counters of each server differ, too."""
    servers = _both(r"10\.0\.1\.1[1-8]|10\.9\.0\.\d+|2001:db8:1::1[1-8]")
    return (
        Rule(cases, "*/send:cl/out/*/to", reason, servers),
        Rule(cases, "*/send:cl/out/*/dst", reason, servers),
        Rule(cases, "*/proc:ip_vs/text/services/*", reason, _same_server_line),
        Rule(cases, "*/proc:ip_vs_conn*/entry", reason, _both(r"(TCP|UDP|SCTP) .*")),
        Rule(cases, "*/proc:ip_vs_conn*/entries/count", reason, _lists),
        Rule(cases, "*/genl:8/replies/*/attributes/0/1/9/1", reason, _both(r"\w\w000000")),  # active connections
        Rule(cases, "*/genl:8/replies/*/attributes/0/1/10/1", reason, _both(r"\w\w000000")),  # inactive ones
        Rule(cases, COUNTER.replace("[48]", "8"), reason, _numbers),
    )


def _is_refusal(packet) -> bool:
    """Port unreachable or a reset, to the client."""
    if not isinstance(packet, dict) or packet.get("link") != "cl":
        return False
    return packet.get("flags") == wire.RST or (packet.get("proto"), packet.get("type"), packet.get("code")) in (
        (wire.ICMP, 3, 3),
        (wire.ICMP6, 1, 4),
    )


def _one_refuses(stock, ours) -> bool:
    return any(
        _is_refusal(one) and isinstance(other, dict) and other.get("link") == "sa"
        for one, other in ((stock, ours), (ours, stock))
    )


def _other_table(cases: str) -> tuple[Rule, ...]:
    reason = "mh has another table: independent of the order of arrival, quotas by weight"
    refused = "the same: other clients meet a server with weight 0, and are refused"
    return (
        *_other_server(cases, reason),
        Rule(cases, "*/send:cl/out/0", refused, _one_refuses),
        Rule(cases, "*/proc:ip_vs_conn*/expires", refused, _numbers),
        *_counters(cases, refused, _numbers),
    )


def _pieces_for_too_big(stock, ours) -> bool:
    return (
        isinstance(stock, list)
        and [(one.get("type"), one.get("code")) for one in stock] == [(3, 4)]
        and len(ours) == 2
        and all(one["proto"] == wire.UDP and one["fragment"] & 0x3FFF for one in ours)
    )


def _sent(steps: list[dict]) -> list[dict]:
    """The packets that these steps gave to the director."""
    return [
        decode.Frames().any_ip(bytes.fromhex(text), False)
        for step in steps
        for text in step.get("sent", ())
        if step["op"] == "send"
    ]


def _narrow_gue(before, stock, ours) -> bool:
    if stock["out"] or not ours["out"] or not all(one.get("dport") in decode.GUE_PORTS for one in ours["out"]):
        return False
    return any(
        (one.get("proto"), one.get("type")) == (wire.ICMP6, 2)
        and one["rest"] <= 1300
        and one["quotes"].get("dst") == ours["out"][0]["dst"]
        for one in _sent(before)
    )


def _has_upper_threshold(before, server: str) -> bool:
    nests = [
        dict(nl.parse(dict(nl.parse(bytes.fromhex(step["sent"])))[DEST]))
        for step in before
        if step["op"] == "genl" and step["command"] == NEW_DEST
    ]
    return any(
        nest[1].startswith(ipaddress.ip_address(server).packed) and struct.unpack("=I", nest[5])[0] for nest in nests
    )


def _replaces_at_threshold(before, stock, ours) -> bool:
    def flow(packet):
        return [packet.get(key) for key in ("proto", "src", "sport", "dst", "dport")]

    if (
        len(stock["out"]) != 1
        or len(ours["out"]) != 1
        or not _is_refusal(stock["out"][0])
        or ours["out"][0]["link"] != "sa"
    ):
        return False
    packet = _sent([ours])[0]
    return (
        bool(packet.get("flags", 0) & wire.SYN)
        and flow(packet) in map(flow, _sent(before))
        and _has_upper_threshold(before, ours["out"][0]["to"])
    )


def _quotes_too_little(_before, stock, ours) -> bool:
    return (
        not stock["out"]
        and len(ours["out"]) == 1
        and ours["out"][0].get("proto") == wire.ICMP
        and ours["out"][0].get("quotes", {}).get("total", 20) < 20
    )


_NARROW_GUE = (
    "UDP over IPv6 learns a path by itself, and stock sends nothing more while that leaves less than 1,280 octets, "
    "whatever is inside; ours goes on, in pieces where need be"
)

RULES: tuple[Rule | Fork, ...] = (
    Rule(
        "service_numbers",
        "*:ip_vs/text/services/*persistent *",
        "the same timeout, in jiffies",
        lambda stock, ours: (stock, ours) in (([], "(absent)"), ("(absent)", [])),
    ),
    Rule(
        "*",
        "*/genl:4/*",
        "a persistence timeout that does not fit is the longest, where stock's product overflows",
        _longest_timeout,
    ),
    *_counters("zero*", "after ZERO counters start from what was counted, not from a sample two seconds old", _less),
    *_other_table("*_mh_*"),
    *_other_table("schedule_mh[46]"),
    Rule("*", "*/checksum", "a datagram without a checksum stays without one through NAT", _sum_left_out),
    Rule("*", "*/no_checksum", "the same", _sum_left_out),
    Rule(
        "tunnel_*",
        "[0-9]/send:sa/out/0/rest",
        "a client behind a tunnel is told the new MTU of the path, "
        "which stock reads from a route that does not have it yet",
        _less,
    ),
    Rule(
        "tunnel_path_*_6over6",
        "*/send:sa/out/count",
        "so is one behind a tunnel over IPv6, whom stock tells nothing",
        _told_too_big,
    ),
    Rule("random_packets_*", "*/send:*/out/0/rest", "a client behind a tunnel is told the new MTU at once", _less),
    *_counters("tunnel_path_*_6over6", "those errors count", _more),
    Fork("tunnel_narrow_gue*", _NARROW_GUE, _narrow_gue),
    Fork("random_packets_*", _NARROW_GUE, _narrow_gue),
    Fork(
        "random_packets_*",
        "a connection that a new one replaces is gone at once; stock counts it until its timer has "
        "run, also against the upper threshold of its server",
        _replaces_at_threshold,
    ),
    Fork(
        "random_mutations_*",
        "an error that quotes a packet shorter than its own header is nobody's and goes on as "
        "it came; stock follows it",
        _quotes_too_little,
    ),
    Rule(
        "fragmented_with_df",
        "*/out/count",
        "what came in pieces leaves in pieces if these fit, and its DF was theirs; stock "
        "tells the client that the whole is too big, which it never sent",
        _pieces_for_too_big,
    ),
    *_counters("fragmented_with_df", "the same: stock counts its errors, too", _less),
    Rule(
        "hooks_nat?",
        "*/show:nft list ruleset/out/*",
        "in FORWARD replies are looked at where stock looks at errors, at 99, " "and not at 100",
        _sees_untracked,
    ),
    Rule(
        "hooks_come_and_go",
        "*/show:nft list hooks/out/*",
        "both directions are one function, at the first of stock's "
        "priorities; the defragmentation of IPv6 goes with the last service, where stock keeps it",
        _one_function_a_hook,
    ),
)

# Linux 7.3 differs from 6.1 and 6.12 here, and ours stays with those.
ON_NEWEST: tuple[Rule, ...] = (
    Rule(
        "*",
        "*/proc:ip_vs_conn*/entry",
        "7.3 lists a dead template with its virtual port; 6.1 and ours show FFFF there",
        lambda stock, ours: " FFFF " in f"{stock}{ours}",
    ),
    *_other_server(
        "persistent_on_the_last_port?", "7.3 takes every template with port 65535 for dead, so it keeps no client"
    ),
    Rule(
        "persistent_on_the_last_port?",
        "*/genl:8/replies/*/attributes/0/1/11/1",
        "the same: it has more templates",
        _both(r"\w\w000000"),
    ),
)
