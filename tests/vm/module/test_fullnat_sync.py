# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module on two directors: failover, the backup as client and server, and forged records."""

import os
import random
import socket
import struct
import time
from contextlib import ExitStack, closing, contextmanager, nullcontext

import pytest

from kmod.vm.peers import Peers
from labkit import fullnat, sync_wire
from labkit.cluster import Cluster
from labkit.fullnat import (
    PLAIN,
    TCP,
    UDP,
    VIP,
    WITH_HEADER,
    ask,
    carries,
    connect,
    greeting_of,
    header_of,
    packed,
    rules,
)
from labkit.late import receive
from labkit.waiting import wait_for
from vm.module._marked_flows import MarkedFlows

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 4500}

WAYS = ("key", "unicast", "multicast")
MIDDLE = 1024 + 64_512 // 2


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made:
        for name in ("d1", "d2"):
            cluster[name].run(
                [
                    "sh",
                    "-ec",
                    "for role in master backup; do ipvsadm --start-daemon $role --mcast-interface eth0 --syncid 5; done",
                ]
            )
        yield made


@contextmanager
def synchronised(site, way: str):
    with closing(site["d1"].in_namespace(Peers)) as first, closing(site["d2"].in_namespace(Peers)) as second:
        if way != "multicast":
            addresses, key = [site[name].address() for name in ("d1", "d2")], bytes(range(16)) if way == "key" else None
            assert (
                first.set(addresses[0], addresses[1:], key) == 0 and second.set(addresses[1], addresses[:1], key) == 0
            )
            wait_for(lambda: first.is_whole() and second.is_whole(), 30, "the directors have met")
        try:
            yield second
        finally:
            assert first.set(None) == 0 and second.set(None) == 0


def move_addresses(site, old: str, new: str) -> None:
    fullnat.hold_addresses(site[old], "delete")
    fullnat.hold_addresses(site[new])
    for name in ("c1", "s1", "r1", "d1", "d2"):
        site[name].run(["ip", "neighbour", "flush", "all"])


@contextmanager
def failed_over(site):
    move_addresses(site, "d1", "d2")
    try:
        yield
    finally:
        move_addresses(site, "d2", "d1")


def backup_has(site, session) -> bool:
    """A UDP flow is synchronised when it is used again."""
    return carries(session, 100) and site.d2.connection_of(session) == site.d1.connection_of(session)


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.short(only=["key"])
def test_connections_survive_a_failover_and_the_way_back(site, way):
    """Also if a director is their client or their server."""
    kinds = [
        (4, "c1", "s2", TCP, 0),
        (6, "c2", "s1", TCP, 1),
        (4, "c1", "s1", UDP, 0),
        (6, "c1", "d2", TCP, 0),
        (4, "c2", "d1", TCP, 2),
        (4, "d2", "s1", TCP, 2),
        (6, "d1", "s1", UDP, 0),
        (4, "d2", "d2", TCP, 0),
    ]
    with synchronised(site, way) as backup, ExitStack() as stack:
        sessions = [
            stack.enter_context(
                connect(
                    site[client],
                    *site.service(version, server, protocol=protocol, proxy=proxy, on_both=True),
                    protocol,
                    (site[client].address(version), 0),
                )
            )
            for version, client, server, protocol, proxy in kinds
        ]
        for session in sessions:
            assert greeting_of(session).address in VIP.values()
            wait_for(lambda: backup_has(site, session), 30, "the backup has the connection with its source")
        with failed_over(site):
            assert [carries(session, 3000) for session in sessions] == [True] * len(kinds)
        assert [carries(session, 3000) for session in sessions] == [True] * len(kinds)
        assert backup.get()["broken"] == 0


def test_the_backup_is_a_client_without_records(site):
    with rules(site["d1"], "input", "udp dport 8848 drop"), connect(
        site["d2"], *site.service(4, "s1", on_both=True)
    ) as session:
        assert greeting_of(session).address == VIP[4] and site.d1.connection_of(session)


def test_the_other_director_sends_a_header_that_was_lost(site):
    where = site.service(4, "s1", proxy=1, on_both=True)
    with synchronised(site, "unicast"), ExitStack() as stack:
        with rules(site["s1"], "input", f"tcp dport {WITH_HEADER} tcp flags & psh == psh drop"):
            session = stack.enter_context(connect(site["c1"], *where))
            wait_for(lambda: site.d2.connection_of(session).state == "ESTABLISHED", 30, "the backup has the connection")
            stack.enter_context(failed_over(site))
        assert greeting_of(session).header == header_of(session, 1) and carries(session, 3000)


def test_peers_give_out_different_ports_even_without_records(site):
    where = site.service(4, "s2", on_both=True)
    with synchronised(site, "key") as backup, rules(site["d2"], "input", "udp dport 8848 drop"):
        assert all(ask(site["c1"], *where).port < MIDDLE for _ in range(12))
        # In a split brain, lvsd takes the silent peer off the list.
        assert backup.set(site["d2"].address(), [], bytes(range(16))) == 0
        with failed_over(site):
            assert all(ask(site["c1"], *where).port >= MIDDLE for _ in range(12))


def test_without_peers_the_backup_goes_on_where_the_master_has_stopped(site):
    with connect(site["c1"], *(where := site.service(6, "s2", on_both=True))) as session:
        last = greeting_of(session).port
        wait_for(lambda: backup_has(site, session), 30, "the backup has the connection")
        with failed_over(site):
            assert ask(site["c1"], *where).port == (last + 1 if last < 65_535 else 1024)


def test_a_forged_record_gets_only_what_the_settings_allow(site):
    plain, with_header, server = site.service(4, "s1"), site.service(4, "s1", proxy=1), site["s1"].address()

    def record(client: int, where, port: int, source: str = VIP[4], proxy: int = 0) -> sync_wire.Record:
        option = struct.pack("!BBHBBI", 0x21, 12, port, proxy, 0, 0) + packed(source) if port else b""
        return sync_wire.Record(
            TCP, ("10.77.0.77", client), where, (server, PLAIN if where == plain else WITH_HEADER), options=option
        )

    with connect(site["c1"], *plain) as session, connect(site["d1"], server, PLAIN, bound=(VIP[4], 2000)) as own, site[
        "c1"
    ].in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM)) as stranger:
        taken = greeting_of(session).port
        greeting_of(own)
        wrong = [
            record(1, plain, taken),
            record(2, plain, 2000),
            record(3, plain, 22),
            record(4, plain, 2001, "10.77.0.2"),
            record(5, with_header, 2002),
            record(6, with_header, 0),
            record(7, plain, 2003, proxy=1),
        ]
        stranger.bind((site["c1"].address(), 0))
        stranger.sendto(
            sync_wire.encode([*wrong, record(8, with_header, 2004, proxy=1)], 5), (sync_wire.GROUP, sync_wire.PORT)
        )

        def forged() -> list[str]:
            return [
                row.split()[2]
                for row in site["d1"].run(["cat", "/proc/net/ip_vs_conn"]).stdout.splitlines()
                if " 0A4D004D " in row
            ]

        wait_for(lambda: "0008" in forged(), 20, "the last record, which fits, has made a connection")
        assert forged() == ["0008"] and carries(session, 1000) and carries(own, 1000)


class Service:
    """A service of two peers. The test plays its server."""

    def __init__(self, site, hold):
        self.site, self.hold = site, hold
        self.listener = hold(fullnat.open_socket(site["s1"], bound=("", 9000 + next(site.ports))))
        self.listener.listen()
        self.where = site.service(4, f"s1:{self.listener.getsockname()[1]}", on_both=True)

    def open_session(self, client: str) -> tuple[socket.socket, socket.socket]:
        return self.hold(connect(self.site[client], *self.where)), self.hold(self.listener.accept()[0])

    def wait_for_backup(self, session: socket.socket, state: str = "ESTABLISHED") -> None:
        wait_for(lambda: self.site.d2.connection_of(session).state == state, 30, "the backup has the connection")

    def lose_records(self, director: str) -> None:
        self.hold(rules(self.site[director], "input", "udp dport 8848 drop"))


@pytest.fixture
def service(site):
    with synchronised(site, "key"), fullnat.few_ports(32), ExitStack() as stack:
        yield Service(site, stack.enter_context)


@pytest.mark.parametrize("case", ("firewall", "half-closed", "records-lost"))
def test_a_server_speaks_first_after_an_upload_and_a_failover(site, service, case):
    """Without the records, the new master must ask the client for its numbers. A firewall would drop that question."""
    if case == "firewall":
        service.hold(rules(site["c1"], "input", "ct state invalid drop"))
    session, served = service.open_session("c1")
    service.wait_for_backup(session)
    if case == "records-lost":
        service.lose_records("d2")
    for _ in range(30):
        session.sendall(bytes(30_000))
        receive(served, 30_000)
    if case == "half-closed":
        session.shutdown(socket.SHUT_WR)
    served.sendall(b"thanks")
    assert receive(session, 6) == b"thanks"
    with failed_over(site):
        served.sendall(b"news")
        assert receive(session, 4) == b"news"


def test_the_other_director_completes_a_handshake_with_syn_cookies(site, service):
    site["s1"].sysctl({"net.ipv4.tcp_syncookies": 2})
    try:
        with rules(site["d1"], "input", f"tcp dport {service.where[1]} tcp flags != syn drop"), connect(
            site["c1"], *service.where
        ) as session:
            service.wait_for_backup(session, "SYN_RECV")
            with failed_over(site):
                session.sendall(b"?")
                service.hold(service.listener.accept()[0]).sendall(b"!")
                assert session.recv(1) == b"!"
    finally:
        site["s1"].sysctl({"net.ipv4.tcp_syncookies": 1})


@pytest.mark.short(only=["d2"])
@pytest.mark.parametrize("deaf", ("d1", "d2"))
def test_an_entry_that_is_out_of_date_gets_no_bytes_of_the_next_client(site, service, deaf):
    """While it is backup, one director misses that c1 has left, and that c2 has its port now."""
    first, served = service.open_session("c1")
    source = served.getpeername()
    service.wait_for_backup(first)
    service.lose_records(deaf)
    with failed_over(site) if deaf == "d1" else nullcontext():
        served.close()
        assert first.recv(1) == b""
        first.close()
        closed = time.monotonic()
        wait_for(lambda: time.monotonic() > closed + 1, 30, "the port is old enough to give way")
        for _ in range(32):
            _, served = service.open_session("c2")
        assert served.getpeername() == source
    with rules(site["c1"], "input", f"tcp sport {service.where[1]} ip length > 500 counter") as listed, failed_over(
        site
    ) if deaf == "d2" else nullcontext():
        served.sendall(bytes(1000))
        wait_for(
            lambda: (service.where, "CLOSE")
            in [(each.virtual, each.state) for each in getattr(site, deaf).connections()],
            30,
            "c1 has said that it has no such connection",
        )
        assert "packets 0 " in listed()


@pytest.mark.timeout(900)
@pytest.mark.long(unless=["2000"])
@pytest.mark.parametrize("count", (100, 2000))  # 100 is for the debug kernel
def test_nobody_gets_a_byte_of_another_client(site, count):
    """With few ports, short timeouts, loss and failovers. LVSD_SEED repeats the choices, but not the timing."""
    seed, port = int(os.environ.get("LVSD_SEED", random.randrange(10**6))), 9000 + next(site.ports)
    services = {
        protocol: site.service(4, f"s1:{port}", protocol=protocol, on_both=True, idle_timeout=2)
        for protocol in (TCP, UDP)
    }
    with synchronised(site, "key"), fullnat.few_ports(512), ExitStack() as stack:
        for name in ("d1", "d2"):
            stack.enter_context(
                rules(site[name], "prerouting", "meta l4proto { tcp, udp } numgen random mod 50 == 0 drop")
            )
        flows = stack.enter_context(
            MarkedFlows([site[name] for name in ("c1", "c2", "s2")], site["s1"], port, services, seed)
        )
        while flows.served.total() < count or min(flows.served[TCP], flows.served[UDP]) < count / 10:
            flows.run(seconds=6)
            with failed_over(site):
                flows.run(seconds=6)
            assert not flows.leaks(), f"seed {seed}"
        print(f"seed {seed}: {flows.served[TCP]} TCP and {flows.served[UDP]} UDP flows were served, of {flows.begun}")
