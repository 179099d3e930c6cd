# SPDX-License-Identifier: GPL-2.0-or-later
"""Virtual addresses with `expire_addresses`. daemon/test_init.py has the default of a container."""

import math
import signal

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, VIP6, config, lifetimes, ours, start_steady, steady, wait_resumed
from labkit.waiting import wait_for


def expiring(when, address6=f"{VIP6}/64", **options):
    return config(150, addresses=(f"{VIP}/24", address6), more=f'[global]\nexpire_addresses = "{when}"', **options)


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def wait_expiring(node):
    wait_for(lambda: [each <= 15 for each in lifetimes(node)] == [True, True], 20, "both addresses have a lifetime")


def test_a_reload_and_a_restart_follow_the_key(cluster):
    node = cluster["d1"]
    director = start_steady(Director(node, expiring("never")))
    director.accept(steady(expiring("always")))
    wait_expiring(node)

    director.config.write_text(steady(expiring("never")))
    wait_resumed(director.restart())
    wait_for(lambda: lifetimes(node) == [math.inf] * 2, 20, "both addresses are permanent")
    assert "restored" not in director.log()


@pytest.mark.full
def test_an_expired_address_comes_back_with_its_routes(cluster):
    node = cluster["d1"]
    routes = f'routes = ["203.0.113.0/24 via 10.77.0.250 src {VIP}", "2001:db8:99::/48 via fe80::99 src {VIP6}"]'
    director = Director(node, expiring("always", interval="50ms", extra=routes)).start()
    director.wait_routers("master")
    director.accept(expiring("always", interval="20s", extra=routes).replace("150", "151"))  # it outlasts the stall

    def sources():
        return [route.get("prefsrc") for family in ("-4", "-6") for route in ours(node, "route", family)]

    wait_for(lambda: sources() == [VIP, VIP6], 20, "it has the routes")
    director.process.send(signal.SIGSTOP)
    wait_for(lambda: lifetimes(node) == [], 20, "both addresses have expired")
    director.process.send(signal.SIGCONT)
    wait_expiring(node)
    wait_for(lambda: sources() == [VIP, VIP6], 20, "it has the routes again")


@pytest.mark.full
def test_a_duplicate_is_reported(cluster):
    """The kernel keeps a permanent address that fails its duplicate address detection, but removes one that expires."""
    cluster["c1"].run(["ip", "address", "add", f"{VIP6}/64", "dev", "eth0", "nodad"])
    cluster["d1"].sysctl({"net.ipv6.conf.eth0.accept_dad": 1})
    director = Director(cluster["d1"], expiring("always", f"{VIP6}/64 dad")).start()
    wait_for(lambda: "Address already in use" in director.log(), 20, "lvsd reports it")
    assert "restored" not in director.log()
