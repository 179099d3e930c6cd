# SPDX-License-Identifier: GPL-2.0-or-later
"""Healthy servers on a lossy network: no flow changes its server. test_lossy_bundled.py asks the same of our module.

Every interface loses 1 % of its packets, ARP and neighbour discovery included. One director serves NAT, direct routing and
tunnels at once, each with IPv4 and IPv6, TCP and UDP, with and without persistence.
"""

import asyncio
import contextlib
import itertools
import re
import socket
import time
from dataclasses import dataclass, replace

import pytest

from labkit import topology

LAB = {"timeout": 900}

PAUSE = 0.3  # seconds between two requests of a flow; our module probes a server that owes an answer for so long
NAT, DIRECT = topology.nat(directors=1, servers=2), topology.dr(directors=1, servers=4)
# s1 and s2 are behind the director. s3 and s4 are on the network of the client, and have the virtual addresses.
NETWORK = replace(
    NAT,
    nodes=NAT.nodes
    + tuple(
        replace(node, links=(replace(node.links[0], network="outside"),)) for node in map(DIRECT.named, ("s3", "s4"))
    ),
)
FORWARD = {"nat": ("-m", ("s1", "s2")), "dr": ("-g", ("s3", "s4")), "tun": ("-i", ("s3", "s4"))}

# A short run meets few random losses. So each server also loses every third probe of each family, and every seventh SYN.
CERTAIN_LOSSES = """
table arp loss { chain in { type filter hook input priority 0; arp operation request arp daddr ip %s numgen inc mod 3 0 drop; }; }
table inet loss { chain in { type filter hook input priority 0;
    icmpv6 type nd-neighbor-solicit numgen inc mod 3 0 drop; tcp flags syn / syn,ack numgen inc mod 7 0 drop; }; }
"""


@dataclass(frozen=True)
class Service:
    forward: str
    version: int
    protocol: str
    persistent: bool
    port: int

    @property
    def vip(self):
        return NETWORK.vip if self.version == 4 else NETWORK.vip6

    def end(self, address):
        return f"{address}:{self.port}" if self.version == 4 else f"[{address}]:{self.port}"

    def open(self, node):
        made = node.in_namespace(
            lambda: socket.socket(
                socket.AF_INET if self.version == 4 else socket.AF_INET6,
                socket.SOCK_STREAM if self.protocol == "tcp" else socket.SOCK_DGRAM,
            )
        )
        made.setblocking(False)
        return made


SERVICES = [
    Service(*kind, port)
    for port, kind in enumerate(itertools.product(FORWARD, (4, 6), ("tcp", "udp"), (False, True)), 8000)
]


def shell(node, text):
    return node.run(["sh", "-ec", text]).stdout


def prepare(cluster):
    for name in FORWARD["tun"][1]:
        cluster[name].accept_tunnels(4, 6)
    rules = []
    for service in SERVICES:
        key, (method, servers) = f"-{service.protocol[0]} {service.end(service.vip)}", FORWARD[service.forward]
        rules.append(f"-A {key} -s rr" + (" -p 3600" if service.persistent else ""))
        rules += [f"-a {key} -r {service.end(cluster[name].address(service.version))} {method}" for name in servers]
    # A deprecated address does not become the source of a tunnel.
    shell(
        cluster["d1"],
        f"ip addr add {NETWORK.vip}/32 dev eth0; ip addr add {NETWORK.vip6}/128 dev eth0 nodad preferred_lft 0; "
        f"ip addr add {NETWORK.gateway}/24 dev eth1; ip addr add {NETWORK.gateway6}/64 dev eth1 nodad; "
        "ipvsadm -R <<END\n" + "\n".join(rules) + "\nEND",
    )


def lose_packets(cluster, certain):
    for node in cluster.nodes.values():
        shell(node, "; ".join(f"tc qdisc add dev eth{n} root netem loss 1%" for n in range(len(node.spec.links))))
        if certain and node.spec.role == topology.SERVER:
            node.run(["nft", CERTAIN_LOSSES % node.address()])


async def serve(node, service):
    """Answers each request with the name of the node. Returns the object that closes the server."""

    class Answer(asyncio.Protocol, asyncio.DatagramProtocol):
        def connection_made(self, transport):
            self.transport = transport

        def data_received(self, _):
            self.transport.write(node.name.encode())

        def datagram_received(self, _, client):
            self.transport.sendto(node.name.encode(), client)

    loop, listener = asyncio.get_running_loop(), service.open(node)
    listener.bind((node.address(service.version) if service.forward == "nat" else service.vip, service.port))
    if service.protocol == "tcp":
        return await loop.create_server(Answer, sock=listener)
    return (await loop.create_datagram_endpoint(Answer, sock=listener))[0]


async def use(node, service, is_done):
    """One flow; with persistence, a new one for each request. Returns the names in the answers, and the errors."""
    loop, names = asyncio.get_running_loop(), []

    async def ask(client):
        await loop.sock_sendall(client, b"?")
        with contextlib.suppress(asyncio.TimeoutError):
            names.append(
                (await asyncio.wait_for(loop.sock_recv(client, 2), 1 if service.protocol == "udp" else None)).decode()
            )
        await asyncio.sleep(PAUSE)

    while not is_done(names):
        with service.open(node) as client:
            try:
                await loop.sock_connect(client, (service.vip, service.port))
                await ask(client)
                while not service.persistent and not is_done(names):
                    await ask(client)
            except OSError as error:
                return [*names, repr(error)]
    return names


async def run(cluster, seconds):
    """Pairs of a service and the answers to one of its clients. Each client gets at least twelve."""
    end = time.monotonic() + seconds
    servers = [await serve(cluster[name], service) for service in SERVICES for name in FORWARD[service.forward][1]]
    try:
        return zip(
            SERVICES,
            await asyncio.gather(
                *(
                    use(cluster["c1"], service, lambda names: len(names) >= 12 and time.monotonic() >= end)
                    for service in SERVICES
                )
            ),
        )
    finally:
        for server in servers:
            server.close()


def check(cluster, seconds, certain):
    prepare(cluster)
    lose_packets(cluster, certain)
    answers = dict(asyncio.run(run(cluster, seconds)))
    lost = sum(
        int(count)
        for node in cluster.nodes.values()
        for count in re.findall(r"dropped (\d+)", shell(node, "tc -s qdisc"))
    )
    print(f"{sum(map(len, answers.values()))} answers, {lost} packets lost at random")
    assert lost
    changed = {
        service: [name for name, _ in itertools.groupby(names)]
        for service, names in answers.items()
        if set(names) not in ({name} for name in FORWARD[service.forward][1])
    }
    assert not changed, "\n".join(f"{service}: {names}" for service, names in changed.items())


def test_no_flow_changes_its_server(make_cluster):
    check(make_cluster(NETWORK), 0, certain=True)


@pytest.mark.long
@pytest.mark.timeout(800)
def test_no_flow_changes_its_server_in_ten_minutes(make_cluster):
    check(make_cluster(NETWORK), 600, certain=False)
