# SPDX-License-Identifier: GPL-2.0-or-later
"""However the directors are routed: a fault of both moves nothing, and a master that alone loses its gateways yields.

c2 and c3 are the gateways. c1 is a host on the link that goes on answering, so only the gateways can decide.
"""

import pytest

from labkit.routers import router
from labkit.waiting import wait_for
from netns.vrrp._site import NETWORK, SERVICE, VIP, VIP6, ranking, site, wait_alert, web

FIXTURES = [site]
LAB = {"size": "full"}

FIRST, SECOND = NETWORK.named("c2"), NETWORK.named("c3")
DUAL_STACK = router("web", 51, [f"{VIP}/24", f"{VIP6}/64"], interval="1s", extra='preferred = "d1"')


def ip(site, *commands, on=("d1", "d2")):
    for name in on:
        for command in commands:
            site.cluster[name].run(["ip", *command.split()])


def cut(site, director, *hosts, network=0):
    for host in hosts:
        site.separate(f"{director}.{network}", f"{host}.{network}", network=network)


# ---- layouts. Each sets the routes, and returns the router.


def bogon_routes(site):
    ip(site, f"route add default via {FIRST.address()}", "route add blackhole 198.18.0.0/15")
    return web()


def another_first_subnet(site):
    site.cluster["c2"].sysctl({"net.ipv4.conf.all.rp_filter": 1})
    for number, name in enumerate(("d1", "d2"), 1):
        own = f"{NETWORK.named(name).address()}/24 dev eth0"
        ip(site, f"address add 10.79.0.{number}/24 dev eth0", f"address del {own}", f"address add {own}", on=[name])
    ip(site, f"route add default via {FIRST.address()}")
    return web()


def route_of_the_router(site):
    return web() + f'routes = ["default via {FIRST.address()}"]\n'


def ipv6_route_in_a_table_of_the_router(site):
    return DUAL_STACK + f'routes = ["default via {FIRST.address(6)} dev eth0 table 100"]\n'


def ipv4_over_an_ipv6_gateway(site):
    ip(site, f"-4 route add default via inet6 {FIRST.address(6)} dev eth0")
    return web()


def a_gateway_for_each_family(site):
    ip(site, f"route add default via {FIRST.address()}", f"-6 route add default via {SECOND.address(6)}")
    return DUAL_STACK


def a_gateway_of_an_unused_family(site):
    a_gateway_for_each_family(site)
    return web()


def multipath(site):
    ip(site, f"route add default nexthop via {FIRST.address()} nexthop via {SECOND.address()}")
    return web()


def two_advertising_routers(site):
    directors = [site.cluster[name] for name in ("d1", "d2")]
    for node in directors:
        node.sysctl({"net.ipv6.conf.eth0.accept_ra": 2})
    for node in (site.cluster["c2"], site.cluster["c3"]):
        node.sysctl({"net.ipv6.conf.all.forwarding": 1})
        file = node.directory / "radvd.conf"
        file.write_text("interface eth0 { AdvSendAdvert on; };")
        node.start("radvd", ["radvd", "--nodaemon", "--logmethod=stderr", "--config", file, "--pidfile", f"{file}.pid"])

    def count_routers(node):
        return node.run(["ip", "-6", "route", "show", "default"]).stdout.count("via")

    wait_for(lambda: [count_routers(node) for node in directors] == [2, 2], 30, "the directors know both routers")
    return DUAL_STACK


@pytest.mark.parametrize(
    "layout, dead",
    [
        (bogon_routes, "c3"),
        (another_first_subnet, "c3"),
        (route_of_the_router, "c3"),
        (ipv6_route_in_a_table_of_the_router, "c3"),
        (ipv4_over_an_ipv6_gateway, "c3"),
        (a_gateway_of_an_unused_family, "c3"),
        (a_gateway_for_each_family, "c2"),
        (a_gateway_for_each_family, "c3"),
        (multipath, "c2"),
        (multipath, "c3"),
        (two_advertising_routers, "c2"),
        (two_advertising_routers, "c3"),
    ],
)
def test_the_address_moves_only_if_the_backup_reaches_more_gateways(site, layout, dead):
    d1, d2 = site.start(layout(site))
    site.break_port(dead)
    site.stays(d1)

    cut(site, "d1", "c2", "c3")
    site.wait_master(d2, seconds=10)
    assert ranking(d2) == [("d2", ""), ("d1", "clients")]


def test_the_gateway_of_an_unused_family_moves_nothing(site):
    d1, _ = site.start(a_gateway_of_an_unused_family(site))
    cut(site, "d1", "c3")
    site.stays(d1, seconds=8)
    assert d1.alerts() == []


def test_a_gateway_that_is_silent_for_all_is_one_outage(site):
    ip(site, f"route add default via {FIRST.address()}")
    d1, d2 = site.start()
    site.break_port("c2")

    for member in (d1, d2):
        wait_alert(member, "no IPv4 gateway answers on eth0")
    wait_for(lambda: len(d2.status()["daemon"]["alerts"]) == 1, 20, "the directors have joined their alerts")
    assert d2.status()["daemon"]["alerts"][0]["affects_clients"]
    assert site.holders() == ["d1"]

    site.repair()
    site.wait_calm()


def test_a_master_remembers_a_route_that_it_has_got_back(site):
    route = f"default via {FIRST.address()}"
    ip(site, f"route add {route}")
    d1, d2 = site.start()
    site.stays(d1)
    ip(site, f"route del {route}", on=["d2"])
    wait_alert(d1, "director d2 is not ready to take over")
    d1.lvsctl("drain", "--director", "--force")
    site.wait_master(d2)
    ip(site, f"route add {route}", on=["d2"])
    site.stays(d2)

    ip(site, f"route del {route}", on=["d1"])
    d1.lvsctl("enable", "--director")
    site.stays(d2, seconds=8)
    assert ranking(d2) == [("d2", ""), ("d1", "clients")]


def test_the_default_route_can_move_into_the_router(site):
    route = f"default via {FIRST.address()}"
    ip(site, f"route add {route} metric 9")
    d1, d2 = site.start()
    site.stays(d1)
    for member in (d1, d2):
        member.accept(member.config.read_text().replace(web(), route_of_the_router(site)))
    ip(site, f"route del {route} metric 9")
    site.stays(d1)
    assert ranking(d1) == [("d1", ""), ("d2", "preference")]


# ---- sync groups. d3 is a host on the inner network.

INSIDE = router("inside", 52, [f"{NETWORK.gateway}/24"], interface="eth1", interval="1s", extra='preferred = "d1"')
SYNC_GROUP = web() + INSIDE + '[sync_group.both]\nrouters = ["web", "inside"]\n'


def start_sync_group(site, knows_inner_host):
    ip(site, f"route add default via {FIRST.address()}")
    members = site.start(SYNC_GROUP + SERVICE)
    inner_host = NETWORK.named("d3").address(link=1)
    ip(site, f"neighbor replace {inner_host} lladdr 02:00:00:00:00:01 dev eth1 nud stale", on=[knows_inner_host])
    return members


def test_a_host_that_only_the_backup_knows_on_the_inner_network_moves_nothing(site):
    d1, _ = start_sync_group(site, knows_inner_host="d2")
    cut(site, "d1", "d2", network=1)
    cut(site, "d1", "c2")
    cut(site, "d2", "c2")
    site.stays(d1, seconds=8)
    wait_alert(d1, "the adverts of web or inside do not reach d2")


def test_a_host_on_the_inner_network_does_not_outweigh_the_gateway(site):
    _, d2 = start_sync_group(site, knows_inner_host="d1")
    cut(site, "d2", "d1", "d3", network=1)
    cut(site, "d1", "c2")
    site.wait_master(d2, seconds=10)
