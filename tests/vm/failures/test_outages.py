# SPDX-License-Identifier: GPL-2.0-or-later
"""Outages of a service in IPVS whose servers run: the alert, the state, and the first line of `lvsctl doctor`.

netns/status/test_outages.py has those of lvsd-proxy, and shows that an urgent alert reaches Prometheus.
"""

import re
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from labkit import topology
from labkit.director import Member, make_members
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 1800}

VIP, VIP6 = "10.77.0.100", "2001:db8:77::100"
CLIENTS = {VIP: [f"10.77.0.{n}" for n in range(224, 228)], VIP6: [f"2001:db8:77::c:{n}" for n in range(4)]}
NETWORK = "10.77.0.224/30"


def drop(hook, match):
    return f"nft 'table inet fault {{ chain it {{ type filter hook {hook} priority 0; {match} drop; }}; }}'"


class Site:
    """One director or a pair, whose service has served a client. d1 is the master."""

    def __init__(self, make_cluster, forward, via="server", vip=VIP, servers=1, directors=1):
        network = (topology.dr if forward == "dr" else topology.nat)(directors=directors, servers=servers)
        self.cluster, self.vip = make_cluster(network), vip
        node, nodes = self.cluster["d1"], [self.cluster[f"s{n}"] for n in range(1, servers + 1)]
        self.servers = [each.serve("web", "0.0.0.0:80" if vip == VIP else "[::]:80") for each in nodes]
        for address in CLIENTS[vip]:
            self.cluster["c1"].run(["ip", "address", "add", address, "dev", "eth0", *["nodad"] * (vip == VIP6)])

        config = f"""global.reconcile_interval = "1s"
[virtual_service.web]
address = "{vip if vip == VIP else f"[{vip}]"}:80"
forward = "{forward}"
scheduler = "rr"
servers = {[each.address(4 if vip == VIP else 6) for each in nodes]}
check = {{ kind = "tcp", via = "{via}" }}
"""
        gateways = [f"{network.gateway}/24 dev eth1"] if forward == "nat" else []
        if directors == 1:
            node.run(["ip", "address", "add", vip, "dev", "eth0", *["nodad", "preferred_lft", "0"] * (vip == VIP6)])
            for gateway in gateways:
                node.run(["ip", "address", "add", *gateway.split()])
            self.members = [Member(node, config).start()]
        else:
            router = f'[virtual_router.main]\ninterface = "eth0"\nvrid = 51\naddresses = {[vip, *gateways]}\n'
            self.members = make_members(self.cluster.with_role(topology.DIRECTOR), config + router + 'preferred = "d1"')

        self.director = self.members[0]
        wait_for(lambda: self.served() == len(CLIENTS[vip]), 60, "it serves")
        wait_for(lambda: self.verdict() == ("up", []), 60, "it is healthy")

    def served(self) -> int:
        """Sends a large request from each client at once, and counts the responses. The others have repeated a packet."""

        def ask(source) -> bool:
            with suppress(OSError), self.cluster["c1"].in_namespace(lambda: socket.socket(family)) as link:
                link.settimeout(2)
                link.bind((source, 0))
                link.connect((self.vip, 80))
                link.sendall(b"GET / HTTP/1.0\r\nPadding: " + b"x" * 2000 + b"\r\n\r\n")
                return bool(link.recv(100))
            return False

        family = socket.AF_INET if self.vip == VIP else socket.AF_INET6
        with ThreadPoolExecutor() as pool:
            return sum(pool.map(ask, CLIENTS[self.vip]))

    def verdict(self):
        status = self.director.status()
        return status["services"][0]["state"], [each["kind"] for each in status["daemon"]["alerts"] if each["urgent"]]

    def doctor(self) -> str:
        return self.director.lvsctl("doctor", check=False).stdout


NO_ANSWERS = ("failing", ["no-answers"])
PAGING = {
    "no-forwarding": (["nat"], "d1", "sysctl -w net.ipv4.ip_forward=0", NO_ANSWERS, "ip_forward is 0"),
    "other-gateway": (["nat"], "s1", "ip route replace default via 10.78.0.99", NO_ANSWERS, "another gateway"),
    "legacy": (["nat"], "d1", "iptables-legacy -P FORWARD DROP", NO_ANSWERS, "a filter"),
    "responses-in-postrouting": (["nat"], "d1", drop("postrouting", f"ip daddr {NETWORK}"), NO_ANSWERS, "a filter"),
    "named-rule": (["nat"], "d1", drop("forward", "ip saddr 10.78.0.0/24"), NO_ANSWERS, "chain inet fault it"),
    "smaller-mtu": (["nat"], "s1", drop("input", "meta length > 1400"), NO_ANSWERS, "smaller MTU"),
    "no-vip6": (["dr", "server", VIP6], "s1", f"ip address del {VIP6}/128 dev lo", NO_ANSWERS, "lack the virtual"),
    "no-vip-with-via": (
        ["dr", "service"],
        "s1",
        f"ip address del {VIP}/32 dev lo",
        ("down", ["service-down"]),
        "through the service",
    ),
}


@pytest.mark.parametrize("name", PAGING)
def test_an_outage_is_urgent(make_cluster, name):
    settings, node, command, verdict, cause = PAGING[name]
    site = Site(make_cluster, *settings)
    site.cluster[node].run(["sh", "-c", command])
    wait_for(lambda: site.served() == 0 and site.verdict() == verdict, 60, f"the service is {verdict}")
    findings = site.doctor()
    assert re.match(f"Urgent: .*{cause}", findings), findings


@pytest.mark.parametrize("name", PAGING)
def test_both_directors_name_an_outage_alike(make_cluster, name):
    settings, node, command, _, _ = PAGING[name]
    site = Site(make_cluster, *settings, directors=2)
    site.cluster[node].run(["sh", "-c", command])

    def have_one_first_line() -> bool:
        site.served()
        first, second = (each.lvsctl("doctor", check=False).stdout.splitlines()[0] for each in site.members)
        assert first.startswith("Urgent: ") and first == second, (first, second)
        print(first)
        return True

    wait_for(have_one_first_line, 90, "both directors name the outage")
    outages = [each for each in site.director.status()["daemon"]["alerts"] if each["urgent"] and not each["secondary"]]
    assert len(outages) == 1, outages


def test_a_server_that_refuses_only_the_clients_is_taken_out_until_it_is_mended(make_cluster):
    site = Site(make_cluster, "dr", servers=2)
    server = site.cluster["s1"]
    site.servers[0].stop()
    on_own_address = server.serve("web", f"{server.address()}:80")

    def states() -> list:
        site.served()
        return [each["state"] for each in site.director.status()["services"][0]["servers"]]

    wait_for(lambda: states() == ["down", "up"], 60, "s1 is out", interval=0.5)
    assert "through the service" in site.director.status()["services"][0]["servers"][0]["reason"]
    assert site.served() == 4

    on_own_address.stop()
    server.serve("web", "0.0.0.0:80")
    wait_for(lambda: states() == ["up", "up"], 60, "s1 is back", interval=0.5)


def test_a_service_whose_only_server_refuses_the_clients_is_failing(make_cluster):
    site = Site(make_cluster, "dr")
    site.servers[0].stop()
    site.cluster["s1"].serve("web", f"{site.cluster['s1'].address()}:80")

    wait_for(lambda: site.served() == 0 and site.verdict() == NO_ANSWERS, 60, "the alert", interval=0.5)
    assert re.match("Urgent: no server of web passes a check through the service: .*refused", site.doctor())


def test_an_apply_takes_out_a_new_server_that_lacks_the_vip(make_cluster):
    """No client comes meanwhile."""
    site = Site(make_cluster, "dr", servers=2)
    director, first, second = site.director, site.cluster["s1"].address(), site.cluster["s2"].address()
    with_both = director.config.read_text()
    director.reload(with_both.replace(f", '{second}'", ""))
    wait_for(lambda: len(director.servers("web")) == 1, 60, "s2 has left")

    site.cluster["s2"].run(["ip", "address", "del", f"{VIP}/32", "dev", "lo"])
    director.reload(with_both)
    director.wait_servers("web", {f"{first}:80": "up", f"{second}:80": "down"}, 60)
    director.restart()
    wait_for(lambda: director.servers("web")[f"{first}:80"] == "up", 60, "s1 is up after a restart")
    assert site.served() == 4

    site.cluster["s2"].run(["ip", "address", "add", f"{VIP}/32", "dev", "lo"])
    director.wait_servers("web", {f"{first}:80": "up", f"{second}:80": "up"}, 60)
    wait_for(lambda: "FWM" not in director.node.run(["ipvsadm", "-Ln"]).stdout, 60, "the checks have ended")


def test_a_stateful_firewall_that_stops_only_the_path_checks_costs_no_server(make_cluster):
    site = Site(make_cluster, "dr", servers=2)
    director, second = site.director, site.cluster["s2"].address()
    with_both = director.config.read_text()
    director.reload(with_both.replace(f", '{second}'", ""))
    wait_for(lambda: len(director.servers("web")) == 1, 60, "s2 has left")

    rules = "ct state established accept; tcp dport 80 accept; meta l4proto tcp drop"
    director.node.run(["nft", f"table inet t {{ chain c {{ type filter hook input priority 0; {rules}; }}; }}"])
    director.reload(with_both)
    wait_for(lambda: "responds to a check through the service" in " ".join(site.doctor().split()), 50, "the note")
    assert site.verdict() == ("up", [])
    wait_for(lambda: site.served() == 4 and not director.status()["daemon"]["notes"], 40, "clients end the note")
