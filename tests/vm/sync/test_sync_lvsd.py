# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd runs the synchronisation daemons by itself. test_bundled_sync_lvsd.py runs these tests on our own module."""

import re
import signal
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director, make_members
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
    return set(
        re.findall(r"(\w+) sync daemon \(mcast=(\w+), syncid=(\d+)", node.run(["ipvsadm", "-L", "--daemon"]).stdout)
    )


BOTH = {("master", "eth0", "51"), ("backup", "eth0", "51")}


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(CLUSTER)


def echo_servers(cluster) -> list[socket.socket]:
    listeners = [cluster[name].in_namespace(lambda: socket.create_server(("0.0.0.0", 80))) for name in ("s1", "s2")]
    for listener in listeners:
        echo(listener)
    return listeners


def connect() -> socket.socket:
    return socket.create_connection((CLUSTER.vip, 80), timeout=30)


def adverts_received(director) -> int:
    return director.status()["routers"][0]["instances"][0]["adverts_received"]


def test_sessions_outlive_a_director_and_its_return(cluster):
    listeners = echo_servers(cluster)
    first = Director(cluster["d1"], config(cluster, 150)).start()
    second = Director(cluster["d2"], config(cluster, 100)).start()
    first.wait_routers("master")
    second.wait_routers("backup")
    for director in (first, second):
        wait_for(lambda one=director: daemons(one.node) == BOTH, 20, "both daemons run")
        wait_for(lambda one=director: one.status()["daemon"]["ipvs"]["sync"] == "eth0", 20, "the status says so")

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
    cluster["d1"].run(
        [
            "nft",
            "table ip t { chain c { type filter hook input priority 0; "
            "udp dport 8848 udp length > 1000 numgen inc mod 1000 0 counter drop; }; }",
        ]
    )
    # So is its first ARP request, as often after a link has come up. The kernel repeats it after a second.
    cluster["d2"].run(
        [
            "nft",
            "table arp t { chain c { type filter hook input priority 0; "
            f"arp saddr ip {cluster['d1'].address()} numgen inc mod 1000 0 drop; }}; }}",
        ]
    )
    cluster["d1"].run(["ip", "neighbour", "flush", "dev", "eth0"])
    first.start().wait_routers("master")
    second.wait_routers("backup")
    sessions += later
    assert f"this director has {len(sessions)} of the {len(sessions)} connections of" in first.log(), (
        first.log() + second.log()
    )
    assert "packets 1 " in cluster["d1"].run(["nft", "list", "ruleset"]).stdout
    assert all(says(session, b"back") for session in sessions)
    wait_for(
        lambda: re.search(rf"connections: {len(sessions)} here, {len(sessions)} at .*, in sync", first.screen()),
        20,
        "in sync",
    )
    for one in (*sessions, *listeners):
        one.close()


def test_a_member_does_not_preempt_until_it_has_the_connections(cluster):
    listeners = echo_servers(cluster)
    text = config(cluster, 100).replace("priority = 100", 'preferred = "d1"')
    first, second = make_members([cluster["d1"], cluster["d2"]], text)
    first.stop()
    second.wait_routers("master")
    wait_for(lambda: daemons(second.node) == BOTH, 20, "both daemons run")

    firewall = "table ip t { chain c { type filter hook input priority 0; udp dport 8848 drop; }; }"
    cluster["d1"].run(["nft", firewall])
    sessions = [cluster["c1"].in_namespace(connect) for _ in range(SESSIONS)]
    assert all(says(session, b"before") for session in sessions)

    first.start()
    wait_for(lambda: "waits for the master's connections" in first.screen(), 60, "d1 says why it stays backup")

    # Any backup waits for 3 s after it has met the master, which sends 50 adverts in 5 s.
    heard = adverts_received(first)
    wait_for(lambda: adverts_received(first) > heard + 50, 30, "d1 stays backup")
    assert set(first.routers().values()) == {"backup"}

    cluster["d1"].run(["nft", "delete table ip t"])
    first.wait_routers("master", 90)
    second.wait_routers("backup")
    assert all(says(session, b"after") for session in sessions)
    for one in (*sessions, *listeners):
        one.close()


def alerts(director) -> dict[str, str]:
    return {each["kind"]: each["detail"] for each in director.status().get("daemon", {}).get("alerts", [])}


def test_a_missing_interface_starts_no_modprobe(cluster, tmp_path):
    """The kernel would make the main loop wait for it, and the other director would call this one gone."""
    setting, logger, asked = Path("/proc/sys/kernel/modprobe"), tmp_path / "modprobe", tmp_path / "asked"
    usual = setting.read_text()
    logger.write_text(f'#!/bin/sh\necho "$@" >> {asked}\ncase "$*" in *sy0) exit 1;; esac\nexec {usual.strip()} "$@"\n')
    logger.chmod(0o755)
    setting.write_text(str(logger))
    try:
        director = Director(cluster["d1"], config(cluster, 150, '[sync]\ninterface = "sy0"\n')).start()
        wait_for(lambda: "sy0 does not exist" in alerts(director).get("sync", ""), 60, "the status says so")
        cluster["d1"].in_namespace(lambda: pytest.raises(OSError, socket.if_nametoindex, "our-sy0"))
    finally:
        setting.write_text(usual)
    assert {line.split()[-1] for line in asked.read_text().splitlines() if "sy0" in line} == {
        "netdev-our-sy0",
        "our-sy0",
    }


def test_an_interface_that_is_made_again_and_a_hand_over_that_would_break_sessions(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]

    def wire() -> None:
        d1.run(["ip", "link", "add", "sy0", "type", "veth", "peer", "name", "sy0", "netns", d2.namespace])
        for number, node in enumerate((d1, d2), 1):
            node.run(["sh", "-ec", f"ip addr add 10.9.0.{number}/24 dev sy0; ip link set sy0 up"])

    def open_session() -> socket.socket:
        return stack.enter_context(cluster["c1"].in_namespace(connect))

    def has_arrived(session) -> bool:
        return f" {session.getsockname()[1]:04X} " in d2.run(["cat", "/proc/net/ip_vs_conn"]).stdout

    def hand_over():
        return d1.run(["lvsctl", "--socket", first.socket, "switchover"], check=False)

    with ExitStack() as stack:
        for listener in echo_servers(cluster):
            stack.enter_context(listener)
        wire()
        first, second = (
            Director(node, config(cluster, priority, '[sync]\ninterface = "sy0"\n').replace("100ms", "500ms")).start()
            for node, priority in ((d1, 150), (d2, 100))
        )
        first.wait_routers("master")
        wait_for(lambda: "connections: " in first.screen(), 20, "the directors have met")
        assert "sync-exposed" not in alerts(first), "no client has an address on sy0"

        d1.run(["ip", "link", "del", "sy0"])
        wait_for(lambda: "sy0 does not exist" in alerts(first).get("sync", ""), 20, "the status says so")
        sessions = [open_session()]
        refused = hand_over()
        assert refused.returncode == 1 and "so they would break" in refused.stderr, refused
        wire()
        wait_for(lambda: has_arrived(sessions[0]), 20, "the backup gets the idle session that it has missed")

        # This time the backup's lvsd cannot see the interface go.
        second.process.send(signal.SIGSTOP)
        d1.run(["ip", "link", "del", "sy0"])
        wire()
        second.process.send(signal.SIGCONT)
        sessions.append(open_session())
        wait_for(lambda: says(sessions[1], b"more") and has_arrived(sessions[1]), 20, "the backup gets a new session")

        wait_for(lambda: not alerts(first).keys() & {"sync", "peer", "no-standby"}, 20, "all is well")
        d2.run(["nft", "table ip t { chain c { type filter hook input priority 0; udp dport 8848 drop; }; }"])
        sessions.append(open_session())
        refused = hand_over()
        assert refused.returncode == 1 and "connections do not arrive at" in refused.stderr, refused
        assert set(first.routers().values()) == {"master"}
        d2.run(["nft", "flush ruleset"])
        wait_for(lambda: hand_over().returncode == 0, 20, "the connections arrive")
        assert all(says(session, b"after") for session in sessions)


def test_they_follow_the_configuration_and_end_with_lvsd(cluster):
    node = cluster["d1"]
    director = Director(node, config(cluster, 150)).start()
    wait_for(lambda: daemons(node) == BOTH, 20, "both daemons run")
    wait_for(lambda: alerts(director).get("sync-exposed", "").startswith("eth0: "), 20, "clients can send records")
    director.accept(config(cluster, 150, "[sync]\nid = 7\n"))
    wait_for(lambda: daemons(node) == {("master", "eth0", "7"), ("backup", "eth0", "7")}, 20, "they have the other id")
    node.run(["ipvsadm", "--stop-daemon", "master"])
    wait_for(lambda: len(daemons(node)) == 2, 20, "one that somebody stopped runs again")
    director.accept(config(cluster, 150, "[sync]\nconnections = false\n"))
    wait_for(lambda: not daemons(node), 20, "none runs")
    wait_for(lambda: "sync-exposed" not in alerts(director), 20, "nobody can send records")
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

    def period():
        return node.run(["cat", "/proc/sys/net/ipv4/vs/sync_refresh_period"]).stdout.strip()

    director = Director(node, config(cluster, 150) + 'persistence = "60s"\n').start()
    module = wait_for(
        lambda: (ipvs := director.status().get("daemon", {}).get("ipvs", {})).get("sync") and ipvs["module"],
        20,
        "both run",
    )
    wait_for(lambda: period() == ("10" if module == "stock" else "0"), 20, "only that module needs the period")
    assert director.stop() == 0
    assert period() == "0"


def test_those_of_others_are_left_alone(cluster):
    node = cluster["d1"]
    node.run(["ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "3"])
    director = Director(node, config(cluster, 150)).start()
    wait_for(lambda: ("master", "eth0", "51") in daemons(node), 20, "the other role runs")
    wait_for(
        lambda: "that lvsd did not start runs on eth0 with id 3" in director.process.output(),
        20,
        "lvsd says what is in the way",
    )
    assert director.stop() == 0
    assert daemons(node) == {("backup", "eth0", "3")}
    node.run(["ipvsadm", "--stop-daemon", "backup"])
