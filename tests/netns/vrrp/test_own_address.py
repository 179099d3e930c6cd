# SPDX-License-Identifier: GPL-2.0-or-later
"""The kernel removes all IPv4 addresses of a subnet with the first one. lvsd must never lose the director's address that way."""

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, config, holds, router, side, start_steady, took_over
from labkit.waiting import wait_for

OWN, FIRST, SECOND = "198.51.100.9", "198.51.100.1", "198.51.100.2"
PROMOTE = "net.ipv4.conf.side0.promote_secondaries"
CONFIG = config(150, addresses=(f"{VIP}/24", f"{FIRST}/24 dev side0"))


@pytest.fixture
def node(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    side(node)
    node.sysctl({"net.ipv4.conf.all.promote_secondaries": 0, PROMOTE: 0})
    yield node
    wait_for(lambda: node.run(["sysctl", "-n", PROMOTE]).stdout == "0\n", 20, "the setting is as it was")


@pytest.mark.parametrize("way", ["stop", "hold", "reload", "warden", "clean-up", "next-start"])
def test_it_outlives_the_virtual_address(node, way):
    director = start_steady(Director(node, '[global]\nrestart_lease = "1s"\n' + CONFIG))
    wait_for(lambda: holds(node, FIRST), 20, "master")
    if way == "warden":
        director.kill()
    elif way in ("clean-up", "next-start"):
        director.die()
    node.run(["ip", "addr", "add", f"{OWN}/24", "dev", "side0"])
    node.run(["ip", "route", "add", "203.0.113.0/24", "via", "198.51.100.250", "dev", "side0", "onlink", "src", OWN])
    if way == "stop":
        director.stop()
    elif way == "hold":
        node.run(["lvsctl", "--socket", director.socket, "hold", "web"])
    elif way == "reload":
        director.accept(config(150))
    elif way == "clean-up":
        node.run(["lvsd", "--clean-up"])
    elif way == "next-start":
        Director(node, config(150)).start()
    wait_for(lambda: not holds(node, FIRST), 20, "the virtual address is gone")
    assert holds(node, OWN)
    assert node.run(["ip", "route", "show", "203.0.113.0/24"]).stdout


def test_it_is_the_source_again_when_it_comes_back(node):
    node.run(["ip", "addr", "add", f"{OWN}/24", "dev", "side0"])
    director = start_steady(Director(node, CONFIG + router("other", 52, [f"{SECOND}/24 dev side0"])))
    for _ in range(2):
        node.run(["ip", "addr", "del", f"{OWN}/24", "dev", "side0"])
        wait_for(lambda: holds(node, FIRST) and holds(node, SECOND), 20, "the virtual addresses are back first")
        node.run(["ip", "addr", "add", f"{OWN}/24", "dev", "side0"])
        wait_for(
            lambda: f"src {OWN} " in node.run(["ip", "route", "get", "198.51.100.77"]).stdout, 20, "it is the source"
        )
        wait_for(lambda: holds(node, FIRST) and holds(node, SECOND), 20, "the virtual addresses are behind it")
    assert took_over(director, 1)
