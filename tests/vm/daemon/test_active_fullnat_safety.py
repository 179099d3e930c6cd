# SPDX-License-Identifier: GPL-2.0-or-later
"""Active directors with full NAT that disagree, are lied to, or lack something (ipvs/kmod/packet/ACTIVE.md)."""

import contextlib
import select
import socket
import struct
from pathlib import Path

import pytest

from labkit import active_fullnat as lab
from labkit import bgp
from labkit.active_fullnat import SOURCE, VIP, VIP6
from labkit.cluster import Cluster
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

PATIENCE = 40
SYNC_PORT, RELAY_VERSION = 8848, 0x81


class Site:
    """d1 and d2 are a cluster. d3 has no key, so it believes that it is alone and has all ports."""

    def __init__(self, cluster, stack):
        self.cluster, self.stack = cluster, stack
        self.directors = {name: lab.start(cluster[name]) for name in ("d1", "d2")}
        self.web, self.dns = (
            [stack.enter_context(lab.listen(cluster[name], *where)) for name in ("s1", "s2")]
            for where in ((80,), (53, socket.SOCK_DGRAM))
        )
        lab.wait_until_well(self.directors.values())
        self.directors["d3"] = lab.start(cluster["d3"], has_key=False)
        wait_for(lambda: SOURCE in bgp.signals(cluster["d3"]), PATIENCE, "d3 serves", interval=1)

    def socket(self, node: str, *kind):
        made = self.stack.enter_context(self.cluster[node].in_namespace(lambda: socket.socket(*kind)))
        made.settimeout(PATIENCE)
        return made

    def connect(self, address: str = VIP):
        """Both ends."""
        client = self.socket("c1", socket.AF_INET6 if ":" in address else socket.AF_INET)
        client.connect((address, 80))
        return client, self.stack.enter_context(ready(self.web).accept()[0])

    def ask(self, flow):
        """The server that has got the question, the question, and its sender."""
        flow.sendto(str(flow.fileno()).encode(), (VIP, 53))
        server = ready(self.dns)
        return server, *server.recvfrom(99)

    def alerts(self, name: str) -> str:
        return str(lab.status(self.directors[name])["daemon"]["alerts"])


def ready(sockets):
    return select.select(sockets, [], [], PATIENCE)[0][0]


@pytest.fixture(scope="module")
def site():
    ports = Path("/sys/module/ip_vs/parameters/source_ports")
    with Cluster(lab.network(3)) as cluster, contextlib.ExitStack() as stack:
        stack.callback(ports.write_text, ports.read_text())
        ports.write_text("128")
        yield Site(cluster, stack)


def test_directors_that_disagree_about_the_ports_give_no_answer_to_another_client(site):
    waiting = []
    for name in ("d1", "d3"):
        lab.spread(site.cluster, [name], ["d3"])
        flows = [site.socket("c1", socket.AF_INET, socket.SOCK_DGRAM) for _ in range(60)]
        waiting += [(flow, *site.ask(flow)) for flow in flows]
    for _, server, question, sender in waiting:
        server.sendto(question, sender)
    for flow, _, question, _ in reversed(waiting):
        assert flow.recv(99) == question


def test_a_udp_flow_that_moves_does_not_depend_on_its_former_director(site):
    flow = site.socket("c1", socket.AF_INET, socket.SOCK_DGRAM)
    for name in ("d1", "d2") * 4:
        lab.spread(site.cluster, [name], [name])
        for _ in range(50):
            server, question, sender = site.ask(flow)
            assert sender[0] == "::ffff:" + site.cluster[name].address()
            server.sendto(question, sender)
            assert flow.recv(99) == question


def test_without_a_key_nothing_is_shared_and_the_status_says_so(site):
    lab.spread(site.cluster, ["d3"], ["d1"])
    assert site.connect()[1].getpeername()[0] == "::ffff:" + site.cluster["d3"].address()
    assert site.connect(VIP6)[1].getpeername()[0] == site.cluster["d3"].address(6)
    wait_for(lambda: "only with a key" in site.alerts("d3"), PATIENCE, "the alert", interval=1)


def test_a_forged_relay_is_dropped_and_a_replay_is_a_mere_duplicate(site):
    def tap(node: str, protocol: int):
        return site.socket(node, socket.AF_INET, socket.SOCK_RAW, protocol)

    def next_relay() -> bytes:
        while (payload := at_owner.recv(2000)[28:])[0] != RELAY_VERSION:
            pass
        return payload

    def send(sender, payload: bytes) -> None:
        sender.sendto(
            struct.pack("!4H", SYNC_PORT, SYNC_PORT, 8 + len(payload), 0) + payload, (site.cluster["d1"].address(), 0)
        )

    lab.spread(site.cluster, ["d1"], ["d2"])
    at_owner, peer, stranger = (tap(name, socket.IPPROTO_UDP) for name in ("d1", "d2", "d3"))
    client, server = site.connect()
    assert server.getpeername()[0] == "::ffff:" + SOURCE
    syn_ack = next_relay()
    at_client = tap("c1", socket.IPPROTO_TCP)
    send(stranger, syn_ack)
    for at in range(1, len(syn_ack)):
        send(peer, syn_ack[:at])
        send(peer, syn_ack[:at] + bytes([syn_ack[at] ^ 2]) + syn_ack[at + 1 :])
    send(peer, syn_ack)
    server.shutdown(socket.SHUT_WR)  # the FIN is relayed behind them
    flags = []
    while not (each := at_client.recv(2000)[33]) & 1:
        flags.append(each)
    assert flags.count(0x12) == 1
    client.sendall(b"!")
    assert ready([server]).recv(1) == b"!"


def test_a_director_without_the_source_address_is_not_well(site):
    for verb, is_missing in (("del", True), ("add", False)):
        site.cluster["d2"].run(["ip", "route", verb, "local", SOURCE, "dev", "lo"])
        wait_for(
            lambda: (f"no interface has {SOURCE}" in site.alerts("d2")) == is_missing,
            120,
            "the alert follows the route",
            interval=1,
        )
