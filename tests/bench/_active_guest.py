# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of active.py ("scale") and active_moves.py ("moves") that runs in the machine. Prints the rows as JSON."""

import errno
import json
import os
import socket
import struct
import sys
import time
from pathlib import Path

from labkit import active
from labkit.cluster import Cluster
from labkit.waiting import wait_for

SHORT, OPEN = 2000, 300  # connections
DROPPED = "198.51.100.11"
SYN, ACK, PUSH, FIN = 0x02, 0x10, 0x18, 0x11


def is_sent(out: socket.socket, segment: bytes) -> bool:
    """A raw socket does not wait while its earlier packets are still in the queues of the kernel."""
    try:
        return out.send(segment) > 0
    except OSError as error:
        if error.errno != errno.ENOBUFS:
            raise
        return False


def flood(cluster, target: str, first_port: int) -> int:
    """Sends the client's half of SHORT connections, and returns the instructions that took. Nobody looks at checksums:
    the servers drop the packets."""
    segments = [
        struct.pack("!HHIIBBHI", port, 80, 1, 1, 0x50, flags, 8192, 0)
        for port in range(first_port, first_port + SHORT)
        for flags in (SYN, ACK, PUSH, ACK, FIN, ACK)
    ]
    with cluster["c1"].in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP)) as out:
        out.connect((target, 0))
        began = time.monotonic_ns()
        for number, segment in enumerate(segments, 1):
            while not is_sent(out, segment):
                os.sched_yield()
            if number % 100 == 0:  # ksoftirqd may have packets, and its queue is short
                os.sched_yield()
        return time.monotonic_ns() - began


def connections(node) -> int:
    return int(node.run(["cat", "/proc/net/ip_vs_stats"]).stdout.splitlines()[2].split()[0], 16)


def scale() -> list[dict]:
    rows = []
    Path("/proc/sys/net/core/netdev_max_backlog").write_text(str(6 * SHORT))
    with Cluster(active.network(directors=8, servers=2)) as cluster:
        for server in ("s1", "s2"):
            cluster[server].run(["ip", "address", "del", f"{active.VIP}/32", "dev", "lo"])
        directors = {}
        for count in (2, 8):
            for name in (f"d{n}" for n in range(len(directors) + 1, count + 1)):
                cluster[name].run(["ip", "route", "add", "blackhole", DROPPED])
                directors[name] = active.start(cluster, name, [1, 2], check=False, sync=False)
            active.wait_announced(*directors.values())
            for address in (active.VIP, DROPPED):
                active.spread(cluster, *directors, address=address)
            flood(cluster, active.VIP, 40000 + SHORT * count)  # ARP, and the first memory
            for sync in (True, False):
                for name, director in directors.items():
                    director.accept(active.config(name, [1, 2], check=False, sync=sync))
                    wait_for(
                        lambda: bool(director.status()["daemon"]["ipvs"]["sync"]) == sync, 30, "the daemons follow"
                    )
                port = 1024 + SHORT * len(rows)
                before = sum(connections(cluster[name]) for name in directors)
                cost = flood(cluster, active.VIP, port) - flood(cluster, DROPPED, port)
                made = sum(connections(cluster[name]) for name in directors) - before
                assert made >= SHORT, made
                rows.append({"sync": sync, "directors": count, "instructions_per_connection": round(cost / SHORT)})
                print(rows[-1], file=sys.stderr)
    return sorted(rows, key=lambda row: row["sync"])


def moves() -> list[dict]:
    rows = []
    for scheduler, sync in (("mh", False), ("rr", True), ("mh", True)):
        with Cluster(active.network(directors=3, servers=4)) as cluster:
            crowd = active.Crowd(cluster)
            options = {"scheduler": scheduler, "sync": sync, "check": False}
            d1 = active.start(cluster, "d1", [1, 2, 3], **options)
            active.wait_announced(d1)
            active.spread(cluster, "d1")
            crowd.connect(OPEN)
            broken = []
            for name, servers in (("d2", [1, 2, 3]), ("d3", [1, 2, 3, 4])):
                d1.accept(active.config("d1", servers, **options))
                active.wait_announced(active.start(cluster, name, servers, **options))
                active.spread(cluster, name)
                broken.append(crowd.everybody_speaks())
            crowd.close()
        rows.append(
            {
                "scheduler": scheduler,
                "sync": sync,
                "broken: same servers": broken[0],
                "broken: a server added": broken[1] - broken[0],
            }
        )
    return rows


if __name__ == "__main__":
    print(json.dumps({"scale": scale, "moves": moves}[sys.argv[1]]()))
