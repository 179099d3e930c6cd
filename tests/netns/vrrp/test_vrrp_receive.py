# SPDX-License-Identifier: GPL-2.0-or-later
"""Adverts that lvsd must discard. It counts them by reason, reports each reason once, and uses bounded memory."""

import re
import signal
import socket
import struct

import pytest

from _speaker import Speaker
from labkit import routers, topology
from labkit.director import Director
from labkit.waiting import wait_for

DIRECTORS = topology.dr(directors=2, servers=0, clients=1)
VIP = DIRECTORS.vip
GROUP = "224.0.0.18"


def checksum(data):
    data += b"\0" * (len(data) % 2)
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def advert(version=3, kind=1, vrid=51, priority=50, count=1, interval=100, address=VIP, tail=b"", auth=0):
    """A valid advert, except for the fields that the test changes. The checksum is always correct."""
    middle = struct.pack("!H", interval) if version != 2 else bytes([auth, interval])
    data = bytes([version << 4 | kind, vrid, priority, count]) + middle
    rest = socket.inet_aton(address) + tail
    return data + struct.pack("!H", checksum(data + b"\0\0" + rest)) + rest


def send(node, packets, ttl=255, to=GROUP):
    def body():
        with socket.socket(socket.AF_INET, socket.SOCK_RAW, 112) as out:
            out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, ttl)
            out.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, ttl)
            out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(node.address()))
            for packet in packets:
                out.sendto(packet, (to, 0))

    node.in_namespace(body)


def speaker(node, *options, priority=150):
    return Speaker(node, priority, *options, interval="1s")


def discarded(process):
    return {name: int(n) for name, n in re.findall(r"discarded r IPv4 (\S+)=(\d+)", process.status())}


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


GOOD = advert()
MALFORMED = {
    "truncated": ([GOOD[:7]], {}),
    "truncated-list": ([GOOD[:10]], {}),
    "ttl": ([GOOD], dict(ttl=254)),
    "version": ([advert(version=4)], {}),
    "version-2": ([advert(version=2, interval=1, tail=b"\0" * 8)], {}),
    "type": ([advert(kind=2)], {}),
    "no-addresses": ([advert(count=0)], {}),
    "interval": ([advert(interval=0)], {}),
    "checksum": ([GOOD[:6] + b"\xde\xad" + GOOD[8:]], {}),
}


@pytest.mark.parametrize("case", MALFORMED)
def test_a_malformed_advert_is_counted_by_its_reason(cluster, case):
    d1, client = cluster["d1"], cluster["c1"]
    reason = re.sub("-(list|2)$", "", case)
    process = speaker(d1)
    wait_for(lambda: "backup started" in process.output(), 10, "it listens")
    packets, options = MALFORMED[case]
    send(client, packets * 3, **options)
    wait_for(lambda: discarded(process) == {reason: 3}, 20, "it is counted")


def test_a_master_discards_unicast_adverts_of_a_stranger(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    process = Speaker(d1, 150).make_steady()
    send(client, [advert(priority=254)] * 3, to=d1.address())
    wait_for(lambda: discarded(process) == {"source": 3}, 20, "it is counted")


@pytest.mark.parametrize(
    "reason,packet",
    [
        ("authentication", advert(version=2, interval=1, tail=b"\0" * 8)),
        ("authentication", advert(version=2, interval=1, auth=1, tail=b"wrong\0\0\0")),
        ("authentication", advert(version=2, interval=1, auth=2, tail=b"secret\0\0")),
        ("interval", advert(version=2, interval=2, auth=1, tail=b"secret\0\0")),
    ],
)
def test_adverts_of_version_2_are_discarded_for_more_reasons(cluster, reason, packet):
    d1, client = cluster["d1"], cluster["c1"]
    process = speaker(d1, "--version", "2", "--password", "secret")
    wait_for(lambda: "backup started" in process.output(), 10, "it listens")
    send(client, [packet] * 2)
    wait_for(lambda: discarded(process) == {reason: 2}, 20, "it is counted")


def test_an_address_owner_discards_adverts_of_another_owner(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    process = speaker(d1, priority=255)
    wait_for(lambda: "master owner" in process.output(), 10, "master")
    send(client, [advert(priority=255)])
    wait_for(lambda: discarded(process) == {"owner": 1}, 20, "it is counted")


def test_a_flood_of_bad_adverts_is_counted_and_reported_once(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    process = speaker(d1)
    wait_for(lambda: "backup started" in process.output(), 10, "it listens")
    bad = MALFORMED["checksum"][0] + [advert(interval=0)]
    for _ in range(20):  # each batch fits into the receive buffer
        send(client, bad * 50)
        counts = discarded(process)
    assert counts["checksum"] > 500 and counts["interval"] > 500
    reported = re.findall(r"problem r IPv4 discarded 0 (\S+)", process.output())
    assert sorted(reported) == ["checksum", "interval"], "each reason is reported once"


def test_adverts_of_other_routers_do_not_wake_lvsd(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    process = speaker(d1)
    wait_for(lambda: "backup started" in process.output(), 10, "it listens")
    woken = int(re.search(r"wakeups=(\d+)", process.status()).group(1))
    send(client, [advert(vrid=52)] * 2000)
    send(client, [advert(priority=50)])  # for our router: when it is received, the others have passed
    wait_for(lambda: re.search(r"received=[1-9]", process.status()), 10, "the advert for our router arrives")
    assert int(re.search(r"wakeups=(\d+)", process.status()).group(1)) - woken < 500
    assert discarded(process) == {}


def test_memory_for_unread_adverts_is_bounded(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    process = speaker(d1)
    wait_for(lambda: "backup started" in process.output(), 10, "it listens")
    process.send(signal.SIGSTOP)
    send(client, [GOOD] * 5000)
    shown = d1.run(["cat", "/proc/net/raw"]).stdout
    process.send(signal.SIGCONT)
    waiting = [int(rx, 16) for rx in re.findall(r"^\s*\d+: \S+ \S+ \S+ \w+:(\w+)", shown, re.M)]
    assert 0 < max(waiting) <= 512 * 1024, shown  # 5000 packets would be more than 3 MB


def next_checksum(node, sender):
    """The kind of checksum in the next advert of `sender`."""
    with node.in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_RAW, 112)) as listener:
        listener.setsockopt(
            socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + socket.inet_aton(node.address())
        )
        listener.settimeout(10)
        while (packet := listener.recv(2048))[12:16] != socket.inet_aton(sender.address()):
            pass
    message = packet[20:]
    pseudo_header = packet[12:20] + struct.pack("!HH", 112, len(message))
    return (
        "message" if checksum(message) == 0 else "pseudo-header" if checksum(pseudo_header + message) == 0 else "wrong"
    )


def test_the_checksum_has_a_pseudo_header_until_a_router_of_version_3_sends_none(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    director = Director(d1, routers.config(150, interval="200ms")).start()
    assert next_checksum(client, d1) == "pseudo-header"
    send(client, [advert(version=2, interval=1, tail=b"\0" * 8)])
    wait_for(lambda: routers.instance(director)["ignored"], 10, "the advert of version 2 is discarded")
    assert next_checksum(client, d1) == "pseudo-header"
    send(client, [GOOD])
    wait_for(lambda: routers.instance(director)["adverts_received"], 10, "the advert of RFC 9568 is received")
    assert next_checksum(client, d1) == "message"
    assert director.process.stop(signal.SIGUSR2) == 0
    assert next_checksum(client, d1) == "message", "the warden sends the same"
    director.start()
    wait_for(lambda: routers.instance(director)["adverts_sent"], 20, "the next lvsd sends")
    assert next_checksum(client, d1) == "message", "so does the next lvsd"
