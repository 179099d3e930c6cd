# SPDX-License-Identifier: GPL-2.0-or-later
"""A TCP service without `forward` runs in lvsd-proxy if lvsd cannot use IPVS."""

import socket
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for

pytestmark = pytest.mark.skipif(Path("/proc/net/ip_vs").exists(), reason="this kernel has IPVS")


def test_the_smallest_file_serves_through_a_reload_and_a_restart(make_cluster):
    cluster = make_cluster(topology.dr(directors=1, servers=1))
    node, server = cluster["d1"], cluster["s1"]
    node.sysctl({"net.ipv4.ip_forward": 0})
    config = f'[virtual_service.web]\naddress = "{node.address()}:80"\nservers = ["{server.address()}:7"]\n'
    director = Member(node, config).start()

    def connect():
        return cluster["c1"].in_namespace(lambda: socket.create_connection((node.address(), 80), 20))

    with server.in_namespace(lambda: socket.create_server(("", 7))) as listener, wait_for(
        connect, 20, "lvsd listens"
    ) as client:
        with listener.accept()[0] as session:
            director.accept(config + 'scheduler = "rr"\n')
            director.restart()
            session.sendall(b"still here")
            assert client.recv(100) == b"still here"

    assert "lvsd-proxy serves it, because" in director.screen("web")
    wait_for(lambda: not director.alerts(), 20, "the director is healthy")

    check = ["lvsd", "--check", "--strict", "--config", director.config]
    node.run(check)
    director.config.write_text(config + 'fast_path = "never"\n')
    assert "`fast_path` has no effect in lvsd-proxy" in node.run(check, check=False).stderr
