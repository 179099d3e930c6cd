# SPDX-License-Identifier: GPL-2.0-or-later
"""The tests of test_hosts.py on our module, those that need it, and a bond."""

import json
import re
import select
import socket
import struct
from contextlib import closing
from pathlib import Path

import pytest

from kmod.vm import nl
from labkit import topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

FIXTURE_NAMES = ("serve", "site", "few_neighbors")

shared = load(Path(__file__).with_name("test_hosts.py"))
globals().update(
    {name: value for name, value in vars(shared).items() if name.startswith("test_") or name in FIXTURE_NAMES}
)
fast = load(Path(__file__).parents[1] / "module/test_fast_path.py")
obstacles = load(Path(__file__).parents[2] / "netns/config/test_obstacles.py")
base, ip, VIP, ROUTER = shared.base, shared.ip, shared.VIP, shared.ROUTER


def test_a_refusal_through_a_gateway_with_vrrp_is_retried(site):
    """s1 answers ARP with the virtual MAC address, and sends from its own."""
    ip(
        site["s1"],
        "link add virtual link eth0 address 00:00:5e:00:01:07 up type macvlan",
        "address add 10.0.0.254/32 dev virtual",
        "address add 10.9.0.11/32 dev lo",
        "address add 10.9.0.12/32 dev lo",
    )
    site["s1"].sysctl({"net.ipv4.conf.all.arp_ignore": 1})
    ip(site["d1"], "route add 10.9.0.0/24 via 10.0.0.254")
    base.master(
        site["d1"],
        ROUTER + shared.services('scheduler = "rr"').replace('"10.0.0.11:7"', '"10.9.0.11:7", "10.9.0.12:8"'),
    )
    assert all(base.seen_from(site["c1"], VIP, port) for port in (1, 2) * 6)
    assert "00:00:5e:00:01:07" in site["d1"].run("ip neighbour show 10.0.0.254".split()).stdout


def test_a_port_forward_gets_its_clients_and_no_responses(site, serve):
    serve(site["s3"])
    site["d1"].run(
        [
            "nft",
            """table inet t { chain c { type nat hook prerouting priority dstnat;
        meta l4proto { tcp, udp } fib daddr type local th dport >= 1024 jump away; }
        chain away { meta l4proto { tcp, udp } dnat ip to 10.0.0.11:7; dnat ip6 to 2001:db8::99; }; }""",
        ]
    )
    base.master(
        site["d1"],
        ROUTER
        + shared.services()
        + base.service("udp", f"{VIP}:3", "10.0.0.11:7", 'protocol = "udp"')
        + base.service("six", f"[{base.VIP6}]:4", "[2001:db8::13]:7"),
    )
    for conntrack in (0, 1):
        site["d1"].sysctl({"net.ipv4.vs.conntrack": conntrack})
        assert base.seen_from(site["c1"], VIP, 1) == base.seen_from(site["c1"], VIP, 3, socket.SOCK_DGRAM) == "10.0.0.1"
        assert base.seen_from(site["c1"], base.VIP6, 4) == base.VIP6
        assert base.seen_from(site["c1"], VIP, 2000) == "192.0.2.200"


def from_port(node, port: int, to: int, kind: int = socket.SOCK_STREAM) -> socket.socket:
    made = node.in_namespace(lambda: socket.socket(type=kind))
    made.settimeout(20)
    made.bind(("", port))
    made.connect((VIP, to))
    return made


def test_a_privileged_port_stays_one_and_outlives_a_failover(make_cluster, serve):
    cluster = make_cluster(base.site(directors=2))
    serve(cluster["s1"])
    config = (
        ROUTER
        + base.service("tcp", f"{VIP}:1", "10.0.0.11:7")
        + base.service("udp", f"{VIP}:2", "10.0.0.11:8", 'protocol = "udp"')
    )
    first = base.master(cluster["d1"], config.replace("priority = 100", "priority = 150"))
    with cluster["s1"].in_namespace(lambda: socket.socket(type=socket.SOCK_DGRAM)) as server:
        server.bind(("", 8))
        server.settimeout(20)
        seen = []
        for port in range(1024, 510, -1):
            with from_port(cluster["c1"], port, 2, socket.SOCK_DGRAM) as client:
                client.send(b"?")
                seen.append(server.recvfrom(1)[1][1])
    assert seen[0] >= 1024 and all(512 <= port < 1024 for port in seen[1:300]) and len(set(seen)) == len(seen)
    assert seen[-1] >= 1024, "without a low port, the client is still served"
    second = Director(cluster["d2"], config).start()
    second.wait_routers("backup")
    with from_port(cluster["c1"], 700, 1) as session:
        wait_for(
            lambda: base.source_of(session)
            and re.search("^TCP.* 02BC .*ESTAB", cluster["d2"].run(["cat", "/proc/net/ip_vs_conn"]).stdout, re.M),
            30,
            "the backup knows the connection",
        )
        assert int(cluster["s1"].run("ss -Htn sport 7".split()).stdout.rpartition(":")[2]) < 1024
        first.stop()
        second.wait_routers("master")
        assert base.source_of(session) == "10.0.0.1"


def wait_fast(node, session) -> None:
    def packets() -> int:
        return struct.unpack("=I", dict(nl.parse(family.ask(fast.GET_FAST, flags=nl.DUMP)[1][0][1][4:]))[fast.PACKETS])[
            0
        ]

    with closing(node.in_namespace(lambda: nl.Generic("LVSD_IPVS"))) as family:
        before = packets()
        wait_for(lambda: base.source_of(session) and packets() > before + 4, 120, "the fast path", interval=0.02)


def test_a_rule_for_other_ports_sees_its_packets_and_leaves_the_rest_fast(site):
    site["d1"].run(
        ["nft", "table inet t { chain c { type filter hook input priority 0; tcp dport 512-1023 counter; }; }"]
    )
    base.master(site["d1"], ROUTER + base.service("web", f"{VIP}:1", "10.0.0.11:7"))
    with base.connect(site["c1"], VIP, 1) as other, from_port(site["c1"], 700, 1) as counted:
        wait_fast(site["d1"], other)
        assert all(base.source_of(counted) for _ in range(50))
    assert int(re.search(r"packets (\d+)", site["d1"].run(["nft", "list", "ruleset"]).stdout)[1]) > 50


def test_a_blocklist_changes_under_the_fast_path(site):
    d1, rules = site["d1"], site["d1"].directory / "rules"
    members = ",".join(f"198.18.{n >> 8}.{n & 255}" for n in range(5000))
    rules.write_text(
        f"table inet t {{ set banned {{ type ipv4_addr; elements = {{ {members} }}; }}; "
        "chain c { type filter hook input priority 0; ip saddr @banned drop; }; }\n"
    )
    d1.run(["nft", "-f", rules])
    base.master(d1, ROUTER + base.service("web", f"{VIP}:1", "10.0.0.11:7"))
    with base.connect(site["c1"], VIP, 1) as session:
        for banned in ("198.19.0.1", "198.19.0.2", "198.19.0.3", "192.0.2.200"):
            wait_fast(d1, session)
            d1.run(["nft", f"add element inet t banned {{ {banned} }}"])
        with base.connect(site["s3"], VIP, 1) as other:
            wait_fast(d1, other)
        session.settimeout(1)
        with pytest.raises(TimeoutError):
            base.source_of(session)


@pytest.mark.parametrize("port", ["bond", "vlan"])
def test_a_bridge_above_a_bond_announces_its_new_port(make_cluster, port):
    d1 = make_cluster(base.site())["d1"]
    ip(
        d1,
        "link add bond up type bond mode active-backup",
        "link add vlan link bond up type vlan id 5",
        "link add top up type bridge",
        *(f"link add p{n} master bond type veth peer name far{n}\nlink set far{n} up" for n in (0, 1)),
        f"link set {port} master top",
        "address add 10.5.0.2/24 dev top",
    )
    interface = "top" if port == "bond" else "eth0"
    base.master(
        d1,
        f'[virtual_router.web]\ninterface = "{interface}"\nvrid = 51\nadvert_interval = "200ms"\ngarp_repeat = []\n'
        'addresses = ["10.5.0.1/24 dev top"]\n',
    )
    assert (
        json.loads(d1.run("ip -d -j link show bond".split()).stdout)[0]["linkinfo"]["info_data"]["active_slave"] == "p0"
    )
    with d1.in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)) as tap:
        tap.bind(("far1", 0x806))
        ip(d1, "link set bond type bond active_slave p1")
        wait_for(
            lambda: select.select([tap], [], [], 0)[0] and tap.recv(99)[14:18] == socket.inet_aton("10.5.0.1"),
            10,
            "an announcement",
        )


@pytest.mark.parametrize(
    "rule, forward, check_key, is_refused",
    [
        ("from 10.78.0.99", "fullnat", 'source = "10.78.0.99"', False),
        ("ipproto tcp dport 80", "nat", "port = 80", False),
        ("from 10.78.0.99", "nat", 'source = "10.78.0.99"', True),
        ("fwmark 7", "fullnat", "fwmark = 7", True),
    ],
)
def test_check_accepts_a_rule_that_the_clients_follow_too(make_cluster, rule, forward, check_key, is_refused):
    cluster = make_cluster(topology.nat(directors=1, servers=0, clients=0))
    ip(
        cluster["d1"],
        "address add 10.78.0.99/24 dev eth1",
        f"rule add {rule} lookup 7",
        "route add 10.9.0.0/24 via 10.78.0.11 table 7",
    )
    more = f'check = {{ kind = "tcp", {check_key} }}' + '\nsource_addresses = ["10.78.0.99"]' * (forward == "fullnat")
    errors, _ = obstacles.check(cluster, servers=["10.9.0.11:80"], forward=forward, more=more)
    assert ["only policy routing leads to" in error["message"] for error in errors] == [True] * is_refused, errors
