# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module: which port a connection gets, and what happens when none is left."""

import socket
import struct
from contextlib import ExitStack, closing

import pytest

from kmod.vm import wire
from labkit import fullnat, sync_wire
from labkit.cluster import Cluster
from labkit.fullnat import PLAIN, TCP, UDP, VIP, ask, carries, connect, greeting_of, open_socket
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

FIRST, PORTS = 1024, 64_512
ALL_PORTS = PORTS + 512  # with the pool for clients that come from a privileged port


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made:
        yield made


def behind(port: int, places: int = 1) -> int:
    return FIRST + (port - FIRST + places) % PORTS


def test_services_with_one_server_take_the_ports_in_turn(site):
    services = [site.service(4, "s1"), site.service(4, "s1")]
    ports = [ask(site["c1"], *where).port for where in services * 10]
    assert ports == [behind(ports[0], n) for n in range(20)]


def test_udp_takes_them_at_random(site):
    where = site.service(4, "s1", protocol=UDP)
    ports = sorted(ask(site["c1"], *where, UDP).port for _ in range(20))
    assert ports[-1] - ports[0] > 10_000


@pytest.mark.parametrize("version", (4, 6))
def test_ports_of_the_director_are_passed_over(site, version):
    """A listener, another virtual service, and a connection to the same server."""
    where = site.service(version, "s1")
    last = ask(site["c1"], *where).port
    site.d1.add(VIP[version], behind(last, 2), [])
    with open_socket(site["d1"], version, TCP, ("", behind(last))) as listener, connect(
        site["d1"], site["s1"].address(version), PLAIN, bound=(VIP[version], behind(last, 3))
    ) as own:
        listener.listen()
        assert greeting_of(own).port == behind(last, 3)
        assert ask(site["c1"], *where).port == behind(last, 4) and carries(own, 1000)


@pytest.mark.parametrize("version, protocol, server", [(4, TCP, "s1"), (6, TCP, "d1"), (6, UDP, "s1")])
def test_a_socket_of_the_director_that_takes_a_port_in_use_gets_another(site, version, protocol, server):
    with connect(site["c1"], *site.service(version, server, protocol=protocol), protocol) as first:
        port = greeting_of(first).port
        with connect(site["d1"], site[server].address(version), PLAIN, protocol, (VIP[version], port)) as own:
            seen = greeting_of(own)
            assert seen.address == VIP[version] and seen.port != port
            assert carries(own, 1000) and carries(first, 1000)


@pytest.mark.parametrize("proxy", (0, 1))
def test_a_port_in_time_wait_at_the_server_works(site, proxy):
    """Without timestamps the server answers every second SYN with the ACK of the earlier connection."""
    where, server = site.service(4, "s2", proxy=proxy), (site["s2"].address(), fullnat.WITH_HEADER if proxy else PLAIN)
    site["s2"].sysctl({"net.ipv4.tcp_timestamps": 0})
    port = ask(site["c1"], *where).port
    for _ in range(12):
        port = behind(port)
        with connect(site["d1"], *server, bound=(VIP[4], port)) as earlier:
            earlier.sendall(b"PROXY UNKNOWN\r\n" * proxy)
            greeting_of(earlier)
            earlier.sendall(b"bye")
            assert earlier.recv(1) == b""
        wait_for(lambda: f":{port} " not in site["d1"].run(["ss", "-tan"]).stdout, 10, "the director's socket is gone")
        assert ask(site["c1"], *where).port == port
    site["s2"].sysctl({"net.ipv4.tcp_timestamps": 1})


def test_a_port_that_conntrack_remembers_is_passed_over(site):
    where = site.service(4, "s1")
    site["d1"].sysctl({"net.ipv4.vs.conntrack": 1})
    try:
        with fullnat.rules(site["d1"], "input", "ct state new counter"):
            port = behind(ask(site["c1"], *where).port)
            with connect(site["d1"], site["s1"].address(), PLAIN, bound=(VIP[4], port)) as check:
                greeting_of(check)
                check.sendall(b"bye")
                assert check.recv(1) == b""
            wait_for(
                lambda: f":{port} " not in site["d1"].run(["ss", "-tan"]).stdout, 10, "the director's socket is gone"
            )
            assert ask(site["c1"], *where).port == behind(port)
    finally:
        site["d1"].sysctl({"net.ipv4.vs.conntrack": 0})


def send_for_ports(site, packet: bytes, at: int, ports) -> None:
    """Sends `packet` to d1 once for each of `ports`, which stands at byte `at`."""
    mac = bytes.fromhex(site["d1"].run(["ip", "-br", "link", "show", "eth0"]).stdout.split()[2].replace(":", ""))
    with site["c1"].in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW)) as link:
        link.bind(("eth0", 0))
        for port in ports:
            link.send(mac + b"\2\0\0\0\0\x98\x08\0" + packet[:at] + struct.pack("!H", port) + packet[at + 2 :])


def forge(site, port: int, clients, kind: int, ack: int = 1001) -> None:
    """A segment of so many clients. Its checksum is wrong, so the server does not answer."""
    send_for_ports(site, wire.ip4("10.77.0.77", VIP[4], wire.tcp(0, port, kind, ack=ack, checksum=1)), 20, clients)


def answer(site, source: str, ports=range(FIRST, FIRST + PORTS), kind: int = wire.SYN | wire.ACK) -> None:
    """Answers the forged clients in the name of s1, with the sequence number 1000."""
    site["d1"].run("ip neighbour replace 10.77.0.77 lladdr 02:00:00:00:00:98 dev eth0".split())
    send_for_ports(
        site, wire.ip4(site["s1"].address(), source, wire.tcp(PLAIN, 0, kind, 1000, 1001, checksum=1)), 22, ports
    )


def test_only_the_acknowledgement_of_the_servers_syn_establishes(site):
    where = site.service(4, "s1")

    def entry() -> fullnat.Connection:
        ask(site["c1"], *where)  # the forged segments have arrived before this one
        return next(each for each in site.d1.connections() if (each.client, each.virtual) == (("10.77.0.77", 1), where))

    forge(site, where[1], [1], wire.SYN)
    forge(site, where[1], [1], wire.ACK, ack=1)
    assert entry().state == "SYN_RECV"
    for kind in (wire.SYN | wire.ACK, wire.ACK):
        answer(site, VIP[4], [entry().source[1]], kind)
    for wrong in (1000, 1001 + 2**16):
        forge(site, where[1], [1], wire.ACK, ack=wrong)
    assert entry().state == "SYN_RECV"
    forge(site, where[1], [1], wire.ACK)
    assert entry().state == "ESTABLISHED"


def test_forged_records_do_not_use_the_ports_up(site):
    where, server = site.service(4, "s2", protocol=UDP), (site["s2"].address(), PLAIN)
    site["d1"].run(["ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "5"])
    option = struct.pack("!BBH6x", 0x21, 12, 0) + fullnat.packed(VIP[4])
    record = sync_wire.Record(UDP, ("10.77.0.77", 0), where, server, state=0, options=option).encode() + bytes(2)
    head = sync_wire.encode([], 5)[:2] + struct.pack("!HBBH", 8 + 24 * len(record), 24, 1, 0)
    key = fullnat.service_key(*where, UDP)
    with open_socket(site["c1"], 4, UDP, (site["c1"].address(), 0)) as stranger:
        for first in range(FIRST, FIRST + PORTS, 24):
            ports = (struct.pack("!H", port) for port in range(first, first + 24))
            stranger.sendto(
                head + b"".join(record[:10] + port + record[12:38] + port + record[40:] for port in ports),
                (sync_wire.GROUP, sync_wire.PORT),
            )
            if first % 6144 == FIRST:  # the socket's buffer is limited
                wait_for(
                    lambda: struct.unpack("=I", site.d1.servers(key)[0][8])[0] >= first - FIRST - 8,
                    60,
                    "the records are read",
                )
    wait_for(lambda: struct.unpack("=I", site.d1.servers(key)[0][8])[0] >= PORTS - 2, 60, "the records hold the ports")
    site["d1"].run(["ipvsadm", "--stop-daemon", "backup"])
    assert [ask(site["c1"], *where, UDP).name for _ in range(10)] == ["s2"] * 10


@pytest.mark.long
@pytest.mark.timeout(400)
def test_ports_run_out_only_for_established_connections(site):
    own, server = site["d1"].address(), site["s1"].address()
    where = site.service(4, "s1", sources=[own])
    key = fullnat.service_key(*where)

    def counts() -> tuple[int, int]:
        """The active connections of the first server, and the ones that got no port."""
        listed = site.d1.servers(key)[-1]
        return struct.unpack("=I", listed[7])[0], struct.unpack("=Q", listed[fullnat.NO_PORT])[0]

    with ExitStack() as sessions:

        def served() -> fullnat.Greeting:
            return greeting_of(sessions.enter_context(connect(site["c1"], *where)))

        oldest = sessions.enter_context(connect(site["c1"], *where))
        greeting_of(oldest)
        forge(site, where[1], range(1, 60_001), wire.SYN)
        answer(site, own)
        forge(site, where[1], range(1, 60_001), wire.ACK)
        forge(site, where[1], range(60_001, 65_536), wire.SYN)
        wait_for(lambda: counts()[0] >= ALL_PORTS - 2, 60, "all ports are in use but those of the two listeners")
        assert wait_for(served, 10, "a half-open connection gives way").name == "s1"

        answer(site, own)
        forge(site, where[1], range(60_001, 65_536), wire.ACK)
        active, refused = counts()
        for _ in range(3):
            with pytest.raises(ConnectionRefusedError):
                served()
        assert counts() == (active, refused + 3) and active <= ALL_PORTS

        forge(site, where[1], range(30_000, 30_001), wire.RST)
        assert wait_for(served, 10, "a closed connection gives way").name == "s1"
        assert site.d1.set(key, fullnat.server_nest(site["s2"].address(), PLAIN, [own]), fullnat.NEW_DEST) == 0
        assert {served().name for _ in range(4)} == {"s2"}
        assert site.d1.set(key, fullnat.server_nest(server, PLAIN, [own, VIP[4]])) == 0
        assert ("s1", VIP[4]) in {served()[:2] for _ in range(4)}
        assert carries(oldest, 1000)
