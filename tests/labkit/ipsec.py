# SPDX-License-Identifier: GPL-2.0-or-later
"""IPsec with fixed keys between a director and another node, and a tap that finds the packets which bypass it."""

import ipaddress
import socket
import struct
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

KEYS = {"esp": f"aead rfc4106(gcm(aes)) 0x{'5a' * 20} 128", "ah": f"auth hmac(sha256) 0x{'5a' * 32}"}
ETH_P_ALL, SO_RCVBUFFORCE = 3, 33
NEIGHBOR_DISCOVERY = (135, 136)  # types of ICMPv6


class Leg(NamedTuple):
    """The packets between two nodes that a pair of policies selects. A protocol or port of 0 stands for all."""

    director: Any
    address: str
    peer: Any
    peer_address: str
    protocol: int = 0
    port: int = 0
    peer_port: int = 0

    def reversed(self) -> "Leg":
        return Leg(self.peer, self.peer_address, self.director, self.address, self.protocol, self.peer_port, self.port)

    def selector(self) -> str:
        """Selects the packets that the director sends, in the words of ip-xfrm(8)."""
        numbers = {"proto": self.protocol, "sport": self.port, "dport": self.peer_port}
        return f"src {self.address} dst {self.peer_address} " + " ".join(
            f"{word} {number}" for word, number in numbers.items() if number
        )

    def selects(self, packet: bytes) -> bool:
        """Does selector() match this IP packet, although it is not protected?"""
        if packet[0] == 0x45:
            addresses, protocol, payload = packet[12:20], packet[9], packet[20:]
        else:
            addresses, protocol, payload = packet[8:40], packet[6], packet[40:]
        if addresses != ipaddress.ip_address(self.address).packed + ipaddress.ip_address(self.peer_address).packed:
            return False

        if protocol == socket.IPPROTO_FRAGMENT:
            protocol, payload = payload[0], payload[8:]
        if protocol in (socket.IPPROTO_ESP, socket.IPPROTO_AH) or (
            protocol == socket.IPPROTO_ICMPV6 and payload[0] in NEIGHBOR_DISCOVERY
        ):
            return False
        port, peer_port = struct.unpack_from("!HH", payload)
        return self.protocol in (0, protocol) and self.port in (0, port) and self.peer_port in (0, peer_port)


def xfrm(node, *commands: str) -> None:
    node.run(["ip", "-batch", "-"], input="".join(f"xfrm {command}\n" for command in commands))


def counter(node, name: str) -> int:
    """A line of /proc/net/xfrm_stat."""
    lines = node.in_namespace(Path("/proc/thread-self/net/xfrm_stat").read_text).splitlines()
    return int(dict(map(str.split, lines))[name])


def association(leg: Leg, mode: str, transform: str = "esp") -> str:
    """Names the SA for the packets that the director sends. A tunnel runs between the fixed addresses of the nodes."""
    version = ipaddress.ip_address(leg.address).version
    ends = (
        (leg.director.address(version), leg.peer.address(version))
        if mode == "tunnel"
        else (leg.address, leg.peer_address)
    )
    return f"src {ends[0]} dst {ends[1]} proto {transform} spi 256 mode {mode}"


@contextmanager
def policies(node, *commands: str):
    """Runs these commands of ip-xfrm(8), and removes all policies and keys of the node at the end."""
    try:
        xfrm(node, *commands)
        yield
    finally:
        xfrm(node, "policy flush", "state flush")


@contextmanager
def no_plain_packets(leg: Leg):
    """Fails if the director meanwhile sends a packet of the leg without protection."""
    with leg.director.in_namespace(
        lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL))
    ) as tap:
        tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        tap.setblocking(False)
        try:
            yield
        finally:
            with suppress(BlockingIOError):
                while True:
                    packet, (_, _, direction, *_) = tap.recvfrom(100)
                    assert not (
                        direction == socket.PACKET_OUTGOING and leg.selects(packet)
                    ), "a packet has left in plain text"


@contextmanager
def protected(leg: Leg, mode: str = "tunnel", transform: str = "esp"):
    """Both nodes demand IPsec for the leg in both directions. Includes no_plain_packets()."""

    def commands(out: Leg) -> list[str]:
        back = out.reversed()
        lines = [f"state add {association(each, mode, transform)} {KEYS[transform]}" for each in (out, back)]
        for direction, each in (("out", out), ("in", back), ("fwd", back)):
            lines += [
                f"policy add src ::/0 dst ::/0 proto ipv6-icmp type {kind} dir {direction}"
                for kind in NEIGHBOR_DISCOVERY
            ]
            lines.append(
                f"policy add {each.selector()} dir {direction} priority 1 tmpl {association(each, mode, transform)}"
            )
        return lines

    with policies(leg.director, *commands(leg)), policies(leg.peer, *commands(leg.reversed())), no_plain_packets(leg):
        yield
