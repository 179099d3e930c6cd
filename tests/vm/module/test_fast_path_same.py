# SPDX-License-Identifier: GPL-2.0-or-later
"""Two ways, one result: the same random packets pass a director with the fast path and one without it. Their output
must be equal in bytes, order and device, and so must the states of their connections."""

import random
import struct
from contextlib import ExitStack

import pytest

import firewalls
from kmod.vm import stage
from kmod.vm.attacks import Field
from kmod.vm.case import DROUTE, MASQ, TUNNEL, VIP, VIP6
from kmod.vm.wire import ACK, DESTINATION, SYN, chunk, fragments4, fragments6, ip, padding_option, sctp, tcp, udp
from labkit.waiting import wait_for

LAB = {"ipvs": "bundled", "memory": 2048, "icount": True, "timeout": 1200}
METHODS = {"nat": MASQ, "dr": DROUTE, "tun": TUNNEL}
PLAIN = bytes(stage.VNET_HEADER)
IP = stage.VNET_HEADER + 14  # where it begins in a captured frame
TCP_PORT, UDP_PORT, SCTP_PORT = 4000, 4001, 4002
KINDS = (
    "usual",
    "usual",
    "ttl",
    "options",
    "fragments",
    "padded",
    "cut",
    "damaged",
    "partial",
    "gso",
    "no sum",
    "vlan",
    "large",
)


def ports(back: bool, port: int) -> tuple[int, int]:
    return (80, port) if back else (port, 80)


class Traffic:
    """One client and one server. `seen` gets what leaves the director after each step."""

    def __init__(self, field: Field, six: bool, method: int):
        self.field, self.six, self.method = field, six, method
        self.vip = VIP6 if six else VIP
        self.client = (stage.CLIENTS6 if six else stage.CLIENTS)[0]
        self.server = (stage.SERVERS6 if six else stage.SERVERS)[0]
        self.random = random.Random(f"{six}/{method}")
        self.seen: list = []
        for protocol in ("tcp", "udp", "sctp"):
            field.cluster((protocol, self.vip, 80), [self.server], method=method)

    def packet(self, back: bool, payload, **options) -> bytes:
        return (
            ip(self.server, self.client, payload, **options) if back else ip(self.client, self.vip, payload, **options)
        )

    def send(self, what: str, back: bool, *packets: bytes, header: bytes = PLAIN, edit=lambda frame: frame) -> None:
        director, link = self.field.director, "sa" if back else "cl"
        for packet in packets:
            director.inject(link, b"", header, edit(director.frame(link, packet)))
        self.seen.append((what, [(device, without_chance(bytes.fromhex(data))) for device, data in director.harvest()]))

    def connect(self, port: int) -> None:
        self.send("SYN", False, self.packet(False, tcp(port, 80, SYN)))
        if self.method == MASQ:
            self.send("SYN ACK", True, self.packet(True, tcp(80, port, SYN | ACK)))
        self.send("ACK", False, *[self.packet(False, tcp(port, 80, ACK))] * 2)

    def is_fast(self) -> bool:
        """Usual packets of TCP and UDP in each direction, which are not recorded. Do they all take the fast path?"""
        before, ways = self.field.fast(), (False, True) if self.method == MASQ else (False,)
        for back in ways:
            self.send(
                "",
                back,
                self.packet(back, tcp(*ports(back, TCP_PORT), ACK)),
                self.packet(back, udp(*ports(back, UDP_PORT))),
            )
            self.seen.pop()
        return self.field.fast() - before == 2 * len(ways)

    def flags(self) -> None:
        """Each combination meets a connection on the fast path."""
        for flags in range(64):
            port, back = 5000 + flags, self.method == MASQ and self.random.random() < 0.5
            self.connect(port)
            self.send(
                f"flags {flags}",
                back,
                *(self.packet(back, tcp(*ports(back, port), each)) for each in (ACK, flags, ACK)),
            )

    def step(self, kind: str) -> None:
        back, data = self.method == MASQ and self.random.random() < 0.4, self.random.randbytes(
            self.random.choice((0, 1, 200))
        )
        is_tcp = kind == "gso" or (kind != "no sum" and self.random.random() < 0.5)
        ends, network = ports(back, TCP_PORT if is_tcp else UDP_PORT), 40 if self.six else 20

        def made(data: bytes = data, partial: bool = False, **options) -> bytes:
            payload = tcp(*ends, ACK, data=data, partial=partial) if is_tcp else udp(*ends, data, partial=partial)
            return self.packet(back, payload, tos=self.random.choice((0, 3, 0xB8)), **options)

        packets, more = [made()], {}
        if kind == "ttl":
            packets = [made(ttl=ttl) for ttl in (0, 1, 2)]
        elif kind == "options":
            packets = [made(extensions=[(DESTINATION, padding_option())]) if self.six else made(options=b"\1" * 4)]
        elif kind == "fragments":
            packets = (fragments6 if self.six else fragments4)(made(bytes(300)), 160, self.random.randrange(1, 1 << 16))
        elif kind == "padded":
            more["edit"] = lambda frame: frame + b"\xee" * 6
        elif kind == "cut":  # within the transport header, and the IP header knows
            packets = [made(data=b"", total=network + 6 - (40 if self.six else 0))[: network + 6]]
        elif kind == "damaged":  # the sum of IPv4's header; a byte of IPv6's addresses
            packets = [packets[0][:10] + bytes([packets[0][10] ^ 1]) + packets[0][11:]]
        elif kind == "partial":
            packets, more["header"] = [made(partial=True)], struct.pack(
                "=BBHHHH", 1, 0, 0, 0, 14 + network, 16 if is_tcp else 6
            )
        elif kind == "gso":
            packets = [self.packet(back, tcp(*ends, ACK, data=bytes(3000), partial=True))]
            more["header"] = stage.gso_header(packets[0], self.random.choice((1000, 1470)))
        elif kind == "no sum":
            packets = [self.packet(back, udp(*ends, data, checksum=0))]
        elif kind == "vlan":  # 0 is only a priority; the director has no VLAN 7
            tag = struct.pack("!HH", 0x8100, self.random.choice((0x2000, 7)))
            more["edit"] = lambda frame: frame[:12] + tag + frame[12:]
        elif kind == "large":  # around what fits into a tunnel
            packets = [made(bytes(1500 - 2 * network - (20 if is_tcp else 8) + extra)) for extra in (0, 1)]
        self.send(kind, back, *packets, **more)

    def association(self) -> None:
        """INIT, INIT ACK, COOKIE ECHO, COOKIE ACK, and data."""
        for back, kind in ((False, 1), (True, 2), (False, 10), (True, 11), *((False, 0), (True, 0)) * 5):
            if not back or self.method == MASQ:
                self.send(
                    f"chunk {kind}", back, self.packet(back, sctp(*ports(back, SCTP_PORT), chunk(kind, bytes(16))))
                )


def without_chance(frame: bytes) -> str:
    """The director draws the identification of the IPv4 headers and the IPv6 fragment headers that it makes itself."""
    if frame[IP] >> 4 == 4 and frame[IP + 9] in (1, 4):
        frame = frame[: IP + 4] + bytes(2) + frame[IP + 6 : IP + 10] + bytes(2) + frame[IP + 12 :]
    elif frame[IP] >> 4 == 6 and frame[IP + 6] == 44:
        frame = frame[: IP + 44] + bytes(4) + frame[IP + 48 :]
    return frame.hex()


def transcript(
    world: stage.World, six: bool, method: int, fast_path: int, prepare=lambda traffic: None
) -> tuple[list, list, list[int]]:
    """The frames that left, the connections with their states, and the packets on the fast path after each part."""
    field = Field("same", world, "")
    field.sysctl("fast_path", fast_path)
    field.sysctl("auto_flowlabels", 0, "ipv6")
    traffic = Traffic(field, six, method)
    prepare(traffic)
    traffic.connect(TCP_PORT)
    for kind in KINDS * 8:
        if not traffic.is_fast() and fast_path:
            wait_for(traffic.is_fast, 10, "each flow takes the fast path", interval=0.05)
        traffic.step(kind)
    fast = [field.fast()]
    for part in (traffic.association, traffic.flags):
        part()
        fast.append(field.fast())
    states = sorted(line[:8] for line in field.connections())
    field.director.close()
    return traffic.seen, states, fast


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("method", METHODS.values(), ids=list(METHODS))
@pytest.mark.timeout(9000)  # this machine's clock leaps while it waits for the host; its timeout is in real time
def test_the_same_leaves_with_it_and_without(six, method):
    stage.prepare_machine()
    world = stage.World()
    slow, slow_states, none = transcript(world, six, method, 0)
    fast, fast_states, (steps, sctp_too, flags_too) = transcript(world, six, method, 1)
    for number, (one, other) in enumerate(zip(slow, fast, strict=True)):
        assert other == one, f"step {number}"
    assert fast_states == slow_states
    assert none == [0, 0, 0] and sctp_too > steps and flags_too > sctp_too + 64


@pytest.mark.parametrize(
    "name, forward, family",
    [
        ("guide", "nat", "ipv4"),
        ("firewalld", "nat", "ipv4"),
        ("firewalld", "dr", "ipv6"),
        ("ufw", "nat", "ipv6"),
        ("ufw", "tun", "ipv4"),
    ],
)
@pytest.mark.long(unless=["guide-nat-ipv4"])
@pytest.mark.timeout(9000)
def test_the_same_leaves_behind_a_firewall(tmp_path, name, forward, family):
    def raise_firewall(traffic: Traffic) -> None:
        with traffic.field.director.inside():
            firewalls.load(name, "cl", "sa", "10.0.1.0/24", stage.FENCE)

    def with_lvsd(traffic: Traffic) -> None:
        raise_firewall(traffic)
        daemons.enter_context(
            firewalls.Lvsd(tmp_path, traffic.vip, traffic.server, forward).running(traffic.field.director.inside)
        )

    stage.prepare_machine()
    world, six = stage.World(), family == "ipv6"
    slow, slow_states, none = transcript(world, six, METHODS[forward], 0, raise_firewall)
    with ExitStack() as daemons:
        fast, fast_states, (steps, _, flags_too) = transcript(world, six, METHODS[forward], 1, with_lvsd)
    for number, (one, other) in enumerate(zip(slow, fast, strict=True)):
        assert other == one, f"step {number}"
    assert fast_states == slow_states
    assert none == [0, 0, 0] and flags_too > steps + 64
