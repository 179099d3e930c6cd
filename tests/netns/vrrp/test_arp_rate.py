# SPDX-License-Identifier: GPL-2.0-or-later
"""A master with many addresses stays below the limit of a switch with ARP inspection."""

from labkit import arp
from labkit.director import Director
from labkit.routers import DIRECTORS, config
from labkit.waiting import wait_for

LIMIT = 15  # packets a second
BUDGET = 5  # packets a second of a healthy master: repeats and probes together
ADDRESSES = [f"10.77.0.{n}" for n in range(100, 125)]


def start(node, more=""):
    Director(
        node, config(100, addresses=[f"{each}/24" for each in ADDRESSES], extra='garp_refresh = "1s"', more=more)
    ).start()


def announced(requests):
    return [each.target for each in requests.all() if each.is_gratuitous]


def test_only_the_first_announcement_is_a_burst(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    with arp.Requests(node, "eth0") as requests:
        start(node)
        wait_for(
            lambda: all(announced(requests).count(each) >= 2 for each in ADDRESSES), 60, "each address is repeated"
        )
        wait_for(lambda: not all(each.is_gratuitous for each in requests.all()), 60, "the master probes for conflicts")
        assert arp.peak(requests.all()[len(ADDRESSES) :]) <= BUDGET


def test_the_settings_of_the_guide_pace_a_failover(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    with arp.Requests(node, "eth0") as requests:
        start(node, "[global]\ngarp_rate = 5\ngarp_burst = 1")
        wait_for(lambda: len(announced(requests)) >= len(ADDRESSES), 60, "the announcements go out")
        assert (
            sorted(announced(requests)[: len(ADDRESSES)]) == ADDRESSES
        ), "a repeat has come before a first announcement"
        assert arp.peak(requests.all()) < LIMIT
