# SPDX-License-Identifier: GPL-2.0-or-later
"""Addresses that a routing daemon announces: two directors, one with BIRD and one with FRR, and a router that is the client.
The routing daemons have the examples of the package, with other addresses and shorter timers."""

import os
import re
import signal
import time

import pytest

from labkit import bgp, topology
from labkit.bgp import signals
from labkit.director import Director, wardens
from labkit.health import assert_healthy, lvsctl_of
from labkit.waiting import wait_for

NETWORK = topology.nat(directors=2, servers=2, clients=1)
D1, D2, ROUTER = (NETWORK.named(name).address() for name in ("d1", "d2", "c1"))
S1, S2 = (NETWORK.named(name).address() for name in ("s1", "s2"))
S1_6 = NETWORK.named("s1").address(6)
VIP, VIP6 = "198.51.100.10", "2001:db8:99::10"
BOOT = 3  # the protocol of routes that ip(8) adds, which it does not print

SERVICE = """
[virtual_service.{name}]
address = "{address}"
announce = "{rule}"
routes = [{{ servers = [{servers}] }}]
check = {{ kind = "tcp", interval = "200ms", timeout = "20s", rise = 1, fall = 1 }}
"""
WEB = SERVICE.format(name="web", address=f"{VIP}:80", rule="all", servers=f'"{S1}:80", "{S2}:80"')
ANNOUNCE = '[announce]\ntable = 112\nhold_down = "1s"\n'


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(NETWORK)
    for name in ("d1", "d2"):
        for address in (VIP, VIP6):  # as the guide says
            cluster[name].run(["ip", "route", "add", "local", address, "dev", "lo"])
    for name in ("s1", "s2"):
        cluster[name].web = cluster[name].serve("web", "0.0.0.0:80", "[::]:80")
    return cluster


@pytest.fixture
def router(cluster):
    """FRR on the router and on d2, BIRD on d1."""
    return start_routing(cluster, {"d1": "bird", "d2": "frr"})


def start_routing(cluster, kinds: dict):
    for name, kind in kinds.items():
        bgp.start_on_director(cluster[name], kind, ROUTER)
    return bgp.start_on_router(cluster["c1"], ROUTER, {cluster[name]: kind for name, kind in kinds.items()})


def next_hops(router) -> set:
    return bgp.next_hops(router.node, VIP)


def level(director) -> str:
    return next(iter(director.status().get("services", [])), {"announced": ""})["announced"]


def test_routers_follow_the_health(cluster, router):
    d1, d2 = (Director(cluster[name], ANNOUNCE + WEB).start() for name in ("d1", "d2"))
    wait_for(lambda: next_hops(router) == {D1, D2}, 60, "the router uses both directors")
    wait_for(lambda: level(d1) == level(d2) == "announced", 20, "the status says it")
    page = router.node.run(["curl", "-sS", "--max-time", "10", f"http://{VIP}/"]).stdout
    assert page, "a client gets an answer by the announced way"

    cluster["d1"].run(["ip", "route", "add", "unreachable", S1])
    wait_for(lambda: next_hops(router) == {D2}, 20, "the router prefers the director that reaches all servers")
    wait_for(lambda: router.paths(VIP) == {D1: 0, D2: 100}, 10, "the other one is there for the worst case")
    wait_for(lambda: level(d1) == "announced, low preference", 20, "the status says it")
    cluster["d2"].run(["ip", "route", "add", "unreachable", S2])
    wait_for(lambda: next_hops(router) == {D1, D2}, 20, "with equal faults both are used")
    wait_for(lambda: router.paths(VIP) == {D1: 0, D2: 0}, 10, "both are in reserve")

    cluster["d1"].run(["ip", "route", "add", "unreachable", S2])
    wait_for(lambda: set(router.paths(VIP)) == {D2}, 20, "without servers it is withdrawn")
    wait_for(lambda: level(d1) == "withdrawn", 20, "the status says it")
    for server in (S1, S2):
        cluster["d1"].run(["ip", "route", "del", "unreachable", server])
    wait_for(lambda: router.paths(VIP) == {D1: 100, D2: 0}, 20, "the servers are back")
    wait_for(lambda: next_hops(router) == {D1}, 10, "the router has installed its best path")

    for name in ("s1", "s2"):
        cluster[name].web.stop()
    wait_for(
        lambda: router.paths(VIP) == {} and next_hops(router) == set(),
        20,
        "nobody announces an address without servers",
    )


def test_a_stop_withdraws(cluster, router):
    d1, d2 = (Director(cluster[name], ANNOUNCE + WEB).start() for name in ("d1", "d2"))
    wait_for(lambda: next_hops(router) == {D1, D2}, 60, "the router uses both directors")
    wait_for(lambda: router.watched() == {D1, D2}, 30, "BFD watches both")
    assert_healthy({each.node: lvsctl_of(each) for each in (d1, d2)})
    assert d2.stop() == 0
    assert signals(cluster["d2"]) == {}
    log = d2.log()
    assert (
        log.index("has low preference")
        < log.index("the traffic has left")
        < log.index("is withdrawn")
        < log.index("stopping")
    )
    wait_for(lambda: next_hops(router) == {D1}, 20, "the router uses the other one")
    wait_for(lambda: level(d1) == "announced", 20, "the status says it")


def test_a_director_that_cannot_balance_leaves_it_to_others(cluster):
    node = cluster["d1"]
    node.sysctl({"net.ipv4.ip_forward": 0})
    balanced = re.sub(r"routes = .*", f'forward = "nat"\nservers = ["{S1}:80", "{S2}:80"]', WEB)
    director = Director(node, ANNOUNCE + balanced).start()
    wait_for(lambda: signals(node) == {VIP: (1000, 109)}, 60, "others are preferred")
    wait_for(lambda: level(director) == "announced, low preference", 20, "the status says it")
    assert director.status()["daemon"]["self_check_error"]


def test_the_table_has_only_routes_of_ours_changed(cluster):
    node = cluster["d1"]
    for route in (["198.51.100.77"], ["198.51.100.78", "proto", "110"]):
        node.run(["ip", "route", "add", "blackhole", *route, "table", "112", "metric", "5"])
    others = signals(node)
    assert len(others) == 2
    node.run(
        ["ip", "route", "add", "blackhole", "198.51.100.9", "table", "112", "proto", "109", "metric", "100"]
    )  # left by a crash
    web6 = SERVICE.format(name="web6", address=f"[{VIP6}]:80", rule="any", servers=f'"[{S1_6}]:80"')
    director = Director(node, ANNOUNCE + WEB + web6).start()
    wait_for(
        lambda: signals(node) == others | {VIP: (100, 109)}, 30, "one route is there, and the one of the crash is not"
    )
    wait_for(lambda: signals(node, "-6") == {VIP6: (100, 109)}, 30, "IPv6 has its own")
    wait_for(lambda: f"{VIP} is announced" in director.log(), 20, "the log follows the route")
    log = director.log()
    assert log.index(f"{VIP} is announced") > max(log.index(f"{server}:80 is up") for server in (S1, S2)), log

    node.run(["ip", "route", "flush", "table", "112", "proto", "109"])
    director.accept('[global]\nreconcile_interval = "1s"\n' + ANNOUNCE + WEB + web6)
    wait_for(lambda: signals(node) == others | {VIP: (100, 109)}, 10, "it is repaired")
    director.accept(ANNOUNCE.replace("112", "113") + WEB + web6)
    wait_for(lambda: signals(node) == others and signals(node, "-6") == {}, 10, "another table is used")
    director.accept(ANNOUNCE + WEB)
    wait_for(
        lambda: signals(node) == others | {VIP: (100, 109)} and signals(node, "-6") == {}, 10, "as it was, without IPv6"
    )
    director.accept(WEB.replace('announce = "all"\n', ""))
    wait_for(lambda: signals(node) == others, 10, "without the section there is no route")
    wait_for(lambda: director.status()["services"][0]["reason"] == "2 of 2 servers up", 20, "the status says it")

    node.run(["ip", "route", "add", "blackhole", VIP, "table", "112", "metric", "100"])
    director.accept(ANNOUNCE + WEB)
    wait_for(lambda: "announce-failed" in director.log(), 10, "a route of somebody else is in the way")
    wait_for(lambda: director.evidence("announce"), 10, "the alert")
    assert signals(node)[VIP] == (100, BOOT)
    assert level(director).startswith("not announced: add the route") and level(director).endswith("File exists")
    assert director.stop() == 0
    assert signals(node) == others | {VIP: (100, BOOT)}


def leased(node, lease: str, announce: str = ANNOUNCE) -> Director:
    director = Director(node, f'[global]\nrestart_lease = "{lease}"\n' + announce + WEB).start()
    wait_for(
        lambda: level(director) == "announced" and director.children("lvsd-warden"), 30, "it announces, and is guarded"
    )
    return director


@pytest.mark.parametrize("lease", [0, 1])
def test_a_crash_withdraws_after_the_lease(cluster, lease):
    node = cluster["d1"]
    director = leased(node, f"{lease}s")
    first = wardens(node)
    os.kill(first[0], signal.SIGKILL)
    wait_for(lambda: wardens(node) not in ([], first), 10, "a warden that dies is replaced")
    killed = time.monotonic()
    director.kill()
    wait_for(lambda: signals(node) == {}, 20, "the route is withdrawn")
    assert time.monotonic() - killed >= lease
    wait_for(lambda: not wardens(node), 10, "the warden has ended")
    wait_for(lambda: "did not start again within" in director.log(), 20, "the log says why")


def test_clean_up_withdraws_only_the_routes_that_nobody_guards(cluster):
    node = cluster["d1"]
    director = leased(node, "1h")
    clean_up = ["lvsd", "--clean-up", "--config", director.config, "--socket", director.socket]
    node.run(clean_up)
    assert VIP in signals(node)
    director.die()
    node.run(clean_up)
    assert signals(node) == {}


def test_routers_prefer_the_others_while_no_proxy_runs(cluster):
    node = cluster["d1"]
    director = leased(node, "1h")
    director.config.write_text("nonsense")
    director.restart()
    wait_for(lambda: signals(node) == {VIP: (1000, 109)}, 10, "the warden has raised the metric")
    leased(node, "1h")
    wait_for(lambda: signals(node) == {VIP: (100, 109)}, 10, "the next lvsd has lowered it")


def test_a_restart_without_a_lease_leaves_first_and_stays_a_restart(cluster):
    director = leased(cluster["d1"], "0s")
    director.process.send(signal.SIGUSR2)
    wait_for(lambda: "stopping" in director.log(), 30, "it has left")
    assert "stopping for a restart" in director.log()


def test_a_restart_within_the_lease_keeps_the_routes(cluster):
    node = cluster["d1"]
    director = leased(node, "1h")
    changes = node.start("monitor", ["ip", "monitor", "route"])

    def monitor_sees(address):
        node.run(["ip", "route", "add", "blackhole", address])
        node.run(["ip", "route", "del", "blackhole", address])
        return address in changes.output()

    wait_for(lambda: monitor_sees("203.0.113.1"), 10, "the monitor runs")
    director.kill()
    director = leased(node, "1h")
    wait_for(lambda: wardens(node) == director.children("lvsd-warden"), 10, "the old warden has ended")
    wait_for(lambda: monitor_sees("203.0.113.2"), 10, "the monitor has told everything")
    assert VIP not in changes.output() and signals(node) == {VIP: (100, 109)}
    assert director.stop() == 0
    assert not wardens(node) and signals(node) == {}


def test_a_successor_with_another_table_does_not_keep_the_old_one(cluster):
    node = cluster["d1"]
    leased(node, "1h").kill()
    director = leased(node, "1h", ANNOUNCE.replace("112", "113"))
    wait_for(lambda: signals(node) == {}, 20, "the old table is empty")
    assert VIP in node.run(["ip", "route", "show", "table", "113"]).stdout
    director.config.write_text("")
    director.node.run(["lvsctl", "--socket", director.socket, "apply", "--force"])
    wait_for(lambda: not wardens(node), 10, "without a table, a proxy and checks there is nothing to guard")


def test_a_hanging_lvsd_loses_its_routes_until_it_goes_on(cluster):
    node = cluster["d1"]
    director = leased(node, "1s")
    director.process.send(signal.SIGSTOP)
    wait_for(lambda: signals(node) == {}, 30, "nobody renews the lease")
    director.process.send(signal.SIGCONT)
    wait_for(lambda: signals(node) == {VIP: (100, 109)}, 20, "lvsd announces again")


def test_exabgp_follows_all_three_levels(cluster):
    router = start_routing(cluster, {"d1": "exabgp"})
    director = Director(cluster["d1"], ANNOUNCE + WEB).start()
    wait_for(lambda: router.paths(VIP) == {D1: 100}, 60, "it is announced")
    cluster["s1"].web.stop()
    wait_for(lambda: router.paths(VIP) == {D1: 0}, 20, "others are preferred")
    director.accept(ANNOUNCE + WEB.replace('"all"', '"any"'))
    wait_for(lambda: router.paths(VIP) == {D1: 100}, 20, "the community is gone again")
    cluster["s2"].web.stop()
    wait_for(lambda: router.paths(VIP) == {}, 20, "it is withdrawn")


def member(cluster, name: str, more: str = "") -> Director:
    return Director(
        cluster[name], f'[cluster]\nname = "{name}"\n[sync]\ninterface = "eth1"\n{ANNOUNCE}{more}{WEB}'
    ).start()


def lvsctl(director, *words):
    return director.node.run(["lvsctl", "--socket", director.socket, *words], check=False)


def test_leave_and_join(cluster):
    d1 = member(cluster, "d1")
    wait_for(lambda: level(d1) == "announced", 30, "d1 announces")
    alone = lvsctl(d1, "leave")
    assert alone.returncode == 1 and "lvsctl leave --force" in alone.stderr and level(d1) == "announced"

    d2 = member(cluster, "d2")
    wait_for(lambda: f"d2 announces {VIP}, same configuration" in d1.screen(), 30, "d1 lists d2")
    wait_for(
        lambda: d1.screen().startswith(f"d1 announces {VIP}; lvsd") and "No alerts" in d1.screen(), 20, "d1 is well"
    )
    left = lvsctl(d1, "leave")
    lines = left.stdout.splitlines()
    assert left.returncode == 0 and lines[0].startswith(f"d1 is leaving and announces {VIP} (low preference): "), left
    assert lines[-1] == "d1 has left: the traffic has left" and signals(d1.node) == {}
    wait_for(lambda: "d1 has left, same configuration" in d2.screen(), 10, "d2 knows it")

    assert d1.stop() == 0
    wait_for(lambda: "director d1 takes no traffic" in d2.screen(), 10, "d2 misses it")
    d1.start()
    wait_for(
        lambda: d1.status()["cluster"]["membership"] == "left" and "2 of 2 servers" in d1.screen("web"),
        30,
        "the order lasts",
    )
    assert signals(d1.node) == {} and "lvsctl return" in d1.screen()
    assert lvsctl(d1, "return").stdout == f"d1 announces {VIP}\n" and signals(d1.node) == {VIP: (100, 109)}

    d2.accept(d2.config.read_text().replace('"all"', '"any"'))
    wait_for(lambda: "announce of web differs" in d1.screen(), 10, "d1 warns of the configuration")


def test_an_outage_begins_when_the_last_director_that_announces_stops(cluster):
    d1, d2 = member(cluster, "d1"), member(cluster, "d2")
    wait_for(lambda: level(d1) == "announced" and f"d2 announces {VIP}" in d1.screen(), 30, "both announce")
    assert lvsctl(d1, "leave").returncode == 0
    assert d1.alerts() == ["left: this director announces nothing"]

    d2.die()
    wait_for(lambda: "no-master: no director announces the addresses" in d1.alerts(), 30, "d1 raises the alarm")
    assert d1.status()["services"][0]["state"] == "failing"


def test_traffic_that_stays_does_not_hold_a_director(cluster):
    d1 = member(cluster, "d1", 'leave_timeout = "4s"\n')
    wait_for(lambda: level(d1) == "announced", 30, "d1 announces")
    cluster["c1"].run(["ip", "route", "add", VIP, "via", D1])
    client = cluster["c1"].start("client", ["curl", "-sN", "--rate", "50/s", f"http://{VIP}/?[1-100000]"])
    wait_for(client.output, 20, "the client gets answers")
    left = lvsctl(d1, "leave", "--force")
    assert left.returncode == 0 and re.search(r"d1 has left: waited \d+s in vain", left.stdout), left
    assert signals(d1.node) == {}
    d1.accept(WEB.replace('announce = "all"\n', ""))
    assert "no `table` in [announce]" in lvsctl(d1, "leave").stderr
    assert lvsctl(d1, "return").returncode == 0, "the order can still be taken back"
