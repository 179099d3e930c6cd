# SPDX-License-Identifier: GPL-2.0-or-later
"""Late binding: our module answers the handshake, a worker of lvsd-proxy chooses the server, and the rest is NAT."""

import array
import fcntl
import os
import random
import re
import signal
import socket
import struct
import threading
import time
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from kmod.vm import wire
from labkit import sync_wire, topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.health import assert_healthy, lvsctl_of
from labkit.late import DROPPED, HELLOS, NAT, Echo, Site, config, greeting, hello, receive, slab_bytes
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

GUIDE = ROOT / "docs/late-binding.md"
FIN, SYN, RST, ACK, ECE, CWR = 1, 2, 4, 16, 64, 128
ETH_P_IP, ETH_P_ALL = 0x800, 3
GHOST = "10.77.0.77"  # a client without a TCP stack
USUAL = bytes.fromhex("020405b4 0402 080a0000100000000000 01 030309")  # MSS 1460, SACK, a timestamp, window scale 9


@pytest.fixture(scope="module")
def site():
    with Cluster(NAT) as cluster, closing(Site(cluster)) as made:
        mac = cluster["c1"].run(["ip", "-br", "link", "show", "eth0"]).stdout.split()[2]
        made.node.run(["ip", "neighbour", "add", GHOST, "lladdr", mac, "dev", "eth0"])
        cluster["c1"].sysctl({"net.ipv4.ip_forward": 0})
        made.node.sysctl({"net.ipv4.conf.all.rp_filter": 1})
        yield made
        print(cluster.logs())


@contextmanager
def rule(node, hook: str, text: str):
    node.run(["nft", f"table inet late {{ chain it {{ type filter hook {hook} priority 0; {text}; }}; }}"])
    try:
        yield
    finally:
        node.run(["nft", "delete table inet late"])


@contextmanager
def settings(node, values: dict):
    before = node.in_namespace(lambda: {key: Path("/proc/sys", key.replace(".", "/")).read_text() for key in values})
    node.sysctl(values)
    try:
        yield
    finally:
        node.sysctl(before)


def carries(session, size: int) -> bool:
    """Do so many bytes come back as they were sent?"""
    data = random.randbytes(size)
    sender = threading.Thread(target=session.sendall, args=(data,))
    sender.start()
    back = receive(session, size)
    sender.join()
    return back == data


def not_late(site, server: str) -> list[str]:
    """The greeting of that server, if the service does not use late binding."""
    return [server, site.node.address(4, 1), "proxied"]


def greeting_of(session) -> list[str]:
    return greeting(receive(session, 40), session.getsockname()[1])


# ---- clients with a socket


@pytest.mark.short
def test_the_name_chooses_the_server_and_lvsd_says_how(site):
    for version in (4, 6):
        assert [site.ask(name, version) for name in ("www", "two")] == [
            site.bound("s1", version),
            site.bound("s2", version),
        ]
    assert "late binding: used" in site.director.screen("tls4")
    assert f"TCP  {NAT.vip}:443 none" in site.node.run(["ipvsadm", "-Ln"]).stdout
    with site.connect() as session:
        session.sendall(hello("who"))
        assert receive(session, 100) == bytes.fromhex(
            "15030300020270"
        ), "lvsd-proxy answers an unknown name with an alert"


def test_one_service_has_both_paths(site):
    for path, server in (("/", "s1"), ("/two/x", "s2")):
        with site.connect(port=80) as session:
            assert site.greet(session, f"GET {path} HTTP/1.1\r\nHost: a.org\r\n\r\n".encode()) == site.bound(server)
    told = site.client.run(["curl", "-si", f"http://{NAT.vip}/old"]).stdout
    assert told.startswith("HTTP/1.1 301") and f"Location: https://{NAT.vip}/old" in told
    wait_for(
        lambda: re.search(
            rf"{site.client.address()}.*GET.*/two/x.*{site.cluster['s2'].address()}", site.director.log()
        ),
        20,
        "the access log has the bound connection",
    )


def set_checksum_offload(node, on: bool) -> None:
    siocethtool, set_rx, set_tx = 0x8946, 0x15, 0x17
    with node.in_namespace(socket.socket) as any_socket:
        for command in (set_rx, set_tx):
            value = array.array("I", [command, on])
            fcntl.ioctl(any_socket, siocethtool, struct.pack("16sP16x", b"eth0", value.buffer_info()[0]))


@pytest.mark.parametrize(
    "version, name, offload", [(4, "www", True), (6, "www", False), (4, "own", False), (6, "own", True)]
)
def test_bytes_come_through_a_loss_of_two_percent(site, version, name, offload):
    """With offload the packets are large, and their checksums partial. The SACK blocks name the right bytes, or nothing is repeated."""

    def recoveries() -> int:
        names, values = (line.split() for line in sender.run(["cat", "/proc/net/netstat"]).stdout.splitlines()[:2])
        return int(values[names.index("TCPSackRecovery")])

    sender = site.node if name == "own" else site.cluster["s1"]
    before = recoveries()
    for node in (site.client, site.cluster["s1"]):
        set_checksum_offload(node, offload)
    try:
        with site.connect(version) as session:
            assert site.greet(session, hello(name)) == (
                site.proxied("d1", version) if name == "own" else site.bound("s1", version)
            )
            with rule(site.client, "input", "tcp sport 443 numgen inc mod 50 == 0 drop"):
                wait_for(
                    lambda: carries(session, 1 << 20) and recoveries() > before,
                    100,
                    "the sender has repaired a loss by SACK",
                )
                assert carries(session, 1 << 20)
    finally:
        for node in (site.client, site.cluster["s1"]):
            set_checksum_offload(node, True)


@pytest.mark.short
def test_bound_connections_take_the_fast_path(site):
    def fast() -> int:
        (service,) = (each for each in site.director.status()["services"] if each["name"] == "tls4")
        return (service["fast_path"] or {}).get("percent") or 0

    with settings(site.node, {"net.ipv4.vs.fast_path": 2}), site.connect() as session:
        site.greet(session, hello("www"))

        def is_fast() -> bool:
            assert all(carries(session, 20_000) for _ in range(20))
            return fast() > 50

        wait_for(is_fast, 100, "most packets take the fast path")


def window_seen(node, session) -> int:
    """The window of the other end, as the socket of this node knows it."""
    told = node.run(
        ["ss", "-tin", f"( sport = {session.getsockname()[1]} or dport = {session.getsockname()[1]} )"]
    ).stdout
    return int(re.search(r"snd_wnd:(\d+)", told)[1])


@pytest.mark.parametrize(
    "who, key, value",
    [
        ("c1", "tcp_sack", 0),
        ("c1", "tcp_timestamps", 0),
        ("s1", "tcp_window_scaling", 0),
        ("c1", "tcp_window_scaling", 0),
        ("s1", "tcp_rmem", "4096 131072 268435456"),
        ("c1", "tcp_ecn", 1),
    ],
)
def test_client_and_server_with_different_options(site, who, key, value):
    with settings(site.cluster[who], {f"net.ipv4.{key}": value}), site.connect() as session:
        assert site.greet(session, hello("www")) == site.bound("s1")
        for node in (site.client, site.cluster["s1"]):
            assert 30_000 < window_seen(node, session) < 150_000
        assert carries(session, 300_000)


@pytest.mark.parametrize("key", ("net.ipv4.tcp_sack", "net.ipv4.tcp_timestamps"))
def test_a_server_without_an_option_is_bound_only_if_the_client_was_not_granted_it(site, key):
    with settings(site.cluster["s1"], {key: 0}):
        assert site.ask("www") == site.proxied("s1")
        with settings(site.node, {key: 0}):
            assert site.ask("www") == site.bound("s1")


@pytest.mark.parametrize("version", (4, 6))
def test_the_server_learns_the_path_mtu(site, version):
    """It ignores an ICMP error with a sequence number that is not its own."""
    route = ["ip", f"-{version}", "route"]
    with site.connect(version) as session:
        site.greet(session, hello("two"))
        site.node.run([*route, "add", site.client.address(version), "dev", "eth0", "mtu", "lock", "1300"])
        try:
            assert carries(session, 100_000)
            assert "mtu 1300" in site.cluster["s2"].run([*route, "get", site.client.address(version)]).stdout
        finally:
            site.node.run([*route, "delete", site.client.address(version)])
            site.cluster["s2"].run([*route, "flush", "cache"])


@pytest.mark.parametrize("more", (0, 5_000, 100_000))
def test_a_client_that_says_all_and_closes_its_side(site, more):
    data = hello("www") + random.randbytes(more)
    with site.connect() as session:
        session.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the FIN is in the last segment
        session.sendall(data)
        session.shutdown(socket.SHUT_WR)
        answer = receive(session, 1 << 20)
        assert greeting(answer, session.getsockname()[1]) == site.bound("s1") and answer[40:] == data


def test_a_server_that_refuses_or_is_silent_is_not_noticed(site):
    assert [site.ask("ref") for _ in range(4)] == [site.bound("s2")] * 4
    with rule(site.cluster["s1"], "input", f"tcp dport {DROPPED} reject"):
        assert [site.ask("off") for _ in range(4)] == [site.bound("s2")] * 4
    with rule(site.cluster["s1"], "input", f"tcp dport {DROPPED} drop"):
        assert [site.ask("off") for _ in range(4)] == [site.bound("s2")] * 4
    wait_for(lambda: f":{DROPPED}" in site.director.log(), 20, "lvsd hears of the silent server")


@pytest.mark.parametrize("version, verdict", [(4, "reject"), (6, "reject"), (4, "reject with tcp reset"), (4, "drop")])
def test_a_banned_client_is_not_served_and_others_are(site, version, verdict):
    ban = f"{'ip' if version == 4 else 'ip6'} saddr {site.client.address(version)} tcp dport 443 {verdict}"
    with rule(site.cluster["s1"], "input", ban), site.connect(version) as session:
        session.sendall(hello("www"))
        assert receive(session, 40)[:1] in (b"", b"\x15"), "the end, or a TLS alert"
        other = 10 - version
        assert [site.ask("www", other) for _ in range(4)] == [site.bound("s1", other)] * 4
        with closing(Ghost(site)) as ghost:
            for _ in range(4):
                ghost.open()
                ghost.send(ACK, 0, SHORT)
                assert ghost.answer(len(SHORT))[0] == ["s1", GHOST]
                ghost.send(RST, len(SHORT))


@pytest.mark.parametrize("version", (4, 6))
def test_a_masquerade_rule_gives_no_client_the_address_of_the_director(make_cluster, version):
    with closing(Site(make_cluster(NAT))) as site:
        site.node.run(
            [
                "nft",
                'table inet late { chain it { type nat hook postrouting priority 100; oifname "eth1" masquerade; }; }',
            ]
        )
        assert site.ask("www", version) == site.bound("s1", version)
        with rule(site.cluster["s1"], "output", SMALL_SEGMENTS), site.connect(version) as session:
            assert site.greet(session, hello("www")) == site.proxied("s1", version)
            assert carries(session, 200_000)


SMALL_SEGMENTS = "tcp flags & syn == syn tcp option maxseg size set 1000"


@pytest.mark.parametrize("version", (4, 6))
def test_a_server_that_wants_small_segments_is_proxied(site, version):
    with rule(site.cluster["s2"], "output", SMALL_SEGMENTS), site.connect(version) as session:
        assert site.greet(session, hello("two")) == site.proxied("s2", version) and carries(session, 300_000)


@pytest.mark.parametrize("version", (4, 6))
def test_icmp_errors_reach_the_socket_of_lvsd_proxy(site, version):
    def errors() -> int:
        names = ("IcmpInDestUnreachs", "Icmp6InDestUnreachs")
        return sum(int(line.split()[1]) for line in site.node.run(["nstat", "-asz", *names]).stdout.splitlines()[1:])

    before = errors()
    with rule(site.cluster["s1"], "input", "tcp dport 443 reject"), site.connect(version) as session:
        session.sendall(hello("www"))
        receive(session, 40)
    assert errors() > before


def test_a_server_on_loopback_sees_loopback(site):
    assert [site.ask("lop", version) for version in (4, 6)] == [
        ["d1", address, "proxied"] for address in ("127.0.0.1", "::1")
    ]


def test_lvsd_proxy_and_the_module_never_share_a_port(site):
    """Both connect to one server from the client's address."""
    with site.connect(port=80, source=15_000) as bound, site.connect() as first:
        assert site.greet(bound, b"GET / HTTP/1.1\r\nHost: a.org\r\n\r\n") == site.bound("s1")
        with settings(site.node, {"net.ipv4.ip_local_port_range": "15000 15003"}), rule(
            site.cluster["s1"], "output", SMALL_SEGMENTS
        ):
            first.sendall(hello("www"))
            port = int(receive(first, 40 + len(hello("www")))[:40].split()[2])
        assert port != 15_000
        with site.connect(source=port) as second:
            assert site.greet(second, hello("www")) == site.proxied("s1")
        assert carries(first, 1000) and carries(bound, 1000)


def test_two_connections_from_one_port_to_one_server(site):
    with site.connect(port=80) as first:
        assert site.greet(first, b"GET / HTTP/1.1\r\nHost: a.org\r\n\r\n") == site.bound("s1")
        with site.connect(source=first.getsockname()[1]) as second:
            assert site.greet(second, hello("www")) == site.proxied("s1")
        assert carries(first, 1000) and site.ask("www") == site.bound("s1")


def test_without_a_verdict_lvsd_proxy_gets_the_connection(site):
    workers = site.director.children("lvsd-proxy")
    for pid in workers:
        os.kill(pid, signal.SIGSTOP)
    try:
        session = site.connect()
        session.sendall(hello("www"))
        wait_for(
            lambda: f":{session.getsockname()[1]} " in site.node.run(["ss", "-tn"]).stdout,
            20,
            "the listening socket has it",
        )
    finally:
        for pid in workers:
            os.kill(pid, signal.SIGCONT)
    with session:
        assert greeting_of(session) == site.proxied("s1")


@pytest.mark.parametrize("version", (4, 6))
def test_a_slow_client_goes_to_lvsd_proxy(site, version):
    """Nagle's algorithm keeps the second piece back until the first is acknowledged."""
    data = hello("www")
    with site.connect(version) as session:
        session.sendall(data[:1])
        session.sendall(data[1:200])
        wait_for(
            lambda: f":{session.getsockname()[1]} " in site.node.run(["ss", "-tn"]).stdout,
            20,
            "the module holds nothing any more",
        )
        session.sendall(data[200:])
        assert greeting_of(session) == site.proxied("s1", version)


# ---- a client that writes each packet


class Packets:
    """TCP segments over IPv4 on the link of a node."""

    def __init__(self, node):
        self.socket = node.in_namespace(
            lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
        )
        self.socket.setsockopt(socket.SOL_SOCKET, 33, 16 << 20)  # SO_RCVBUFFORCE
        self.socket.settimeout(30)

    def next(self, port: int, wanted=lambda segment: True) -> dict:
        while True:
            packet = self.socket.recv(70_000)
            *ports, seq, ack, size, flags = struct.unpack_from("!HHIIBB", packet, 20)
            data_at = 20 + (size >> 4) * 4
            segment = {
                "seq": seq,
                "ack": ack,
                "flags": flags,
                "options": packet[40:data_at],
                "tos": packet[1],
                "data": packet[data_at:],
            }
            if packet[9] == socket.IPPROTO_TCP and port in ports and wanted(segment):
                return segment

    def close(self) -> None:
        self.socket.close()


class Ghost(Packets):
    ports = iter(range(20_000, 30_000))

    def __init__(self, site):
        super().__init__(site.client)
        self.to = (
            "eth0",
            ETH_P_IP,
            0,
            0,
            bytes.fromhex(site.node.run(["ip", "-br", "link", "show", "eth0"]).stdout.split()[2].replace(":", "")),
        )

    def send_packet(self, packet: bytes) -> None:
        self.socket.sendto(packet, self.to)

    def send(self, flags: int, at: int, data: bytes = b"", options: bytes | None = None, **more) -> None:
        options = b"\1\1\x08\x0a\0\0\x10\0" + self.stamp if options is None else options
        segment = wire.tcp(
            self.port,
            443,
            flags,
            (self.isn + 1 + at) % 2**32,
            self.ack,
            data,
            options,
            checksum=more.pop("checksum", None),
        )
        self.send_packet(wire.ip4(GHOST, NAT.vip, segment, **more))

    def open(self, flags: int = SYN, options: bytes = USUAL, port: int = 0, isn: int = 2**32 - 700, **more) -> dict:
        self.port, self.isn, self.ack = port or next(self.ports), isn, 0
        self.send(flags, -1, options=options, **more)
        syn_ack = self.next(self.port, lambda segment: segment["flags"] & SYN)
        self.ack = (syn_ack["seq"] + 1) % 2**32
        self.stamp = syn_ack["options"].partition(b"\x08\x0a")[2][:4]
        return syn_ack

    def answer(self, size: int) -> tuple[list[str], bytes]:
        """The server's greeting, and so many bytes behind it."""
        data = b""
        while len(data) < 40 + size:
            data += self.next(self.port, lambda segment: segment["seq"] == (self.ack + len(data)) % 2**32)["data"]
        self.ack = (self.ack + len(data)) % 2**32
        return greeting(data, self.port), data[40:]


@pytest.fixture
def ghost(site):
    with closing(Ghost(site)) as made:
        yield made


def cut(data: bytes, *places: int) -> list[tuple[int, bytes]]:
    edges = [0, *places, len(data)]
    return [(begin, data[begin:end]) for begin, end in zip(edges, edges[1:]) if begin != end]


def in_two_records(data: bytes) -> bytes:
    return b"".join(data[:3] + struct.pack("!H", len(part)) + part for part in (data[5:105], data[105:]))


@pytest.mark.parametrize("way", ("reversed", "repeated", "cut in the name", "two records"))
def test_first_messages_of_real_clients(ghost, way):
    for client, segments in HELLOS.items():
        data = in_two_records(b"".join(segments)) if way == "two records" else b"".join(segments)
        places = {
            min(len(segments[0]), 1400),
            *([data.index(b"www.example.org") + 5] if way == "cut in the name" else []),
        }
        pieces = cut(data, *sorted(places))
        ghost.open()
        for at, piece in {"reversed": pieces[::-1], "repeated": [pieces[0], *pieces, *pieces]}.get(way, pieces):
            ghost.send(ACK, at, piece)
        assert ghost.answer(len(data)) == (["s1", GHOST], data), client
        ghost.send(RST, len(data))


def test_the_server_gets_only_the_options_that_were_granted(site, ghost):
    multipath, fast_open = bytes.fromhex("1e040101"), bytes.fromhex("22020101")
    with closing(Packets(site.cluster["s1"])) as server:
        syn_ack = ghost.open(SYN | ECE | CWR, USUAL + multipath + fast_open, tos=2)
        assert syn_ack["flags"] == SYN | ACK and syn_ack["options"].hex().startswith("020405b401010402")
        ghost.send(ACK, 0, hello("www")[:1000])
        ghost.send(ACK, 1000, hello("www")[1000:])
        syn = server.next(ghost.port)
    assert (syn["flags"], syn["seq"], syn["tos"]) == (SYN, ghost.isn, 0)
    assert syn["options"] == bytes.fromhex("020405b4 01010402 0101080a0000100000000000 01030309")


SHORT = HELLOS["openssl-3.0"][0]


def test_a_segment_with_a_wrong_checksum_is_not_held(ghost):
    ghost.open()
    ghost.send(ACK, 0, SHORT.replace(b"www", b"two"), checksum=1)
    ghost.send(ACK, 0, SHORT)
    assert ghost.answer(len(SHORT)) == (["s1", GHOST], SHORT)


@pytest.mark.parametrize("flags", (SYN, RST))
def test_a_forged_segment_gets_a_challenge_and_ends_nothing(ghost, flags):
    ghost.open()
    ghost.send(ACK, 0, SHORT[:10])
    ghost.send(flags, 5000)
    challenge = ghost.next(ghost.port, lambda segment: segment["seq"] == ghost.ack or segment["flags"] == SYN | ACK)
    assert (challenge["flags"], challenge["ack"]) == (ACK, ghost.isn + 1)
    ghost.send(ACK, 10, SHORT[10:])
    assert ghost.answer(len(SHORT))[1] == SHORT


def test_a_client_cannot_refuse_in_the_name_of_its_server(site, ghost):
    server = site.cluster["s1"]
    with rule(server, "input", "tcp dport 443 drop"), closing(Packets(server)) as arriving:
        ghost.open()
        ghost.send(ACK, 0, SHORT)
        arriving.next(ghost.port, lambda segment: segment["flags"] & SYN)
    syn = wire.ip4(GHOST, server.address(), wire.tcp(ghost.port, 443, SYN, ghost.isn))
    ghost.send_packet(wire.ip4(site.client.address(), GHOST, wire.icmp4(3, 3, syn)))
    ghost.send(ACK, 0, SHORT)
    assert ghost.answer(len(SHORT))[0] == ["s1", GHOST]
    ghost.send(RST, len(SHORT))


@pytest.mark.long
@pytest.mark.timeout(300)
def test_stalled_clients_give_way_when_memory_is_short(site, ghost):
    """Each takes 16 KiB, because its data is behind a gap."""
    with site.connect() as silent:
        begun, ports = time.monotonic(), []
        for _ in range(1100):
            ghost.open()
            ports.append(ghost.port)
            for at in (4200, 5600, 7000):
                ghost.send(ACK, at, bytes(1400))
        with pytest.raises(ConnectionResetError):
            silent.recv(1)
        assert time.monotonic() - begun < 29, "before its 30 s are over"
    for ghost.port in ports:
        ghost.send(RST, 0)
    assert site.ask("www") == site.bound("s1")


def test_a_forged_record_does_not_take_a_client_that_waits(site, ghost):
    ghost.open()
    ghost.send(ACK, 0)
    records = [
        sync_wire.Record(sync_wire.TCP, (GHOST, port), (NAT.vip, 443), (site.cluster["s2"].address(), 443))
        for port in (ghost.port, 9)
    ]
    with site.client.in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as stranger:
        stranger.bind((site.client.address(), 0))
        stranger.sendto(sync_wire.encode(records, 51), (sync_wire.GROUP, sync_wire.PORT))
    wait_for(
        lambda: " 0009 " in site.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout,
        20,
        "the second record has made a connection",
    )
    ghost.send(ACK, 0, SHORT)
    assert ghost.answer(len(SHORT)) == (["s1", GHOST], SHORT)


@pytest.mark.parametrize("second", ("www", "two"))
def test_a_port_that_is_used_again_gets_its_own_server(site, ghost, second):
    with settings(site.node, {"net.ipv4.vs.conn_reuse_mode": 0}):
        ghost.open()
        ghost.send(ACK | FIN, 0, SHORT)
        ghost.answer(len(SHORT))
        wait_for(
            lambda: re.search(rf"{ghost.port:04X} .* TIME_WAIT", site.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout),
            20,
            "the connection has ended",
        )
        ghost.open(port=ghost.port, isn=5000)  # the server still waits for the last acknowledgement
        ghost.send(ACK, 0, SHORT.replace(b"www", second.encode()))
        assert ghost.answer(len(SHORT))[0] == ["s1" if second == "www" else "s2", GHOST]


def test_a_flood_costs_cookies_and_no_memory(site, ghost):
    def flood(first: int) -> None:
        syn = wire.ip4(GHOST, NAT.vip, wire.tcp(30_000, 443, SYN, 65_535, options=USUAL))
        for n in range(first, first + 5000):  # the sum stays
            ghost.socket.sendto(syn[:20] + struct.pack("!HHI", 30_000 + n, 443, 65_535 - n) + syn[28:], ghost.to)

    with rule(site.node, "output", f"ip daddr {GHOST} counter drop"):
        site.client.in_namespace(lambda: flood(0))
        before = slab_bytes("kmalloc-(192|256|512)|ip_vs.*")
        site.client.in_namespace(lambda: flood(5000))
        assert slab_bytes("kmalloc-(192|256|512)|ip_vs.*") - before < 5000 * 40
        assert "packets 10000 " in site.node.run(["nft", "list table inet late"]).stdout, "each SYN was answered"
    with site.connect() as session:
        assert site.greet(session, hello("www")) == site.bound("s1") and carries(session, 300_000)
        assert re.search(
            r"sack .*wscale:.* mss:1428 ",
            site.cluster["s1"].run(["ss", "-tino", f"dport = {session.getsockname()[1]}"]).stdout,
        )
    ghost.open()
    for at, piece in [
        *cut(hello("www"), 1000)[::-1],
        cut(hello("www"), 1000)[1],
    ]:  # the second one comes too early, and again
        ghost.send(ACK, at, piece)
    assert ghost.answer(len(hello("www")))[0] == ["s1", GHOST]


# ---- changes; these come last


@pytest.mark.timeout(400)
def test_bound_connections_outlive_reloads_workers_lvsd_and_the_director(site):
    director, sessions = site.director, []

    def all_go_on() -> None:
        assert all(carries(session, 3000) for session in sessions)

    def open_one(name: str, version: int) -> bool:
        """While a worker starts, lvsd-proxy serves new connections itself."""
        session = site.connect(version)
        is_bound = "proxied" not in site.greet(session, hello(name))
        sessions.append(session) if is_bound else session.close()
        return is_bound

    assert all(open_one(name, version) for name in ("www", "two") for version in (4, 6))
    for n in range(100):
        director.config.write_text(config().replace("ref.example.org", f"r{n}.example.org"))
        director.process.send(signal.SIGHUP)
        wait_for(lambda: director.log().count(" reload: ") > n, 30, "the reload is done")
    all_go_on()

    for pid in director.children("lvsd-proxy"):
        os.kill(pid, signal.SIGKILL)
    all_go_on()
    wait_for(lambda: open_one("www", 4), 60, "the new workers bind connections")

    director.accept(config('late_binding = "off"'))
    wait_for(lambda: site.ask("www") == not_late(site, "s1"), 30, "lvsd-proxy serves new connections")
    all_go_on()

    director.restart().wait_routers("master", 60)
    all_go_on()
    director.accept(config())
    wait_for(lambda: open_one("www", 4), 60, "the new lvsd binds connections")

    other = Director(site.cluster["d2"], config(priority=100)).start()
    other.wait_routers("backup", 60)
    wait_for(lambda: "by unicast" in other.log() and "by unicast" in director.log(), 60, "the directors have met")
    assert open_one("two", 4) and open_one("two", 6)
    ports = [f" {session.getsockname()[1]:04X} " for session in sessions]
    wait_for(
        lambda: all(port in other.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout for port in ports),
        30,
        "the backup has them all",
    )
    site.cluster.unplug("d1")
    other.wait_routers("master", 60)
    all_go_on()
    for session in sessions:
        session.close()


def test_the_file_alone_chooses_between_full_nat_nat_and_lvsd_proxy(make_cluster):
    with closing(Site(make_cluster(NAT))) as site:
        site.director.accept(config('late_binding = "on"').replace(f', "{NAT.gateway}/24 dev eth1"', ""))
        wait_for(
            lambda: site.ask("www") == not_late(site, "s1"),
            30,
            "the server sees the director if that is not its gateway",
        )
        assert "late binding: used\nfull NAT: from" in site.director.screen("tls4")
        site.director.accept(config())
        wait_for(lambda: "routes, nat) is up" in site.director.screen("tls4"), 30, "the director is the gateway again")

        with rule(site.node, "input", "ct state invalid drop"):
            site.director.accept(config(""))
            wait_for(
                lambda: site.ask("www") == not_late(site, "s1"),
                30,
                "lvsd-proxy serves behind a firewall that tracks connections",
            )


@pytest.mark.parametrize(
    "layout, is_gateway", [(topology.nat(1, 1), True), (topology.dr(1, 1), False)], ids=("gateway", "beside")
)
def test_the_guide_on_a_single_director(make_cluster, layout, is_gateway):
    cluster = make_cluster(layout)
    node, server, client = cluster["d1"], cluster["s1"], cluster["c1"]
    node.run(["modprobe", "ip_vs"])
    if is_gateway:
        node.run(["ip", "address", "add", f"{layout.gateway}/24", "dev", "eth1"])
    text = re.search(r"^\[virtual_service.*?(?=```)", GUIDE.read_text(), re.MULTILINE | re.DOTALL)[0]
    if not is_gateway:
        text = text.replace('forward = "nat"\n', "")
    text = (
        text.replace("192.0.2.10", node.address())
        .replace("10.0.0.31", server.address())
        .replace("10.0.0.32", server.address())
    )
    with closing(Echo(server, 443)):
        director = Director(node, text.replace('"a.example', '"www.example') + 'check = "tcp"\n').start()

        def seen_by_the_server() -> list[str]:
            with client.in_namespace(lambda: socket.create_connection((node.address(), 443), 10)) as session:
                session.sendall(hello("www"))
                return greeting_of(session)

        expected = ["s1", client.address()] if is_gateway else ["s1", node.address(), "proxied"]
        wait_for(lambda: seen_by_the_server() == expected, 60, "the client is served")
        assert (
            "late binding: used" in director.screen("mail")
            and ("full NAT: from" in director.screen("mail")) != is_gateway
        )
        assert_healthy({node: lvsctl_of(director)})
