# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl clients` and `block`, on our own module."""

import socket
from contextlib import closing
from pathlib import Path

import pytest

from labkit import late
from labkit.loading import load

LAB = {"kernels": ["6.1"], "ipvs": "bundled", "memory": 2048, "timeout": 900}

stock = load(Path(__file__).with_name("test_clients.py"))
test_the_heaviest_client_is_named_and_blocked = stock.test_the_heaviest_client_is_named_and_blocked


def test_a_block_stops_bound_waiting_and_new_connections_of_late_binding(make_cluster):
    with closing(late.Site(make_cluster(late.NAT))) as site:
        for version in (4, 6):
            bound, waiting = site.connect(version), site.connect(version)
            assert site.greet(bound, late.hello("www")) == site.bound("s1", version)
            assert all(stock.echoes(bound) for _ in range(100))
            lvsctl = ["lvsctl", "--socket", site.director.socket]
            site.node.run([*lvsctl, "block", site.client.address(version)])
            waiting.sendall(late.hello("www"))
            assert not stock.echoes(bound, 1) and not stock.echoes(waiting, 1)
            with pytest.raises(TimeoutError):
                site.client.in_namespace(lambda: socket.create_connection(bound.getpeername()[:2], 1))
            site.node.run([*lvsctl, "unblock", site.client.address(version)])
            assert site.ask("www", version) == site.bound("s1", version)
