# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd gives our module its peers and the key, and lets multicast in only for a director that needs it."""

import select
import socket
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from kmod.vm.peers import Peers
from labkit import topology
from labkit.director import Director, make_members
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

plain = load(Path(__file__).with_name("test_sync_lvsd.py"))
config, alerts = plain.config, plain.alerts


def test_connections_survive_a_failover_after_a_new_key_and_a_drain_holds(make_cluster):
    cluster = make_cluster(topology.dr(directors=2, servers=2))
    first, second = make_members(
        [cluster["d1"], cluster["d2"]], config(cluster, 100, "[director.d1]\npriority = 150\n[director.d2]\n")
    )
    vip = cluster.topology.vip
    with ExitStack() as stack:
        listeners = [
            stack.enter_context(cluster[name].in_namespace(lambda: socket.create_server(("", 80))))
            for name in ("s1", "s2")
        ]

        def connect() -> tuple:
            client = stack.enter_context(
                cluster["c1"].in_namespace(lambda: socket.create_connection((vip, 80), timeout=20))
            )
            while True:  # the health checks connect, too
                listener = select.select(listeners, [], [], 20)[0][0]
                end, peer = listener.accept()
                stack.enter_context(end)
                if peer == client.getsockname():
                    return client, end, listeners.index(listener)

        first.wait_routers("master", 60)
        wait_for(lambda: "authenticated" in first.log() and not first.alerts(), 60, "the pair is healthy")
        sessions = [connect() for _ in range(4)]
        rekey = second.node.start("rekey", ["lvsctl", "--socket", second.socket, "cluster", "rekey"])
        while "new key" not in rekey.output() and len(sessions) < 500:
            sessions.append(connect())
        wait_for(lambda: "new key" in rekey.output(), 60, "the key has changed")
        sessions += [connect() for _ in range(4)]
        second.lvsctl("drain", cluster["s1"].address())
        ports = [f" {client.getsockname()[1]:04X} " for client, _, _ in sessions]
        wait_for(
            lambda: all(map(cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout.__contains__, ports)),
            20,
            "the backup has them",
        )
        assert first.stop() == 0
        second.wait_routers("master")
        for client, end, _ in sessions:
            client.sendall(b"x")
            end.settimeout(20)
            assert end.recv(1) == b"x"
        assert {connect()[2] for _ in range(4)} == {1}


@pytest.mark.short
def test_unicast_with_the_key_of_the_cluster(make_cluster, tmp_path):
    cluster = make_cluster(topology.dr(directors=2, servers=2))
    (tmp_path / "key").write_text("0123456789abcdef" * 2)
    more = f'restart_lease = "60s"\n[cluster]\nkey_file = "{tmp_path}/key"\n'
    first, second = (
        Director(cluster[name], config(cluster, priority, more)).start()
        for name, priority in (("d1", 150), ("d2", 100))
    )
    with closing(cluster["d1"].in_namespace(Peers)) as peers, cluster["s1"].in_namespace(
        lambda: socket.create_server(("", 80))
    ), cluster["s2"].in_namespace(lambda: socket.create_server(("", 80))):

        def connect() -> socket.socket:
            session = cluster["c1"].in_namespace(
                lambda: socket.create_connection((cluster.topology.vip, 80), timeout=20)
            )
            port = f" {session.getsockname()[1]:04X} "
            wait_for(
                lambda: port in cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout,
                20,
                "the backup has the connection",
            )
            return session

        first.wait_routers("master")
        second.wait_routers("backup")
        wait_for(lambda: f"by unicast to {cluster['d2'].address()}, authenticated" in first.log(), 20, "lvsd says how")
        wait_for(peers.is_whole, 20, "the directors have met")
        assert "has_key" in peers.get() and "multicast" not in peers.get() and "sync-exposed" not in alerts(first)

        # A new session would tell the open connection again.
        with connect():
            told = peers.get()["told"]
            first.kill()
            first.start().wait_routers("master")
            wait_for(lambda: first.log().count("by unicast to") == 2, 20, "the new lvsd has adopted the peer")
            assert peers.get()["told"] == told and "multicast" not in peers.get()

        # Without an address on the interface, the second director is like one with the kernel's module.
        # With ARP, the first could learn this device for the second's address, and its unicast would miss eth0.
        cluster["d2"].run(
            ["sh", "-ec", "ip link add name old link eth0 type macvlan; ip link set old arp off addrgenmode none up"]
        )
        second.accept(config(cluster, 100, more + '[sync]\ninterface = "old"\n'))
        wait_for(lambda: "by multicast without authentication" in first.log(), 20, "the first says that it falls back")
        wait_for(
            lambda: alerts(first).get("sync-exposed") == "eth0: another director needs multicast",
            20,
            "and so does its status",
        )
        connect().close()
        second.accept(config(cluster, 100, more))
        wait_for(lambda: "multicast" not in peers.get() and peers.is_whole(), 20, "multicast is off again")
        wait_for(lambda: "sync-exposed" not in alerts(first), 20, "the alert ends")
