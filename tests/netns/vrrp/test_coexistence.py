# SPDX-License-Identifier: GPL-2.0-or-later
"""Virtual routers beside other software: keepalived with another version, addresses that others made, hosts that answer
for a virtual address, programs written for keepalived."""

import json
import shutil

import pytest

from labkit.director import Director
from labkit.paths import ROOT
from labkit.routers import DIRECTORS, STEADY, VIP, config, holds, instance, start_steady, steady, took_over, wait_master
from labkit.waiting import wait_for

KEEPALIVED = f"""
vrrp_instance web {{
    interface eth0
    virtual_router_id 51
    priority 100
    advert_int 1
    virtual_ipaddress {{
        {VIP}/24
    }}
}}
"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(DIRECTORS)


def problems(director, what):
    return [line for line in director.log().splitlines() if "vrrp-problem" in line and what in line]


def test_another_version_is_told_with_what_to_do(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    file = d2.directory / "keepalived.conf"
    file.write_text(KEEPALIVED)
    d2.start(
        "keepalived",
        [
            "keepalived",
            "--dont-fork",
            "--log-console",
            "--vrrp",
            "--use-file",
            file,
            "--pid",
            d2.directory / "ka.pid",
            "--vrrp_pid",
            d2.directory / "vrrp.pid",
        ],
    )
    wait_for(lambda: holds(d2), 20, "keepalived is master")
    director = Director(d1, config(150, interval="1s")).start()
    wait_for(lambda: problems(director, "discarded"), 20, "it is told")
    told = problems(director, "discarded")[0]
    for part in (
        d2.address(),
        "VRRP version 2",
        "[virtual_router.web] has `version = 3`",
        "vrrp_version",
        "both directors can be master",
    ):
        assert part in told, told
    director.reload(config(150, interval="1s", extra="version = 2"))
    wait_master(d1, d2)


def test_a_backup_gives_up_an_address_that_others_left(cluster):
    """As after a keepalived that was killed."""
    d1, d2 = cluster["d1"], cluster["d2"]
    d2.run(["ip", "addr", "add", f"{VIP}/32", "dev", "eth0"])
    start_steady(Director(d1, config(150)))
    wait_for(lambda: holds(d1), 20, "master")
    second = Director(d2, steady(config(100))).start()
    wait_master(d1, d2)
    wait_for(lambda: problems(second, "stray-removed"), 10, "it is told")
    d2.run(["ip", "addr", "add", f"{VIP}/24", "dev", "eth0"])  # the network settings again
    wait_master(d1, d2)
    assert instance(second)["state"] == "backup" and took_over(second, 0)


def test_an_address_that_others_depend_on_is_told_and_left(cluster):
    d1, d2 = cluster["d1"], cluster["d2"]
    d2.run(["ip", "addr", "flush", "dev", "eth0", "scope", "global"])
    for address in (f"{VIP}/24", "10.77.0.3/24"):  # the second one goes with the first
        d2.run(["ip", "addr", "add", address, "dev", "eth0"])
    start_steady(Director(d1, config(150)))
    second = Director(d2, steady(config(100, extra='source4 = "10.77.0.3"'))).start()
    wait_for(lambda: problems(second, "stray-left"), 20, "it is told")
    assert holds(d2) and holds(d2, "10.77.0.3")


def test_a_backup_keeps_the_only_address_of_an_interface(cluster):
    """A typo has made the backup's own address a virtual one."""
    d1, d2 = cluster["d1"], cluster["d2"]
    for node, own in ((d1, "10.9.0.2"), (d2, "10.9.0.3")):
        node.run(
            [
                "sh",
                "-ec",
                f"ip link add inside up type veth peer name end; ip link set end up; ip addr add {own}/24 dev inside",
            ]
        )
    typo = 'excluded_addresses = ["10.9.0.3/24 dev inside"]'
    start_steady(Director(d1, config(150, extra=typo)))
    second = Director(d2, steady(config(100, extra=typo))).start()
    wait_for(lambda: problems(second, "stray-"), 20, "the backup has found the address")
    assert "10.9.0.3/24" in d2.run(["ip", "addr", "show", "inside"]).stdout


def test_another_host_with_the_address_is_found(cluster):
    d1, client = cluster["d1"], cluster["c1"]
    first = start_steady(Director(d1, config(150)))
    wait_for(lambda: holds(d1), 20, "master")
    client.run(["ip", "addr", "add", f"{VIP}/32", "dev", "eth0"])
    mac = json.loads(client.run(["ip", "-j", "link", "show", "eth0"]).stdout)[0]["address"]
    wait_for(lambda: "address-conflict" in first.log(), 30, "it is told")
    told = [line for line in first.log().splitlines() if "address-conflict" in line]
    assert len(told) == 1 and mac in told[0] and VIP in told[0], told


def neighbour(node) -> str:
    return json.loads(node.run(["ip", "-j", "neigh", "show", VIP]).stdout)[0]["lladdr"]


def test_a_server_that_missed_a_failover_learns_the_master_when_it_returns(cluster):
    server, address = cluster["c1"], f"{cluster['c1'].address()}:80"
    director = start_steady(
        Director(
            cluster["d1"],
            config(150, extra='garp_repeat = []\ngarp_refresh = "0s"')
            + f"""
[virtual_service.web]
address = "{VIP}:80"
forward = "proxy"
servers = ["{address}"]
check = {{ kind = "tcp", interval = "500ms", timeout = "20s" }}
""",
        )
    )
    director.wait_servers("web", {address: "down"})
    wait_for(lambda: holds(cluster["d1"]), 20, "master")
    server.run(["ping", "-c1", VIP])
    right = neighbour(server)
    server.run(["ip", "neigh", "replace", VIP, "dev", "eth0", "lladdr", "02:00:00:00:00:02", "nud", "stale"])
    server.serve("web", address)
    wait_for(lambda: neighbour(server) == right, 20, "the server has the master's MAC address")


@pytest.mark.parametrize("virtual_mac", ["false", "true"])
def test_clients_return_when_the_other_host_gives_the_address_up(cluster, virtual_mac):
    d1, rival, client = cluster["d1"], cluster["d2"], cluster["c1"]
    first = start_steady(
        Director(d1, config(150, extra=f'garp_repeat = ["100ms"]\ngarp_refresh = "0s"\nvirtual_mac = {virtual_mac}'))
    )
    wait_for(lambda: holds(d1), 20, "master")
    client.run(["ping", "-c1", VIP])
    right = neighbour(client)
    rival.run(["ip", "addr", "add", f"{VIP}/32", "dev", "eth0"])
    wait_for(lambda: "also has the virtual address" in first.log(), 30, "lvsd reports the conflict")
    rival.run(["arping", "-U", "-c3", "-I", "eth0", VIP])
    assert neighbour(client) != right and "no longer has" not in first.log()
    rival.run(["ip", "addr", "del", f"{VIP}/32", "dev", "eth0"])
    wait_for(lambda: neighbour(client) == right, 20, "the silent client has the master's MAC address again")
    wait_for(lambda: f"no longer has the virtual address {VIP}" in first.log(), 20, "lvsd reports the end")
    assert (
        "also has the virtual"
        not in d1.run(["lvsctl", "--socket", first.socket, "--json", "doctor"], check=False).stdout
    )


def test_a_host_that_claims_the_address_but_ignores_probes_stays_a_finding(cluster):
    """A real server does that if it has arp_ignore without arp_announce."""
    d1, server, client = cluster["d1"], cluster["d2"], cluster["c1"]
    first = start_steady(Director(d1, config(150, extra='garp_repeat = []\ngarp_refresh = "0s"')))
    wait_for(lambda: holds(d1), 20, "master")
    client.run(["ping", "-c1", VIP])
    right = neighbour(client)
    server.run(["sysctl", "-w", "net.ipv4.conf.all.arp_ignore=1"])
    server.run(["ip", "addr", "add", f"{VIP}/32", "dev", "lo"])

    def claim() -> bool:
        server.run(["arping", "-U", "-c1", "-I", "eth0", VIP])
        return "also has the virtual address" in first.log()

    for _ in range(2):
        wait_for(claim, 30, "lvsd reports the conflict")
        wait_for(lambda: neighbour(client) == right, 20, "the client has the master's MAC address again")
    assert first.log().count("address-conflict") == 1
    assert (
        "also has the virtual" in d1.run(["lvsctl", "--socket", first.socket, "--json", "doctor"], check=False).stdout
    )


def test_a_missing_interface_of_one_address_leaves_the_others(cluster):
    d1 = cluster["d1"]
    text = config(150, extra='excluded_addresses = ["198.51.100.1/24 dev late0"]')
    director = start_steady(Director(d1, text))
    wait_for(lambda: holds(d1), 20, "the other address is there")
    wait_for(lambda: problems(director, "there is no interface late0"), 10, "the interface is named")
    d1.run(["ip", "link", "add", "late0", "type", "veth", "peer", "name", "late1"])
    for name in ("late0", "late1"):
        d1.run(["ip", "link", "set", name, "up"])
    wait_for(lambda: holds(d1, "198.51.100.1"), 10, "the missing one is added")
    d1.run(["ip", "link", "del", "late0"])
    wait_for(lambda: len(problems(director, "there is no interface late0")) == 2, 10, "it is told again")
    assert holds(d1) and took_over(director, 1)


def test_an_interface_that_a_router_waits_for_is_named(cluster):
    director = Director(cluster["d1"], config(150).replace("eth0", "late0")).start()
    wait_for(lambda: "FAULT: interface late0 does not exist" in director.log(), 20, "it is named")


def test_a_program_of_keepalived_gets_the_arguments_of_keepalived(cluster, tmp_path):
    d1 = cluster["d1"]
    program, told = tmp_path / "notify.sh", tmp_path / "told"
    program.write_text(f'#!/bin/sh\necho "$(id -un) $*" >> {told}\n')
    program.chmod(0o755)
    wrapper = shutil.copy(ROOT / "lvsd/base/runner/keepalived-notify", tmp_path)  # the tree may belong to another user
    notify = f'notify = ["{wrapper}", "{program}", "own argument"]'
    director = Director(d1, config(150, interval=STEADY, extra=notify, more='[notify]\nuser = "root"\n')).start()
    wait_for(lambda: told.exists() and "MASTER" in told.read_text(), 20, "master")
    assert director.stop() == 0
    assert told.read_text().splitlines() == [
        f"root own argument INSTANCE web {state} 150" for state in ("BACKUP", "MASTER", "STOP")
    ]
