# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of active_fullnat.py that runs in the machine. One thread is client and server, so the machine is never idle."""

import contextlib
import json
import os
import select
import signal
import socket
import sys
import time

from labkit import active_fullnat as lab
from labkit.cluster import Cluster
from labkit.waiting import leaps_of_at_most

WARM_UP, COUNT, LONG = 600, 800, 40


def ready(sockets) -> socket.socket:
    return select.select(sockets, [], [], 10)[0][0]


def exchange(client: socket.socket, server: socket.socket) -> None:
    client.send(b"?")
    server.send(server.recv(1))
    assert client.recv(1) == b"?"


def cost(act) -> float:
    for number in range(WARM_UP):
        act(number)
    begun = time.monotonic_ns()
    for number in range(COUNT):
        act(number)
    return (time.monotonic_ns() - begun) / COUNT


def costs(address: str, listeners, resolvers) -> dict[str, float]:
    def connect() -> tuple[socket.socket, socket.socket]:
        client = socket.socket()
        client.connect((address, 80))
        return client, ready(listeners).accept()[0]

    def short(_number: int) -> None:
        client, server = connect()
        with client, server:
            exchange(client, server)

    def query(_number: int) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.sendto(b"?", (address, 53))
            server = ready(resolvers)
            server.sendto(*server.recvfrom(1))
            ready([client]).recv(1)

    pairs = [connect() for _ in range(LONG)]
    return {
        "a short TCP connection": cost(short),
        "a UDP query and its answer": cost(query),
        "two packets of a long connection": cost(lambda number: exchange(*pairs[number % LONG])),
    }


@contextlib.contextmanager
def paused(directors):
    """The timers of lvsd are not what is asked here."""
    for director in directors:
        os.kill(director.process.pid, signal.SIGSTOP)
    yield
    for director in directors:
        os.kill(director.process.pid, signal.SIGCONT)


def main() -> list[dict]:
    rows, directors = [], {}
    lab.SHARE_UDP.write_text("1")
    with leaps_of_at_most(0.01), Cluster(lab.network(4)) as cluster:
        servers = [
            [lab.listen(cluster[name], *where) for name in ("s1", "s2")] for where in ((80,), (53, socket.SOCK_DGRAM))
        ]
        direct = cluster["c1"].in_namespace(lambda: costs(cluster["s1"].address(), *servers))
        for name in ("d1", "d2", "d3", "d4"):
            directors[name] = lab.start(cluster[name])
            lab.wait_until_well(directors.values())
            lab.spread(cluster, directors, directors)
            first = 10000 * len(directors)  # no entry of an earlier round is used again
            cluster["c1"].sysctl({"net.ipv4.ip_local_port_range": f"{first} {first + 9999}"})
            with paused(directors.values()):
                found = cluster["c1"].in_namespace(lambda: costs(lab.VIP, *servers))
            rows += [
                {"traffic": what, "directors": len(directors), "instructions": round(found[what] - direct[what])}
                for what in found
            ]
            print(rows[-3:], file=sys.stderr)
    return rows


if __name__ == "__main__":
    print(json.dumps(main()))
