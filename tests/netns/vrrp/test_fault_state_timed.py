# SPDX-License-Identifier: GPL-2.0-or-later
"""The failovers of test_fault_state.py take no longer than the master-down interval."""

import time

import pytest
from netns.vrrp.test_fault_state import (  # noqa: F401 (pytest finds tests and fixtures by name)
    SITE,
    cluster,
    pair,
    text,
    test_a_master_without_its_inside_cable_gives_way_and_comes_back,
    test_every_kind_of_router_gives_way,
    test_the_warden_and_the_next_lvsd_follow_the_cable,
    test_a_reload_brings_a_dead_interface_and_takes_it_away,
    test_a_director_whose_port_is_taken_is_master_only_while_it_is_alone,
    test_a_director_without_a_certificate_gives_way,
    test_one_of_two_certificates_is_enough_to_give_way,
    test_a_director_whose_proxy_keeps_dying_gives_way,
    test_the_warden_gives_way_if_no_proxy_comes,
)

from labkit.routers import holds, instance, wait_master, wait_resumed
from labkit.waiting import wait_for

FIXTURES = [cluster]
LAB = {"size": "full"}

MASTER_DOWN = 0.72  # seconds, for a backup of priority 100


@pytest.fixture
def takes_over():
    def in_time(director, former, more=0.0):
        """Call it just after the fault. `more`: the seconds by which the fault may be noticed later."""
        began = time.monotonic()
        wait_for(lambda: holds(director.node), more + MASTER_DOWN, "the failover is within the master-down interval")
        print(f"failover after {time.monotonic() - began:.2f} s")
        wait_master(director.node, former.node)

    return in_time


def test_a_restart_fits_into_three_intervals_and_the_default_lease_of_the_proxy(cluster):
    first, second = pair(cluster, lambda priority: text(priority, more=SITE))
    wait_resumed(first.restart())
    assert instance(second)["transitions"] == 0
