# SPDX-License-Identifier: GPL-2.0-or-later
"""Addresses that a routing daemon announces: two directors, one with BIRD and one with FRR, and a router that is the client.
The routing daemons have the examples of the package, with other addresses and shorter timers."""

import json
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"when": "whole"}

NETWORK = topology.nat(directors=2, servers=2, clients=1)
D1, D2, ROUTER = (NETWORK.named(name).address() for name in ("d1", "d2", "c1"))
S1, S2 = (NETWORK.named(name).address() for name in ("s1", "s2"))
S1_6 = NETWORK.named("s1").address(6)
VIP, VIP6 = "198.51.100.10", "2001:db8:99::10"
FRR = Path("/usr/lib/frr")
BOOT = 3  # the protocol of routes that ip(8) adds, which it does not print

SERVICE = """
[virtual_service.{name}]
address = "{address}"
announce = "{rule}"
routes = [{{ servers = [{servers}] }}]
check = {{ kind = "tcp", interval = "200ms", timeout = "150ms", rise = 1, fall = 1 }}
"""
WEB = SERVICE.format(name="web", address=f"{VIP}:80", rule="all", servers=f'"{S1}:80", "{S2}:80"')
ANNOUNCE = '[announce]\ntable = 112\nhold_down = "1s"\n'


def example(name: str) -> str:
    text = (ROOT / "etc/examples" / name).read_text()
    for ours, address in (("192.0.2.1", ROUTER), ("192.0.2.2", D1), ("192.0.2.3", D2)):
        text = re.sub(re.escape(ours) + r"\b", address, text)
    return text


class Frr:
    def __init__(self, node, config: str):
        self.node = node
        self.directory = Path(tempfile.mkdtemp(prefix="lvsdlab-frr-"))  # its user must reach it
        for name in ("zebra", "bgpd"):
            (self.directory / f"{name}.conf").write_text(config)
        for path in (self.directory, *self.directory.iterdir()):
            shutil.chown(path, "frr", "frrvty")
        self.start("zebra")
        wait_for(lambda: (self.directory / "zserv.api").exists(), 20, "zebra listens")
        self.start("bgpd")

    def start(self, name: str) -> None:
        d = self.directory
        self.node.start(name, [FRR / name, "-f", d / f"{name}.conf", "-z", d / "zserv.api", "-i", d / f"{name}.pid",
                               "--vty_socket", d, "-P", "0"])

    def paths(self) -> dict:
        """BGP's routes to the address: the local preference by director."""
        shown = self.node.run(["vtysh", "--vty_socket", self.directory, "-d", "bgpd", "-c",
                               f"show bgp ipv4 unicast {VIP}/32 json"], check=False)
        found = json.loads(shown.stdout) if shown.returncode == 0 else {}
        return {path["peer"]["peerId"]: path.get("locPrf", path.get("localpref", 100)) for path in found.get("paths", [])}


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(NETWORK)
    for name in ("d1", "d2"):
        for address in (VIP, VIP6):  # as the guide says
            cluster[name].run(["ip", "route", "add", "local", address, "dev", "lo"])
    for name in ("s1", "s2"):
        cluster[name].web = cluster[name].start("web", ["lab-load", "echo", "--listen", "0.0.0.0:80", "--listen", "[::]:80",
                                                          "--id", name])
    return cluster


@pytest.fixture
def router(cluster):
    """FRR on the router and on d2, BIRD on d1."""
    (cluster["d1"].directory / "bird.conf").write_text(example("announce-bird.conf").replace(
        "neighbor ", "connect retry time 1; connect delay time 1; neighbor "))
    cluster["d1"].start("bird", ["bird", "-f", "-c", cluster["d1"].directory / "bird.conf", "-s", cluster["d1"].directory / "bird.ctl"])
    made = [Frr(cluster["c1"], example("announce-router.conf")), Frr(cluster["d2"], example("announce-frr.conf"))]
    yield made[0]
    for each in made:
        shutil.rmtree(each.directory, ignore_errors=True)


def next_hops(router) -> set:
    """Where the router sends packets for the address."""
    found = json.loads(router.node.run(["ip", "-json", "route", "show", f"{VIP}/32"]).stdout or "[]")
    return {hop["gateway"] for route in found for hop in route.get("nexthops", [route])}


def signals(node, family="-4") -> dict:
    """Routes in the table: metric and protocol by address."""
    shown = node.run(["ip", family, "-N", "-json", "route", "show", "table", "112"], check=False).stdout
    return {route["dst"]: (route["metric"], int(route.get("protocol", BOOT))) for route in json.loads(shown or "[]")}


def level(director) -> str:
    return next(iter(director.status().get("services", [])), {"reason": ""})["reason"].rpartition("; ")[2]


def test_routers_follow_the_health(cluster, router):
    d1, d2 = (Director(cluster[name], ANNOUNCE + WEB).start() for name in ("d1", "d2"))
    wait_for(lambda: next_hops(router) == {D1, D2}, 60, "the router uses both directors")
    assert level(d1) == level(d2) == "announced"
    page = router.node.run(["curl", "-sS", "--max-time", "10", f"http://{VIP}/"]).stdout
    assert page, "a client gets an answer by the announced way"

    cluster["d1"].run(["ip", "route", "add", "unreachable", S1])
    wait_for(lambda: next_hops(router) == {D2}, 20, "the router prefers the director that reaches all servers")
    wait_for(lambda: router.paths() == {D1: 0, D2: 100}, 10, "the other one is there for the worst case")
    assert level(d1) == "announced, others first"
    cluster["d2"].run(["ip", "route", "add", "unreachable", S2])
    wait_for(lambda: next_hops(router) == {D1, D2}, 20, "with equal faults both are used")
    wait_for(lambda: router.paths() == {D1: 0, D2: 0}, 10, "both are in reserve")

    cluster["d1"].run(["ip", "route", "add", "unreachable", S2])
    wait_for(lambda: set(router.paths()) == {D2}, 20, "without servers it is withdrawn")
    assert level(d1) == "withdrawn"
    for server in (S1, S2):
        cluster["d1"].run(["ip", "route", "del", "unreachable", server])
    wait_for(lambda: router.paths() == {D1: 100, D2: 0}, 20, "the servers are back")
    wait_for(lambda: next_hops(router) == {D1}, 10, "the router has installed its best path")

    for name in ("s1", "s2"):
        cluster[name].web.stop()
    wait_for(lambda: router.paths() == {} and next_hops(router) == set(), 20, "nobody announces an address without servers")


def test_a_stop_withdraws(cluster, router):
    d1, d2 = (Director(cluster[name], ANNOUNCE + WEB).start() for name in ("d1", "d2"))
    wait_for(lambda: next_hops(router) == {D1, D2}, 60, "the router uses both directors")
    assert d2.stop() == 0
    assert signals(cluster["d2"]) == {}
    wait_for(lambda: next_hops(router) == {D1}, 20, "the router uses the other one")
    assert level(d1) == "announced"


def test_a_director_that_cannot_balance_leaves_it_to_others(cluster):
    node = cluster["d1"]
    node.sysctl({"net.ipv4.ip_forward": 0})
    balanced = re.sub(r"routes = .*", f'servers = ["{S1}:80", "{S2}:80"]', WEB)
    director = Director(node, ANNOUNCE + balanced).start()
    wait_for(lambda: signals(node) == {VIP: (1000, 109)}, 60, "others are preferred")
    assert level(director) == "announced, others first"
    assert director.status()["daemon"]["unable"]


def test_the_table_has_only_routes_of_ours_changed(cluster):
    node = cluster["d1"]
    for route in (["198.51.100.77"], ["198.51.100.78", "proto", "110"]):
        node.run(["ip", "route", "add", "blackhole", *route, "table", "112", "metric", "5"])
    others = signals(node)
    assert len(others) == 2
    node.run(["ip", "route", "add", "blackhole", "198.51.100.9", "table", "112", "proto", "109", "metric", "100"])  # of a crash
    web6 = SERVICE.format(name="web6", address=f"[{VIP6}]:80", rule="any", servers=f'"[{S1_6}]:80"')
    director = Director(node, ANNOUNCE + WEB + web6).start()
    wait_for(lambda: signals(node) == others | {VIP: (100, 109)}, 30, "one route is there, and the one of the crash is not")
    wait_for(lambda: signals(node, "-6") == {VIP6: (100, 109)}, 30, "IPv6 has its own")
    log = director.log()
    assert log.index(f"{VIP} is announced") > max(log.index(f"{server}:80 is up") for server in (S1, S2)), log

    node.run(["ip", "route", "flush", "table", "112", "proto", "109"])
    director.accept("[global]\nreconcile_interval = \"1s\"\n" + ANNOUNCE + WEB + web6)
    wait_for(lambda: signals(node) == others | {VIP: (100, 109)}, 10, "it is repaired")
    director.accept(ANNOUNCE.replace("112", "113") + WEB + web6)
    wait_for(lambda: signals(node) == others and signals(node, "-6") == {}, 10, "another table is used")
    director.accept(ANNOUNCE + WEB)
    wait_for(lambda: signals(node) == others | {VIP: (100, 109)} and signals(node, "-6") == {}, 10, "as it was, without IPv6")
    director.accept(WEB.replace('announce = "all"\n', ""))
    wait_for(lambda: signals(node) == others, 10, "without the section there is no route")
    assert level(director) == "2 of 2 servers up"

    node.run(["ip", "route", "add", "blackhole", VIP, "table", "112", "metric", "100"])
    director.accept(ANNOUNCE + WEB)
    wait_for(lambda: "announce-failed" in director.log(), 10, "a route of somebody else is in the way")
    assert signals(node)[VIP] == (100, BOOT)
    assert level(director).startswith("not announced: add the route") and level(director).endswith("File exists")
    assert director.stop() == 0
    assert signals(node) == others | {VIP: (100, BOOT)}
