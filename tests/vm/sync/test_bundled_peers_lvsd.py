# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd gives our module its peers and the key, and lets multicast in only for a director that needs it."""

import socket
import sys
from contextlib import closing
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "kmod/vm"))

from peers import Peers  # noqa: E402  (the path comes first)

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

plain = load(Path(__file__).with_name("test_sync_lvsd.py"))
config, concerns = plain.config, plain.concerns


@pytest.mark.short
def test_unicast_with_the_key_of_the_cluster(make_cluster, tmp_path):
    cluster = make_cluster(topology.dr(directors=2, servers=2))
    (tmp_path / "key").write_text("0123456789abcdef" * 2)
    more = f'[cluster]\nkey_file = "{tmp_path}/key"\n'
    first, second = (Director(cluster[name], config(cluster, priority, more)).start() for name, priority in (("d1", 150), ("d2", 100)))
    with closing(cluster["d1"].in_namespace(Peers)) as peers, cluster["s1"].in_namespace(lambda: socket.create_server(("", 80))), \
            cluster["s2"].in_namespace(lambda: socket.create_server(("", 80))):
        def connect() -> socket.socket:
            session = cluster["c1"].in_namespace(lambda: socket.create_connection((cluster.topology.vip, 80), timeout=20))
            port = f" {session.getsockname()[1]:04X} "
            wait_for(lambda: port in cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout, 20, "the backup has the connection")
            return session

        first.wait_routers("master")
        second.wait_routers("backup")
        wait_for(lambda: f"by unicast to {cluster['d2'].address()}, authenticated" in first.log(), 20, "lvsd says how")
        wait_for(peers.is_whole, 20, "the directors have met")
        assert "has_key" in peers.get() and "multicast" not in peers.get() and "sync-exposed" not in concerns(first)

        # A new session would tell the open connection again.
        with connect():
            told = peers.get()["told"]
            first.kill()
            first.start().wait_routers("master")
            wait_for(lambda: first.log().count("by unicast to") == 2, 20, "the new lvsd has adopted the peer")
            assert peers.get()["told"] == told and "multicast" not in peers.get()

        # Without an address on the interface, the second director is like one with the kernel's module.
        cluster["d2"].run(["sh", "-ec", "ip link add name old link eth0 type macvlan; ip link set old addrgenmode none up"])
        second.accept(config(cluster, 100, more + '[sync]\ninterface = "old"\n'))
        wait_for(lambda: "by multicast without authentication" in first.log(), 20, "the first says that it falls back")
        wait_for(lambda: concerns(first).get("sync-exposed") == "eth0: another director needs multicast", 20, "and so does its status")
        connect().close()
        second.accept(config(cluster, 100, more))
        wait_for(lambda: "multicast" not in peers.get() and peers.is_whole(), 20, "multicast is off again")
        wait_for(lambda: "sync-exposed" not in concerns(first), 20, "the alert ends")
