# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench split-brain`: how long two directors hold one address, and how long none does, under 200 random faults.

lvsd with a witness, lvsd without one and keepalived get the same faults, with default adverts, in several pairs at once. A fault
lasts 0.5 to 9 s. In one of three, a second fault joins it. Afterwards all is repaired, and the next fault comes 0 to 3 s after there is
one holder again. The faults of etcd leave the pairs without a witness alone.

A holder is a director whose kernel has the address, even if its processes are dead or it is cut off. Only "power" takes the address
away. The failover is the time from a loss of power at a random moment until the backup has the address.

LVSD_BENCH_SEED chooses other faults.
"""

import contextlib
import os
import random
import signal
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.etcd import Etcd, witness_table
from labkit.keepalived import Keepalived
from labkit.routers import VIP, config
from labkit.say import LabError
from labkit.split_brain import AddressTrace, both_ways, cut, key_table, signal_all
from labkit.waiting import NotInTime, wait_for

HELP = "time with two holders of an address and with none under random faults: lvsd with and without a witness, and keepalived"
PAIRS, FAULTS, FAILOVERS = 8, 25, 4  # the last two for each pair
WITNESS, PLAIN, KEEPALIVED = PROGRAMS = ("lvsd with a witness", "lvsd", "keepalived")
KINDS = (
    "cut",
    "cut from all",
    "one-way cut",
    "one-way cut from all",
    "cut from etcd",
    "kill",
    "kill all",
    "power",
    "freeze",
    "freeze all",
    "kill etcd",
    "freeze etcd",
)


class Pair:
    def __init__(self, program: str, stack: contextlib.ExitStack):
        self.program = program
        self.cluster = stack.enter_context(Cluster(topology.one_armed(directors=2, servers=1, clients=1)))
        self.trace = stack.enter_context(contextlib.closing(AddressTrace(self.cluster)))
        self.daemons = {"s1": Etcd(self.cluster["s1"]).start().wait()} if program == WITNESS else {}
        for name, priority in (("d1", 150), ("d2", 100)):
            self.daemons[name] = self.director(self.cluster[name], priority).start()
        self.cuts, self.stopped = [], 0.0

    def director(self, node, priority: int):
        if self.program == KEEPALIVED:
            return Keepalived(
                node,
                f"vrrp_instance web {{\nversion 3\ninterface eth0\nvirtual_router_id 51\npriority {priority}\n"
                f"virtual_ipaddress {{\n{VIP}/24\n}}\n}}\n",
            )
        witness = witness_table(self.daemons["s1"].url) if self.program == WITNESS else ""
        return Director(node, config(priority, interval="1s", more=key_table(self.cluster) + witness))

    def wait_holder(self, *names: str) -> str:
        try:
            return wait_for(
                lambda: next((name for name in names if self.trace.holders(VIP) == {name}), None), 60, "one holder", 0.1
            )
        except NotInTime:
            raise LabError(
                f"{self.program} has the holders {self.trace.holders(VIP)} after 60 s\n{self.cluster.logs()}"
            ) from None

    def harm(self, kind: str, name: str) -> None:
        other = "d2" if name == "d1" else "d1"
        node = self.cluster["s1" if kind.endswith("etcd") else name]
        if "cut" in kind:
            targets = ["s1"] if kind.endswith("etcd") else [other, "s1", "c1"] if kind.endswith("all") else [other]
            self.cuts += [(name, each) for each in targets] if kind.startswith("one-way") else both_ways(name, *targets)
            cut(self.cluster, *self.cuts)
        elif kind == "kill":
            self.daemons[name].process.stop(signal.SIGKILL)
        elif kind == "freeze" and self.program != KEEPALIVED:  # keepalived runs VRRP in a child
            self.daemons[name].process.send(signal.SIGSTOP)
        else:
            signal_all(node, signal.SIGSTOP)  # first, so that no process sees the end of another
            self.stopped = time.monotonic()
            if not kind.startswith("freeze") and node.name in self.daemons:
                # The children go first, because the kernel wakes a stopped process group when its parent ends.
                signal_all(node, signal.SIGKILL, but=self.daemons[node.name].process.pid)
            if kind == "power":
                node.run(["ip", "address", "del", f"{VIP}/24", "dev", "eth0"], check=False)
            if not kind.startswith("freeze"):
                node.kill_all()

    def repair(self) -> None:
        self.cuts = []
        cut(self.cluster)
        for daemon in self.daemons.values():
            if self.program == KEEPALIVED and not daemon.process.alive():
                daemon.node.kill_all()  # as its unit does
            signal_all(daemon.node, signal.SIGCONT)
            if not daemon.process.alive():
                daemon.start()

    def fault(self, chance: random.Random) -> tuple[str, list]:
        """Its name, and the periods from its start until the next one."""
        master = self.wait_holder("d1", "d2")
        victims = {"master": master, "backup": "d2" if master == "d1" else "d1"}
        parts = [
            (chance.choice(KINDS), chance.choice(["master", "master", "backup"]))
            for _ in range(chance.choice([1, 1, 2]))
        ]
        begun, seconds = time.monotonic(), chance.uniform(0.5, 9)
        for kind, role in parts:
            self.harm(kind, victims[role])
            time.sleep(chance.uniform(0, seconds / 2))
        time.sleep(max(0, begun + seconds - time.monotonic()))
        self.repair()
        self.wait_holder("d1", "d2")
        time.sleep(chance.uniform(0, 3))
        self.wait_holder("d1", "d2")
        return " and ".join(f"{kind} ({role})" for kind, role in parts), self.trace.periods(VIP, begun)

    def failover(self, chance: random.Random) -> float:
        self.wait_holder("d1")
        time.sleep(chance.uniform(5, 7))
        self.harm("power", "d1")
        self.wait_holder("d2")
        taken = self.trace.periods(VIP)[-1].start
        self.repair()
        return taken - self.stopped


def milliseconds(periods, holders: int) -> float:
    return round(1000 * sum(each.seconds for each in periods if len(each.holders) == holders), 1)


def measure(ctx, pair: Pair, seed: str) -> tuple[list, list]:
    chance = random.Random(seed)
    failovers = [pair.failover(chance) for _ in range(FAILOVERS)]
    faults = []
    for _ in range(FAULTS):
        name, periods = pair.fault(chance)
        faults.append(periods)
        if pair.program == WITNESS and any(len(each.holders) == 2 for each in periods):
            ctx.say(f"two holders for {milliseconds(periods, 2)} ms after {name}\n{pair.cluster.logs()}")
    return failovers, faults


def run(ctx) -> list[dict]:
    seed = os.environ.get("LVSD_BENCH_SEED", "1")
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(PAIRS * len(PROGRAMS)) as pool:
        pairs = {program: [Pair(program, stack) for _ in range(PAIRS)] for program in PROGRAMS}
        ctx.say(f"{PAIRS} pairs of each program run for about 5 minutes")
        jobs = {
            program: [pool.submit(measure, ctx, pair, f"{seed}/{n}") for n, pair in enumerate(pairs[program])]
            for program in PROGRAMS
        }
        failovers = {program: [each for job in jobs[program] for each in job.result()[0]] for program in PROGRAMS}
    rows = []
    for program in PROGRAMS:
        faults = [each for job in jobs[program] for each in job.result()[1]]
        periods = [each for fault in faults for each in fault]
        mean = statistics.mean(failovers[program])
        rows.append(
            {
                "program": program,
                "faults": len(faults),
                "with_two_holders": sum(any(len(each.holders) == 2 for each in fault) for fault in faults),
                "two_holders_ms": milliseconds(periods, 2),
                "no_holder_ms": round(milliseconds(periods, 0)),
                "failover_ms": round(1000 * mean),
                "slowest_ms": round(1000 * max(failovers[program])),
                "ratio": round(mean / statistics.mean(failovers[PLAIN]), 2),
            }
        )
    return rows
