# SPDX-License-Identifier: GPL-2.0-or-later
"""Shared by the tests of virtual routers: two directors, their configuration, and what they hold."""

import json
import math
import re
from collections import defaultdict

from . import topology
from .director import Director
from .waiting import wait_for

DIRECTORS = topology.dr(directors=2, servers=0, clients=1)
VIP, VIP6 = DIRECTORS.vip, DIRECTORS.vip6
MARK = "108"  # our routing protocol number
# A master that has been silent for three intervals has stalled: it drops its addresses, and there is a new election.
# With INTERVAL a pause of the machine does that at any moment, so a test waits for each outcome and counts with took_over().
# A test that needs an unbroken role uses STEADY, which outlasts a pause of 2.6 s.
INTERVAL, STEADY = "250ms", "1300ms"


def router(name, vrid, addresses, *, interface="eth0", priority=100, interval=INTERVAL, extra=""):
    """The table of one virtual router."""
    quoted = ", ".join(f'"{address}"' for address in addresses)
    return (
        f'[virtual_router.{name}]\ninterface = "{interface}"\nvrid = {vrid}\npriority = {priority}\n'
        f'advert_interval = "{interval}"\naddresses = [{quoted}]\n{extra}\n'
    )


def config(priority, *, interval=INTERVAL, addresses=(f"{VIP}/24",), extra="", more=""):
    return router("web", 51, addresses, priority=priority, interval=interval, extra=extra) + f"{more}\n"


def instance(director, router="web", family="ipv4"):
    """Its state; every member None while lvsd does not answer."""
    for one in director.status().get("routers", []):
        for each in one["instances"] if one["name"] == router else []:
            if each["family"] == family:
                return each
    return defaultdict(lambda: None)


def holds(node, address=VIP):
    return address in node.addresses()


def lifetimes(node) -> list[float]:
    """The seconds that VIP and VIP6 have left, as far as the node has them."""
    links = json.loads(node.run(["ip", "-j", "address"]).stdout)
    seconds = [each["valid_life_time"] for link in links for each in link["addr_info"] if each["local"] in (VIP, VIP6)]
    return [math.inf if each == 0xFFFFFFFF else each for each in seconds]


def wait_renewals(node, count):
    """Waits until the addresses have aged and got their whole lifetime again, `count` times."""
    for _ in range(count):
        wait_for(lambda: max(lifetimes(node)) <= 12, 20, "the addresses age", 0.1)
        wait_for(lambda: min(lifetimes(node)) >= 14, 20, "the addresses are renewed", 0.1)


def took_over(director, times, router="web", family="ipv4") -> bool:
    """Whether it has become master that often. Each stall may add one time."""
    counted = instance(director, router, family)
    return times <= counted["transitions"] <= times + counted["stalls"]


def wait_holds(node, address=VIP):
    wait_for(lambda: holds(node, address), 20, f"{node.name} holds {address}")


def wait_follows(director):
    wait_for(
        lambda: (seen := instance(director))["state"] == "backup" and seen["master"],
        20,
        f"{director.node.name} follows a master",
    )
    return director


def wait_master(node, other, address=VIP):
    wait_for(lambda: holds(node, address) and not holds(other, address), 20, f"{node.name} alone holds {address}")


def wait_resumed(director, name="web"):
    wait_for(lambda: instance(director, name)["reason"] == "resumed", 30, "the new lvsd has resumed its role")


def with_interval(text, interval):
    return re.sub(r'advert_interval = "\w+"', f'advert_interval = "{interval}"', text)


def steady(text):
    return with_interval(text, STEADY)


def start_steady(director, *options):
    """Starts it as master with the interval STEADY. That election would take over 4 s, so the interval comes with a reload.
    The reload also raises the priority by one, because a master then sends an advert at once."""
    text = steady(director.config.read_text())
    director.config.write_text(
        re.sub(r"(?m)(?<=^priority = )\d+", lambda found: str(int(found[0]) - 1), with_interval(text, "50ms"))
    )
    director.start(*options).wait_routers("master")
    director.accept(text)
    director.wait_routers("master")
    return director


def steady_pair(cluster, text_of=config):
    """A master and its backup, with the interval STEADY. text_of(priority) is the configuration."""
    first = start_steady(Director(cluster["d1"], text_of(150)))
    return first, wait_follows(Director(cluster["d2"], steady(text_of(100))).start())


class Changes:
    """Watches the links, addresses, routes and rules of a node."""

    def __init__(self, node):
        self.node = node
        self.process = node.start("changes", ["ip", "monitor", "link", "address", "route", "rule"])
        self._marks = 0
        self._catch_up()

    def _catch_up(self) -> None:
        """Returns when everything that has happened so far is in the output."""

        def is_shown() -> bool:
            self._marks += 1
            self.node.run(["ip", "route", "add", "blackhole", "192.0.2.255", "table", "9", "metric", self._marks])
            return any(int(mark) > before for mark in re.findall(r"table 9 metric (\d+)", self.process.output()))

        before = self._marks
        wait_for(is_shown, 20, "ip monitor shows changes")

    def removed(self) -> list[str]:
        self._catch_up()
        return [line for line in self.process.output().splitlines() if line.startswith("Deleted")]


def ours(node, what, family="-4"):
    """Routes of every table, or rules, with our mark, as `ip` shows them."""
    if what == "route":
        return json.loads(node.run(["ip", "-j", family, "route", "show", "table", "all", "proto", MARK]).stdout or "[]")
    rules = json.loads(node.run(["ip", "-j", family, "rule", "show"]).stdout or "[]")
    return [rule for rule in rules if rule.get("protocol") == MARK]


def with_everything(priority):
    return config(
        priority,
        addresses=(f"{VIP}/24", f"{VIP6}/64"),
        extra="""
excluded_addresses = ["10.77.0.210/24 label eth0:more", { address = "198.51.100.1/24", dev = "side0" },
                      "2001:db8:77::210/64 dad"]
routes = ["203.0.113.0/24 via 10.77.0.250", "blackhole 192.0.2.0/24 metric 7",
          { to = "default", via = "10.77.0.250", table = 4000 }, "198.51.100.128/25 dev side0 src 198.51.100.1",
          "2001:db8:99::/48 via fe80::99"]
rules = ["from 10.77.0.210 table 4000 priority 1000", { fwmark = 7, priority = 1001, action = "prohibit" },
         "to 2001:db8:99::/48 table 100 priority 1002"]""",
    )


def side(node):
    node.run(["ip", "link", "add", "side0", "type", "veth", "peer", "name", "side1"])
    for name in ("side0", "side1"):
        node.run(["ip", "link", "set", name, "up"])


def everything_is_there(node):
    routes = {
        (route["dst"], route.get("table", "main"), route.get("dev"), route.get("type", "unicast"))
        for route in ours(node, "route")
    }
    return (
        routes
        == {
            ("203.0.113.0/24", "main", "eth0", "unicast"),
            ("192.0.2.0/24", "main", None, "blackhole"),
            ("default", "4000", "eth0", "unicast"),
            ("198.51.100.128/25", "main", "side0", "unicast"),
        }
        and {(rule["priority"], rule.get("table"), rule.get("fwmark")) for rule in ours(node, "rule")}
        == {(1000, "4000", None), (1001, None, "0x7")}
        and [route["dst"] for route in ours(node, "route", "-6")] == ["2001:db8:99::/48"]
        and [rule["priority"] for rule in ours(node, "rule", "-6")] == [1002]
    )


def nothing_is_there(node):
    return not any(ours(node, what, family) for what in ("route", "rule") for family in ("-4", "-6"))
