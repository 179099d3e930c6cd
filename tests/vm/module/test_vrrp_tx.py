# SPDX-License-Identifier: GPL-2.0-or-later
"""Our module sends the adverts of a master whose lvsd stalls, crashes or restarts. The machine's clock counts instructions, so
the times are those of a quiet computer."""

import errno
import os
import re
import signal
import socket
import struct
import time

import pytest

from kmod.vm import nl, wire
from labkit import ipsec
from labkit.director import Director
from labkit.paths import ROOT
from labkit.routers import DIRECTORS, VIP, VIP6, Changes, config, holds, instance, wait_master, wait_resumed
from labkit.waiting import leaps_of_at_most, wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 1200}
pytestmark = pytest.mark.timeout(9000)  # the machine's timeout is in real time, and ends a test that hangs

SO_TIMESTAMPNS, ETH_P_ALL, VRRP = 35, 3, 112
BOTH = (f"{VIP}/24", f"{VIP6}/64")
INTERVAL = (
    "500ms" if os.uname().release.endswith("-debug") else "10ms"
)  # test_kernel_debug.py runs tests that measure no time


class Adverts:
    """The times at which adverts of the first director reach the second, by IP version."""

    def __init__(self, node):
        self.socket = node.in_namespace(
            lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        )
        self.socket.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, 33, 16 << 20)  # SO_RCVBUFFORCE
        self.socket.setblocking(False)
        self.times = {4: [], 6: []}
        self.senders = {4: set(), 6: set()}

    def read(self) -> "Adverts":
        while True:
            try:
                frame, notes, _, (_, _, kind, *_) = self.socket.recvmsg(200, 64)
            except BlockingIOError:
                return self
            version = frame[14] >> 4
            if kind != socket.PACKET_OUTGOING and version in self.times and frame[23 if version == 4 else 20] == VRRP:
                seconds, nanoseconds = struct.unpack("qq", notes[0][2])
                self.times[version].append(seconds + nanoseconds / 1e9)
                self.senders[version].add(frame[6:12])

    def until(self, moment: float) -> None:
        wait_for(
            lambda: all(times and times[-1] > moment for times in self.read().times.values()), 20, "the adverts go on"
        )

    def longest_gap_ms(self) -> float:
        return 1000 * max(
            after - before for times in self.read().times.values() for before, after in zip(times, times[1:])
        )


@pytest.fixture(scope="module", autouse=True)
def steady_clock():
    with leaps_of_at_most(0.0005):
        yield


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(DIRECTORS)
    cluster["d1"].run(["modprobe", "ip_vs"])
    return cluster


def pair(cluster, lease="10s", extra=lambda other: "") -> tuple[Director, Director]:
    def text(priority, other):
        return f'[global]\nrestart_lease = "{lease}"\n' + config(
            priority, interval=INTERVAL, addresses=BOTH, extra=extra(cluster[other])
        )

    first = Director(cluster["d1"], text(150, "d2")).start()
    first.wait_routers("master")
    second = Director(cluster["d2"], text(100, "d1")).start()
    wait_for(lambda: instance(second)["master"] and instance(second, family="ipv6")["master"], 20, "the second follows")
    return first, second


def assert_nothing_moved(first, second, adverts, changes):
    adverts.until(time.time() + 0.1)
    print(f"the longest time between two adverts was {adverts.longest_gap_ms():.1f} ms")
    assert adverts.longest_gap_ms() <= 15
    assert [len(senders) for senders in adverts.senders.values()] == [1, 1], "all adverts come from one MAC address"
    assert changes.removed() == []
    for family in ("ipv4", "ipv6"):
        assert [instance(first, family=family)[key] for key in ("state", "transitions", "stalls")] == ["master", 1, 0]
        assert [instance(second, family=family)[key] for key in ("transitions", "ignored")] == [0, {}]


WAYS = {
    "multicast": lambda other: "",
    "virtual-mac": lambda other: "virtual_mac = true",
    "unicast": lambda other: f'peers = ["{other.address()}", "{other.address(6)}"]\n'
    f'source6 = "{DIRECTORS.named("d1" if other.name == "d2" else "d2").address(6)}"',
}


@pytest.mark.parametrize("way", WAYS)
def test_a_stall_of_150_ms_loses_nothing(cluster, way):
    first, second = pair(cluster, extra=WAYS[way])
    changes, adverts = Changes(first.node), Adverts(second.node)
    adverts.until(0)
    first.process.send(signal.SIGSTOP)
    adverts.until(time.time() + 0.15)
    first.process.send(signal.SIGCONT)
    assert_nothing_moved(first, second, adverts, changes)


@pytest.mark.parametrize("version", (4, 6))
def test_unicast_adverts_obey_ipsec(cluster, version):
    first, second = pair(cluster, extra=WAYS["unicast"])
    leg = ipsec.Leg(first.node, first.node.address(version), second.node, second.node.address(version), VRRP)
    assert second.stop() == 0
    first.process.send(signal.SIGSTOP)
    with ipsec.policies(first.node, f"policy add {leg.selector()} dir out action block"), ipsec.no_plain_packets(leg):
        wait_for(
            lambda: ipsec.counter(first.node, "XfrmOutPolBlock") > 0, 10, "the policy stops the adverts of the module"
        )
    first.process.send(signal.SIGCONT)


def test_a_crash_and_a_restart_lose_nothing(cluster):
    first, second = pair(cluster)
    changes, adverts = Changes(first.node), Adverts(second.node)
    adverts.until(0)
    first.kill()
    wait_resumed(first.start())
    wait_resumed(first.restart())
    assert_nothing_moved(first, second, adverts, changes)


def test_one_that_is_gone_for_good_is_replaced_after_the_lease(cluster):
    first, second = pair(cluster, lease="500ms")
    adverts = Adverts(second.node)
    first.process.send(signal.SIGSTOP)
    stopped = time.time()
    wait_for(lambda: holds(second.node), 20, "the second director takes over")
    assert instance(second)["since_us"] / 1e6 - stopped == pytest.approx(0.5 + 0.036, abs=0.03)
    assert adverts.read().times[4][-1] - stopped == pytest.approx(0.49, abs=0.02)
    first.process.send(signal.SIGCONT)
    wait_for(lambda: instance(first)["stalls"] == 1, 10, "the first director knows that it was silent")


def test_the_module_falls_silent_before_a_better_master(cluster):
    first, second = pair(cluster)
    first.process.send(signal.SIGSTOP)
    second.accept(second.config.read_text().replace("priority = 100", "priority = 200"))
    second.wait_routers("master")
    adverts = Adverts(second.node)
    sent = instance(second)["adverts_sent"]
    wait_for(lambda: instance(second)["adverts_sent"] > sent + 10, 10, "ten intervals have passed")
    assert adverts.read().times == {4: [], 6: []}
    first.process.send(signal.SIGCONT)
    wait_master(second.node, first.node)


def test_a_stop_ends_the_lease(cluster):
    first, second = pair(cluster)
    assert first.stop() == 0
    second.wait_routers("master", 2)
    assert instance(second)["master_conflicts"] == 0


# ---- the commands, without lvsd


def number_of(name: str) -> int:
    """A command or attribute of uapi/lvsd_ipvs.h."""
    names = re.findall(
        rf"^\tLVSD_IPVS_({name.partition('_')[0]}_\w+),", (ROOT / "ipvs/kmod/uapi/lvsd_ipvs.h").read_text(), re.M
    )
    return names.index(name)


def advert(source: str, destination: str, vrid: int = 51) -> bytes:
    """Its checksum of VRRP is wrong, which the module does not check in the adverts that it sends."""
    body = struct.pack("!BBBBHH", 0x31, vrid, 100, 0, 1, 0)
    if ":" in source:
        return (
            struct.pack("!IHBB", 6 << 28, len(body), VRRP, 255)
            + b"".join(socket.inet_pton(socket.AF_INET6, one) for one in (source, destination))
            + body
        )
    return (
        struct.pack("!BBHHHBBH", 0x45, 0, 20 + len(body), 0, 0, 255, VRRP, 0)
        + socket.inet_aton(source)
        + socket.inet_aton(destination)
        + body
    )


@pytest.fixture
def ask(cluster):
    """ask(command, ATTRIBUTE=value...) returns the errno."""
    family, index = cluster["d1"].in_namespace(lambda: (nl.Generic("LVSD_IPVS"), socket.if_nametoindex("eth0")))

    def call(command: str, **values) -> int:
        values = (
            {"IFINDEX": index, "ROUTER": 51} | ({"INTERVAL": 1000, "LEASE": 60000} if command == "SET" else {}) | values
        )
        return family.ask(
            number_of(f"CMD_{command}_BEAT"),
            [
                (number_of(f"ATTR_BEAT_{name}"), value if isinstance(value, bytes) else struct.pack("=I", value))
                for name, value in values.items()
                if value is not None
            ],
        )[0]

    yield call
    family.close()


@pytest.mark.short
def test_commands_that_are_wrong_change_nothing(cluster, ask):
    good = advert(cluster["d1"].address(), "224.0.0.18")
    large = good[:2] + struct.pack("!H", 2000) + good[4:] + bytes(2000 - len(good))
    for values, error in [
        ({}, errno.EINVAL),
        ({"PACKETS": b""}, errno.EINVAL),
        ({"PACKETS": good[:-4]}, errno.EINVAL),
        ({"PACKETS": good + good[:8]}, errno.EINVAL),
        ({"PACKETS": good, "ROUTER": 52}, errno.EINVAL),
        ({"PACKETS": good, "ROUTER": 0x100 + 51}, errno.EINVAL),
        ({"PACKETS": good, "LEASE": None}, errno.EINVAL),
        ({"PACKETS": good[:9] + b"\x11" + good[10:]}, errno.EINVAL),
        ({"PACKETS": large}, errno.EMSGSIZE),
        ({"PACKETS": good, "INTERVAL": 9}, errno.ERANGE),
        ({"PACKETS": good, "IFINDEX": 999}, errno.ENODEV),
    ]:
        assert ask("SET", **values) == error, values
    assert (ask("GET"), ask("DEL")) == (errno.ESRCH, errno.ESRCH)
    assert (ask("SET", PACKETS=good), ask("GET"), ask("DEL"), ask("GET")) == (0, 0, 0, errno.ESRCH)


@pytest.mark.short
def test_commands_make_the_module_speak_until_its_namespace_ends(cluster, ask):
    here, there = cluster["d1"], cluster["d2"]
    for to4, to6, mac in [
        ("224.0.0.18", "ff02::12", None),
        ("224.0.0.18", "ff02::12", bytes.fromhex("00005e000133")),
        (there.address(), there.address(6), None),
    ]:
        assert ask("SET", PACKETS=advert(here.address(), to4), MAC=mac) == 0
        assert ask("SET", PACKETS=advert(here.address(6), to6), MAC=mac, ROUTER=0x100 + 51) == 0
        adverts = Adverts(there)
        adverts.until(0)
        assert mac is None or adverts.senders == {4: {mac}, 6: {mac}}


def rival(source: str, destination: str, body: bytes, pseudo_header: bool, damage: int = 0) -> bytes:
    """An IP packet with the VRRP message `body`, into which it writes the checksum."""
    start = wire.pseudo(wire.address(source), wire.address(destination), VRRP, len(body)) if pseudo_header else 0
    checksum = struct.pack("!H", wire.internet_checksum(body, start) ^ damage)
    return wire.ip(source, destination, wire.raw(VRRP, body[:6] + checksum + body[8:]), ttl=255)


@pytest.mark.parametrize("family, version, pseudo_header", [(4, 3, True), (4, 3, False), (6, 3, True), (4, 2, False)])
def test_commands_yield_only_to_an_advert_that_lvsd_would_accept(cluster, ask, family, version, pseudo_header):
    here, there = cluster["d1"].address(family), cluster["d2"].address(family)
    interval = int(INTERVAL.removesuffix("ms"))

    def body(first=version << 4 | 1, priority=200, count=1, timing=b"\1\1", password=b"secret\0\0") -> bytes:
        return (
            bytes([first, 51, priority, count])
            + timing
            + bytes(2)
            + bytes(4 if family == 4 else 16)
            + (password if version == 2 else b"")
        )

    wrong = {
        "version": body(first=(5 - version) << 4 | 1),
        "type": body(first=version << 4 | 2),
        "length": body(count=2),
        "interval": body(timing=b"\1\2" if version == 2 else bytes(2)),
    }
    if version == 2:
        wrong |= {"password": body(password=b"another\0"), "authentication": body(timing=b"\0\1")}
    ignored = {what: rival(there, here, message, pseudo_header) for what, message in wrong.items()}
    ignored["checksum"] = rival(there, here, body(), pseudo_header, damage=1)
    if family == 6 or version == 2:
        ignored["kind of checksum"] = rival(there, here, body(), not pseudo_header)

    adverts = Adverts(cluster["d2"])
    own = rival(here, "224.0.0.18" if family == 4 else "ff02::12", body(priority=100), pseudo_header)
    assert ask("SET", PACKETS=own, ROUTER=51 + 0x100 * (family == 6), INTERVAL=interval) == 0
    with cluster["d2"].in_namespace(
        lambda: socket.socket(socket.AF_INET if family == 4 else socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_RAW)
    ) as sender:
        for what, packet in ignored.items():
            sender.sendto(packet, (here, 0))
            enough = len(adverts.read().times[family]) + 3
            wait_for(
                lambda: len(adverts.read().times[family]) >= enough,
                10,
                f"the adverts go on after one with a wrong {what}",
            )
        sender.sendto(rival(there, here, body(), pseudo_header), (here, 0))
        wait_for(
            lambda: time.time() - adverts.read().times[family][-1] > 4 * interval / 1000, 10, "the module falls silent"
        )
