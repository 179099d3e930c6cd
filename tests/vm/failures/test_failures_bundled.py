# SPDX-License-Identifier: GPL-2.0-or-later
"""Failing servers, with our own module. It reports them, so lvsd need not wait for the next check."""

import os
import re
import socket
import subprocess
from pathlib import Path

import pytest

from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

stock = load(Path(__file__).with_name("test_failures.py"))
globals().update({name: value for name, value in vars(stock).items() if name.startswith("test_") or name == "cluster"})

SELDOM = 'interval = "1h", timeout = "500ms", fall = 1'


@pytest.mark.parametrize("passive", [True, False])
def test_a_server_that_refuses_a_connection_is_out_long_before_its_next_check(cluster, passive):
    director = stock.start_lvsd(cluster, stock.tcp("rr", f"passive_check = {str(passive).lower()}\n"), SELDOM)
    victim = cluster["s1"]
    address = f"{victim.address()}:{stock.PORT}"
    victim.kill_all()
    assert stock.connect_from_all(cluster) == 0, "the module gives refused connections to the other server"
    wait_for(lambda: stock.weight_of(cluster, address) == 0, 10, f"{address} gets no new connections")
    assert director.servers("web")[address] == "down"
    assert re.search(r"server-failing.*refused a connection", director.log())


def test_a_suspect_that_passes_its_check_is_back_at_once(cluster):
    """A firewall refuses the clients, but not the director."""
    director = stock.start_lvsd(cluster, stock.tcp("rr", "passive_check = true\n"), SELDOM)
    victim = cluster["s1"]
    address = f"{victim.address()}:{stock.PORT}"
    victim.run(
        ["iptables", "-I", "INPUT", "-p", "tcp", "-s", "10.77.0.0/24", "-j", "REJECT", "--reject-with", "tcp-reset"]
    )
    assert stock.connect_from_all(cluster) == 0
    wait_for(lambda: re.search(r"server-state.*waiting for its checks", director.log()), 10, "the server was a suspect")
    wait_for(lambda: stock.weight_of(cluster, address) == 1, 10, f"{address} gets connections again")


def test_retry_false_lets_the_refusal_through(cluster):
    stock.start_lvsd(cluster, stock.tcp("rr", "retry = false\n"), SELDOM)
    cluster["s1"].kill_all()
    assert stock.connect_from_all(cluster) > 0


@pytest.mark.short
def test_lvsd_tells_when_the_table_is_full(cluster):
    director = stock.start_lvsd(cluster, stock.tcp("rr", ""), 'interval = "1h", timeout = "30s"')
    cluster["d1"].sysctl({"net.ipv4.vs.conn_max": 2})
    with pytest.raises(TimeoutError):
        cluster["c1"].in_namespace(lambda: [socket.create_connection((stock.VIP, stock.PORT), 3) for _ in range(500)])
    wait_for(lambda: "conn_max" in director.screen() and "ipvs-full" in director.log(), 60, "status and log say why")
    cluster["d1"].sysctl({"net.ipv4.vs.conn_max": 0})


@pytest.mark.short
def test_the_limit_follows_the_memory_and_binds_containers():
    knob = Path("/proc/sys/net/ipv4/vs/conn_max")
    most = int(knob.read_text())
    assert most == int(Path("/proc/meminfo").read_text().split()[1]) * 1024 // 8 // 256
    accepted = [
        subprocess.run(["unshare", "-Urn", "sh", "-c", f"echo {value} > {knob}"]).returncode == 0
        for value in (most, most + 1)
    ]
    # Like the kernel's own IPVS, ours shows a user namespace no settings on 6.1.
    assert accepted == [not os.uname().release.startswith("6.1."), False]
