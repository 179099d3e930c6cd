# SPDX-License-Identifier: GPL-2.0-or-later
"""Each sample runs as a pair of keepalived, a pair of lvsd, and both mixed pairs. After each failure, all four must have
the same holders of addresses and routes, and the same calls of notify programs."""

import re
import signal
from collections import defaultdict

import pytest

from labkit import topology
from labkit.director import Director
from labkit.keepalived import Keepalived
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"size": "full"}

CASES = ROOT / "tests/unit/tools/import/cases"
SAMPLES = sorted(
    path.name.partition(".")[0] for path in CASES.glob("*.keepalived.conf") if "vrrp_instance" in path.read_text()
)
PAIRS = [(first, second) for first in ("keepalived", "lvsd") for second in ("keepalived", "lvsd")]


def adapted(text: str, node, peer) -> str:
    """The sample in the network of the lab, without IPVS. Its scripts fail while the file `broken` exists, and its notify
    programs write to `calls`. d2 has a lower priority."""
    folder = node.directory
    for pattern, replacement in (
        (r"(?s)\nvirtual_server .*", "\n"),
        ("ens192", "eth0"),
        (r"eth1\.57", "eth1"),
        (r"enable_script_security|10\.0\.0\.13", ""),
        (r"(?m)10\.0\.0\.11$", node.address()),
        (r"(?m)10\.0\.0\.12$", peer.address()),
        ("2001:db8::11", node.address(6)),
        ("2001:db8::12", peer.address(6)),
        (r'script ".*"', f'script "/usr/bin/test ! -e {folder}/broken"'),
        ("fall 10", "fall 2"),
        (r'(notify_\w+) "?([^"\n]*)"?', rf'\1 "{folder}/note \1 \2"'),
        (r"vrrp_(instance|sync_group) .*", rf"\g<0>\nnotify {folder}/note"),
        (r"priority (\d+)", lambda found: f"priority {int(found[1]) - (node.name == 'd2')}"),
    ):
        text = re.sub(pattern, replacement, text)
    return text


class Side:
    def __init__(self, kind: str, text: str, node, peer):
        self.node = node
        node.sysctl({"net.ipv4.conf.all.promote_secondaries": 1})  # or keepalived removes both addresses of a subnet
        self.broken = node.directory / "broken"
        (node.directory / "calls").touch()
        (node.directory / "note").write_text(f'#!/bin/sh\necho "$*" >> {node.directory}/calls\n')
        (node.directory / "note").chmod(0o755)
        self.daemon = Keepalived(node, adapted(text, node, peer))
        if kind == "lvsd":
            self.daemon = Director(node, node.run(["lvsctl", "import", self.daemon.config]).stdout)

    def calls(self) -> dict:
        """By program and object, because keepalived starts them together."""
        out = defaultdict(list)
        for words in map(str.split, (self.node.directory / "calls").read_text().splitlines()):
            out[words[0], words[1]].append(words[2:])
        return dict(out)

    def roles(self) -> list[str]:
        return [calls[-1][0] for (kind, _), calls in sorted(self.calls().items()) if kind == "INSTANCE"]

    def seen(self) -> tuple:
        routes = re.findall(r"(?m)^\S+ via \S+", self.node.run(["ip", "route"]).stdout)
        return {each for each in self.node.addresses() if not each.startswith("fe80")}, routes, self.calls()

    def upgrade(self) -> None:
        """keepalived's restart moves the addresses, so its reload is the reference."""
        if isinstance(self.daemon, Keepalived):
            return self.daemon.process.send(signal.SIGHUP)
        before = self.daemon.routers()
        self.daemon.restart()
        wait_for(lambda: self.daemon.routers() == before, 60, "lvsd has resumed", 0.2)


@pytest.mark.timeout(400)
@pytest.mark.parametrize("sample", SAMPLES)
def test_four_pairs_do_the_same(make_cluster, sample):
    text = (CASES / f"{sample}.keepalived.conf").read_text()
    clusters = [make_cluster(topology.nat(directors=2, servers=0, clients=0)) for _ in PAIRS]
    firsts = [Side(kinds[0], text, each["d1"], each["d2"]) for kinds, each in zip(PAIRS, clusters)]
    seconds = [Side(kinds[1], text, each["d2"], each["d1"]) for kinds, each in zip(PAIRS, clusters)]
    instances = sorted(text.split("vrrp_instance ")[1:])
    master, backup, fault, stop = ([role] * len(instances) for role in ("MASTER", "BACKUP", "FAULT", "STOP"))

    def step(name, targets, action, *roles):
        def agree():
            assert (firsts[0].roles(), seconds[0].roles()) == roles, "the pair of keepalived"
            for sides in (firsts, seconds):
                reference = sides[0].seen()
                for kinds, side in zip(PAIRS[1:], sides[1:]):
                    assert side.seen() == reference, f"{side.node.name} of {kinds}: {side.seen()}, not {reference}"
            return True

        for target in targets:
            action(target)
        wait_for(agree, 40, f"the pairs agree after: {name}", 0.5)

    has_script, has_weight = "vrrp_script" in text, "weight" in text
    if has_script and not has_weight:
        step("the script fails", firsts, lambda side: side.broken.touch(), [], [])
        step("a start in FAULT", firsts, lambda side: side.daemon.start(), fault, [])
        step("a stop in FAULT", firsts, lambda side: side.daemon.stop(), stop, [])
        step("the script works", firsts, lambda side: side.broken.unlink(), stop, [])
    step("d1 starts", firsts, lambda side: side.daemon.start(), master, [])
    step("d2 starts", seconds, lambda side: side.daemon.start(), master, backup)
    step("an upgrade", firsts + seconds, Side.upgrade, master, backup)
    if has_script:
        step("the script fails", firsts, lambda side: side.broken.touch(), backup if has_weight else fault, master)
        step("the script works", firsts, lambda side: side.broken.unlink(), master, backup)
    step("a cable is pulled", clusters, lambda cluster: cluster.unplug("d1", 0), fault, master)
    returned = ["BACKUP" if "nopreempt" in each else "MASTER" for each in instances]
    other = ["MASTER" if role == "BACKUP" else "BACKUP" for role in returned]
    step("the cable is back", clusters, lambda cluster: cluster.plug("d1"), returned, other)
    step("d1 stops", firsts, lambda side: side.daemon.stop(), stop, master)
