# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with a key on two networks whose switches can drop packets. VRRP and the clients are on eth0."""

import socket
import time

import pytest

from labkit import topology
from labkit.director import Member, wait_connected
from labkit.routers import holds, router
from labkit.waiting import wait_for

NETWORK = topology.nat(directors=3, servers=1, clients=3)
VIP, VIP6 = NETWORK.vip, NETWORK.vip6
SERVER = NETWORK.named("s1").address()
SERVICE = f"""[virtual_service.db]
address = "{VIP}:80"
forward = "proxy"
select = "one"
servers = ["{SERVER}:80"]
check = {{ kind = "tcp" }}
"""
DIRECTIONS = {"dead": ("iifname", "oifname"), "mute": ("iifname",), "deaf": ("oifname",)}


def web(interval="1s", address=f"{VIP}/24"):
    return router("web", 51, [address], interval=interval, extra='preferred = "d1"')


class Site:
    def __init__(self, cluster):
        self.cluster, self.members, self.unplugged, self.changed = cluster, [], [], time.monotonic()

    def start(self, text=None, count=2, vip=VIP):
        key = self.cluster.directory / "key"
        key.write_text("k" * 64)
        key.chmod(0o600)
        text = (text or web()) + f'[cluster]\nkey_file = "{key}"\n'
        self.members = [Member(self.cluster[f"d{n + 1}"], text).start() for n in range(count)]
        wait_connected(self.members)
        self.wait_master(self.members[0], vip)
        for member in self.members:
            wait_for(lambda: networks(member) == [{"eth0", "eth1"}] * (count - 1), 20, "the link has both networks")
        self.wait_calm()
        wait_for(lambda: self.answers(vip), 20, "the client reaches the master")
        return self.members

    def answers(self, vip=VIP):
        def connect():
            try:
                socket.create_connection((vip, 9), 0.3).close()
            except OSError as error:
                return isinstance(error, ConnectionRefusedError)
            return True

        return self.cluster["c1"].in_namespace(connect)

    def switch(self, network, command):
        self.cluster["c1"].run(["ip", "netns", "exec", self.cluster.namespaces[network], "nft", command])
        self.changed = time.monotonic()

    def drop(self, *matches, network=0):
        rules = "".join(f"{match} drop; " for match in matches)
        self.switch(network, f"table bridge cut {{ chain c {{ type filter hook forward priority 0; {rules}}}; }}")

    def break_port(self, name, how="dead", network=0):
        if how == "unplugged":
            self.cluster.unplug(name, network)
            self.unplugged.append(name)
            self.changed = time.monotonic()
        else:
            self.drop(*(f'{side} "{name}.{network}"' for side in DIRECTIONS[how]), network=network)

    def separate(self, one, other, network=0):
        self.drop(f'iifname "{one}" oifname "{other}"', f'iifname "{other}" oifname "{one}"', network=network)

    def repair(self):
        for network in (0, 1):
            self.switch(network, "flush ruleset")
        while self.unplugged:
            self.cluster.plug(self.unplugged.pop())

    def holders(self, vip=VIP):
        return [member.node.name for member in self.members if holds(member.node, vip)]

    def wait_master(self, member, vip=VIP, seconds=40):
        wait_for(lambda: self.holders(vip) == [member.node.name], seconds, f"{member.node.name} alone holds {vip}")
        print(f"{member.node.name} after {time.monotonic() - self.changed:.2f} s")

    def stays(self, member, vip=VIP, seconds=5):
        """The default is longer than a master-down interval."""
        end = time.monotonic() + seconds
        wait_for(lambda: self.holders(vip) != [member.node.name] or time.monotonic() > end, seconds + 20, "time passes")
        assert self.holders(vip) == [member.node.name] and time.monotonic() > end

    def wait_calm(self):
        for member in self.members:
            wait_for(lambda: member.alerts() == [], 30, f"{member.node.name} has no alert", interval=0.2)


@pytest.fixture
def site(make_cluster):
    cluster = make_cluster(NETWORK)
    with cluster["s1"].in_namespace(lambda: socket.create_server(("", 80), backlog=4096)):
        yield Site(cluster)


def networks(member):
    return [
        {path["interface"] for path in each["paths"] if path["mutual"]}
        for each in member.status()["cluster"]["directors"]
    ]


def ranking(member):
    return [(each["director"], each["element"]) for each in member.status()["routers"][0]["ranking"]]


def wait_alert(member, text):
    wait_for(
        lambda: any(text in alert for alert in member.alerts()), 20, f"{member.node.name} says: {text}", interval=0.2
    )
