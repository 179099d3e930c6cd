# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-snmp behind snmpd. vm/daemon/test_snmp.py compares the services with those of keepalived."""

import signal

import pytest

from labkit.director import Director
from labkit.keepalived import Keepalived, run_import
from labkit.routers import DIRECTORS, router, start_steady, steady, wait_resumed
from labkit.snmp import Snmpd, differences
from labkit.waiting import wait_for

GROUP, INSTANCE, RISING, FALLING = "K.2.10.0.1", "K.2.10.0.2", ".1.3.6.1.2.1.88.2.0.2", ".1.3.6.1.2.1.88.2.0.3"
MASTER, FAULT = "INTEGER: 2", "INTEGER: 3"
A, B, C = (router(name, 50 + n, [f"10.77.0.{100 + n}/24"]) for n, name in enumerate("abc"))


@pytest.fixture
def snmpd(make_cluster):
    return Snmpd(make_cluster(DIRECTORS)["d1"])


def kinds(snmpd, trap):
    return [each[".1.3.6.1.2.1.88.2.1.1.0"].split('"')[1] for each in snmpd.traps(trap)]


@pytest.mark.full
def test_routers_look_as_those_of_keepalived(snmpd):
    def observe():
        for row in "123":
            snmpd.wait(".2.3.1.9." + row, "INTEGER: 1")
        as_master, before = snmpd.walk(), len(snmpd.traps(GROUP, INSTANCE))
        node.run(["ip", "link", "set", "up1", "down"])
        for row in "123":
            snmpd.wait(".2.3.1.4." + row, FAULT)
            snmpd.wait(f".2.6.1.10.{row}.1", "INTEGER: 2")

        def faults():
            return sorted(
                list(each.items()) for each in snmpd.traps(GROUP, INSTANCE)[before:] if FAULT in each.values()
            )

        wait_for(lambda: len(faults()) >= 4, 30, "the traps of three routers and a group")
        return as_master, snmpd.walk(), faults()

    node = snmpd.node
    node.run(["ip", "-batch", "-"], input="link add up0 up type veth peer name up1\nlink set up1 up\n")
    text = (
        snmpd.global_defs()
        + "vrrp_sync_group G {\ngroup {\nV1\nV2\n}\n}\n"
        + "".join(
            f"vrrp_instance V{n} {{\ninterface eth0\nvirtual_router_id {n}\npriority 12{n}\ntrack_interface {{\nup0\n}}\n"
            f"virtual_ipaddress {{\n{addresses}\n}}\n}}\n"
            for n, addresses in enumerate(("192.0.2.1/24\n192.0.2.9", "192.0.2.2/24", "2001:db8::1/64"), 1)
        )
    )
    keepalived = Keepalived(node, text).start()
    theirs = observe()
    director = Director(node, run_import(node.directory / "k.conf", text).stdout)
    agent = snmpd.serve(director)
    wait_for(lambda: "connected" in agent.output(), 30, "lvsd-snmp has registered beside keepalived")
    keepalived.stop()
    node.run(["ip", "link", "set", "up1", "up"])
    director.start()
    ours = observe()
    assert len(ours[0]) == len(ours[1]) == 55
    assert (differences(ours[0], theirs[0]), differences(ours[1], theirs[1]), ours[2]) == ({}, {}, theirs[2])


def test_rows_keep_their_numbers_and_end_with_lvsd(snmpd):
    director = Director(snmpd.node, A + B).start()
    snmpd.serve(director)
    snmpd.wait(".2.3.1.4.2", MASTER)
    director.accept(C + B)
    snmpd.wait(".2.3.1.4.3", MASTER)
    assert snmpd.walk(".2.3.1.2") == {"K.2.3.1.2.2": 'STRING: "b"', "K.2.3.1.2.3": 'STRING: "c"'}
    director.stop()
    wait_for(lambda: not snmpd.walk(), 30, "no stale master", 0.2)
    wait_for(
        lambda: len({each["K.2.3.1.2"] for each in snmpd.traps(INSTANCE) if "INTEGER: 5" in each.values()}) == 3,
        30,
        "three stops",
    )


@pytest.mark.full
def test_a_restart_has_no_trap_and_a_hang_has_one(snmpd):
    director = start_steady(Director(snmpd.node, A))
    snmpd.serve(director)
    snmpd.wait(".2.3.1.4.1", MASTER)
    wait_resumed(director.restart(), "a")
    director.accept(steady(A).replace("priority = 100", "priority = 99"))
    snmpd.wait(".2.3.1.7.1", "INTEGER: 99")
    assert snmpd.traps(INSTANCE, RISING) == []
    director.process.send(signal.SIGSTOP)
    wait_for(lambda: kinds(snmpd, RISING) == ["unreachable"], 60, "the trap")
    assert snmpd.walk() == {}
    director.process.send(signal.SIGCONT)
    wait_for(lambda: kinds(snmpd, FALLING) == ["unreachable"], 60, "its end")


@pytest.mark.full
def test_an_urgent_alert_has_two_traps_that_wait_for_snmpd(snmpd):
    director = Director(snmpd.node, A + 'claim = ["/bin/false"]').start()
    director.wait_routers("master")
    agent = snmpd.serve(director)
    wait_for(lambda: kinds(snmpd, RISING) == ["claim"], 60, "it begins")
    assert "the claim of a fails" in str(snmpd.traps(RISING))
    snmpd.process.stop()
    wait_for(lambda: "disconnected" in agent.output(), 30, "lvsd-snmp notices")
    director.accept(A)
    snmpd.start()
    wait_for(lambda: kinds(snmpd, FALLING) == ["claim"], 60, "it ends")
    snmpd.wait(".2.3.1.4.1", MASTER)
