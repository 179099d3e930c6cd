# SPDX-License-Identifier: GPL-2.0-or-later
"""Outages of a service in IPVS whose servers run: the alert, the state, and the first line of `lvsctl doctor`.

netns/status/test_outages.py has those of lvsd-proxy, and shows that an urgent alert reaches Prometheus.
"""

import re
import socket
from contextlib import ExitStack, suppress

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 1200}

VIP, CLIENT = "10.77.0.100", "10.77.0.201"


def drop(hook, match):
    return f"nft 'table ip fault {{ chain it {{ type filter hook {hook} priority 0; {match} drop; }}; }}'"


class Site:
    """One director, whose service has served a client."""

    def __init__(self, make_cluster, forward, via="server"):
        network = (topology.dr if forward == "dr" else topology.nat)(directors=1, servers=1)
        self.cluster = make_cluster(network)
        node, server = self.cluster["d1"], self.cluster["s1"]
        server.serve("web", "0.0.0.0:80")
        node.run(["ip", "address", "add", f"{VIP}/32", "dev", "eth0"])
        if forward == "nat":
            node.run(["ip", "address", "add", f"{network.gateway}/24", "dev", "eth1"])
        self.director = Member(
            node,
            f"""global.reconcile_interval = "1s"
[virtual_service.web]
address = "{VIP}:80"
forward = "{forward}"
servers = ["{server.address()}"]
check = {{ kind = "tcp", via = "{via}" }}
""",
        ).start()
        wait_for(self.serves, 60, "it serves")
        wait_for(lambda: self.verdict() == ("up", []), 60, "it is healthy")

    def serves(self) -> bool:
        """A client that fails has repeated its SYN."""
        with suppress(OSError), self.cluster["c1"].in_namespace(lambda: socket.create_connection((VIP, 80), 1.5)):
            return True
        return False

    def send_syns(self, count):
        with ExitStack() as stack:
            for _ in range(count):
                link = stack.enter_context(self.cluster["c1"].in_namespace(socket.socket))
                link.setblocking(False)
                link.connect_ex((VIP, 80))
            assert not self.serves()

    def verdict(self):
        status = self.director.status()
        return status["services"][0]["state"], [each["kind"] for each in status["daemon"]["alerts"] if each["urgent"]]

    def doctor(self) -> str:
        return self.director.lvsctl("doctor", check=False).stdout


NO_ANSWERS = ("failing", ["no-answers"])
PAGING = {
    "no-forwarding": (["nat"], "d1", "sysctl -w net.ipv4.ip_forward=0", NO_ANSWERS, "ip_forward is 0"),
    "other-gateway": (["nat"], "s1", "ip route replace default via 10.78.0.99", NO_ANSWERS, "another gateway"),
    "legacy": (["nat"], "d1", "iptables-legacy -P FORWARD DROP", NO_ANSWERS, "a filter drops"),
    "requests-in-postrouting": (["nat"], "d1", drop("postrouting", f"ip saddr {CLIENT}"), NO_ANSWERS, "a filter drops"),
    "no-vip-with-via": (
        ["dr", "service"],
        "s1",
        f"ip address del {VIP}/32 dev lo",
        ("down", ["service-down"]),
        "through the service",
    ),
}
# The director sees the same in all of these, and the floods must not page.
HALF_OPEN = {
    "no-vip": ("dr", "s1", f"ip address del {VIP}/32 dev lo", "lacks the VIP"),
    "responses-in-postrouting": ("nat", "d1", drop("postrouting", f"ip daddr {CLIENT}"), "loses the responses"),
    "responses-in-tc": ("nat", "d1", "tc qdisc add dev eth0 root pfifo limit 0", "loses the responses"),
    "flood-dr": ("dr", "c1", drop("input", "tcp sport 80"), "SYN flood"),
    "flood-nat": ("nat", "c1", drop("input", "tcp sport 80"), "SYN flood"),
}


@pytest.mark.parametrize("name", PAGING)
def test_an_outage_is_urgent(make_cluster, name):
    settings, node, command, verdict, cause = PAGING[name]
    site = Site(make_cluster, *settings)
    site.cluster[node].run(["sh", "-c", command])
    wait_for(lambda: site.send_syns(3) or site.verdict() == verdict, 60, f"the service is {verdict}")
    findings = site.doctor()
    assert re.match(f"Urgent: .*{cause}", findings), findings


@pytest.mark.parametrize("name", HALF_OPEN)
def test_half_open_connections_are_a_finding_and_page_nobody(make_cluster, name):
    forward, node, command, cause = HALF_OPEN[name]
    site = Site(make_cluster, forward)
    assert "handshakes" not in site.doctor()
    site.cluster[node].run(["sh", "-c", command])
    site.send_syns(50)
    findings = site.doctor()
    assert site.verdict() == ("up", [])
    assert re.match(f"1. clients of web do not complete their handshakes.*{cause}", findings), findings
