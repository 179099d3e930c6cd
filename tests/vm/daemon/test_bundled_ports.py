# SPDX-License-Identifier: GPL-2.0-or-later
"""The cases of test_ports.py on our own module, and those that the kernel's module cannot pass."""

import socket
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


@pytest.mark.short
def test_what_a_server_sends_first_leaves_from_the_vip_also_after_a_failover(make_site):
    site = make_site(stock.VOICE, stock.PERSISTENT, directors=2)
    phones = {name: listen(site, client) for name, client in zip(reversed(site.servers), CLIENTS)}
    for name, phone in phones.items():
        assert_call_from_server(site, name, phone, 7002)
    site.wait_for_copies()

    site.cut_off_master()
    for name, phone in phones.items():
        assert_answer(phone, name, 7002)
        assert_call_from_server(site, name, phone, 5060)
        assert site.ask(phone.getsockname()[0], TCP, 5060) == name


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
