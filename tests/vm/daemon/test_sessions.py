# SPDX-License-Identifier: GPL-2.0-or-later
"""With `persistence`, the flows of a client are one session. Each case holds for IPVS and for lvsd-proxy alike.
test_bundled_sessions.py runs the same cases on our module."""

import os
import random
import socket
import threading
from collections import Counter
from contextlib import suppress
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import make_members, wait_connected
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "memory": 2048, "timeout": 1200}

NETWORK = topology.nat(directors=2, servers=3)
SERVERS = ("s1", "s2", "s3")
PORTS = (5060, 7000, 7002)
SET = [f"{NETWORK.vip}:5060", f"{NETWORK.vip}:7000-17000"]
HEALTH_PORT = 81
TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM

# For each data plane: the keys of the service, the kind of its flows, and their ports.
PLANES = {
    "ipvs-tcp": (f'address = "{NETWORK.vip}:5060"\nforward = "nat"', TCP, PORTS[:1]),
    "ipvs-udp": (f'address = "{NETWORK.vip}:0"\nforward = "nat"\nprotocol = "udp"', UDP, PORTS),
    "ipvs-set": (f'addresses = {SET}\nforward = "nat"\nprotocol = "udp"', UDP, PORTS),
    "proxy": (f'address = "{NETWORK.vip}:5060"\nforward = "proxy"', TCP, PORTS[:1]),
    "sip": (f'address = "{NETWORK.vip}:5060"\nforward = "nat"\nprotocol = "udp"', UDP, PORTS[:1]),
}
on_each_plane = pytest.mark.parametrize("plane", ["ipvs-tcp", "ipvs-udp", "ipvs-set", "proxy"])


def has_our_module() -> bool:
    version = Path("/sys/module/ip_vs/version")
    return version.exists() and version.read_text().startswith("lvsd")


def in_background(function, *arguments) -> None:
    def run():
        with suppress(OSError):
            function(*arguments)

    threading.Thread(target=run, daemon=True).start()


class Server:
    """Answers each message with its name. Its check asks another port, so it goes on answering after fail()."""

    def __init__(self, node):
        self.node, self.name = node, node.name.encode()
        self.last_sender = None
        self.sockets = [self.bind(TCP, PORTS[0])]
        in_background(self.accept, self.sockets[0])
        self.datagrams = {port: self.bind(UDP, port) for port in PORTS}
        for each in self.datagrams.values():
            in_background(self.answer_datagrams, each)
        self.health = None
        self.recover()

    def bind(self, kind, port: int) -> socket.socket:
        made = self.node.in_namespace(lambda: socket.socket(socket.AF_INET, kind))
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        made.bind(("", port))
        if kind == TCP:
            made.listen()
        return made

    def accept(self, listener) -> None:
        while True:
            in_background(self.answer_stream, listener.accept()[0])

    def answer_stream(self, connection) -> None:
        with connection:
            while connection.recv(100):
                connection.sendall(self.name)

    def answer_datagrams(self, bound) -> None:
        while sender := bound.recvfrom(100)[1]:
            self.last_sender = sender[0]
            bound.sendto(self.name, sender)

    def fail(self) -> None:
        self.health.shutdown(socket.SHUT_RDWR)
        self.health.close()
        self.health = None

    def recover(self) -> None:
        self.health = self.bind(TCP, HEALTH_PORT)
        in_background(self.accept, self.health)

    def close(self) -> None:
        for each in filter(None, [*self.sockets, *self.datagrams.values(), self.health]):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()


def server_of(flow) -> str | None:
    """The server that answers on this flow. None: the connection has ended."""
    try:
        flow.send(b"?")
        return flow.recv(100).decode() or None
    except ConnectionError:
        return None


class Session:
    """A client with an address of its own. It begins with one flow."""

    def __init__(self, site, address: str):
        self.site, self.address, self.flows = site, address, []
        self.server = self.add_flow()

    def add_flow(self) -> str | None:
        """Returns the server of the new flow."""
        flow = self.site.client.in_namespace(lambda: socket.socket(socket.AF_INET, self.site.kind))
        flow.settimeout(20)
        flow.bind((self.address, 0))
        flow.connect((NETWORK.vip, self.site.ports[len(self.flows) % len(self.site.ports)]))
        self.flows.append(flow)
        return server_of(flow)

    def servers(self) -> set[str]:
        """The servers of its open flows, and of a new one."""
        self.add_flow()
        return set(map(server_of, self.flows)) - {None}

    def close(self) -> None:
        while self.flows:
            self.flows.pop().close()


class Site:
    def __init__(self, cluster, plane: str, keys: str, directors: int):
        self.cluster, self.client = cluster, cluster["c1"]
        plane_keys, self.kind, self.ports = PLANES[plane]
        self.keys = f"{plane_keys}\n{keys}"
        self.servers = {name: Server(cluster[name]) for name in SERVERS}
        self.sessions = []
        self.client.run(["ip", "route", "add", "local", "10.77.0.128/26", "dev", "lo"])

        self.directors = make_members([cluster[f"d{n + 1}"] for n in range(directors)], self.config(SERVERS))
        self.master = self.directors[0]
        wait_for(lambda: NETWORK.vip in self.master.node.addresses(), 30, "d1 is master")
        for name in SERVERS:
            self.wait_until(name, "up")

    def config(self, servers) -> str:
        addresses = ", ".join(f'"{self.cluster[name].address()}"' for name in servers)
        return f"""
[global]
reconcile_interval = "1s"
[sync]
interface = "eth1"
[virtual_router.site]
interface = "eth0"
vrid = 51
advert_interval = "500ms"
addresses = ["{NETWORK.vip}/24", "{NETWORK.gateway}/24 dev eth1"]
[virtual_service.app]
{self.keys}
servers = [{addresses}]
check = {{ kind = "tcp", port = {HEALTH_PORT}, interval = "500ms", timeout = "5s", fall = 1, rise = 1 }}
"""

    def new_sessions(self, count: int) -> list[Session]:
        for _ in range(count):
            self.sessions.append(Session(self, f"10.77.0.{129 + len(self.sessions)}"))
        return self.sessions[-count:]

    def session_on(self, name: str) -> Session:
        return next(each for each in self.new_sessions(len(SERVERS)) if each.server == name)

    def shown(self, name: str, director=None) -> dict:
        servers = (director or self.master).status()["services"][0]["servers"]
        return next((each for each in servers if each["address"].startswith(self.cluster[name].address())), {})

    def wait_until(self, name: str, state: str) -> None:
        """Returns when all directors show the state, and have written their tables."""
        for director in self.directors:
            wait_for(lambda: self.shown(name, director).get("state") == state, 60, f"{name} is {state}")
            wait_for(lambda: self.is_written(name, director), 30, "the kernel has the weight")

    def weights(self, name: str, director) -> set[int]:
        """The weights that the server has in the kernel's table."""
        table = director.node.run(["ipvsadm", "-Ln"]).stdout.splitlines()
        return {int(line.split()[3]) for line in table if f"{self.cluster[name].address()}:" in line}

    def is_written(self, name: str, director) -> bool:
        if "proxy" in self.keys:
            return True
        return (self.weights(name, director) or {0}) == {self.shown(name, director)["effective_weight"]}

    def command(self, verb: str, name: str, *words) -> None:
        self.master.lvsctl(verb, self.cluster[name].address(), *words)

    def apply(self, servers) -> None:
        file = self.master.config.with_name("next.toml")
        file.write_text(self.config(servers))
        self.master.lvsctl("apply", "--force", file)

    def backup(self):
        return next(each for each in self.directors if each is not self.master)

    def wait_for_copies(self) -> None:
        def entries(director) -> set:
            rows = director.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout.splitlines()[1:]
            return {tuple(row.split()[:7]) for row in rows}

        def lacks_none() -> bool:
            missing = entries(self.master) - entries(self.backup())
            assert not missing, sorted(missing)
            return True

        wait_for(lacks_none, 30, "the backup has all flows and sessions")

    def fail_for_backup(self, name: str) -> None:
        """For a while, only the backup cannot reach the server."""
        backup, state = self.backup(), self.shown(name)["state"]
        rule = f"ip daddr {self.cluster[name].address()} tcp dport {HEALTH_PORT} reject with tcp reset"
        backup.node.run(["nft", f"table ip cut {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}"])

        def has_copies() -> bool:
            rows = backup.node.run(["cat", "/proc/net/ip_vs_conn"]).stdout
            return socket.inet_aton(self.cluster[name].address()).hex().upper() in rows

        def has_connections_left() -> bool:
            return ", 0 connections left" not in self.shown(name, backup).get("reason", ", 0 connections left")

        wait_for(lambda: not self.weights(name, backup), 60, "the backup has lost the server")
        wait_for(lambda: not has_copies(), 30, "the backup has dropped its connections")
        if state == "draining":
            wait_for(lambda: not has_connections_left(), 30, "the backup has counted them")
        backup.node.run(["nft", "delete table ip cut"])
        self.wait_until(name, state)

    def reboot_backup(self) -> None:
        backup = self.backup()
        backup.die()
        backup.node.run(["ipvsadm", "--clear"])
        backup.start()
        wait_connected(self.directors)
        backup.wait_routers("backup", 60)

    def switch_over(self) -> None:
        self.master.lvsctl("switchover")
        self.master = self.backup()
        wait_for(lambda: NETWORK.vip in self.master.node.addresses(), 30, "the other director is master")

    def cut_off_master(self) -> None:
        self.cluster.isolate(self.master.node.name)
        self.master = self.backup()
        self.directors = [self.master]
        mac = self.master.node.run(["ip", "-brief", "link", "show", "eth1"]).stdout.split()[2]
        for server in self.servers.values():
            wait_for(lambda: mac in server.node.run(["ip", "neigh", "show", NETWORK.gateway]).stdout, 30, "a failover")

    def close(self) -> None:
        for each in [*self.sessions, *self.servers.values()]:
            each.close()


@pytest.fixture
def make_site(make_cluster):
    sites = []

    def make(plane: str, keys: str = 'persistence = "10m"\ndrain_timeout = "10m"', directors: int = 1) -> Site:
        sites.append(Site(make_cluster(NETWORK), plane, keys, directors))
        return sites[-1]

    yield make
    for site in sites:
        site.close()


def drain(site):
    site.command("drain", "s1")
    site.wait_until("s1", "draining")


def remove(site):
    site.apply(SERVERS[1:])
    site.wait_until("s1", "draining")


def set_weight_0(site):
    site.command("weight", "s1", "0")
    site.wait_until("s1", "up")


@on_each_plane
@pytest.mark.parametrize("take_out", [drain, remove, set_weight_0])
def test_only_new_sessions_go_elsewhere(make_site, plane, take_out):
    site = make_site(plane)
    session = site.session_on("s1")
    take_out(site)

    assert {each.server for each in site.new_sessions(4)} == {"s2", "s3"}
    assert session.servers() == {"s1"}
    session.close()
    without_connections = {"sessions": 1, "active_connections": 0}.items()
    wait_for(lambda: without_connections <= site.shown("s1").items(), 30, "the session has no connection")
    assert "1 session; " in site.master.lvsctl("servers").stdout
    assert session.servers() == {"s1"}


@on_each_plane
def test_a_session_moves_as_a_whole_when_the_drain_times_out(make_site, plane):
    site = make_site(plane)
    session = site.session_on("s1")
    site.command("drain", "s1", "--timeout", "2s")
    site.wait_until("s1", "drained")
    wait_for(lambda: server_of(session.flows[0]) != "s1", 30, "its first flow has left")
    assert session.servers() in ({"s2"}, {"s3"})


@on_each_plane
def test_a_removed_server_leaves_at_drain_timeout(make_site, plane):
    site = make_site(plane, 'persistence = "10m"\ndrain_timeout = "3s"')
    session = site.session_on("s1")
    site.apply(SERVERS[1:])
    wait_for(lambda: server_of(session.flows[0]) != "s1", 30, "its first flow has left")
    wait_for(lambda: site.shown("s2") and not site.shown("s1"), 30, "s1 has left the status")
    assert session.servers() in ({"s2"}, {"s3"})


@on_each_plane
def test_a_drain_waits_for_a_silent_session_only_for_drain_timeout(make_site, plane):
    site = make_site(plane, 'persistence = "10m"\ndrain_timeout = "3s"')
    site.master.node.run(["ipvsadm", "--set", "0", "0", "2"])
    site.session_on("s1").close()
    site.command("drain", "s1")
    site.wait_until("s1", "drained")


@on_each_plane
@pytest.mark.parametrize("prepare", [lambda site: None, drain, remove], ids=["serving", "draining", "removed"])
def test_a_session_moves_as_a_whole_when_its_server_fails(make_site, plane, prepare):
    site = make_site(plane)
    session = site.session_on("s1")
    prepare(site)
    site.servers["s1"].fail()
    wait_for(lambda: server_of(session.flows[0]) != "s1", 30, "its first flow has left")
    assert session.servers() in ({"s2"}, {"s3"})


def test_a_removed_server_is_still_checked_after_a_restart(make_site):
    site = make_site("ipvs-set")
    session = site.session_on("s1")
    site.master.reload(site.config(SERVERS[1:]))
    site.wait_until("s1", "draining")

    site.master.restart()
    site.wait_until("s1", "draining")
    wait_for(lambda: [check["state"] for check in site.shown("s1")["checks"]] == ["up"], 30, "it passes a check")

    site.servers["s1"].fail()
    wait_for(lambda: server_of(session.flows[0]) != "s1", 30, "its first flow has left")
    assert session.servers() in ({"s2"}, {"s3"})


@on_each_plane
def test_the_scheduler_counts_sessions(make_site, plane):
    site = make_site(plane)
    [busy] = site.new_sessions(1)
    for _ in range(10):
        busy.add_flow()
    site.new_sessions(8)

    counts_sessions = plane == "proxy" or has_our_module()  # the kernel's module counts connections
    assert Counter(each.server for each in site.sessions)[busy.server] == (3 if counts_sessions else 1)


@pytest.mark.parametrize("keys", ["", 'persistence = "10m"'], ids=["flows", "sessions"])
def test_a_server_reaches_its_silent_clients_after_a_failover(make_site, keys):
    site = make_site("sip", keys, directors=2)
    phones = site.new_sessions(10)
    wait_for(
        lambda: "connections: 10 here, 10 at d2, in sync" in site.master.lvsctl("status").stdout, 60, "they are in sync"
    )

    site.cut_off_master()
    for phone in phones:
        site.servers[phone.server].datagrams[5060].sendto(b"INVITE", phone.flows[0].getsockname())
        assert phone.flows[0].recv(100) == b"INVITE"


@pytest.mark.parametrize("prepare", [lambda site: None, drain, remove], ids=["serving", "draining", "removed"])
def test_a_backup_that_has_lost_a_server_gets_its_sessions_again(make_site, prepare):
    site = make_site("ipvs-set", directors=2)
    session = site.session_on("s1")
    prepare(site)
    site.wait_for_copies()

    site.fail_for_backup("s1")
    site.wait_for_copies()
    site.cut_off_master()
    assert session.servers() == {"s1"}


@pytest.mark.parametrize(
    "plane, keys", [("ipvs-set", 'persistence = "10m"'), ("ipvs-tcp", "")], ids=["session", "connection"]
)
def test_a_backup_that_boots_learns_of_a_removed_server(make_site, plane, keys):
    site = make_site(plane, keys + '\ndrain_timeout = "10m"', directors=2)
    session = site.session_on("s1")
    remove(site)

    site.reboot_backup()
    site.wait_until("s1", "draining")
    site.cut_off_master()
    assert server_of(session.flows[0]) == "s1"
    if keys:
        assert session.servers() == {"s1"}
        site.servers["s1"].fail()
        wait_for(lambda: server_of(session.flows[0]) != "s1", 30, "the new master checks the server, too")


def test_a_drain_does_not_return_with_the_director_that_died_during_it(make_site):
    site = make_site("ipvs-set", 'persistence = "10m"\ndrain_timeout = "8s"', directors=2)
    first, second = site.directors
    site.session_on("s1")
    remove(site)

    first.die()
    first.node.run(["ipvsadm", "--clear"])
    wait_for(lambda: site.shown("s2", second) and not site.shown("s1", second), 60, "the drain has ended")
    first.start()
    wait_connected(site.directors)
    wait_for(lambda: second.lvsctl("switchover", check=False).returncode == 0, 60, "the first one is ready")
    second.wait_routers("backup")
    assert not site.shown("s1", second)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("plane", ["ipvs-udp", "ipvs-set"])
def test_no_history_splits_or_ends_a_session(make_site, plane):
    """LVSD_SEED chooses another history."""
    seed = int(os.environ.get("LVSD_SEED", 1))
    print("LVSD_SEED is", seed)
    chance = random.Random(seed)
    site = make_site(plane, 'persistence = "1h"\ndrain_timeout = "1h"', directors=2)
    for director in site.directors:
        director.node.run(["ipvsadm", "--set", "0", "0", "3600"])
    site.new_sessions(6)
    states = dict.fromkeys(SERVERS, "up")

    def take_out(name: str, how: str) -> None:
        states[name] = how
        if how == "failed":
            site.servers[name].fail()
        elif how == "drained":
            site.command("drain", name, "--force")
        else:
            site.apply([each for each in SERVERS if states[each] != "removed"])
        site.wait_until(name, "down" if how == "failed" else "draining")

    def bring_back(name: str) -> None:
        how, states[name] = states[name], "up"
        if how == "failed":
            site.servers[name].recover()
        elif how == "drained":
            site.command("enable", name)
        else:
            site.apply([each for each in SERVERS if states[each] != "removed"])
        site.wait_until(name, "up")

    for step in range(24):
        name = chance.choice(SERVERS)
        is_last = list(states.values()).count("up") == 1
        # After a failure, a backup with the kernel's module is wrong (findings/ipvs-sync-keeps-server.sh).
        if step == 16 and not has_our_module():
            site.directors = [site.master]
        has_backup = len(site.directors) == 2
        ways_out = ["drained", "removed"] + (["failed"] if has_our_module() or not has_backup else [])

        if has_backup:
            site.wait_for_copies()
        if chance.random() < 0.25 and has_backup:
            site.switch_over()
        elif step % 4 == 3 and has_backup and has_our_module() and states[name] != "failed":
            site.fail_for_backup(name)
            site.wait_for_copies()
        elif step % 4 == 1 and has_backup and "removed" in states.values():
            site.reboot_backup()
        elif states[name] != "up":
            bring_back(name)
        elif not is_last and any(each.server == name for each in site.sessions):
            take_out(name, chance.choice(ways_out))
        print("step", step, states, "with the master", site.master.node.name)

        assert states[site.new_sessions(1)[0].server] == "up"
        for session in chance.sample(site.sessions, 4):  # the others stay silent
            if states[session.server] != "failed":
                server = site.servers[session.server]
                server.datagrams[session.flows[0].getpeername()[1]].sendto(b"first", session.flows[0].getsockname())
                assert session.flows[0].recv(100) == b"first"
                assert session.servers() == {session.server}

        for session in site.sessions:
            if states[session.server] == "failed":
                [session.server] = session.servers()
                assert states[session.server] == "up"
