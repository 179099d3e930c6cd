# SPDX-License-Identifier: GPL-2.0-or-later
"""The sizes of our module's tables: two sysctls, /proc/net/ip_vs_status and what ipvsadm shows."""

import errno
import re
import subprocess
from pathlib import Path

import pytest

from kmod.vm import stage, wire
from kmod.vm.case import VIP
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048}
SYSCTL = Path("/proc/sys/net/ipv4/vs")


@pytest.mark.short
def test_defaults_of_the_first_namespace():
    assert [(SYSCTL / name).read_text() for name in ("conn_lfactor", "svc_lfactor")] == ["-4\n", "-3\n"]


@pytest.fixture
def director():
    one = stage.Director(stage.World())
    with one.inside():
        yield one
    one.close()


def ipvsadm(words: str, text: str | None = None) -> str:
    return subprocess.run(["ipvsadm", *words.split()], input=text, check=True, text=True, stdout=subprocess.PIPE).stdout


def told_size() -> int:
    listed = Path("/proc/thread-self/net/ip_vs").read_text()
    sizes = {re.search(r"\(size=(\d+)\)", text)[1] for text in (ipvsadm("-Ln"), listed)}
    assert len(sizes) == 1
    return int(sizes.pop())


def status() -> dict[str, str]:
    return dict(line.split(":\t") for line in Path("/proc/thread-self/net/ip_vs_status").read_text().splitlines())


@pytest.mark.short
def test_a_table_is_as_large_as_the_sysctl_says(director):
    assert [(SYSCTL / name).read_text() for name in ("conn_lfactor", "svc_lfactor")] == ["-2\n", "-2\n"]
    assert Path("/proc/thread-self/net/ip_vs_status").stat().st_mode & 0o777 == 0o440
    assert told_size() == 0
    assert (status()["Conn buckets"], status()["Service buckets"]) == ("0 (0 bits, lfactor 0)",) * 2
    ipvsadm(f"-A -u {VIP}:80")
    ipvsadm(f"-a -u {VIP}:80 -r {stage.SERVERS[0]}:80 -m")
    assert told_size() == 256
    assert (status()["Conns"], status()["Conn buckets"]) == ("0", "256 (8 bits, lfactor -2)")
    assert (status()["Services"], status()["Service buckets"]) == ("1", "16 (4 bits, lfactor -2)")
    for port in range(2000, 2040):
        director.inject("cl", wire.ip(stage.CLIENTS[0], VIP, wire.udp(port, 80)))
    assert len(director.harvest()) == 40
    chains = {name: int(value.split()[0]) for name, value in status().items() if name.startswith("Conn buckets ")}
    assert sum(chains.values()) == 256 and chains["Conn buckets empty"] < 256
    (SYSCTL / "conn_lfactor").write_text("-8\n")
    # A connection by NAT has two entries.
    wait_for(
        lambda: told_size() == 16384,
        10,
        "the table has 2^8 buckets for each of 80 entries, rounded down to a power of two",
    )
    (SYSCTL / "conn_lfactor").write_text("0\n")
    wait_for(lambda: told_size() == 256, 10, "the table is as small as it gets")
    (SYSCTL / "svc_lfactor").write_text("-8\n")
    assert status()["Service buckets"] == "256 (8 bits, lfactor -8)"


@pytest.mark.parametrize("name", ["conn_lfactor", "svc_lfactor"])
def test_values_outside_the_range_are_refused(director, name):
    for value in (-9, 9):
        with pytest.raises(OSError) as refused:
            (SYSCTL / name).write_text(f"{value}\n")
        assert refused.value.errno == errno.EINVAL
    assert (SYSCTL / name).read_text() == "-2\n"
