# SPDX-License-Identifier: GPL-2.0-or-later
"""Directors with a life of their own (docs/hosts.md). test_bundled_hosts.py runs these tests on our module, and adds more."""

import socket
import subprocess
from pathlib import Path

import pytest

import firewalls
from labkit.health import lvsctl_of
from labkit.ipvs_modules import is_ours
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"timeout": 900}

base = load(Path(__file__).with_name("test_full_nat.py"))
serve, VIP = base.serve, base.VIP
ROUTER = base.router(', "10.0.0.1/24 dev eth1"')


def ip(node, *commands: str) -> None:
    node.run(["sh", "-ec", 'printf "%s\\n" "$@" | ip -batch -', "sh", *commands])


def services(more: str = "") -> str:
    """Full NAT on port 1, and NAT on port 2."""
    return base.service("full", f"{VIP}:1", "10.0.0.11:7", more) + base.service(
        "nat", f"{VIP}:2", "10.0.0.11:7", more
    ).replace("fullnat", "nat")


@pytest.fixture
def site(make_cluster, serve):
    cluster = make_cluster(base.site())
    serve(cluster["s1"])
    cluster["d1"].sysctl({"net.ipv4.ip_forward": 1})
    ip(cluster["s1"], "route add default via 10.0.0.1")
    return cluster


def wait_states(director, *states: str) -> None:
    wait_for(
        lambda: tuple(each["state"] for each in director.status()["services"]) == states,
        120,
        f"the services are {states}",
        1,
    )


def check(director):
    return director.node.run(["lvsd", "--check", "--config", director.config], check=False)


def assert_unserved(client, port: int) -> None:
    with pytest.raises(OSError):
        client.in_namespace(lambda: socket.create_connection((VIP, port), 1))


@pytest.fixture
def few_neighbors():
    limit = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
    usual = limit.read_text()
    limit.write_text("64")
    yield
    limit.write_text(usual)


def test_a_full_table_of_neighbors_is_named_with_the_command_that_helps(site, few_neighbors):
    servers = [f"10.0.0.{host}" for host in range(100, 180)]
    ip(site["s1"], *(f"address add {server}/24 dev eth0" for server in servers))
    service = f'[virtual_service.many]\naddress = "{VIP}:7"\nservers = {servers}\ncheck = "tcp"\n'
    director = base.master(site["d1"], ROUTER + service)
    assert "80 servers are on the networks of this director" in check(director).stderr

    def commands() -> list[str]:
        return [alert["command"] for alert in director.status()["daemon"]["alerts"] if alert["kind"] == "full"]

    subprocess.run(wait_for(commands, 60, "the alert")[0], shell=True, check=True)
    wait_states(director, "up")
    assert commands() == []
    assert "neighbors" not in check(director).stderr


def test_dockers_rules(site):
    firewalls.like_docker(site["d1"], 8080)
    director = base.master(site["d1"], ROUTER + services('check = { kind = "tcp" }'))
    wait_states(director, "up", "up")
    assert_unserved(site["c1"], 2)
    if is_ours():
        assert base.seen_from(site["c1"], VIP, 1) == "10.0.0.1"
    else:
        assert_unserved(site["c1"], 1)
    assert "chain ip filter FORWARD" in " ".join(lvsctl_of(director)[1]("doctor").stdout.split())
    site["d1"].run(
        ["iptables-nft", *check(director).stderr.splitlines()[0].partition("to fix it: iptables")[2].split()]
    )
    assert base.seen_from(site["c1"], VIP, 1) and base.seen_from(site["c1"], VIP, 2)
    assert ("conn_tab_bits=20" in check(director).stdout) == (
        not is_ours() and "size=4096" in Path("/proc/net/ip_vs").read_text()
    )


def test_direct_routing_shares_a_vip_with_full_nat(site, serve):
    serve(site["s3"])
    site["s3"].sysctl({"net.ipv4.conf.all.arp_ignore": 1, "net.ipv4.conf.all.arp_announce": 2})
    ip(site["s3"], f"address add {VIP}/32 dev lo")
    base.master(
        site["d1"], ROUTER + services() + base.service("direct", f"{VIP}:7", "192.0.2.13:7").replace("fullnat", "dr")
    )
    assert base.seen_from(site["c1"], VIP, 1).startswith("10.0.0.")
    assert base.seen_from(site["c1"], VIP, 7) == "192.0.2.200"


def test_responses_follow_a_rule_for_the_vip(site):
    """s4 is a client behind the second uplink, and the management has a VRF."""
    ip(
        site["d1"],
        "route replace default via 10.0.0.12",
        f"rule add from {VIP} lookup 7",
        "route add default via 192.0.2.1 table 7",
        "link add mgmt up type vrf table 8",
    )
    director = base.master(site["d1"], ROUTER + services())
    assert (
        base.seen_from(site["s4"], VIP, 1).startswith("10.0.0.")
        and base.seen_from(site["s4"], VIP, 2) == "198.51.100.14"
    )
    assert check(director).returncode == 0 and not base.alerts(director)


def test_a_vrf_for_management_may_lead_to_the_servers_too(site, serve):
    serve(site["s4"])
    ip(
        site["d1"],
        "link add mgmt up type vrf table 8",
        "link set eth1 master mgmt",
        "route add 198.51.0.0/16 via 10.0.0.12 table 8",
    )
    director = base.master(
        site["d1"], base.router() + base.service("far", f"{VIP}:1", "198.51.100.14:7", 'check = { kind = "tcp" }')
    )
    wait_states(director, "up")
    assert base.seen_from(site["c1"], VIP, 1) and check(director).returncode == 0


def test_a_vrf_is_refused(site):
    ip(site["d1"], "link add blue up type vrf table 7", "link set eth0 master blue", "link set eth1 master blue")
    router = ROUTER.replace(f', "{base.VIP6}/64"', "")
    director = base.master(site["d1"], router + services('check = { kind = "tcp", interface = "blue" }'))
    director.wait_servers("nat", {"10.0.0.11:7": "up"})
    assert_unserved(site["c1"], 1)
    assert_unserved(site["c1"], 2)
    refusal = check(director)
    assert refusal.returncode == 1 and "eth0 is in the VRF blue" in refusal.stderr
    ip(site["d1"], "link set eth0 nomaster")
    assert "only the VRF blue leads to 10.0.0.11" in check(director).stderr
