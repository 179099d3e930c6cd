# SPDX-License-Identifier: GPL-2.0-or-later
"""The module probes only after a sign of failure and within its budget, and dropped probes move no flow.

One node plays all servers of a UDP service with NAT. Each server has one flow.
"""

import contextlib
import ipaddress
import socket
import time

import pytest

from labkit import arp, topology
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1", "6.12"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

NETWORK = topology.nat(directors=1, servers=1)
BUDGET = 5  # probes a second
PORT = 514


class Site:
    def __init__(self, cluster, version, count, stack):
        self.director, self.host = cluster["d1"], cluster["s1"]
        self.vip, gateway = (NETWORK.vip, NETWORK.gateway) if version == 4 else (NETWORK.vip6, NETWORK.gateway6)
        self.addresses = [str(ipaddress.ip_address(gateway) + 100 + n) for n in range(count)]
        self.length = 24 if version == 4 else 64
        self.add_addresses(self.director, "eth0", [self.vip])
        self.add_addresses(self.director, "eth1", [gateway])
        self.add_addresses(self.host, "eth0", self.addresses)

        def end(address):
            return f"{address}:{PORT}" if version == 4 else f"[{address}]:{PORT}"

        rules = [
            f"-A -u {end(self.vip)} -s rr",
            *(f"-a -u {end(self.vip)} -r {end(each)} -m" for each in self.addresses),
        ]
        self.director.run(["ipvsadm", "-R"], input="\n".join(rules) + "\n")
        # The kernel itself asks for each server only once.
        self.director.sysctl({f"net.ipv{version}.neigh.eth1.delay_first_probe_time": 3600})

        def open_sockets():
            family = socket.AF_INET if version == 4 else socket.AF_INET6
            return [
                stack.enter_context(socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
                for _ in range(count)
            ]

        self.clients = cluster["c1"].in_namespace(open_sockets)
        self.servers = dict(zip(self.addresses, self.host.in_namespace(open_sockets)))
        for address, server in self.servers.items():
            server.bind((address, PORT))

        self.visited = [set() for _ in self.clients]  # the servers of each flow
        self.under_way = 0
        self.run_until(lambda: all(self.visited), "each flow has a server")
        self.requests = stack.enter_context(arp.Requests(self.director, "eth1"))

    def add_addresses(self, node, device, addresses):
        options = "nodad" if self.length == 64 else ""
        node.run(
            ["ip", "-batch", "-"],
            input="".join(f"address add {each}/{self.length} dev {device} {options}\n" for each in addresses),
        )

    def receive(self, answers=False):
        """Returns whether all datagrams have arrived."""
        for address, server in self.servers.items():
            with contextlib.suppress(BlockingIOError):
                while True:
                    data, client = server.recvfrom(1)
                    self.visited[data[0]].add(address)
                    self.under_way -= 1
                    if answers:
                        server.sendto(data, client)
        return self.under_way == 0

    def run_until(self, condition, what, answers=False):
        def step():
            for flow, client in enumerate(self.clients):
                client.sendto(bytes([flow]), (self.vip, PORT))
                self.under_way += 1
            if answers:
                wait_for(lambda: self.receive(answers), 30, "the servers answer", interval=0.01)
            self.receive()
            return condition()

        wait_for(step, 90, what, interval=0.3)

    def run_for(self, seconds, answers=False):
        end = time.monotonic() + seconds
        self.run_until(lambda: time.monotonic() > end, "time passes", answers)

    def probes(self):
        return [each for each in self.requests.all() if each.target in self.addresses]

    def moved(self):
        return [servers for servers in self.visited if len(servers) > 1]

    def drop_probes(self, match):
        hook = "type filter hook input priority 0"
        self.host.run(
            [
                "nft",
                f"table arp switch {{ chain c {{ {hook}; arp operation request {match} drop; }}; }}; "
                f"table ip6 switch {{ chain c {{ {hook}; icmpv6 type nd-neighbor-solicit {match} drop; }}; }}",
            ]
        )


@pytest.fixture(params=[4, 6], ids=["ipv4", "ipv6"])
def make_site(request, make_cluster):
    with contextlib.ExitStack() as stack:
        yield lambda count: Site(make_cluster(NETWORK), request.param, count, stack)


@pytest.mark.short(only=["ipv4"])
def test_probes_follow_a_sign_of_failure_and_stay_within_the_budget(make_site):
    site = make_site(8)
    site.run_for(0.7)
    assert site.probes() == [], "these servers have never answered"
    site.run_for(0.7, answers=True)
    assert site.probes() == [], "these servers answer"

    site.run_until(lambda: len(site.probes()) >= len(site.addresses), "the servers stop answering, and get probes")
    assert sorted(each.target for each in site.probes()) == sorted(site.addresses)
    assert arp.peak(site.probes()) <= BUDGET


@pytest.mark.parametrize(
    "match",
    ["", "numgen inc mod 2 0", "numgen random mod 10 < 8", "limit rate over 1/second burst 1 packets"],
    ids=["all", "alternate", "random", "limit"],
)
@pytest.mark.long(unless=["ipv4-limit", "ipv6-all"])
def test_dropped_probes_move_no_flow_and_lose_no_datagram(make_site, match):
    site = make_site(10)
    site.run_for(0, answers=True)
    site.drop_probes(match)
    site.run_for(8)

    assert site.moved() == []
    wait_for(site.receive, 10, "all datagrams arrive")
    assert 0 < arp.peak(site.probes()) <= BUDGET


def test_only_the_flows_of_dead_servers_move(make_site):
    site = make_site(6)
    site.run_for(0, answers=True)
    dead = set(site.addresses[:2])
    for address in dead:
        site.host.run(["ip", "address", "del", f"{address}/{site.length}", "dev", "eth0"])

    site.run_until(lambda: all(servers - dead for servers in site.visited), "each flow has a living server")
    assert len(site.moved()) == len(dead)
    assert arp.peak(site.probes()) <= BUDGET


def test_a_server_with_a_new_mac_address_is_found(make_site):
    site = make_site(1)
    site.director.sysctl({"net.ipv4.neigh.eth1.locktime": 0})  # else an entry refuses a new address in its first second
    site.run_for(0, answers=True)
    site.host.run(["ip", "link", "set", "eth0", "address", "02:00:00:00:00:77"])
    site.visited[0].clear()
    site.run_until(lambda: site.visited[0], "datagrams arrive again")


def test_a_device_goes_away_during_the_probes(make_site):
    """The kernel waits until the module has released the neighbours of the device."""
    site = make_site(2)
    site.run_for(0, answers=True)
    site.drop_probes("")
    site.run_until(site.probes, "the probes begin")
    site.director.run(["ip", "link", "del", "eth1"], timeout=60)
