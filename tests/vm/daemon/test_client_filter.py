# SPDX-License-Identifier: GPL-2.0-or-later
"""`allow` and `deny` of services in IPVS. test_bundled_client_filter.py runs these tests on our own module."""

import socket

import pytest

from labkit import topology
from labkit.director import Director
from labkit.ipvs_modules import is_ours
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 900}

REQUEST = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"


def is_served(node, address: str, port: int, kind=socket.SOCK_STREAM) -> bool:
    with node.in_namespace(lambda: socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)) as link:
        link.settimeout(2)
        try:
            link.connect((address, port))
            link.send(REQUEST)
            return bool(link.recv(100))
        except TimeoutError:
            return False


@pytest.mark.long(unless=["nat"])
@pytest.mark.parametrize("forward", ["dr", "nat", "fullnat"])
def test_only_allowed_clients_reach_the_servers(make_cluster, forward):
    network = (topology.dr if forward == "dr" else topology.nat)(directors=1, servers=1, clients=2)
    cluster = make_cluster(network)
    node, server, good, bad = cluster["d1"], cluster["s1"], cluster["c1"], cluster["c2"]
    server.serve("echo", f"{network.vip if forward == 'dr' else server.address()}:7", "[::]:7")
    for address in (f"{network.vip}/32", f"{network.vip6}/128"):
        node.run(["ip", "address", "add", address, "dev", "eth0", "nodad"])
    for address in (f"{network.gateway}/24", f"{network.gateway6}/64") if forward == "nat" else ():
        node.run(["ip", "address", "add", address, "dev", "eth1", "nodad"])
    ways = [(network.vip, 7), (network.vip6, 7), (network.vip, 7, socket.SOCK_DGRAM)]

    def config(keys):
        return "".join(
            f'[virtual_service.{name}]\naddress = "{address}:7"\nprotocol = "{protocol}"\nforward = "{forward}"\nservers = ["{to}"]\n{keys}\n'
            for name, address, protocol, to in (
                ("tcp", network.vip, "tcp", server.address()),
                ("udp", network.vip, "udp", server.address()),
                ("six", f"[{network.vip6}]", "tcp", server.address(6)),
            )
        )

    def has_table():
        return "lvsd_clients" in node.run(["nft", "list", "tables"]).stdout

    def fast_paths():
        return [each["fast_path"] for each in director.status()["services"]]

    director = Director(node, config("")).start()
    wait_for(lambda: all(is_served(bad, *way) for way in ways), 60, "everybody is served")
    with bad.in_namespace(lambda: socket.create_connection((network.vip, 7), 20)) as session:
        director.accept(
            config(
                f'allow = ["{good.address()}/24", "{good.address(6)}/64"]\ndeny = ["{bad.address()}", "{bad.address(6)}"]'
            )
        )
        wait_for(has_table, 60, "the table is there")
        assert [is_served(client, *way) for client in (good, bad) for way in ways] == [True] * 3 + [False] * 3
        session.sendall(REQUEST)
        assert session.recv(100), "a reload cuts no connection"
    if is_ours():
        wait_for(lambda: all(fast_paths()), 60, "lvsd has read the state of the fast path")
        assert {each["blocker"] for each in fast_paths()} == {""}
    node.run(["nft", "flush", "ruleset"])
    wait_for(has_table, 60, "lvsd repairs the table")
    assert not is_served(bad, *ways[0])
    director.die()
    director.config.write_text(config(""))
    director.start()
    wait_for(
        lambda: not has_table() and is_served(bad, *ways[0]), 60, "the next lvsd removes the table of the former one"
    )
    director.accept(config(f'allow = "{good.address()}"'))
    wait_for(has_table, 60, "the table is there")
    assert [is_served(good, *way) for way in ways[:2]] == [True, False], "`allow` has no address of IPv6"
    assert director.stop() == 0 and not has_table()
