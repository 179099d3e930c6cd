# SPDX-License-Identifier: GPL-2.0-or-later
"""`lvsd --check` on machines where a valid file cannot work: each fault is planted, and named with what mends it."""

import json
import os
import socket

import pytest

import firewalls
from labkit import topology

FIREWALL = """
table inet filter {
    chain input {
        type filter hook input priority filter; policy drop;
        iif "lo" accept
        ct state established,related accept
        %s
    }
}
"""


def config(cluster, interface="eth0", more="", forward="nat"):
    return f"""
[virtual_router.web]
interface = "{interface}"
vrid = 51
addresses = ["{cluster.topology.vip}/24"]

[virtual_service.web]
address = "{cluster.topology.vip}:80"
forward = "{forward}"
servers = ["10.78.0.11"]
{more}"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.nat(directors=1, servers=1, clients=1))


@pytest.fixture
def check(cluster, tmp_path):
    file = tmp_path / "lvsd.toml"

    def run(text, *options):
        file.write_text(text)
        done = cluster["d1"].run(["lvsd", "--check", "--json", "--config", file, *options], check=False)
        return done.returncode, [
            (warning["line"], warning["message"], warning.get("command"))
            for warning in json.loads(done.stdout).get("warnings", [])
        ]

    return run


def only(warnings):
    assert len(warnings) == 1, warnings
    return warnings[0]


def test_a_machine_that_fits_causes_no_warning(cluster, check):
    assert check(config(cluster), "--strict") == (0, [])
    rules = "meta l4proto { icmp, vrrp } accept\ntcp dport { 22, 80 } accept\nudp dport { 8848, 8849 } accept"
    cluster["d1"].run(["nft", FIREWALL % rules])
    assert check(config(cluster), "--strict") == (0, [])


def test_routes_need_neither_forwarding_nor_servers_of_the_service(cluster, check):
    cluster["d1"].sysctl({"net.ipv4.ip_forward": 0})
    assert check(
        config(cluster).replace(
            'forward = "nat"\nservers = ["10.78.0.11"]', 'routes = [{ servers = ["10.78.0.11:80"] }]'
        )
    ) == (0, [])


@pytest.mark.parametrize(
    "family, host, shown", [(socket.AF_INET, "127.0.0.1", "127.0.0.1"), (socket.AF_INET6, "::1", "[::1]")]
)
def test_a_port_that_another_program_has(cluster, check, family, host, shown):
    service = '[virtual_service.web]\naddress = "{}"\nroutes = [{{ respond = 200 }}]\n'
    with cluster["d1"].in_namespace(lambda: socket.create_server((host, 8080), family=family)):
        _, message, _ = only(check(service.format(":8080"))[1])
        assert f"(process {os.getpid()}) listens on {shown}:8080" in message
        assert check(service.format(":8081")) == (0, [])
        assert check(service.format("127.0.0.2:8080")) == (0, [])


def test_an_unknown_account_in_may_drain(cluster, check):
    _, (user, group) = check(config(cluster, more='may_drain = ["root", "@root", "depoly", "@web-taem"]'))
    assert "the user depoly" in user[1] and "the group web-taem" in group[1]


def test_a_mistyped_interface(cluster, check):
    status, warnings = check(config(cluster, interface="eht0"))
    line, message, _ = only(warnings)
    assert (status, line) == (0, 2) and 'no interface eht0 now, did you mean "eth0"?' in message
    assert check(config(cluster, interface="eht0"), "--strict")[0] == 1


def test_a_service_on_an_address_that_nobody_has(cluster, check):
    other = '[virtual_service.other]\naddress = "10.77.0.101:80"\nforward = "nat"\nservers = ["10.78.0.11"]\n'
    line, message, _ = only(check(config(cluster, more=other))[1])
    assert line == 11 and "no virtual router and no interface has 10.77.0.101" in message
    cluster["d1"].run(["ip", "route", "add", "local", "10.77.0.101/32", "dev", "lo"])
    assert check(config(cluster, more=other)) == (0, [])


@pytest.mark.parametrize("count", [300, pytest.param(10_000, marks=pytest.mark.full)])
def test_a_warning_for_each_of_many_services(check, count):
    text = "".join(
        f'[virtual_service.s{n}]\naddress = "198.18.{n >> 8}.{n & 255}:80"\nforward = "nat"\nservers = ["127.0.0.1"]\n'
        for n in range(count)
    )
    before = os.times().children_user
    warnings = check(text)[1]
    assert (
        os.times().children_user - before < 2
    ), "seconds of the processor; a search of the file for each warning takes more"
    assert [line for line, message, _ in warnings if "no interface has" in message] == list(range(1, 4 * count, 4))


def mend(cluster, command):
    cluster["d1"].run(["sh", "-c", command])


def test_sysctls(cluster, check):
    d1 = cluster["d1"]
    d1.sysctl({"net.ipv4.ip_forward": 0})
    _, message, command = only(check(config(cluster))[1])
    assert "ip_forward is 0" in message
    mend(cluster, command)
    assert check(config(cluster)) == (0, [])
    # Clients of another network come in through eth0, but the way back leads through eth1.
    d1.run(["ip", "route", "add", "default", "via", "10.78.0.11"])
    d1.sysctl({"net.ipv4.conf.eth0.rp_filter": 1})
    cluster["c1"].run(["ip", "address", "add", "203.0.113.1/32", "dev", "lo"])
    cluster["c1"].run(["ping", "-c1", "-W20", d1.address()])  # now it knows the director's MAC address
    cluster["c1"].run(["ping", "-c1", "-W0.1", "-I", "203.0.113.1", d1.address()], check=False)
    _, message, command = only(check(config(cluster))[1])
    assert "rp_filter is 1 on eth0 and the default route is on eth1" in message
    mend(cluster, command)
    assert check(config(cluster)) == (0, [])


def test_a_firewall_that_drops_adverts_and_clients(cluster, check):
    cluster["d1"].run(["nft", FIREWALL % ""])
    adverts, channel, sync, clients = check(config(cluster))[1]
    assert "drops adverts of other directors on eth0" in adverts[1] and "drops connections of clients" in clients[1]
    assert "that other directors send on eth0 (UDP port 8848" in sync[1]
    for warning in (adverts, channel, sync):
        mend(cluster, warning[2])
    assert only(check(config(cluster))[1]) == clients
    mend(cluster, clients[2])
    assert check(config(cluster)) == (0, [])


def test_a_firewall_that_iptables_made(cluster, check):
    """`nft -j` would show neither the states nor the ports of these rules."""
    for rule in (
        "-P INPUT DROP",
        "-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
        "-A INPUT -p 112 -j ACCEPT",
        "-A INPUT -p udp -m multiport --dports 8848,8849 -j ACCEPT",
        "-A INPUT -p tcp -m multiport --dports 22,443 -j ACCEPT",
    ):
        cluster["d1"].run(["iptables-nft", *rule.split()])
    assert only(check(config(cluster))[1])[2] == "nft insert rule ip filter INPUT tcp dport 80 accept"


def test_a_firewall_that_drops_what_tracking_cannot_follow(cluster, check):
    d1 = cluster["d1"]
    d1.run(
        ["nft", "table inet filter { chain input { type filter hook input priority filter; ct state invalid drop; }; }"]
    )
    assert check(config(cluster)) == (0, [])
    assert 'With "dr" and "tun"' in only(check(config(cluster, forward="dr"))[1])[1]
    d1.sysctl({"net.netfilter.nf_conntrack_tcp_loose": 0})
    _, message, command = only(check(config(cluster))[1])
    assert "connections that began at another director" in message
    mend(cluster, command)
    assert check(config(cluster)) == check(config(cluster, forward="dr")) == (0, [])


def test_a_forward_chain_is_judged_for_the_responses_of_the_servers(cluster, check):
    for rules, drops in {
        "iifname wg0 accept; ct state invalid drop": True,
        "iifname eth1 accept; ct state invalid drop": False,
        "ip saddr 172.17.0.0/16 accept; ct state invalid drop": True,
        "iif eth1 ct state invalid drop": True,
        "policy drop": True,
        "policy drop; ip saddr 10.78.0.0/24 accept": False,
    }.items():
        cluster["d1"].run(
            ["nft", "flush ruleset; table inet t { chain c { type filter hook forward priority 0; %s; }; }" % rules]
        )
        assert check(config(cluster))[0] == drops, rules
        warnings = check(config(cluster), "--lenient")[1]
        found = ["drops the responses of the real servers (chain inet t c)" in message for _, message, _ in warnings]
        assert found == ([True] if drops else []), rules


def test_a_tunnel_to_the_other_family_prevents_synchronisation(cluster, check):
    mixed = config(cluster, forward="tun").replace("10.78.0.11", "2001:db8:78::b")
    assert [message for _, message, _ in check(mixed)[1] if "synchronises no connections at all" in message]
    assert not [
        message for _, message, _ in check(mixed + "[sync]\nconnections = false\n")[1] if "synchronises" in message
    ]


def test_kube_proxy_is_named_with_its_flag(cluster, check):
    cluster["d1"].run(["ip", "link", "add", "kube-ipvs0", "type", "bridge"])
    _, message, command = only(check(config(cluster))[1])
    assert (
        "kube-proxy" in message
        and f"--ipvs-exclude-cidrs={cluster.topology.vip}/32" in message
        and "kube-proxy" in command
    )
    assert check(config(cluster).split("[virtual_service")[0]) == (
        0,
        [],
    ), "an address alone is no concern of kube-proxy"


def test_a_priority_that_a_failed_master_beats(cluster, check):
    def with_priority(priority):
        return config(cluster).replace("vrid = ", f"priority = {priority}\nvrid = ")

    assert "has priority 8, but a master that cannot serve" in only(check(with_priority(8))[1])[1]
    assert check(with_priority(9)) == (0, [])


@pytest.mark.parametrize("name, chain", [("firewalld", "inet firewalld filter_INPUT"), ("ufw", "ip filter INPUT")])
def test_a_closed_port_of_a_real_firewall(cluster, check, name, chain):
    def commands(port):
        text = config(cluster).replace(":80", f":{port}")
        return [
            command
            for _, message, command in check(text)[1]
            if "connections of clients" in message or "adverts" in message
        ]

    cluster["d1"].in_namespace(lambda: firewalls.load(name))
    adverts, clients = (
        f"nft insert rule {chain} meta l4proto 112 accept",
        f"nft insert rule {chain} tcp dport 8443 accept",
    )
    assert commands(80) == [adverts]
    assert commands(8443) == [adverts, clients]
    mend(cluster, f"{adverts}; {clients}")
    assert commands(8443) == []


@pytest.mark.parametrize("rule, count", [("ct status dnat accept", 4), ("iif eth1 accept", 4), ("iif eth0 accept", 0)])
def test_a_rule_that_accepts_other_packets_hides_no_warning(cluster, check, rule, count):
    cluster["d1"].run(["nft", FIREWALL % rule])
    assert len(check(config(cluster))[1]) == count
