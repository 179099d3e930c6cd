# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers that are written as host names: /etc/hosts, a real name server, long answers, and servers that misbehave."""

import re
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

DIRECTOR = topology.dr(directors=1, servers=0, clients=1)

UNBOUND = """
server:
    interface: 127.0.0.1
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    module-config: "iterator"
    rrset-roundrobin: yes
    local-zone: "." static
    local-data: "v4only.example.org. A 192.0.2.99"
    local-data: "mapped.example.org. AAAA ::ffff:192.0.2.99"
    local-data: "short.one.example. A 192.0.2.1"
    local-data: "short.two.example. A 192.0.2.2"
"""


@pytest.fixture
def node(make_cluster):
    return make_cluster(DIRECTOR)["d1"]


def service(name, *hosts, address=f"{DIRECTOR.vip}:80"):
    servers = ", ".join(f'"{host}:80"' for host in hosts)
    return f'[virtual_service.{name}]\naddress = "{address}"\nforward = "nat"\ndrain_timeout = "0s"\nservers = [{servers}]\n'


def start_unbound(node, records=()):
    config = node.directory / "unbound.conf"
    config.write_text(UNBOUND + "".join(f'    local-data: "{record}"\n' for record in records))
    process = node.start("unbound", ["unbound", "-d", "-c", config])
    wait_for(lambda: "start of service" in process.output(), 20, "unbound runs")


def udp_socket(node, address, port=53):
    made = node.in_namespace(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    made.bind((address, port))
    made.settimeout(20)
    return made


def wait_log(director, text):
    wait_for(lambda: text in director.log(), 30, f"lvsd logs: {text}")


def answers_for(director, name):
    """Every answer that lvsd has taken for the name, in order."""
    return re.findall(rf" {re.escape(name)} is (\d.*) sequence=", director.log())


def wait_addresses(director, name, addresses):
    wait_for(
        lambda: set(director.servers(name)) == {f"{each}:80" for each in addresses},
        30,
        f"{name} has its {len(addresses)} servers",
        0.2,
    )


def test_each_line_of_hosts_gives_a_server(node):
    hosts = "".join(f"192.0.2.{n} pool1.example.org web{n}\n" for n in range(11, 25))
    director = Director(node, service("s", "pool1.example.org", "web20")).start(hosts=hosts)
    wait_addresses(director, "s", [f"192.0.2.{n}" for n in range(11, 25)])


@pytest.mark.parametrize("routes", ["", 'routes = [{ path = "/admin/", respond = 403 }]'], ids=["tcp", "default_route"])
def test_a_port_and_localhost_are_enough(node, tmp_path, routes):
    """`localhost` has addresses of both families, and the server listens on only one of them."""
    (tmp_path / "index.html").write_text("hello")
    node.start("server", ["python3", "-m", "http.server", "--bind", "127.0.0.1", "--directory", tmp_path, "8001"])

    def serves(address):
        return node.run(["curl", "-sm5", f"http://{address}/"], check=False).stdout == "hello"

    wait_for(lambda: serves("127.0.0.1:8001"), 30, "the server listens")
    text = f'[virtual_service.s]\naddress = ":8080"\nservers = ["localhost:8001"]\ncheck = "tcp"\n{routes}'
    director = Director(node, text).start(hosts="::1 localhost\n127.0.0.1 localhost\n")
    director.wait_servers("s", {"127.0.0.1:8001": "up"})
    wait_for(lambda: serves("127.0.0.1:8080") and serves("[::1]:8080"), 30, "clients of both families are served")
    assert director.status()["daemon"]["alerts"] == []

    # The port that lvsd itself has is no reason for a warning.
    node.run(["lvsd", "--check", "--strict", "--config", director.config])


def test_hundreds_of_rotating_records_give_servers_that_stay(node):
    """The responses do not fit into a datagram. Each reload asks for all names again, and `short` changes with it."""
    four, six = [f"10.1.{n // 250}.{n % 250 + 1}" for n in range(600)], [
        f"2001:db8::{n:x}" for n in range(0x1001, 0x1001 + 300)
    ]
    start_unbound(
        node, [f"pool.example.org. A {each}" for each in four] + [f"pool.example.org. AAAA {each}" for each in six]
    )
    text = service("s", "pool.example.org", "short") + service(
        "six", "pool.example.org", address=f"[{DIRECTOR.vip6}]:80"
    )
    director = Director(node, text).start(
        hosts="", resolv_conf="nameserver 127.0.0.1\nsearch none.example one.example\n"
    )
    wait_addresses(director, "s", [*four, "192.0.2.1"])
    wait_addresses(director, "six", [f"[{each}]" for each in six])
    for domain, address in (("two", "192.0.2.2"), ("one", "192.0.2.1"), ("two", "192.0.2.2")):
        director.resolv_conf.write_text(f"nameserver 127.0.0.1\nsearch {domain}.example\n")
        director.accept(text)
        wait_for(lambda: answers_for(director, "short")[-1] == address, 20, "the new resolv.conf counts")
    assert len(answers_for(director, "pool.example.org")) == 2


def test_an_ipv6_service_takes_no_ipv4_server(node):
    start_unbound(node)
    names = ("v4only.example.org", "mapped.example.org", "in-hosts")
    director = Director(node, service("s", *names, "none.example.org", address=f"[{DIRECTOR.vip6}]:80"))
    director.start(hosts="192.0.2.7 in-hosts\n", resolv_conf="nameserver 127.0.0.1\nsearch one.example\n")
    for name in names:
        wait_log(director, f"{name} is empty: it has no IPv6 address")
    wait_log(director, "none.example.org is empty: the name does not exist")
    assert director.servers("s") == {}


def providers(node):
    return set(node.pids()) & set(map(int, node.run(["pgrep", "-x", "lvsd-provider"], check=False).stdout.split()))


def answer(query, numbers):
    """The response to `query` with the addresses 192.0.2.N."""
    question = query[12 : query.index(b"\0", 12) + 5]
    records = b"".join(struct.pack("!HHHIH4B", 0xC00C, 1, 1, 0, 4, 192, 0, 2, n) for n in numbers)
    return query[:2] + struct.pack("!5H", 0x8180, 1, len(numbers), 0, 0) + question + records


def keep_serving(serve, *arguments):
    """Until the socket closes. If a response is late, lvsd asks again."""

    def run():
        with suppress(OSError):
            while True:
                with suppress(ConnectionError, ValueError):  # the resolver has left
                    serve(*arguments)

    threading.Thread(target=run, daemon=True).start()


def serve_udp(udp, numbers):
    query, sender = udp.recvfrom(512)
    udp.sendto(answer(query, numbers), sender)


def test_a_service_asks_its_own_name_servers(node):
    """One name has another address at each name server. Nothing listens on port 8609."""
    links = [udp_socket(node, "127.0.0.1"), udp_socket(node, "127.0.0.1", 8600), udp_socket(node, "127.0.0.2")]
    for number, link in enumerate(links, 11):
        keep_serving(serve_udp, link, [number])
    text = (
        service("usual", "app.consul", address=f"{DIRECTOR.vip}:81")
        + service("own", "app.consul")
        + "name_servers = {}\n"
    )
    director = Director(node, text.format(["127.0.0.1:8609", "127.0.0.1:8600"])).start(
        hosts="", resolv_conf="nameserver 127.0.0.1\n"
    )
    wait_addresses(director, "usual", ["192.0.2.11"])
    wait_addresses(director, "own", ["192.0.2.12"])
    director.accept(text.format(["127.0.0.1:8609"]))
    failure = "app.consul cannot be looked up at 127.0.0.1:8609, keeping 192.0.2.12"
    wait_log(director, failure)
    director.restart()
    wait_for(lambda: failure in director.log().partition("stopping for")[2], 30, "the next lvsd has the address")
    wait_for(lambda: director.evidence("host-name"), 30, "it has the alert")
    director.accept(text.format(["127.0.0.2"]))
    wait_addresses(director, "own", ["192.0.2.13"])
    wait_addresses(director, "usual", ["192.0.2.11"])
    director.reload(text.format(["consul:8600"]))
    wait_log(director, "expected an IP address")


def serve_tcp(listener, numbers):
    listener.settimeout(20)
    with listener.accept()[0] as connection, connection.makefile("rb") as stream:
        whole = answer(stream.read(int.from_bytes(stream.read(2), "big")), numbers)
        connection.sendall(struct.pack("!H", len(whole)) + whole)


def test_a_silent_name_server_is_passed_over_by_a_process_without_privileges(node):
    with udp_socket(node, "127.0.0.2") as silent, udp_socket(node, "127.0.0.3") as second:
        director = Director(node, service("s", "web.example.org"))
        director.start(hosts="", resolv_conf="nameserver 127.0.0.2\nnameserver 127.0.0.3\n")
        silent.recv(512)
        (pid,) = providers(node)
        status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
        assert status["Uid"].split() == ["65534"] * 4 and status["Groups"].split() == []
        assert (int(status["CapPrm"], 16), int(status["NoNewPrivs"])) == (0, 1)
        keep_serving(serve_udp, second, [8, 7])  # this server has no TCP
        wait_addresses(director, "s", ["192.0.2.7", "192.0.2.8"])


@pytest.mark.full  # lvsd waits for only 3 s
def test_an_lvsd_that_waits_for_its_first_lookups_is_not_called_well(node):
    director = Director(node, service("s", "web.example.org")).start(hosts="192.0.2.7 web.example.org\n")
    wait_for(
        lambda: "TCP " in (director.state / "handoff").read_text("latin-1"), 20, "the next lvsd has a server to lose"
    )
    director.die()
    with udp_socket(node, "127.0.0.1"):
        director.start(hosts="", resolv_conf="nameserver 127.0.0.1\n")
        screen = wait_for(director.screen, 20, "lvsd answers")
    assert "lvsd is starting" in screen and "has no virtual router" not in screen


def test_a_server_that_sends_a_few_addresses_by_udp_is_asked_by_tcp(node):
    with udp_socket(node, "127.0.0.1") as udp, node.in_namespace(
        lambda: socket.create_server(("127.0.0.1", 53))
    ) as tcp:
        keep_serving(serve_udp, udp, [30, 20, 40])
        keep_serving(serve_tcp, tcp, range(1, 51))
        director = Director(node, service("s", "web.example.org")).start(hosts="", resolv_conf="nameserver 127.0.0.1\n")
        wait_addresses(director, "s", [f"192.0.2.{n}" for n in range(1, 51)])


@pytest.mark.long
def test_a_lookup_without_any_answer_ends(node):
    with udp_socket(node, "127.0.0.1"):
        director = Director(node, service("s", "web.example.org")).start(hosts="", resolv_conf="nameserver 127.0.0.1\n")
        wait_log(director, "web.example.org cannot be looked up, so it gives no server: no name server gave a response")
