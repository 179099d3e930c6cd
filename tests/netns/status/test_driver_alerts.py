# SPDX-License-Identifier: GPL-2.0-or-later
"""A failure of a driver is an alert while it lasts."""

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config
from labkit.waiting import wait_for

# The node, more keys of the router, the cause and its end, the kind of the alert, and its evidence.
FAILURES = {
    "route": (
        "d1",
        'routes = ["203.0.113.0/24 via 10.77.0.250"]',
        "ip route add 203.0.113.0/24 via 10.77.0.251",
        "ip route del 203.0.113.0/24",
        "router-failed",
        "route-add 203.0.113.0: File exists",
    ),
    "adverts": (
        "d1",
        'peers = ["10.77.0.255"]',
        "true",
        "ip route del table local 10.77.0.255",
        "router-failed",
        "web: send",
    ),
    "conflict": ("d2", "", f"ip addr add {VIP}/24 dev eth0", f"ip addr del {VIP}/24 dev eth0", "address-conflict", VIP),
}


@pytest.mark.parametrize("name", ["route", "adverts", pytest.param("conflict", marks=pytest.mark.full)])
def test_of_a_virtual_router(make_cluster, name):
    where, extra, cause, cure, kind, evidence = FAILURES[name]
    cluster = make_cluster(DIRECTORS)
    cluster[where].run(cause.split())
    director = Director(cluster["d1"], config(150, extra=extra)).start()
    wait_for(lambda: evidence in director.evidence(kind), 20, "the alert")
    cluster[where].run(cure.split())
    wait_for(lambda: not director.evidence(kind), 20, "its end")


def test_of_a_notify_program_also_on_the_other_director(make_cluster):
    cluster = make_cluster(DIRECTORS)
    text = """notify = ["/bin/sh", "-c", 'test "$LVSD_TO" != master']"""
    first = Director(cluster["d1"], config(150, extra=text)).start()
    wait_for(lambda: "exited with status 1" in first.evidence("driver"), 20, "the alert")
    second = Director(cluster["d2"], config(100)).start()
    wait_for(lambda: "notify program failed" in second.screen(), 20, "the other director shows it")
    second.accept(config(200))
    wait_for(lambda: not first.evidence("driver"), 20, "a good run ends it")
