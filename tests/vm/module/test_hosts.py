# SPDX-License-Identifier: GPL-2.0-or-later
"""Real sockets talk through our module on many kinds of hosts, with each family and each forwarding method.

    c1 --front-- d1 --back-- s1 --return-- c1

Each network is a pair of veths. The one called `return` carries the responses of direct routing and of tunnels.
"""

import socket
import struct
import threading
from contextlib import ExitStack, closing, suppress
from itertools import product
from typing import NamedTuple

import pytest

from kmod.vm import nl
from labkit import fullnat, topology
from labkit.cluster import Cluster
from labkit.fullnat import TCP, UDP, carries, connect, open_socket
from labkit.topology import Node, Topology
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "jiffies": True, "timeout": 900}

VIP = {4: "192.0.2.1", 6: "2001:db8:f::1"}
FRONT, BACK, RETURN = 1, 2, 3
PATIENCE = 30  # seconds
EXPEDITED_WITH_ECN = 0xBA
UDP_SEGMENT, IP_RECVTTL, IPV6_MTU = 103, 12, 24


class Method(NamedTuple):
    port: int
    flag: int
    is_translated: bool


METHODS = {
    "nat": Method(port=8000, flag=0, is_translated=True),
    "fullnat": Method(port=8010, flag=0, is_translated=True),
    "dr": Method(port=8020, flag=3, is_translated=False),
    "tun": Method(port=8030, flag=2, is_translated=False),
}


def address(version: int, network: int, host: int) -> str:
    return f"10.{network}.0.{host}" if version == 4 else f"2001:db8:{network}::{host}"


QUIET = {"net.ipv4.icmp_ratemask": 0, "net.ipv6.icmp.ratelimit": 0, **topology.DR_SERVER_SYSCTLS}
LOOPBACK = (f"{VIP[4]}/32", f"{VIP[6]}/128")
LAYOUT = Topology(
    networks=(),
    nodes=(
        Node("d1", topology.DIRECTOR, links=(), loopback=LOOPBACK, sysctls=QUIET | topology.DIRECTOR_SYSCTLS),
        Node("c1", topology.CLIENT, links=(), sysctls=QUIET),
        Node("s1", topology.SERVER, links=(), loopback=LOOPBACK, sysctls=QUIET),
    ),
)

# Commands of `ip` that put the device {top} on the card {card}. Without any, the card itself gets the addresses.
DEVICES = {
    "card": "",
    "vlan on a bond": "link set {card} down; link add b{card} type bond mode active-backup; link set {card} master b{card}; "
    "link set b{card} up; link add {top} link b{card} type vlan id 7",
    "qinq": "link add q{card} link {card} up type vlan proto 802.1ad id 5; link add {top} link q{card} mtu 1480 type vlan id 7",
    "bridge": "link add {top} type bridge mcast_snooping 0; link set {card} master {top}",
    "macvlan": "link add {top} link {card} type macvlan mode bridge",
    "vxlan": "link add {top} type vxlan id {network} remote {remote} dstport 4789 dev {card}",
    "gre": "link add {top} type gre local {local} remote {remote} ttl 64",
    "wireguard": "link add {top} type wireguard",
}


def ip(node, commands: str) -> None:
    node.run(["ip", "-batch", "-"], input=commands.replace("; ", "\n") + "\n")


def ask(node, family: str, command: int, attributes: list, flags: int = 0) -> list:
    with closing(node.in_namespace(lambda: nl.Generic(family))) as client:
        code, replies = client.ask(command, attributes, flags)
    assert code == 0, (family, command, code)
    return replies


def set_features(node, device: str, features: dict[str, bool]) -> None:
    """Does what `ethtool -K` does; see linux/ethtool_netlink.h."""
    features_set, header, wanted, device_name, bits, bit, bit_name, bit_value = 12, 1, 3, 2, 3, 1, 2, 3
    listed = [
        (bit | nl.NESTED, [(bit_name, name.encode() + b"\0")] + [(bit_value, b"")] * is_on)
        for name, is_on in features.items()
    ]
    request = [
        (header | nl.NESTED, [(device_name, device.encode() + b"\0")]),
        (wanted | nl.NESTED, [(bits | nl.NESTED, listed)]),
    ]
    ask(node, "ethtool", features_set, request)


def pair_wireguard(nodes: list, device: str, network: int) -> None:
    """Lets the two ends of a network accept all packets of each other; see linux/wireguard.h."""
    get_device, set_device, interface, private_key, public_key, listen_port, peers = 0, 1, 2, 3, 4, 6, 8
    peer_key, endpoint, allowed_ips, ip_family, ip_address, ip_prefix = 1, 4, 9, 1, 2, 3
    name, port = (interface, device.encode() + b"\0"), 5000 + network

    keys = []
    for host, node in enumerate(nodes, 1):
        settings = [name, (private_key, bytes([16 * host]) * 32), (listen_port, struct.pack("=H", port))]
        ask(node, "wireguard", set_device, settings)
        keys.append(dict(nl.parse(ask(node, "wireguard", get_device, [name], nl.DUMP)[0][1][4:]))[public_key])

    everybody = [
        (nl.NESTED, [(ip_family, struct.pack("=H", family)), (ip_address, bytes(size)), (ip_prefix, b"\0")])
        for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16))
    ]
    for node, key, host in zip(nodes, reversed(keys), (2, 1)):
        remote = struct.pack("=H", socket.AF_INET) + struct.pack("!H4B8x", port, 172, 16, network, host)
        peer = [(peer_key, key), (endpoint, remote), (allowed_ips | nl.NESTED, everybody)]
        ask(node, "wireguard", set_device, [name, (peers | nl.NESTED, [(nl.NESTED, peer)])])


def echo_streams(listener: socket.socket) -> None:
    def echo(session: socket.socket) -> None:
        with session, suppress(OSError):
            while data := session.recv(65536):
                session.sendall(data)

    with suppress(OSError):
        while True:
            threading.Thread(target=echo, args=listener.accept()[:1], daemon=True).start()


class Site:
    """The three hosts. `front` and `back` are keys of DEVICES."""

    def __init__(self, stack: ExitStack, front: str = "card", back: str = "card", has_offloads: bool = False):
        cluster = stack.enter_context(Cluster(LAYOUT))
        self.stack, self.director, self.client, self.server = stack, cluster["d1"], cluster["c1"], cluster["s1"]
        self._join(FRONT, front, [(self.director, "eth0"), (self.client, "eth0")])
        self._join(BACK, back, [(self.director, "eth1"), (self.server, "eth0")])
        self._join(RETURN, "card", [(self.client, "eth1"), (self.server, "eth1")])
        self._add_routes()
        self.server.accept_tunnels(4, 6)
        self.table = stack.enter_context(closing(fullnat.Table(self.director)))

        # A veth neither computes checksums nor segments. So without this, no host would notice a wrong one.
        for node, card in product((self.director, self.client, self.server), ("eth0", "eth1")):
            set_features(node, card, {"tx-checksum-ip-generic": has_offloads, "rx-gro": node is self.director})

    @staticmethod
    def _join(network: int, kind: str, ends: list) -> None:
        """The addresses in 172.16.0.0/16 are for the outer packets of an overlay."""
        (near, near_card), (far, far_card) = ends
        ip(near, f"link add {near_card} index {100 + network} type veth peer name {far_card} netns {far.namespace}")

        for host, (node, card) in enumerate(ends, 1):
            top = f"top{network}" if DEVICES[kind] else card
            outer = dict(local=f"172.16.{network}.{host}", remote=f"172.16.{network}.{3 - host}")
            stacking = DEVICES[kind].format(top=top, card=card, network=network, **outer)
            ip(
                node,
                f"link set {card} up; address add {outer['local']}/24 dev {card}; "
                f"{stacking}; link set {top} up; address add {address(4, network, host)}/24 dev {top}; "
                f"address add {address(6, network, host)}/64 dev {top} nodad",
            )
        if kind == "wireguard":
            pair_wireguard([node for node, _ in ends], f"top{network}", network)

    def _add_routes(self) -> None:
        for version in VIP:
            ip(self.client, f"route add {VIP[version]} via {address(version, FRONT, 1)}")
            ip(
                self.server,
                f"route add default via {address(version, BACK, 1)}; "
                f"route add default via {address(version, RETURN, 1)} table 7",
            )
            self.server.run(["ip", f"-{version}", "rule", "add", "from", VIP[version], "table", "7"])

    def add_service(self, version: int, name: str, protocol: int, port: int, server: str = "") -> None:
        sources = [address(version, BACK, 1)] * (name == "fullnat")
        servers = [(server or address(version, BACK, 2), port)]
        self.table.add(VIP[version], port, servers, protocol, method=METHODS[name].flag, sources=sources)

    def listen(self, version: int, port: int) -> None:
        listener = self.stack.enter_context(open_socket(self.server, version))
        if version == 6:
            listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        listener.bind(("", port))
        listener.listen()
        listener.settimeout(None)
        self.stack.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=echo_streams, args=(listener,), daemon=True).start()


@pytest.fixture
def stack():
    with ExitStack() as made:
        yield made


# ---- what each host must carry ----


class Datagrams:
    """A flow of UDP whose two sockets set the traffic class, and report that and the hop limit of what they receive."""

    def __init__(self, site: Site, version: int, name: str):
        method = METHODS[name]
        site.add_service(version, name, UDP, method.port)
        bound = address(version, BACK, 2) if method.is_translated else VIP[version]
        self.server = site.stack.enter_context(open_socket(site.server, version, UDP, (bound, method.port)))
        self.client = site.stack.enter_context(open_socket(site.client, version, UDP))
        self.service = VIP[version], method.port

        level = socket.IPPROTO_IP if version == 4 else socket.IPPROTO_IPV6
        options = {
            4: {socket.IP_TOS: EXPEDITED_WITH_ECN, socket.IP_RECVTOS: 1, IP_RECVTTL: 1},
            6: {socket.IPV6_TCLASS: EXPEDITED_WITH_ECN, socket.IPV6_RECVTCLASS: 1, socket.IPV6_RECVHOPLIMIT: 1},
        }
        for end, (option, value) in product((self.client, self.server), options[version].items()):
            end.setsockopt(level, option, value)

        # No router fragments IPv6, so the sender's own fragments must fit every path.
        if version == 6:
            for end in self.client, self.server:
                end.setsockopt(level, IPV6_MTU, 1280)

    def exchange(self, data: bytes, segments: int = 1) -> list[list[int]]:
        """Sends `segments` datagrams in one call, in each direction. Returns hop limit and class of both directions."""
        control = [(socket.SOL_UDP, UDP_SEGMENT, struct.pack("=H", len(data)))] * (segments > 1)
        peer, marks = self.service, []
        for sender, receiver in (self.client, self.server), (self.server, self.client):
            sender.sendmsg([data * segments], control, 0, peer)
            for _ in range(segments):
                received, ancillary, _, peer = receiver.recvmsg(65536, 128)
                assert received == data
            marks.append([value[0] for _, _, value in ancillary])
        return marks


def check_stream(site: Site, version: int, name: str, size: int = 150_000) -> None:
    port = METHODS[name].port
    site.listen(version, port)
    site.add_service(version, name, TCP, port)
    with connect(site.client, VIP[version], port) as session:
        assert carries(session, size)


def check_refusal(site: Site, version: int, name: str) -> None:
    closed_port = METHODS[name].port + 1
    site.add_service(version, name, UDP, closed_port)
    with connect(site.client, VIP[version], closed_port, UDP) as session, pytest.raises(ConnectionRefusedError):
        session.send(b"anybody?")
        session.recv(1)


def check_traffic(site: Site, is_fast: bool = True, sends_bursts: bool = False) -> list[Datagrams]:
    flows = []
    for version, name in product(VIP, METHODS):
        print(f"IPv{version}, {name}")
        check_stream(site, version, name)
        check_refusal(site, version, name)

        flow = Datagrams(site, version, name)
        packets = 2 if METHODS[name].is_translated else 1

        def has_taken_fast_path() -> bool:
            before = site.table.fast()
            assert flow.exchange(b"small") == [[63, EXPEDITED_WITH_ECN], [65 - packets, EXPEDITED_WITH_ECN]]
            return site.table.fast() - before >= packets

        wait_for(lambda: has_taken_fast_path() or not is_fast, PATIENCE, "the flow takes the fast path")
        flow.exchange(b"fragments" * 400)
        if sends_bursts:
            flow.exchange(b"burst" * 200, segments=8)
        flows.append(flow)
    return flows


# ---- the hosts ----


@pytest.mark.parametrize("kind", DEVICES)
def test_devices(stack, kind):
    check_traffic(Site(stack, front=kind, back=kind))


@pytest.mark.parametrize("side, kind", [("front", "vxlan"), ("front", "wireguard"), ("back", "vxlan"), ("back", "gre")])
def test_an_overlay_on_one_side_with_offloads(stack, side, kind):
    check_traffic(Site(stack, has_offloads=True, **{side: kind}), sends_bursts=True)


@pytest.mark.parametrize("feature", ["rx-udp-gro-forwarding", "rx-gro-list"])
def test_cards_that_merge_packets(stack, feature):
    site = Site(stack, has_offloads=True)
    for card in "eth0", "eth1":
        set_features(site.director, card, {feature: True})
    # A veth merges only what its peer has segmented.
    for node in site.client, site.server:
        set_features(node, "eth0", {f"tx-{kind}-segmentation": False for kind in ("udp", "tcp", "tcp6")})

    for flow in check_traffic(site, sends_bursts=True):

        def is_merged() -> bool:
            before = site.table.fast()
            flow.exchange(b"burst" * 200, segments=8)
            return 0 < site.table.fast() - before < 8

        wait_for(is_merged, PATIENCE, "a burst takes the fast path in fewer packets")


@pytest.mark.parametrize("network, card", [(FRONT, "eth0"), (BACK, "eth1")], ids=["client", "server"])
def test_only_the_director_knows_of_a_narrow_path(stack, network, card):
    site = Site(stack)
    for version in VIP:
        ip(site.director, f"route add {address(version, network, 2)} dev {card} mtu lock 1400")
    check_traffic(site)


def test_ipv4_over_next_hops_of_ipv6(stack):
    site = Site(stack)
    for network, card in (FRONT, "eth0"), (BACK, "eth1"):
        ip(site.director, f"nexthop add id {network} via {address(6, network, 2)} dev {card}")
    ip(site.director, f"nexthop add id 9 group {FRONT} type resilient buckets 8")
    ip(site.director, f"route add {address(4, FRONT, 2)} nhid 9; route add {address(4, BACK, 2)} nhid {BACK}")
    check_traffic(site)


def test_big_tcp(stack):
    """In Linux 6.1 only IPv6 has merged packets of more than 64 KiB."""
    site = Site(stack, has_offloads=True)
    for node, card in product((site.director, site.client, site.server), ("eth0", "eth1")):
        ip(node, f"link set {card} gso_max_size 185000 gro_max_size 185000")
        node.sysctl({"net.ipv4.tcp_min_tso_segs": 120})
    for name in METHODS:
        check_stream(site, 6, name, size=3_000_000)


@pytest.mark.parametrize("shapes_ingress", [False, True], ids=["egress", "ingress"])
def test_traffic_shaping(stack, shapes_ingress):
    """A packet that returns from an ifb skips the ingress hooks, and so the fast path."""
    site = Site(stack)
    commands = "qdisc add dev eth0 root cake bandwidth 200mbit\nqdisc add dev eth1 root fq\n"
    if shapes_ingress:
        ip(site.director, "link add shaper up type ifb")
        for card in "eth0", "eth1":
            commands += f"qdisc add dev {card} ingress\n"
            commands += f"filter add dev {card} ingress matchall action mirred egress redirect dev shaper\n"
    site.director.run(["tc", "-batch", "-"], input=commands)
    check_traffic(site, is_fast=not shapes_ingress)


@pytest.mark.parametrize("version, name", [(4, "nat"), (4, "fullnat"), (6, "nat")])
def test_connections_survive_one_of_two_gateways(stack, version, name):
    """The gateways are two further cards of the server. Nothing announces the death of one; the kernel must notice it."""
    site, port = Site(stack), METHODS[name].port
    server, gateways = address(version, 9, 1), [address(version, BACK, host) for host in (11, 12)]
    ip(site.server, f"address add {server} dev lo")
    for number, gateway in enumerate(gateways, 1):
        ip(site.server, f"link add gateway{number} link eth0 up type macvlan")
        ip(site.server, f"address add {gateway} dev gateway{number} noprefixroute")
        if version == 6:
            ip(site.server, f"route add {address(6, BACK, 0)}/64 dev gateway{number} metric {2000 + number}")
        ip(site.director, f"nexthop add id {number} via {gateway} dev eth1")
    ip(site.director, f"nexthop add id 3 group 1/2; route add {server} nhid 3")
    site.director.sysctl(
        {
            f"net.ipv{version}.fib_multipath_hash_policy": 1,
            f"net.ipv{version}.neigh.eth1.base_reachable_time_ms": 1000,
            f"net.ipv{version}.neigh.eth1.delay_first_probe_time": 1,
        }
    )
    site.listen(version, port)
    site.add_service(version, name, TCP, port, server)

    def open_sessions() -> list[socket.socket]:
        return [stack.enter_context(connect(site.client, VIP[version], port)) for _ in range(16)]

    sessions = open_sessions()
    with site.server.in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)) as capture:
        site.server.in_namespace(lambda: capture.bind(("gateway1", 0x0800 if version == 4 else 0x86DD)))
        assert all(carries(session, 10) for session in sessions)
        capture.settimeout(PATIENCE)
        while fullnat.packed(server) not in capture.recv(100):
            pass

    ip(site.server, "link del gateway1")
    assert all(carries(session, 10) for session in sessions)
    assert all(carries(session, 10) for session in open_sessions())
