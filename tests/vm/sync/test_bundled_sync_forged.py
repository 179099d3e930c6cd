# SPDX-License-Identifier: GPL-2.0-or-later
"""The limits of a record without authentication, which any host on the network can send. SECURITY.md promises them."""

import socket
import struct
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from labkit import sync_wire
from labkit.loading import load
from labkit.sync_wire import TCP, TEMPLATE, UDP, Record
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

packets = load(Path(__file__).with_name("test_sync.py"))
Peers = load(Path(__file__).with_name("test_bundled_sync.py")).Peers
director, wire, stage = packets.director, packets.wire, packets.stage
CLIENT, VIP, SERVER, OTHER = packets.CLIENT, packets.VIP, packets.SERVER, packets.OTHER
CLIENT6, VIP6, SERVER6 = packets.CLIENT6, packets.VIP6, packets.SERVER6
SYN, ACK = packets.SYN, packets.ACK
CLOSE = 6
MARK = "0.0.0.7"  # a template has its mark in place of the virtual address


@pytest.fixture
def forge(director):
    """Sends records by multicast, and returns when the module has read them."""
    director.ipvsadm("--start-daemon backup --mcast-interface sa --syncid 7")
    with director.stage.inside():
        peers = Peers()

    def read() -> int:
        counts = peers.get()
        return counts["heard"] + counts["unknown"]

    def send(*records: Record) -> None:
        expected = read() + len(records)
        for at in range(0, len(records), 16):
            director.tell(sync_wire.encode(records[at : at + 16], 7))
        wait_for(lambda: read() == expected, 30, "the records are read")

    with closing(peers):
        yield send


def shell(director, script: str) -> None:
    with director.stage.inside():
        subprocess.run(["sh", "-ec", script], check=True)


def arrives_at(director, client: str, vip: str, payload) -> list[tuple[bytes, int]]:
    """The link-layer address and the port at which the packet of a client reaches a server."""
    director.harvest()
    director.packet("cl", client, vip, payload)
    return [
        (frame[:6], struct.unpack_from("!H", frame, 56 if ":" in client else 36)[0])
        for link, frame in director.harvest()
        if link == "sa"
    ]


def at(server: str, port: int) -> list[tuple[bytes, int]]:
    return [(stage.mac_of(server), port)]


@pytest.mark.short
def test_a_record_opens_no_other_port(director, forge):
    shell(
        director,
        f"""ipvsadm -A -t {VIP}:21 -s rr; ipvsadm -a -t {VIP}:21 -r {SERVER}:21 -m
        ipvsadm -A -t {VIP}:82 -s rr; ipvsadm -a -t {VIP}:82 -r {SERVER}:82 -m
        ipvsadm -A -t [{VIP6}]:82 -s rr; ipvsadm -a -t [{VIP6}]:82 -r [{SERVER6}]:82 -m
        ipvsadm -A -f 7 -s rr; ipvsadm -a -f 7 -r {SERVER}:0 -m
        nft 'table ip t {{ chain c {{ type filter hook prerouting priority -150; tcp dport 443 mark set 7; }}; }}'""",
    )
    wrong = [
        Record(TCP, (CLIENT, 5000), (VIP, 82), (SERVER, 22)),
        Record(TCP, (CLIENT6, 5000), (VIP6, 82), (SERVER6, 22)),
        Record(UDP, (CLIENT, 5000), (VIP, 53), (SERVER, 161), state=0),
        Record(TCP, (CLIENT, 5000), (VIP, 3306), (SERVER, 3306)),  # like a data connection of FTP
        Record(TCP, (CLIENT, 5000), (VIP, 443), (SERVER, 22), mark=7),
        Record(TCP, (CLIENT, 5000), (VIP, 22), (SERVER, 22), mark=7),  # the firewall does not mark this port
        Record(UDP, (CLIENT, 5000), (VIP, 161), (SERVER, 161), mark=7, state=0),
    ]
    for record in wrong:
        for payload in (
            [wire.udp(5000, record.virtual[1])]
            if record.protocol == UDP
            else [wire.tcp(5000, record.virtual[1], flags) for flags in (ACK, SYN)]
        ):
            forge(record)
            assert arrives_at(director, record.client[0], record.virtual[0], payload) != at(*record.server), record
    forge(Record(TCP, (CLIENT, 0), (VIP, 81), (SERVER, 0), flags=TEMPLATE, mark=7))
    assert arrives_at(director, CLIENT, VIP, wire.tcp(5000, 81, SYN)) == at(OTHER, 81), "the server of another service"

    forge(
        Record(TCP, (CLIENT, 5001), (VIP, 443), (SERVER, 443), mark=7),
        Record(0, (CLIENT, 0), (MARK, 0), (SERVER, 0), flags=TEMPLATE, mark=7),
    )
    assert arrives_at(director, CLIENT, VIP, wire.tcp(5001, 443, ACK)) == at(SERVER, 443), "a true record works"
    assert [line for line in director.listed() if line[0] == "IP"]


def test_a_record_changes_no_connection_that_is_forwarded(director, forge):
    """Until the director has lost the virtual address: the other director has the connections then."""
    second = stage.SERVERS6[2]
    shell(
        director,
        f"""ipvsadm -a -t {VIP}:80 -r {OTHER}:8080 -m -w 0; ipvsadm -a -t [{VIP6}]:80 -r [{second}]:8080 -m -w 0
        ipvsadm -a -u {VIP}:53 -r {OTHER}:53 -m -w 0; ipvsadm -a -t {VIP}:81 -r {SERVER}:81 -g -w 0
        ipvsadm -A -t {VIP}:82 -s rr; ipvsadm -a -t {VIP}:82 -r {SERVER}:8080 -m""",
    )
    director.open()
    director.talk()
    forge(Record(TCP, (CLIENT, 4001), (VIP, 80), (SERVER, 8080)))
    assert arrives_at(director, CLIENT, VIP, wire.tcp(4001, 80, ACK)) == at(SERVER, 8080), "as after a failover"

    def table() -> set[tuple[str, ...]]:
        return {tuple(line[:8]) for line in director.listed() if line[4] != "0052"}

    before, records = table(), []
    for client, vip, own, other in (
        ((CLIENT, 4000), VIP, SERVER, OTHER),
        ((CLIENT, 4001), VIP, SERVER, OTHER),
        ((CLIENT6, 4000), VIP6, SERVER6, second),
    ):
        records += [
            Record(TCP, client, (vip, 80), (own, 8080), state=CLOSE, timeout=1),
            Record(TCP, client, (vip, 80), (other, 8080)),
        ]
    records += [
        Record(UDP, (CLIENT, 4000), (VIP, 53), (OTHER, 53), state=0),
        Record(TCP, (CLIENT, 0), (VIP, 81), (SERVER, 81), flags=TEMPLATE),
    ]
    # The last record is another connection, whose answers look like those of the first.
    forge(*records, Record(TCP, (CLIENT, 4000), (VIP, 82), (SERVER, 8080)))
    assert table() == before
    director.harvest()
    director.packet("sa", SERVER, CLIENT, wire.tcp(8080, 4000, ACK))
    assert [struct.unpack_from("!H", frame, 34)[0] for _, frame in director.harvest()] == [80]

    shell(director, "ip route del local 192.0.2.0/24 table local; ip -6 route del local 2001:db8:f::/64 table local")
    forge(*records[:6])
    assert director.ipvsadm("-Lnc").count(f" {OTHER}:8080") == 2 and f"[{second}]:8080" in director.ipvsadm("-Lnc")


def test_a_record_does_not_decide_about_a_new_connection(director, forge):
    director.ipvsadm(f"-a -t {VIP}:80 -r {OTHER}:8080 -m -w 0")
    forge(Record(TCP, (CLIENT, 5000), (VIP, 80), (OTHER, 8080), options=b"\x20\x10" + bytes(16)))
    assert len(director.listed()) == 1
    assert arrives_at(director, CLIENT, VIP, wire.tcp(5000, 80, SYN)) == at(SERVER, 8080)


def test_a_record_gets_no_more_than_the_local_timeout(director, forge):
    director.ipvsadm("--set 400 0 80")
    records = [
        Record(TCP, (CLIENT, 5000), (VIP, 80), (SERVER, 8080), timeout=2**31),
        Record(TCP, (CLIENT6, 5000), (VIP6, 80), (SERVER6, 8080), state=CLOSE, timeout=2**31),
        Record(UDP, (CLIENT, 5000), (VIP, 53), (SERVER, 53), state=0, timeout=2**31),
        Record(TCP, (CLIENT, 0), (VIP, 81), (OTHER, 81), flags=TEMPLATE, timeout=2**31),
    ]
    most = {"ESTABLISHED": 451, "CLOSE": 13, "UDP": 91, "ASSURED": 339}
    for _ in ("new", "known"):
        forge(*records)
        left = {line[7]: int(line[9]) for line in director.listed()}
        assert left.keys() == most.keys() and all(most[state] - 30 < left[state] <= most[state] for state in most), left


@pytest.mark.parametrize("limit", ["conn_max", "threshold", "ovf"])
def test_records_keep_no_client_out(director, forge, limit):
    shell(
        director,
        {
            "conn_max": "sysctl -q net.ipv4.vs.conn_max=200",
            "threshold": f"ipvsadm -e -t {VIP}:80 -r {SERVER}:8080 -m -x 50",
            "ovf": f"ipvsadm -E -t {VIP}:80 -s ovf; ipvsadm -e -t {VIP}:80 -r {SERVER}:8080 -m -w 50",
        }[limit],
    )
    ports = range(4000, 4010)
    for port in ports:
        forge(*(Record(TCP, ("198.51.100.1", port + 10 * n), (VIP, 80), (SERVER, 8080)) for n in range(60)))
        assert arrives_at(director, CLIENT, VIP, wire.tcp(port, 80, SYN)) == at(SERVER, 8080), port
    own = socket.inet_aton(CLIENT).hex().upper()
    assert sum(line[1] == own for line in director.listed()) == len(ports), "no handshake was displaced"
