# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd runs the synchronisation daemons by itself. test_bundled_sync_lvsd.py runs these tests on our own module."""

import re
import socket

import pytest

from labkit import topology
from labkit.director import Director
from labkit.sessions import echo, says
from labkit.waiting import wait_for

LAB = {"timeout": 900}

CLUSTER = topology.dr(directors=2, servers=2)
SESSIONS, LATER = 6, 40


def config(cluster, priority: int, more: str = "") -> str:
    servers = ", ".join(f'"{cluster[name].address()}:80"' for name in ("s1", "s2"))
    return f"""
[global]
reconcile_interval = "1s"
{more}
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = {priority}
advert_interval = "100ms"
addresses = ["{CLUSTER.vip}/24"]
[virtual_service.web]
address = "{CLUSTER.vip}:80"
forward = "dr"
scheduler = "rr"
servers = [{servers}]
"""


def daemons(node) -> set[tuple[str, ...]]:
    """(role, interface, id) of those that run."""
    return set(re.findall(r"(\w+) sync daemon \(mcast=(\w+), syncid=(\d+)", node.run(["ipvsadm", "-L", "--daemon"]).stdout))


BOTH = {("master", "eth0", "51"), ("backup", "eth0", "51")}


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(CLUSTER)


def test_sessions_outlive_a_director_and_its_return(cluster):
    listeners = [cluster[name].in_namespace(lambda: socket.create_server(("0.0.0.0", 80))) for name in ("s1", "s2")]
    for listener in listeners:
        echo(listener)
    first = Director(cluster["d1"], config(cluster, 150)).start()
    second = Director(cluster["d2"], config(cluster, 100)).start()
    first.wait_routers("master")
    second.wait_routers("backup")
    for director in (first, second):
        wait_for(lambda one=director: daemons(one.node) == BOTH, 20, "both daemons run")
        wait_for(lambda one=director: one.status()["daemon"]["ipvs"]["sync"] == "eth0", 20, "the status says so")
    connect = lambda: socket.create_connection((CLUSTER.vip, 80), timeout=30)  # noqa: E731
    sessions = [cluster["c1"].in_namespace(connect) for _ in range(SESSIONS)]

    def is_there() -> bool:
        """The kernel's own module tells a connection with its third packet, and some seconds later."""
        assert all(says(session, b"before") for session in sessions)
        shown = cluster["d2"].run(["cat", "/proc/net/ip_vs_conn_sync"]).stdout
        return len(re.findall(r" ESTABLISHED +SYNC ", shown)) == SESSIONS

    wait_for(is_there, 30, "the backup has every session")
    cluster.unplug("d1")
    first.die()
    second.wait_routers("master")
    assert all(says(session, b"after") for session in sessions)

    # The first director has never seen these, and they are silent until it has preempted.
    later = [cluster["c1"].in_namespace(connect) for _ in range(LATER)]
    cluster["d1"].run(["sh", "-ec", "ipvsadm --stop-daemon backup; lvsd --clean-up"])
    cluster.plug("d1")
    # The first datagram with connections is lost: the joiner must notice, and ask again.
    cluster["d1"].run(["nft", "table ip t { chain c { type filter hook input priority 0; "
                              "udp dport 8848 udp length > 1000 numgen inc mod 1000 0 counter drop; }; }"])
    first.start().wait_routers("master")
    second.wait_routers("backup")
    sessions += later
    assert f"this director has {len(sessions)} of the {len(sessions)} connections of" in first.log()
    assert "packets 1 " in cluster["d1"].run(["nft", "list", "ruleset"]).stdout
    assert all(says(session, b"back") for session in sessions)
    wait_for(lambda: re.search(rf"connections: {len(sessions)} here, {len(sessions)} at .*, in step", first.screen()), 20, "in step")
    for one in (*sessions, *listeners):
        one.close()


def test_they_follow_the_configuration_and_end_with_lvsd(cluster):
    node = cluster["d1"]
    director = Director(node, config(cluster, 150)).start()
    wait_for(lambda: daemons(node) == BOTH, 20, "both daemons run")
    director.accept(config(cluster, 150, "[sync]\nid = 7\n"))
    wait_for(lambda: daemons(node) == {("master", "eth0", "7"), ("backup", "eth0", "7")}, 20, "they have the other id")
    node.run(["ipvsadm", "--stop-daemon", "master"])
    wait_for(lambda: len(daemons(node)) == 2, 20, "one that somebody stopped runs again")
    director.accept(config(cluster, 150, "[sync]\nconnections = false\n"))
    wait_for(lambda: not daemons(node), 20, "none runs")
    director.accept(config(cluster, 150))
    wait_for(lambda: daemons(node) == BOTH, 20, "both run again")
    wait_for(lambda: director.status()["daemon"]["ipvs"]["sync"] == "eth0", 20, "lvsd has seen them")
    director.wait_routers("master")
    director.config.write_text(config(cluster, 150, "[sync]\nconnections = false\n"))
    director.restart()
    wait_for(lambda: not daemons(node), 20, "the next lvsd stops them")
    director.wait_routers("master")
    director.accept(config(cluster, 150))
    wait_for(lambda: daemons(node) == BOTH, 20, "the next lvsd starts its own")
    assert director.stop() == 0
    assert not daemons(node)


def test_the_kernels_module_does_not_tell_a_template_with_every_packet(cluster):
    node = cluster["d1"]
    period = lambda: node.run(["cat", "/proc/sys/net/ipv4/vs/sync_refresh_period"]).stdout.strip()  # noqa: E731
    director = Director(node, config(cluster, 150) + 'persistence = "60s"\n').start()
    module = wait_for(lambda: (ipvs := director.status().get("daemon", {}).get("ipvs", {})).get("sync") and ipvs["module"], 20, "both run")
    wait_for(lambda: period() == ("10" if module == "stock" else "0"), 20, "only that module needs the period")
    assert director.stop() == 0
    assert period() == "0"


def test_those_of_others_are_left_alone(cluster):
    node = cluster["d1"]
    node.run(["ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "3"])
    director = Director(node, config(cluster, 150)).start()
    wait_for(lambda: ("master", "eth0", "51") in daemons(node), 20, "the other role runs")
    wait_for(lambda: "that lvsd did not start runs on eth0 with id 3" in director.process.output(), 20, "lvsd says what is in the way")
    assert director.stop() == 0
    assert daemons(node) == {("backup", "eth0", "3")}
    node.run(["ipvsadm", "--stop-daemon", "backup"])
