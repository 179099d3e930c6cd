# SPDX-License-Identifier: GPL-2.0-or-later
"""Real clients, and a random hop that breaks in a random way while the health checks pass.

Each service has its own port, and draws its method, its family and its fault. lvsd must call it failing, take the broken
server out, or serve all clients by retrying them. The services without a fault must stay up. LVSD_SEED chooses other faults.
"""

import os
import random
import socket
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace

from labkit import topology
from labkit.director import Member
from labkit.topology import DIRECTOR, DIRECTOR_SYSCTLS, SERVER, Link, Node
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "memory": 2048, "timeout": 1200}

SEED = int(os.environ.get("LVSD_SEED", "1"))
VIP = {4: "10.77.0.100", 6: "2001:db8:77::100"}
CLIENTS = {4: [f"10.77.0.{n}" for n in range(224, 232)], 6: [f"2001:db8:77::c:{n}" for n in range(8)]}
FAMILY = {4: socket.AF_INET, 6: socket.AF_INET6}
SERVERS = {"dr": ("s1", "s2"), "tun": ("s1", "s2"), "nat": ("s3", "s4"), "fullnat": ("s3", "s4")}
MESSAGE = b"x" * 3000
WAYS = {"all": "", "all but the handshake": "meta length > 100", "large packets": "meta length > 1000"}


@dataclass(frozen=True)
class Service:
    port: int
    forward: str
    version: int
    fault: tuple[str, str] | None  # a node, and the chain with its rule

    def config(self, cluster) -> str:
        address = VIP[4] if self.version == 4 else f"[{VIP[6]}]"
        servers = [cluster[each].address(self.version) for each in SERVERS[self.forward]]
        return (
            f'[virtual_service.s{self.port}]\naddress = "{address}:{self.port}"\nforward = "{self.forward}"\n'
            f'scheduler = "rr"\nservers = {servers}\ncheck = {{ kind = "tcp", port = 7 }}\n'
        )


def draw_fault(chance: random.Random, forward: str, port: int) -> tuple[str, str]:
    server = SERVERS[forward][0]
    of_requests = [("d1", "prerouting"), ("d1", "postrouting"), (server, "input")]
    of_responses = [(server, "output"), ("c1", "input")]
    if forward == "tun":
        of_requests.remove(("d1", "postrouting"))  # the port is inside the tunnel there
    if "nat" in forward:
        of_responses += [("d1", "prerouting"), ("d1", "postrouting")]

    way = chance.choice(list(WAYS))
    is_request = chance.random() < 0.5
    node, hook = chance.choice(of_requests if is_request else of_responses)
    end = "dport" if is_request else "sport"
    return node, f"chain s{port} {{ type filter hook {hook} priority -300; tcp {end} {port} {WAYS[way]} drop; }}"


def draw_services(chance: random.Random) -> list[Service]:
    """Each method and family has a broken service, and two services work."""
    kinds = [(forward, version) for forward in SERVERS for version in (4, 6)]
    broken = [Service(port, *kind, draw_fault(chance, kind[0], port)) for port, kind in enumerate(kinds, 81)]
    return broken + [Service(port, *kind, None) for port, kind in enumerate(chance.sample(kinds, 2), 91)]


def network() -> topology.Topology:
    """s1 and s2 have the VIP and are beside the client; s3 and s4 are behind the director."""

    def link(name: str, network: int, host: int) -> Link:
        return Link(name, (f"10.{network}.0.{host}/24", f"2001:db8:{network}::{host}/64"))

    direct = topology.dr(directors=0, servers=2)
    director = Node("d1", DIRECTOR, (link("lan", 77, 2), link("inside", 78, 1)), sysctls=DIRECTOR_SYSCTLS)
    routes = ("default via 10.78.0.1", "-6 default via 2001:db8:78::1")
    behind = [Node(f"s{n}", SERVER, (link("inside", 78, 10 + n),), routes=routes) for n in (3, 4)]
    return replace(direct, networks=("lan", "inside"), nodes=(*direct.nodes, director, *behind))


def in_background(function, *arguments) -> None:
    def run() -> None:
        with suppress(OSError):
            function(*arguments)

    threading.Thread(target=run, daemon=True).start()


def echo(link: socket.socket) -> None:
    with link:
        link.settimeout(5)
        link.sendall(link.recv(len(MESSAGE), socket.MSG_WAITALL) and MESSAGE)
        while link.recv(len(MESSAGE)):
            pass


def accept_all(listener: socket.socket) -> None:
    while True:
        in_background(echo, listener.accept()[0])


class Clients:
    """A new client comes to each service every second, and waits for four."""

    def __init__(self, node, services: list[Service]):
        self.node, self.services = node, services
        self.results = {each.port: [] for each in services}
        self.is_over = threading.Event()
        in_background(node.in_namespace, self.come)

    def come(self) -> None:
        turn = 0
        while not self.is_over.wait(1):
            turn += 1
            for service in self.services:
                link = socket.socket(FAMILY[service.version])
                link.bind((CLIENTS[service.version][turn // 2 % 8], 0))
                in_background(self.ask, link, service)

    def ask(self, link: socket.socket, service: Service) -> None:
        is_served = False
        with link, suppress(OSError):
            link.settimeout(4)
            link.connect((VIP[service.version], service.port))
            link.sendall(MESSAGE)
            is_served = link.makefile("rb").read(len(MESSAGE)) == MESSAGE
        self.results[service.port].append(is_served)

    def served(self, count: int) -> set[int]:
        """Returns the ports whose last `count` clients were all served."""
        return {port for port, results in self.results.items() if results[-count:] == [True] * count}


def prepare(cluster, services: list[Service], stack: ExitStack) -> None:
    cluster["d1"].run(["ip", "address", "add", VIP[4], "dev", "eth0"])
    cluster["d1"].run(["ip", "address", "add", VIP[6], "dev", "eth0", "nodad", "preferred_lft", "0"])
    for address in CLIENTS[4] + CLIENTS[6]:
        cluster["c1"].run(["ip", "address", "add", address, "dev", "eth0"])
    for name in ("s1", "s2"):
        cluster[name].accept_tunnels(4, 6)

    for node in [cluster["c1"], *cluster.with_role(SERVER)]:
        node.run(["ip", "link", "set", "eth0", "gso_max_segs", "1"])  # so that a filter sees the packets of the wire
    for node in cluster.with_role(SERVER):
        for port in [7, *(service.port for service in services)]:
            listener = node.in_namespace(
                lambda: socket.create_server(("", port), family=FAMILY[6], dualstack_ipv6=True)
            )
            in_background(accept_all, stack.enter_context(listener))
            stack.callback(listener.shutdown, socket.SHUT_RDWR)


def test_a_broken_hop_is_noticed_and_nothing_else_is(make_cluster):
    services = draw_services(random.Random(SEED))
    broken = {each.port for each in services if each.fault}
    print(f"seed {SEED}", *services, sep="\n")
    cluster = make_cluster(network())

    with ExitStack() as stack:
        prepare(cluster, services, stack)
        director = Member(cluster["d1"], "".join(each.config(cluster) for each in services)).start()
        clients = Clients(cluster["c1"], services)
        stack.callback(clients.is_over.set)

        def not_up() -> set[int]:
            return {int(each["name"][1:]) for each in director.status()["services"] if each["state"] != "up"}

        wait_for(lambda: len(clients.served(4)) == len(services) and not not_up(), 120, "all are served", interval=1)
        for node, chain in (each.fault for each in services if each.fault):
            cluster[node].run(["nft", f"table inet fault {{ {chain}; }}"])

        begun, noticed = time.monotonic(), {}
        for results in clients.results.values():
            results.clear()

        def are_all_noticed() -> bool:
            for port in not_up() - set(noticed):
                noticed[port] = time.monotonic() - begun
                print(f"s{port} is noticed after {noticed[port]:.0f} s")
            return set(noticed) | clients.served(20) >= broken

        wait_for(are_all_noticed, 90, "each broken service is noticed, or serves", interval=2)
        assert set(noticed) <= broken

        for node in {each.fault[0] for each in services if each.fault}:
            cluster[node].run(["nft", "delete table inet fault"])
        wait_for(lambda: not not_up(), 90, "all are up after the repair", interval=2)
