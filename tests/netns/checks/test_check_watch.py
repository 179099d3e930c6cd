# SPDX-License-Identifier: GPL-2.0-or-later
"""`watch = true`. `fall` is 100, so the checks alone would take no server out."""

import socket
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for


def config(cluster, keys: str) -> str:
    return f"""
[virtual_service.web]
address = "{cluster.topology.vip}:80"
forward = "dr"
servers = ["{cluster["s1"].address()}", "{cluster["s2"].address()}"]
check = {{ kind = "tcp", close = "fin", watch = true, fall = 100, {keys} }}
"""


class Site:
    def __init__(self, cluster, keys: str):
        self.cluster = cluster
        self.listener, self.other = self.listen("s1"), self.listen("s2")
        self.director = Director(cluster["d1"], config(cluster, keys)).start()
        self.wait("up")
        self.listener.accept()[0].close()  # the first run
        self.idle = self.listener.accept()[0]

    def listen(self, name: str) -> socket.socket:
        made = self.cluster[name].in_namespace(lambda: socket.create_server(("", 80), backlog=1024))
        made.settimeout(20)
        return made

    def wait(self, state: str) -> None:
        wait_for(lambda: list(self.director.servers("web").values()) == [state, "up"], 20, f"s1 is {state}")


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.dr(directors=1, servers=2))


def test_only_a_refusal_ejects_the_server(cluster):
    site = Site(cluster, 'interval = "1h"')
    site.idle.close()
    with site.listener.accept()[0]:
        site.wait("up")
        assert "refuses connections" not in site.director.log()
        site.listener.close()
    site.wait("down")
    assert "refuses connections" in site.director.screen("web")


def test_a_dead_server_stays_out_across_a_reload(cluster):
    site = Site(cluster, 'interval = "1h"')
    site.listener.close()
    site.idle.close()
    site.wait("down")
    site.director.accept(config(cluster, 'interval = "1h"') + 'scheduler = "rr"\n')
    assert list(site.director.servers("web").values()) == ["down", "up"]
    with site.listen("s1"):
        site.director.accept(config(cluster, 'interval = "2h"'))  # the check that has ejected it goes
        site.wait("up")


def test_the_last_server_to_die_brings_none_up(cluster):
    cluster["d1"].run(["ip", "address", "add", cluster.topology.vip, "dev", "lo"])
    site = Site(cluster, 'interval = "1h"')
    for each in (site.listener, site.idle, site.other):
        each.close()
    wait_for(lambda: list(site.director.servers("web").values()) == ["down", "down"], 20, "both are down")
    service = site.director.status()["services"][0]
    assert (service["state"], service["servers_up"]) == (
        "degraded" if Path("/proc/net/ip_vs").exists() else "failing",
        0,
    )


def test_a_closed_listener_needs_one_run_and_so_does_its_return(cluster):
    site = Site(cluster, 'interval = "1s", timeout = "900ms", rise = 100')
    site.listener.close()
    site.wait("down")
    with site.listen("s1"):
        site.wait("up")


def test_a_check_through_the_service_cannot_watch(cluster):
    file = Director(cluster["d1"], config(cluster, 'via = "service"')).config
    done = cluster["d1"].run(["lvsd", "--check", "--config", file], check=False)
    assert done.returncode != 0 and "cannot be used with `watch`" in done.stdout + done.stderr
