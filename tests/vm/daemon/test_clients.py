# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsctl clients` and `block` with IPVS. test_bundled_clients.py runs this on our own module, with its fast path."""

import socket

import pytest

from labkit import topology
from labkit.director import Member
from labkit.ipvs_modules import is_ours
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 900}

ECHO = """import socket, sys, threading
def serve(link):
    while (got := link.recvfrom(100))[0]:
        link.sendto(*got) if got[1] else link.send(got[0])
link = socket.socket(type=socket.SOCK_DGRAM)
link.bind((sys.argv[1], 7))
listener = socket.create_server(("::", 7), family=socket.AF_INET6, dualstack_ipv6=True)
while True:
    threading.Thread(target=serve, args=[link]).start()
    link = listener.accept()[0]
"""


def echoes(link, patience=20) -> bool:
    link.settimeout(patience)
    link.send(b"hello")
    try:
        return bool(link.recv(4096))
    except TimeoutError:
        return False


@pytest.mark.long(unless=["nat"])
@pytest.mark.parametrize("forward", ["dr", "nat", "fullnat"])
def test_the_heaviest_client_is_named_and_blocked(make_cluster, forward):
    network = (topology.dr if forward == "dr" else topology.nat)(directors=1, servers=1, clients=2)
    cluster = make_cluster(network)
    node, server, good, bad = cluster["d1"], cluster["s1"], cluster["c1"], cluster["c2"]
    server.start("echo", ["/usr/bin/python3", "-c", ECHO, network.vip if forward == "dr" else server.address()])
    for address in (f"{network.vip}/32", f"{network.vip6}/128"):
        node.run(["ip", "address", "add", address, "dev", "eth0", "nodad"])
    for address in (f"{network.gateway}/24", f"{network.gateway6}/64") if forward == "nat" else ():
        node.run(["ip", "address", "add", address, "dev", "eth1", "nodad"])
    config = "".join(
        f'[virtual_service.{name}]\naddress = "{address}:7"\nforward = "{forward}"\nservers = ["{to}"]\n{keys}\n'
        for name, address, to, keys in (
            ("tcp", network.vip, server.address(), 'persistence = "5m"'),
            ("udp", network.vip, server.address(), 'protocol = "udp"'),
            ("six", f"[{network.vip6}]", server.address(6), 'fast_path = "always"' if is_ours() else ""),
        )
    )
    ways = [(network.vip, socket.SOCK_STREAM), (network.vip6, socket.SOCK_STREAM), (network.vip, socket.SOCK_DGRAM)]

    def connect(client, address, kind, patience=20):
        link = client.in_namespace(lambda: socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
        link.settimeout(patience)
        link.connect((address, 7))
        return link

    def table():
        return node.run(["nft", "list", "table", "inet", "lvsd_blocks"], check=False).stdout

    def is_fast(link):
        assert all(echoes(link) for _ in range(100))
        shown = next(each["fast_path"] for each in director.status()["services"] if each["name"] == "tcp")
        return not shown["blocker"] and (shown["percent"] or 0) > 50

    director = Member(node, config).start()
    links = {good: [wait_for(lambda: echoes(link := connect(good, *way), 2) and link, 60, "it serves") for way in ways]}
    links[bad] = [connect(bad, *way) for way in ways + ways[:1] * 9]
    assert all(echoes(link) for link in links[bad] * 3)
    listed = [
        (each["client"], each["service"], each["open"], each["connections"])
        for each in director.json("clients")["heaviest"]
    ]
    assert listed[0] == (bad.address(), "tcp", 10, 10) and (bad.address(), "udp", 0, 1) in listed
    assert [each["client"][-3:] for each in director.json("clients", "six")["heaviest"]] == ["/64"]

    if is_ours():
        wait_for(lambda: is_fast(links[bad][0]), 60, "it is on the fast path")
    for address in (bad.address(), bad.address(6)):
        director.lvsctl("block", address)
    assert "ip6 saddr" in table()
    assert not any(echoes(link, 1) for link in links[bad][:3]) and all(echoes(link) for link in links[good])
    assert all(echoes(connect(good, *way)) for way in ways), "they leave ways on the fast path"
    for way in ways[:2]:
        with pytest.raises(TimeoutError):
            connect(bad, *way, 1)
    with pytest.raises(ConnectionRefusedError):  # the director itself stays open
        connect(bad, node.address(), socket.SOCK_STREAM)
    if is_ours():
        wait_for(lambda: is_fast(links[good][0]), 60, "others keep the fast path")
    node.run(["nft", "flush", "ruleset"])
    wait_for(table, 60, "lvsd repairs the table")
    director.restart()
    assert not echoes(links[bad][3], 1)
    director.lvsctl("unblock", bad.address())
    assert echoes(connect(bad, *ways[0]))
    assert director.stop() == 0 and not table()
