# SPDX-License-Identifier: GPL-2.0-or-later
"""With full NAT a server tells clients apart only by the source port, so no client may inherit the state of another.
test_bundled_source_ports.py runs these tests on our own module."""

import re
import select
import socket
import struct
from contextlib import ExitStack
from pathlib import Path

import pytest

from labkit.ipvs_modules import is_ours
from labkit.loading import load
from labkit.topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from labkit.waiting import wait_for

LAB = {"memory": 2048, "timeout": 900}  # with less memory, connection tracking has fewer entries than there are ports

full_nat = load(Path(__file__).with_name("test_full_nat.py"))
UDP, SYN_ACK = socket.SOCK_DGRAM, 0x12
both_versions = pytest.mark.parametrize("site", [4, 6], indirect=True, ids=["ipv4", "ipv6"])


class Site:
    """The test holds both ends of each flow. c3 is behind the router c2."""

    def __init__(self, make_cluster, version: int, stack: ExitStack):
        def inside(number):
            return Link("inside", (f"10.0.0.{number}/24", f"2001:db8:1::{number}/64"))

        lan, far, forwards = full_nat.lan, full_nat.far, {"net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1}
        self.nodes = make_cluster(
            Topology(
                ("lan", "inside", "far"),
                (
                    Node("d1", DIRECTOR, (lan(2), inside(2)), routes=("default via 192.0.2.202",), sysctls=forwards),
                    Node("s1", SERVER, (inside(11),)),
                    Node("c1", CLIENT, (lan(201),)),
                    Node("c2", CLIENT, (lan(202), far(1)), sysctls=forwards),
                    Node("c3", CLIENT, (far(3),), routes=("default via 198.51.100.1",)),
                ),
            )
        )
        self.version, self.stack = version, stack
        self.family, self.vip = (socket.AF_INET, full_nat.VIP) if version == 4 else (socket.AF_INET6, full_nat.VIP6)
        self.tcp, self.udp = self.socket("s1", port=7), self.socket("s1", UDP, 7)
        self.tcp.listen()

    def start(self, more: str = ""):
        ends = (f"{self.vip}:7", "10.0.0.11:7") if self.version == 4 else (f"[{self.vip}]:7", "[2001:db8:1::11]:7")
        return full_nat.master(
            self.nodes["d1"],
            full_nat.router(', "10.0.0.1/24 dev eth1"')
            + full_nat.service("tcp", *ends, more)
            + full_nat.service("udp", *ends, f'protocol = "udp"\n{more}'),
        )

    def run(self, command: str, node: str = "d1") -> str:
        return self.nodes[node].run(command.split()).stdout

    def socket(self, node: str, kind: int = socket.SOCK_STREAM, port: int = 0, protocol: int = 0):
        made = self.stack.enter_context(
            self.nodes[node].in_namespace(lambda: socket.socket(self.family, kind, protocol))
        )
        made.settimeout(20)
        if port:
            made.bind(("", port))
        return made

    def connect(self, node: str, port: int = 0):
        """The client's end and the server's."""
        client = self.socket(node, port=port)
        client.connect((self.vip, 7))
        server = self.stack.enter_context(self.tcp.accept()[0])
        server.settimeout(20)
        return client, server

    def ask(self, node: str, port: int = 0):
        """The client's socket, and its address at the server."""
        client = self.socket(node, UDP, port)
        client.sendto(node.encode(), (self.vip, 7))
        while (got := self.udp.recvfrom(100))[0] != node.encode():
            pass
        return client, got[1]

    def flood(self, node: str, ports: range) -> set[int]:
        """Sends a datagram from each port. Returns the ports that the server has seen."""

        def send():
            seen = set()
            for port in ports:
                with socket.socket(self.family, UDP) as each:
                    each.bind(("", port))
                    each.sendto(b"", (self.vip, 7))
                while is_readable(self.udp):
                    seen.add(self.udp.recvfrom(100)[1][1])
            return seen

        self.ask(node, 65535)[0].close()  # now the neighbours are known
        return self.nodes[node].in_namespace(send)

    def tap(self, node: str):
        return self.socket(node, socket.SOCK_RAW, protocol=socket.IPPROTO_TCP)


@pytest.fixture
def site(make_cluster, request):
    with ExitStack() as stack:
        yield Site(make_cluster, getattr(request, "param", 4), stack)


def is_readable(end) -> bool:
    return bool(select.select([end], [], [], 0)[0])


@both_versions
def test_a_new_client_sees_nothing_of_a_forgotten_session(site):
    site.start()
    site.run("ipvsadm --set 2 0 0")
    _, forgotten = site.connect("c1", 40000)
    wait_for(lambda: "ESTABLISHED" not in site.run("ipvsadm -Lnc"), 30, "the entry expires", 0.5)
    site.run("ipvsadm --set 900 0 0")
    tap = site.tap("c2")
    client, server = site.connect("c2", 40000)
    assert tap.recv(200)[33 if site.version == 4 else 13] == SYN_ACK
    client.send(b"c2")
    assert server.recv(10) == b"c2"
    with pytest.raises(ConnectionResetError):
        forgotten.recv(10)


def test_a_server_in_time_wait_accepts_the_next_client(site):
    site.start()
    site.nodes["s1"].sysctl({"net.ipv4.tcp_rfc1337": 1})
    for node in ("c1", "c2"):
        for port in range(40000, 40020):
            client, server = site.connect(node, port)
            server.close()
            assert client.recv(1) == b""
            client.close()


@both_versions
def test_a_client_does_not_choose_its_udp_port(site):
    site.start()
    ports = [site.ask("c1", port)[1][1] for port in range(20000, 20020)]
    assert sum(b - a == 1 for a, b in zip(ports, ports[1:])) < 5, ports


@pytest.mark.timeout(600)
def test_one_client_cannot_take_all_udp_ports(site):
    site.start('idle_timeout = "10m"')
    waiting, address = site.ask("c1")
    taken = site.flood("c2", range(1024, 53000))
    assert 30000 < len(taken) < 50000 and address[1] not in taken
    assert not taken & {site.ask("c1")[1][1] for _ in range(50)}
    site.udp.sendto(b"late", address)
    assert waiting.recv(10) == b"late"


@pytest.mark.parametrize(
    "narrow",
    [("ip link set eth1 mtu 576", "c2"), ("ip route add 198.51.100.3 via 192.0.2.202 mtu 576", "d1")],
    ids=["router", "director"],
)
def test_a_narrow_client_is_served_and_narrows_no_other(site, narrow):
    site.run(*narrow)
    site.start()

    def mss():
        return site.connect("c1")[1].getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG)

    client, server = site.connect("c3")
    data = bytes(range(250)) * 40
    server.sendall(data)
    with client.makefile("rb") as stream:
        assert stream.read(len(data)) == data
    assert mss() >= 1280 - 52
    client, address = site.ask("c3")
    wait_for(lambda: site.udp.sendto(data[:1200], address) and is_readable(client), 20, "a large datagram arrives")
    assert client.recv(2000) == data[:1200]


def test_idle_timeout_ends_a_flow_or_status_says_why_not(site):
    director = site.start('idle_timeout = "2s"')
    site.connect("c1")
    site.ask("c1")
    listing = "ipvsadm -Lnc" if is_ours() else "conntrack -L -p udp"
    wait_for(lambda: "192.0.2.201" not in site.run(listing), 25, "the flows end", 0.5)
    assert ("`idle_timeout` of tcp: it has no effect" in director.screen()) != is_ours()
    assert "ipvs-drift" not in director.log() and not full_nat.alerts(director)


class TestConnectionTracking:
    """Only the kernel's module uses it. A flush stands for a failover, and for the eviction from a full table."""

    @both_versions
    def test_only_a_syn_gets_a_port(self, site):
        site.start()
        client, server = site.connect("c1")
        site.run("conntrack -F")
        client.send(b"more")
        assert select.select([client, server], [], [], 20)[0] == [client]
        with pytest.raises(ConnectionResetError):
            client.recv(1)

    def test_no_segment_leaves_with_the_address_of_its_client(self, site):
        site.start()
        site.run("ip route add default via 10.0.0.2", "s1")
        client, _ = site.connect("c1")
        tap = site.tap("s1")
        site.run("conntrack -F")
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        _, server = site.connect("c1")
        assert tap.recvfrom(200)[1][0] == server.getpeername()[0]

    @both_versions
    def test_an_evicted_flow_keeps_its_port_and_low_ports_stay_low(self, site):
        site.start()
        waiting = site.flood("c1", range(600, 700))
        site.run("conntrack -F")
        others = site.flood("c2", range(600, 700))
        assert waiting and others and not waiting & others
        assert max(waiting | others) < 1024 and site.connect("c1", 700)[1].getpeername()[1] < 1024

    def test_lvsd_repairs_the_rules_and_leaves_the_sets_to_the_packets(self, site):
        director = site.start()
        site.run("nft flush chain inet lvsd_fullnat handshake")
        wait_for(lambda: "lvsd has repaired it" in director.log(), 30, "the repair")
        assert "reject" in site.run("nft list chain inet lvsd_fullnat handshake")
        site.ask("c1")
        site.run("nft add table ip other")
        wait_for(
            lambda: re.search(r"expires 1?\ds", site.run("nft list set inet lvsd_fullnat reserved_ip")),
            30,
            "the reservation is ten seconds old",
            1,
        )
        assert director.log().count("lvsd has repaired it") == 1
