# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT on four active directors, with ECMP for requests and for replies (ipvs/kmod/packet/ACTIVE.md)."""

import contextlib
import os
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from socket import SOCK_DGRAM, SOCK_STREAM

import pytest

from labkit import active_fullnat as lab
from labkit import bgp
from labkit.active import ROUTER
from labkit.active_fullnat import SOURCE, VIP, VIP6
from labkit.cluster import Cluster
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 1800}

ALL = ("d1", "d2", "d3", "d4")
PATIENCE = 40
TCP_REPAIR = 19


def in_background(serve, connection: socket.socket) -> None:
    def run():
        with contextlib.suppress(OSError), connection:
            serve(connection)

    threading.Thread(target=run, daemon=True).start()


def echo(connection: socket.socket) -> None:
    while data := connection.recv(65536):
        connection.sendall(data)


def accept(listener: socket.socket) -> None:
    while True:
        in_background(echo, listener.accept()[0])


def answer(server: socket.socket) -> None:
    """The answer begins with the identity of the flow: the server's socket and the source port."""
    while (received := server.recvfrom(65536))[1]:
        data, sender = received
        server.sendto(struct.pack("HH", server.fileno(), sender[1]) + data, sender)


def talk(connection: socket.socket, size: int = 16) -> None:
    sent, got = os.urandom(size), b""
    connection.sendall(sent)
    while len(got) < size and (more := connection.recv(size)):
        got += more
    assert got == sent


def ask(flow: socket.socket, tries: int = 1, size: int = 0) -> bytes:
    """Returns the identity of the flow. An answer to another client is an error."""
    question = str(flow.getsockname()).encode() + bytes(size)
    flow.settimeout(PATIENCE / tries)
    for _ in range(tries):
        flow.send(question)
        with contextlib.suppress(TimeoutError):
            got = flow.recv(65536)
            assert got[4:] == question
            return got[:4]
    raise TimeoutError


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.directors = {"d1": lab.start(cluster["d1"])}
        self.listeners = [
            lab.listen(cluster[name], *where) for name in ("s1", "s2") for where in ((80,), (53, SOCK_DGRAM))
        ]
        self.listeners.append(lab.listen(cluster["s1"], 81))
        for each in self.listeners:
            in_background(accept if each.type == SOCK_STREAM else answer, each)
        lab.wait_until_well(self.directors.values())
        lab.spread(cluster, ["d1"], ["d1"])
        self.ask_often()
        self.directors |= {name: lab.start(cluster[name]) for name in ALL[1:]}
        lab.wait_until_well(self.directors.values())

    def ask_often(self) -> None:
        """Two calls draw some source ports twice."""

        def run():
            for _ in range(1000):
                with socket.socket(type=SOCK_DGRAM) as flow:
                    flow.connect((VIP, 53))
                    ask(flow)

        self.cluster["c1"].in_namespace(run)

    def socket(self, kind: int = SOCK_STREAM, address: str = VIP):
        made = self.cluster["c1"].in_namespace(
            lambda: socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
        )
        made.settimeout(PATIENCE)
        return made

    def connect(self, port: int = 80, address: str = VIP):
        made = self.socket(SOCK_DGRAM if port == 53 else SOCK_STREAM, address)
        made.connect((address, port))
        return made

    def entries(self, name: str) -> str:
        return self.cluster[name].in_namespace(Path("/proc/thread-self/net/ip_vs_conn").read_text)


@pytest.fixture(scope="module")
def running():
    lab.SHARE_UDP.write_text("1")
    with Cluster(lab.network(len(ALL))) as cluster:
        made = Site(cluster)
        yield made
        for each in made.listeners:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
    lab.SHARE_UDP.write_text("0")


@pytest.fixture
def site(running):
    lab.spread(running.cluster, ALL, ALL)
    return running


def test_the_status_promises_survival(site):
    for service in lab.status(site.directors["d1"])["services"]:
        assert "which all active directors announce" in str(service) and "will not survive" not in str(service)


def test_old_queries_get_no_answers_after_their_ports_went_to_a_new_member(site):
    lab.spread(site.cluster, ALL[1:], ["d1"])
    site.ask_often()


@pytest.mark.parametrize("address", [VIP, VIP6])
def test_connections_begin_and_end(site, address):
    for _ in range(24):
        with site.connect(address=address) as connection:
            talk(connection, 20000)
            connection.shutdown(socket.SHUT_WR)
            assert connection.recv(1) == b""


@pytest.mark.parametrize("size", [0, 4000])
def test_no_query_is_lost(site, size):
    for _ in range(24):
        with site.connect(53) as flow:
            ask(flow, size=size)


def test_privileged_ports_have_their_owners_too(site):
    for port in range(700, 716):
        with site.socket() as connection, site.socket(SOCK_DGRAM) as flow:
            for each, service in ((connection, 80), (flow, 53)):
                each.bind(("", port))
                each.connect((VIP, service))
            talk(connection)
            assert struct.unpack("HH", ask(flow))[1] < 1024


def test_no_changed_relay_reaches_the_client(site):
    relay_version, headers = 0x81, 28
    lab.spread(site.cluster, ["d1"], ["d2"])
    with (
        site.cluster["d1"].in_namespace(
            lambda: socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_UDP)
        ) as capture,
        site.connect(53) as flow,
    ):
        capture.settimeout(PATIENCE)
        ask(flow)
        while (relay := capture.recv(65536)[headers:])[0] != relay_version:
            pass
        changed = [relay[:at] + bytes([relay[at] ^ 1]) + relay[at + 1 :] for at in range(len(relay))]
        for name, datagrams in (
            ("d2", [*changed, relay[:1], relay[:-1], relay + bytes(9000)]),
            ("d3", [relay]),
            ("c1", [relay]),
        ):
            with site.cluster[name].in_namespace(lambda: socket.socket(type=SOCK_DGRAM)) as forger:
                for each in datagrams:
                    forger.sendto(each, ("10.77.0.2", 8848))
        with site.connect(53) as later:  # its answer is relayed behind them
            ask(later)
        ask(flow, size=1)


def test_a_refused_connection_goes_to_the_other_server_and_ports_return(site):
    """Each director has 8 ports, so the others still have a copy of the former client."""
    ports = Path("/sys/module/ip_vs/parameters/source_ports")
    before = ports.read_text()
    ports.write_text("32")
    try:
        for number in range(96):
            with site.connect(81) if number < 8 else wait_for(
                lambda: site.connect(81), PATIENCE, "a port is spare"
            ) as connection:
                talk(connection)
                talk(connection)
    finally:
        ports.write_text(before)


def test_an_upload_continues_wherever_its_two_directions_move(site):
    lab.spread(site.cluster, ["d1"], ["d2"])
    with site.connect() as connection:
        for requests, replies in (("d1", "d2"), ("d1", "d3"), ("d4", "d3"), ("d3", "d4"), ("d2", "d1")):
            lab.spread(site.cluster, [requests], [replies])
            for _ in range(12):
                talk(connection, 50000)


def test_a_connection_that_no_director_knows_is_reset(site):
    with site.socket() as connection:
        connection.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
        connection.connect((VIP, 80))
        connection.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 0)
        with pytest.raises(ConnectionResetError):
            talk(connection)


def test_a_director_without_the_record_resets_nothing(site):
    deaf = site.cluster["d3"]
    lab.spread(site.cluster, ["d1"], ["d1"])
    # It drops the datagrams that have a batch of records.
    deaf.run(
        [
            "nft",
            "add table ip t; add chain ip t c { type filter hook input priority 0; };"
            "add rule ip t c udp dport 8848 udp length > 80 @th,64,8 2 drop",
        ]
    )
    try:
        with site.connect() as connection:
            lab.spread(site.cluster, ["d3"], ["d3"])
            talk(connection, 20000)
            assert f" {connection.getsockname()[1]:04X} C633640A 0050 " not in site.entries("d3")
    finally:
        deaf.run(["nft", "delete table ip t"])


@pytest.mark.timeout(1200)
def test_no_connection_breaks_while_each_director_is_killed_in_turn(site):
    cluster, bfd_ms, ends = site.cluster, 500, threading.Event()

    def carried_by(names) -> None:
        hops = {cluster[name].address() for name in names}
        for address in (VIP, SOURCE):
            wait_for(lambda: bgp.next_hops(cluster["r"], address) == hops, 120, f"the router uses {names}", interval=1)

    def use_long_flows() -> None:
        for connection in connections:
            talk(connection)
        assert [ask(flow, tries=40) for flow in flows] == identities

    def use_new_flow(port: int) -> None:
        with site.connect(port) as new:
            ask(new, tries=40) if port == 53 else talk(new)

    def repeat(pause: float, act, *arguments) -> int:
        count = 0
        while not ends.wait(pause):
            act(*arguments)
            count += 1
        return count

    for address in (VIP, SOURCE):
        cluster["r"].run(["ip", "route", "del", address])
    bgp.start_on_router(cluster["r"], ROUTER, {cluster[name]: "bird" for name in ALL}, bfd_ms)
    for name in ALL:
        bgp.start_on_director(cluster[name], "bird", ROUTER, bfd_ms)
    carried_by(ALL)
    connections, flows, idle = ([site.connect(port) for _ in range(40)] for port in (80, 53, 80))
    identities = [ask(flow) for flow in flows]
    with ThreadPoolExecutor(16) as pool:
        try:
            long = pool.submit(repeat, 1, use_long_flows)
            new = [pool.submit(repeat, 0.5, use_new_flow, port) for port in (80, 53) * 4]
            ports = [f" {flow.getsockname()[1]:04X} C633640A 0035 " for flow in flows]
            for name in ALL:
                wait_for(
                    lambda: all(map(site.entries(name).__contains__, ports)),
                    PATIENCE,
                    f"{name} has the UDP flows",
                    interval=1,
                )
            for name in ALL:
                cluster.isolate(name)
                cluster[name].kill_all()
                carried_by(set(ALL) - {name})
                for connection in idle[:20]:
                    talk(connection)
                cluster.rebuild(name)
                site.directors[name] = lab.start(cluster[name])
                bgp.start_on_director(cluster[name], "bird", ROUTER, bfd_ms)
                carried_by(ALL)
        finally:
            ends.set()
    counts = [each.result() for each in new]
    print(f"{long.result()} rounds of 80 long flows, {sum(counts[::2])} new connections, {sum(counts[1::2])} queries")
    assert all(counts)
    use_long_flows()
    for connection in idle:
        talk(connection)
    for each in connections + flows + idle:
        each.close()
    lab.wait_until_well(site.directors.values())
