# SPDX-License-Identifier: GPL-2.0-or-later
"""A service is a set of ports. test_bundled_ports.py runs the same cases on our module."""

import re
import socket
from pathlib import Path

import pytest

from labkit.director import make_members
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "memory": 2048, "timeout": 1200}

sessions = load(Path(__file__).with_name("test_sessions.py"))
TCP, UDP, VIP = sessions.TCP, sessions.UDP, sessions.NETWORK.vip
PERSISTENT = 'persistence = "10m"'
VOICE = ["5060", "5060/udp", "7000-17000/udp"]

# Two schedulers that each take turns cannot agree by chance if the clients return in this order.
CLIENTS = [f"10.77.0.{number}" for number in range(129, 135)]
RETURNING = CLIENTS[::2] + CLIENTS[1::2]


class PortSite(sessions.Site):
    """Its servers also listen on TCP port 143. The check asks the first port."""

    def __init__(self, cluster, ports, keys: str, directors: int):
        self.listed, self.own_keys = ports, keys
        self.imap = {}
        super().__init__(cluster, "ipvs-tcp", keys, directors)
        for name in self.servers:
            self.start_imap(name)
        self.wait_for_service("up")

    def config(self, servers) -> str:
        head = super().config(servers).partition("[virtual_service.app]")[0]
        return f"""{head}[virtual_service.app]
addresses = {[f"{VIP}:{port}" for port in self.listed]}
servers = {[self.cluster[name].address() for name in servers]}
check = {{ kind = "tcp", interval = "500ms", timeout = "5s", fall = 1, rise = 1 }}
{self.own_keys}
"""

    def is_written(self, name: str, director) -> bool:
        return "proxy" in self.own_keys or self.cluster[name].address() in director.node.run(["ipvsadm", "-Ln"]).stdout

    def has_server(self, name: str, port: int) -> bool:
        return f"{self.cluster[name].address()}:{port}" in self.master.node.run(["ipvsadm", "-Ln"]).stdout

    def start_imap(self, name: str) -> None:
        server = self.servers[name]
        self.imap[name] = server.bind(TCP, 143)
        server.sockets.append(self.imap[name])
        sessions.in_background(server.accept, self.imap[name])

    def stop_imap(self, name: str) -> None:
        self.imap[name].shutdown(socket.SHUT_RDWR)

    def service(self) -> dict:
        return self.master.status()["services"][0]

    def wait_for_service(self, state: str) -> None:
        wait_for(lambda: self.service()["state"] == state, 60, f"the service is {state}")

    def connect(self, client: str, kind, port: int) -> socket.socket:
        flow = self.client.in_namespace(lambda: socket.socket(socket.AF_INET, kind))
        self.sessions.append(flow)
        flow.settimeout(20)
        flow.bind((client, 0))
        flow.connect((VIP, port))
        return flow

    def ask(self, client: str, kind, port: int) -> str | None:
        """Returns the server of a new flow. None: it was refused."""
        try:
            return sessions.server_of(self.connect(client, kind, port))
        except ConnectionError:
            return None

    def wait_until_served(self, kind, port: int) -> None:
        wait_for(lambda: self.ask("10.77.0.190", kind, port), 60, f"port {port} is served")


@pytest.fixture
def make_site(make_cluster):
    sites = []

    def make(ports, *keys, forward: str = "nat", directors: int = 1) -> PortSite:
        text = "\n".join([f'forward = "{forward}"', *keys])
        sites.append(PortSite(make_cluster(sessions.NETWORK), ports, text, directors))
        return sites[-1]

    yield make
    for site in sites:
        site.close()


def assert_sessions_are_whole(site) -> None:
    site.wait_until_served(UDP, 7002)
    servers = {client: site.ask(client, UDP, 7002) for client in CLIENTS}
    assert set(servers.values()) == set(sessions.SERVERS)
    for kind, port in [(TCP, 5060), (UDP, 5060), (UDP, 7000)]:
        assert {client: site.ask(client, kind, port) for client in RETURNING} == servers


@pytest.mark.parametrize("forward", ["nat", "fullnat"])
def test_a_client_has_one_server_on_all_ports(make_site, forward):
    site = make_site(VOICE, PERSISTENT, 'scheduler = "rr"', forward=forward)
    assert_sessions_are_whole(site)
    assert f"addresses: {VIP}:5060 {VIP}:5060/udp" in site.master.lvsctl("status", "app").stdout


def test_a_range_takes_its_ports_and_no_others(make_site):
    site = make_site(["5060", "6999-7001/udp"])
    site.wait_until_served(UDP, 7000)
    assert {site.ask(client, UDP, 7000) for client in CLIENTS} == set(sessions.SERVERS)
    assert site.ask(CLIENTS[0], UDP, 7002) is None
    assert site.ask(CLIENTS[0], UDP, 5060) is None


def test_a_set_works_beside_other_marks(make_site):
    site = make_site(VOICE, PERSISTENT, 'scheduler = "rr"')
    node = site.master.node
    node.run(["nft", "flush ruleset"])
    rules = "chain marks { type filter hook prerouting priority mangle; meta mark set 0x4000; };"
    rules += f"chain input {{ type filter hook input priority 10; ip daddr {VIP} meta mark != 0x4000 drop; }};"
    node.run(["nft", f"table ip other {{ {rules} }}"])
    assert_sessions_are_whole(site)


def test_deny_holds_for_a_whole_range(make_site):
    site = make_site(VOICE, f'deny = ["{CLIENTS[0]}"]')
    site.wait_until_served(UDP, 7002)
    denied = site.connect(CLIENTS[0], UDP, 7002)
    denied.send(b"?")

    assert site.ask(CLIENTS[1], UDP, 7002)
    client = socket.inet_aton(CLIENTS[0]).hex().upper()
    assert client not in site.master.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout


def test_more_ports_cut_no_connection(make_site):
    site = make_site(["5060"], PERSISTENT, 'drain_timeout = "0s"')
    flows = {client: site.connect(client, TCP, 5060) for client in CLIENTS}
    servers = {client: sessions.server_of(flow) for client, flow in flows.items()}

    site.listed = VOICE
    site.apply(sessions.SERVERS)
    site.wait_until_served(UDP, 7002)
    assert {client: sessions.server_of(flow) for client, flow in flows.items()} == servers
    if sessions.has_our_module():  # the mark of the kernel's module begins without sessions
        assert {client: site.ask(client, UDP, 7002) for client in RETURNING} == servers


def test_the_flows_of_a_range_that_has_moved_stay_until_their_server_fails(make_site):
    site = make_site(["5060", "6990-7010/udp"], 'drain_timeout = "0s"', 'scheduler = "rr"')
    site.wait_until_served(UDP, 7002)
    flows = [site.connect(client, UDP, 7002) for client in CLIENTS]
    servers = list(map(sessions.server_of, flows))

    site.listed = ["5060", "7001-7020/udp"]
    site.apply(sessions.SERVERS)
    wait_for(lambda: site.ask(CLIENTS[0], UDP, 7000) is None, 30, "the range has lost a port")
    assert [sessions.server_of(flow) for flow in flows[::-1]] == servers[::-1]

    site.servers["s1"].sockets[0].shutdown(socket.SHUT_RDWR)
    wait_for(lambda: set(map(sessions.server_of, flows)) == {"s2", "s3"}, 30, "the flows have left s1")


def test_a_removed_server_keeps_its_sessions_on_a_whole_range(make_site):
    site = make_site(VOICE, PERSISTENT, 'scheduler = "rr"', 'drain_timeout = "10m"', forward="fullnat")
    site.wait_until_served(UDP, 7002)
    client = next(client for client in CLIENTS if site.ask(client, TCP, 5060) == "s1")

    site.apply(sessions.SERVERS[1:])
    assert site.ask(client, UDP, 7002) == "s1"
    assert site.servers["s1"].last_sender != client


@pytest.mark.parametrize("forward", ["nat", "proxy"])
@pytest.mark.parametrize("keys", ["", PERSISTENT], ids=["connections", "sessions"])
def test_a_dead_port_stops_only_itself(make_site, keys, forward):
    site = make_site(["5060", "143"], keys, 'scheduler = "rr"', "retry = false", forward=forward)
    flows = [site.connect(client, TCP, 5060) for client in CLIENTS]
    on_s1 = next(flow for flow in flows if sessions.server_of(flow) == "s1")

    site.stop_imap("s1")
    site.wait_for_service("degraded")
    assert "port 143 is down: tcp: connect refused" in site.shown("s1")["reason"]
    wait_for(lambda: {site.ask(client, TCP, 143) for client in CLIENTS} == {"s2", "s3"}, 30, "s1 has lost the port")
    if not keys or forward == "proxy" or sessions.has_our_module():  # a mark with sessions has one set of servers
        assert sessions.server_of(on_s1) == "s1"
        assert "s1" in {site.ask(f"10.77.0.{number}", TCP, 5060) for number in range(140, 146)}

    site.stop_imap("s2")
    site.stop_imap("s3")
    site.wait_for_service("failing")
    assert "port 143 is down on all servers" in site.service()["reason"]
    assert "port 143 is down on all servers" in site.master.evidence("no-answers")
    assert all(site.ask(client, TCP, 5060) for client in CLIENTS)


def test_each_port_finds_a_server_although_no_server_has_all_ports(make_site):
    site = make_site(["5060", "143"], PERSISTENT, 'scheduler = "rr"', "retry = false")
    site.stop_imap("s1")
    site.stop_imap("s2")
    site.servers["s3"].sockets[0].shutdown(socket.SHUT_RDWR)

    def servers_of(port: int) -> set:
        return {site.ask(client, TCP, port) for client in CLIENTS}

    wait_for(lambda: servers_of(143) == {"s3"} and servers_of(5060) == {"s1", "s2"}, 60, "no client is refused")


def test_in_sync_counts_the_udp_flows_of_a_set_with_tcp(make_site):
    site = make_site(VOICE, PERSISTENT, directors=2)
    site.wait_until_served(UDP, 7002)
    for client in CLIENTS:
        site.ask(client, UDP, 7002)

    def count_copies() -> int:
        found = re.search(r"(\d+) at d2, in sync", site.master.lvsctl("status").stdout)
        return int(found[1]) if found else 0

    wait_for(lambda: count_copies() > len(CLIENTS), 60, "the status counts them")


@pytest.mark.parametrize("forward", ["nat", "fullnat"])
def test_each_family_is_one_service(make_cluster, forward):
    cluster = make_cluster(sessions.NETWORK)
    network, vips = cluster.topology, [VIP, f"[{cluster.topology.vip6}]"]
    servers = {
        name: cluster[name].serve("web", "0.0.0.0:80", "[::]:80", "0.0.0.0:8005", "[::]:8005") for name in ("s1", "s2")
    }
    [director] = make_members(
        [cluster["d1"]],
        f"""
[virtual_router.site]
interface = "eth0"
vrid = 51
advert_interval = "500ms"
addresses = ["{VIP}/24", "{network.gateway}/24 dev eth1", "{network.vip6}/64", "{network.gateway6}/64 dev eth1"]
[virtual_service.web]
addresses = {[f"{vip}:{ports}" for vip in vips for ports in ("80", "8000-8010")]}
forward = "{forward}"
scheduler = "rr"
{PERSISTENT}
servers = {[cluster[name].address(version) for name in servers for version in (4, 6)]}
check = {{ kind = "tcp", interval = "500ms", timeout = "5s" }}
""",
    )

    def server_at(vip: str, port: int) -> str:
        return cluster["c1"].run(["curl", "-sSf", "-m", "5", f"http://{vip}:{port}/"]).stdout.split()[0]

    for vip in vips:
        first = wait_for(lambda: server_at(vip, 8005), 60, f"{vip} is served")
        assert [server_at(vip, port) for port in (80, 80, 8005)] == [first] * 3

    for name in servers:
        director.lvsctl("drain", cluster[name].address(6), "--force")
    wait_for(lambda: "no IPv6 server is in use" in director.status()["services"][0]["reason"], 30, "the status says it")
    assert server_at(VIP, 80)
