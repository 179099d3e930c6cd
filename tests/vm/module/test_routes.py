# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes follow the flow. The reference for NAT is a director that has a DNAT rule in place of the service."""

from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import pytest

from kmod.vm import stage
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 600}
ways = load(Path(__file__).with_name("test_fast_path_ways.py"))
families, one_cpu = ways.families, ways.one_cpu

# The gateway `near` is on the link sa, `gateway` on cl, and `other` on sb. The server is behind them.
NAMES = {
    4: dict(version=4, nft="ip", near=stage.SERVERS[1], server="10.9.0.5", second="198.51.100.8", own="10.0.1.1"),
    6: dict(
        version=6,
        nft="ip6",
        near=stage.SERVERS6[1],
        server="2001:db8:9::5",
        second="2001:db8:cc::8",
        own="2001:db8:1::1",
    ),
}
for family, names in NAMES.items():
    ways.NAMES[family] |= names

PORTS = range(1000, 1012)
HASH_PORTS = "sysctl -qw net.ipv{version}.fib_multipath_hash_policy=1 net.ipv4.fib_multipath_use_neigh=1"
DNAT = "nft 'table inet t {{ chain c {{ type nat hook prerouting priority -100; udp dport 80 dnat {nft} to {server}; }}; }}'"

TWO_PATHS = "{ip} route add {server} nexthop via {near} nexthop via {other}"
GROUP = (
    "{ip} nexthop add id 1 via {near} dev sa; {ip} nexthop add id 2 via {other} dev sb; ip nexthop add id 3 group 1/2"
)
GROUP_TO_SERVER = GROUP + "; {ip} route add {server} nhid 3"
TABLE_TO_SERVER = "{ip} route add {server} via {other} table 7"
OTHER_DIES = "ip neigh replace {other} dev sb nud failed"
REALMS = "ip route add {client} via {gateway} realm 1; ip route add {second} via {gateway} realm 2"
DROP_BY_REALM = "tc qdisc add dev cl clsact; tc filter add dev cl egress route %s classid 1:1 action drop"


class Story(NamedTuple):
    before: str
    change: str
    families: tuple[int, ...] = (4, 6)


# IPv6 ignores a dead gateway while it forwards, unless the route has a group of next hops.
STORIES = {
    "a second path to the server": Story("", TWO_PATHS),
    "a gateway to the server dies": Story(TWO_PATHS, OTHER_DIES, families=(4,)),
    "a gateway of a group dies": Story(GROUP_TO_SERVER, OTHER_DIES),
    "a gateway to the clients dies": Story(GROUP + "; {ip} route add {clients} nhid 3 metric 0", OTHER_DIES),
    "a next hop is replaced": Story(
        GROUP + "; {ip} route add {server} nhid 1", "{ip} nexthop replace id 1 via {other} dev sb"
    ),
    "a rule for a client": Story(TABLE_TO_SERVER, "{ip} rule add from {second} table 7"),
    "a rule for a port": Story(TABLE_TO_SERVER, "{ip} rule add ipproto udp sport 1000-1003 table 7"),
    "only a rule leads to the server": Story(
        "", TABLE_TO_SERVER + "; {ip} rule add from {clients} table 7; {ip} route add unreachable {server}"
    ),
    "the realm of a client": Story(REALMS, DROP_BY_REALM % "to 2", families=(4,)),
    "the realm of the server": Story("ip route add {server} via {near} realm 3", DROP_BY_REALM % "from 3", (4,)),
}


def flows(site) -> list:
    """Each flow of two clients has an exchange. Returns the frames that leave, by flow and direction."""
    return [site.exchange(port, client=site.names["second" if port % 2 else "client"]) for port in PORTS]


def request_links(site) -> set[str]:
    """Three rounds let the flows reach the fast path. Each request must leave."""
    requests = [exchange[0] for _ in range(3) for exchange in flows(site)]
    assert all(len(frames) == 1 for frames in requests), requests
    return {frames[0][0] for frames in requests}


def await_fast_path(site) -> None:
    def is_fast() -> bool:
        before = site.table.fast()
        packets = sum(map(len, flows(site)))
        return site.table.fast() - before == packets

    wait_for(is_fast, 30, "every packet takes the fast path", interval=0.02)


@pytest.mark.parametrize(
    "family, name", [(family, name) for name, story in STORIES.items() for family in story.families]
)
@pytest.mark.short(only=["4-a gateway to the server dies", "6-a rule for a client", "4-the realm of a client"])
def test_each_packet_leaves_as_after_a_dnat_rule(family, name):
    def tell(is_fast: bool, rule: str = "") -> list:
        phases = []
        with closing(ways.Site(family, "nat", is_fast)) as site:
            site.run("{ip} route del {clients}; {ip} route add {clients} via {gateway} metric 2000")
            site.run(f"{HASH_PORTS}; {rule}")
            for commands in STORIES[name].before, STORIES[name].change:
                site.run(commands)
                phases.append([flows(site), flows(site)])
                if is_fast:
                    await_fast_path(site)
                phases[-1].append(flows(site))
        return phases

    stage.prepare_machine()
    reference = tell(is_fast=False, rule=DNAT)
    assert reference[0] != reference[1], "the change has an effect"
    assert tell(is_fast=False) == reference
    assert tell(is_fast=True) == reference


@families
@pytest.mark.parametrize("method", ["fullnat", "tun"])
@pytest.mark.short(only=["fullnat-ipv4"])
def test_a_dead_gateway_gets_no_packet(family, method):
    """All flows of a tunnel have one outer flow. So each gateway dies in turn."""
    with closing(ways.Site(family, method)) as site:
        site.run(f"{HASH_PORTS}; {GROUP_TO_SERVER}")
        await_fast_path(site)
        site.run(OTHER_DIES)
        assert request_links(site) == {"sa"}

        await_fast_path(site)
        site.run("ip neigh replace {other} dev sb lladdr 02:00:00:00:0a:0b; ip neigh replace {near} dev sa nud failed")
        assert request_links(site) == {"sb"}
        await_fast_path(site)


@families
@pytest.mark.parametrize("method, source", [("fullnat", "{source}"), ("tun", "{own}")], ids=["fullnat", "tun"])
@pytest.mark.short(only=["tun-ipv4"])
def test_a_rule_for_the_source_of_the_director_applies(family, method, source):
    with closing(ways.Site(family, method)) as site:
        assert request_links(site) == {"sa"}
        site.run(f"{TABLE_TO_SERVER}; {{ip}} rule add from {source} table 7")
        assert request_links(site) == {"sb"}
        await_fast_path(site)


@families
@pytest.mark.parametrize(
    "method, commands",
    [
        ("fullnat", "{ip} route add default via {gateway} table 7; {ip} rule add from {source} table 7"),
        ("nat", "{ip} route add local {server} dev lo table 7; {ip} rule add from {clients} table 7"),
        ("dr", TABLE_TO_SERVER + "; {ip} rule add from {clients} table 7"),
    ],
    ids=["default", "local", "dr"],
)
@pytest.mark.short(only=["default-ipv4"])
def test_a_rule_for_other_traffic_takes_no_request_away(family, method, commands):
    with closing(ways.Site(family, method)) as site:
        site.run(commands)
        assert request_links(site) == {"sa"}


@families
def test_the_status_names_several_routes_to_the_server(family):
    with closing(ways.Site(family, "nat")) as site:
        site.run(TWO_PATHS)
        wait_for(lambda: (site.slow_of(site.connection), site.cause()) == (1, "CLIENT_ROUTE"), 30, "the cause is named")
