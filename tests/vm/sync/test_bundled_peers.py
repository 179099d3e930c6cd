# SPDX-License-Identifier: GPL-2.0-or-later
"""Three directors with our module that tell each other their connections by unicast, without lvsd, on a bad network."""

import errno
import ipaddress
import itertools
import os
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from kmod.vm import wire
from kmod.vm.peers import Peers
from labkit import sync_wire, topology
from labkit.cluster import Cluster
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

CLUSTER = topology.dr(directors=3, servers=0)
NAMES = ("d1", "d2", "d3")
KEY = bytes(range(16))
SYN, ACK, RST = 0x02, 0x10, 0x04
SERVERS = ("10.77.0.11", "10.77.0.12", "10.77.0.13")  # nobody has them: only the directors' tables count
EVERYTHING, OUTGOING = 3, 4  # ETH_P_ALL, PACKET_OUTGOING
clients = (str(ipaddress.ip_address("10.99.0.0") + n) for n in itertools.count(1))


def packet_socket(node, protocol: int = 0) -> socket.socket:
    one = node.in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(protocol)))
    one.bind(("eth0", protocol))
    one.settimeout(100)  # the debug kernel needs long to work off what was sent
    return one


class Director:
    def __init__(self, cluster, name: str, client: socket.socket):
        self.node, self.client = cluster[name], client
        self.others = [cluster[other] for other in NAMES if other != name]
        self.address = self.node.address()
        servers = "".join(
            f"ip neigh add {server} lladdr 02:00:00:00:00:99 dev eth0\n"
            f"ipvsadm -a -t {CLUSTER.vip}:80 -r {server} -g\n"
            for server in SERVERS
        )
        self.sh(
            f"""ip addr add {CLUSTER.vip}/32 dev lo; ipvsadm -A -t {CLUSTER.vip}:80 -s rr; {servers}
                    for role in master backup; do ipvsadm --start-daemon $role --mcast-interface eth0 --syncid 5; done"""
        )
        self.peers = self.node.in_namespace(Peers)
        with packet_socket(self.node) as one:
            self.mac = one.getsockname()[4]

    def sh(self, script: str) -> None:
        self.node.run(["sh", "-ec", script])

    def join(self, version: int = 4, key: bytes | None = KEY) -> None:
        assert self.peers.set(self.node.address(version), [other.address(version) for other in self.others], key) == 0

    def drop(self, match: str) -> None:
        self.sh(
            f"nft 'table inet t {{ chain c {{ type filter hook input priority 0; udp dport 8848 {match} drop; }}; }}'"
        )

    def gets(self, client: str, *segments: int) -> str:
        for flags in segments:
            self.client.send(
                self.mac + b"\2\0\0\0\0\x98\x08\0" + wire.ip(client, CLUSTER.vip, wire.tcp(4000, 80, flags))
            )
        return client

    def opens(self, count: int) -> list[str]:
        return [self.gets(next(clients), SYN, ACK) for _ in range(count)]

    def servers(self, of) -> dict[str, str]:
        """By client, of those that are established."""
        text = self.node.in_namespace(lambda: Path("/proc/thread-self/net/ip_vs_conn").read_text(encoding="ascii"))
        wanted = {ipaddress.ip_address(client).packed.hex().upper(): client for client in of}
        rows = (line.split() for line in text.splitlines() if "ESTABLISHED" in line)
        return {wanted[row[1]]: socket.inet_ntoa(bytes.fromhex(row[5])) for row in rows if row[1] in wanted}

    def chosen(self, of) -> dict[str, str]:
        wait_for(lambda: len(self.servers(of)) == len(of), 20, "the director has got the handshakes")
        return self.servers(of)


@pytest.fixture(scope="module")
def all_directors():
    with Cluster(CLUSTER) as cluster, packet_socket(cluster["c1"]) as client:
        made = [Director(cluster, name, client) for name in NAMES]
        cpus = os.sched_getaffinity(0)
        os.sched_setaffinity(0, {min(cpus)})  # segments of two CPUs could overtake each other
        yield made
        os.sched_setaffinity(0, cpus)
        for one in made:
            one.peers.close()


@pytest.fixture
def directors(all_directors):
    for one in all_directors:
        one.join()
    in_step(all_directors, {})
    yield all_directors
    for one in all_directors:
        assert one.peers.set(None) == 0
        one.sh("nft flush ruleset; tc qdisc replace dev eth0 root noqueue")


def in_step(directors, servers: dict[str, str]) -> None:
    wait_for(
        lambda: all(one.peers.is_whole() and one.servers(servers) == servers for one in directors),
        60,
        "every director has every connection, with its server",
    )


def test_a_record_leaves_before_the_handshake_reaches_the_server(directors):
    first = directors[0]
    with packet_socket(first.node, EVERYTHING) as tap:
        client = socket.inet_aton(first.opens(1)[0])
        told = set()
        while True:
            frame, (_, _, direction, _, _) = tap.recvfrom(2000)
            if direction != OUTGOING or client not in frame:
                continue
            if frame[23] == sync_wire.UDP:
                told.add(socket.inet_ntoa(frame[30:34]))
            elif frame[47] == ACK:
                break
    assert told == {other.address() for other in first.others}


def test_a_handshake_can_end_at_another_director(directors):
    first, second, _ = directors
    its = [first.gets(next(clients), SYN) for _ in SERVERS]
    wait_for(
        lambda: len(second.servers([second.gets(client, ACK) for client in its])) == len(its),
        20,
        "the second forwards them",
    )
    in_step(directors, second.servers(its))
    assert set(first.servers(its).values()) == set(SERVERS)


@pytest.mark.parametrize("version, key", [(4, KEY), (6, None)], ids=["ipv4-key", "ipv6"])
def test_loss_duplication_reordering_and_a_step_of_the_clock(directors, version, key):
    for one in directors:
        one.join(version, key)
    in_step(directors, {})
    for one in directors:
        one.sh("tc qdisc replace dev eth0 root netem loss 10% duplicate 10% delay 10ms 10ms")
    began = {one: one.opens(40) for one in directors}
    time.clock_settime(time.CLOCK_REALTIME, time.time() + 3600)
    try:
        # Each client uses its port again, and most get another server.
        for one, its in began.items():
            for client in reversed(its):
                one.gets(client, RST, SYN, ACK)
        began[directors[0]] += directors[0].opens(1)
        for one in directors:
            one.chosen(one.opens(1))
    finally:
        time.clock_settime(time.CLOCK_REALTIME, time.time() - 3600)
    in_step(directors, {client: server for one, its in began.items() for client, server in one.chosen(its).items()})
    assert sum(peer["repeats"] for one in directors for peer in one.peers.get()["peers"].values()) > 0


def test_connections_begin_on_one_cpu_and_end_on_the_other(directors):
    """Both CPUs fill their batches at the same time."""
    first, cpus = directors[0], (0, 1)

    def on_cpu(cpu: int, its: list[str], *segments: int) -> None:
        os.sched_setaffinity(0, {cpu})
        for client in its:
            first.gets(client, *segments)

    began = {cpu: list(itertools.islice(clients, 300)) for cpu in cpus}
    with ThreadPoolExecutor(len(cpus)) as threads:
        list(threads.map(lambda cpu: on_cpu(cpu, began[cpu], SYN, ACK), cpus))
        servers = first.chosen(began[0] + began[1])
        list(threads.map(lambda cpu: on_cpu(cpu, began[1 - cpu][100:], RST), cpus))

    left = {client: servers[client] for cpu in cpus for client in began[cpu][:100]}
    wait_for(lambda: all(one.servers(servers) == left for one in directors), 60, "each director has only the open ones")


def test_a_slow_link_is_not_filled_with_repeats(directors):
    """A burst takes longer than the wait for its acknowledgement, as it does at a slow receiver."""
    first = directors[0]
    first.sh("tc qdisc replace dev eth0 root netem loss 10% rate 500kbit")
    in_step(directors, first.chosen(first.opens(60)))
    assert sum(peer["repeats"] for peer in first.peers.get()["peers"].values()) < 1500


def test_a_director_that_returns_brings_no_earlier_server(directors):
    first, second, _ = directors
    its = first.opens(9)
    before = first.chosen(its)
    in_step(directors, before)
    for one in directors:
        one.drop("" if one is first else f"ip saddr {first.address}")
    wait_for(lambda: not any("up" in peer for peer in first.peers.get()["peers"].values()), 20, "the first is alone")
    for client in its:
        second.gets(client, RST, SYN, ACK)
        second.gets(its[0], RST, SYN, ACK)
    second.chosen(second.opens(1))
    after = second.chosen(its) | first.chosen(first.opens(3))
    assert any(after[client] != before[client] for client in its)
    for one in directors:
        one.sh("nft delete table inet t")
    in_step(directors, after)


def test_a_full_queue_is_made_up_for(directors):
    first, second, _ = directors
    lost, its = first.peers.get()["lost"], []
    first.node.sysctl({"net.ipv4.vs.sync_qlen_max": 4})
    second.drop("udp length > 80")  # records, not acknowledgements
    wait_for(lambda: its.extend(first.opens(10)) or first.peers.get()["lost"] > lost, 20, "the queue is full")
    second.sh("nft delete table inet t")
    in_step(directors, first.chosen(its))
    first.node.sysctl({"net.ipv4.vs.sync_qlen_max": 1024})


def test_a_server_that_comes_late_gets_its_connections(directors):
    first, second, _ = directors
    second.sh(f"ipvsadm -d -t {CLUSTER.vip}:80 -r {SERVERS[0]}")
    servers = first.chosen(first.opens(6))
    rest = {client: server for client, server in servers.items() if server != SERVERS[0]}
    wait_for(lambda: second.servers(servers) == rest, 20, "it has those of the other servers")
    second.sh(f"ipvsadm -a -t {CLUSTER.vip}:80 -r {SERVERS[0]} -g")
    in_step(directors, servers)


def test_recordings_forgeries_and_multicast_are_dropped(directors):
    first, second, _ = directors
    second.drop("udp length > 80")
    with packet_socket(second.node, EVERYTHING) as tap:
        client = first.opens(1)[0]
        while socket.inet_aton(client) not in (frame := tap.recv(2000)) or frame[23] != sync_wire.UDP:
            pass
    recorded = frame[42:]
    for one in directors:
        assert one.peers.set(None) == 0
    second.join()
    second.sh("nft delete table inet t")
    before = second.peers.get()
    changed = recorded[:-1] + bytes([recorded[-1] ^ 1])
    plain = sync_wire.encode([sync_wire.Record(sync_wire.TCP, (client, 4000), (CLUSTER.vip, 80), (SERVERS[0], 80))], 5)
    with first.node.in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as stranger:
        stranger.bind((first.address, 0))
        for datagram in (recorded, changed, b"\3" + recorded[1:], recorded[:71]):
            stranger.sendto(datagram, (second.address, sync_wire.PORT))
        stranger.sendto(plain, (sync_wire.GROUP, sync_wire.PORT))
        expected = {"old": 1, "forged": 2, "foreign": 1, "broken": 1, "heard": 0}
        wait_for(
            lambda: {name: second.peers.get()[name] - before[name] for name in expected} == expected,
            20,
            "each is counted",
        )
        assert not second.servers([client])
        assert second.peers.set(second.address, [first.address], KEY, multicast=True) == 0
        stranger.sendto(plain, (sync_wire.GROUP, sync_wire.PORT))
    wait_for(lambda: second.servers([client]), 20, "multicast is heard when it is wanted")


def test_a_peer_without_the_key_changes_no_connection_that_is_forwarded(directors):
    """The second director plays a stranger: it claims the same clients for other servers, and with a long timeout."""
    first, second, third = directors
    for one in directors:
        one.join(key=None)
    in_step(directors, {})
    its = first.opens(3)
    before = first.chosen(its)
    in_step(directors, before)
    second.sh("ipvsadm --set 1000000 0 0")
    for client in its:
        while second.servers([client]) == {client: before[client]}:
            second.chosen([second.gets(client, RST, SYN, ACK)])
    last = second.chosen(second.opens(1))
    in_step(directors, last)
    second.sh("ipvsadm --set 900 0 0")
    assert first.servers(its) == before and third.servers(its) == second.servers(its)
    assert (
        max(int(line.split()[8]) for line in first.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout.splitlines()[1:])
        < 1100
    )


def test_wrong_settings_change_nothing(directors):
    first = directors[0]
    own, other = first.address, directors[1].address
    for wrong in (
        (own, [own]),
        (own, [other, other]),
        (own, ["224.0.0.81"]),
        (own, ["2001:db8::1"]),
        (own, [other], b"short"),
        (None, [other]),
    ):
        assert first.peers.set(*wrong) == errno.EINVAL, wrong
    assert first.peers.set(own, [f"10.77.1.{n}" for n in range(1, 18)]) == errno.E2BIG
    assert first.peers.is_whole()
    first.sh("ipvsadm --stop-daemon master")
    assert not first.peers.get()["peers"] and first.peers.set(own, [other]) == errno.ESRCH
    first.sh("ipvsadm --start-daemon master --mcast-interface eth0 --syncid 5")
    log = subprocess.run(["dmesg"], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert not [line for line in log.splitlines() if "WARNING" in line or "BUG:" in line]
