# SPDX-License-Identifier: GPL-2.0-or-later
"""The soak has too few changes to tell a leak from the ring of events, which fills. This test fills the ring first."""

import itertools

import pytest

from labkit import topology
from labkit.director import make_members, memory_by_program
from netns._tls import Client, self_signed

LAB = {"size": "long"}

NETWORK = topology.one_armed(directors=2, servers=1)
SERVER, HOST = f"{NETWORK.named('s1').address()}:80", "www.example.org"
RING, ROUNDS = 8192, 400  # events::Stream::kCapacity; a round has five changes


def config(certificate, weight: int) -> str:
    servers = f'servers = [{{ address = "{SERVER}", weight = {weight} }}]'
    return f"""
virtual_router.web = {{ interface = "eth0", vrid = 51, addresses = ["{NETWORK.vip}/24"] }}
service_defaults.check = {{ kind = "http" }}
virtual_service.web = {{ address = "{NETWORK.vip}:443", certificates = ["{certificate}"], routes = [{{ {servers} }}] }}
virtual_service.tcp = {{ address = "{NETWORK.vip}:81", forward = "proxy", {servers} }}
"""


@pytest.mark.timeout(1800)
def test_memory_grows_little_when_the_ring_of_events_is_full(make_cluster):
    cluster = make_cluster(NETWORK)
    cluster["s1"].serve("web", SERVER)
    certificate = self_signed(cluster.directory / "site.pem", f"DNS:{HOST}")
    nodes = cluster.with_role(topology.DIRECTOR)
    members = make_members(nodes, config(certificate, 1))
    members[0].wait_servers("web", {SERVER: "up"})
    client, weights = Client(cluster["c1"], NETWORK.vip), itertools.count(2)

    def one_round() -> None:
        member = members[(weight := next(weights)) % 2]
        self_signed(certificate, f"DNS:{HOST}")
        member.config.write_text(config(certificate, weight))
        for words in (["apply"], ["rollback"], ["drain", "--force", SERVER], ["undrain", SERVER]):
            member.lvsctl(*words)

    # The heap settles only after the ring has begun to free its oldest events.
    while min(member.log().count("\n") for member in members) < 1.5 * RING:
        one_round()
        client.certificate(HOST)
    before = memory_by_program(nodes)
    for _ in range(ROUNDS):
        one_round()
        assert client.certificate(HOST)
    after = memory_by_program(nodes)
    print(before, after)
    assert after.total() < 1.03 * before.total(), (before, after)
