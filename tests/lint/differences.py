#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Every rule in tests/kmod/vm/accepted.py describes one difference: none accepts anything, and none names a seed."""
import re
import sys
from fnmatch import fnmatchcase

from kmod.vm.accepted import ON_NEWEST, RULES, Fork, Rule
from lint.common import expect, finish

# No rule may reach these places, accept these values, or end a comparison at these packets.
PLACES = ("records", "3/exception/ours", "113/exception/ours", "3/sysctl:drop_entry/result", "113/send:cl/out/0/ttl")
VALUES = ("one", "another")
FORWARDED = {"link": "sa", "to": "10.0.1.11", "dst": "10.0.1.11", "proto": 6, "dport": 80}
REFUSAL = {"link": "cl", "proto": 1, "type": 3, "code": 3}
PACKETS = (
    ([], [FORWARDED]),
    ([FORWARDED], []),
    ([REFUSAL], [FORWARDED]),
    ([], [FORWARDED | {"proto": 17, "dport": 6080}]),
)


def is_too_wide(rule) -> bool:
    if isinstance(rule, Fork):
        return any(rule.allows([], *({"op": "send", "sent": ["00"], "out": out} for out in pair)) for pair in PACKETS)
    return any(fnmatchcase(place, rule.place) for place in PLACES) or rule.allows(*VALUES)


def check(rules) -> list[str]:
    problems = []
    for rule in rules:
        if re.match(r"random_[a-z]+_[^*]", rule.cases):
            problems.append(f"accepted.py: {rule.cases} names a seed")
        if is_too_wide(rule):
            problems.append(f"accepted.py: {rule.cases} {rule.place} accepts more than one kind of difference")
    return problems


def self_test() -> int:
    def less(stock, ours):
        return stock == 2 and ours == 1

    expect("an exact rule", check([Rule("random_packets_*", "*/rest", "", less)]))
    expect("a seed", check([Rule("random_packets_072", "*/rest", "", less)]), "seed")
    expect("every place", check([Rule("zero", "*", "", less)]), "accepts more")
    expect("every value", check([Rule("zero", "*/rest", "", lambda *_: True)]), "accepts more")
    expect("every packet", check([Fork("zero", "", lambda *_: True)]), "accepts more")
    return 0


if __name__ == "__main__":
    sys.exit(self_test() if "--self-test" in sys.argv else finish(check(RULES + ON_NEWEST), 1))
