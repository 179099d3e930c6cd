# SPDX-License-Identifier: GPL-2.0-or-later
"""The fast path behind a firewall that lvsd has judged. No rule is skipped silently, and conntrack loses no flow.
test_fast_path_same.py compares the packets behind these firewalls, and tests/unit/host/firewall tries many more rules."""

import errno
import re
import signal
import socket
import struct
import time
from contextlib import closing
from pathlib import Path

import pytest

import firewalls
from kmod.vm import nl, stage, wire
from labkit import fullnat, topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 600}
plain = load(Path(__file__).with_name("test_fast_path.py"))
director = plain.director


def behind(director, name: str):
    flow = plain.Flow(director)
    with director.inside():
        firewalls.load(name, "cl", "sa", "10.0.1.0/24", stage.FENCE)
    return flow


def both_ways_fast(flow) -> None:
    def is_fast(send) -> bool:
        before = flow.fast()
        assert send(5) == 5
        return flow.fast() > before

    wait_for(
        lambda: all([is_fast(flow.requests), is_fast(flow.answers)]),
        30,
        "both directions take the fast path",
        interval=0.02,
    )


def counters(flow, table: str = "t") -> list[int]:
    with flow.director.inside():
        return [
            int(found)
            for found in re.findall(r"counter packets (\d+)", plain.output("nft", "list", "table", "inet", table))
        ]


# A rule that counts the requests, in a chain that is there already, and the name of that chain.
COUNTING = {
    "guide": ("nft insert rule inet lvsd input udp dport 80 counter", "table inet lvsd, chain input"),
    "firewalld": (
        "nft insert rule inet firewalld filter_IN_public_log udp dport 80 counter",
        "table inet firewalld, chain filter_IN_public_log",
    ),
    "ufw": ("iptables-nft -I ufw-user-input -p udp --dport 80", "table ip filter, chain ufw-user-input"),
}


@pytest.mark.parametrize("name", firewalls.NAMES)
@pytest.mark.short(only=["guide"])
def test_no_rule_is_skipped_silently(director, tmp_path, name):
    """lvsd is stopped when the rule comes, so the module must notice it."""
    flow, (command, chain) = behind(director, name), COUNTING[name]
    table = chain.split(",")[0].removeprefix("table ")
    assert flow.requests(20) == 20 and flow.fast() == 0
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside) as lvsd:
        both_ways_fast(flow)
        wait_for(lambda: flow.is_fast() and "% of the latest packets" in lvsd.status(), 30, "the status has the share")
        assert ("the counters of iptables miss them" in lvsd.status()) == (name == "ufw")
        lvsd.process.send_signal(signal.SIGSTOP)
        flow.until_fast()
        flow.run(command)
        assert flow.requests(30) == 30
        with director.inside():
            (handle,) = re.findall(
                r"udp dport 80 counter packets 30 bytes \d+ # handle (\d+)",
                plain.output("nft", "-a", "list", "ruleset"),
            )
        lvsd.process.send_signal(signal.SIGCONT)
        named = f"fast path: not used, a rule of the firewall can count its packets: {chain}, handle {handle}"
        wait_for(lambda: named in lvsd.status(), 30, "the status names the rule")
        assert not flow.is_fast()
        flow.run(f"nft delete rule {table} {chain.split()[-1]} handle {handle}")
        both_ways_fast(flow)


# Type, hook, priority and match of rules. A rule of REACHED sees so many of 40 requests and 30 answers.
UNREACHED = [
    ("filter", "prerouting", 0, "udp dport 22"),
    ("filter", "prerouting", 0, "ct state != new"),
    ("filter", "input", 0, "ct state != new"),
    ("filter", "input", 99, ""),
    ("filter", "forward", 0, "ct state != new"),
    ("filter", "forward", 100, "ct state != untracked"),
    ("filter", "output", 0, "ct state != untracked"),
    ("filter", "postrouting", 0, "ct state != untracked"),
    ("nat", "input", 0, ""),
    ("nat", "output", 0, ""),
    ("nat", "postrouting", 0, ""),
]
REACHED = {
    ("filter", "prerouting", -300, "ct state invalid"): 70,
    ("nat", "prerouting", -100, ""): 70,
    ("filter", "forward", 0, "ct state new"): 30,
    ("filter", "output", 0, "ct state untracked"): 40,
}


def table_of(rules, name: str = "t") -> str:
    chains = "".join(
        f"chain c{number} {{ type {kind} hook {hook} priority {priority}; meta l4proto udp {match} counter; }}; "
        for number, (kind, hook, priority, match) in enumerate(rules)
    )
    return f"nft 'add table inet {name}; delete table inet {name}; table inet {name} {{ {chains} }}'"


def test_the_rules_see_what_lvsd_expects(director, tmp_path):
    flow = behind(director, "guide")
    flow.run(table_of(UNREACHED))
    assert (flow.requests(40), flow.answers(30), flow.fast()) == (40, 30, 0)
    assert counters(flow) == [0] * len(UNREACHED)
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside) as lvsd:
        both_ways_fast(flow)
        for number, (rule, seen) in enumerate(REACHED.items()):
            flow.run(table_of([rule], f"r{number}"))
            wait_for(lambda at=number: f"table inet r{at}, chain c0" in lvsd.status(), 30, f"{rule} is named")
            assert (flow.requests(40), flow.answers(30), counters(flow, f"r{number}")) == (40, 30, [seen])
            flow.run(f"nft delete table inet r{number}")
        # The permit leaves out a client whose port a rule names.
        flow.run(table_of([("filter", "forward", 0, "udp dport 4000")]))
        wait_for(lambda: flow.blocker() == "", 30, "the service has a permit")
        assert (flow.requests(5), flow.answers(30), counters(flow)) == (5, 30, [30])


@pytest.mark.long
def test_what_ends_a_permit(director, tmp_path):
    flow = behind(director, "guide")
    flow.run(
        "nft 'table inet t { set banned { type ipv4_addr; }; chain c { type filter hook input priority 0; ip saddr @banned drop; }; }'"
    )
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside) as lvsd:
        flow.until_fast()
        flow.run(f"nft add element inet t banned '{{ {flow.client} }}'")
        assert flow.requests(20) == 0
        flow.run(
            "nft flush set inet t banned",
            f"nft 'add chain inet t out {{ type filter hook output priority 0; }}; add rule inet t out ip daddr {stage.SERVERS[1]} counter'",
        )
        flow.until_fast()
        lvsd.configure(flow.server, stage.SERVERS[1])
        lvsd.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "table inet t, chain out" in lvsd.status(), 30, "the new server is judged")
        flow.run("nft delete table inet t")
        flow.until_fast()
        flow.run("iptables-legacy -A INPUT -p udp")
        assert flow.requests(30) == 30
        wait_for(lambda: "not used, iptables-legacy has a table in LOCAL_IN" in lvsd.status(), 30, "the hook is named")
        assert flow.requests(30) == 30
        with director.inside():
            assert re.search(r"\[60:\d+\] -A INPUT", plain.output("iptables-legacy-save", "-c", "-t", "filter"))
        flow.run("iptables-legacy -t nat -L")
        wait_for(lambda: "not used, iptables-legacy has the table nat" in lvsd.status(), 60, "the table is named")


def segments(flow, port: int, *steps: tuple[bool, int]) -> list[str]:
    """Each step is a TCP segment: whether the server sends it, and its flags. Returns their fates."""

    def fast() -> int:
        return sum(
            struct.unpack("=I", dict(nl.parse(body[4:]))[plain.PACKETS])[0]
            for _, body in flow.family.ask(plain.GET_FAST, flags=nl.DUMP)[1]
        )

    def fate(back: bool, flags: int) -> str:
        before = fast()
        ends, ports = ((flow.server, flow.client), (80, port)) if back else ((flow.client, flow.vip), (port, 80))
        flow.director.inject("sa" if back else "cl", wire.ip(*ends, wire.tcp(*ports, flags)))
        return "dropped" if not flow.director.harvest() else "fast" if fast() > before else "seen"

    return [fate(*step) for step in steps]


def test_the_firewall_sees_first_packets_and_what_it_can_tell_apart(director, tmp_path):
    def connection() -> list[str]:
        return segments(
            flow,
            next(ports),
            (False, wire.SYN),
            (True, wire.SYN | wire.ACK),
            *[(False, wire.ACK), (True, wire.ACK)] * 2,
            (False, wire.FIN | wire.ACK),
        )

    flow, ports = behind(director, "guide"), iter(range(40_000, 60_000))
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside) as lvsd:
        wait_for(lambda: connection() == ["seen"] * 2 + ["fast"] * 5, 30, "only the first of each direction is seen")
        flow.run("nft insert rule inet lvsd input tcp flags fin drop")
        assert connection()[-1] == "dropped"
        wait_for(
            lambda: connection() == ["seen"] * 4 + ["fast"] * 2 + ["dropped"], 30, "only the middle skips the rules"
        )
        wait_for(
            lambda: flow.is_fast() and "the firewall sees the first packets" in lvsd.status(),
            30,
            "the status has the cause",
        )


def test_a_ban_without_a_transaction_and_a_packet_by_another_interface(director, tmp_path):
    flow = behind(director, "guide")
    flow.run(
        "nft 'table inet t { set banned { type ipv4_addr; flags dynamic; }; chain c { type filter hook input priority -1; "
        "udp dport 23 add @banned { ip saddr } drop; ip saddr @banned drop; iifname sa drop; }; }'"
    )
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside):
        both_ways_fast(flow)
        director.inject("sa", wire.ip(flow.client, flow.vip, wire.udp(4000, 80)))
        assert not director.harvest()
        flow.until_fast()
        director.inject("cl", wire.ip(flow.client, flow.vip, wire.udp(4000, 23)))
        plain.for_a_second(flow.requests)
        assert flow.requests(20) == 0


@pytest.mark.long
def test_a_tracked_flow_of_datagrams(director, tmp_path):
    flow = behind(director, "firewalld")
    flow.run("sysctl -q -w net.ipv4.vs.conntrack=1")
    with firewalls.Lvsd(tmp_path, flow.vip, flow.server).running(director.inside):
        both_ways_fast(flow)
        with director.inside():
            (entry,) = plain.output("conntrack", "-L", "-p", "udp").splitlines()
        assert "[ASSURED]" in entry and int(entry.split()[2]) > 60, "the timeout of a stream"


def stream_site(make_cluster, name: str, conntrack: int):
    cluster = make_cluster(topology.nat(directors=1, servers=1))
    node = cluster["d1"]
    node.run(["ip", "addr", "add", f"{cluster.topology.gateway}/24", "dev", "eth1"])
    node.in_namespace(lambda: firewalls.load(name, servers="10.78.0.0/24"))
    node.run(["nft", "table inet t { chain c { type filter hook prerouting priority 0; }; }"])
    if conntrack:
        node.run(["nft", "add rule inet t c meta l4proto tcp ct state invalid counter drop"])
    return cluster, node


def stream(cluster, conntrack: int) -> None:
    """Between two packets that conntrack sees, the stream moves far beyond its window."""
    node, block = cluster["d1"], bytes(30_000)

    def exchange() -> int:
        """Returns the packets that have taken the fast path."""
        for sender, receiver in ((client, server), (server, client)):
            sender.sendall(block)
            left = len(block)
            while left:
                left -= len(receiver.recv(left)) or pytest.fail("the connection has ended")
        return struct.unpack(
            "=I", dict(nl.parse(family.ask(plain.GET_FAST, flags=nl.DUMP)[1][0][1][4:]))[plain.PACKETS]
        )[0]

    with cluster["s1"].in_namespace(lambda: socket.create_server(("", 80))) as listener, cluster["c1"].in_namespace(
        lambda: socket.create_connection((node.address(), 80), 30)
    ) as client, listener.accept()[0] as server, closing(node.in_namespace(lambda: nl.Generic("LVSD_IPVS"))) as family:
        server.settimeout(30)
        wait_for(exchange, 60, "the stream takes the fast path", interval=0.01)
        for _ in range(2):
            before, second_ends = exchange(), time.monotonic() + plain.UNSEEN
            wait_for(
                lambda count=before, end=second_ends: exchange() > count + 100 and time.monotonic() > end,
                60,
                "it stays there",
                interval=0.001,
            )
        entries = node.run(["conntrack", "-L", "-p", "tcp"]).stdout.splitlines()
        assert [int(entry.split()[2]) > 400_000 for entry in entries] == [True] * conntrack, entries
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        with pytest.raises(ConnectionResetError):
            server.recv(1)
    assert not conntrack or "counter packets 0 " in node.run(["nft", "list", "table", "inet", "t"]).stdout


@pytest.mark.parametrize("name, conntrack, loose", [("guide", 0, 0), ("firewalld", 1, 0), ("ufw", 1, 1)])
@pytest.mark.long(unless=["firewalld-1-0"])
def test_conntrack_neither_drops_nor_forgets_a_stream(make_cluster, name, conntrack, loose):
    cluster, node = stream_site(make_cluster, name, conntrack)
    Director(
        node,
        f'[virtual_service.web]\naddress = "{node.address()}:80"\nforward = "nat"\nservers = ["{cluster["s1"].address()}:80"]\n',
    ).start()
    wait_for(lambda: "Masq" in node.run(["ipvsadm", "-Ln"]).stdout, 60, "the service is there")
    node.sysctl({"net.ipv4.vs.conntrack": conntrack, "net.netfilter.nf_conntrack_tcp_loose": loose})
    stream(cluster, conntrack)


def number_of(name: str) -> int:
    """`name` is a command or an attribute, such as CMD_SET_PERMITS."""
    header = (firewalls.TESTS.parent / "ipvs/kmod/uapi/lvsd_ipvs.h").read_text()
    return re.findall(rf"^\tLVSD_IPVS_({name.split('_')[0]}_\w+),", header, re.M).index(name)


@pytest.mark.parametrize("conntrack", [0, 1])
@pytest.mark.long(unless=["0"])
def test_a_permit_by_netlink_for_full_nat(make_cluster, conntrack):
    cluster, node = stream_site(make_cluster, "guide", conntrack)
    server, serial = cluster["s1"].address(), number_of("ATTR_FIREWALL_SERIAL")

    def read_serial() -> bytes:
        return dict(nl.parse(table.ours.ask(number_of("CMD_GET_FIREWALL"))[1][0][1][4:]))[serial]

    def permit(number: bytes) -> int:
        return table.ours.ask(
            number_of("CMD_SET_PERMITS"),
            [
                (serial, number),
                (number_of("ATTR_SERVICE"), key),
                (number_of("ATTR_PERMIT"), struct.pack("=HBB", 1, 0, 1)),
                (number_of("ATTR_SERVER"), fullnat.server_nest(server, 80)),
            ],
        )[0]

    with closing(fullnat.Table(node)) as table:
        key = table.add(node.address(), 80, [(server, 80)], sources=[cluster.topology.gateway])
        node.sysctl({"net.ipv4.vs.conntrack": conntrack})
        old = read_serial()
        # The responses go to the director itself. Only conntrack can know them.
        node.run(
            [
                "nft",
                "add table inet other" if conntrack else "add rule inet lvsd input iifname eth1 tcp sport 80 accept",
            ]
        )
        assert table.ours.socket.recv(99)[16] == number_of("CMD_FIREWALL_CHANGED")
        assert (permit(old), permit(read_serial())) == (errno.ESTALE, 0)
        stream(cluster, conntrack)
