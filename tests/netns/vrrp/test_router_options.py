# SPDX-License-Identifier: GPL-2.0-or-later
"""`virtual_mac_dev`, `no_track` and `mtu`."""

import json
import subprocess
import tomllib

import pytest

from labkit.director import Director
from labkit.routers import DIRECTORS, VIP, VIP6, config, instance, ours, router, side, start_steady, steady, wait_holds
from labkit.waiting import wait_for

NAMED = 'virtual_mac = true\nvirtual_mac_dev = "{}"'


def test_the_device_has_its_name_after_reloads_and_restarts(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]

    def wait_device(name: str, vrid: int) -> None:
        def devices() -> list:
            return [
                (link["ifname"], link["address"], [each["local"] for each in link["addr_info"]])
                for link in json.loads(node.run(["ip", "-j", "address"]).stdout)
                if link["ifname"].startswith("vip")
            ]

        wait_for(lambda: devices() == [(name, f"00:00:5e:00:01:{vrid:02x}", [VIP])], 20, f"only {name} has the address")

    def text(name: str, vrid: int) -> str:
        return router("web", vrid, [f"{VIP}/24"], interval="100ms", extra=NAMED.format(name))

    director = Director(node, text("vip0", 51)).start()
    wait_device("vip0", 51)
    for step in (("vip1", 51), ("vip1", 52)):
        director.accept(text(*step))
        wait_device(*step)
    for step in (("vip2", 52), ("vip2", 53)):
        director.config.write_text(text(*step))
        director.restart()
        wait_device(*step)
    assert "virtual-mac" not in director.log()


@pytest.mark.parametrize(
    "text, error",
    [
        (config(100, extra='virtual_mac_dev = "vip0"'), "without `virtual_mac = true`"),
        (config(100, addresses=[f"{VIP}/24", f"{VIP6}/64"], extra=NAMED.format("vip0")), "need one each"),
        (
            config(100, extra=NAMED.format("vip0"), more=router("b", 52, [], extra=NAMED.format("vip0"))),
            "already in use",
        ),
    ],
    ids=["alone", "two-families", "twice"],
)
def test_a_name_that_cannot_work_is_refused(tmp_path, text, error):
    (tmp_path / "a.toml").write_text(text)
    done = subprocess.run(["lvsd", "--check", "--config", tmp_path / "a.toml"], capture_output=True, text=True)
    assert done.returncode == 1 and error in done.stderr


def test_no_track_leaves_the_priority(make_cluster):
    def text(flag: str) -> str:
        return config(
            150,
            addresses=[f"{VIP}/24", "198.51.100.1/24 dev side0 no_track"],
            extra=f'routes = ["203.0.113.0/24 dev side0 mtu 1400{flag}"]',
        )

    node = make_cluster(DIRECTORS)["d1"]
    side(node)
    director = start_steady(Director(node, text("")))
    assert wait_for(lambda: ours(node, "route"), 20, "the route")[0]["metrics"] == [{"mtu": 1400}]
    node.run(["ip", "link", "set", "side1", "down"])
    wait_for(lambda: instance(director)["effective_priority"] < 10, 20, "the route tracks side0")
    director.accept(steady(text(" no_track")))
    wait_for(lambda: instance(director)["effective_priority"] == 150, 20, "nothing tracks side0")
    node.run(["ip", "link", "del", "side0"])
    wait_for(lambda: "address-add" in director.log(), 20, "lvsd has noticed")
    assert instance(director)["effective_priority"] == 150
    side(node)
    wait_holds(node, "198.51.100.1")
    wait_for(lambda: ours(node, "route"), 20, "the route is back")


def test_the_import_has_all_three(tmp_path):
    (tmp_path / "k.conf").write_text(
        "vrrp_instance V {\ninterface eth0\nvirtual_router_id 1\nuse_vmac vip0\n"
        "virtual_ipaddress {\n192.0.2.1/24 dev eth1 no_track\n}\n"
        "virtual_routes {\n10.0.0.0/8 dev eth1 mtu 1400 no_track\n}\n}\n"
    )
    (made,) = tomllib.loads(subprocess.check_output(["lvsd-import", tmp_path / "k.conf"], text=True))[
        "virtual_router"
    ].values()
    assert made["virtual_mac_dev"] == "vip0" and "no_track" in str(made["addresses"])
    assert "no_track" in str(made["routes"]) and "1400" in str(made["routes"])
