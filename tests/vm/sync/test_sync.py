# SPDX-License-Identifier: GPL-2.0-or-later
"""The synchronisation daemon of the running module, packet by packet.

`sync/` has the datagrams that the kernel's own module and ours send for the same connections. Each module is tested to send
what is recorded there, and to understand the datagrams of both. test_sync_stock.py runs these tests on the kernel's module.
To record them again: LVSD_RECORD=1 tests/lab run --rw tests/vm/sync/recorded ... -- pytest tests/vm/sync/test_sync.py, and the same with
the other file.
"""

import json
import os
import re
import struct
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from kmod.vm import stage, wire
from kmod.vm.case import VIP, VIP6
from labkit import sync_wire
from labkit.ipvs_modules import is_ours
from labkit.sync_wire import TCP, UDP, Record
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

RECORDED = Path(__file__).with_name("recorded")
SYN, ACK, SYNACK = 0x02, 0x10, 0x12
CLIENT, CLIENT6 = stage.CLIENTS[0], stage.CLIENTS6[0]
SERVER, SERVER6, OTHER = stage.SERVERS[1], stage.SERVERS6[1], stage.SERVERS[2]
SERVICES = f"""
-A -t {VIP}:80 -s rr
-a -t {VIP}:80 -r {SERVER}:8080 -m
-A -t [{VIP6}]:80 -s rr
-a -t [{VIP6}]:80 -r [{SERVER6}]:8080 -m
-A -u {VIP}:53 -s rr
-a -u {VIP}:53 -r {SERVER}:53 -m
-A -t {VIP}:81 -s rr -p 300
-a -t {VIP}:81 -r {OTHER}:81 -g
"""
# The records of the connections below, without flags and timeouts.
CONNECTIONS = {
    Record(TCP, (CLIENT, 4000), (VIP, 80), (SERVER, 8080)),
    Record(TCP, (CLIENT6, 4000), (VIP6, 80), (SERVER6, 8080)),
    Record(UDP, (CLIENT, 4000), (VIP, 53), (SERVER, 53), state=0),
    Record(TCP, (CLIENT, 4000), (VIP, 81), (OTHER, 81)),
}
TEMPLATES = {Record(TCP, (CLIENT, 0), (VIP, 81), (OTHER, 81), state=1, flags=sync_wire.TEMPLATE)}


class Director:
    """With the four services, and the other director on the link `sa`."""

    def __init__(self):
        self.stage = stage.Director(stage.World())
        self.heard: list[bytes] = []
        for line in SERVICES.strip().splitlines():
            self.ipvsadm(line)

    def ipvsadm(self, words: str) -> str:
        with self.stage.inside():
            return subprocess.run(["ipvsadm", *words.split()], check=True, text=True, stdout=subprocess.PIPE).stdout

    def listed(self) -> list[list[str]]:
        """The lines of ip_vs_conn_sync."""
        with self.stage.inside():
            text = Path("/proc/thread-self/net/ip_vs_conn_sync").read_text(encoding="ascii")
        return [line.split() for line in text.splitlines()[1:]]

    def packet(self, link: str, source: str, target: str, payload) -> None:
        self.stage.inject(link, wire.ip(source, target, payload))

    def harvest(self) -> list[tuple[str, bytes]]:
        """Every frame sent since the last call; datagrams to the group go to self.heard."""
        frames = []
        for link, text in self.stage.harvest():
            frame = bytes.fromhex(text)[wire.VNET_HEADER :]
            if frame[:6] == bytes.fromhex("01005e000051") and frame[23] == UDP:
                assert (link, struct.unpack_from("!H", frame, 36)[0], frame[22]) == ("sa", sync_wire.PORT, 1)
                self.heard.append(frame[42 : 14 + struct.unpack_from("!H", frame, 16)[0]])
            else:
                frames.append((link, frame))
        return frames

    def open(self) -> None:
        for client, vip, port, link, server, sport in (
            (CLIENT, VIP, 80, "sa", SERVER, 8080),
            (CLIENT6, VIP6, 80, "sa", SERVER6, 8080),
            (CLIENT, VIP, 81, None, None, None),
        ):
            self.packet("cl", client, vip, wire.tcp(4000, port, SYN))
            if link:
                self.packet(link, server, client, wire.tcp(sport, 4000, SYNACK))
            self.packet("cl", client, vip, wire.tcp(4000, port, ACK))

    def talk(self) -> None:
        for vip, port in ((VIP, 80), (VIP, 81)):
            self.packet("cl", CLIENT, vip, wire.tcp(4000, port, ACK, data=b"x"))
        self.packet("cl", CLIENT6, VIP6, wire.tcp(4000, 80, ACK, data=b"x"))
        self.packet("cl", CLIENT, VIP, wire.udp(4000, 53))

    def tell(self, datagram: bytes) -> None:
        """From the other director."""
        source, group = stage.SERVERS[7], sync_wire.GROUP
        packet = wire.ip4(source, group, wire.udp(5000, sync_wire.PORT, datagram), ttl=1)
        frame = bytes.fromhex("01005e000051") + stage.mac_of(source) + b"\x08\x00" + packet
        self.stage.inject("sa", packet, frame=frame)


@pytest.fixture
def director():
    one = Director()
    yield one
    for role in ("master", "backup"):
        with one.stage.inside():
            subprocess.run(["ipvsadm", "--stop-daemon", role], stderr=subprocess.DEVNULL, check=False)
    one.stage.close()


def plain(record: Record) -> Record:
    return replace(record, timeout=900, flags=record.flags & sync_wire.TEMPLATE)


def told(director: Director) -> set[Record]:
    return {plain(record) for datagram in director.heard for record in sync_wire.decode(datagram)}


def everything_is_told(director: Director) -> bool:
    director.talk()
    director.harvest()
    # A template may have been told before its first connection was established.
    return CONNECTIONS <= told(director) and any(record.flags for record in told(director))


def test_a_master_tells_its_connections(director):
    director.ipvsadm("--start-daemon master --mcast-interface sa --syncid 7")
    assert (
        "master sync daemon (mcast=sa, syncid=7, maxlen=1472, group=224.0.0.81, port=8848, ttl=1)"
        in director.ipvsadm("-L --daemon")
    )
    director.open()
    wait_for(lambda: everything_is_told(director), 30, "every connection is told")
    known = CONNECTIONS | TEMPLATES | {replace(record, state=0) for record in TEMPLATES}
    assert told(director) <= known
    assert {datagram[1] for datagram in director.heard} == {7}
    file = RECORDED / ("ours.json" if is_ours() else "stock.json")
    if os.environ.get("LVSD_RECORD"):
        file.write_text(json.dumps([datagram.hex() for datagram in director.heard], indent=1) + "\n", encoding="ascii")
    recorded = {
        plain(record)
        for text in json.loads(file.read_text(encoding="ascii"))
        for record in sync_wire.decode(bytes.fromhex(text))
    }
    assert CONNECTIONS <= recorded <= known


@pytest.mark.parametrize("sender", ["stock", "ours"])
@pytest.mark.short(only=["stock"])
def test_a_backup_takes_them_over(director, sender):
    director.ipvsadm("--start-daemon backup --mcast-interface sa --syncid 7")
    for text in json.loads((RECORDED / f"{sender}.json").read_text(encoding="ascii")):
        director.tell(bytes.fromhex(text))
    wait_for(lambda: len(director.listed()) == 5, 10, "all five are there")
    listed = {(line[0], line[2], line[4], line[6], line[7], line[8]) for line in director.listed()}
    assert {line for line in listed if line[0] == "UDP"} == {("UDP", "0FA0", "0035", "0035", "UDP", "SYNC")}
    assert ("TCP", "0FA0", "0050", "1F90", "ESTABLISHED", "SYNC") in listed
    assert {line[4] for line in listed if line[1] == "0000"} <= {"NONE", "ASSURED"}
    director.harvest()
    director.talk()
    # A TCP segment without a SYN passes only if its connection is known.
    reached = {frame[0:6] for link, frame in director.harvest() if link == "sa"}
    assert reached == {stage.mac_of(server) for server in (SERVER, SERVER6, OTHER)}


def test_a_template_is_told_more_often_than_a_connection_with_a_longer_timeout(director):
    if not is_ours():
        pytest.skip("the kernel's own module counts packets")
    director.ipvsadm(f"-E -t {VIP}:81 -s rr -p 4")
    director.ipvsadm("--start-daemon master --mcast-interface sa --syncid 7")
    director.open()

    def template_records() -> int:
        director.talk()
        director.harvest()
        return sum(
            bool(record.flags & sync_wire.TEMPLATE)
            for datagram in director.heard
            for record in sync_wire.decode(datagram)
        )

    # The connection itself is told twice in its first 112 seconds.
    wait_for(lambda: template_records() > 2, 30, "the template is told a third time", 0.2)


@pytest.mark.parametrize("option", ["", "-o"], ids=["flows", "one_packet"])
def test_a_call_of_sip_keeps_its_server_at_the_backup(director, option):
    invite = b"INVITE sip:b@example.org SIP/2.0\r\nCall-ID: one-call@example.org\r\nContent-Length: 0\r\n\r\n"
    backup = Director()
    try:
        for one, role in ((director, "master"), (backup, "backup")):
            one.ipvsadm(f"-A -u {VIP}:5060 -s rr -p 300 --pe sip {option}")
            one.ipvsadm(f"-a -u {VIP}:5060 -r {SERVER}:5060 -m")
            one.ipvsadm(f"--start-daemon {role} --mcast-interface sa --syncid 7")

        def has_arrived() -> bool:
            director.packet("cl", CLIENT, VIP, wire.udp(4000, 5060, invite))
            director.harvest()
            while director.heard:
                backup.tell(director.heard.pop(0))
            return "sip one-call@example.org" in " ".join(backup.ipvsadm("-Lnc --persistent-conn").split())

        wait_for(has_arrived, 30, "the backup has the template of the call", 0.2)
    finally:
        backup.ipvsadm("--stop-daemon backup")
        backup.stage.close()


def test_another_group_port_and_length(director):
    director.ipvsadm(
        "--start-daemon backup --mcast-interface sa --syncid 3 --mcast-group ff02::51 --mcast-port 9000 --mcast-ttl 2 "
        "--sync-maxlen 2000"
    )
    director.ipvsadm("--start-daemon master --mcast-interface cl --syncid 4 --mcast-group 239.1.2.3")
    shown = director.ipvsadm("-L --daemon")
    assert "backup sync daemon (mcast=sa, syncid=3, maxlen=2000, group=ff02::51, port=9000, ttl=2)" in shown
    assert "master sync daemon (mcast=cl, syncid=4, maxlen=1472, group=239.1.2.3, port=8848, ttl=1)" in shown
    with director.stage.inside():
        groups = Path("/proc/thread-self/net/igmp6").read_text(encoding="ascii")
    assert re.search(r"\bsa +ff020000000000000000000000000051\b", groups)
    director.ipvsadm("--stop-daemon backup")
    director.ipvsadm("--stop-daemon master")
    assert director.ipvsadm("-L --daemon").strip() == ""
