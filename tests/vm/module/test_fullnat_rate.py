# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module does not run out of ports in front of a busy DNS server. The machine's clock counts instructions."""

import fcntl
import os
import socket
import struct
import time
from contextlib import closing

import pytest

from kmod.vm import wire
from labkit import fullnat
from labkit.topology import DIRECTOR, Link, Node, Topology

LAB = {"size": "long", "kernels": ["6.1"], "ipvs": "bundled", "icount": True, "timeout": 1800}

RATE, SECONDS, BURST = 5000, 60, 50  # four times the idle timeout
CLIENT, VIP, SERVER = "10.9.0.200", "10.9.0.1", "10.9.0.11"


@pytest.mark.timeout(2 * SECONDS)
def test_5000_queries_a_second_from_one_client_are_all_answered(make_cluster):
    """Client and server are behind a tun device. The timeout is lvsd's for DNS."""
    node = make_cluster(Topology(("lan",), (Node("d1", DIRECTOR, (Link("lan", ("192.0.2.2/24",)),)),)))["d1"]
    node.run(["modprobe", "tun"])
    with node.in_namespace(lambda: open("/dev/net/tun", "r+b", 0)) as tun, closing(fullnat.Table(node)) as table:
        fcntl.ioctl(tun, 0x400454CA, struct.pack("16sH22x", b"tun0", 0x1001))  # TUNSETIFF: without packet information
        node.sysctl({"net.ipv6.conf.tun0.disable_ipv6": 1})
        node.run(["sh", "-ec", f"ip address add {VIP}/24 dev tun0; ip link set tun0 up"])
        os.set_blocking(tun.fileno(), False)
        # With two services, the client's ports do not come back while their flows exist.
        for port in (53, 54):
            table.add(VIP, port, [(SERVER, 53)], fullnat.UDP, idle_timeout=15)
        query, answer = (wire.ip4(source, VIP, wire.udp(53, 0, checksum=0)) for source in (CLIENT, SERVER))
        client, server, begun = socket.inet_aton(CLIENT), socket.inet_aton(SERVER), time.monotonic()
        for number in range(RATE * SECONDS):
            if number % BURST == 0:
                time.sleep(max(0, begun + number / RATE - time.monotonic()))
            ports = struct.pack("!HH", 1024 + number // 2 % 64_000, 53 + number % 2)
            tun.write(query[:20] + ports + query[24:])
            sent = tun.read(100)
            assert sent and sent[16:20] == server, f"query {number} was refused"
            tun.write(answer[:22] + sent[20:22] + answer[24:])
            assert tun.read(100)[16:24] == client + ports[2:] + ports[:2]
        assert time.monotonic() - begun < SECONDS + 1, "the rate was too low"
