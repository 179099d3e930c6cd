# SPDX-License-Identifier: GPL-2.0-or-later
"""The persistence engine for SIP, with sipp on both sides.

All calls come from one port of one client. The scheduler alternates between two servers, so that a call fails unless all
of its messages go to the server that has answered first.
"""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from labkit import ipvs_modules, topology
from labkit.cluster import Cluster
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

CALLS = 20


@pytest.fixture(scope="module")
def cluster():
    subprocess.run(["modprobe", "ip_vs"], check=True)
    with Cluster(topology.nat(directors=1, servers=2)) as made:
        director, ends = made["d1"], made.topology
        for line in (
            f"addr add {ends.vip}/24 dev eth0",
            f"addr add {ends.vip6}/64 dev eth0 nodad",
            f"addr add {ends.gateway}/24 dev eth1",
            f"addr add {ends.gateway6}/64 dev eth1 nodad",
        ):
            director.run(["ip", *line.split()])
        yield made
        sys.stderr.write(made.logs())


def quoted(address: str) -> str:
    return f"[{address}]" if ":" in address else address


def calls(cluster, version: int, transport: str, options: str) -> tuple[list[int], str]:
    """Makes the calls, all of which must succeed; how many each server has had, and the director's lists."""
    director, protocol = cluster["d1"], "-u" if transport == "u1" else "-t"
    vip = quoted(cluster.topology.vip if version == 4 else cluster.topology.vip6) + ":5060"
    director.run(["ipvsadm", "-C"])
    director.run(["ipvsadm", "-A", protocol, vip, "-s", "rr", *options.split()])
    for server in (cluster["s1"], cluster["s2"]):
        address = server.address(version)
        director.run(["ipvsadm", "-a", protocol, vip, "-r", quoted(address) + ":5060", "-m"])
        server.start(
            "uas",
            ["sipp", "-sn", "uas", "-i", quoted(address), "-p", 5060, "-t", transport, "-nostdin"],
            env={"TERM": "vt100", "PATH": "/usr/bin:/bin"},
        )
        wait_for(lambda: ":5060" in server.run(["ss", "-ln", protocol]).stdout, 60, f"{server.name} listens")
    client = cluster["c1"]
    done = client.run(
        [
            "sipp",
            vip,
            "-sn",
            "uac",
            "-i",
            quoted(client.address(version)),
            "-p",
            5060,
            "-t",
            transport,
            "-m",
            CALLS,
            "-r",
            5,
            "-d",
            100,
            "-nostdin",
            "-timeout",
            80,
        ],
        check=False,
        timeout=100,
        env={"TERM": "vt100", "PATH": "/usr/bin:/bin"},
        cwd=client.directory,
    )
    shown = director.run(["ipvsadm", "-Ln"]).stdout + director.run(["ipvsadm", "-Lnc", "--persistent-conn"]).stdout
    counted = re.findall(r"-> \S+ +(\d+) ", director.run(["ipvsadm", "-Ln", "--stats", "--exact"]).stdout)
    for server in (cluster["s1"], cluster["s2"]):
        server.kill_all()
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr + shown
    return [int(number) for number in counted], shown


@pytest.mark.timeout(300)
@pytest.mark.parametrize("version", [4, 6])
def test_calls_over_udp_stay_with_their_server(cluster, version):
    had, shown = calls(cluster, version, "u1", "-p 60 --pe sip --ops")
    assert len(had) == 2 and min(had) > 0
    assert "pe sip" in shown
    # The templates of the other version's calls are still there.
    client = re.escape(cluster["c1"].address(version))
    assert len(set(re.findall(rf" sip +(\S+@{client})\s", shown))) == CALLS, shown


@pytest.mark.timeout(300)
def test_calls_over_tcp_stay_with_their_client(cluster):
    had, shown = calls(cluster, 4, "t1", "-p 60 --pe sip")
    assert sorted(had) == [0, 1] and "pe sip" in shown


def test_the_engine_goes_with_its_last_service(cluster):
    assert Path("/sys/module/ip_vs_pe_sip").exists()
    assert subprocess.run(["rmmod", "ip_vs_pe_sip"], stderr=subprocess.DEVNULL, check=False).returncode != 0
    cluster["d1"].run(["ipvsadm", "-C"])
    wait_for(ipvs_modules.unload, 60, "the module can go: the namespaces of former tests hold it no more")
    log = subprocess.run(["dmesg"], stdout=subprocess.PIPE, text=True, check=True).stdout
    assert not [line for line in log.splitlines() if "WARNING" in line or "BUG:" in line]
    subprocess.run(["modprobe", "ip_vs"], check=True)
