# SPDX-License-Identifier: GPL-2.0-or-later
"""Costs of our module that others pay: who ends a namespace, who reads counters, who sends datagrams one by one."""

import collections
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kmod.vm import nl, stage, wire
from kmod.vm.case import NEW_SERVICE, SERVICE, VIP, service_nest
from labkit import ipvs_modules
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048}


def seconds_to_end(namespaces: int, with_service: bool = False) -> float:
    """How long the kernel takes down `namespaces` that end at the same moment. A module that registers something for all namespaces,
    as bonding does, waits for that."""
    child = os.fork()
    if not child:
        try:
            kept = []
            for _ in range(namespaces):
                kept.append(stage.new_namespace())
                if with_service:
                    client = nl.Generic("IPVS")
                    assert client.ask(NEW_SERVICE, [(SERVICE, service_nest(("tcp", VIP, 80)))])[0] == 0
                    client.close()
            os._exit(0)
        except BaseException as error:
            print(repr(error), file=sys.stderr)
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    begun = time.monotonic()
    subprocess.run("modprobe bonding max_bonds=0 && rmmod bonding", shell=True, check=True)
    return time.monotonic() - begun


@pytest.mark.timeout(300)
def test_namespaces_end_together():
    """None waits for the one before, and those without IPVS do not wait at all."""
    seconds_to_end(1)
    wait_for(ipvs_modules.unload, 60, "the module can go: the namespaces of former tests hold it no more")
    without = min(seconds_to_end(60) for _ in range(3))
    subprocess.run(["modprobe", "ip_vs"], check=True)
    unused = min(seconds_to_end(60) for _ in range(3))
    used = min(seconds_to_end(60, with_service=True) for _ in range(3))
    print(
        f"60 namespaces end in {without:.3f} s without the module, {unused:.3f} s with it, {used:.3f} s with services"
    )
    assert unused < 1.5 * without + 0.1
    assert used < 2 * without + 0.3


TRACING = Path("/sys/kernel/tracing")


@pytest.fixture
def allocations():
    """Allocations and frees, from the kernel's own trace."""
    if not (TRACING / "events").exists():
        subprocess.run(["mount", "-t", "tracefs", "tracefs", TRACING], check=True)
    events = {
        TRACING / "events/kmem/kmem_cache_free": 'name == "ip_vs_conn"',
        TRACING / "events/kmem/kmem_cache_alloc": "bytes_alloc == 128",
    }
    (TRACING / "buffer_size_kb").write_text("8192\n")
    for event, only in events.items():
        (event / "filter").write_text(only + "\n")
        (event / "enable").write_text("1\n")
    yield lambda: (TRACING / "trace").read_text().splitlines()
    for event in events:
        (event / "enable").write_text("0\n")
        (event / "filter").write_text("0\n")


@pytest.mark.short
def test_a_datagram_scheduled_alone_leaves_nothing_behind(allocations):
    """With one-packet scheduling the memory of one connection for each CPU is all that any number of datagrams needs."""
    world = stage.World()
    director = stage.Director(world)
    with director.inside():
        subprocess.run(
            f"ipvsadm -A -u {VIP}:80 -s rr -o; ipvsadm -a -u {VIP}:80 -r {stage.SERVERS[0]}:80 -m",
            shell=True,
            check=True,
        )
    for port in range(2000, 2400):
        director.inject("cl", wire.ip(stage.CLIENTS[0], VIP, wire.udp(port, 80)))
    assert len(director.harvest()) == 400
    taken, most, made = collections.Counter(), 0, 0
    for cpu, event in re.findall(r"\[(\d+)\] .*(lvs_conn_new|kmem_cache_free:)", "\n".join(allocations())):
        made += event == "lvs_conn_new"
        taken[cpu] += 1 if event == "lvs_conn_new" else -1
        most = max(most, taken[cpu])
    director.close()
    assert (made, most) == (400, 1)


def seconds_to_read(path: str) -> float:
    """The quickest of many readings."""
    file = os.open(path, os.O_RDONLY)
    try:
        spent = []
        for _ in range(100):
            begun = time.monotonic()
            os.pread(file, 4096, 0)
            spent.append(time.monotonic() - begun)
        return min(spent)
    finally:
        os.close(file)


@pytest.mark.parametrize("name", ["ip_vs_stats", "ip_vs_stats_percpu"])
def test_totals_are_read_without_looking_at_every_server(name):
    director = stage.Director(stage.World())
    with director.inside():
        path = f"/proc/thread-self/net/{name}"
        subprocess.run(f"ipvsadm -A -u {VIP}:80", shell=True, check=True)
        alone = seconds_to_read(path)
        lines = [
            f"-A -u {VIP}:{port}\n" + "".join(f"-a -u {VIP}:{port} -r {server}:80 -m\n" for server in stage.SERVERS[:5])
            for port in range(1000, 1500)
        ]
        subprocess.run(["ipvsadm", "-R"], input="".join(lines), text=True, check=True)
        among_many = seconds_to_read(path)
    director.close()
    assert among_many < 2 * alone + 0.0001
