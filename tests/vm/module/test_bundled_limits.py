# SPDX-License-Identifier: GPL-2.0-or-later
"""Our module with single packets: what the FTP helper believes, how much room large entries take, which merged packets enter
a tunnel as they are, and what the old socket options allow. The cases `sockopt_*` of tests/kmod/vm compare the replies of these
options with stock."""

import errno
import re
import socket
import struct
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from kmod.vm import stage
from kmod.vm.attacks import Field
from kmod.vm.case import GRE, GUE, IPIP, TUNNEL, VIP, VIP6
from kmod.vm.wire import ACK, SYN, fold, ip, pseudo, tcp, udp
from labkit.waiting import wait_for

LAB = {"kernels": ["6.1", "6.12", "new"], "ipvs": "bundled", "memory": 2048}
CLIENT, SERVER = stage.CLIENTS[0], stage.SERVERS[0]
FAMILIES = pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])


@pytest.fixture
def field():
    subprocess.run(["modprobe", "ip_vs"], check=True)
    made = Field("guards", stage.World(), "")
    yield made
    made.ipvsadm("-C")
    made.director.close()


def ends(six: bool) -> tuple[str, str, str]:
    """The client, the virtual address and the server."""
    return (stage.CLIENTS6[0], VIP6, stage.SERVERS6[0]) if six else (CLIENT, VIP, SERVER)


# ---- FTP


@pytest.fixture(scope="module")
def helper():
    """conftest.py unloads it after each file."""
    subprocess.run(["modprobe", "ip_vs_ftp", "ports=21,2121"], check=True)


class Control:
    """A control connection after its handshake. The server listens on port 2100."""

    def __init__(self, field: Field, six: bool = False):
        self.field, self.header = field, 40 if six else 20
        self.client, self.vip, self.server = ends(six)
        field.cluster(("tcp", self.vip, 21), [self.server], target=2100)
        self.connect(1000, 5000)

    def connect(self, client_isn: int, server_isn: int) -> None:
        self.field.send(ip(self.client, self.vip, tcp(4000, 21, SYN, seq=client_isn)))
        self.field.reply(ip(self.server, self.client, tcp(2100, 4000, SYN | ACK, seq=server_isn, ack=client_isn + 1)))
        self.client_next, self.server_next, self.received = client_isn + 1, server_isn + 1, server_isn + 1
        self.command("")

    def command(self, text: str) -> None:
        """The server must see that all its bytes have arrived."""
        (packet,) = self.field.send(
            ip(self.client, self.vip, tcp(4000, 21, ACK, self.client_next, self.received, text.encode()))
        )
        self.client_next += len(text)
        assert struct.unpack_from("!I", packet, self.header + 8)[0] == self.server_next

    def reply(self, text: str) -> str:
        """Returns the text that the client gets, which must follow the text before it."""
        (packet,) = self.field.reply(
            ip(self.server, self.client, tcp(2100, 4000, ACK, self.server_next, self.client_next, text.encode()))
        )
        assert struct.unpack_from("!I", packet, self.header + 4)[0] == self.received
        self.server_next += len(text)
        self.received += len(packet) - self.header - 20
        return packet[self.header + 20 :].decode()

    def expected(self) -> list[tuple[int, int]]:
        """The client's port and the virtual port of each expected data connection; 0 stands for any."""
        ports = [(int(words[2], 16), int(words[4], 16)) for words in self.field.connections()]
        return [pair for pair in ports if 0 in pair]


@pytest.mark.parametrize("flags, data", [(SYN, b""), (ACK, b""), (ACK, b"x")], ids=["syn", "ack", "data"])
@pytest.mark.short(only=["data"])
def test_a_stray_segment_does_not_disturb_an_ftp_session(helper, field, flags, data):
    control = Control(field)
    for _ in range(2):
        control.command("PASV\r\n")
        assert control.reply("227 OK (0,0,0,0,200,1)\r\n") == "227 OK (192,0,2,1,200,1)\r\n"
        field.send(ip(CLIENT, VIP, tcp(4000, 21, flags, seq=1 << 30, data=data)))
    control.command("PORT 10,0,0,10,200,2\r\n")
    assert control.expected() == [(51202, 0)]


def test_a_new_ftp_session_from_the_same_port_has_no_offsets(helper, field):
    control = Control(field)
    control.command("PASV\r\n")
    control.reply("227 OK (0,0,0,0,200,1)\r\n")
    control.connect(900_000, 700_000)
    assert control.reply("220 ready\r\n") == "220 ready\r\n"


@FAMILIES
@pytest.mark.short
def test_ftp_opens_a_port_only_on_request(helper, field, six):
    control = Control(field, six)
    control.command("HELP\r\n")
    control.reply("229 OK (|||3306|)\r\n")
    assert control.expected() == []
    control.command("EPSV\r\n")
    control.reply("229 OK (|||50000|)\r\n")
    control.reply("229 OK (|||3306|)\r\n")
    assert control.expected() == [(0, 50000)]


def test_ftp_expects_no_connection_before_the_server_has_spoken(helper, field):
    control = Control(field)
    control.command("PORT 10,0,0,10,200,2\r\n")
    assert control.expected() == []
    control.reply("220 ready\r\n")
    assert control.expected() == [(51202, 0)]


def test_a_control_port_is_no_data_port(helper, field):
    control = Control(field)
    for port in (2121, 2100):
        control.command("EPSV\r\n")
        control.reply(f"229 OK (|||{port}|)\r\n")
        assert control.expected() == []
    # A connection from port 0 takes the virtual port 2120. It is no expected connection, and the next port is a control port.
    field.cluster(("tcp", VIP, 2120), [stage.SERVERS[1]])
    field.send(ip(CLIENT, VIP, tcp(0, 2120, SYN)))
    control.command("EPSV\r\n")
    assert control.reply("229 OK (|||2120|)\r\n") == "229 OK (|||2122|)\r\n"


# ---- conn_max


@pytest.mark.short
def test_a_sip_template_counts_as_three_connections(field):
    field.sysctl("conn_max", 90)
    assert field.ipvsadm(f"-A -u {VIP}:5060 -s rr -p 60 --pe sip --ops").returncode == 0
    field.dest(("udp", VIP, 5060), SERVER, 5060)
    field.send(
        *(
            ip(CLIENT, VIP, udp(5060, 5060, f"INVITE sip:a SIP/2.0\r\nCall-ID: {call:0255}\r\n\r\n".encode()))
            for call in range(100)
        )
    )
    templates = len(field.connections())
    assert 20 <= templates <= 30
    assert field.limits()["connections"] == 3 * templates


# ---- tunnels

TUNNELS = {
    "ipip": ((IPIP, 0, 0), 0),
    "gue": ((GUE, 6080, 1), 12),
    "gre": ((GRE, 0, 1), 8),
}  # the settings; the size of the header
UDP_SEGMENT = 103


@FAMILIES
@pytest.mark.parametrize("kind", TUNNELS)
@pytest.mark.short(only=["ipip-ipv4", "gue-ipv6"])
def test_only_plain_tcp_enters_a_tunnel_merged(field, six, kind):
    """The link takes merged packets, so a packet that leaves in segments was segmented by the module."""
    (client, vip, server), (tunnel, extra), header = ends(six), TUNNELS[kind], 40 if six else 20
    for protocol in ("tcp", "udp"):
        field.cluster((protocol, vip, 80), [server], method=TUNNEL, tunnel=tunnel)
    field.send(ip(client, vip, tcp(4000, 80, SYN)))
    (merged,) = field.send_gso(ip(client, vip, tcp(4000, 80, ACK, data=bytes(3000), partial=True)), 1000)
    assert len(merged) == 2 * header + extra + 20 + 3000

    pieces = [b"a" * 1000, b"b" * 1000, b"c" * 500]
    with field.director.inside():
        sender = socket.socket(socket.AF_INET6 if six else socket.AF_INET, socket.SOCK_DGRAM)
    with sender:
        sender.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, 1000)
        sender.sendto(b"".join(pieces), (vip, 80))
    inner = [packet[header + extra :] for packet in field.send()]
    assert [packet[header + 8 :] for packet in inner] == pieces
    for packet in inner:
        source, target = (packet[8:24], packet[24:40]) if six else (packet[12:16], packet[16:20])
        assert fold(packet[header:], pseudo(source, target, socket.IPPROTO_UDP, len(packet) - header)) == 0xFFFF
        assert packet[7 if six else 8] == 63


def test_the_fast_path_segments_for_a_tunnel_too(field):
    """A client on the link sends two datagrams at once."""
    field.cluster(("udp", VIP, 80), [SERVER], method=TUNNEL)
    link = field.director.outside["cl"]
    mac = ":".join(f"{octet:02x}" for octet in stage.DIRECTOR_MAC["cl"])
    subprocess.run(
        f"ip addr add 10.0.0.99/24 dev {link} && ip neigh add 10.0.0.1 lladdr {mac} dev {link} && "
        f"ip route add {VIP} via 10.0.0.1",
        shell=True,
        check=True,
    )
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, 100)

        def merged_packet_is_fast() -> bool:
            sender.sendto(b"single", (VIP, 80))
            field.send()
            before = field.fast()
            sender.sendto(b"a" * 100 + b"b" * 100, (VIP, 80))
            assert [packet[48:] for packet in field.send()] == [b"a" * 100, b"b" * 100]
            return field.fast() > before

        wait_for(merged_packet_is_fast, 20, "a merged packet takes the fast path", interval=0.02)


# ---- the fast path


@pytest.mark.long
def test_the_fast_path_does_not_take_rtnl(field):
    tracing = Path("/sys/kernel/tracing")
    if not (tracing / "instances").exists():
        subprocess.run(["mount", "-t", "tracefs", "none", tracing], check=True)
    trace = tracing / "instances/lvs"
    trace.mkdir()
    try:
        (trace / "set_ftrace_filter").write_text("rtnl_lock lvs_fast_watch")
        (trace / "current_tracer").write_text("function")
        field.cluster(("udp", VIP, 80), [SERVER])
        wait_for(
            lambda: field.send(ip(CLIENT, VIP, udp(4000, 80)))
            and (trace / "trace").read_text().count(": lvs_fast_watch ") > 3,
            60,
            "the work item has run four times",
        )
        assert field.fast() and not re.search(r"rtnl_lock <-lvs_", (trace / "trace").read_text())
    finally:
        trace.rmdir()


# ---- socket options


@pytest.mark.short
def test_socket_options_read_and_do_not_write(field):
    get_info, set_flush = 1153, 1157
    field.cluster(("tcp", VIP, 80), [SERVER])
    with field.director.inside(), closing(socket.socket()) as asker:
        with pytest.raises(OSError) as refused:
            asker.setsockopt(socket.IPPROTO_IP, set_flush, b"")
        assert refused.value.errno == errno.EOPNOTSUPP
        version, _, services = struct.unpack("III", asker.getsockopt(socket.IPPROTO_IP, get_info, 12))
    assert (version, services) == (0x010201, 1)
