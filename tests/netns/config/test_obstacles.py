# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines on which the checks pass and no client is served. vm/daemon/test_hosts.py sends clients through IPVS."""

import json

import pytest

import firewalls
from labkit import topology
from labkit.director import Member


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.nat(directors=2, servers=1, clients=1))


def config(cluster, servers=("10.78.0.11:80",), more="", priority=100, forward="nat"):
    vip = cluster.topology.vip
    return (
        f'[virtual_router.web]\ninterface = "eth0"\nvrid = 51\nadvert_interval = "200ms"\npriority = {priority}\n'
        f'addresses = ["{vip}/24"]\n[virtual_service.web]\naddress = "{vip}:80"\nservers = {json.dumps(servers)}\nforward = "{forward}"\n{more}\n'
    )


def check(cluster, **settings) -> tuple[list, list]:
    """The errors and the warnings."""
    file = cluster["d1"].directory / "checked.toml"
    file.write_text(config(cluster, **settings))
    done = cluster["d1"].run(["lvsd", "--check", "--json", "--config", file], check=False)
    report = json.loads(done.stdout)
    assert done.returncode == bool(report["diagnostics"])
    return report["diagnostics"], report.get("warnings", [])


def test_dockers_forward_chain_is_refused_until_it_accepts_the_servers(cluster):
    firewalls.like_docker(cluster["d1"], 8080)
    [error], [] = check(cluster)
    assert "chain ip filter FORWARD" in error["message"] and error["line"] == 7
    assert check(cluster, forward="dr") == check(cluster, forward="proxy") == ([], [])
    [], [_] = check(cluster, more='protocol = "udp"')  # it may need no responses
    cluster["d1"].run(error["command"].replace("iptables", "iptables-nft").split())
    assert check(cluster) == ([], [])
    [], [_] = check(cluster, servers=("10.78.0.11:80", "10.78.0.12:80"))  # one server still serves


@pytest.mark.parametrize(
    "match, is_refused",
    [
        ("fib daddr type local tcp dport 1-99", True),
        ("iifname eth0 tcp dport 80", True),
        ("iifname eth1 tcp dport 80", False),
        ("ip saddr 10.1.0.0/16 tcp dport 80", False),
    ],
)
def test_a_port_forward_that_takes_all_clients(cluster, match, is_refused):
    cluster["d1"].run(
        [
            "nft",
            f"table ip t {{ chain c {{ type nat hook prerouting priority dstnat; {match} dnat to 10.78.0.99; }}; }}",
        ]
    )
    assert ["rule ip t c handle 2" in each["message"] for each in check(cluster)[0]] == [True] * is_refused


@pytest.mark.parametrize("untracked, errors", [("udp dport 53", 1), ("tcp dport 80", 0)])
def test_only_untracked_clients_escape_a_port_forward(cluster, untracked, errors):
    cluster["d1"].run(
        [
            "nft",
            f"table ip t {{ chain r {{ type filter hook prerouting priority raw; {untracked} notrack; }}; "
            "chain c { type nat hook prerouting priority dstnat; tcp dport 80 dnat to 10.78.0.99; }; }",
        ]
    )
    assert len(check(cluster)[0]) == errors


@pytest.mark.parametrize(
    "forward, chain",
    [
        ("nat", "output priority 0; policy drop; ct state new,established accept"),
        ("dr", "output priority 0; policy drop; ct state established accept; ip daddr 10.78.0.0/24 accept"),
        ("nat", "prerouting priority mangle; ct state invalid drop"),
        ("nat", "forward priority 0; policy drop; ct state established accept; tcp dport { 22, 8080 } accept"),
        ("nat", "forward priority 200; policy drop"),
        ("nat", "input priority 0; ct state established accept; tcp flags syn accept; meta l4proto tcp drop"),
    ],
)
def test_a_chain_that_lets_checks_pass_and_stops_ipvs(cluster, forward, chain):
    cluster["d1"].run(["nft", f"table inet t {{ chain c {{ type filter hook {chain}; }}; }}"])
    assert not check(cluster, forward="proxy")[0]
    [error], _ = check(cluster, forward=forward)
    assert "chain inet t c" in error["message"]
    cluster["d1"].run(error["command"].split())
    assert not check(cluster, forward=forward)[0]


@pytest.mark.parametrize("name", firewalls.NAMES)
def test_an_ordinary_firewall_is_no_obstacle(cluster, name):
    cluster["d1"].in_namespace(lambda: firewalls.load(name, servers="10.78.0.0/24"))
    assert not check(cluster, forward="dr")[0]
    assert bool(check(cluster)[0]) == (name == "firewalld"), "only that one drops invalid responses first"


@pytest.mark.parametrize(
    "rule, key", [("fwmark 7", ", fwmark = 7"), ("from {}", ', source = "{}"'), ("ipproto tcp dport 80", "")]
)
def test_a_route_that_only_the_check_has(cluster, rule, key):
    d1, own = cluster["d1"], cluster.topology.named("d1").address(link=1)
    settings = {"servers": ["10.9.0.11:80"], "more": f'check = {{ kind = "tcp"{key.format(own)} }}'}
    assert check(cluster, **settings) == ([], []), "without any route, the check fails by itself"
    d1.run(["sh", "-ec", f"ip rule add {rule.format(own)} lookup 7; ip route add default via 10.78.0.11 table 7"])
    assert "the clients have no route" in check(cluster, **settings)[0][0]["message"]
    d1.run("ip route add default via 10.77.0.254".split())
    [error], [] = check(cluster, **settings)
    assert "the clients take the default route via 10.77.0.254 dev eth0" in error["message"]
    d1.run(error["command"].split())
    assert check(cluster, **settings) == ([], [])


@pytest.mark.parametrize("has_vip", [True, False])
def test_nat_warns_if_only_a_rule_for_the_vip_leads_to_the_clients(cluster, has_vip):
    d1, vip = cluster["d1"], cluster.topology.vip
    d1.sysctl({"net.ipv4.ip_forward": 1, "net.ipv4.conf.all.rp_filter": 2, "net.ipv4.conf.lo.forwarding": 1})
    if has_vip:
        d1.run(f"ip address add {vip}/24 dev eth0".split())
    assert check(cluster) == ([], []), "all clients are neighbours"
    d1.run(["sh", "-ec", f"ip rule add from {vip} lookup 7; ip route add default via 10.77.0.254 table 7"])
    [], [warning] = check(cluster)
    assert "only policy routing leads to remote clients" in warning["message"]
    assert check(cluster, forward="dr") == check(cluster, forward="proxy") == ([], [])
    d1.run("ip rule add from 10.78.0.0/24 lookup 7".split())
    assert check(cluster) == ([], []), "the responses have a rule, too"
    d1.run("ip rule del from 10.78.0.0/24 lookup 7".split())
    d1.run(warning["command"].split())
    assert check(cluster) == ([], [])


def test_a_rule_alone_raises_no_alert_but_doctor_names_it(cluster):
    cluster["s1"].serve("web", "0.0.0.0:80")
    firewalls.like_docker(cluster["d1"], 80)
    director = Member(cluster["d1"], config(cluster, forward="proxy", more='check = { kind = "tcp" }')).start()
    director.wait_routers("master")
    director.wait_servers("web", {"10.78.0.11:80": "up"})

    findings = " ".join(director.lvsctl("doctor", check=False).stdout.split())
    assert "ip nat DOCKER" in findings and not findings.startswith("Urgent")
    assert not director.evidence("no-answers")
