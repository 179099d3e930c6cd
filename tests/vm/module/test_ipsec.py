# SPDX-License-Identifier: GPL-2.0-or-later
"""Every packet that our module sends or takes obeys the director's IPsec policies, as those of its sockets do.

PATHS has a row for each kind of such packets. The first three tests change the policies under the live traffic of each row.
"""

import random
import select
import socket
import struct
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from typing import Callable, NamedTuple

import pytest

from kmod.vm.peers import Peers
from labkit import fullnat, ipsec
from labkit.cluster import Cluster
from labkit.fullnat import CLOSED, PLAIN, TCP, UDP, VIP, WITH_HEADER, ask, carries, connect
from labkit.ipsec import Leg, protected
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 1800}

PATIENCE = 30  # seconds
SYNC_PORT, GUE_PORT = 8848, 5555
TUNNEL, ALL_ACTIVE = 2, 0x40000000
SHARED = {4: "10.79.0.1", 6: "2001:db8:79::1"}  # both directors have this address, and the router sends it to d2

both_versions = pytest.mark.parametrize("version", (4, 6))
both_modes = pytest.mark.parametrize("mode", ("tunnel", "transport"))


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made:
        cluster["d1"].sysctl(
            {
                "net.ipv4.ip_forward": 1,
                "net.ipv6.conf.all.forwarding": 1,
                "net.ipv4.conf.all.send_redirects": 0,
                "net.ipv4.conf.eth0.send_redirects": 0,
            }
        )
        cluster["s1"].sysctl({"net.ipv6.conf.eth0.accept_redirects": 0})
        for name in ("d1", "d2"):
            cluster[name].run(
                ["sh", "-ec", "for role in master backup; do ipvsadm --start-daemon $role --mcast-interface eth0; done"]
            )
            cluster[name].run(
                ["ip", "-batch", "-"], input="".join(f"route add local {each} dev lo\n" for each in SHARED.values())
            )
        for version in (4, 6):
            cluster["s1"].run(
                ["ip", "route", "add", cluster["c2"].address(version), "via", cluster["d1"].address(version)]
            )  # for NAT
            cluster["r1"].run(["ip", "route", "add", SHARED[version], "via", cluster["d2"].address(version)])
        yield made


@pytest.fixture
def stack(site):
    """Ends what a test has begun."""
    with ExitStack() as made:
        yield made
    for table in (site.d1, site.d2):
        assert table.ipvs.ask(fullnat.FLUSH)[0] == 0


def forget_path_mtus(site, version: int) -> None:
    for name in ("c2", "s1", "s2", "d1"):
        site[name].sysctl({"net.ipv4.route.flush": 1})
        if version == 6:
            site[name].run(["ip", "-6", "route", "flush", "cache"])


# ---- the paths ----


class Path(NamedTuple):
    leg: Leg
    probe: Callable[
        [], Callable[[], bool]
    ]  # sends something along the leg, and returns a function that says if it has arrived
    service: tuple = ()  # the arguments of connect() for another session, if the server echoes

    def passes(self) -> None:
        wait_for(self.probe(), PATIENCE, "the probe arrives")


def send_marker(send, receiver: socket.socket) -> Callable[[], bool]:
    marker, received = random.randbytes(16), bytearray()

    def has_arrived() -> bool:
        while marker not in received and select.select([receiver], [], [], 0)[0]:
            data = receiver.recv(65536)
            assert data
            received.extend(data)
        return marker in received

    send(marker)
    return has_arrived


def reach_fast_path(site, path: Path, packets: int) -> None:
    def is_fast() -> bool:
        before = site.d1.fast()
        path.passes()
        return site.d1.fast() - before >= packets

    wait_for(is_fast, PATIENCE, "the flow takes the fast path")


def echo_path(site, stack, leg: Leg, where: tuple[str, int], client: str = "c2", is_fast: bool = True) -> Path:
    service = (site[client], *where, leg.protocol)
    session = stack.enter_context(connect(*service))
    path = Path(leg, partial(send_marker, session.send, session), service)
    path.passes()
    if is_fast:
        reach_fast_path(site, path, packets=2)
    return path


def full_nat(site, stack, version: int, protocol: int = TCP, proxy: int = 0, flags: int = 0, **how) -> Path:
    leg = Leg(
        site["d1"],
        VIP[version],
        site["s2"],
        site["s2"].address(version),
        protocol,
        peer_port=WITH_HEADER if proxy else PLAIN,
    )
    return echo_path(site, stack, leg, site.service(version, "s2", protocol=protocol, proxy=proxy, flags=flags), **how)


def tracked(site, stack, version: int) -> Path:
    site["d1"].sysctl({"net.ipv4.vs.conntrack": 1})
    stack.callback(site["d1"].sysctl, {"net.ipv4.vs.conntrack": 0})
    return full_nat(site, stack, version, is_fast=False)


def late_binding(site, stack, version: int) -> Path:
    stack.enter_context(fullnat.late_worker(site["d1"], (site["s2"].address(version), PLAIN)))
    return full_nat(site, stack, version, flags=fullnat.LATE)


def client_side(site, stack, version: int, server: str = "s1", protocol: int = TCP, **settings) -> Path:
    where = site.service(version, server, protocol=protocol, **settings)
    leg = Leg(site["d1"], VIP[version], site["c2"], site["c2"].address(version), protocol, port=where[1])
    return echo_path(site, stack, leg, where, is_fast=server != "d1")


def tunnel(site, stack, version: int, kind: str) -> Path:
    """The server does not unpack the datagrams. A socket for the outer protocol gets them, if its policies allow that."""
    type_attribute, port_attribute, flags_attribute = 13, 14, 15
    types, with_checksum = ("ipip", "gue", "gre"), 1
    server, where = site["s2"].address(version), (VIP[version], next(site.ports))
    nest = [
        *fullnat.server_nest(server, where[1], method=TUNNEL),
        (flags_attribute, struct.pack("=H", with_checksum)),
        (type_attribute, bytes([types.index(kind)])),
        (port_attribute, struct.pack("!H", GUE_PORT)),
    ]
    assert site.d1.set(site.d1.add(*where, [], UDP), nest, fullnat.NEW_DEST) == 0

    client = stack.enter_context(fullnat.open_socket(site["c2"], version, UDP))
    leg = Leg(site["d1"], site["d1"].address(version), site["s2"], server)
    if kind == "gue":
        leg = leg._replace(protocol=UDP, peer_port=GUE_PORT)
        receiver = fullnat.open_socket(site["s2"], version, UDP, (server, GUE_PORT))
    else:
        leg = leg._replace(
            protocol=socket.IPPROTO_GRE if kind == "gre" else {4: socket.IPPROTO_IPIP, 6: socket.IPPROTO_IPV6}[version]
        )
        receiver = site["s2"].in_namespace(lambda: socket.socket(client.family, socket.SOCK_RAW, leg.protocol))

    path = Path(leg, partial(send_marker, lambda data: client.sendto(data, where), stack.enter_context(receiver)))
    reach_fast_path(site, path, packets=1)
    return path


def join_directors(site, stack, version: int) -> Leg:
    """Returns the leg from d1 to d2."""
    addresses = [site[name].address(version) for name in ("d1", "d2")]
    both = [stack.enter_context(closing(site[name].in_namespace(Peers))) for name in ("d1", "d2")]
    for rank, peers in enumerate(both):
        assert peers.set(addresses[rank], [addresses[1 - rank]], bytes(range(16)), ranks=addresses) == 0
        stack.callback(peers.set, None)
    wait_for(lambda: all(peers.is_whole() for peers in both), PATIENCE, "the directors have met")
    return Leg(site["d1"], addresses[0], site["d2"], addresses[1], UDP, SYNC_PORT, SYNC_PORT)


def sync(site, stack, version: int) -> Path:
    where = site.service(version, "s2", on_both=True)

    def probe() -> Callable[[], bool]:
        session = stack.enter_context(connect(site["c2"], *where))
        return lambda: site.d2.connection_of(session) is not None

    return Path(join_directors(site, stack, version), probe)


def relay(site, stack, version: int) -> Path:
    """The server's SYN-ACK comes to d2, which must relay it to d1."""
    where = site.service(version, "s2", on_both=True, flags=ALL_ACTIVE, sources=[SHARED[version]])

    def probe() -> Callable[[], bool]:
        session = stack.enter_context(fullnat.open_socket(site["c2"], version))
        session.setblocking(False)
        session.connect_ex(where)
        return partial(is_established, session)

    return Path(join_directors(site, stack, version).reversed(), probe)


def is_established(session: socket.socket) -> bool:
    return session.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) == b"\1"


ECHO_PATHS = {
    "fullnat": full_nat,
    "udp": partial(full_nat, protocol=UDP),
    "header": partial(full_nat, proxy=2),
    "tracked": tracked,
    "late": late_binding,
    "local_client": partial(full_nat, client="d1", is_fast=False),
    "client": client_side,
    "udp_client": partial(client_side, protocol=UDP),
    "client_of_nat": partial(client_side, sources=[]),
    "client_of_local_server": partial(client_side, server="d1"),
}
PATHS = (
    ECHO_PATHS | {kind: partial(tunnel, kind=kind) for kind in ("ipip", "gue", "gre")} | {"sync": sync, "relay": relay}
)


def carries_much(*service) -> None:
    """A new session carries packets that are too large with ESP. As at any router, the first large datagrams may be lost."""
    with connect(*service) as session:
        wait_for(send_marker(session.send, session), PATIENCE, "the server answers")
        if session.type == socket.SOCK_STREAM:
            assert carries(session, 50_000)
        else:
            session.settimeout(1)
            wait_for(lambda: carries(session, 4000), PATIENCE, "fragments pass")


# ---- each path ----


@pytest.mark.short(only=["fullnat-4-tunnel", "gue-6-transport"])
@both_modes
@both_versions
@pytest.mark.parametrize("name", PATHS)
def test_a_policy_holds_from_the_next_packet_until_it_goes(site, stack, name, version, mode):
    path = PATHS[name](site, stack, version)
    with protected(path.leg, mode):
        for _ in range(3):
            path.passes()
        if path.service:
            stack.callback(forget_path_mtus, site, version)
            carries_much(*path.service)
    path.passes()


@both_versions
@pytest.mark.parametrize("name", PATHS)
def test_nothing_leaves_without_keys(site, stack, name, version):
    path = PATHS[name](site, stack, version)
    leg = path.leg
    before = ipsec.counter(leg.director, "XfrmOutNoStates")
    policy = f"policy add {leg.selector()} dir out tmpl {ipsec.association(leg, 'tunnel')}"
    with ipsec.policies(leg.director, policy), ipsec.no_plain_packets(leg):
        has_arrived = path.probe()
        wait_for(
            lambda: ipsec.counter(leg.director, "XfrmOutNoStates") > before, PATIENCE, "the kernel misses the keys"
        )
        assert not has_arrived()
    path.passes()


@pytest.mark.short(only=["udp-6"])
@both_versions
@pytest.mark.parametrize("name", [*ECHO_PATHS, "sync", "relay"])
def test_plain_packets_are_refused(site, stack, name, version):
    path = PATHS[name](site, stack, version)
    inbound = path.leg.reversed() if name in ECHO_PATHS else path.leg
    receiver = inbound.peer
    before = ipsec.counter(receiver, "XfrmInTmplMismatch")
    with ipsec.policies(
        receiver, f"policy add {inbound.selector()} dir in tmpl {ipsec.association(inbound, 'tunnel')}"
    ):
        has_arrived = path.probe()
        wait_for(
            lambda: has_arrived() or ipsec.counter(receiver, "XfrmInTmplMismatch") > before,
            PATIENCE,
            "the packet comes",
        )
        assert not has_arrived()
    path.passes()


# ---- other policies and packets ----


def all_between(site, version: int, peer: str) -> Leg:
    return Leg(site["d1"], VIP[version], site[peer], site[peer].address(version))


@both_versions
def test_other_flows_stay_plain_and_fast(site, stack, version):
    path = full_nat(site, stack, version)
    for other in ({"peer_port": CLOSED}, {"protocol": UDP}, {"address": site["d1"].address(version)}):
        with protected(path.leg._replace(**other)):
            reach_fast_path(site, path, packets=2)


@both_versions
@pytest.mark.parametrize("settings", ({}, {"sources": []}), ids=("fullnat", "nat"))
def test_replies_that_wait_for_keys_show_the_fast_path_no_way(site, stack, version, settings):
    path = client_side(site, stack, version, protocol=UDP, **settings)
    site["d1"].sysctl({"net.core.xfrm_larval_drop": 0})
    stack.callback(site["d1"].sysctl, {"net.core.xfrm_larval_drop": 1})
    policy = f"policy add dst {path.leg.peer_address} dir out tmpl {ipsec.association(path.leg, 'tunnel')}"
    with ipsec.policies(site["d1"], policy), ipsec.no_plain_packets(path.leg):
        for _ in range(5):
            path.probe()
            ask(site["c1"], site["s1"].address(version), PLAIN, UDP)  # the server answers in turn


@both_versions
def test_authentication_headers(site, stack, version):
    path = full_nat(site, stack, version)
    with protected(path.leg, "transport", "ah"):
        path.passes()


@both_versions
def test_nat_enters_a_tunnel_for_the_network_of_the_clients(site, stack, version):
    stack.callback(forget_path_mtus, site, version)
    with protected(Leg(site["d1"], site["c2"].address(version), site["s1"], site["s1"].address(version))):
        carries_much(site["c2"], *site.service(version, "s1", sources=[]))


@both_modes
@both_versions
def test_refusals_are_retried_or_reach_the_client(site, stack, version, mode):
    with protected(all_between(site, version, "s2"), mode):
        for protocol in (TCP, UDP):
            where = site.service(version, f"s2:{CLOSED}", "s2", protocol=protocol)
            assert [ask(site["c1"], *where, protocol).name for _ in range(2)] == ["s2", "s2"]

    with protected(all_between(site, version, "c2"), mode):
        where = site.service(version, f"s1:{CLOSED}", "s1")
        assert [ask(site["c2"], *where).name for _ in range(2)] == ["s1", "s1"]
        for protocol in (TCP, UDP):
            with pytest.raises(ConnectionRefusedError):
                ask(site["c2"], *site.service(version, f"s1:{CLOSED}", protocol=protocol), protocol)


@both_versions
def test_an_icmp_error_obeys_the_policies_for_icmp(site, stack, version):
    where = site.service(version, f"s1:{CLOSED}", protocol=UDP)
    with protected(all_between(site, version, "c2")._replace(protocol=UDP)), pytest.raises(ConnectionRefusedError):
        ask(site["c2"], *where, UDP)

    unreachable = {4: "icmp type 3 code 3", 6: "ipv6-icmp type 1 code 4"}[version]
    for direction, counter in (("in", "XfrmInPolBlock"), ("out", "XfrmOutPolBlock")):
        before = ipsec.counter(site["d1"], counter)
        policy = f"policy add dst {VIP[version]}/0 proto {unreachable} dir {direction} action block"
        with ipsec.policies(site["d1"], policy), connect(site["c2"], *where, UDP) as session:
            session.send(b"hello")
            wait_for(lambda: ipsec.counter(site["d1"], counter) > before, PATIENCE, "the policy stops the error")
            assert session.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0


@contextmanager
def narrow_way(site, address: str):
    site["r1"].run(["ip", "route", "add", address, "dev", "eth1", "mtu", "lock", "1400"])
    try:
        yield
    finally:
        site["r1"].run(["ip", "route", "delete", address])


@both_modes
@both_versions
@pytest.mark.parametrize("narrow", ("c2", "s2"))
def test_both_ends_learn_the_path_mtu(site, stack, narrow, version, mode):
    stack.callback(forget_path_mtus, site, version)
    with protected(all_between(site, version, "s2"), mode), narrow_way(site, site[narrow].address(version)):
        carries_much(site["c2"], *site.service(version, "s2"))


@both_versions
def test_the_server_gets_the_reset_of_an_expired_connection(site, stack, version):
    listener = stack.enter_context(fullnat.open_socket(site["s2"], version, bound=("", 0)))
    listener.listen()
    port = listener.getsockname()[1]
    with protected(all_between(site, version, "s2")._replace(protocol=TCP, peer_port=port)):
        stack.enter_context(connect(site["c2"], *site.service(version, f"s2:{port}", idle_timeout=1)))
        accepted = stack.enter_context(listener.accept()[0])
        wait_for(lambda: not is_established(accepted), PATIENCE, "the server's end is reset")


@both_modes
@both_versions
def test_a_tunnel_carries_merged_packets(site, stack, version, mode):
    """They come from another host and from the director itself. The server answers directly."""
    own, server = site["d1"].address(version), site["s2"].address(version)
    site["s2"].accept_tunnels(version)
    site["s2"].sysctl({"net.ipv4.conf.all.rp_filter": 0, "net.ipv4.conf.all.arp_announce": 2})
    site["d1"].sysctl({"net.ipv4.conf.all.rp_filter": 0, "net.ipv4.conf.all.accept_local": 1})
    site["s2"].run(["ip", "address", "add", VIP[version], "dev", "lo"])
    stack.callback(site["s2"].run, ["ip", "address", "delete", VIP[version], "dev", "lo"])
    stack.callback(forget_path_mtus, site, version)

    where = site.service(version, "s2", port=PLAIN, sources=[], method=TUNNEL)
    with protected(Leg(site["d1"], own, site["s2"], server), mode):
        carries_much(site["c2"], *where)
        carries_much(site["d1"], *where, TCP, (own, 0))
