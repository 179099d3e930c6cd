# SPDX-License-Identifier: GPL-2.0-or-later
"""Active directors behind BIRD and FRR with BFD, and a Linux router with FRR. The machine counts instructions, so the
times do not depend on the load of the host."""

import os
import socket
import struct
import threading
import time

import pytest

from labkit import active, bgp
from labkit.active import ROUTER, VIP
from labkit.waiting import wait_for

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 3600}

CONNECTIONS = int(os.environ.get("LVSD_CONNECTIONS", "10000"))
BFD_MS = 15  # three of these, and a director is dead
RTMGRP_IPV4_ROUTE, ETH_P_IP, SO_TIMESTAMPNS = 0x40, 0x0800, 35


class Follower:
    """Notes when the router's next hops change. FRR 8.4 makes no resilient groups, so this copies its hops into one."""

    def __init__(self, node, is_resilient: bool):
        self.node, self.is_resilient = node, is_resilient
        self.hops, self.changes = set(), []
        self.routes = node.in_namespace(lambda: socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE))
        self.routes.bind((0, RTMGRP_IPV4_ROUTE))
        self.routes.settimeout(0.2)
        self.ends = False
        if is_resilient:
            node.run(["ip", "rule", "add", "to", VIP, "lookup", "7"])
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self) -> None:
        while not self.ends:
            try:
                self.routes.recv(65536)
            except TimeoutError:
                continue
            when, hops = time.monotonic(), bgp.next_hops(self.node, VIP)
            if hops and hops != self.hops:
                if self.is_resilient:
                    self.make_group(hops)
                self.changes.append(when)
                self.hops = hops

    def make_group(self, hops: set) -> None:
        numbers = {hop: str(9000 + int(hop.rpartition(".")[2])) for hop in sorted(hops)}
        lines = [
            f"nexthop replace id {number} via {hop} dev eth0" for hop, number in numbers.items() if hop not in self.hops
        ]
        lines.append(
            f"nexthop replace id 9000 group {'/'.join(numbers.values())} type resilient buckets 240 idle_timer 0"
        )
        (self.node.directory / "group").write_text("\n".join([*lines, f"route replace {VIP} nhid 9000 table 7\n"]))
        self.node.run(["ip", "-batch", self.node.directory / "group"])

    def close(self) -> None:
        self.ends = True
        self.thread.join()
        self.routes.close()


def packets(node) -> int:
    """That IPVS has taken in."""
    return int(node.run(["cat", "/proc/net/ip_vs_stats"]).stdout.splitlines()[2].split()[1], 16)


def start_routing(cluster, kinds: dict) -> bgp.Frr:
    router = bgp.start_on_router(cluster["r"], ROUTER, {cluster[name]: kind for name, kind in kinds.items()}, BFD_MS)
    for name, kind in kinds.items():
        bgp.start_on_director(cluster[name], kind, ROUTER, BFD_MS)
    return router


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("groups", ["ordinary", "resilient"])
def test_no_connection_breaks_while_directors_and_servers_change(make_cluster, request, groups):
    cluster = make_cluster(active.network(directors=4, servers=4))
    crowd, follower = active.Crowd(cluster), Follower(cluster["r"], groups == "resilient")
    request.addfinalizer(crowd.close)
    request.addfinalizer(follower.close)
    router = start_routing(cluster, {"d1": "bird", "d2": "frr", "d3": "bird", "d4": "frr"})
    directors = {name: active.start(cluster, name, [1, 2, 3]) for name in ("d1", "d2", "d3")}

    def carried_by(what: str, *names: str) -> None:
        wait_for(
            lambda: follower.hops == {cluster[name].address() for name in names},
            120,
            f"the router uses {names}",
            interval=0.1,
        )
        before = {name: packets(cluster[name]) for name in directors}
        broken = crowd.everybody_speaks()
        carried = {name: packets(cluster[name]) - before[name] for name in directors}
        print(f"{groups}, {what}: {broken} of {CONNECTIONS} broken; packets: {carried}")
        assert broken == 0, what
        assert all(count > CONNECTIONS / 8 if name in names else count == 0 for name, count in carried.items()), carried

    def reload(servers) -> None:
        for name, director in directors.items():
            director.accept(active.config(name, servers))

    wait_for(lambda: len(follower.hops) == 3, 120, "the router uses three directors", interval=0.1)
    crowd.connect(CONNECTIONS)

    reload([1, 2, 3, 4])
    directors["d4"] = active.start(cluster, "d4", [1, 2, 3, 4])
    carried_by("a server and a director added", "d1", "d2", "d3", "d4")

    reload([2, 3, 4])
    told = cluster["d2"].run(["lvsctl", "--socket", directors["d2"].socket, "leave"]).stdout
    assert told.endswith("d2 has left: the traffic has left\n"), told
    carried_by("a server removed and a director drained", "d1", "d3", "d4")
    assert directors["d2"].stop() == 0

    wait_for(lambda: cluster["d1"].address() in router.watched(), 30, "BFD watches d1")
    changes = len(follower.changes)
    cluster.unplug("d1")
    died = time.monotonic()
    cluster["d1"].kill_all()
    carried_by("a director killed", "d3", "d4")
    print(f"{groups}: the route changed {1000 * (follower.changes[changes] - died):.0f} ms after the death")
    assert follower.changes[changes] - died < 0.5, "BFD has noticed it, and not the hold timer of BGP"


def withdrawal_time(wire: socket.socket, director: str):
    """When the router got a BGP UPDATE from the director that withdraws the address, in microseconds; or None."""
    while True:
        try:
            packet, notes, _, _ = wire.recvmsg(2048, 64)
        except BlockingIOError:
            return None
        withdraws = b"\xff" * 16 + struct.pack("!HBHB", 28, 2, 5, 32) + socket.inet_aton(VIP)
        if packet[12:16] == socket.inet_aton(director) and withdraws in packet:
            seconds, nanoseconds = struct.unpack("qq", notes[0][2])
            return seconds * 1_000_000 + nanoseconds // 1000


@pytest.mark.timeout(900)
def test_the_time_from_a_verdict_to_the_wire(make_cluster):
    cluster = make_cluster(active.network(directors=3, servers=1))
    kinds = {"d1": "bird", "d2": "frr", "d3": "exabgp"}
    start_routing(cluster, kinds)
    server = cluster["s1"].serve("web", "0.0.0.0:80")
    directors = {name: active.start(cluster, name, [1]) for name in kinds}
    wire = cluster["r"].in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP)))
    wire.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
    wire.setblocking(False)
    took = {kind: [] for kind in kinds.values()}
    with wire:
        for name in 3 * list(kinds):
            node = cluster[name]
            wait_for(lambda: len(bgp.next_hops(cluster["r"], VIP)) == 3, 120, "all announce", interval=0.2)
            withdrawal_time(wire, "0.0.0.0")  # empties the socket
            node.run(["ip", "route", "add", "unreachable", cluster["s1"].address()])
            on_wire = wait_for(lambda: withdrawal_time(wire, node.address()), 30, f"{name} withdraws", interval=0.1)
            check = directors[name].status()["services"][0]["servers"][0]["checks"][0]
            assert check["state"] == "down" and server.alive()
            took[kinds[name]].append((on_wire - check["since_us"]) / 1000)
            node.run(["ip", "route", "del", "unreachable", cluster["s1"].address()])
            wait_for(lambda: VIP in bgp.signals(node), 30, f"{name} announces again", interval=0.2)
    print(f"milliseconds from the verdict to the wire: {took}")
    assert all(0 < each <= 20 for each in took["bird"] + took["exabgp"]), took
    assert all(0 < each <= 80 for each in took["frr"]), "FRR 8.4 misses the 20 ms: it takes 60 ms by itself"
