# SPDX-License-Identifier: GPL-2.0-or-later
"""Sessions outlive their director with NAT, direct routing and tunnels, with conntrack on and off, behind a firewall."""

import socket
from contextlib import ExitStack, closing

import pytest

from kmod.vm.peers import Peers
from labkit import topology
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900, "size": "long"}

OPTION = {"nat": "-m", "dr": "-g", "tun": "-i"}


def firewall(forward: str, conntrack: int) -> str:
    """As `lvsctl doctor` wants it: packets that tracking cannot follow are accepted before the rule."""
    requests = "" if forward == "nat" and conntrack else "tcp dport 80 accept;"
    answers = "" if conntrack else "tcp sport 80 accept;"
    return (
        f"flush ruleset; table ip t {{ chain i {{ type filter hook input priority 0; {requests} ct state invalid drop; }}; "
        f"chain f {{ type filter hook forward priority 0; {answers} ct state invalid drop; }}; }}"
    )


def move(cluster, old: str | None, new: str) -> None:
    ends = cluster.topology
    for address, device in ((ends.vip, "eth0"), (ends.gateway, "eth1")):
        for name, action in ((old, "del"), (new, "add")):
            if address and name:
                cluster[name].run(["ip", "addr", action, f"{address}/24", "dev", device])
    for node in ("c1", "s1"):
        cluster[node].run(["ip", "neigh", "flush", "all"])


def passes(sender: socket.socket, receiver: socket.socket) -> bool:
    sender.sendall(b"x")
    return receiver.recv(9) == b"x"


@pytest.mark.parametrize("way", ["multicast", "unicast"])
@pytest.mark.parametrize("conntrack", [0, 1])
@pytest.mark.parametrize("forward", OPTION)
def test_sessions_outlive_their_director(make_cluster, forward, conntrack, way):
    cluster = make_cluster((topology.nat if forward == "nat" else topology.dr)(directors=2, servers=1))
    vip, server = cluster.topology.vip, cluster["s1"]
    if forward == "tun":
        server.accept_tunnels(4)
    for name in ("d1", "d2"):
        cluster[name].run(
            [
                "sh",
                "-ec",
                f"""
            ipvsadm -A -t {vip}:80 -s rr; ipvsadm -a -t {vip}:80 -r {server.address()} {OPTION[forward]}
            for role in master backup; do ipvsadm --start-daemon $role --mcast-interface eth0 --syncid 5; done
            nft '{firewall(forward, conntrack)}'""",
            ]
        )
        cluster[name].sysctl({"net.ipv4.vs.conntrack": conntrack})
    move(cluster, None, "d1")
    with ExitStack() as stack:
        for own, other in (("d1", "d2"), ("d2", "d1")) if way == "unicast" else ():
            peers = stack.enter_context(closing(cluster[own].in_namespace(Peers)))
            assert peers.set(cluster[own].address(), [cluster[other].address()], bytes(range(16))) == 0
        listener, sessions = stack.enter_context(server.in_namespace(lambda: socket.create_server(("", 80)))), []
        listener.settimeout(20)
        for _ in range(2):
            near = stack.enter_context(
                cluster["c1"].in_namespace(lambda: socket.create_connection((vip, 80), timeout=20))
            )
            far = stack.enter_context(listener.accept()[0])
            far.settimeout(20)
            sessions.append((near, far))
        wait_for(
            lambda: cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout.count("ESTABLISHED") == 2,
            20,
            "the backup has both",
        )
        move(cluster, "d1", "d2")
        # In one session the client speaks first, in the other the server.
        for one, other in (sessions[0], reversed(sessions[1])):
            assert passes(one, other) and passes(other, one)
        for near, far in sessions:
            near.shutdown(socket.SHUT_WR)
            assert far.recv(9) == b""
