# SPDX-License-Identifier: GPL-2.0-or-later
"""Full NAT in our module: its settings, every place of client and server, errors, firewalls and late binding."""

import errno
import json
import socket
import struct
from contextlib import closing

import pytest

from labkit import fullnat
from labkit.cluster import Cluster
from labkit.fullnat import (
    CLOSED,
    PLAIN,
    TCP,
    UDP,
    VIP,
    ask,
    carries,
    connect,
    greeting_of,
    nl,
    packed,
    rules,
    server_nest,
)
from labkit.late import receive
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

both_versions = pytest.mark.parametrize("version", (4, 6))


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made:
        yield made


@pytest.mark.short
@both_versions
def test_every_client_reaches_every_server(site, version):
    """On the director's link, behind a router, the server itself and the director itself. The datagrams are fragmented."""
    for server in ("s1", "s2", "d1"):
        for protocol, size in ((TCP, 100_000), (UDP, 4000)):
            where = site.service(version, server, protocol=protocol)
            for client in ("c1", "c2", "s1", "d1"):
                with connect(site[client], *where, protocol) as session:
                    seen = greeting_of(session)
                    assert seen[:2] == (server, VIP[version]) and carries(session, size), (client, server, protocol)
                    listed = site.d1.connection_of(session)
                    assert (listed.server, listed.source) == ((site[server].address(version), PLAIN), seen[1:3])


@pytest.mark.short
@both_versions
@pytest.mark.parametrize("protocol, proxy", [(TCP, 0), (TCP, 2), (UDP, 0)])
def test_both_directions_take_the_fast_path(site, version, protocol, proxy):
    with connect(site["c2"], *site.service(version, "s1", protocol=protocol, proxy=proxy), protocol) as session:
        greeting_of(session)

        def is_fast() -> bool:
            before = site.d1.fast()
            assert all(carries(session, 100) for _ in range(20))
            return site.d1.fast() - before >= 38

        wait_for(is_fast, 30, "requests and replies take the fast path")


@both_versions
def test_a_server_on_loopback_and_a_fixed_source(site, version):
    own, port = site["d1"].address(version), next(site.ports)
    site.d1.add(VIP[version], port, [("127.0.0.1" if version == 4 else "::1", PLAIN)], sources=[own])
    assert ask(site["c2"], VIP[version], port)[:2] == ("d1", own)


def test_settings_are_checked_listed_and_reported(site):
    s1, batch, servers_step, server = site["s1"].address(), 2, 8, 5
    tcp, udp, sctp = (site.d1.add(VIP[4], 90, [], protocol) for protocol in (TCP, UDP, socket.IPPROTO_SCTP))
    good = server_nest(s1, PLAIN, [VIP[4]])
    for key, wrong in (
        (tcp, server_nest(s1, PLAIN, [VIP[4]], method=3)),
        (tcp, server_nest(s1, PLAIN, proxy=1)),
        (sctp, good),
        (tcp, server_nest(s1, PLAIN, [VIP[4]], 3)),
        (udp, server_nest(s1, PLAIN, [VIP[4]], 1)),
        (tcp, server_nest(s1, PLAIN, [VIP[4]] * 17)),
        (tcp, server_nest(s1, PLAIN, [VIP[4], "224.0.0.1"])),
        *((tcp, [*good[:-1], (fullnat.SOURCES, value)]) for value in (b"", b"\1" * 5, bytes(4))),
    ):
        assert site.d1.set(key, wrong, fullnat.NEW_DEST) == errno.EINVAL, wrong
        assert site.d1.ours.ask(batch, [(servers_step, key), (server, wrong)])[0] == errno.EINVAL, wrong

    def generation(nest: list) -> int:
        code, replies = site.d1.ours.ask(batch, [(servers_step, tcp), (server, nest)])
        assert code == 0
        return struct.unpack("=Q", dict(nl.parse(replies[0][1][4:]))[2])[0]

    first, two = generation(good), [VIP[4], "10.77.0.101"]
    assert [
        generation(nest) - first for nest in (good, server_nest(s1, PLAIN, two), server_nest(s1, PLAIN, two, 2))
    ] == [0, 1, 2]
    (listed,) = site.d1.servers(tcp)
    assert [listed[kind] for kind in (fullnat.SOURCES, fullnat.PROXY, fullnat.NO_PORT)] == [
        b"".join(map(packed, two)),
        b"\2\0\0\0",
        bytes(8),
    ]
    assert f"-a -t {VIP[4]}:90 -r {s1}:{PLAIN} -m" in site["d1"].run(["ipvsadm", "-Sn"]).stdout
    assert generation(server_nest(s1, PLAIN)) == first + 3 and fullnat.SOURCES not in site.d1.servers(tcp)[0]


def test_a_change_concerns_only_new_connections(site):
    where, own = site.service(4, "s1"), site["d1"].address()
    key, s1 = fullnat.service_key(*where), site["s1"].address()
    with connect(site["c1"], *where) as first:
        greeting_of(first)
        assert site.d1.set(key, server_nest(s1, PLAIN, ["10.77.0.99", own])) == 0
        assert {ask(site["c1"], *where).address for _ in range(8)} == {
            own
        }, "the director does not have the first address"
        assert site.d1.set(key, server_nest(s1, PLAIN)) == 0
        assert carries(first, 10_000)
        assert f"{site['c1'].address()}:{first.getsockname()[1]}" in site["d1"].run(["ipvsadm", "-Lnc"]).stdout


def test_every_scheduler(site):
    for scheduler in "rr wrr lc wlc sed nq lblc lblcr dh sh mh fo ovf twos".split():
        assert ask(site["c1"], *site.service(4, "s1", "s2", scheduler=scheduler)).address == VIP[4], scheduler


def test_persistence_marks_all_ports_and_one_packet(site):
    sticky = site.service(4, "s1", "s2", flags=fullnat.PERSISTENT)
    assert len({ask(site["c1"], *sticky).name for _ in range(4)}) == 1
    with connect(site["c1"], *site.service(4, "s1", "s2", protocol=UDP, flags=fullnat.ONE_PACKET), UDP) as session:
        assert {greeting_of(session).name for _ in range(4)} == {"s1", "s2"}

    site.d1.add(site["d1"].address(6), 0, [(site["s1"].address(6), 0)], flags=fullnat.PERSISTENT, sources=[VIP[6]])
    assert ask(site["c2"], site["d1"].address(6), PLAIN)[:2] == ("s1", VIP[6])
    assert site.d1.ipvs.ask(3, [(1, fullnat.service_key(site["d1"].address(6), 0))])[0] == 0  # DEL_SERVICE

    site.d1.add(VIP[4], 0, [(site["s2"].address(), PLAIN)], mark=7)
    with fullnat.open_socket(site["d1"]) as check:
        check.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, 7)
        check.connect(sticky)
        assert greeting_of(check)[:2] == ("s2", VIP[4])


@both_versions
@pytest.mark.parametrize("client", ("c1", "c2"))
def test_another_server_gets_a_refused_connection(site, version, client):
    """One router leads to c2 and s2."""
    for protocol, proxy in ((TCP, 0), (TCP, 1), (UDP, 0)):
        where = site.service(version, f"s2:{CLOSED}", f"d1:{CLOSED}", "s1", protocol=protocol, proxy=proxy)
        assert {ask(site[client], *where, protocol).name for _ in range(3)} == {"s1"}, (protocol, proxy)


@both_versions
@pytest.mark.parametrize("protocol", (TCP, UDP), ids=("tcp", "udp"))
def test_a_refusing_server_answers_arp_on_one_card_and_sends_by_another(site, version, protocol):
    s1 = site["s1"]
    [card] = json.loads(site["d1"].run(["ip", "-json", "link", "show", "eth0"]).stdout)
    where = site.service(version, f"s1:{CLOSED}", "s2", protocol=protocol)
    second_card = f"""
        link add second link eth0 arp off up type macvlan
        neighbour add {VIP[version]} lladdr {card["address"]} dev second
        route add {VIP[version]} dev second
    """
    s1.sysctl({"net.ipv4.conf.all.rp_filter": 2, "net.ipv4.icmp_ratelimit": 0, "net.ipv6.icmp.ratelimit": 0})
    s1.run(["ip", "-batch", "-"], input=second_card)
    try:
        assert {ask(site["c1"], *where, protocol).name for _ in range(20)} == {"s2"}
    finally:
        s1.run(["ip", "link", "delete", "second"])
        s1.sysctl({"net.ipv4.conf.all.rp_filter": 1})


@both_versions
def test_the_client_gets_the_last_refusal(site, version):
    for protocol, proxy in ((TCP, 0), (TCP, 2), (UDP, 0)):
        where = site.service(version, f"s1:{CLOSED}", protocol=protocol, proxy=proxy)
        for client in ("c2", "d1"):
            with pytest.raises(ConnectionRefusedError):
                ask(site[client], *where, protocol)
    with rules(site["s2"], "input", f"tcp dport {fullnat.WITH_HEADER} reject"):
        with pytest.raises(ConnectionRefusedError):
            ask(site["c1"], *site.service(version, "s2", proxy=1))
        where = site.service(version, "s1", "s2", proxy=1)
        assert {ask(site["c1"], *where).name for _ in range(2)} == {"s1"}


@both_versions
@pytest.mark.parametrize(
    "narrow, client, server, to",
    [("r1", "c1", "s2", "s2"), ("r1", "c2", "s1", "c2"), ("d1", "c1", "s1", "c1"), ("r1", "c2", "d1", "c2")],
)
def test_both_ends_learn_the_path_mtu(site, version, narrow, client, server, to):
    def timeouts() -> int:
        return int(site[server].run(["nstat", "-asz", "TcpExtTCPTimeouts"]).stdout.split()[2])

    route = ["ip", f"-{version}", "route"]
    with connect(site[client], *site.service(version, server)) as session:
        greeting_of(session)
        site[narrow].run(
            [
                *route,
                "add",
                site[to].address(version),
                "dev",
                "eth1" if narrow == "r1" else "eth0",
                "mtu",
                "lock",
                "1300",
            ]
        )
        try:
            before = timeouts()
            assert carries(session, 100_000) and timeouts() - before <= 2
            assert session.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) < 1300 or to == client
        finally:
            site[narrow].run([*route, "delete", site[to].address(version)])
            for name in (client, server):
                site[name].run([*route, "flush", "cache"])


@pytest.mark.parametrize("tracks", (0, 1))
def test_behind_a_firewall(site, tracks):
    """Without conntrack=1 the rules must accept clients and servers before they ask for the state. Source NAT must not apply."""
    services = [
        (site.service(version, server, protocol=protocol, proxy=proxy), protocol)
        for version in (4, 6)
        for server in ("s2", "d1")
        for protocol, proxy in ((TCP, 0), (TCP, 1), (UDP, 0))
    ]
    clients, invalid = "th dport 100-999 accept", "ct state invalid drop; ct state established,related accept"
    accepted = (
        f"{invalid}; {clients}"
        if tracks
        else f"{clients}; th sport {{ {PLAIN}, {fullnat.WITH_HEADER} }} accept; {invalid}"
    )
    site["d1"].sysctl({"net.ipv4.vs.conntrack": tracks})
    site["d1"].run(
        [
            "nft",
            f"""table inet full {{
        chain in {{ type filter hook input priority 0; policy drop; meta l4proto ipv6-icmp accept; iif lo accept; {accepted}; }}
        chain on {{ type filter hook forward priority 0; policy drop; }}
        chain nat {{ type nat hook postrouting priority 100; meta l4proto {{ tcp, udp }} masquerade; }}
        }}""",
        ]
    )
    try:
        for where, protocol in services:
            with connect(site["c1"], *where, protocol) as session:
                assert greeting_of(session).address == where[0] and carries(session, 3000)
                if protocol == TCP:
                    session.shutdown(socket.SHUT_WR)
                    assert session.recv(1) == b""
    finally:
        site["d1"].run(["nft", "delete table inet full"])
        site["d1"].sysctl({"net.ipv4.vs.conntrack": 0})


def test_one_packet_scheduling_with_conntrack(site):
    site["d1"].sysctl({"net.ipv4.vs.conntrack": 1})
    try:
        with rules(site["d1"], "output", f"udp dport {PLAIN} ct state != untracked drop"), connect(
            site["c1"], *site.service(4, "s1", "s2", protocol=UDP, flags=fullnat.ONE_PACKET), UDP
        ) as session:
            assert {greeting_of(session).name for _ in range(4)} == {"s1", "s2"}
    finally:
        site["d1"].sysctl({"net.ipv4.vs.conntrack": 0})


@both_versions
def test_ipsec_policies_apply_to_replies(site, version):
    def blocked() -> int:
        return int(site["d1"].run(["grep", "XfrmOutPolBlock", "/proc/net/xfrm_stat"]).stdout.split()[1])

    where, before = site.service(version, "s1", protocol=UDP), blocked()
    site["d1"].run(
        f"ip xfrm policy add src {where[0]} dst {site['c1'].address(version)} proto udp sport {where[1]} dir out action block".split()
    )
    try:
        with connect(site["c1"], *where, UDP) as session:
            session.send(b"hello")
            wait_for(lambda: blocked() > before, 10, "the policy stops the reply")
    finally:
        site["d1"].run(["ip", "xfrm", "policy", "flush"])


@both_versions
def test_late_binding_needs_no_gateway(site, version):
    """This test is the worker. Its first choice refuses."""
    join, verdict_command, question_attribute, verdict_attribute, first = 14, 16, 56, 58, b"the first bytes"
    where = site.service(version, f"s1:{CLOSED}", "s2", flags=fullnat.LATE, scheduler="none")
    with closing(site["d1"].in_namespace(lambda: nl.Generic("LVSD_IPVS"))) as worker:
        assert worker.ask(join)[0] == 0
        with connect(site["c1"], *where) as session:
            session.sendall(first)
            for failed, (name, port) in enumerate((("s1", CLOSED), ("s2", PLAIN))):
                while True:
                    question = dict(nl.parse(next(nl.split(worker.socket.recv(65536)))[3][4:]))[question_attribute]
                    if struct.unpack_from("=H", question, 6)[0] == failed:
                        break
                verdict = question[:48] + struct.pack("!16sHH", packed(site[name].address(version)), port, 0)
                body = struct.pack("=BBH", verdict_command, 1, 0) + nl.attributes([(verdict_attribute, verdict)])
                worker.socket.send(nl.message(worker.family, nl.REQUEST, 0, body))
            seen = greeting_of(session)
            assert seen[:2] == ("s2", VIP[version]) and receive(session, len(first)) == first
            assert site.d1.connection_of(session).source == seen[1:3]
            before = site.d1.fast()
            wait_for(lambda: carries(session, 100_000) and site.d1.fast() > before, 30, "it takes the fast path")
