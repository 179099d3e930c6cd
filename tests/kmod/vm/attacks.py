#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Attacks of a stranger on a director, each with its bound.

    tests/lab run --ipvs bundled --icount --memory 2048 -- tests/kmod/vm/attacks.py [--only PATTERN]

The machine counts instructions: one is one nanosecond of its clock, which is more than it takes on real processors, so
that a bound in microseconds holds there as well. `kernel-load`, which `lab test` builds, makes the packets, and tells how
long the kernel has kept its only processor from the first of all threads: that is the longest time with bottom halves
off, for in a preemptible kernel nothing else keeps it. If a pause exceeds its bound, the output has the task and the
kernel's stack at that moment.

The debug kernel (`--kernel debug`, without `--icount`) needs many times as long for everything. There the attacks are
smaller, and the bounds that depend on the speed of the machine (`timed`) are only shown.
"""

import argparse
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

from kmod.vm import nl, stage
from kmod.vm.case import DROUTE, PERSISTENT, VIP, Case, matching
from kmod.vm.siege import HALF_OPEN, besiege
from kmod.vm.stage import CLIENTS, SERVERS
from kmod.vm.wire import ACK, FIN, SYN, ip, tcp
from labkit.waiting import leaps_of_at_most

MANY = 65000  # connections of one client's port: as many as a virtual address has ports
LONGEST = 200  # microseconds with bottom halves off
STACKS = 5  # so many longer pauses are shown
TRACING = Path("/sys/kernel/tracing")
GET_LIMITS, GET_FAST, FAST_PACKETS = 4, 8, 27
LIMITS = {14: "connections", 15: "most", 16: "refused", 17: "displaced", 18: "delayed"}
ATTACKS: dict[str, object] = {}


def attack(function):
    ATTACKS[function.__name__] = function
    return function


def nothing_is_queued() -> bool:
    """The debug kernel handles packets more slowly than they are sent."""
    return all(int(line.split()[11], 16) == 0 for line in Path("/proc/net/softnet_stat").read_text().splitlines())


class Field(Case):
    """A director under attack. A bound that does not hold is told, and the others are still looked at."""

    def __init__(self, name: str, world: stage.World, load: str):
        super().__init__(name, stage.Director(world))
        self.load = load
        self.failed: list[str] = []
        self.is_slow = os.uname().release.endswith("-debug")
        self.many = MANY // 32 if self.is_slow else MANY

    def at_most(self, what: str, value: float, bound: float, timed: bool = False) -> None:
        self._judge(f"{what}: {value:.6g}, at most {bound:.6g}", value <= bound, timed)

    def at_least(self, what: str, value: float, bound: float, timed: bool = False) -> None:
        self._judge(f"{what}: {value:.6g}, at least {bound:.6g}", value >= bound, timed)

    def _judge(self, text: str, good: bool, timed: bool) -> None:
        verdict = "ok" if good else "slow" if timed and self.is_slow else "FAIL"
        print(f"{verdict:4} {self.name}: {text}", flush=True)
        if verdict == "FAIL":
            self.failed.append(text)

    def syns(self, kind: str, first: int, count: int) -> None:
        """Sends them. The clock does not leap while the host opens and closes kernel-load: the module would forget them."""
        with leaps_of_at_most(0):
            self.measure_syns(kind, first, count)

    def measure_syns(self, kind: str, first: int, count: int, processes: contextlib.ExitStack | None = None) -> float:
        """Sends them, as kernel-load says, and returns the instructions for each. kernel-load ends only with `processes`."""
        source = CLIENTS[0] if kind == "ports" else "11.0.0.0"
        mac = ":".join(f"{octet:02x}" for octet in stage.DIRECTOR_MAC["cl"])
        with self.unseen():
            command = [self.load, "syn", self.director.outside["cl"], mac, source, VIP, str(first), str(count), kind]
            if processes is None:
                result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
            else:
                result = processes.enter_context(
                    subprocess.Popen(
                        command,
                        stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE,
                        text=True,
                        env={**os.environ, "LOAD_STAYS": "1"},
                    )
                ).stdout.readline()
            assert not self.is_slow or stage.wait_until(nothing_is_queued, 120, 0.1)
        return int(result) / count

    @contextlib.contextmanager
    def unseen(self):
        """The socket that sees everything keeps next to nothing of a flood: the kernel pauses when megabytes are freed at once."""
        seen = self.director.world.packet
        seen.setsockopt(socket.SOL_SOCKET, stage.SO_RCVBUFFORCE, 0)
        yield
        seen.setsockopt(socket.SOL_SOCKET, stage.SO_RCVBUFFORCE, stage.CAPTURED)
        timeout = seen.gettimeout()
        seen.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while True:
                seen.recv(stage.VNET_HEADER)
        seen.settimeout(timeout)

    def numbers(self, command: int, flags: int = 0) -> list[dict[int, int]]:
        """The attributes of each reply of our own family."""
        with self.director.inside(), contextlib.closing(nl.Generic("LVSD_IPVS")) as family:
            code, replies = family.ask(command, flags=flags)
        assert not code, code
        return [{kind: int.from_bytes(data, sys.byteorder) for kind, data in nl.parse(body[4:])} for _, body in replies]

    def limits(self) -> dict[str, int]:
        return {LIMITS[kind]: number for kind, number in self.numbers(GET_LIMITS)[0].items() if kind in LIMITS}

    def fast(self) -> int:
        """Packets that took the fast path."""
        return sum(service[FAST_PACKETS] for service in self.numbers(GET_FAST, nl.DUMP))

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
def stacks_at_alarms():
    """Meanwhile the kernel records its stack whenever it raises SIGALRM. Yields a function that returns these records."""

    def trigger(text: str) -> None:
        stage.write(f"{TRACING}/events/signal/signal_generate/trigger", text)

    stage.write(f"{TRACING}/trace", "")
    trigger(f"stacktrace:{STACKS} if sig == {signal.SIGALRM:d}")
    try:
        yield lambda: "".join(line for line in (TRACING / "trace").read_text().splitlines(True) if line[0] != "#")
    finally:
        trigger("!stacktrace")


@contextlib.contextmanager
def watched(field: Field, when: str):
    """The longest time that the kernel kept the processor. The watcher has a price: not for long."""
    if field.is_slow:
        yield
        return
    with stacks_at_alarms() as stacks:
        with subprocess.Popen(
            [field.load, "late", str(LONGEST)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as watcher:
            watcher.stdout.readline()  # it has begun
            yield
            longest = int(watcher.communicate()[0]) / 1000
        field.at_most(f"longest time with bottom halves off, microseconds, {when}", longest, LONGEST)
        if longest > LONGEST:
            print(f"who kept the processor:\n{stacks()}", flush=True)


@contextlib.contextmanager
def pages_freed_in_short_runs(field: Field):
    """Linux 6.1 frees ever longer runs of pages unless lvs_free.h prevents it. `watched` cannot see that, because main() has
    shortened the list of free pages. So this counts the runs of work items that exceed the kernel's shortest, 63 pages.
    """
    if field.is_slow or not os.uname().release.startswith("6.1."):
        yield
        return
    event = TRACING / "events/kprobes/free_run"
    stage.write(f"{TRACING}/kprobe_events", "p:free_run free_pcppages_bulk pages=%si:s32")
    stage.write(f"{event}/trigger", 'hist:keys=pages if comm ~ "kworker*"')
    yield
    runs = {
        int(pages): int(count) for pages, count in re.findall(r"(\d+) } hitcount: +(\d+)", (event / "hist").read_text())
    }
    for path in (event / "trigger", TRACING / "kprobe_events"):
        path.write_text("")
    long = sum(count for pages, count in runs.items() if pages > 63)  # the frees of other tasks lengthen a few
    field.at_most(
        f"long runs among {sum(runs.values())} runs of freed pages, percent", 100 * long / sum(runs.values()), 50
    )


def life(field: Field, kind: str) -> dict[str, float]:
    """Instructions for each of many connections: made, listed, and ended by time."""
    begun = time.monotonic()
    # The sender ends after the watcher: the kernel frees the pages of a process with interrupts off, for up to 250 microseconds.
    with contextlib.ExitStack() as processes, watched(field, f"made and listed, {kind}"):
        cost = {"make": field.measure_syns(kind, 1, field.many, processes)}
        with field.director.inside(), open("/proc/thread-self/net/ip_vs_conn", "rb", buffering=0) as listing:
            before = time.monotonic_ns()
            # In pieces: the kernel pauses when any program frees megabytes at once.
            lines = sum(piece.count(b"\n") for piece in iter(lambda: listing.read(4096), b"")) - 1
            cost["list"] = (time.monotonic_ns() - before) / lines
    assert lines >= field.many, lines
    time.sleep(max(0.0, begun + HALF_OPEN - 0.5 - time.monotonic()))
    with watched(field, f"ended, {kind}"):
        field.until_left(field.many // 100)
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
        field.at_most(f"to {what}, against different clients", value / usual[what], 1.5, timed=True)


def sweep(field: Field) -> None:
    with pages_freed_in_short_runs(field), watched(field, "swept"):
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
    field.syns("clients", 256, field.many)
    sweep(field)
    field.at_least("the established connection passes", field.passes(1), 1)


@attack
def swept_client(field):
    """The sweep over the connections of one client's port."""
    field.sysctl("conn_max", 4 * MANY)
    field.cluster(("tcp", VIP, 0), SERVERS[:4], flags=PERSISTENT, timeout=60, netmask=0)
    field.syns("ports", 1, field.many)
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
    """SYNs from addresses that nobody has, many times what the director can schedule, and honest clients meanwhile."""
    room = 20000
    calm = besiege(field.load, room, 0)
    for times in (10,) if field.is_slow else (10, 50):
        seen = besiege(field.load, room, times)
        field.at_least(
            f"{times} times: SYNs a second", seen.syns / seen.seconds, 0.98 * times * room / HALF_OPEN, timed=True
        )
        field.at_most(
            f"{times} times: lost while established connections exchanged {seen.exchanged} bytes",
            seen.lost,
            calm.lost,
            timed=True,
        )
        field.at_least(f"{times} times: honest clients that are served, percent", seen.served(), 90, timed=True)
        field.at_most(f"{times} times: connections", seen.connections, room)


@attack
def forged_syns(field):
    """In a flood, a SYN that comes only once costs no connection, and the client that repeats it gets one."""
    field.cluster(("tcp", VIP, 80), SERVERS[:1])
    field.sysctl("conn_max", 20000)
    field.syns("clients", 256, 6000)
    time.sleep(1)
    field.syns("clients", 10000, 1000)
    field.at_least("openings that cost no connection", field.limits()["delayed"], 990, timed=True)
    field.at_most("a first try gets in", field.open(1), 0, timed=True)
    time.sleep(1)
    field.at_least("the second gets in", field.open(1), 1, timed=True)


@attack
def pulses(field):
    """A flood that comes once a second, as the tries of a client do. Clients begin at every moment of that second."""
    field.cluster(("tcp", VIP, 80), SERVERS[:1])
    field.sysctl("conn_max", 1000)
    ports, served = range(100, 110), set()
    for second in range(4):
        begun = time.monotonic()
        field.syns("clients", 256 + 1500 * second, 1500)
        for place, port in enumerate(ports):
            time.sleep(max(0.0, begun + (place + 1) / len(ports) - time.monotonic()))
            if second >= 2 and port not in served and field.open(port):
                served.add(port)
    field.at_least("openings that cost no connection", field.limits()["delayed"], 1, timed=True)
    # The flood overwrites the first try of one client in 1,400.
    field.at_least(f"of {len(ports)} clients get in with their second try", len(served), len(ports) - 1, timed=True)


@attack
def bystanders(field):
    """Other traffic must not pay for the fast path of a single thin flow, and that flow gets it back."""

    def is_fast() -> bool:
        before = field.fast()
        assert all(field.passes(1) for _ in range(4))
        return field.fast() > before

    field.cluster(("tcp", VIP, 80), SERVERS[:1])
    assert field.open(1) and stage.wait_until(is_fast, 10, 0.2)
    field.at_most(
        "the fast path is given up without other traffic", stage.wait_until(lambda: not is_fast(), 12, 0.2), 0
    )
    field.syns("ports", 1000, 4000)  # to ports without a service
    field.at_least(
        "it is given up for a while beside much of it", stage.wait_until(lambda: not is_fast(), 10, 0.2), 1, timed=True
    )
    field.at_least("it is back", stage.wait_until(is_fast, 40, 0.2), 1)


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
    field.at_least("refused while all are fresh", field.limits()["refused"], 1, timed=True)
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
    names = matching(ATTACKS, [options.only])
    subprocess.run(["modprobe", "-a", "ip_vs", "veth"], check=True)
    # Huge pages are off, because khugepaged copies 2 MiB of some process under a spin lock, whenever it likes.
    for path, value in (("debug/sched/preempt", "full"), ("mm/transparent_hugepage/enabled", "never")):
        if Path("/sys/kernel", path).exists():  # the debug kernel is like that anyway
            stage.write(f"/sys/kernel/{path}", value)
    # If the CPU's list of free pages has just overflowed, the next free of two to eight pages empties the whole list, with
    # interrupts off. Any process that exits can cause that. The usual 1,900 pages take 500 microseconds; the least, 252, take 70.
    stage.write("/proc/sys/vm/percpu_pagelist_high_fraction", 1 << 20)
    stage.prepare_machine()
    world, failed = stage.World(), 0
    for name in names:
        field = Field(name, world, options.load)
        ATTACKS[name](field)
        field.director.close()
        failed += len(field.failed)
    print(f"{failed} bounds do not hold" if failed else "every bound holds")
    return failed != 0


if __name__ == "__main__":
    sys.exit(main())
