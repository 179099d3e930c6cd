# SPDX-License-Identifier: GPL-2.0-or-later
"""Retries: a server that fails costs nobody a request; and what the module reports about it.

The first part sends single packets, for every scheduler; the second has real clients and servers.
"""

import contextlib
import ipaddress
import itertools
import json
import os
import socket
import struct
import sys
import time

import pytest

from kmod.vm import nl, stage
from kmod.vm.case import DEST, DROUTE, MASQ, PERSISTENT, SERVICE, SET_DEST, SET_SERVICE, TUNNEL, VIP, VIP6
from kmod.vm.case import Case, service_key, service_nest
from kmod.vm.stage import CLIENTS, CLIENTS6, SERVERS, SERVERS6
from kmod.vm.wire import ACK, FIN, RST, SYN, VNET_HEADER, chunk, icmp4, icmp6, ip4, ip6, sctp, tcp, udp
from labkit import fullnat, topology
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 1800}

SCHEDULERS = "rr wrr lc wlc sed nq lblc lblcr dh sh mh fo ovf twos".split()
NO_RETRY = 0x01000000
GET_HEALTH, SET_HEALTH, BATCH = 6, 7, 2
SERVER, SERVICE_SET, REFUSED, UNANSWERED, MOVED, STREAK, REASON, BURST, PAUSE = 5, 6, 19, 20, 21, 22, 23, 24, 25
OPTIONS = bytes.fromhex("020405b40402080a000000010000000001030307")  # MSS, SACK, timestamps, window scale


# ---------------------------------------------------------------------------------------------- single packets


@pytest.fixture(scope="module")
def one_world():
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    stage.prepare_machine()
    yield stage.World()
    stage.enter(home)
    os.sched_setaffinity(0, range(os.cpu_count()))


@pytest.fixture
def world(one_world):
    """Afterwards no director of the test is left: its services would hold the module."""
    yield one_world
    for director in Field.directors:
        director.close()
    Field.directors.clear()


class Field(Case):
    """A director with three servers, and clients that are only packets."""

    directors: list[stage.Director] = []

    def __init__(self, world, six=False, protocol="tcp", scheduler="rr", method=MASQ, **options):
        super().__init__("chance", stage.RetryingDirector(world))
        self.directors.append(self.director)
        self.client, self.vip, self.servers = (
            (CLIENTS6[0], VIP6, SERVERS6[:3]) if six else (CLIENTS[0], VIP, SERVERS[:3])
        )
        self.ip, self.six, self.key = ip6 if six else ip4, six, (protocol, self.vip, 80)
        self.cluster(self.key, self.servers, scheduler, method=method, **options)

    def ask(self, payload):
        """The packets that the director sends when the client sends this: pairs of destination and packet."""
        return self.seen(self.send(self.ip(self.client, self.vip, payload)))

    def answer(self, server, payload):
        return self.seen(self.reply(self.ip(server, self.client, payload)))

    def seen(self, packets):
        family, begin, end = (socket.AF_INET6, 24, 40) if self.six else (socket.AF_INET, 16, 20)
        return [
            (socket.inet_ntop(family, packet[begin:end]), packet)
            for packet in packets
            if packet[0] >> 4 == (6 if self.six else 4)
        ]

    def l4(self, packet):
        return packet[40 if self.six else 20 :]

    def unreachable(self, packet):
        return icmp6(1, 4, packet) if self.six else icmp4(3, 3, packet)

    def family(self):
        with self.director.inside():
            return contextlib.closing(nl.Generic("LVSD_IPVS"))

    def health(self):
        """Counters by server: refused, unanswered, moved, streak."""
        with self.family() as family:
            code, replies = family.ask(GET_HEALTH, flags=nl.DUMP)
        assert code == 0
        return {server: counts[:4] for server, *counts in (read_health(body, self.six) for _, body in replies)}


def read_health(body, six=False):
    found = dict(nl.parse(body[4:]))
    address = dict(nl.parse(found[SERVER]))[1]
    text = socket.inet_ntop(socket.AF_INET6, address) if six else socket.inet_ntoa(address[:4])
    return text, *(
        int.from_bytes(found.get(kind, b""), sys.byteorder) for kind in (REFUSED, UNANSWERED, MOVED, STREAK, REASON)
    )


def refusal(port, seq=1000):
    return tcp(80, port, RST | ACK, seq=0, ack=seq + 1)


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("scheduler", SCHEDULERS)
@pytest.mark.short(only=["rr-ipv4", "wrr-ipv6", "wlc-ipv4", "mh-ipv6"])
def test_a_refused_syn_goes_to_each_other_server(world, scheduler, six):
    """The client hears nothing of two refusals. The third server gets the very SYN, and its answer is the client's."""
    field = Field(world, six, scheduler=scheduler)
    syn = tcp(1000, 80, SYN, options=OPTIONS)
    [(first, sent)] = field.ask(syn)
    [(second, again)] = field.answer(first, refusal(1000))
    assert field.l4(again)[:16] == field.l4(sent)[:16] and field.l4(again)[20:] == OPTIONS
    [(third, _)] = field.answer(second, refusal(1000))
    assert {first, second, third} == set(field.servers)
    [(to, packet)] = field.answer(third, tcp(80, 1000, SYN | ACK, seq=5, ack=1001))
    assert to == field.client and field.l4(packet)[:2] == struct.pack("!H", 80)
    assert [to for to, _ in field.ask(tcp(1000, 80, ACK, seq=1001, ack=6, data=b"data"))] == [third]
    # Now it is too late: a reset is the client's.
    assert [to for to, _ in field.answer(third, tcp(80, 1000, RST | ACK, seq=6, ack=1005))] == [field.client]
    assert field.health() == {first: [1, 0, 1, 1], second: [1, 0, 1, 1]}


def test_if_all_refuse_the_client_hears_it(world):
    field = Field(world)
    [(server, _)] = field.ask(tcp(1000, 80, SYN))
    for _ in range(2):
        [(server, _)] = field.answer(server, refusal(1000))
    assert [to for to, _ in field.answer(server, refusal(1000))] == [field.client]
    # A refusal that does not fit the SYN is no refusal.
    [(server, _)] = field.ask(tcp(1001, 80, SYN))
    assert [to for to, _ in field.answer(server, refusal(1001, seq=77))] == [field.client]


@pytest.mark.parametrize("off", ["sysctl", "flag", "data"])
def test_it_can_be_turned_off(world, off):
    field = Field(world, flags=NO_RETRY if off == "flag" else 0)
    if off == "sysctl":
        assert field.sysctl("conn_retry") == "1" and field.sysctl("conn_retry", 0) == "0"
        assert field.sysctl("conn_retry", 2) == "EINVAL"
    [(server, _)] = field.ask(tcp(1000, 80, SYN, data=b"early" if off == "data" else b""))
    assert [to for to, _ in field.answer(server, refusal(1000))] == [field.client]
    assert field.health() == {server: [1, 0, 0, 1]}


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.short(only=["ipv4"])
def test_a_refused_datagram_goes_to_another_server(world, six):
    field = Field(world, six, "udp", "lc")
    [(first, sent)] = field.ask(udp(1000, 80, b"question"))
    [(second, again)] = field.answer(first, field.unreachable(sent))
    assert second != first and field.l4(again)[8:] == b"question"
    # The whole packet but the server's address and the checksums is the same; a right checksum has a sum of 0.
    assert field.l4(again)[:6] == field.l4(sent)[:6]
    assert [to for to, _ in field.ask(udp(1000, 80, b"next"))] == [second]
    assert [to for to, _ in field.answer(second, udp(80, 1000, b"answer"))] == [field.client]
    # It has answered, and dies later. A datagram that the error does not quote in full is lost, but the next goes elsewhere.
    [(_, sent)] = field.ask(udp(1000, 80, b"x" * 100))
    assert [to for to, _ in field.answer(second, field.unreachable(sent[:60]))] == [field.client]
    [(third, _)] = field.ask(udp(1000, 80, b"next"))
    assert third not in (first, second)


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
def test_what_follows_a_quote_is_no_data(world, six):
    """An error may quote 128 octets and go on with extensions (RFC 4884), up to the length of the datagram and more."""
    field = Field(world, six, "udp")
    [(first, sent)] = field.ask(udp(1000, 80, b"x" * 110))
    quote = sent[:128] + b"\x20" + bytes(39)
    error = icmp6(1, 4, quote, rest=128 // 8 << 24) if six else icmp4(3, 3, quote, rest=128 // 4 << 16)
    assert [to for to, _ in field.answer(first, error)] == [field.client]
    assert [to for to, _ in field.ask(udp(1000, 80, b"next"))] != [first]


@pytest.mark.short
def test_persistence_follows(world):
    field = Field(world, flags=PERSISTENT, timeout=300)
    [(first, _)] = field.ask(tcp(1000, 80, SYN))
    [(second, _)] = field.answer(first, refusal(1000))
    assert {to for port in range(1001, 1007) for to, _ in field.ask(tcp(port, 80, SYN))} == {second}


@pytest.mark.parametrize("conntrack", [0, 1])
def test_an_unanswered_syn_with_nat(world, conntrack):
    """A repeated SYN goes to another server, unless the network has duplicated it or the server has answered."""
    field = Field(world)
    field.sysctl("conntrack", conntrack)
    [(first, _)] = field.ask(tcp(1000, 80, SYN))
    assert [to for to, _ in field.ask(tcp(1000, 80, SYN))] == [first]
    time.sleep(0.3)
    [(second, _)] = field.ask(tcp(1000, 80, SYN))
    assert second != first
    # The first one's answer comes late, and is not taken for that of the second.
    late = field.answer(first, tcp(80, 1000, SYN | ACK, seq=5, ack=1001))
    assert not any(packet[12:16] == socket.inet_aton(VIP) for _, packet in late)
    assert [to for to, _ in field.answer(second, tcp(80, 1000, SYN | ACK, seq=9, ack=1001))] == [field.client]
    time.sleep(0.3)
    assert [to for to, _ in field.ask(tcp(1000, 80, SYN))] == [second]
    assert [to for to, _ in field.ask(tcp(1000, 80, ACK, seq=1001, ack=10))] == [second]
    assert field.health() == {first: [0, 1, 1, 1]}


@pytest.mark.short
def test_an_unanswered_syn_in_a_conntrack_zone(world):
    field = Field(world)
    field.sysctl("conntrack", 1)
    field.command(
        "nft",
        "-f",
        "-",
        text="table ip z {\nchain p {\ntype filter hook prerouting priority -300\nct zone set 1\n}\n}\n",
    )
    [(first, _)] = field.ask(tcp(1000, 80, SYN))
    time.sleep(0.3)
    [(second, _)] = field.ask(tcp(1000, 80, SYN))
    assert second != first


def test_a_closed_connection_of_a_removed_server_frees_its_port(world):
    field = Field(world)
    field.sysctl("expire_nodest_conn", 0)
    [(first, _)] = field.ask(tcp(1000, 80, SYN))
    field.answer(first, tcp(80, 1000, SYN | ACK, seq=5, ack=1001))
    field.ask(tcp(1000, 80, ACK, seq=1001, ack=6))
    field.ask(tcp(1000, 80, RST, seq=1001))
    assert field.drop_dest(field.key, first, 80) == 0
    [(second, _)] = field.ask(tcp(1000, 80, SYN, seq=9000))
    assert second != first


def test_a_sip_server_calls_the_client_of_another_server(world):
    field = Field(world, protocol="udp")
    with_engine = service_nest(field.key, flags=PERSISTENT, timeout=60) + [(11, b"sip\0")]
    assert field.genl(SET_SERVICE, [(SERVICE, with_engine)])[0] == 0
    one, two = (b"INVITE sip:a@b SIP/2.0\r\nCall-ID: %d\r\n\r\n" % number for number in (1, 2))
    [(first, _)] = field.ask(udp(1000, 80, one))
    second = next(server for server in field.servers if server != first)
    [(_, packet)] = field.answer(second, udp(80, 1000, two))
    assert packet == ip4(VIP, field.client, udp(80, 1000, two), ttl=63)
    assert [to for to, _ in field.ask(udp(1000, 80, two))] == [second]


@pytest.mark.parametrize("method", [DROUTE, TUNNEL], ids=["dr", "tun"])
def test_an_unanswered_syn_without_nat(world, method):
    """The director cannot see whether the server has answered. It gives it up after three failures, or a third SYN."""
    field = Field(world, method=method)

    def mac_for(port):
        """The server's link address: with direct routing nothing else names it."""
        field.director.inject("cl", field.ip(field.client, field.vip, tcp(port, 80, SYN)))
        [frame] = [bytes.fromhex(data)[VNET_HEADER:] for link, data in field.director.harvest() if link == "sa"]
        return frame[:6]

    first = mac_for(1000)
    time.sleep(0.3)
    assert mac_for(1000) == first
    time.sleep(0.3)
    assert mac_for(1000) != first
    assert list(field.health().values()) == [[0, 1, 1, 1]]


@pytest.mark.short
def test_a_client_of_ipv4_learns_the_mtu_of_a_tunnel_over_ipv6(world):
    field = Field(world, protocol="udp", method=TUNNEL)
    key = ("udp", VIP, 81)
    field.cluster(key, SERVERS6[:1], method=TUNNEL)
    field.service(("udp", VIP6, 81))  # the module sees IPv6 only while there is such a service
    [tunnelled] = field.send(ip4(field.client, VIP, udp(4000, 81, b"d" * 200)))
    [(to, error)] = field.seen(field.reply(ip6("2001:db8:1::18", "2001:db8:1::1", icmp6(2, 0, tunnelled, rest=1400))))
    kind, code, _, mtu = struct.unpack_from("!BBHI", field.l4(error))
    assert (to, kind, code) == (field.client, 3, 4) and 1400 - 48 <= mtu <= 1400 - 40


def test_a_local_error_about_a_link_local_client_in_a_tunnel_over_ipv4(world):
    """The director reports failed ARP to itself. KASAN sees it if icmpv6_send() gets the route of that error."""
    field = Field(world, protocol="udp", method=TUNNEL)
    field.cluster(("udp", VIP6, 81), SERVERS[:1], method=TUNNEL)
    [tunnelled] = field.send(ip6("fe80::10", VIP6, udp(4000, 81)))
    field.local(ip4("10.0.1.1", "10.0.1.1", icmp4(3, 1, tunnelled)))
    assert field.health() == {SERVERS[0]: [0, 0, 0, 1]}


# ---------------------------------------------------------------------------------------------- doubt and proof

FAMILIES = pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
METHODS = pytest.mark.parametrize("method", [MASQ, DROUTE, TUNNEL], ids=["nat", "dr", "tun"])
JOIN = bytes([30, 12, 0x10, 1]) + bytes(8)  # MP_JOIN
PROOF = 3.0  # seconds for which a server must be silent


def server_of(field, port):
    """The server of the client's connection from this port, by the table."""
    [word] = [words[5] for words in field.connections() if int(words[2], 16) == port]
    return str(ipaddress.ip_address(word if ":" in word else int(word, 16)))


def send_as(field, packet, link, neighbour):
    """Sends a packet on a link, from the link address of that neighbour."""
    frame = field.director.frame(link, packet)
    return field.send_frame(frame[:6] + stage.mac_of(neighbour) + frame[12:], link)


def error_about(field, sent, source=None):
    """An error about a packet that the director has sent. By default it comes from the destination of that packet."""
    [(destination, _)] = field.seen([sent])
    origin = socket.inet_ntop(socket.AF_INET6, sent[8:24]) if field.six else socket.inet_ntoa(sent[12:16])
    return field.ip(source or destination, field.vip if destination == field.vip else origin, field.unreachable(sent))


def stop_arp(field, *servers, state="stale"):
    """The director may now probe these servers, and nobody answers."""
    field.command(
        "ip",
        "-batch",
        "-",
        text="".join(
            f"neigh replace {server} lladdr {stage.mac_of(server).hex(':')} dev sa nud {state}\n" for server in servers
        ),
    )


def add_witness(field):
    """Adds a server of another service. Unlike the others, it answers probes."""
    witness, length = (SERVERS6[7], 64) if field.six else (SERVERS[7], 24)
    link = field.director.outside["sa"]
    stage.write(f"/proc/sys/net/ipv6/conf/{link}/accept_dad", 0)
    stage.write(f"/proc/sys/net/ipv6/conf/{link}/disable_ipv6", 0)
    field.director.world.route.batch([nl.address(socket.if_nametoindex(link), witness, length)])
    field.command("ip", "-batch", "-", text=f"address add fe80::1/64 dev sa nodad\nneigh del {witness} dev sa\n")
    field.cluster(("udp", field.vip, 99), [witness])


@FAMILIES
@METHODS
@pytest.mark.parametrize("protocol", ["tcp", "udp"])
def test_an_error_of_a_stranger_counts_for_nothing(world, protocol, method, six):
    """The strangers forge the source address. They are not on the server's link, but may forge its link address."""
    field = Field(world, six, protocol, method=method)
    [(_, sent)] = field.ask(tcp(1000, 80, SYN) if protocol == "tcp" else udp(1000, 80))
    server = server_of(field, 1000)
    forged = [error_about(field, sent, None if method != DROUTE else server)]
    if protocol == "tcp" and method == MASQ:
        forged.append(field.ip(server, field.client, refusal(1000)))
    for packet in forged:
        for link, neighbour in (("cl", field.client), ("cl", server), ("sb", server)):
            send_as(field, packet, link, neighbour)
            assert (server_of(field, 1000), field.health()) == (server, {}), (link, neighbour)
    if protocol == "udp" and not (six and method == TUNNEL):  # the module drops this error of an IPv6 tunnel
        send_as(field, forged[0], "sa", server)
        field.ask(udp(1000, 80))
        assert server_of(field, 1000) != server


PROTOCOLS = pytest.mark.parametrize("protocol", ["tcp", "udp"])
SECOND_CARD = SERVERS[5]  # stands for a link address that is not in the server's ARP replies


def use_full_nat(field):
    for server in field.servers:
        nest = fullnat.server_nest(server, 80, sources=[field.vip])
        assert field.genl(SET_DEST, [(SERVICE, service_key(field.key)), (DEST, nest)])[0] == 0


def open_flow(field):
    """Sends the first packet from port 1000. Returns its server, and the packet as that server gets it."""
    [(_, sent)] = field.ask(tcp(1000, 80, SYN) if field.key[0] == "tcp" else udp(1000, 80))
    return server_of(field, 1000), sent


def source_port(field, packet):
    return struct.unpack_from("!H", field.l4(packet))[0]


def full_nat_refusal(field, server, sent):
    if field.key[0] == "udp":
        return error_about(field, sent)
    return field.ip(server, field.vip, refusal(source_port(field, sent)))


@FAMILIES
@PROTOCOLS
@pytest.mark.parametrize("link", ["sa", "sb", "cl"])
@pytest.mark.short(only=["cl-tcp-ipv4", "sa-udp-ipv6"])
def test_with_full_nat_a_refusal_may_come_by_any_way(world, link, protocol, six):
    """It may be forged, so it does not count against the server."""
    field = Field(world, six, protocol)
    use_full_nat(field)
    first, sent = open_flow(field)
    [(second, _)] = field.seen(send_as(field, full_nat_refusal(field, first, sent), link, SECOND_CARD))
    assert second in field.servers and second != first
    assert field.health() == {first: [0, 0, 1, 0]}


@FAMILIES
@PROTOCOLS
def test_with_nat_a_refusal_may_come_from_a_second_card(world, protocol, six):
    field = Field(world, six, protocol)
    first, sent = open_flow(field)
    packet = field.ip(first, field.client, refusal(1000)) if protocol == "tcp" else error_about(field, sent)
    [(second, _)] = field.seen(send_as(field, packet, "sa", SECOND_CARD))
    assert second in field.servers and second != first
    assert field.health() == {first: [0, 0, 1, 0]}


def test_the_error_of_a_tunnel_may_come_from_a_second_card(world):
    field = Field(world, method=TUNNEL)
    first, sent = open_flow(field)
    send_as(field, error_about(field, sent), "sa", SECOND_CARD)
    assert server_of(field, 1000) != first
    assert field.health() == {first: [0, 0, 1, 0]}


@FAMILIES
def test_with_nat_a_client_on_the_link_of_the_server_is_no_second_card(world, six):
    field = Field(world, six)
    field.client = (SERVERS6 if six else SERVERS)[6]
    first, _ = open_flow(field)
    send_as(field, field.ip(first, field.client, refusal(1000)), "sa", SECOND_CARD)
    assert (server_of(field, 1000), field.health()) == (first, {})


@FAMILIES
@PROTOCOLS
@pytest.mark.parametrize("forward", ["nat", "fullnat"])
def test_an_error_by_another_way_needs_the_address_of_the_server(world, forward, protocol, six):
    """Anybody can send an error from an address of their own, and no filter on the way drops it."""
    field = Field(world, six, protocol)
    if forward == "fullnat":
        use_full_nat(field)
    first, sent = open_flow(field)
    for link in ("sa", "cl"):
        send_as(field, error_about(field, sent, (CLIENTS6 if six else CLIENTS)[1]), link, SECOND_CARD)
        assert (server_of(field, 1000), field.health()) == (first, {}), link


@FAMILIES
def test_a_refusal_by_another_way_moves_no_flow_in_use(world, six):
    field = Field(world, six, "udp")
    use_full_nat(field)
    first, sent = open_flow(field)
    assert field.reply(field.ip(first, field.vip, udp(80, source_port(field, sent))))
    send_as(field, full_nat_refusal(field, first, sent), "sa", SECOND_CARD)
    assert [to for to, _ in field.ask(udp(1000, 80))] == [first]


@FAMILIES
def test_a_reset_by_another_way_must_acknowledge_the_syn(world, six):
    field = Field(world, six)
    use_full_nat(field)
    first, sent = open_flow(field)
    forged = field.ip(first, field.vip, refusal(source_port(field, sent), seq=77))
    assert send_as(field, forged, "cl", SECOND_CARD) == []
    assert (server_of(field, 1000), field.health()) == (first, {})


@FAMILIES
def test_a_router_steers_only_new_flows(world, six):
    """And none if it also leads to the client."""
    field = Field(world, six, "udp")
    router, net = (SERVERS6[0], "2001:db8:9::") if six else (SERVERS[0], "10.9.0.")
    field.cluster(("udp", field.vip, 81), [f"{net}1", f"{net}2"])
    [(first, sent)] = field.ask(udp(1000, 81))
    [(second, sent)] = field.seen(send_as(field, error_about(field, sent), "sa", router))
    assert second not in (first, field.client)
    field.answer(second, udp(81, 1000))
    send_as(field, error_about(field, sent), "sa", router)
    assert [to for to, _ in field.ask(udp(1000, 81))] == [second]

    field.client = f"{net}99"
    [(first, sent)] = field.ask(udp(1001, 81))
    send_as(field, error_about(field, sent), "sa", router)
    assert [to for to, _ in field.ask(udp(1001, 81))] == [first]


def test_only_the_first_datagram_is_sent_again(world):
    field = Field(world, protocol="udp")
    [(first, sent)] = field.ask(udp(1000, 80))
    field.answer(first, udp(80, 1000))
    assert [to for to, _ in field.answer(first, field.unreachable(sent))] == [field.client]


@pytest.mark.parametrize("method", [MASQ, DROUTE], ids=["nat", "dr"])
@pytest.mark.parametrize("payloads", [(b"order", b""), (b"", b"order")], ids=["first", "second"])
def test_a_syn_with_data_reaches_one_server(world, payloads, method):
    field = Field(world, method=method)
    for data in payloads:
        field.ask(tcp(1000, 80, SYN, data=data))
    first = server_of(field, 1000)
    for _ in range(2):
        time.sleep(0.3)
        field.ask(tcp(1000, 80, SYN))
        assert server_of(field, 1000) == first


@FAMILIES
def test_a_refused_subflow_is_no_failure(world, six):
    field = Field(world, six)
    [(first, _)] = field.ask(tcp(1000, 80, SYN, options=OPTIONS + JOIN))
    field.answer(first, refusal(1000))
    assert all(refused == streak == 0 for refused, _, _, streak in field.health().values())


def connect(field, port, service=80):
    """Completes a handshake, and returns the server."""
    [(server, _)] = field.ask(tcp(port, service, SYN))
    field.answer(server, tcp(service, port, SYN | ACK, seq=5, ack=1001))
    field.ask(tcp(port, service, ACK, seq=1001, ack=6))
    return server


def test_a_template_in_use_moves_only_when_its_server_refuses_the_service(world):
    field = Field(world, flags=PERSISTENT, timeout=300)
    first = connect(field, 1000)
    for _ in range(3):
        assert [to for to, _ in field.ask(tcp(1001, 80, SYN))] == [first]
        time.sleep(0.3)
    field.ask(tcp(1002, 80, SYN, options=JOIN))
    assert [to for to, _ in field.answer(first, refusal(1002))] == [field.client]
    assert [to for to, _ in field.ask(tcp(1003, 80, SYN))] == [first]
    [(second, _)] = field.answer(first, refusal(1003))
    assert connect(field, 1004) == second != first


def test_a_closed_port_ends_no_template_for_all_ports(world):
    field = Field(world)
    field.cluster(("tcp", VIP, 0), field.servers, flags=PERSISTENT, timeout=300)
    first = connect(field, 1000, 443)
    field.ask(tcp(1001, 113, SYN))
    assert [to for to, _ in field.answer(first, tcp(113, 1001, RST | ACK, seq=0, ack=1001))] == [field.client]
    assert (connect(field, 1002, 443), field.health()) == (first, {})


def test_a_packet_of_an_old_client_is_no_answer_of_its_server(world):
    """The packet gives its connection another timeout, as each first packet after a failover does."""
    field = Field(world, scheduler="sh")
    first = connect(field, 1001)
    field.ipvsadm("--set 777 0 0")
    assert [to for to, _ in field.ask(tcp(1000, 80, SYN))] == [first]
    time.sleep(0.3)
    assert [to for to, _ in field.ask(tcp(1001, 80, ACK, seq=1001, ack=6, data=b"data"))] == [first]
    [(second, _)] = field.ask(tcp(1000, 80, SYN))
    assert second != first


def test_a_server_that_answers_others_gets_a_lost_syn_again(world):
    field = Field(world, scheduler="sh")
    [(first, _)] = field.ask(tcp(1000, 80, SYN))
    time.sleep(0.3)
    assert connect(field, 1001) == first
    assert [to for to, _ in field.ask(tcp(1000, 80, SYN))] == [first]


@pytest.mark.parametrize("protocol", ["tcp", "udp"])
def test_a_translated_packet_is_not_sent_again(world, protocol):
    """Its answer would come from port 80, and the client has asked port 8080."""
    field = Field(world, protocol=protocol)
    field.sysctl("conntrack", 1)
    field.command(
        "nft",
        f"table ip t {{ chain p {{ type nat hook prerouting priority -100; {protocol} dport 8080 dnat to {VIP}:80; }}; }}",
    )
    [(first, sent)] = field.ask(udp(1000, 8080) if protocol == "udp" else tcp(1000, 8080, SYN))
    assert [to for to, _ in field.answer(first, field.unreachable(sent) if protocol == "udp" else refusal(1000))] == [
        field.client
    ]


@FAMILIES
@METHODS
@pytest.mark.long(unless=["nat-ipv4", "tun-ipv6"])
def test_a_silent_server_loses_new_flows_at_once_and_the_others_when_it_is_dead(world, method, six):
    """So a server may pause. The flows in use: UDP, a persistent client of SCTP, and UDP that a hash finds."""
    field = Field(world, six, "udp", "fo", method, weights=[3, 2, 1])
    field.cluster(
        ("sctp", field.vip, 80), field.servers, "fo", method, weights=[3, 2, 1], flags=PERSISTENT, timeout=300
    )
    field.cluster(("udp", field.vip, 81), field.servers, "sh", method, weights=[1000, 1, 1])
    field.cluster(("udp", field.vip, 82), field.servers, "fo", method, weights=[3, 2, 1])
    ports, left = itertools.count(2000), {}

    def visit(payload):
        field.ask(payload)
        return server_of(field, struct.unpack_from("!H", field.l4(field.ip(field.client, field.vip, payload)))[0])

    flows = {
        "in use": lambda: visit(udp(1000, 80)),
        "persistent": lambda: visit(sctp(next(ports), 80, chunk(1, bytes(16)), tag=0)),
        "hashed": lambda: visit(udp(next(ports), 81)),
        "new": lambda: visit(udp(next(ports), 82)),
    }
    first = {name: flow() for name, flow in flows.items()}
    silent = set(first.values())
    assert len(silent) < len(field.servers)
    add_witness(field)
    begun = time.monotonic()
    stop_arp(field, *silent, state="failed")

    def all_have_left():
        left.update(
            {
                name: time.monotonic() - begun
                for name, flow in flows.items()
                if name not in left and flow() != first[name]
            }
        )
        return len(left) == len(flows)

    wait_for(all_have_left, 30, "all flows leave the dead server", interval=0.1)
    assert left.pop("new") < min(left.values()) and min(left.values()) >= PROOF, left


@FAMILIES
def test_a_refused_syn_goes_to_a_silent_server_if_no_other_is_left(world, six):
    """It may only have lost one probe."""
    field = Field(world, six, weights=[1, 1, 0])
    doubted, refusing, _ = field.servers
    ports = itertools.count(1000)
    stop_arp(field, doubted)
    wait_for(
        lambda: [field.ask(tcp(port, 80, SYN)) and server_of(field, port) for port in itertools.islice(ports, 2)]
        == [refusing] * 2,
        20,
        "new connections avoid the silent server",
        interval=0.1,
    )
    port = next(ports)
    field.ask(tcp(port, 80, SYN))
    assert field.client not in [to for to, _ in field.answer(refusing, refusal(port))]
    assert server_of(field, port) == doubted


@pytest.mark.parametrize("method", [MASQ, DROUTE], ids=["nat", "dr"])
def test_a_connection_with_the_port_of_a_closed_one_is_retried(world, method):
    """The module keeps the entry, and with it the server: only the client's FIN has passed."""
    field = Field(world, method=method)
    field.ask(tcp(1000, 80, SYN))
    first = server_of(field, 1000)
    if method == MASQ:
        field.answer(first, tcp(80, 1000, SYN | ACK, seq=5, ack=1001))
    for flags in (ACK, FIN | ACK):
        field.ask(tcp(1000, 80, flags, seq=1001, ack=6))
    [(_, sent)] = field.ask(tcp(1000, 80, SYN, seq=9000))
    assert server_of(field, 1000) == first
    assert field.client not in [
        to for to, _ in field.seen(send_as(field, error_about(field, sent, first), "sa", first))
    ]
    assert server_of(field, 1000) != first


def test_no_flow_moves_while_no_server_answers(world):
    """The fault may be the director's own."""
    field = Field(world, protocol="udp")
    [(first, _)] = field.ask(udp(1000, 80))
    field.answer(first, udp(80, 1000))
    stop_arp(field, *field.servers)
    end = time.monotonic() + PROOF + 2
    wait_for(
        lambda: (field.ask(udp(1000, 80)), server_of(field, 1000) != first or time.monotonic() > end)[1],
        30,
        "time passes",
        interval=0.1,
    )
    assert server_of(field, 1000) == first


@pytest.mark.parametrize("flags", [0, NO_RETRY], ids=["on", "off"])
def test_only_second_chance_sends_probes(world, flags):
    field = Field(world, method=DROUTE, flags=flags)
    stop_arp(field, *field.servers, state="reachable")
    probes = 0
    for _ in range(5):
        probes += sum(packet[:4] == b"\0\1\x08\0" for packet in field.send(ip4(field.client, VIP, tcp(1000, 80, SYN))))
        time.sleep(0.2)
    assert bool(probes) == (not flags)


# ---------------------------------------------------------------------------------------------- reports


def listen(field):
    """A socket in the group "health"."""
    with field.director.inside():
        ear = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, nl.NETLINK_GENERIC)
        ear.bind((0, 0))
        with contextlib.closing(nl.Generic("LVSD_IPVS")) as family:
            body = struct.pack("=BBH", 3, 1, 0) + nl.attributes([(2, b"LVSD_IPVS\0")])
            _, replies = family.call(nl.NETLINK_GENERIC, 0, body)
    groups = [dict(nl.parse(group)) for _, group in nl.parse(dict(nl.parse(replies[0][1][4:]))[7])]
    number = next(struct.unpack("=I", group[2])[0] for group in groups if group[1] == b"health\0")
    ear.setsockopt(270, 1, number)
    ear.setblocking(False)
    return ear


def heard(ear):
    out = []
    with contextlib.suppress(BlockingIOError):
        while True:
            out += [read_health(content) for _, _, _, content in nl.split(ear.recv(65536))]
    return out


@pytest.mark.short
def test_failures_are_reported(world):
    field = Field(world, weights=[1, 0, 0])
    ear = listen(field)
    server = field.servers[0]
    field.ask(tcp(1000, 80, SYN))
    assert heard(ear) == []
    field.answer(server, refusal(1000))
    assert heard(ear) == [(server, 1, 0, 0, 1, 1)]
    # Once a second at most; an answer ends the row of failures.
    field.ask(tcp(1001, 80, SYN))
    field.answer(server, refusal(1001))
    assert heard(ear) == []
    with field.family() as family:
        assert family.ask(SET_HEALTH, [(BURST, struct.pack("=I", 2)), (PAUSE, struct.pack("=I", 0))])[0] == 0
        assert family.ask(SET_HEALTH, [(BURST, struct.pack("=I", 0))])[0] == 34
        assert family.ask(SET_HEALTH, [(PAUSE, struct.pack("=I", 3600001))])[0] == 34
    field.ask(tcp(1002, 80, SYN))
    field.answer(server, tcp(80, 1002, SYN | ACK, ack=1001))
    for port, reports in ((1003, []), (1004, [(server, 4, 0, 0, 2, 1)]), (1005, [(server, 5, 0, 0, 3, 1)])):
        field.ask(tcp(port, 80, SYN))
        field.answer(server, refusal(port))
        assert heard(ear) == reports
    assert field.health() == {server: [5, 0, 0, 3]}


def test_a_batch_keeps_the_flag(world):
    field = Field(world)
    with field.family() as family:
        assert family.ask(BATCH, [(SERVICE_SET, service_nest(field.key, flags=NO_RETRY))])[0] == 0
    _, replies = field.genl(4, flags=nl.DUMP)
    flags = dict(nl.parse(dict(nl.parse(replies[0][1][4:]))[1]))[7]
    assert struct.unpack("=I", flags[:4])[0] & NO_RETRY


# ---------------------------------------------------------------------------------------------- real servers


FORWARD = {"nat": "-m", "dr": "-g", "tun": "-i"}


def make(make_cluster, forward, scheduler, version):
    """Three servers, and a director that checks nothing."""
    cluster = make_cluster(topology.nat(directors=1) if forward == "nat" else topology.dr(directors=1))
    d1, vip = cluster["d1"], cluster.topology.vip if version == 4 else cluster.topology.vip6
    length = 32 if version == 4 else 128
    # As lvsd adds it. Else the kernel takes it for the source of a tunnel, and the servers, which have it as well, drop that.
    d1.run(
        [
            "ip",
            "addr",
            "add",
            f"{vip}/{length}",
            "dev",
            "eth0",
            *(["nodad", "preferred_lft", "0"] if version == 6 else []),
        ]
    )
    if forward == "nat":
        gateway = cluster.topology.gateway if version == 4 else cluster.topology.gateway6
        d1.run(
            [
                "ip",
                "addr",
                "add",
                f"{gateway}/{24 if version == 4 else 64}",
                "dev",
                "eth1",
                *(["nodad"] if version == 6 else []),
            ]
        )
    at = vip if version == 4 else f"[{vip}]"
    for kind in ("-t", "-u"):
        d1.run(["ipvsadm", "-A", kind, f"{at}:80", "-s", scheduler])
    for weight, server in enumerate(reversed(cluster.with_role(topology.SERVER)), 1):
        if forward == "tun":
            server.accept_tunnels(version)
        real = server.address(version) if version == 4 else f"[{server.address(version)}]"
        for kind in ("-t", "-u"):
            d1.run(["ipvsadm", "-a", kind, f"{at}:80", "-r", f"{real}:80", FORWARD[forward], "-w", str(weight)])
        # An answer to a datagram has the address at which the server listens, not the one that was asked.
        ends = ["0.0.0.0:80", "[::]:80"] if forward == "nat" else [f"{at}:80"]
        server.web = server.serve("web", *ends)
    return cluster, f"{at}:80"


class Datagrams:
    """One client's port."""

    INTERVAL_MS = 10

    def __init__(self, client, to):
        self.process = client.start(
            "datagrams", ["lab-load", "udp", "--to", to, "--interval", f"{self.INTERVAL_MS}ms", "--report", "100ms"]
        )

    def lines(self):
        return [
            json.loads(line)
            for line in self.process.output().splitlines()
            if line.startswith("{") and line.endswith("}")
        ]

    def wait(self, what):
        """Until a hundred more are answered."""

        def received():
            return max((line["received"] for line in self.lines() if "received" in line), default=0)

        before = received()
        wait_for(lambda: received() >= before + 100, 60, what)

    def end(self):
        self.process.stop()
        return self.lines()[-1]


class Load:
    """Requests that wait as long as real clients do."""

    def __init__(self, client, to, rate=40):
        self.process = client.start(
            "load", ["lab-load", "http", "--to", to, "--rate", str(rate), "--timeout", "5s", "--report", "200ms"]
        )

    def lines(self):
        return [
            json.loads(line)
            for line in self.process.output().splitlines()
            if line.startswith("{") and line.endswith("}")
        ]

    def wait(self, count, what):
        """Until so many more requests were answered."""
        before = sum(line.get("ok", 0) for line in self.lines())
        wait_for(lambda: sum(line.get("ok", 0) for line in self.lines()) >= before + count, 60, what)

    def end(self):
        """The totals, and the requests that failed before a server had accepted their connections."""
        self.process.stop()
        lines = self.lines()
        return lines[-1], [line for line in lines if line.get("event") == "failed" and not line["accepted"]]


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("scheduler", ["rr", "wlc", "mh"])
@pytest.mark.timeout(300)
@pytest.mark.long(unless=["wlc-4", "mh-6"])
def test_nat_a_killed_process_and_a_power_cut(make_cluster, scheduler, version):
    cluster, vip = make(make_cluster, "nat", scheduler, version)
    load = Load(cluster["c1"], vip)
    load.wait(40, "requests are answered")
    cluster["s1"].web.stop(9)
    load.wait(80, "requests are answered without s1")
    cluster.unplug("s2")
    load.wait(160, "requests are answered without s1 and s2")
    total, lost = load.end()
    print(scheduler, version, total)
    # The requests that a server has accepted are lost with it: on a slow machine, many requests are under way.
    assert lost == []


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("forward", ["dr", "tun"])
@pytest.mark.timeout(300)
@pytest.mark.long(unless=["dr-4", "tun-6"])
def test_without_nat_a_power_cut(make_cluster, forward, version):
    cluster, vip = make(make_cluster, forward, "wlc", version)
    load = Load(cluster["c1"], vip)
    load.wait(40, "requests are answered")
    cluster.unplug("s1")
    load.wait(160, "requests are answered without s1")
    total, lost = load.end()
    print(forward, version, total)
    assert lost == []


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("forward", ["nat", "dr"])
@pytest.mark.timeout(300)
@pytest.mark.long(unless=["nat-4", "dr-6"])
def test_datagrams_leave_a_failed_server(make_cluster, forward, version):
    """With fo, s1 gets them first, and then s2."""
    cluster, vip = make(make_cluster, forward, "fo", version)
    kernel_ms = 0
    if forward == "dr":
        # No answer passes the director, so the kernel's own probes give the first sign. By default they take up to a minute.
        neigh = f"net.ipv{version}.neigh.eth0"
        cluster["d1"].sysctl({f"{neigh}.base_reachable_time_ms": 1000, f"{neigh}.delay_first_probe_time": 1})
        kernel_ms = 1500 + 1000 + 3000  # reachable, delay, three probes
    load = Datagrams(cluster["c1"], vip)
    load.wait("datagrams are answered")
    if forward == "nat":
        # The socket of a killed process takes datagrams until the kernel has closed it, and refuses none.
        killed = time.monotonic()
        cluster["s1"].web.stop(9)
        swallowed = (time.monotonic() - killed) * 1000 // Datagrams.INTERVAL_MS
        load.wait("s2 answers")
        total = load.end()
        print(f"{swallowed:.0f} datagrams were sent while s1 ended: {total}")
        assert total["sent"] - total["received"] <= swallowed + 3, total
        load = Datagrams(cluster["c1"], vip)
        load.wait("s2 answers a new port")
    cluster.unplug("s1" if forward == "dr" else "s2")
    load.wait("another server answers")
    total = load.end()
    print(forward, version, total)
    # The module needs up to 0.5 s to suspect the server, and 4 s for the proof.
    assert total["longest_gap_ms"] < kernel_ms + 5000, total
