# SPDX-License-Identifier: GPL-2.0-or-later
"""Active directors with our module: equal Maglev tables, and connections that move. The test plays the routing daemons;
test_active_bgp.py has real ones."""

import re
import socket
import time
from contextlib import closing

import pytest

from labkit import active, bgp
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}


def checksum(director):
    return director.status()["services"][0]["maglev"]


def lvsctl(director, *words) -> str:
    return director.node.run(["lvsctl", "--socket", director.socket, *words]).stdout


def test_tables_are_equal_and_connections_move(make_cluster):
    cluster = make_cluster(active.network(directors=2, servers=3))
    crowd = active.Crowd(cluster)
    try:
        d1 = active.start(cluster, "d1", [2, 1], check=False)
        active.wait_announced(d1)
        active.spread(cluster, "d1")
        crowd.connect(100)
        time.sleep(
            2
        )  # a connection is synchronised only when it has lasted 1 to 1.5 s, and d1 alone does not show that
        assert d1.node.run(["sysctl", "-n", "net.ipv4.vs.sloppy_tcp"]).stdout == "1\n"
        first = wait_for(lambda: checksum(d1), 20, "the table has a checksum")

        # d2 never sees the second server with a weight, and its table gives half of the clients other servers.
        def later(name):
            return active.config(name, [1, 3], check=False).replace(
                "servers = [", 'servers = [{ address = "10.77.0.12:80", weight = 0 }, '
            )

        d1.accept(later("d1"))
        wait_for(lambda: checksum(d1) != first, 20, "other servers make another table")
        d2 = active.Director(cluster["d2"], later("d2") + '[metrics]\nlisten = "127.0.0.1:9107"\n').start()
        active.wait_announced(d2)
        wait_for(lambda: f"{active.VIP} is announced" in d2.log(), 20, "d2 logs the announcement")
        assert "has 100 of the 100 connections of d1" in d2.log().partition(f"{active.VIP} is announced")[0], d2.log()
        wait_for(lambda: checksum(d2) == checksum(d1), 20, "the same servers make the same table, whatever was before")
        active.spread(cluster, "d2")
        assert crowd.everybody_speaks() == 0
        assert f"Maglev table: checksum {checksum(d1)}" in d2.screen("web")
        metric = re.search(
            r"^lvsd_service_maglev_checksum\S* (\d+)$",
            d2.node.run(["curl", "-s", "127.0.0.1:9107/metrics"]).stdout,
            re.M,
        )
        assert int(metric[1]) == checksum(d1)

        lvsctl(d2, "weight", "web/10.77.0.11:80", "5")
        wait_for(lambda: "d2 has other Maglev tables" in d1.screen(), 20, "d1 warns")
        lvsctl(d2, "weight", "web/10.77.0.11:80", "reset")
        wait_for(
            lambda: not {"cluster", "two-masters"} & {alert["kind"] for alert in d1.status()["daemon"]["alerts"]},
            20,
            "the warning ends",
        )

        leave = d2.node.start("leave", ["lvsctl", "--socket", d2.socket, "leave"])
        wait_for(
            lambda: re.search("traffic still arrives after [3-9]s", leave.output()), 30, "d2 waits for the traffic"
        )
        assert bgp.signals(d2.node) == {active.VIP: (1000, 109)}
        active.spread(cluster, "d1")
        assert leave.popen.wait(30) == 0 and leave.output().endswith("d2 has left: the traffic has left\n")
        assert crowd.everybody_speaks() == 0
        assert d2.stop() == 0
        assert d2.node.run(["sysctl", "-n", "net.ipv4.vs.sloppy_tcp"]).stdout == "0\n"
    finally:
        crowd.close()


def test_only_connections_that_last_are_told(make_cluster):
    cluster = make_cluster(active.network(directors=2, servers=2))
    directors = [active.start(cluster, name, [1, 2], check=False) for name in ("d1", "d2")]
    active.wait_announced(*directors)
    wait_for(lambda: all("by unicast" in each.log() for each in directors), 30, "the directors have met")
    active.spread(cluster, "d1")
    with cluster["s1"].in_namespace(lambda: socket.create_server(("", 80))), cluster["s2"].in_namespace(
        lambda: socket.create_server(("", 80))
    ):

        def connect() -> socket.socket:
            return socket.create_connection((active.VIP, 80), 30)

        def rows(name: str) -> list[str]:
            return cluster[name].run(["cat", "/proc/net/ip_vs_conn"]).stdout.splitlines()[1:]

        cluster["c1"].in_namespace(lambda: [connect().close() for _ in range(20)])
        with cluster["c1"].in_namespace(connect) as idle:
            wait_for(
                lambda: any(f" {idle.getsockname()[1]:04X} " in row for row in rows("d2")),
                20,
                "d2 knows the idle connection",
            )
            assert (
                len(rows("d1")) == 21 and len(rows("d2")) < 5
            ), "a slow machine may have kept a short one for a second"


def test_a_download_is_told_though_its_client_has_closed_its_side(make_cluster):
    cluster = make_cluster(active.network(directors=2, servers=1))
    directors = [active.start(cluster, name, [1], check=False) for name in ("d1", "d2")]
    active.wait_announced(*directors)
    wait_for(lambda: all("by unicast" in each.log() for each in directors), 30, "the directors have met")
    active.spread(cluster, "d1")
    with cluster["s1"].in_namespace(lambda: socket.create_server(("", 80))) as listener, cluster["c1"].in_namespace(
        lambda: socket.create_connection((active.VIP, 80), 30)
    ) as client:
        client.shutdown(socket.SHUT_WR)
        with listener.accept()[0] as server:
            wait_for(
                lambda: server.send(b"x")
                and client.recv(9)
                and "FIN_WAIT" in cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout,
                30,
                "d2 knows the connection",
            )


@pytest.mark.parametrize("sync", (False, True))
def test_connections_through_tunnels_move(make_cluster, sync):
    cluster = make_cluster(active.network(directors=2, servers=2))
    for server in ("s1", "s2"):
        cluster[server].accept_tunnels(4)
    with closing(active.Crowd(cluster)) as crowd:
        for name in ("d1", "d2"):
            active.wait_announced(active.start(cluster, name, [1, 2], check=False, sync=sync, forward="tun"))
            active.spread(cluster, name)
            crowd.connect(50)
            assert crowd.everybody_speaks() == 0
        assert cluster["d2"].run(["ipvsadm", "-Lnc"]).stdout.count("ESTABLISHED") == 100
