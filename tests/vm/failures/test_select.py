# SPDX-License-Identifier: GPL-2.0-or-later
"""`select = "one"`, and the end of sessions on a server that leaves the table. test_select_bundled.py runs these tests on
our own module."""

import threading
from dataclasses import replace

import pytest

from labkit import topology
from labkit.director import Director
from labkit.ipvs_modules import is_ours
from labkit.sessions import StandIn, greeted, is_closed, says
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1"], "timeout": 900}

METHODS = ["nat", "dr", "fullnat", "proxy"]
VIP, VIP6 = topology.dr().vip, topology.dr().vip6
CHECK = '{{ kind = "http", port = 8008, path = "{}", interval = "300ms", timeout = "10s", fall = 2, rise = 1 }}'.format


class Site:
    def __init__(self, make_cluster, method: str, directors: int):
        shape = (topology.nat if method == "nat" else topology.dr)(directors=directors, servers=3)
        if method not in ("nat", "dr"):  # unchanged servers
            shape = replace(shape, nodes=tuple(replace(node, loopback=()) for node in shape.nodes))
        self.cluster, self.method = make_cluster(shape), method
        self.servers = [
            StandIn(node, (5432, 5000, 3306), {"/synced"}) for node in self.cluster.with_role(topology.SERVER)
        ]

    def address(self, number: int, port: int, version: int = 4) -> str:
        """Direct routing cannot change the port."""
        host = self.cluster[f"s{number}"].address(version)
        return f"{host if version == 4 else f'[{host}]'}:{port if self.method == 'dr' else 5432}"

    def service(self, name: str, port: int, keys: str, version: int = 4, tiers: tuple = (0, 0)) -> str:
        servers = ", ".join(
            f'{{ address = "{self.address(number, port, version)}", tier = {tier} }}'
            for number, tier in enumerate(tiers, 1)
        )
        return (
            f'[virtual_service.{name}]\naddress = "{VIP if version == 4 else f"[{VIP6}]"}:{port}"\n'
            f'forward = "{self.method}"\nservers = [{servers}]\n{keys}\n'
        )

    def director(self, name: str, services: str) -> Director:
        shape = self.cluster.topology
        addresses = [
            f"{VIP}/24",
            f"{VIP6}/64",
            *([f"{shape.gateway}/24 dev eth1", f"{shape.gateway6}/64 dev eth1"] if shape.gateway else []),
        ]
        router = (
            f'[virtual_router.db]\ninterface = "eth0"\nvrid = 51\nadvert_interval = "500ms"\naddresses = {addresses}\n'
        )
        return Director(self.cluster[name], f'{router}priority = {150 if name == "d1" else 100}\n{services}').start()

    def connect(self, port: int, server: str, address: str = VIP):
        name, session = greeted(self.cluster["c1"], address, port)
        assert name == server
        return session

    def wait_for_clients(self, port: int, server: str, address: str = VIP):
        """The first session that reaches this server."""
        return wait_for(lambda: self.connect(port, server, address), 30, f"port {port} leads to {server}", interval=0.2)


@pytest.fixture
def make_site(make_cluster):
    made = []
    yield lambda method, directors=1: made.append(Site(make_cluster, method, directors)) or made[-1]
    for server in made[0].servers:
        server.close()


def wait_states(director, service: str, states: str) -> None:
    wait_for(
        lambda: " ".join(director.servers(service).values()) == states,
        30,
        f"{service} on {director.node.name} has {states}",
        interval=0.2,
    )


def lvsctl(director, *words) -> str:
    return director.node.run(["lvsctl", "--socket", director.socket, *words], check=False).stdout


def wait_closed(sessions: list, server=None) -> None:
    wait_for(lambda: all(map(is_closed, sessions)), 20, "the idle clients know that their sessions have ended")
    wait_for(lambda: server is None or not server.sessions, 20, "the server knows it, too")


@pytest.mark.long(unless=["nat"])
@pytest.mark.parametrize("method", METHODS)
def test_a_replicated_database_as_behind_haproxy(make_site, method):
    """One listener with `on-marked-down shutdown-sessions`, and one with `backup`."""
    site = make_site(method)
    s1, s2, _ = site.servers
    s1.passes.add("/primary")
    director = site.director(
        "d1",
        site.service("writer", 5000, f'select = "one"\ncheck = {CHECK("/primary")}')
        + site.service("one-at-a-time", 3306, f'check = {CHECK("/synced")}', tiers=(0, 1, 2)),
    )
    director.wait_routers("master", 60)
    idle = site.wait_for_clients(5000, "s1")
    assert [(each["state"], each["servers_up"]) for each in director.status()["services"]] == [("up", 2), ("up", 3)]
    assert not [each for each in director.status()["daemon"]["alerts"] if each["kind"].startswith("serv")]

    s1.passes.remove("/primary")
    s2.passes.add("/primary")
    wait_closed([idle], s1)
    site.wait_for_clients(5000, "s2")
    wait_states(director, "writer", "standby up")

    for _ in range(4):
        site.connect(3306, "s1")
    s1.passes.remove("/synced")
    wait_states(director, "one-at-a-time", "down up standby")
    open_one = site.wait_for_clients(3306, "s2")
    for _ in range(4):
        site.connect(3306, "s2")
    s1.passes.add("/synced")
    site.wait_for_clients(3306, "s1")
    assert says(open_one, b"goes on")


def write_for_ever(site, stop: threading.Event) -> None:
    while not stop.is_set():
        try:
            with greeted(site.cluster["c1"], VIP, 3306)[1] as session:
                while not stop.wait(0.02) and says(session, b"insert"):
                    pass
        except OSError:
            stop.wait(0.02)


@pytest.mark.long
@pytest.mark.timeout(400)
@pytest.mark.parametrize("method", METHODS)
def test_a_pair_has_one_writer_and_does_not_fail_back(make_site, method):
    site = make_site(method, directors=2)
    s1, s2, _ = site.servers
    keys = f'select = "one"\ncheck = {CHECK("/synced")}'
    services = site.service("db", 3306, keys) + site.service("db6", 3306, keys, version=6)
    first = site.director("d1", services)
    first.wait_routers("master", 60)
    second = site.director("d2", services)
    second.wait_routers("backup", 60)

    # The choice changes while the first director is away.
    assert first.stop() == 0
    second.wait_routers("master")
    idle = [site.wait_for_clients(3306, "s1", address) for address in (VIP, VIP6, VIP, VIP6)]
    stop = threading.Event()
    writers = [threading.Thread(target=write_for_ever, args=(site, stop), daemon=True) for _ in range(2)]
    for writer in writers:
        writer.start()
    wait_for(lambda: len(s1.writes) > 10, 30, "clients write")
    s1.passes.clear()
    wait_closed(idle)
    wait_for(lambda: len(s2.writes) > 10, 30, "clients write to the next server")
    stop.set()
    for writer in writers:
        writer.join()
    assert max(s1.writes) < min(s2.writes)
    wait_for(lambda: len(s1.sessions) <= len(writers), 20, "the server has ended the idle sessions")
    s1.passes.add("/synced")
    wait_states(second, "db", "standby up")

    session = site.connect(3306, "s2")
    assert says(session, b"one") and says(session, b"two")
    first.start().wait_routers("master", 60)
    site.wait_for_clients(3306, "s2").close()
    if method == "proxy" or (method == "fullnat" and not is_ours()):  # its sessions end with the director
        session = site.connect(3306, "s2")
    assert says(session, b"after the preemption")
    first.restart().wait_routers("master", 60)
    wait_states(first, "db", "standby up")
    assert says(session, b"after the restart")

    first.config.write_text(first.config.read_text().replace('select = "one"', 'select = "one"\nfailback = true'))
    assert f"the sessions on {site.address(2, 3306)} of db" in " ".join(lvsctl(first, "plan").split())
    lvsctl(first, "drain", f"db/{site.address(2, 3306)}")
    wait_closed([session])
    wait_states(second, "db", "up standby")
    former = site.cluster["s2"].address()
    wait_for(
        lambda: former not in second.node.run(["ipvsadm", "-Lnc"]).stdout,
        20,
        "the backup has no session of the former server",
    )
    assert first.stop() == 0
    second.wait_routers("master")
    site.wait_for_clients(3306, "s1")


@pytest.mark.long
@pytest.mark.timeout(300)
@pytest.mark.parametrize("method", METHODS)
def test_every_removal_resets_idle_clients(make_site, method):
    site = make_site(method)
    s1, client = site.servers[0], site.cluster["c1"]
    s1.passes.add("/primary")  # the last server loses its sessions only with its role
    director = site.director(
        "d1",
        site.service("db", 3306, f'on_failure = "remove"\ncheck = {CHECK("/primary")}', tiers=(0,))
        + site.service("other", 5000, "", tiers=(0,)),
    )
    director.wait_routers("master", 60)

    # No server is left, a firewall tracks connections, and the first tickles are lost.
    director.node.run(
        [
            "nft",
            "table inet t { chain input { type filter hook input priority 0; tcp dport { 3306, 5000 } accept; "
            "tcp sport 5432 accept; ct state invalid drop; }; }",
        ]
    )
    idle, bystander = [site.wait_for_clients(3306, "s1") for _ in range(3)], site.connect(5000, "s1")
    client.run(
        [
            "nft",
            "table ip t { chain input { type filter hook input priority 0; tcp sequence 0 tcp flags == ack "
            "numgen inc mod 1000 < 3 drop; }; }",
        ]
    )
    s1.passes.clear()
    wait_closed(idle)
    wait_for(lambda: len(s1.sessions) == 1, 20, "only the session of the other service is left")
    assert says(bystander, b"not concerned")

    lvsctl(director, "drain", "--force", f"other/{site.address(1, 5000)}", "--timeout", "1s")
    wait_closed([bystander], s1)

    # With sloppy_tcp, the client's answer reaches the next server, and that sends the reset.
    # That fails with full NAT on the kernel's module (see databases.md). Conntrack counts the answer as a reply to the
    # tickle, so nftables does not replace its source.
    if method == "proxy" or (method == "fullnat" and not is_ours()):
        return
    s1.passes.add("/synced")
    director.accept(
        director.config.read_text() + site.service("sloppy", 5432, f'select = "one"\ncheck = {CHECK("/synced")}')
    )
    director.node.sysctl({"net.ipv4.vs.sloppy_tcp": 1})
    idle = site.wait_for_clients(5432, "s1")
    s1.passes.clear()
    wait_closed([idle])
    assert not site.servers[1].sessions
