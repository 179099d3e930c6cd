# SPDX-License-Identifier: GPL-2.0-or-later
"""A connection belongs to the CPU that has made it. Two CPUs can show that, but not what it gains on many."""

import collections
import os
import re
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from kmod.vm import stage
from kmod.vm.case import VIP
from kmod.vm.wire import SYN, ip, tcp, udp
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048}
TRACING = Path("/sys/kernel/tracing")


@pytest.fixture
def director():
    """It has a TCP and a UDP service. Its UDP flows expire after a second."""
    cpus = os.sched_getaffinity(0)
    table = "".join(f"-A -{kind} {VIP}:80\n-a -{kind} {VIP}:80 -r {stage.SERVERS[0]}:80 -g\n" for kind in "tu")
    with closing(stage.Director(stage.World())) as made:
        with made.inside():
            subprocess.run("ipvsadm -R; ipvsadm --set 0 0 1", input=table, shell=True, text=True, check=True)
        yield made
    os.sched_setaffinity(0, cpus)


def send_on(cpu: int, director, client: str, segments: list[bytes]) -> None:
    """The director handles a packet on the CPU of its sender."""
    os.sched_setaffinity(0, {cpu})
    for segment in segments:
        director.inject("cl", ip(client, VIP, segment))
    assert len(director.harvest()) == len(segments)


def clients_in_table(director) -> collections.Counter:
    with director.inside():
        lines = Path("/proc/thread-self/net/ip_vs_conn").read_text().splitlines()[1:]
    return collections.Counter(".".join(map(str, bytes.fromhex(line.split()[1]))) for line in lines)


@pytest.fixture
def expiries_by_cpu():
    """Returns a function that counts the expired connections by the CPU that has handled them."""
    if not (TRACING / "events").exists():
        subprocess.run(["mount", "-t", "tracefs", "tracefs", TRACING], check=True)
    (TRACING / "kprobe_events").write_text("p:lab/expiry ip_vs:lvs_conn_expire\n")
    (TRACING / "trace").write_text("")
    (TRACING / "events/lab/expiry/enable").write_text("1\n")
    yield lambda: collections.Counter(map(int, re.findall(r"\[(\d+)\] .* expiry:", (TRACING / "trace").read_text())))
    (TRACING / "events/lab/expiry/enable").write_text("0\n")
    (TRACING / "kprobe_events").write_text("")


def test_each_cpu_expires_its_own_connections(director, expiries_by_cpu):
    made = {0: 150, 1: 50}
    for cpu, count in made.items():
        send_on(cpu, director, stage.CLIENTS[cpu], [udp(2000 + number, 80) for number in range(count)])
    wait_for(lambda: not clients_in_table(director), 30, "all have expired")

    expired = expiries_by_cpu()
    assert all(expired[cpu] >= count for cpu, count in made.items()), expired


@pytest.mark.parametrize("flooded_cpu", [0, 1])
@pytest.mark.short(only=["1"])
def test_a_flood_on_one_cpu_spares_the_handshakes_on_the_other(director, flooded_cpu):
    """The flood came first, so its connections are the oldest.

    More than 32 evictions in half a second would turn the SYN flood filter on, which drops each first SYN."""
    forger, client = stage.CLIENTS[:2]
    with director.inside():
        stage.write("/proc/sys/net/ipv4/vs/conn_max", 200)

    send_on(flooded_cpu, director, forger, [tcp(2000 + number, 80, SYN) for number in range(200)])
    for number in range(15):
        send_on(1 - flooded_cpu, director, client, [tcp(2000 + number, 80, SYN)])
        send_on(flooded_cpu, director, forger, [tcp(3000 + number, 80, SYN)])
    assert clients_in_table(director) == {forger: 185, client: 15}
