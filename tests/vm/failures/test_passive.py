# SPDX-License-Identifier: GPL-2.0-or-later
"""Passive health takes a refusing server out within 50 ms. The machine counts instructions, so the time is repeatable."""

import re
import socket
import time
from pathlib import Path

import pytest

from labkit.loading import load
from labkit.waiting import leaps_of_at_most

LAB = {"ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 1200}
LIMIT = 0.05  # seconds

scene = load(Path(__file__).with_name("test_failures.py"))
cluster = scene.cluster


@pytest.fixture(scope="module", autouse=True)
def never_idle():
    with leaps_of_at_most(0):
        yield


def test_from_the_first_refusal_to_weight_0(cluster):
    scene.start_lvsd(cluster, scene.tcp("rr", "passive_check = true\n"), 'interval = "1h", timeout = "500ms", fall = 3')
    cluster["s1"].kill_all()
    clients = cluster["c1"].in_namespace(lambda: [socket.socket(), socket.socket()])  # one for each server
    with cluster["d1"].in_namespace(lambda: open("/proc/thread-self/net/ip_vs")) as table:

        def is_out():
            table.seek(0)
            return re.search("Masq +0 ", table.read())

        assert not is_out()
        begun = time.monotonic()
        for client in clients:
            client.connect((scene.VIP, scene.PORT))
            client.close()
        while not is_out() and time.monotonic() < begun + 5:
            time.sleep(0.001)
        took = time.monotonic() - begun
    print(f"out after {took * 1000:.1f} ms")
    assert took < LIMIT
