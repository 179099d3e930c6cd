# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers behind the TCP proxy that accept connections, and so pass their checks, but answer nobody."""

import itertools
import socket
import threading
from contextlib import suppress

import pytest

from labkit import topology
from labkit.director import make_members
from labkit.waiting import wait_for
from netns._sites import Server, spawn

NETWORK = topology.one_armed(directors=2, servers=1, clients=1)
VIP, HOST = NETWORK.vip, NETWORK.named("s1").address()
CLIENTS = [f"10.77.0.{n}" for n in range(220, 227)]
PORTS = (8001, 8002)
CONFIG = f"""
virtual_router.main = {{ interface = "eth0", vrid = 51, addresses = ["{VIP}/24"], preferred = "d1" }}
[virtual_service.app]
address = "{VIP}:7000"
forward = "proxy"
scheduler = "rr"
servers = {[f"{HOST}:{port}" for port in PORTS]}
check = {{ kind = "tcp" }}
"""


class Site:
    """A pair before two servers. Five clients come each second, and give up after three."""

    def __init__(self, cluster):
        self.servers = [Server(cluster["s1"], port) for port in PORTS]
        self.d1, self.d2 = make_members(cluster.with_role(topology.DIRECTOR), CONFIG)
        self.d1.wait_routers("master", 60)

        self.served, self.ended = 0, threading.Event()
        for address in CLIENTS:
            cluster["c1"].run(["ip", "address", "add", address, "dev", "eth0"])
        spawn(cluster["c1"].in_namespace, self._send)
        wait_for(lambda: self.served > 75, 60, "lvsd has seen answers for several samples")

    def _send(self):
        for address in itertools.cycle(CLIENTS):
            if self.ended.wait(0.2):
                return
            spawn(self._request, address)  # a thread inherits the namespace

    def _request(self, address):
        with suppress(OSError), socket.create_connection((VIP, 7000), 3, (address, 0)) as client:
            client.sendall(b"GET / HTTP/1.0\r\n\r\n")
            self.served += client.recv(100) != b""

    def stop(self):
        self.ended.set()
        for server in self.servers:
            server.stop()


@pytest.fixture
def site(make_cluster):
    made = Site(make_cluster(NETWORK))
    yield made
    made.stop()


def wait_page(director) -> str:
    def summaries() -> list[str]:
        return [each["summary"] for each in director.own_alerts() if each["kind"] == "no-answers"]

    return wait_for(summaries, 90, f"{director.node.name} pages", 0.5)[0]


def test_one_server_that_hangs_is_named_until_it_answers(site):
    first, second = site.servers
    second.answer = None
    warning = f"server {HOST}:8002 of app answers no client, although its neighbours do"
    wait_for(lambda: [each["summary"] for each in site.d2.status()["daemon"]["alerts"]] == [warning], 90, warning, 0.5)
    assert site.d2.status()["services"][0]["state"] == "degraded"

    second.answer = first.answer
    wait_for(lambda: site.d1.alerts() == [], 30, "the alert ends", 0.5)


def test_a_hang_of_all_servers_still_pages_after_a_restart_and_after_a_failover(site):
    for server in site.servers:
        server.answer = None
    wait_page(site.d1)

    assert wait_page(site.d1.restart()) == "clients get no response from app"

    site.d1.die()
    assert wait_page(site.d2) == "clients get no response from app"
