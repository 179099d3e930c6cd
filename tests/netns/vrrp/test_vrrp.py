# SPDX-License-Identifier: GPL-2.0-or-later
"""VRRP on real sockets: two speakers in namespaces on a bridge."""

import json
import re
import signal
import subprocess
import time

import pytest

from _speaker import Speaker, sniff
from labkit.routers import DIRECTORS, STEADY, VIP, VIP6, holds, wait_holds, wait_master
from labkit.waiting import wait_for


def pull(cluster, port, up=False):
    subprocess.run(["ip", "-n", cluster.namespaces[0], "link", "set", port, "up" if up else "down"], check=True)


def pair(d1, d2):
    """A master and its backup. A pause of the machine changes the role of neither."""
    first, second = Speaker(d1, 150), Speaker(d2, 100, interval=STEADY)
    wait_for(lambda: all(second.counters("received")), 20, "the second hears the first")
    first.make_steady()
    wait_master(d1, d2)
    return first, second


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def test_the_higher_priority_wins_in_both_families(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    for node, priority in ((d2, 100), (d1, 150)):
        Speaker(node, priority, addresses=(f"{VIP}/24", f"{VIP6}/64"))
    wait_master(d1, d2)
    wait_master(d1, d2, VIP6)


def test_a_killed_master_is_replaced_and_the_neighbours_are_told(cluster):
    d1, d2, client = cluster["d1"], cluster["d2"], cluster["c1"]
    first = Speaker(d1, 150, addresses=(f"{VIP}/24", f"{VIP6}/64"))
    Speaker(d2, 100, addresses=(f"{VIP}/24", f"{VIP6}/64"))
    wait_master(d1, d2)
    wait_master(d1, d2, VIP6)
    tap = sniff(client, "arp or icmp6")
    first.stop(signal.SIGKILL)
    wait_for(lambda: holds(d2) and holds(d2, VIP6), 10, "the second takes over")
    wait_for(lambda: f"Request who-has {VIP}" in tap.output(), 10, "gratuitous ARP")
    wait_for(lambda: f"tgt is {VIP6}" in tap.output(), 10, "unsolicited neighbour advertisement")


def test_a_restart_removes_what_a_killed_run_left_and_nothing_else(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    foreign = "10.77.0.240"
    d1.run(["ip", "addr", "add", f"{foreign}/24", "dev", "eth0"])
    first = Speaker(d1, 150).make_steady()
    wait_holds(d1)
    first.stop(signal.SIGKILL)
    Speaker(d2, 100)
    wait_for(lambda: holds(d2), 10, "the second takes over")
    assert holds(d1), "SIGKILL leaves the address"
    Speaker(d1, 50, name="again")  # lower: it must not become master, but it must clean up
    wait_master(d2, d1)
    assert holds(d1, foreign)


def test_an_address_that_was_there_before_is_not_removed(cluster):
    d1 = cluster["d1"]
    d1.run(["ip", "addr", "add", f"{VIP}/24", "dev", "eth0"])
    process = Speaker(d1, 150)
    wait_for(lambda: ("master", "master-down") in process.states(), 10, "master")
    process.stop()
    assert holds(d1)


def test_a_stopped_master_hands_over_at_once(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    first, second = pair(d1, d2)
    first.stop()
    wait_for(lambda: ("master", "priority-zero") in second.states(), 20, "it does not wait for silence")
    assert not holds(d1)


def test_one_speaker_per_network_namespace(cluster):
    d1 = cluster["d1"]
    first = Speaker(d1, 150)
    wait_for(lambda: "state" in first.output(), 10, "the first runs")
    second = d1.run(["vrrp_node", "--interface", "eth0", "--address", f"{VIP}/24"], check=False)
    assert second.returncode == 1 and "another lvsd" in second.stderr


def test_a_missing_interface_is_waited_for(cluster):
    d1 = cluster["d1"]
    process = Speaker(d1, 100, interface="late0", addresses=["192.0.2.100/24"])
    wait_for(lambda: "waiting r IPv4 interface" in process.output(), 10, "it waits")
    d1.run(["ip", "link", "add", "late0", "type", "veth", "peer", "name", "late1"])
    wait_for(lambda: "waiting r IPv4 link" in process.output(), 10, "the link is down")
    d1.run(["ip", "link", "set", "late1", "up"])
    d1.run(["ip", "link", "set", "late0", "up"])
    wait_for(lambda: "waiting r IPv4 address" in process.output(), 10, "no address yet")
    d1.run(["ip", "addr", "add", "192.0.2.1/24", "dev", "late0"])
    wait_for(lambda: holds(d1, "192.0.2.100"), 10, "master")
    d1.run(["ip", "link", "del", "late0"])
    wait_for(lambda: process.states()[-1] == ("initialize", "interface"), 10, "it stops")
    assert "problem" not in process.output()


def test_a_lost_cable_is_noticed_and_mended(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    Speaker(d1, 150)
    Speaker(d2, 100)
    wait_master(d1, d2)
    pull(cluster, "d1.0")
    wait_master(d2, d1)
    pull(cluster, "d1.0", up=True)
    wait_master(d1, d2)


def test_a_foreign_hand_removes_an_address_and_it_comes_back(cluster):
    d1 = cluster["d1"]
    Speaker(d1, 150).make_steady()
    wait_for(lambda: holds(d1), 10, "master")
    d1.run(["ip", "addr", "del", f"{VIP}/24", "dev", "eth0"])
    wait_for(lambda: holds(d1), 10, "the address is back")


def test_a_tracker_moves_mastership_and_a_fault_says_goodbye(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    first = Speaker(d1, 150)
    second = Speaker(d2, 100)
    wait_master(d1, d2)
    first.say("priority 50")
    wait_master(d2, d1)
    first.say("priority 150")
    wait_master(d1, d2)
    first.make_steady().say("fault on")
    wait_master(d2, d1)
    wait_for(
        lambda: ("initialize", "fault") in first.states() and ("master", "priority-zero") in second.states(),
        20,
        "it said goodbye",
    )
    first.say("interval 50ms")
    first.say("fault off")
    wait_master(d1, d2)


def test_the_operator_holds_hands_over_and_releases(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    first, second = pair(d1, d2)
    first.say("failover")
    wait_master(d2, d1)
    wait_for(
        lambda: first.states()[-1] == ("backup", "failover") and ("master", "priority-zero") in second.states(),
        20,
        "it said goodbye",
    )
    heard = len(second.states())
    first.say("hold")
    first.say("release")  # ends the failover too: it preempts again
    wait_master(d1, d2)
    assert wait_for(lambda: second.states()[heard:], 20, "the second says why") == [("backup", "higher-priority")]
    second.say("interval 50ms")
    first.say("hold")
    wait_master(d2, d1)
    second.stop()
    wait_for(lambda: not holds(d2), 10, "nobody holds the address, by the operator's wish")
    assert not holds(d1)
    first.say("release")
    wait_for(lambda: holds(d1), 10, "released it takes over")


def test_a_failover_lasts_until_the_other_one_dies(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    first, second = pair(d1, d2)
    first.say("failover")
    wait_master(d2, d1)
    second.stop(signal.SIGKILL)
    wait_for(lambda: holds(d1), 10, "the first takes over again")
    wait_for(lambda: first.states()[-2:] == [("backup", "failover"), ("master", "master-down")], 20, "it says why")


def test_a_reload_adds_and_drops_addresses_without_a_change_of_state(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    first, _ = pair(d1, d2)
    before = first.counters("became_master")
    first.say("add 10.77.0.101/24")
    wait_for(lambda: holds(d1, "10.77.0.101") and holds(d1), 10, "both addresses")
    first.say(f"drop {VIP}/24")
    wait_for(lambda: not holds(d1), 10, "the first address is gone")
    assert holds(d1, "10.77.0.101")
    assert first.counters("became_master") == before


def test_a_group_moves_together(cluster):
    """Both families of one router are two elections; a group binds them."""
    d1, d2 = cluster["d1"], cluster["d2"]
    addresses = (f"{VIP}/24", f"{VIP6}/64")
    Speaker(d1, 150, "--group", "g", addresses=addresses)
    Speaker(d2, 100, "--group", "g", addresses=addresses)
    wait_master(d1, d2)
    wait_master(d1, d2, VIP6)
    # IPv6 breaks on the first: IPv4 has to follow.
    d1.sysctl({"net.ipv6.conf.eth0.disable_ipv6": 1})
    wait_master(d2, d1)
    wait_master(d2, d1, VIP6)


def test_unicast_peers(cluster):
    d1, d2, client = cluster["d1"], cluster["d2"], cluster["c1"]
    tap = sniff(client, "proto 112")
    Speaker(d1, 150, "--peer", d2.address())
    Speaker(d2, 100, "--peer", d1.address())
    wait_master(d1, d2)
    assert "224.0.0.18" not in tap.output()


def port(cluster, name, *flags):
    subprocess.run(["bridge", "-n", cluster.namespaces[0], "link", "set", "dev", name, *flags], check=True)


def isolate(cluster, yes):
    """Directors do not reach each other, but keep their carrier."""
    for name in ("d1.0", "d2.0"):
        port(cluster, name, "isolated", "on" if yes else "off")


@pytest.mark.parametrize("first", ("winner", "loser"))
def test_after_two_masters_the_one_that_stays_announces_again(cluster, first):
    """Hosts that learned the other's MAC meanwhile must unlearn it. When two masters meet again, chance decides who
    hears whom first. Here the lower one is deaf a little longer, or sends so seldom that it hears first."""
    d1, d2, client = cluster["d1"], cluster["d2"], cluster["c1"]
    tap = sniff(client, "arp")
    mac = json.loads(d1.run(["ip", "-j", "link", "show", "dev", "eth0"]).stdout)[0]["address"]

    def announcements():
        return len(re.findall(rf"{mac} > .*Request who-has {VIP} .*tell {VIP}", tap.output()))

    Speaker(d1, 150)
    Speaker(d2, 100, interval="50ms" if first == "winner" else "20s")
    wait_for(lambda: announcements() >= 4, 20, "at 0, 100 ms, 1 s and 5 s")
    isolate(cluster, True)
    wait_for(lambda: holds(d1) and holds(d2), 20, "two masters")
    before = announcements()
    port(cluster, "d2.0", "mcast_flood", "off" if first == "winner" else "on")
    isolate(cluster, False)
    wait_for(lambda: announcements() > before, 10, "again, long before the slow refresh")
    wait_for(lambda: first == "loser" or holds(d2), 20, "deaf, or this proves less than it says")
    port(cluster, "d2.0", "mcast_flood", "on")
    wait_master(d1, d2)


def test_the_speaker_allocates_nothing_in_peace(cluster):
    """Neither as master nor as backup: it must never wait for the allocator's lock."""
    d1, d2 = cluster["d1"], cluster["d2"]
    nodes = [
        (d1, Speaker(d1, 150, interval="20ms", addresses=(f"{VIP}/24", f"{VIP6}/64"))),
        (d2, Speaker(d2, 100, interval="20ms", addresses=(f"{VIP}/24", f"{VIP6}/64"))),
    ]
    wait_master(d1, d2)
    wait_master(d1, d2, VIP6)

    def measured(process):
        text = process.status()
        return [int(re.search(rf"{word}=(\d+)", text).group(1)) for word in ("allocations", "wakeups")]

    for node, process in nodes:

        def in_peace():
            start = measured(process)
            first, deadline = measured(process), time.monotonic() + 1
            one_snapshot = first[0] - start[0]
            wait_for(lambda: time.monotonic() > deadline, 5, "adverts go back and forth", interval=0.1)
            second = measured(process)
            return second[1] - first[1] > 30 and second[0] - first[0] == one_snapshot

        wait_for(in_peace, 20, f"{node.name}: a second without an allocation but those of the snapshot")
