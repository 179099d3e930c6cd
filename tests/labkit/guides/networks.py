# SPDX-License-Identifier: GPL-2.0-or-later
"""The machines that the guides describe."""

from ..topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology


def lan(number: int) -> Link:
    return Link("lan", (f"192.0.2.{number}/24", f"2001:db8::{number:x}/64"))


def inside(number: int) -> Link:
    return Link("inside", (f"10.0.0.{number}/24",))


def between(number: int) -> Link:
    """Only the directors have it."""
    return Link("between", (f"10.1.0.{number}/24",))


def far(number: int) -> Link:
    return Link("far", (f"198.51.100.{number}/24",))


CLIENTS = (Node("c1", CLIENT, (lan(200),)),)
ONE_NETWORK = Topology(
    ("lan", "between"),
    tuple(Node(f"d{n}", DIRECTOR, (lan(1 + n), between(1 + n))) for n in (1, 2))
    + tuple(Node(f"s{n}", SERVER, (lan(10 + n),)) for n in (1, 2))
    + CLIENTS,
)
TWO_NETWORKS = Topology(
    ("lan", "inside"),
    tuple(Node(f"d{n}", DIRECTOR, (lan(1 + n), inside(1 + n))) for n in (1, 2))
    + tuple(Node(f"s{n}", SERVER, (inside(10 + n),)) for n in (1, 2))
    + CLIENTS,
)


def behind_a_router(network) -> Topology:
    """`network` makes the links of the servers."""
    router = Node("r1", "router", (lan(1), network(1)), sysctls={"net.ipv4.ip_forward": 1})
    directors = (
        Node(f"d{n}", DIRECTOR, (lan(1 + n), between(1 + n)), routes=(f"default via {router.address()}",))
        for n in (1, 2)
    )
    servers = (
        Node(f"s{n}", SERVER, (network(10 + n),), routes=(f"default via {router.address(link=1)}",)) for n in (1, 2)
    )
    return Topology(("lan", network(1).network, "between"), (*directors, *servers, router, *CLIENTS))
