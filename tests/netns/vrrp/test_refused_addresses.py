# SPDX-License-Identifier: GPL-2.0-or-later
"""A director whose kernel refuses a virtual address gives way, once, and comes back when the cause is gone."""

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, VIP6, config, holds, instance, router, side, took_over, wait_master
from labkit.waiting import wait_for

INNER = "2001:db8:88::1"
NO_IPV6 = "net.ipv6.conf.side0.disable_ipv6"
SHAPES = {
    "only-address": lambda priority, extra: config(priority, addresses=[f"{INNER}/64 dev side0"], extra=extra),
    "one-of-two": lambda priority, extra: config(
        priority, addresses=[f"{VIP6}/64", f"{INNER}/64 dev side0"], extra=extra
    ),
    "sync-group": lambda priority, extra: config(priority, addresses=[f"{INNER}/64 dev side0"], extra=extra)
    + router("outer", 52, [f"{VIP}/24"], priority=priority, extra=extra)
    + '[sync_group.both]\nrouters = ["web", "outer"]\n',
}


@pytest.fixture
def nodes(make_cluster):
    cluster = make_cluster(DIRECTORS)
    for name in ("d1", "d2"):
        side(cluster[name])
    cluster["d1"].sysctl({NO_IPV6: 1})
    return cluster["d1"], cluster["d2"]


@pytest.mark.parametrize("shape", ["only-address", pytest.param("one-of-two", marks=pytest.mark.full), "sync-group"])
def test_it_gives_way_once_and_comes_back(nodes, shape):
    d1, d2 = nodes
    first = Director(d1, SHAPES[shape](150, "")).start()
    wait_for(lambda: "address-add" in first.log(), 20, "the kernel refuses")
    second = Director(d2, SHAPES[shape](100, "preempt = false")).start()
    wait_master(d2, d1, INNER)
    second.wait_routers("master")
    wait_for(lambda: f"{INNER}: Permission denied" in first.evidence("router-failed"), 20, "the alert")
    if shape != "only-address":  # there the cluster link uses only side0, which leads nowhere
        wait_for(lambda: second.evidence("no-standby"), 20, "the master knows that it has no standby")
    wait_for(lambda: instance(second, family="ipv6")["adverts_sent"] > 12, 20, "it has had the time to try again")
    assert took_over(first, 1, family="ipv6")
    assert not holds(d1) and not holds(d1, VIP6)
    d1.sysctl({NO_IPV6: 0})
    wait_master(d1, d2, INNER)
    first.wait_routers("master")
    wait_for(
        lambda: not first.evidence("router-failed") and not first.evidence("self-check"), 20, "the alerts have ended"
    )


def test_if_both_are_refused_one_serves_the_other_addresses(nodes):
    d1, d2 = nodes
    d2.sysctl({NO_IPV6: 1})
    for director in [
        Director(node, SHAPES["sync-group"](priority, "")).start() for node, priority in ((d1, 150), (d2, 100))
    ]:
        wait_for(lambda: director.evidence("router-failed"), 20, "it has tried")
    wait_master(d1, d2)


@pytest.mark.parametrize("priority", [150, pytest.param(255, marks=pytest.mark.full)])
def test_another_device_has_the_virtual_mac(nodes, priority):
    d1, d2 = nodes
    d1.run("ip link add left0 link eth0 address 00:00:5e:00:01:33 up type macvlan mode bridge".split())
    Director(d2, config(100, extra="virtual_mac = true")).start()
    first = Director(d1, config(priority, extra="virtual_mac = true")).start()
    wait_for(lambda: "virtual-mac" in first.log(), 20, "the kernel refuses")
    wait_master(d2, d1)
    wait_for(lambda: "virtual-mac" in first.evidence("router-failed"), 20, "the alert")
    d1.run(["ip", "link", "del", "left0"])
    wait_master(d1, d2)


def test_with_read_only_sysctls_only_ipv6_has_no_virtual_mac(nodes):
    d1 = nodes[0]
    director = Director(
        d1, config(150, extra="virtual_mac = true") + router("six", 52, [f"{VIP6}/64"], extra="virtual_mac = true")
    )
    d1.start(
        "lvsd",
        [
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount --bind -o ro /proc/sys /proc/sys && exec "$@"',
            "-",
            "lvsd",
            "--config",
            director.config,
            "--socket",
            director.socket,
            "--state-dir",
            director.state,
        ],
    )
    wait_for(lambda: holds(d1), 20, "it has the IPv4 address")
    assert "vrrp4" not in d1.run(["ip", "-6", "-o", "addr"]).stdout
    wait_for(lambda: director.evidence("router-failed") == "six: virtual-mac: Read-only file system", 20, "the alert")
    assert instance(director, "six", "ipv6")["transitions"] == 0
