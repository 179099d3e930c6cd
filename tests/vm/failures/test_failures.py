# SPDX-License-Identifier: GPL-2.0-or-later
"""Nobody stays with a server that is gone: new connections with the schedulers that assign clients to servers, and
clients without connections, which keep their port."""

import socket
import time
from dataclasses import replace

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"timeout": 900}

PORT = 80
CLIENTS = 16  # addresses: each of them is another client for a scheduler
LIMIT = 1.0  # seconds in which a client without a connection leaves a failed server

NETWORK = topology.nat(directors=1, servers=2)
VIP = NETWORK.vip


def many_clients(node):
    addresses = tuple(f"10.77.0.{201 + n}/24" for n in range(CLIENTS))
    return replace(node, links=(replace(node.links[0], addresses=addresses + node.links[0].addresses[1:]),))


CLUSTER = replace(
    NETWORK, nodes=tuple(many_clients(node) if node.role == topology.CLIENT else node for node in NETWORK.nodes)
)


@pytest.fixture
def cluster(make_cluster):
    return prepare(make_cluster(CLUSTER))


def prepare(cluster):
    cluster["d1"].run(["ip", "addr", "add", f"{VIP}/24", "dev", "eth0"])
    cluster["d1"].run(["ip", "addr", "add", f"{NETWORK.gateway}/24", "dev", "eth1"])
    for server in cluster.with_role(topology.SERVER):
        start_server(server)
    return cluster


def start_server(server):
    server.serve("echo", f"0.0.0.0:{PORT}")


QUICK = 'interval = "200ms", timeout = "150ms", rise = 1, fall = 2'


def config(cluster, service, check=QUICK, name="web"):
    servers = ", ".join(f'"{server.address()}:{PORT}"' for server in cluster.with_role(topology.SERVER))
    return f"""
[virtual_service.{name}]
forward = "nat"
servers = [{servers}]
check = {{ kind = "tcp", {check} }}
{service}
"""


def start_lvsd(cluster, service, check=QUICK):
    director = Director(cluster["d1"], config(cluster, service, check)).start()
    servers = cluster.with_role(topology.SERVER)
    director.wait_servers("web", {f"{server.address()}:{PORT}": "up" for server in servers})
    wait_for(lambda: director.status()["daemon"]["ipvs"]["available"], 20, "the table is written")
    return director


def tcp(scheduler, more=""):
    return f'address = "{VIP}:{PORT}"\nscheduler = "{scheduler}"\n{more}'


def connect_from_all(cluster):
    """How many of the clients are refused."""

    def connect():
        refused = 0
        for n in range(CLIENTS):
            try:
                socket.create_connection((VIP, PORT), 5, (f"10.77.0.{201 + n}", 0)).close()
            except ConnectionRefusedError:
                refused += 1
        return refused

    return cluster["c1"].in_namespace(connect)


def server_in_use(cluster):
    """The one with most connections: `dh` sends all connections to one address to the same server."""
    connections = {}
    for line in cluster["d1"].run(["ipvsadm", "-Ln"]).stdout.splitlines():
        words = line.split()
        if words[0] == "->" and len(words) == 6 and words[4].isdigit():
            connections[words[1].partition(":")[0]] = int(words[4]) + int(words[5])
    return max(cluster.with_role(topology.SERVER), key=lambda server: connections[server.address()])


def settle(director, server, state):
    address = f"{server.address()}:{PORT}"
    wait_for(lambda: director.servers("web")[address] == state, 20, f"{address} is {state}")
    wait_for(lambda: director.status()["daemon"]["ipvs"]["available"], 20, "the table is written")


@pytest.mark.parametrize("scheduler", ["mh", "sh", "dh", "wlc", "rr", "lblc", "ovf"])
@pytest.mark.long(unless=["mh", "sh", "wlc"])
def test_no_client_is_refused_while_one_server_is_down(cluster, scheduler):
    director = start_lvsd(cluster, tcp(scheduler))
    assert connect_from_all(cluster) == 0
    victim = server_in_use(cluster)
    victim.kill_all()
    settle(director, victim, "down")
    assert connect_from_all(cluster) == 0
    start_server(victim)
    settle(director, victim, "up")
    assert connect_from_all(cluster) == 0


@pytest.mark.parametrize("scheduler", ["mh", "sh", "dh"])
@pytest.mark.long(unless=["dh"])
def test_no_client_is_refused_while_the_operator_keeps_a_server_out(cluster, scheduler):
    director = start_lvsd(cluster, tcp(scheduler))
    assert connect_from_all(cluster) == 0
    victim = server_in_use(cluster)
    address = f"{victim.address()}:{PORT}"
    target = f"web/{address}"
    for out, back in (
        (["drain", target], ["enable", target]),
        (["drain", "--now", target], ["enable", target]),
        (["weight", target, "0"], ["weight", target, "reset"]),
    ):
        director.node.run(["lvsctl", "--socket", director.socket, *out])
        wait_for(lambda: weight_of(cluster, address) in (0, None), 20, f"{address} gets no new connections")
        assert connect_from_all(cluster) == 0, out
        director.node.run(["lvsctl", "--socket", director.socket, *back])
        wait_for(lambda: weight_of(cluster, address) == 1, 20, f"{address} gets connections again")


def weight_of(cluster, address):
    for line in cluster["d1"].run(["ipvsadm", "-Ln"]).stdout.splitlines():
        words = line.split()
        if words[:2] == ["->", address]:
            return int(words[3])
    return None


def test_who_wants_it_has_clients_refused(cluster):
    """Without the flag, IPVS refuses the clients of a server with weight 0. This also shows that the tests above can
    fail."""
    director = start_lvsd(cluster, tcp("mh", "fallback = false\n"))
    victim = cluster["s1"]
    victim.kill_all()
    settle(director, victim, "down")
    assert 0 < connect_from_all(cluster) < CLIENTS


class Datagrams:
    """A client that always uses the same port, and notes when it was answered."""

    def __init__(self, node, port):
        def open_socket():
            out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            out.bind((node.address(), 4000 + port))
            out.connect((VIP, port))
            out.settimeout(0.05)
            return out

        self.socket = node.in_namespace(open_socket)

    def ask(self):
        try:
            self.socket.send(b"?")
            return bool(self.socket.recv(100))
        except OSError:
            time.sleep(0.02)  # refused at once
            return False

    def close(self):
        self.socket.close()


UDP = f'address = "{VIP}:{PORT}"\nprotocol = "udp"\nscheduler = "rr"\n'
FLOWS = {
    "udp": UDP,
    "persistent": UDP + 'persistence = "1m"\n',
    "mh": UDP.replace("rr", "mh"),
    "marked": "fwmark = 7\n" + 'scheduler = "rr"\n',
}


@pytest.mark.parametrize("kind", FLOWS)
@pytest.mark.parametrize("ending", ["process", "power"])
@pytest.mark.long(unless=["process-udp", "process-mh", "power-persistent", "power-marked"])
def test_a_client_without_a_connection_leaves_a_failed_server(cluster, kind, ending):
    d1 = cluster["d1"]
    if kind == "marked":
        d1.run(
            [
                "nft",
                "add table ip t; add chain ip t in { type filter hook prerouting priority mangle; }; "
                f"add rule ip t in ip daddr {VIP} udp dport {PORT} meta mark set 7",
            ]
        )
    director = start_lvsd(cluster, FLOWS[kind])
    client = Datagrams(cluster["c1"], PORT)
    wait_for(client.ask, 10, "the client is answered")
    victim = server_in_use(cluster)
    if ending == "process":
        victim.kill_all()
    else:
        cluster.unplug(victim.name)
    address = f"{victim.address()}:{PORT}"
    while director.servers("web")[address] != "down":
        client.ask()
    known = time.monotonic()
    wait_for(client.ask, 10, "the client is answered by the other server")
    took = time.monotonic() - known
    client.close()
    print(f"{kind}, {ending}: answered {took * 1000:.0f} ms after lvsd knew")
    assert took < LIMIT
