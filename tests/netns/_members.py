# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with one key, their servers and a client. Tests import the fixture `rig`."""

import contextlib
import select
import socket

import pytest

from labkit import topology
from labkit.director import Member, add_members
from labkit.routers import STEADY, start_steady, wait_master
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=3, servers=3, clients=1)
VIP = NETWORK.vip
S1, S2, S3 = (f"{NETWORK.named(f's{n}').address()}:80" for n in (1, 2, 3))
PORT = 8849


def config(weight=1, *, top="", router="", more=""):
    return f"""{top}
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = 100
advert_interval = "{STEADY}"
addresses = ["{VIP}/24"]
preferred = "d1"
{router}
[virtual_service.web]
address = "{VIP}:80"
forward = "proxy"
servers = [{{ address = "{S1}", weight = {weight} }}, "{S2}"]
check = {{ kind = "tcp", port = 9, interval = "200ms", timeout = "20s", rise = 1, fall = 1 }}
{more}"""


class Rig:
    def __init__(self, cluster, stack):
        self.cluster, self.stack = cluster, stack
        self.listeners = {}
        for name, address in (("s1", S1), ("s2", S2), ("s3", S3)):
            self.listeners[self.listen(name, 80)] = address
        self.health = {name: self.listen(name, 9) for name in ("s1", "s2")}

    def listen(self, name, port):
        return self.stack.enter_context(
            self.cluster[name].in_namespace(lambda: socket.create_server(("", port), backlog=4096))
        )

    def members(self, count=2, text=None):
        """The history begins with two configurations, because start_steady() reloads."""
        first = start_steady(Member(self.cluster["d1"], text or config()))
        members = add_members(first, [self.cluster[f"d{n + 1}"] for n in range(1, count)])
        wait_master(self.cluster["d1"], self.cluster["d2"], VIP)
        for member in members:
            member.wait_servers("web", {S1: "up", S2: "up"})
        return members

    def session(self):
        """A new connection: its server, the client's end and the server's end."""
        client = self.stack.enter_context(
            self.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), 20))
        )
        listener = select.select(self.listeners, [], [], 20)[0][0]
        return self.listeners[listener], client, self.stack.enter_context(listener.accept()[0])

    def servers_in_use(self):
        found = set()
        for _ in range(6):
            server, *_ends = self.session()
            found.add(server)
        return found


@pytest.fixture
def rig(make_cluster):
    with contextlib.ExitStack() as stack:
        yield Rig(make_cluster(NETWORK), stack)


def server(member, address=S1):
    return next((each for each in member.status()["services"][0]["servers"] if each["address"] == address), None)


def overrides(member, address=S1):
    return [each["kind"] for each in server(member, address)["overrides"]]


def weights(*members):
    return [server(member)["weight"] for member in members]


def cut(member, action="-A"):
    """Only the replication link: VRRP and the status messages go on."""
    for side in ("--dport", "--sport"):
        for chain in ("INPUT", "OUTPUT"):
            member.node.run(
                ["iptables", action, chain, "-p", "tcp", side, str(PORT), "-j", "REJECT", "--reject-with", "tcp-reset"]
            )


def assert_calm(*members):
    for member in members:
        wait_for(
            lambda: member.alerts() == [] and "same configuration" in member.screen(),
            10,
            f"{member.node.name} has no alert",
        )
