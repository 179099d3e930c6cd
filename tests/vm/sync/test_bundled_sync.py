# SPDX-License-Identifier: GPL-2.0-or-later
"""The synchronisation daemon of our module: when it tells, what it drops, and sessions that outlive their director."""

import random
import re
import socket
import struct
import subprocess
import sys
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

import pytest

from kmod.vm import nl
from kmod.vm.peers import Peers
from labkit import sync_wire, topology
from labkit.cluster import Cluster
from labkit.loading import load
from labkit.sessions import echo, says
from labkit.sync_wire import TCP, Record
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

packets = load(Path(__file__).with_name("test_sync.py"))
director = packets.director
GET_SYNC = 9
COUNTERS = dict(enumerate(("told", "lost", "heard", "unknown", "foreign", "broken"), 29))
ONE = Record(TCP, (packets.CLIENT, 5000), (packets.VIP, 80), (packets.SERVER, 8080))


def counted(one) -> dict[str, int]:
    with one.stage.inside():
        family = nl.Generic("LVSD_IPVS")
    code, replies = family.ask(GET_SYNC)
    family.close()
    assert code == 0
    return {
        COUNTERS[kind]: struct.unpack("=Q", value)[0] for kind, value in nl.parse(replies[0][1][4:]) if kind in COUNTERS
    }


@pytest.mark.short
def test_a_connection_is_told_with_its_handshake(director):
    """No data has passed, and nothing else comes."""
    director.ipvsadm("--start-daemon master --mcast-interface sa --syncid 7")
    director.open()
    tcp = {record for record in packets.CONNECTIONS if record.protocol == TCP}
    wait_for(
        lambda: director.harvest() is not None and tcp | packets.TEMPLATES <= packets.told(director),
        10,
        "every handshake is told",
    )
    assert counted(director)["told"] == 4


def start_master(one, **settings) -> None:
    with one.stage.inside():
        for name, value in settings.items():
            Path("/proc/sys/net/ipv4/vs", name).write_text(str(value))
    one.ipvsadm("--start-daemon master --mcast-interface sa --syncid 7")
    one.open()


def test_sync_persist_mode_tells_a_template_in_place_of_its_connections(director):
    start_master(director, sync_persist_mode=1)
    wait_for(
        lambda: director.harvest() is not None and len(packets.told(director)) == 3,
        10,
        "two connections and a template",
    )
    assert {record for record in packets.told(director) if record.virtual[1] == 81} == packets.TEMPLATES
    assert counted(director)["told"] == 3


def test_sync_refresh_period_repeats_the_record_of_a_connection_in_use(director):
    """Without the setting, the third record would come after two minutes."""
    start_master(director, sync_refresh_period=1)

    def times_told() -> int:
        director.talk()
        director.harvest()
        return sum(
            record.server == (packets.SERVER, 8080)
            for datagram in director.heard
            for record in sync_wire.decode(datagram)
        )

    wait_for(lambda: times_told() >= 4, 60, "the connection is told four times", interval=0.1)


def test_sync_ports_spreads_the_records_over_ports(director):
    start_master(director, sync_ports=2)
    for flags in (packets.SYN, packets.ACK):
        director.packet("cl", packets.CLIENT, packets.VIP, packets.wire.tcp(4001, 81, flags))
    ports = set()

    def seen() -> set[int]:
        frames = (bytes.fromhex(text)[packets.wire.VNET_HEADER :] for _, text in director.stage.harvest())
        ports.update(
            struct.unpack_from("!H", frame, 36)[0]
            for frame in frames
            if frame[30:34] == socket.inet_aton(sync_wire.GROUP)
        )
        return ports

    wait_for(lambda: seen() == {sync_wire.PORT, sync_wire.PORT + 1}, 10, "both ports get a datagram")


def test_what_is_not_for_us_is_counted_and_dropped(director):
    director.ipvsadm("--start-daemon backup --mcast-interface sa --syncid 7")
    good = sync_wire.encode([ONE], 7)
    for length in range(len(good)):
        director.tell(good[:length])
    for other in range(1, 6):
        director.tell(sync_wire.encode([ONE], 7 + other))
    director.tell(
        sync_wire.encode([replace(ONE, server=("10.0.1.99", 80)), replace(ONE, virtual=("192.0.2.77", 80)), ONE], 7)
    )
    expected = {"told": 0, "lost": 0, "heard": 1, "unknown": 2, "foreign": 5, "broken": len(good)}
    wait_for(lambda: counted(director) == expected, 10, "each is counted as what it is")
    assert len(director.listed()) == 1


def test_noise_does_no_harm(director):
    source = random.Random(19)
    director.ipvsadm("--start-daemon backup --mcast-interface sa --syncid 0")
    seq = b"\1\x18" + bytes(24)
    template = Record(
        TCP,
        (packets.CLIENT, 0),
        (packets.VIP, 81),
        (packets.OTHER, 81),
        flags=sync_wire.TEMPLATE,
        options=b"\2\5a@b-c\3\3sip",
    )
    good = sync_wire.encode([ONE, replace(ONE, options=seq), template], 7)
    for _ in range(3000):
        changed = bytearray(good)
        for _ in range(source.randrange(1, 6)):
            changed[source.choice([4, *range(8, len(good))])] = source.randrange(256)
        director.tell(bytes(changed))
    director.tell(sync_wire.encode([replace(ONE, client=(packets.CLIENT, 6000))], 7))
    wait_for(lambda: any(line[2] == "1770" for line in director.listed()), 30, "what comes after the noise is heard")
    assert counted(director)["broken"] > 100
    log = subprocess.run(["dmesg"], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert not [line for line in log.splitlines() if "WARNING" in line or "BUG:" in line]


@pytest.fixture
def pair():
    """Two directors with the same services; the first has the addresses."""
    with Cluster(topology.nat(directors=2, servers=2)) as made:
        ends = made.topology
        for name in ("d1", "d2"):
            for vip, version in ((ends.vip, 4), (f"[{ends.vip6}]", 6)):
                made[name].run(["ipvsadm", "-A", "-t", f"{vip}:80", "-s", "rr"])
                for server in ("s1", "s2"):
                    address = made[server].address(version)
                    made[name].run(
                        [
                            "ipvsadm",
                            "-a",
                            "-t",
                            f"{vip}:80",
                            "-r",
                            f"[{address}]:80" if version == 6 else f"{address}:80",
                            "-m",
                        ]
                    )
            for role in ("master", "backup"):
                made[name].run(["ipvsadm", "--start-daemon", role, "--mcast-interface", "eth0", "--syncid", "5"])
        yield made
        sys.stderr.write(made.logs())


def hold(made, name: str, action: str) -> None:
    ends = made.topology
    for address, device in (
        (f"{ends.vip}/24", "eth0"),
        (f"{ends.vip6}/64", "eth0"),
        (f"{ends.gateway}/24", "eth1"),
        (f"{ends.gateway6}/64", "eth1"),
    ):
        made[name].run(
            ["ip", "addr", action, address, "dev", device, *(["nodad"] if ":" in address and action == "add" else [])]
        )


def fail_over(made) -> None:
    made.unplug("d1")
    hold(made, "d2", "add")
    for node in ("c1", "s1", "s2"):
        made[node].run(["ip", "neigh", "flush", "all"])
        made[node].run(["ip", "-6", "neigh", "flush", "all"])


def test_sessions_outlive_their_director(pair):
    ends, sessions, listeners = pair.topology, [], []
    hold(pair, "d1", "add")
    for server in ("s1", "s2"):
        listeners.append(
            pair[server].in_namespace(
                lambda: socket.create_server(("::", 80), family=socket.AF_INET6, dualstack_ipv6=True)
            )
        )
        echo(listeners[-1])
    for vip in (ends.vip, ends.vip6) * 5:
        sessions.append(pair["c1"].in_namespace(lambda to=vip: socket.create_connection((to, 80), timeout=20)))
    assert all(says(session, b"before") for session in sessions)
    there = pair["d2"].run(["cat", "/proc/net/ip_vs_conn_sync"]).stdout
    assert len(re.findall(r" ESTABLISHED +SYNC ", there)) == len(sessions), there
    fail_over(pair)
    assert all(says(session, b"after") for session in sessions)
    for one in (*sessions, *listeners):
        one.close()


@pytest.fixture
def ftp_helper():
    subprocess.run(["modprobe", "ip_vs_ftp"], check=True)
    yield
    subprocess.run(["rmmod", "ip_vs_ftp"], check=True)


def test_a_late_bound_connection_gets_no_helper(ftp_helper, director):
    """It has no room for the helper's data. The debug kernel would see an access to that."""
    director.ipvsadm("--start-daemon backup --mcast-interface sa --syncid 7")
    director.ipvsadm(f"-A -t {packets.VIP}:21 -s rr")
    director.ipvsadm(f"-a -t {packets.VIP}:21 -r {packets.SERVER}:8080 -m")
    shift, seq = b"\x20\x10" + bytes(16), b"\1\x18" + bytes(24)
    director.tell(sync_wire.encode([replace(ONE, virtual=(packets.VIP, 21), options=shift + seq)] * 2, 7))
    wait_for(lambda: counted(director)["heard"] == 2, 10, "both records are heard")
    with director.stage.inside():
        assert re.search(r"TCP +21 +0 ", Path("/proc/thread-self/net/ip_vs_app").read_text())
    assert len(director.listed()) == 1


@pytest.mark.parametrize("way", ["multicast", "unicast", "joins later"])
def test_an_ftp_session_with_longer_replies_outlives_its_director(ftp_helper, pair, way):
    """The helper puts the virtual address in the place of 0.0.0.0, so it moves the sequence numbers behind each reply.
    A running transfer goes to another port of the server, so its record needs the key."""
    vip, server = pair.topology.vip, pair["s1"]
    hold(pair, "d1", "add")
    with ExitStack() as stack:

        def keep(one):
            one.settimeout(20)
            return stack.enter_context(one)

        def become_peers():
            for own, other in (("d1", "d2"), ("d2", "d1")):
                peers = stack.enter_context(closing(pair[own].in_namespace(Peers)))
                assert peers.set(pair[own].address(), [pair[other].address()], bytes(range(16))) == 0
            wait_for(peers.is_whole, 30, "the backup has all connections")

        def connect(port: int):
            listener = keep(server.in_namespace(lambda: socket.create_server(("", port))))
            return lambda: (
                keep(pair["c1"].in_namespace(lambda: socket.create_connection((vip, port), 20))),
                keep(listener.accept()[0]),
            )

        def transfer(port: int):
            opens = connect(port)
            near.sendall(b"PASV\r\n")
            assert far.recv(99) == b"PASV\r\n"
            far.sendall(f"227 OK (0,0,0,0,{port >> 8},{port & 255})\r\n".encode())
            assert near.recv(99).decode() == f"227 OK ({vip.replace('.', ',')},{port >> 8},{port & 255})\r\n"
            return opens()

        for name in ("d1", "d2"):
            pair[name].run(
                ["sh", "-ec", f"ipvsadm -A -t {vip}:21 -s rr; ipvsadm -a -t {vip}:21 -r {server.address()} -m"]
            )
        if way == "unicast":
            become_peers()
        elif way == "joins later":
            pair["d2"].run(["ipvsadm", "--stop-daemon", "backup"])
        near, far = connect(21)()
        transfers = [transfer(50000), transfer(50001)]
        if way == "joins later":
            pair["d2"].run(["ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "5"])
            become_peers()
        if way == "multicast":
            peers = stack.enter_context(closing(pair["d2"].in_namespace(Peers)))
            wait_for(lambda: peers.get()["unknown"] >= len(transfers), 20, "the backup refuses the transfers")
            transfers = []
        wait_for(
            lambda: pair["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout.count("ESTABLISHED") == 1 + len(transfers),
            20,
            "the backup has the connections",
        )
        fail_over(pair)
        for receiver, sender in (*transfers, transfer(50002), (near, far)):
            sender.sendall(b"226\r\n")
            assert receiver.recv(99) == b"226\r\n"
