# SPDX-License-Identifier: GPL-2.0-or-later
"""The cases of test_ports.py on our own module, and those that the kernel's module cannot pass."""

import mmap
import multiprocessing
import os
import socket
import struct
from pathlib import Path

import pytest

from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 1200}

stock = load(Path(__file__).with_name("test_ports.py"))
globals().update({name: each for name, each in vars(stock).items() if name.startswith("test_") or name == "make_site"})
pytest.mark.short(only=["nat"])(stock.test_a_client_has_one_server_on_all_ports)
pytest.mark.short(only=["sessions-nat", "connections-proxy"])(stock.test_a_dead_port_stops_only_itself)

TCP, UDP, VIP, CLIENTS = stock.TCP, stock.UDP, stock.VIP, stock.CLIENTS


def listen(site, client: str) -> socket.socket:
    phone = site.client.in_namespace(lambda: socket.socket(socket.AF_INET, UDP))
    site.sessions.append(phone)
    phone.settimeout(20)
    phone.bind((client, 0))
    return phone


def assert_call_from_server(site, name: str, phone, port: int) -> None:
    site.servers[name].datagrams[port].sendto(b"audio", phone.getsockname())
    assert phone.recvfrom(100) == (b"audio", (VIP, port))
    assert_answer(phone, name, port)


def assert_answer(phone, name: str, port: int) -> None:
    phone.sendto(b"?", (VIP, port))
    assert phone.recvfrom(100) == (name.encode(), (VIP, port))


@pytest.mark.short(only=["fullnat"])
@pytest.mark.parametrize("forward", ["nat", "fullnat"])
def test_what_a_server_sends_first_leaves_from_the_vip_also_after_a_failover(make_site, forward):
    site = make_site(stock.VOICE, stock.PERSISTENT, forward=forward, directors=2)
    phones = {name: listen(site, client) for name, client in zip(reversed(site.servers), CLIENTS)}
    for name, phone in phones.items():
        assert_call_from_server(site, name, phone, 7002)
    site.wait_for_copies()

    site.cut_off_master()
    for name, phone in phones.items():
        assert_answer(phone, name, 7002)
        assert_call_from_server(site, name, phone, 5060)
        assert site.ask(phone.getsockname()[0], TCP, 5060) == name


def test_a_server_may_send_to_the_real_address_of_a_client_that_has_full_nat(make_site):
    site = make_site(stock.VOICE, stock.PERSISTENT, forward="fullnat")
    phone = listen(site, CLIENTS[0])
    assert_call_from_server(site, "s1", phone, 5060)

    assert_answer(phone, "s1", 7002)
    assert site.servers["s1"].last_sender != CLIENTS[0]
    assert_call_from_server(site, "s1", phone, 7002)


@pytest.mark.parametrize("forward", ["nat", "fullnat"])
def test_a_server_that_is_asked_at_its_own_address_answers_from_there(make_site, forward):
    site = make_site(stock.VOICE, stock.PERSISTENT, forward=forward)
    server = site.cluster["s1"].address()
    site.client.run(["ip", "route", "add", server, "via", site.master.node.address()])

    monitor = listen(site, CLIENTS[0])
    for port in 5060, 7002:
        monitor.sendto(b"?", (server, port))
        assert monitor.recvfrom(100) == (b"s1", (server, port))


def test_the_firewall_may_forward_a_port_to_a_server(make_site):
    site = make_site(stock.VOICE)
    director = site.master.node
    rule = f"udp dport 25060 dnat to {site.cluster['s1'].address()}:5060"
    director.run(["nft", f"table ip other {{ chain in {{ type nat hook prerouting priority dstnat; {rule}; }}; }}"])

    monitor = listen(site, CLIENTS[0])
    monitor.sendto(b"?", (director.address(), 25060))
    assert monitor.recvfrom(100) == (b"s1", (director.address(), 25060))


def test_a_backup_that_is_the_gateway_changes_no_address(make_site):
    site = make_site(stock.VOICE, forward="fullnat", directors=2)
    server = site.cluster["s1"]
    server.run(["ip", "route", "replace", "default", "via", site.backup().node.address(link=1)])
    site.backup().node.run(["ip", "route", "add", CLIENTS[0], "via", site.client.address()])

    phone = listen(site, CLIENTS[0])
    site.servers["s1"].datagrams[7002].sendto(b"audio", phone.getsockname())
    assert phone.recvfrom(100) == (b"audio", (server.address(), 7002))


def send_in_step(senders: list, rounds: int) -> None:
    """Each sender gets a processor of its own, and all call send(round) at the same moment."""
    reached = memoryview(mmap.mmap(-1, 4 * len(senders))).cast("i")

    def run(own: int) -> None:
        os.sched_setaffinity(0, {own})
        for number in range(1, rounds + 1):
            reached[own] = number
            while min(reached) < number:
                pass
            senders[own](number)

    processes = [multiprocessing.get_context("fork").Process(target=run, args=[n]) for n in range(len(senders))]
    for each in processes:
        each.start()
    for each in processes:
        each.join()
        assert each.exitcode == 0


def test_a_session_ends_although_both_sides_have_begun_its_flows_at_once(make_site):
    site = make_site(stock.VOICE, 'persistence = "5s"', 'idle_timeout = "2s"', forward="fullnat")
    site.wait_until_served(UDP, 7002)
    server = site.servers[site.ask(CLIENTS[0], UDP, 7002)].bind(UDP, 7005)
    phone = site.client.in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP))
    phone.bind((CLIENTS[0], 0))
    site.sessions += [server, phone]

    def from_phone(number: int) -> None:
        phone.sendto(struct.pack("!HHHH", 20000 + number, 7005, 8, 0), (VIP, 0))

    send_in_step([from_phone, lambda number: server.sendto(b"", (CLIENTS[0], 20000 + number))], rounds=6000)
    wait_for(lambda: "UDP" not in site.master.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout, 100, "the flows end")
    wait_for(lambda: "TCP" not in site.master.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout, 100, "the session ends")


def test_a_draining_server_connects_from_the_vip_also_through_a_failover(make_site):
    site = make_site(
        ["5060", "143", "7001"], "check_ports = false", stock.PERSISTENT, 'drain_timeout = "10m"', directors=2
    )
    client = next(client for client in CLIENTS if site.ask(client, TCP, 5060) == "s1")
    stock.sessions.drain(site)

    phone = site.client.in_namespace(lambda: socket.create_server((client, 0)))
    call = site.cluster["s1"].in_namespace(lambda: socket.create_connection(phone.getsockname(), 20, ("", 7001)))
    answer, caller = phone.accept()
    site.sessions += [phone, call, answer]
    assert caller == (VIP, 7001)
    site.wait_for_copies()

    site.cut_off_master()
    for sender, receiver in (call, answer), (answer, call):
        receiver.settimeout(60)
        sender.sendall(b"BYE")
        assert receiver.recv(100) == b"BYE"


def test_the_server_of_a_single_port_sends_first_from_the_vip(make_site):
    site = make_site(["5060/udp"])
    assert_call_from_server(site, "s2", listen(site, CLIENTS[0]), 5060)


def test_a_server_keeps_its_own_address_on_other_ports(make_site):
    site = make_site(["5060", "6999-7001/udp"])
    phone = listen(site, CLIENTS[0])
    assert_call_from_server(site, "s1", phone, 7000)

    site.servers["s1"].datagrams[7002].sendto(b"other", phone.getsockname())
    assert phone.recvfrom(100) == (b"other", (site.cluster["s1"].address(), 7002))


def test_a_closed_port_of_a_range_moves_no_session(make_site):
    site = make_site(stock.VOICE, stock.PERSISTENT)
    server = site.ask(CLIENTS[0], TCP, 5060)
    assert site.ask(CLIENTS[0], UDP, 7001) is None
    assert site.ask(CLIENTS[0], UDP, 7002) == server


def test_a_session_that_begins_on_a_closed_port_has_one_server_on_both_directors(make_site):
    site = make_site(stock.VOICE, stock.PERSISTENT, directors=2)
    for client in CLIENTS:
        listen(site, client).sendto(b"?", (VIP, 7001))
    servers = {client: site.ask(client, TCP, 5060) for client in CLIENTS}
    site.wait_for_copies()

    site.cut_off_master()
    assert {client: site.ask(client, UDP, 7002) for client in CLIENTS} == servers


def test_a_server_that_loses_the_first_port_keeps_the_sessions_of_the_others(make_site):
    site = make_site(["5060", "143"], stock.PERSISTENT, 'scheduler = "rr"')
    servers = {client: site.ask(client, TCP, 143) for client in CLIENTS}

    site.servers["s1"].sockets[0].shutdown(socket.SHUT_RDWR)
    site.wait_for_service("degraded")
    wait_for(lambda: not site.has_server("s1", 5060), 30, "s1 has lost the port")
    assert {client: site.ask(client, TCP, 143) for client in stock.RETURNING} == servers


def test_the_users_of_a_group_share_sessions(make_site):
    site = make_site(
        ["5060"], 'groups = ["both"]', 'scheduler = "rr"', f"[server_group.both]\nservers = []\n{stock.PERSISTENT}"
    )
    site.own_keys += f"""
[virtual_service.media]
addresses = ["{VIP}:5060/udp", "{VIP}:7000-7002/udp"]
forward = "nat"
groups = ["both"]
servers = {[site.cluster[name].address() for name in site.servers]}"""
    site.apply(stock.sessions.SERVERS)
    stock.assert_sessions_are_whole(site)


def test_a_range_takes_the_fast_path_behind_a_firewall(make_site):
    site = make_site(stock.VOICE, stock.PERSISTENT)
    rules = "chain input { type filter hook input priority 0; tcp dport 22 drop; };"
    site.master.node.run(["nft", f"table ip other {{ {rules} }}"])
    flow = site.connect(CLIENTS[0], UDP, 7002)

    def share_of_fast_path() -> int:
        for _ in range(200):
            assert stock.sessions.server_of(flow)
        return site.service()["fast_path"]["percent"]

    wait_for(lambda: share_of_fast_path() > 50, 60, "most packets skip the stack")
