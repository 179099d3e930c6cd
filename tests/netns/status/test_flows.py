# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-sampler with real clients of a proxied service. vm/failures/test_outages.py has the services in IPVS."""

import os
import signal
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

CLIENTS = {4: [f"10.77.0.{n}" for n in range(220, 228)], 6: [f"2001:db8:77::c:{n}" for n in range(8)]}


def start(cluster, version: int) -> Director:
    cluster["s1"].serve("web", "0.0.0.0:80")
    address = cluster["d1"].address(version)
    config = (
        f'[virtual_service.web]\naddress = "{address if version == 4 else f"[{address}]"}:80"\n'
        f'forward = "proxy"\nservers = ["{cluster["s1"].address()}:80"]\n'
    )
    return Director(cluster["d1"], config).start()


@pytest.mark.parametrize("version", [4, 6])
def test_clients_that_are_dropped_before_the_firewall_page_until_one_gets_through(make_cluster, version):
    cluster = make_cluster(topology.one_armed(directors=1, servers=1))
    client, director = cluster["c1"], start(cluster, version)
    for address in CLIENTS[version]:
        client.run(["ip", "address", "add", address, "dev", "eth0", *["nodad"] * (version == 6)])

    with ExitStack() as links:

        def alert_after_new_clients() -> str:
            for address in CLIENTS[version]:
                family = socket.AF_INET if version == 4 else socket.AF_INET6
                link = links.enter_context(client.in_namespace(lambda: socket.socket(family)))
                link.bind((address, 0))
                link.setblocking(False)
                link.connect_ex((cluster["d1"].address(version), 80))
            return director.evidence("no-answers")

        ingress = "type filter hook ingress device eth0 priority 0; tcp dport 80 drop"
        cluster["d1"].run(["nft", f"table netdev fault {{ chain it {{ {ingress}; }}; }}"])
        assert "repeat their SYN" in wait_for(alert_after_new_clients, 60, "the alert", interval=1)
        assert director.status()["services"][0]["state"] == "failing"

        cluster["d1"].run(["nft", "delete table netdev fault"])
        wait_for(lambda: not alert_after_new_clients(), 60, "its end", interval=1)


def test_the_sampler_has_no_privileges_and_is_replaced(make_cluster):
    director = start(make_cluster(topology.one_armed(directors=1, servers=1, clients=0)), 4)

    def confined_sampler() -> int:
        [process] = director.children("lvsd-sampler")
        status = dict(line.split(":\t", 1) for line in Path(f"/proc/{process}/status").read_text().splitlines())
        assert status["Seccomp"] == "2" and int(status["CapEff"], 16) == 0 and not status["Uid"].startswith("0")
        return process

    first = wait_for(confined_sampler, 30, "the sampler is confined")
    os.kill(first, signal.SIGKILL)
    wait_for(lambda: confined_sampler() != first, 30, "another one runs")
