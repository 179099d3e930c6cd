# SPDX-License-Identifier: GPL-2.0-or-later
"""The PROXY header of full NAT in our module: real servers, loss, and clients that are unusual or hostile."""

import shutil
import socket
import struct
from contextlib import closing

import pytest

from kmod.vm import wire
from labkit import fullnat
from labkit.cluster import Cluster
from labkit.fullnat import VIP, WITH_HEADER, carries, connect, greeting_of, header_of, rules
from labkit.late import receive
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "timeout": 900}

SYN, ACK = wire.SYN, wire.ACK
every_header = pytest.mark.parametrize("version, proxy", [(4, 1), (4, 2), (6, 1), (6, 2)])

NGINX = """daemon off; master_process off; pid {folder}/nginx.pid; error_log stderr; events {{}}
http {{ access_log off; server {{ listen [::]:81 ipv6only=off proxy_protocol; return 200 "$proxy_protocol_addr $proxy_protocol_port"; }} }}
"""
HAPROXY = """global
    nbthread 1
    maxconn 50
frontend site
    mode http
    timeout client 30s
    bind :::82 v4v6 accept-proxy
    http-request return status 200 content-type text/plain lf-string "%[src] %[src_port]"
"""
POSTFIX = """compatibility_level = 3.6
queue_directory = {folder}/queue
data_directory = {folder}/data
myhostname = mail.example.org
alias_maps =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_upstream_proxy_protocol = haproxy
smtpd_delay_reject = no
smtpd_client_restrictions = reject
"""
POSTFIX_MASTER = "25 inet n - n - - smtpd\nproxymap unix - - n - - proxymap\nanvil unix - - n - 1 anvil\n"


@pytest.fixture(scope="module")
def site():
    with Cluster(fullnat.LAYOUT) as cluster, closing(fullnat.Site(cluster)) as made:
        yield made


@pytest.fixture(scope="module")
def real_servers(site):
    node, folder = site["s2"], site["s2"].directory
    for name, text in (
        ("nginx.conf", NGINX),
        ("haproxy.cfg", HAPROXY),
        ("main.cf", POSTFIX),
        ("master.cf", POSTFIX_MASTER),
    ):
        (folder / name).write_text(text.format(folder=folder))
    for name in ("queue/pid", "queue/private", "data"):
        (folder / name).mkdir(parents=True)
        shutil.chown(folder / name, "postfix")
    node.start("nginx", ["nginx", "-c", folder / "nginx.conf"])
    node.start("haproxy", ["haproxy", "-f", folder / "haproxy.cfg"])
    node.start("postfix", ["sh", "-c", f"/usr/lib/postfix/sbin/master -d -c {folder}; echo ended"])
    wait_for(
        lambda: all(f":{port} " in node.run(["ss", "-ltn"]).stdout for port in (25, 81, 82)), 90, "the servers listen"
    )


@every_header
def test_real_servers_know_the_client(site, real_servers, version, proxy):
    """Postfix speaks first, and names the client that it rejects."""
    for port in (81, 82):
        with connect(site["c1"], *site.service(version, f"s2:{port}", proxy=proxy)) as session:
            session.sendall(b"GET / HTTP/1.0\r\n\r\n")
            assert receive(session, 1000).decode().endswith("\r\n\r\n{} {}".format(*session.getsockname())), port
    with connect(site["c1"], *site.service(version, "s2:25", proxy=proxy)) as session:
        assert f"[{session.getsockname()[0]}]" in session.recv(1000).decode()


@pytest.mark.short
@every_header
def test_the_header_is_exact_wherever_client_and_server_are(site, version, proxy):
    for server in ("s1", "d1"):
        where = site.service(version, server, proxy=proxy)
        for client in ("c2", "d1"):
            with connect(site[client], *where) as session:
                assert greeting_of(session).header == header_of(session, proxy) and carries(session, 50_000)


LOSSES = {
    "header": ("input", f"tcp dport {WITH_HEADER} tcp flags & psh == psh @th,256,40 0x50524f5859"),
    "SYN-ACK": ("output", f"tcp sport {WITH_HEADER} tcp flags & syn == syn"),
    "its ACK": ("output", f"tcp sport {WITH_HEADER} tcp flags == ack"),
}


@pytest.mark.parametrize("first", ("server", "client", "FIN"))
@pytest.mark.parametrize("lost", LOSSES)
def test_a_loss_in_the_beginning_is_repaired(site, lost, first):
    hook, match = LOSSES[lost]
    with rules(site["s1"], hook, f"{match} numgen inc mod 1000 == 0 counter drop") as listed, connect(
        site["c1"], *site.service(4, "s1", proxy=1)
    ) as session:
        header, data = header_of(session, 1), bytes(range(256)) * 20 * (first == "client")
        session.sendall(data)
        if first == "FIN":
            session.shutdown(socket.SHUT_WR)
        assert greeting_of(session).header == header and receive(session, len(data)) == data
        assert "packets 1 " in listed()


def test_bytes_come_through_loss_in_both_directions(site):
    with rules(site["r1"], "forward", "meta l4proto tcp numgen inc mod 23 == 0 drop"), connect(
        site["c2"], *site.service(6, "s1", proxy=2)
    ) as session:
        assert greeting_of(session).header == header_of(session, 2) and carries(session, 500_000)


def test_data_in_a_syn_and_multipath_tcp_come_behind_the_header(site):
    where, multipath, without_cookies = site.service(4, "s1", proxy=2), 262, 0x607
    for name in ("c1", "s1"):
        site[name].sysctl({"net.ipv4.tcp_fastopen": without_cookies})
    with closing(fullnat.open_socket(site["s1"], 4, bound=("", 83))) as listener, fullnat.open_socket(
        site["c1"]
    ) as session:
        listener.listen()
        session.settimeout(None)
        session.sendto(b"early", socket.MSG_FASTOPEN, site.service(4, "s1:83", proxy=2))
        with listener.accept()[0] as served:
            assert receive(served, 33) == bytes.fromhex(header_of(session, 2)) + b"early"
    for name in ("c1", "s1"):
        site[name].sysctl({"net.ipv4.tcp_fastopen": 1})
    with site["c1"].in_namespace(lambda: socket.socket(proto=multipath)) as session:
        session.connect(where)
        assert greeting_of(session).header == header_of(session, 2) and carries(session, 1000)


def test_a_persistent_client_uses_its_port_again(site):
    where = site.service(4, "s1", proxy=1, flags=fullnat.PERSISTENT)
    for _ in range(3):
        with connect(site["c1"], *where, bound=("", 5000)) as session:
            session.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            assert greeting_of(session).header == header_of(session, 1)


def test_a_client_that_has_lost_its_connection_uses_the_port_again(site):
    """The server gets one SYN for each connection, and none through the entry of the first."""
    where, repair = site.service(4, "s1", proxy=1), 19  # TCP_REPAIR: the socket closes without a segment
    with rules(
        site["s1"],
        "input",
        f"tcp dport {WITH_HEADER} tcp flags & syn == syn tcp option maxseg exists ip saddr {VIP[4]} counter",
    ) as listed:
        with connect(site["c1"], *where, bound=("", 5002)) as session:
            first = greeting_of(session).port
            assert carries(session, 10)
            session.setsockopt(socket.IPPROTO_TCP, repair, 1)
        with connect(site["c1"], *where, bound=("", 5002)) as session:
            seen = greeting_of(session)
            assert seen.header == header_of(session, 1) and seen.port != first and "packets 2 " in listed()


def test_a_client_cannot_write_the_header(site):
    """The true header is lost, and the client offers its own for the same sequence numbers."""
    where, client, isn = site.service(4, "s1", proxy=1), site["c1"].address(), 20
    true = f"PROXY TCP4 {client} {VIP[4]} 5001 {where[1]}\r\n".encode()
    forged = true.replace(client.encode(), b"10.66.6.206")
    with rules(site["c1"], "output", "tcp flags & rst == rst drop"), site["c1"].in_namespace(
        lambda: socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_TCP)
    ) as raw:
        raw.settimeout(30)

        def send(flags: int, seq: int, ack: int = 0, data: bytes = b"") -> None:
            raw.sendto(
                wire.ip4(client, VIP[4], wire.tcp(5001, where[1], flags, seq % 2**32, ack % 2**32, data))[20:],
                (VIP[4], 0),
            )

        def answer() -> tuple[int, int, bytes]:
            while struct.unpack_from("!H", packet := raw.recv(2000), 22) != (5001,):
                pass
            return *struct.unpack_from("!II", packet, 24), packet[20 + (packet[32] >> 4) * 4 :]

        with rules(site["s1"], "input", f"@th,{8 * (20 + len('PROXY TCP4 10.'))},16 0x3737 counter drop") as listed:
            send(SYN, isn, data=forged)
            theirs, acknowledged, _ = answer()
            assert acknowledged == isn + 1
            for at, data in ((-len(true), forged), (-len(true) - 10, bytes(10) + forged + b"more")):
                send(ACK, isn + 1 + at, theirs + 1, data)
            wait_for(lambda: "packets 2 " in listed(), 10, "each has become the true header")
        send(ACK, isn + 1, theirs + 1)
        while not (data := answer()[2]):
            pass
        assert true.hex().encode() in data
