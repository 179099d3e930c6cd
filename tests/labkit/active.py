# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors that are all active: their network, their configuration, and a crowd of open connections through them.

    c1 ── r ──┬── d1, d2, ...      the router spreads the flows; the servers answer through it
              └── s1, s2, ...
"""

import resource
import select
import socket
import threading
import time

from . import bgp
from .director import Director
from .topology import CLIENT, DIRECTOR, DIRECTOR_SYSCTLS, DR_SERVER_SYSCTLS, SERVER, Link, Node, Topology
from .waiting import wait_for

VIP, ROUTER = "198.51.100.10", "10.77.0.1"
# By addresses, protocol and ports. With policy 1 the router would use the hash that a veth brings along from the client's
# socket, which changes after a retransmission.
ROUTER_SYSCTLS = {
    "net.ipv4.ip_forward": 1,
    "net.ipv4.fib_multipath_hash_fields": 0x37,
    "net.ipv4.fib_multipath_hash_policy": 3,
}


def network(directors: int, servers: int) -> Topology:
    def on_lan(name, role, number, **more):
        return Node(name, role, (Link("lan", (f"10.77.0.{number}/24",)),), **more)

    way_out = f"default via {ROUTER}"
    nodes = [
        Node(
            "r", "router", (Link("lan", (f"{ROUTER}/24",)), Link("outside", ("10.76.0.1/24",))), sysctls=ROUTER_SYSCTLS
        ),
        Node("c1", CLIENT, (Link("outside", ("10.76.0.200/24",)),), routes=("default via 10.76.0.1",)),
    ]
    nodes += [
        on_lan(f"d{n}", DIRECTOR, 1 + n, routes=(way_out, f"local {VIP} dev lo"), sysctls=DIRECTOR_SYSCTLS)
        for n in range(1, directors + 1)
    ]
    nodes += [
        on_lan(f"s{n}", SERVER, 10 + n, loopback=(f"{VIP}/32",), routes=(way_out,), sysctls=DR_SERVER_SYSCTLS)
        for n in range(1, servers + 1)
    ]
    return Topology(("lan", "outside"), tuple(nodes), vip=VIP)


def config(
    name: str, servers, *, scheduler: str = "mh", sync: bool = True, forward: str = "dr", check: bool = True
) -> str:
    """`servers`: their numbers."""
    return f"""
[cluster]
name = "{name}"
[sync]
interface = "eth0"
connections = {str(sync).lower()}
[announce]
table = 112
hold_down = "0s"
[virtual_service.web]
address = "{VIP}:80"
announce = "any"
forward = "{forward}"
scheduler = "{scheduler}"
scheduler_flags = {'["mh-port"]' if scheduler == "mh" else "[]"}
drain_timeout = "1h"
servers = {[f"10.77.0.{10 + n}:80" for n in servers]}
{'check = { kind = "tcp", interval = "1s", timeout = "900ms", rise = 1, fall = 3 }' if check else ""}
"""


def start(cluster, name: str, servers, **options) -> Director:
    return Director(cluster[name], config(name, servers, **options)).start()


def wait_announced(*directors) -> None:
    for director in directors:
        wait_for(lambda: VIP in bgp.signals(director.node), 60, f"{director.node.name} announces", interval=0.1)


def spread(cluster, *names: str, address: str = VIP) -> None:
    """Does by hand what BGP would do."""
    hops = [word for name in names for word in ("nexthop", "via", cluster[name].address())]
    cluster["r"].run(["ip", "route", "replace", address, *hops])


class Crowd:
    """Open connections from c1 to the virtual address, and the servers that answer them, all in one thread. The
    connections take turns to send a byte: slowly all the time, and at full speed in everybody_speaks()."""

    BATCH, PAUSE = 20, 0.04

    def __init__(self, cluster):
        resource.setrlimit(resource.RLIMIT_NOFILE, (65536, 65536))
        self.cluster = cluster
        self.broken = 0
        self._poll = select.epoll()
        self._handlers = {}  # by descriptor: the socket, and what to do when it is readable
        self._clients = []
        self._silent = set()  # have no answer yet in this round
        self._asked = {}  # wait for an answer: the round in which they asked
        self._turn, self._round, self._wants_round, self._ends = 0, 0, False, False
        for node in cluster.with_role(SERVER):
            self._watch(node.in_namespace(lambda: socket.create_server(("0.0.0.0", 80), backlog=4096)), self._accept)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def connect(self, count: int) -> None:
        made = self.cluster["c1"].in_namespace(lambda: [socket.create_connection((VIP, 80), 30) for _ in range(count)])
        self._clients += [self._watch(each, self._hear) for each in made]

    def everybody_speaks(self) -> int:
        """Returns the number of connections that have broken so far, when all others have had an answer."""
        self._wants_round = True
        wait_for(
            lambda: not self._wants_round and not self._silent,
            300,
            "every connection is answered or reset",
            interval=0.1,
        )
        return self.broken

    def close(self) -> None:
        self._ends = True
        self._thread.join()
        for each, _ in self._handlers.values():
            each.close()
        self._poll.close()

    def _watch(self, each: socket.socket, handler) -> socket.socket:
        each.setblocking(False)
        self._handlers[each.fileno()] = each, handler
        self._poll.register(each, select.EPOLLIN)
        return each

    def _drop(self, each: socket.socket) -> None:
        del self._handlers[each.fileno()]
        each.close()

    def _accept(self, listener: socket.socket) -> None:
        self._watch(listener.accept()[0], self._answer)

    def _answer(self, each: socket.socket) -> None:
        try:
            if each.send(each.recv(64)):
                return
        except OSError:
            pass
        self._drop(each)

    def _hear(self, each: socket.socket) -> None:
        try:
            is_answered = bool(each.recv(64))
        except OSError:
            is_answered = False
        if not is_answered:
            self.broken += 1
            self._drop(each)
        if self._asked.pop(each, None) == self._round or not is_answered:
            self._silent.discard(each)

    def _speak(self) -> None:
        for _ in range(min(self.BATCH, len(self._clients))):
            self._turn = (self._turn + 1) % len(self._clients)
            each = self._clients[self._turn]
            if each.fileno() >= 0 and each not in self._asked:
                self._asked[each] = self._round
                try:
                    each.send(b"?")
                except OSError:
                    pass  # _hear() finds the end

    def _run(self) -> None:
        due = 0.0
        while not self._ends:
            if self._wants_round:
                self._silent = {each for each in self._clients if each.fileno() >= 0}
                self._round += 1
                self._wants_round = False
            if time.monotonic() >= due:
                self._speak()
                due = time.monotonic() + (0 if len(self._silent) > len(self._asked) else self.PAUSE)
            for descriptor, _ in self._poll.poll(max(0, due - time.monotonic())):
                each, handler = self._handlers[descriptor]
                handler(each)
