#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Attacks of a stranger on a director, each with its bound.

    tests/lab run --ipvs bundled --icount --memory 2048 -- tests/kernel/attacks.py [--only PATTERN]

The machine counts instructions: one is one nanosecond of its clock, which is more than it takes on real processors, so
that a bound in microseconds holds there as well. `kernel-load`, which `lab test` builds, makes the packets, and tells how
long the kernel has kept its only processor from the first of all threads: that is the longest time with bottom halves
off, for in a preemptible kernel nothing else keeps it.
"""

import argparse
import contextlib
import fnmatch
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

import nl  # noqa: E402  (the path comes first)
import stage  # noqa: E402
from case import DROUTE, PERSISTENT, VIP, Case  # noqa: E402
from stage import CLIENTS, SERVERS  # noqa: E402
from wire import ACK, FIN, SYN, ip, tcp  # noqa: E402

MANY = 65000  # connections of one client's port: as many as a virtual address has ports
HALF_OPEN = 60  # seconds that a half-open connection lives
LONGEST = 200.0  # microseconds with bottom halves off
GET_LIMITS = 4
LIMITS = {14: "connections", 15: "most", 16: "refused", 17: "displaced", 18: "delayed"}
ATTACKS: dict[str, object] = {}


def attack(function):
    ATTACKS[function.__name__] = function
    return function


class Field(Case):
    """A director under attack. A bound that does not hold is told, and the others are still looked at."""

    def __init__(self, name: str, world: stage.World, load: str):
        super().__init__(name, stage.Director(world))
        self.load = load
        self.failed: list[str] = []

    def at_most(self, what: str, value: float, bound: float) -> None:
        good = value <= bound
        print(f"{'ok  ' if good else 'FAIL'} {self.name}: {what}: {value:.6g}, at most {bound:.6g}", flush=True)
        if not good:
            self.failed.append(what)

    def at_least(self, what: str, value: float, bound: float) -> None:
        good = value >= bound
        print(f"{'ok  ' if good else 'FAIL'} {self.name}: {what}: {value:.6g}, at least {bound:.6g}", flush=True)
        if not good:
            self.failed.append(what)

    def syns(self, kind: str, first: int, count: int) -> float:
        """Sends them, as kernel-load says, and returns the instructions for each."""
        source = CLIENTS[0] if kind == "ports" else "11.0.0.0"
        mac = ":".join(f"{octet:02x}" for octet in stage.DIRECTOR_MAC["cl"])
        done = subprocess.run([self.load, "syn", self.director.outside["cl"], mac, source, VIP, str(first), str(count), kind],
                              stdout=subprocess.PIPE, text=True, check=True)
        self.forget_packets()
        return int(done.stdout) / count

    def forget_packets(self) -> None:
        """The socket that sees everything must have room for the next packet that is waited for."""
        seen = self.director.world.packet
        timeout = seen.gettimeout()
        seen.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while True:
                seen.recv(stage.VNET_HEADER)
        seen.settimeout(timeout)

    def limits(self) -> dict[str, int]:
        with self.director.inside(), contextlib.closing(nl.Generic("LVSD_IPVS")) as family:
            code, replies = family.ask(GET_LIMITS)
        assert not code, code
        return {LIMITS[kind]: int.from_bytes(data, sys.byteorder) for kind, data in nl.parse(replies[0][1][4:]) if kind in LIMITS}

    def until_left(self, count: int) -> None:
        assert stage.wait_until(lambda: self.limits()["connections"] <= count, 300, 1), self.limits()

    def open(self, port: int, client: str = CLIENTS[0]) -> bool:
        """A whole handshake; does the server see it?"""
        self.send(ip(client, VIP, tcp(port, 80, SYN)))
        self.reply(ip(SERVERS[0], client, tcp(80, port, SYN | ACK)))
        return self.passes(port, client)

    def passes(self, port: int, client: str = CLIENTS[0], flags: int = ACK) -> bool:
        """Does a packet of the client leave for a server?"""
        out = self.send(ip(client, VIP, tcp(port, 80, flags)))
        return any(packet[12:16] == socket.inet_aton(client) for packet in out if packet[:1] == b"\x45")

    def finish_one(self, port: int) -> None:
        self.passes(port, flags=FIN | ACK)
        self.reply(ip(SERVERS[0], CLIENTS[0], tcp(80, port, FIN | ACK)))
        self.passes(port)


@contextlib.contextmanager
def watched(field: Field, when: str):
    """The longest time that the kernel kept the processor. The watcher has a price: not for long."""
    with subprocess.Popen([field.load, "late"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as watcher:
        yield
        said, _ = watcher.communicate()
    field.at_most(f"longest time with bottom halves off, microseconds, {when}", int(said) / 1000, LONGEST)


def life(field: Field, kind: str) -> dict[str, float]:
    """Instructions for each of many connections: made, listed, and ended by time."""
    begun = time.monotonic()
    with watched(field, f"made and listed, {kind}"):
        cost = {"make": field.syns(kind, 1, MANY)}
        with field.director.inside():
            before = time.monotonic_ns()
            lines = Path("/proc/thread-self/net/ip_vs_conn").read_bytes().count(b"\n") - 1
            cost["list"] = (time.monotonic_ns() - before) / lines
    assert lines >= MANY, lines
    time.sleep(max(0.0, begun + HALF_OPEN - 0.5 - time.monotonic()))
    with watched(field, f"ended, {kind}"):
        field.until_left(MANY // 100)
    field.until_left(0)
    return cost


@attack
def one_client(field):
    """All connections that one port of a client can have with one address, against as many of different clients."""
    field.sysctl("conn_max", 4 * MANY)
    # One template for everybody: what is compared is connections.
    field.cluster(("tcp", VIP, 0), SERVERS[:4], flags=PERSISTENT, timeout=60, netmask=0)
    usual, one = life(field, "clients"), life(field, "ports")
    for what, value in one.items():
        field.at_most(f"to {what}, against different clients", value / usual[what], 1.5)


def sweep(field: Field) -> None:
    with watched(field, "swept"):
        field.sysctl("drop_entry", 3)
        time.sleep(3)
    time.sleep(20)
    field.at_most("left of the flood after 23 seconds", field.limits()["connections"], 10)


@attack
def drop_entry(field):
    """The sweep under a flood: bounded steps, and it empties."""
    field.sysctl("conn_max", 4 * MANY)
    field.cluster(("tcp", VIP, 80), SERVERS[:4], method=DROUTE)
    assert field.open(1)
    field.syns("clients", 256, MANY)
    sweep(field)
    field.at_least("the established connection passes", field.passes(1), 1)


@attack
def swept_client(field):
    """The sweep over the connections of one client's port."""
    field.sysctl("conn_max", 4 * MANY)
    field.cluster(("tcp", VIP, 0), SERVERS[:4], flags=PERSISTENT, timeout=60, netmask=0)
    field.syns("ports", 1, MANY)
    sweep(field)


@attack
def limit(field):
    """With room for five: who has finished makes room, who is there stays, and who is refused is counted."""
    field.cluster(("tcp", VIP, 80), SERVERS[:1])
    field.sysctl("conn_max", 5)
    for port in range(1, 5):
        assert field.open(port)
        field.finish_one(port)
    field.at_least("new clients after four that have finished", sum(field.open(port) for port in range(11, 16)), 5)
    field.at_most("refused until then", field.limits()["refused"], 0)
    field.at_most("a sixth gets in", field.open(16), 0)
    field.at_least("refused, as it is counted", field.limits()["refused"], 1)
    field.at_least("the five still pass", sum(field.passes(port) for port in range(11, 16)), 5)
    field.at_most("connections", field.limits()["connections"], 5)
    field.sysctl("conn_max", 0)
    field.at_least("with conn_max 0 the sixth gets in", field.open(16), 1)


@attack
def flood(field):
    """SYNs from addresses that nobody has, many times what there is room for, and honest clients among them."""
    room, honest = 20000, 40
    field.cluster(("tcp", VIP, 80), SERVERS[:1])
    field.sysctl("conn_max", room)
    established = range(1, 51)
    assert all(field.open(port) for port in established)
    lost = tried = 0
    waiting: dict[int, list[float]] = {}
    served = set()
    for turn in range(160):
        field.syns("clients", 256 + turn * 2500, 2500)
        lost += sum(not field.passes(port) for port in established)
        tried += len(established)
        if turn < 4 * honest and turn % 2 == 0 and len(waiting) < honest:
            waiting[1000 + turn] = [time.monotonic() + delay for delay in (0, 1, 3, 7)]
        for port, times in waiting.items():
            if port not in served and times and time.monotonic() >= times[0]:
                times.pop(0)
                if field.open(port):
                    served.add(port)
        time.sleep(0.1)
    told = field.limits()
    print(f"     {field.name}: {told}", flush=True)
    field.at_most(f"lost of {tried} packets of established connections", lost, 0)
    field.at_least(f"of {len(waiting)} honest clients get a connection, percent", 100 * len(served) / len(waiting), 90)
    field.at_most("connections", told["connections"], room)
    field.at_least("openings that cost no connection", told["delayed"], 1)


@attack
def handshakes(field):
    """Behind direct routing a forged SYN with a forged ACK is an established connection. New clients get in all the same."""
    forge_handshakes(field)


@attack
def templates(field):
    """The same with persistence, where each forged client leaves a template as well."""
    forge_handshakes(field, flags=PERSISTENT, timeout=600)


def forge_handshakes(field, **options) -> None:
    room = 5000
    field.cluster(("tcp", VIP, 80), SERVERS[:1], method=DROUTE, **options)
    field.sysctl("conn_max", room)
    assert field.passes(1, flags=SYN)
    for _ in range(12):
        assert field.passes(1)
        time.sleep(0.2)
    field.syns("handshakes", 256, 2 * room)
    field.at_least("refused while all are fresh", field.limits()["refused"], 1)
    field.at_most("connections", field.limits()["connections"], room)
    time.sleep(20)
    honest = sum(field.passes(port, flags=SYN) and field.passes(port) for port in range(100, 150))
    field.at_least("of 50 honest clients get a connection twenty seconds later", honest, 50)
    field.at_least("the one that was used for longer passes", field.passes(1), 1)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="*", metavar="PATTERN")
    parser.add_argument("--load", default=shutil.which("kernel-load"), help="the program that makes the packets")
    options = parser.parse_args()
    subprocess.run(["modprobe", "-a", "ip_vs", "veth"], check=True)
    Path("/sys/kernel/debug/sched/preempt").write_text("full\n", encoding="ascii")
    # khugepaged copies 2 MiB of some process under a spin lock, whenever it likes: that takes 260 microseconds here.
    # "never" also shrinks the lists of free pages of each CPU to a seventh, and then the kernel pauses for up to 520.
    Path("/sys/kernel/mm/transparent_hugepage/enabled").write_text("madvise\n", encoding="ascii")
    stage.prepare_machine()
    world, failed = stage.World(), 0
    for name, function in ATTACKS.items():
        if fnmatch.fnmatch(name, options.only):
            field = Field(name, world, options.load)
            function(field)
            field.director.close()
            failed += len(field.failed)
    print(f"{failed} bounds do not hold" if failed else "every bound holds")
    return failed != 0


if __name__ == "__main__":
    sys.exit(main())
