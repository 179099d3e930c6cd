# SPDX-License-Identifier: GPL-2.0-or-later
"""The module gives the kernel a reason for each packet that it drops."""

import re
import socket
import subprocess
from pathlib import Path

import pytest

from kmod.vm import stage, wire
from kmod.vm.case import VIP

LAB = {"kernels": ["6.1", "6.12", "new"], "ipvs": "bundled", "memory": 2048}
TRACING = Path("/sys/kernel/tracing")
EMPTY, NARROW = 80, 81  # the ports of a service without servers, and of one behind an MTU of 1400


@pytest.fixture
def director():
    director = stage.Director(stage.World())
    with director.inside():
        rules = f"-A -u {VIP}:{EMPTY}\n-A -u {VIP}:{NARROW}\n-a -u {VIP}:{NARROW} -r {stage.NARROW[0]}:80 -m\n"
        subprocess.run(["ipvsadm", "-R"], input=rules, text=True, check=True)
    yield director
    director.close()


@pytest.fixture
def reasons(director):
    """Returns the reasons that the tracepoint skb:kfree_skb has shown with a location in the module."""
    size, address = re.search(r"(?m)^ip_vs (\d+) .* (0x\w+)", Path("/proc/modules").read_text()).groups()
    start = int(address, 16)
    if not (TRACING / "instances").exists():
        subprocess.run(["mount", "-t", "tracefs", "tracefs", TRACING], check=True)
    instance = TRACING / "instances/drops"
    instance.mkdir()
    event = instance / "events/skb/kfree_skb"
    (event / "filter").write_text(f"location >= {start} && location < {start + int(size)}\n")
    (event / "enable").write_text("1\n")
    yield lambda: re.findall(r"reason: (\w+)", (instance / "trace").read_text())
    instance.rmdir()


@pytest.mark.short
def test_the_tracepoint_shows_each_reason(director, reasons):
    client = stage.CLIENTS[0]
    director.inject("cl", wire.ip(client, VIP, wire.udp(2000, EMPTY)))
    director.inject("cl", wire.ip(client, VIP, wire.udp(2001, NARROW), ttl=1))
    director.inject("cl", wire.ip(client, VIP, wire.udp(2002, NARROW, bytes(1450)), df=True))
    director.harvest()

    assert reasons() == ["NO_SOCKET", "IP_INHDR", "PKT_TOO_BIG"]


@pytest.mark.short
def test_a_local_sender_gets_an_error(director):
    with director.inside(), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        with pytest.raises(PermissionError):
            sender.sendto(b"ping", (VIP, EMPTY))
