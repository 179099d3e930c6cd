# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT on directors that are all active. The router spreads requests and replies, each by its own hash.

    c1 ── r ── s1, s2        the servers have only an address and a default route
          └─── d1, d2, ...
"""

import contextlib
import json
import socket
from pathlib import Path

from . import active, bgp
from .dbus_peer import DESCRIBE, Peer
from .director import Director
from .topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from .waiting import wait_for

VIP, SOURCE = active.VIP, "198.51.100.20"
VIP6, SOURCE6 = "2001:db8:f::10", "2001:db8:f::20"
SHARE_UDP = Path("/sys/module/ip_vs/parameters/share_udp")
NETWORKS = {"lan": 77, "outside": 76, "inside": 78}
ROUTER_SYSCTLS = active.ROUTER_SYSCTLS | {
    "net.ipv6.conf.all.forwarding": 1,
    "net.ipv6.fib_multipath_hash_fields": 0x37,
    "net.ipv6.fib_multipath_hash_policy": 3,
}


def network(directors: int) -> Topology:
    def link(name: str, number: int) -> Link:
        return Link(name, (f"10.{NETWORKS[name]}.0.{number}/24", f"fd{NETWORKS[name]}::{number}/64"))

    def host(name: str, role: str, on: str, number: int, *routes: str) -> Node:
        return Node(
            name,
            role,
            (link(on, number),),
            routes=(f"default via 10.{NETWORKS[on]}.0.1", f"::/0 via fd{NETWORKS[on]}::1", *routes),
        )

    local = [f"local {address} dev lo" for address in (VIP, SOURCE, VIP6, SOURCE6)]
    nodes = [
        Node("r", "router", tuple(link(name, 1) for name in NETWORKS), sysctls=ROUTER_SYSCTLS),
        host("c1", CLIENT, "outside", 200),
        *(host(f"d{n}", DIRECTOR, "lan", 1 + n, *local) for n in range(1, directors + 1)),
        *(host(f"s{n}", SERVER, "inside", 10 + n) for n in (1, 2)),
    ]
    return Topology(tuple(NETWORKS), tuple(nodes), vip=VIP)


def start(node, has_key: bool = True) -> Director:
    """The services have the ports 80 and 81 of TCP and 53 of UDP, and port 80 of IPv6."""
    key = node.directory.parent / "key"
    if not key.exists():
        key.touch(0o600)
        key.write_text("5a" * 32)
    key_line = f'cluster.key_file = "{key}"' if has_key else ""
    four = f'source_addresses = ["{SOURCE}"], servers = ["10.78.0.11", "10.78.0.12"]'
    return Director(
        node,
        f"""
{key_line}
sync.interface = "eth0"
announce = {{ table = 112, hold_down = "0s" }}
service_defaults = {{ announce = "any", forward = "fullnat", scheduler = "rr" }}
virtual_service.web = {{ address = "{VIP}:80", {four} }}
virtual_service.other = {{ address = "{VIP}:81", {four} }}
virtual_service.dns = {{ address = "{VIP}:53", protocol = "udp", idle_timeout = "5m", {four} }}
virtual_service.web6 = {{ address = "[{VIP6}]:80", source_addresses = ["{SOURCE6}"], servers = ["[fd78::11]:80", "[fd78::12]:80"] }}
""",
    ).start("--name", node.name)


def status(director: Director) -> dict:
    """Without lvsctl, because the start of a program is slow under emulation."""
    with contextlib.closing(Peer(director.socket, timeout=60)) as peer:
        return json.loads(peer.call(*DESCRIBE))


def wait_until_well(directors) -> None:
    def is_well(director: Director) -> bool:
        found = status(director)
        assert len(directors) == 1 or not found["daemon"]["alerts"], found["daemon"]["alerts"]
        connected = [each for each in found["cluster"]["directors"] if each["member"] and each["member"]["connected"]]
        return len(connected) == len(directors) - 1

    for director in directors:
        wait_for(
            lambda: SOURCE in bgp.signals(director.node), 120, f"{director.node.name} announces the source", interval=1
        )
    wait_for(lambda: all(map(is_well, directors)), 120, "the directors know each other", interval=1)


def spread(cluster, requests, replies) -> None:
    """Does by hand what BGP would do. Both arguments are names of directors."""
    lines = [
        f"route replace {address} " + " ".join(f"nexthop via {cluster[name].address(version)}" for name in names)
        for address, version, names in (
            (VIP, 4, requests),
            (SOURCE, 4, replies),
            (VIP6, 6, requests),
            (SOURCE6, 6, replies),
        )
    ]
    cluster["r"].run(["ip", "-batch", "-"], input="\n".join(lines) + "\n")


def listen(node, port: int, kind: int = socket.SOCK_STREAM) -> socket.socket:
    """For both IP versions."""
    made = node.in_namespace(lambda: socket.socket(socket.AF_INET6, kind))
    made.bind(("::", port))
    if kind == socket.SOCK_STREAM:
        made.listen(1024)
    return made
