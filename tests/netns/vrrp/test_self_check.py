# SPDX-License-Identifier: GPL-2.0-or-later
"""A director that cannot balance traffic leaves the virtual addresses to one that can, and keeps them if nobody can."""

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, instance, steady_pair, took_over, wait_holds, wait_master
from labkit.waiting import wait_for

SERVICE = f"""
[virtual_service.web]
address = "{VIP}:80"
forward = "nat"
servers = ["10.77.0.201:80"]
"""


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(DIRECTORS)
    cluster["d1"].sysctl({"net.ipv4.ip_forward": 0})  # so it cannot, whatever the kernel has
    return cluster


@pytest.mark.parametrize("preempt", ["true", "false"])
def test_another_director_takes_over(cluster, preempt):
    d1, d2 = cluster["d1"], cluster["d2"]
    keep = f"preempt = {preempt}"
    first, second = steady_pair(cluster, lambda priority: config(priority, extra=keep))
    wait_master(d1, d2)
    first.reload(config(150, extra=keep, more=SERVICE))
    wait_master(d2, d1)
    why = "net.ipv4.ip_forward is 0"
    wait_for(lambda: why in first.status()["daemon"]["self_check_error"], 10, "the status says why")
    told = next(each for each in instance(first)["trackers"] if each["name"] == "lvsd/balancing")
    assert told["state"] == "down" and why in told["reason"]
    wait_for(lambda: "self-check" in first.log(), 20, "the log says it")
    shown = first.screen()
    assert "cannot balance traffic" in shown and why in shown, shown
    assert second.stop() == 0
    wait_for(lambda: holds(d1), 20, "nobody else is left: the address is somewhere")
    first.reload(config(150, extra=keep))
    wait_for(lambda: instance(first)["effective_priority"] == 150, 10, "without services it can do its work")
    assert first.status()["daemon"]["self_check_error"] == ""


def test_a_server_with_a_host_name_needs_forwarding_too(cluster):
    named = SERVICE.replace("10.77.0.201", "web.invalid") + 'resolve = "start"\n'
    first = Director(cluster["d1"], config(150, more=named)).start(hosts="10.77.0.201 web.invalid\n")
    first.wait_servers("web", {"10.77.0.201:80": "up"})
    wait_for(
        lambda: "net.ipv4.ip_forward is 0" in first.status()["daemon"]["self_check_error"], 20, "the status says why"
    )


def test_it_starts_as_backup(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    Director(d2, config(100)).start()
    wait_for(lambda: holds(d2), 20, "the one that can is master")
    first = Director(d1, config(150, more=SERVICE)).start()
    wait_for(lambda: instance(first)["state"] == "backup", 30, "it follows")
    assert took_over(first, 0)
    wait_holds(d2)


def test_the_order_stays_if_nobody_can(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    d2.sysctl({"net.ipv4.ip_forward": 0})
    Director(d2, config(100, more=SERVICE)).start()
    wait_for(lambda: holds(d2), 30, "the address is somewhere")
    Director(d1, config(150, more=SERVICE)).start()
    wait_master(d1, d2)


def test_it_can_be_turned_off(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    Director(d2, config(100)).start()
    Director(d1, "[global]\ntrack_self_check = false\n" + config(150, more=SERVICE)).start()
    wait_master(d1, d2)
