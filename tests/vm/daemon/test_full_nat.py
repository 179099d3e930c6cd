# SPDX-License-Identifier: GPL-2.0-or-later
"""`forward = "fullnat"` with servers that have no route through the directors. test_bundled_full_nat.py runs these tests
on our own module, and adds those that only it can pass."""

import json
import os
import shutil
import socket
import struct
import threading
from contextlib import suppress

import pytest

from labkit import ipsec
from labkit.director import Director
from labkit.health import lvsctl_of
from labkit.ipvs_modules import is_ours
from labkit.paths import ROOT
from labkit.topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from labkit.waiting import wait_for
from netns.proxy import test_cases as cases

LAB = {"timeout": 900}

VIP, VIP6 = "192.0.2.10", "2001:db8::10"


def lan(number: int) -> Link:
    return Link("lan", (f"192.0.2.{number}/24", f"2001:db8::{number}/64"))


def inside(number: int) -> Link:
    return Link("inside", (f"10.0.0.{number}/24",))


def far(number: int) -> Link:
    return Link("far", (f"198.51.100.{number}/24",))


def site(directors: int = 1) -> Topology:
    """s1 and s2 are on a network of the directors and have no gateway, s3 is beside the client, s4 behind a router."""
    sysctls = {} if is_ours() else {"net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1}
    nodes = [
        Node(f"d{n}", DIRECTOR, (lan(1 + n), inside(1 + n)), routes=("default via 192.0.2.1",), sysctls=sysctls)
        for n in range(1, directors + 1)
    ]
    nodes += [
        Node("s1", SERVER, (inside(11),)),
        Node("s2", SERVER, (inside(12),)),
        Node("s3", SERVER, (lan(13),)),
        Node("s4", SERVER, (far(14),), routes=("default via 198.51.100.1",)),
        Node("r1", "router", (lan(1), far(1)), sysctls={"net.ipv4.ip_forward": 1}),
        Node("c1", CLIENT, (lan(200),)),
    ]
    return Topology(("lan", "inside", "far"), tuple(nodes))


def router(more: str = "", priority: int = 100) -> str:
    return (
        f'[virtual_router.web]\ninterface = "eth0"\nvrid = 51\nadvert_interval = "200ms"\npriority = {priority}\n'
        f'addresses = ["{VIP}/24", "{VIP6}/64"{more}]\n'
    )


def service(name: str, address: str, server: str, more: str = "") -> str:
    return f'[virtual_service.{name}]\naddress = "{address}"\nforward = "fullnat"\nservers = ["{server}"]\n{more}\n'


@pytest.fixture
def serve():
    """serve(node) answers on TCP and UDP port 7 with the address of the peer, after each question mark."""
    sockets = []

    def background(function, *arguments):
        def quietly():
            with suppress(OSError):
                function(*arguments)

        threading.Thread(target=quietly, daemon=True).start()

    def session(peer, source):
        sockets.append(peer)
        with peer:
            while data := peer.recv(4096):
                if data.endswith(b"?"):
                    peer.sendall(source[0].removeprefix("::ffff:").encode())

    def accept(listener):
        while True:
            background(session, *listener.accept())

    def answer(udp):
        while source := udp.recvfrom(100)[1]:
            udp.sendto(source[0].removeprefix("::ffff:").encode(), source)

    def start(node):
        tcp = node.in_namespace(lambda: socket.create_server(("::", 7), family=socket.AF_INET6, dualstack_ipv6=True))
        udp = node.in_namespace(lambda: socket.socket(socket.AF_INET6, socket.SOCK_DGRAM))
        udp.bind(("::", 7))
        sockets.extend((tcp, udp))
        background(accept, tcp)
        background(answer, udp)

    yield start
    for each in sockets:  # a thread that waits on a socket would keep its namespace, and so the module
        with suppress(OSError):
            each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # so would an unanswered FIN
            each.shutdown(socket.SHUT_RDWR)
        each.close()


def connect(node, address: str, port: int, kind: int = socket.SOCK_STREAM) -> socket.socket:
    session = node.in_namespace(lambda: socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
    session.settimeout(20)
    session.connect((address, port))
    return session


def source_of(session: socket.socket, message: bytes = b"") -> str:
    session.sendall(message + b"?")
    return session.recv(100).decode()


def seen_from(node, address: str, port: int, kind: int = socket.SOCK_STREAM) -> str:
    with connect(node, address, port, kind) as session:
        return source_of(session)


def page(node, timeout: float) -> str:
    with node.in_namespace(
        lambda: socket.create_connection((VIP, 80), timeout)
    ) as session, session.makefile() as response:
        session.sendall(b"GET / HTTP/1.0\r\n\r\n")
        return response.read().partition("\n\n")[2]


def alerts(director) -> set[str]:
    return {each["kind"] for each in director.status()["daemon"]["alerts"]} - {"alone", "sync-exposed"}


def master(node, config: str) -> Director:
    if not is_ours():  # the first table would make the kernel run modprobe 60 times, which is slow in the emulator
        node.run(
            "modprobe -qa nft_chain_nat nft_ct nft_fib_inet nft_masq nft_nat nft_connlimit nft_reject_inet".split()
        )
    director = Director(node, config).start()
    director.wait_routers("master", 60)  # the first start in a machine reads all programs from the busy host
    return director


def test_the_file_of_the_readme_works_and_nat_says_why_it_does_not(make_cluster):
    cluster = make_cluster(site())
    for name in ("s1", "s2"):
        cluster[name].serve("web", "0.0.0.0:80")
    first = (ROOT / "docs/first.toml").read_text()
    cluster["d1"].sysctl({"net.ipv4.ip_forward": 1})
    director = master(cluster["d1"], first + 'forward = "nat"\n')
    director.wait_servers("web", {"10.0.0.11:80": "up", "10.0.0.12:80": "up"})

    def screen_after_a_request() -> str:
        with pytest.raises(TimeoutError):
            page(cluster["c1"], 1.5)
        return " ".join(director.screen().split())

    wait_for(lambda: 'set forward = "fullnat"' in screen_after_a_request(), 60, "status names full NAT")
    assert not alerts(director), "one client pages nobody"

    director.accept(first + 'forward = "fullnat"\n')
    if not is_ours():  # earlier requests would fail, and raise the alert again
        wait_for(lambda: "masquerade" in cluster["d1"].run(["nft", "list", "ruleset"]).stdout, 60, "nft has run", 1)
    wait_for(lambda: page(cluster["c1"], 2) in ("s1\n", "s2\n"), 20, "a server answers")
    wait_for(lambda: not alerts(director), 20, "no alert")
    assert "connections will not survive a failover" in director.screen()
    assert "full NAT: from 10.0.0.2;" in director.screen("web")


def test_servers_stand_anywhere(make_cluster, serve):
    cluster = make_cluster(site())
    for name in ("s1", "s3", "s4"):
        serve(cluster[name])
    director = master(
        cluster["d1"],
        router(', "10.0.0.1/24 dev eth1", "10.0.0.5/24 dev eth1"')
        + "".join(
            (
                service("inside", f"{VIP}:1", "10.0.0.11:7"),
                service("beside", f"{VIP}:2", "192.0.2.13:7"),
                service("far", f"{VIP}:3", "198.51.100.14:7"),
                service("udp", f"{VIP}:4", "10.0.0.11:7", 'protocol = "udp"'),
                service("six", f"[{VIP6}]:5", "[2001:db8::13]:7"),
                service("mixed", f"[{VIP6}]:6", "10.0.0.11:7"),
                service("two", f"{VIP}:8", "10.0.0.11:7", 'source_addresses = ["10.0.0.1", "10.0.0.5"]'),
                service("ports", "10.0.0.5:0", "192.0.2.13", 'persistence = "1m"'),
            )
        ),
    )
    client = cluster["c1"]
    back, front, front6 = ("10.0.0.1", VIP, VIP6) if is_ours() else ("10.0.0.2", "192.0.2.2", "2001:db8::2")
    assert [seen_from(client, VIP, port) for port in (1, 2, 3)] == [back, front, front]
    assert seen_from(client, VIP, 4, socket.SOCK_DGRAM) == back
    assert seen_from(client, VIP6, 5) == front6
    assert seen_from(client, VIP6, 6) == "10.0.0.2"
    assert {seen_from(client, VIP, 8) for _ in range(20)} == {"10.0.0.1", "10.0.0.5"}
    assert seen_from(cluster["s1"], "10.0.0.5", 7) == front
    assert seen_from(cluster["s3"], VIP, 2) == front, "a server as its own client"
    assert seen_from(cluster["d1"], VIP, 1).startswith("10.0.0."), "the director as a client"
    assert not alerts(director)
    assert ("the kernel's IPVS module and nftables" in director.screen()) != is_ours()
    assert "10.0.0.11:7" in cluster["d1"].run(["ipvsadm", "-Lnc"]).stdout
    cluster["d1"].run(["sh", "-c", "nft list ruleset | unshare --net nft -f -"])  # as a saved firewall at the next boot


@pytest.mark.parametrize("version", (4, 6))
def test_requests_and_the_resets_of_lvsd_obey_ipsec(make_cluster, serve, version):
    cluster = make_cluster(site())
    serve(cluster["s3"])
    vip, ends = {4: (VIP, (f"{VIP}:80", "192.0.2.13:7")), 6: (VIP6, (f"[{VIP6}]:80", "[2001:db8::13]:7"))}[version]
    config = router() + service("web", *ends, f'source_addresses = ["{vip}"]\ndrain_timeout = "1s"')
    director = master(cluster["d1"], config)
    wait_for(lambda: seen_from(cluster["c1"], vip, 80) == vip, 60, "the service works")

    leg = ipsec.Leg(cluster["d1"], vip, cluster["s3"], cluster["s3"].address(version), socket.IPPROTO_TCP)
    with ipsec.protected(leg), connect(cluster["c1"], vip, 80) as session:
        assert source_of(session) == vip
        director.accept(config.replace(':7"', ':8"'))
        with pytest.raises(ConnectionResetError):
            session.recv(1)
        wait_for(
            lambda: not cluster["s3"].run(["ss", "-Htn", "state", "established"]).stdout,
            30,
            "the server's end is reset",
        )


def test_a_session_outlives_reloads_and_a_restart(make_cluster, serve):
    cluster = make_cluster(site())
    serve(cluster["s3"])
    config = router() + service("web", f"{VIP}:80", "192.0.2.13:7", 'check = { kind = "tcp", via = "service" }')
    director = master(cluster["d1"], config)
    director.wait_servers("web", {"192.0.2.13:7": "up"})

    def ruleset():
        return cluster["d1"].run(["nft", "list", "ruleset"]).stdout

    if not is_ours():
        cluster["d1"].run(["nft", "flush", "ruleset"])
        wait_for(lambda: "lvsd has repaired it" in director.log(), 10, "the repair")
    assert ("lvsd_fullnat" in ruleset()) != is_ours()
    usual, other = (VIP, "192.0.2.2") if is_ours() else ("192.0.2.2", VIP)
    with connect(cluster["c1"], VIP, 80) as session:
        assert source_of(session) == usual
        director.restart().wait_routers("master")
        assert source_of(session) == usual
        director.accept(config + f'source_addresses = ["{other}"]\n')
        wait_for(lambda: seen_from(cluster["c1"], VIP, 80) == other, 10, "new connections have the new source")
        director.accept(config.replace("fullnat", "nat"))
        wait_for(lambda: "goto source" not in ruleset(), 10, "the rules are gone")
        assert source_of(session) == usual
    assert director.stop() == 0
    assert ruleset() == ""
    assert cluster["d1"].run(["sysctl", "-n", "net.ipv4.vs.conntrack"]).stdout == "0\n"


@pytest.mark.long(unless=["v2", "default"])
@pytest.mark.parametrize("version, in_kernel", [("v1", True), ("v2", True), ("v2", False)], ids=["v1", "v2", "default"])
def test_nginx_and_its_checks_get_the_proxy_header(make_cluster, version, in_kernel):
    cluster = make_cluster(site())
    server = cluster["s1"]
    settings = server.directory / "nginx.conf"
    settings.write_text(
        f"daemon off; master_process off; pid {server.directory}/pid; events {{}}\n"
        "http { access_log off; server { listen 80 proxy_protocol; return 200 $proxy_protocol_addr; } }\n"
    )
    server.start("nginx", ["nginx", "-e", "stderr", "-c", settings])
    checks = 'checks = [{ kind = "http", interval = "500ms" }, { kind = "http", interval = "500ms", via = "service" }]'
    header = f'proxy_protocol = "{version}"\n' + "proxy_protocol_in_kernel = true\n" * in_kernel
    director = master(cluster["d1"], router() + service("web", f"{VIP}:80", "10.0.0.11:80", header + checks))
    director.wait_servers("web", {"10.0.0.11:80": "up"})
    assert cluster["c1"].run(["curl", "-sm", "20", f"http://{VIP}/"]).stdout == "192.0.2.200"
    assert ("lvsd-proxy serves it" in director.screen()) != (is_ours() and in_kernel)
    assert not alerts(director), json.dumps(director.status()["daemon"]["alerts"])


@pytest.mark.long
def test_one_packet_gets_its_responses(make_cluster, serve):
    """The two servers see different source addresses."""
    cluster = make_cluster(site())
    serve(cluster["s1"])
    serve(cluster["s3"])
    director = master(
        cluster["d1"],
        router()
        + service(
            "dns", f"{VIP}:53", '10.0.0.11:7", "192.0.2.13:7', 'protocol = "udp"\nscheduler = "rr"\none_packet = true'
        ),
    )
    wait_for(
        lambda: is_ours() or "lvsd_fullnat" in cluster["d1"].run(["nft", "list", "tables"]).stdout,
        60,
        "nftables has the table",
        0.5,
    )
    with connect(cluster["c1"], VIP, 53, socket.SOCK_DGRAM) as session:
        assert len({source_of(session) for _ in range(4)}) == (2 if is_ours() else 1)
    assert ("`one_packet` is off" in director.screen()) != is_ours()
    assert "one_packet" not in cluster["d1"].run(["lvsd", "--check", "--config", director.config]).stderr


def test_a_director_waits_for_a_slow_nft_and_recovers_without_one(make_cluster, serve):
    cluster = make_cluster(site())
    serve(cluster["s1"])
    node, config = cluster["d1"], router() + service("web", f"{VIP}:80", "192.0.2.13:7")
    real, gate = shutil.copy("/usr/sbin/nft", node.directory), node.directory / "gate"
    os.mkfifo(gate)
    slow = node.directory / "slow"
    slow.write_text(f'#!/bin/sh\n[ ! -p {gate} ] || cat {gate}\n[ ! -f {gate} ] && exec {real} "$@"\n')
    slow.chmod(0o755)
    node.run(["mount", "--bind", slow, "/usr/sbin/nft"])
    try:
        director = Director(node, config).start()
        wait_for(lambda: "ipvs-applied" in director.log() and director.status()["services"], 20, "IPVS has the table")
        assert "web is backup" not in director.log()
        with open(gate, "w"):
            gate.unlink()
        director.wait_routers("master")
        os.mkfifo(gate)
        director.accept(config.replace("192.0.2.13", "10.0.0.11"))
        director.wait_servers("web", {"10.0.0.11:7": "up"})
        assert seen_from(cluster["c1"], VIP, 80) == "10.0.0.2", "a new server does not wait for nft"
        with open(gate, "w"):
            gate.unlink()
        gate.touch()
        director.accept(config.replace(":7", ":8").replace(":80", ":81"))
        wait_for(lambda: "self-check" in alerts(director), 20, "nft fails")
        director.accept(config.replace("fullnat", "nat"))
        wait_for(lambda: not alerts(director), 20, "nothing needs nft")
    finally:
        node.run(["umount", "-l", "/usr/sbin/nft"])


def test_the_setups_that_come_from_haproxy(make_cluster):
    cases.check_cluster_api(make_cluster, cases.CLUSTER_API.replace('"proxy"', '"fullnat"'))
    director = cases.check_sni_default(
        make_cluster, cases.SNI_DEFAULT.replace("routes =", 'late_binding = "on"\nroutes =')
    )
    assert ("late binding: used full NAT: from" in " ".join(director.screen("tls").split())) == is_ours()


def test_the_directors_are_servers_themselves(make_cluster, serve):
    """As with a Kubernetes API. The backup has the connection in its own table, too."""
    cluster = make_cluster(site(directors=2))
    services = service("own", f"{VIP}:1", "192.0.2.2:7") + service("other", f"{VIP}:2", "192.0.2.3:7")
    for name in ("d1", "d2"):
        serve(cluster[name])
    first = master(cluster["d1"], router(priority=150) + services)
    Director(cluster["d2"], router() + services).start().wait_routers("backup")
    for client in ("c1", "d1", "d2"):
        for port in (1, 2):
            with connect(cluster[client], VIP, port) as session:
                at = f"{session.getsockname()[0]}:{session.getsockname()[1]} "
                wait_for(
                    lambda: source_of(session) and at in cluster["d2"].run(["ipvsadm", "-Lnc"]).stdout,
                    20,
                    f"the backup knows the connection of {client} to port {port}",
                )
                assert source_of(session), (client, port)
    with connect(cluster["c1"], VIP, 2):
        wait_for(
            lambda: first.status()["services"][1]["active_connections"] and "backup, ready" in first.screen(),
            20,
            "d2 is ready",
        )
        assert ("connections of other can break" in lvsctl_of(first)[1]("switchover").stderr) != is_ours()


def test_the_default_follows_the_host_and_cuts_no_connection(make_cluster, serve):
    cluster = make_cluster(site())
    node, client = cluster["d1"], cluster["c1"]
    serve(cluster["s1"])
    address, source = "192.0.2.2", "10.0.0.2"
    web = f'[virtual_service.web]\naddress = "{address}:80"\nservers = ["10.0.0.11:7"]\n'

    def method_of(director) -> str:
        wait_for(
            lambda: director.servers("web") and seen_from(node, address, 80) == source,
            90,
            "a client on the director is served",
        )
        return director.status()["services"][0]["forward"]

    node.sysctl({"net.ipv4.ip_forward": 0})
    director = Director(node, web).start()
    method = "fullnat" if is_ours() else "proxy"
    assert method_of(director) == method
    assert ("needs IP forwarding" in director.screen("web")) != is_ours()

    with connect(client, address, 80) as session:
        assert source_of(session) == source
        node.sysctl({"net.ipv4.ip_forward": 1})
        director.accept(web + 'scheduler = "rr"\n')
        assert method_of(director) == method
        assert method_of(director.restart()) == method
        assert source_of(session) == source

    assert director.stop() == 0
    director.config.write_text(web + web.replace("web", "udp") + 'protocol = "udp"\n')
    assert method_of(director.start()) == "fullnat"
    assert seen_from(client, address, 80) == seen_from(client, address, 80, socket.SOCK_DGRAM) == source
    assert not alerts(director)
