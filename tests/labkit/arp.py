# SPDX-License-Identifier: GPL-2.0-or-later
"""Counts the ARP requests and neighbour solicitations of a node, as a switch with ARP inspection would."""

import contextlib
import socket
import struct
from dataclasses import dataclass

ETH_P_ALL, ETH_P_ARP, ETH_P_IPV6 = 3, 0x0806, 0x86DD
SO_RCVBUFFORCE, SO_TIMESTAMPNS = 33, 35
ARP_REQUEST, NEIGHBOUR_SOLICITATION = 1, 135


@dataclass(frozen=True)
class Request:
    time: float  # seconds; the kernel's stamp
    target: str
    is_gratuitous: bool = False


class Requests:
    """The requests that leave an interface from now on. Use it in a `with` statement."""

    def __init__(self, node, interface: str):
        self._seen: list[Request] = []
        self._tap = node.in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
        self._tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
        self._tap.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self._tap.bind((interface, ETH_P_ALL))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._tap.close()

    def all(self) -> list[Request]:
        with contextlib.suppress(BlockingIOError):
            while True:
                self._receive()
        return list(self._seen)

    def _receive(self) -> None:
        packet, [(_, _, stamp)], _, (_, protocol, direction, *_) = self._tap.recvmsg(128, 64)
        if direction != socket.PACKET_OUTGOING:
            return
        seconds, nanoseconds = struct.unpack("qq", stamp)
        time = seconds + nanoseconds / 1e9

        if protocol == ETH_P_ARP and packet[7] == ARP_REQUEST:
            sender, target = packet[14:18], packet[24:28]
            self._seen.append(Request(time, socket.inet_ntoa(target), sender == target))
        elif protocol == ETH_P_IPV6 and packet[6] == socket.IPPROTO_ICMPV6 and packet[40] == NEIGHBOUR_SOLICITATION:
            self._seen.append(Request(time, socket.inet_ntop(socket.AF_INET6, packet[48:64])))


def peak(requests: list[Request]) -> int:
    """The most requests within one second, less a margin for the steps of the kernel's clock."""
    return max((sum(0 <= each.time - first.time < 0.95 for each in requests) for first in requests), default=0)
