# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module: a source port is a client's identity at the server, and the next client inherits nothing with it."""

import errno
import itertools
import select
import socket
import struct
import time
from contextlib import ExitStack, closing

import pytest

from labkit import fullnat
from labkit.cluster import Cluster
from labkit.fullnat import TCP, UDP, VIP, carries, connect, greeting_of, open_socket, rules
from labkit.late import receive
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

PORTS = 32
REST = 3  # seconds
SERVER_PORTS = itertools.count(8200)  # each gets a new pool
KINDS = {
    "plain": {},
    "ipv6": {"version": 6},
    "header": {"proxy": 2},
    "late": {"flags": fullnat.LATE, "scheduler": "none"},
    "tracked": {},
}


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made, fullnat.few_ports(PORTS):
        yield made


@pytest.fixture
def stack():
    with ExitStack() as made:
        yield made


class Service:
    """The test plays its server, on s1."""

    def __init__(self, site, stack, protocol: int = TCP, version: int = 4, **settings):
        self.site, self.hold = site, stack.enter_context
        self.server = site["s1"].address(version), next(SERVER_PORTS)
        self.socket = self.hold(open_socket(site["s1"], version, protocol, self.server))
        self.where = site.service(version, f"s1:{self.server[1]}", protocol=protocol, **settings)
        if protocol == TCP:
            self.socket.listen(PORTS)

    def accept(self) -> socket.socket:
        served = self.hold(self.socket.accept()[0])
        served.settimeout(30)
        return served

    def open_session(self, client: str) -> tuple[socket.socket, socket.socket]:
        """Both ends of a TCP connection."""
        session = self.hold(connect(self.site[client], *self.where))
        session.sendall(b"hello")
        served = self.accept()
        while not served.recv(100).endswith(b"hello"):
            pass
        assert served.getpeername()[0] == self.where[0]
        return session, served

    def ask(self, client: str) -> tuple[socket.socket, tuple] | None:
        """The socket of a new UDP flow, and its source at the server. None: it is refused."""
        session = self.hold(connect(self.site[client], *self.where, UDP))
        session.send(b"?")
        if session not in select.select([session, self.socket], [], [], 30)[0]:
            return session, self.socket.recvfrom(100)[1]
        with session, pytest.raises(ConnectionRefusedError):
            session.recv(100)
        return None

    def fill(self, client: str) -> list[tuple[socket.socket, tuple]]:
        return list(itertools.islice(iter(lambda: self.ask(client), None), PORTS + 1))


def tcp_service(site, stack, kind: str, **settings) -> Service:
    if kind == "tracked":
        site["d1"].sysctl({"net.ipv4.vs.conntrack": 1})
        stack.callback(site["d1"].sysctl, {"net.ipv4.vs.conntrack": 0})
        stack.enter_context(rules(site["d1"], "input", "ct state invalid drop; ct state new tcp dport != 100-999 drop"))
    service = Service(site, stack, **KINDS[kind], **settings)
    if kind == "late":
        stack.enter_context(fullnat.late_worker(site["d1"], service.server))
    return service


def udp_service(site, stack, **settings) -> Service:
    site["d1"].sysctl({"net.ipv4.icmp_ratemask": 0})
    return Service(site, stack, UDP, **settings)


@pytest.mark.short(only=["plain"])
@pytest.mark.parametrize("kind", KINDS)
def test_the_servers_end_is_reset_when_the_entry_expires(site, stack, kind):
    _, served = tcp_service(site, stack, kind, idle_timeout=2).open_session("c1")
    with pytest.raises(ConnectionResetError):
        served.recv(1)


@pytest.mark.short(only=["plain"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_new_client_learns_nothing_of_the_session_that_had_its_port(site, stack, kind):
    """The server misses the resets of c1. A client answers a foreign segment with a reset, so c2 must send none."""
    service = tcp_service(site, stack, kind)
    earlier = [service.open_session("c1") for _ in range(PORTS)]
    with rules(site["s1"], "input", f"tcp dport {service.server[1]} tcp flags & rst == rst drop"):
        for session, _ in earlier:
            session.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            session.close()
    with rules(site["c2"], "output", f"tcp dport {service.where[1]} tcp flags & rst == rst counter") as listed:
        sources = {served.getpeername(): served for _, served in earlier}
        wait_until_ports_give_way()
        _, served = service.open_session("c2")
        assert "packets 0 " in listed()
    with pytest.raises(ConnectionResetError):
        sources[served.getpeername()].recv(1)


def wait_until_ports_give_way() -> None:
    """A closed connection keeps its port for a quarter of a second."""
    closed = time.monotonic()
    wait_for(lambda: time.monotonic() > closed + 0.5, 30, "the last segments are old enough")


@pytest.mark.short(only=["plain"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_server_in_time_wait_accepts_the_next_client(site, stack, kind):
    """This server ignores resets in TIME_WAIT. One of the two clients has the older timestamps."""
    site["s1"].sysctl({"net.ipv4.tcp_rfc1337": 1})
    stack.callback(site["s1"].sysctl, {"net.ipv4.tcp_rfc1337": 0})
    service = tcp_service(site, stack, kind)
    for client in ("c1", "c2", "c1"):
        # Only the first SYN of each connection leaves the client.
        site[client].run(["nft", "table inet full { set seen { type inet_service; flags dynamic; }; }"])
        with rules(
            site[client], "output", "tcp flags == syn tcp sport @seen drop; tcp flags == syn add @seen { tcp sport }"
        ):
            for session, served in [service.open_session(client) for _ in range(PORTS)]:
                served.close()
                assert session.recv(1) == b""
                session.close()
        wait_until_ports_give_way()


def test_a_server_that_is_removed_gets_resets(site, stack):
    site["d1"].sysctl({"net.ipv4.vs.expire_nodest_conn": 1})
    stack.callback(site["d1"].sysctl, {"net.ipv4.vs.expire_nodest_conn": 0})
    service = Service(site, stack)
    _, served = service.open_session("c1")
    site["d1"].run(["ipvsadm", "-d", "-t", "%s:%d" % service.where, "-r", "%s:%d" % service.server])
    with pytest.raises(ConnectionResetError):
        served.recv(1)


def test_a_stray_syn_does_not_end_a_half_closed_connection(site, stack):
    service = Service(site, stack)
    session, served = service.open_session("c1")
    session.shutdown(socket.SHUT_WR)
    assert served.recv(1) == b""
    with site["c1"].in_namespace(lambda: socket.socket(type=socket.SOCK_RAW, proto=TCP)) as raw:
        raw.sendto(
            struct.pack("!HHIIBBH4x", session.getsockname()[1], service.where[1], 1, 0, 0x50, 2, 1000), (VIP[4], 0)
        )
    served.sendall(b"more")
    assert session.recv(4) == b"more"


def test_fast_open_passes_the_gate(site, stack):
    without_cookies = 0x607
    for name in ("c1", "s1"):
        site[name].sysctl({"net.ipv4.tcp_fastopen": without_cookies})
        stack.callback(site[name].sysctl, {"net.ipv4.tcp_fastopen": 1})
    service, session = Service(site, stack), stack.enter_context(open_socket(site["c1"]))
    with rules(site["c1"], "output", f"tcp dport {service.where[1]} tcp flags != syn drop"):
        session.sendto(b"early", socket.MSG_FASTOPEN, service.where)
        served = service.accept()
        served.sendall(receive(served, 5))
        assert receive(session, 5) == b"early"


@pytest.mark.short
def test_a_query_keeps_its_port_until_it_has_its_answer_and_has_rested(site, stack):
    service = udp_service(site, stack, port=53)
    heavy = service.fill("c1")
    assert PORTS * 3 // 4 <= len(heavy) < PORTS and service.ask("c2"), "one client cannot take all ports"
    answered = time.monotonic()
    service.socket.sendto(b"!", heavy[5][1])
    _, source = wait_for(lambda: service.ask("c1"), 20, "the answered query gives way")
    assert source == heavy[5][1] and time.monotonic() - answered > REST - 0.1
    assert not service.ask("c1")
    for session, source in heavy[6:]:
        service.socket.sendto(b"late", source)
        assert session.recv(100) == b"late"


def test_a_port_rests_after_its_flow_has_expired(site, stack):
    service, begun = udp_service(site, stack, idle_timeout=1), time.monotonic()
    used = {source for _, source in service.fill("c1")}
    wait_for(lambda: (flow := service.ask("c1")) and flow[1] in used, 60, "a port comes back")
    assert time.monotonic() - begun > 1 + REST - 0.1


def test_one_packet_needs_one_port_for_a_socket(site, stack):
    """As with syslog, the server never answers."""
    service = udp_service(site, stack, flags=fullnat.ONE_PACKET)
    session, source = service.ask("c1")
    for _ in range(2 * PORTS):
        session.send(b"line")
        assert service.socket.recvfrom(100) == (b"line", source)


def test_the_idle_timeout_is_checked_and_listed_and_needs_no_full_nat(site):
    where = site.service(4, "s1", protocol=UDP, sources=[], idle_timeout=7)
    key = fullnat.service_key(*where, UDP)
    assert (
        site.d1.set(key, fullnat.server_nest(site["s1"].address(), fullnat.PLAIN, idle_timeout=2_000_001))
        == errno.EINVAL
    )
    assert site.d1.servers(key)[0][fullnat.IDLE_TIMEOUT] == struct.pack("=I", 7)
    with connect(site["c1"], *where, UDP) as session:
        session.send(b"?")
    (line,) = [line for line in site["d1"].run(["ipvsadm", "-Lnc"]).stdout.splitlines() if "%s:%d " % where in line]
    assert line.split()[1] <= "00:07"


@pytest.mark.short(only=["r1-c2-576"])
@pytest.mark.parametrize("narrow, client, mtu", [("r1", "c2", 576), ("r1", "c2", 296), ("d1", "c1", 576)])
def test_a_client_behind_a_narrow_link_is_served_and_the_server_keeps_its_mtu(site, stack, narrow, client, mtu):
    route = [site[client].address(), "dev", "eth1" if narrow == "r1" else "eth0", "mtu", "lock", str(mtu)]
    site[narrow].run(["ip", "route", "add", *route])
    stack.callback(site["d1"].run, ["ip", "route", "flush", "cache"])
    stack.callback(site[narrow].run, ["ip", "route", "delete", *route])
    for protocol, size in ((TCP, 100_000), (UDP, 1000)):
        with connect(
            site[client], *site.service(4, "s1", protocol=protocol, sources=[site["d1"].address()]), protocol
        ) as session:
            assert greeting_of(session) and carries(session, size)
    assert "mtu" not in site["s1"].run(["ip", "route", "get", site["d1"].address()]).stdout


def test_a_narrow_link_behind_routing_by_mark(site, stack):
    for name, kind, what in (
        ("r1", "route", f"{site['c2'].address()} dev eth1 mtu lock 1000"),
        ("d1", "rule", "fwmark 7 table 7"),
        ("d1", "route", "10.78.0.0/24 via 10.77.0.1 table 7"),
    ):
        site[name].run(["ip", kind, "add", *what.split()])
        stack.callback(site[name].run, ["ip", kind, "delete", *what.split()])
    with rules(site["d1"], "prerouting", f"tcp sport {fullnat.PLAIN} meta mark set 7"), connect(
        site["c2"], *site.service(4, "s1")
    ) as session:
        assert greeting_of(session) and carries(session, 10_000)
