# SPDX-License-Identifier: GPL-2.0-or-later
"""For the tests and the benchmark of the witness: a network that can be cut, and a trace of who holds an address."""

import contextlib
import os
import select
import socket
import struct
import subprocess
import threading
import time
from typing import NamedTuple

from . import topology
from .cluster import IFA_ADDRESS, RTM_NEWADDR, _records

NETWORK = topology.one_armed(directors=3, servers=3, clients=1)  # etcd runs on s1
SOL_NETLINK, NETLINK_LISTEN_ALL_NSID, SO_RCVBUFFORCE = 270, 8, 33
RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR = 0x10, 0x100


class Period(NamedTuple):
    holders: frozenset
    start: float  # time.monotonic()
    seconds: float


class AddressTrace:
    """One netlink socket on c1 gets the changes of all directors. So their order is the kernel's, and no overlap is too short
    to be seen. The times are those of the reader. Start it before the directors."""

    def __init__(self, cluster):
        self._observer, self._directors = cluster["c1"], []
        for node in cluster.with_role(topology.DIRECTOR):
            self.add(node)
        self._socket = cluster["c1"].in_namespace(
            lambda: socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        )
        self._socket.setsockopt(SOL_NETLINK, NETLINK_LISTEN_ALL_NSID, 1)
        self._socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 22)
        self._socket.bind((0, RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR))
        self._places = {}  # by address: (director, index of the interface)
        self._changes = {}  # by address: (time, holders)
        self._lock = threading.Lock()
        self._is_open = True
        self._reader = threading.Thread(target=self._follow, daemon=True)
        self._reader.start()

    def add(self, node) -> None:
        """Call it again for a director that has a new namespace."""
        self._directors.append(node)
        self._observer.run(["ip", "netns", "set", node.namespace, 100 + len(self._directors) - 1])

    def close(self) -> None:
        self._is_open = False
        self._reader.join()
        self._socket.close()

    def _follow(self) -> None:
        while self._is_open:
            select.select([self._socket], [], [], 0.1)
            self._read()

    def _read(self) -> None:
        with self._lock, contextlib.suppress(BlockingIOError):
            while True:
                data, control, *_ = self._socket.recvmsg(65536, 64, socket.MSG_DONTWAIT)
                number = struct.unpack("i", control[0][2])[0] - 100 if control else -1
                for kind, message in _records(data, "IH10x") if number >= 0 else ():
                    self._note(self._directors[number].name, kind, message)

    def _note(self, director: str, kind: int, message: bytes) -> None:
        address = socket.inet_ntop(message[0], dict(_records(message[8:], "HH"))[IFA_ADDRESS])
        places, changes = self._places.setdefault(address, set()), self._changes.setdefault(address, [])
        (places.add if kind == RTM_NEWADDR else places.discard)((director, message[4:8]))
        holders = frozenset(name for name, _ in places)
        if not changes or changes[-1][1] != holders:  # a renewed lifetime is no change
            changes.append((time.monotonic(), holders))

    def periods(self, address: str, since: float = 0) -> list[Period]:
        """From the first holder or from `since`, until now."""
        assert self._reader.is_alive(), "the trace has lost messages"
        self._read()
        changes = [*self._changes.get(address, []), (time.monotonic(), None)]
        return [
            Period(holders, max(start, since), end - max(start, since))
            for (start, holders), (end, _) in zip(changes, changes[1:])
            if end >= since
        ]

    def holders(self, address: str) -> set[str]:
        periods = self.periods(address)
        return set(periods[-1].holders) if periods else set()


def cut(cluster, *ways: tuple[str, str], link: int = 0) -> None:
    """The bridge of that link drops all frames from the first node of each pair to the second. It replaces the former cuts."""
    rules = "".join(f'iifname "{source}.*" oifname "{target}.*" drop\n' for source, target in ways)
    text = (
        f"flush ruleset\ntable bridge cuts {{\nchain forward {{\ntype filter hook forward priority 0\n{rules}}}\n}}\n"
    )
    subprocess.run(
        ["ip", "netns", "exec", cluster.namespaces[link], "nft", "-f", "-"], input=text, text=True, check=True
    )


def both_ways(node: str, *others: str) -> list[tuple[str, str]]:
    return [way for other in others for way in ((node, other), (other, node))]


def signal_all(node, number: int, but: int = 0) -> None:
    for pid in set(node.pids()) - {but}:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def key_table(cluster) -> str:
    """[cluster], with a key that all directors have."""
    key = cluster.directory / "cluster.key"
    if not key.exists():
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
    return f'[cluster]\nkey_file = "{key}"\n'
