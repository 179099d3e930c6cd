#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The guest's half of `tests/lab bench sync`.

    load --clients-- sender --dummy0
                       |cable        the load program carries its frames, and so knows which director works
                    receiver

Each result is a line of JSON: way, name, value. Every measurement checks that the receiver has got all connections.
"""

import fcntl
import json
import os
import struct
import subprocess
import sys
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from bench import _kernel_guest as machine
from kmod.vm.peers import Peers
from labkit.cluster import enter_namespace
from labkit.waiting import wait_for

ADDRESSES = {"sender": "10.9.0.1", "receiver": "10.9.0.2"}
WAYS = {"stock": ("stock",), "ours": ("multicast", "unicast", "authenticated")}
WARM, FEW = 5000, 100
HOME = os.open("/proc/self/ns/net", os.O_RDONLY)


@contextmanager
def inside(name: str):
    enter_namespace(name)
    try:
        yield
    finally:
        machine.enter(HOME)


def sh(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def tap(name: str) -> int:
    tunsetiff, tap_without_header = 0x400454CA, 0x1002
    descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(descriptor, tunsetiff, struct.pack("16sH22x", name.encode(), tap_without_header))
    return descriptor


def furnish(name: str, other: str, forward: str) -> None:
    for setting in ("ipv6/conf/all/disable_ipv6", "ipv4/ip_forward"):
        Path("/proc/sys/net", setting).write_text("1")
    servers = "".join(f"-a -t {machine.VIP}:80 -r 10.2.0.{n}:80 {machine.OPTION[forward]}\n" for n in range(1, 11))
    sh(
        f"""ip -batch - <<END
link set cable address 02:00:00:00:00:01 up
link set clients address 02:00:00:00:00:01 up
link add dummy0 up type dummy
addr add {ADDRESSES[name]}/24 dev cable
neigh add {ADDRESSES[other]} lladdr 02:00:00:00:00:01 dev cable
addr add {machine.VIP}/32 dev dummy0
route add default dev dummy0
END
ipvsadm -R <<END
-A -t {machine.VIP}:80 -s rr
{servers}END"""
    )


class Pair:
    def __init__(self, program: str, forward: str, stack: ExitStack):
        self.program, self.stack, self.taps = program, stack, {}
        stack.callback(time.sleep, 5)  # the end of the namespaces must not fall into the next measurement
        for name, other in (("sender", "receiver"), ("receiver", "sender")):
            sh(f"ip netns add {name}")
            stack.callback(sh, f"ip netns del {name}")
            with inside(name):
                self.taps[name] = tap("clients"), tap("cable")
                furnish(name, other, forward)
            for descriptor in self.taps[name]:
                stack.callback(os.close, descriptor)

    def load(self, what: str, first: int, count: int) -> tuple[int, int]:
        """The instructions of all, and of the receiver."""
        taps = (*self.taps["sender"], self.taps["receiver"][1])
        done = subprocess.run(
            [self.program, what, *map(str, (*taps, first, count))], pass_fds=taps, stdout=subprocess.PIPE, check=True
        )
        return tuple(map(int, done.stdout.split()))

    def start_daemons(self) -> None:
        for name in ADDRESSES:
            with inside(name):
                sh(
                    "for role in master backup; do ipvsadm --start-daemon $role --mcast-interface cable --syncid 1; done"
                )

    def name_peers(self, way: str) -> Peers:
        """Returns those of the receiver."""
        for name, own in ADDRESSES.items():
            with inside(name):
                peers = self.stack.enter_context(closing(Peers()))
            assert (
                peers.set(own, set(ADDRESSES.values()) - {own}, bytes(range(16)) if way == "authenticated" else None)
                == 0
            )
        return peers

    def carry_until(self, condition, what: str) -> None:
        wait_for(lambda: self.load("carry", 0, 0) and condition(), 30, what)

    @staticmethod
    def received() -> tuple[int, int]:
        """Active and inactive connections of the receiver."""
        with inside("receiver"):
            rows = [
                line.split()
                for line in Path("/proc/thread-self/net/ip_vs").read_text().splitlines()
                if "-> 0A02" in line
            ]
        return sum(int(row[-2]) for row in rows), sum(int(row[-1]) for row in rows)


def result(way: str, name: str, value: float) -> None:
    print(json.dumps({"way": way, "name": name, "value": value}), flush=True)


def conversations(program: str, forward: str, way: str | None, count: int) -> tuple[float, float, float, float]:
    """Instructions for each connection, of the sender and of the receiver: of the first few, and of many."""
    with ExitStack() as stack:
        pair = Pair(program, forward, stack)
        if way:
            pair.start_daemons()
        if way in ("unicast", "authenticated"):
            pair.carry_until(pair.name_peers(way).is_whole, "the directors have met")
        few = pair.load(forward.lower(), 0, FEW)
        pair.load(forward.lower(), FEW, WARM - FEW)
        many = pair.load(forward.lower(), WARM, count)
        if way:
            pair.carry_until(lambda: pair.received() == (0, WARM + count), "the receiver has seen every connection end")
        return (few[0] - few[1]) / FEW, few[1] / FEW, (many[0] - many[1]) / count, many[1] / count


def join(program: str, count: int) -> None:
    with ExitStack() as stack:
        pair = Pair(program, "DR", stack)
        pair.start_daemons()
        pair.load("fill", 0, count)
        time.sleep(1)
        with inside("sender"), open("/proc/thread-self/net/ip_vs_conn", "rb", buffering=0) as listing:
            room, size, begun = bytearray(1 << 20), 0, time.monotonic_ns()
            while got := listing.readinto(room):
                size += got
            result("ours", "read", time.monotonic_ns() - begun)
        assert size > 60 * count, f"the sender lists only {size} bytes"
        peers = pair.name_peers("authenticated")
        whole, received = pair.load("carry", 0, 24 * count)
        begun = time.monotonic_ns()
        while not peers.is_whole():
            received += pair.load("carry", 0, 0)[1]
        result("ours", "join", whole + time.monotonic_ns() - begun)
        result("ours", "join, receiver", received)
        assert pair.received() == (count, 0), pair.received()
        result("ours", "slab", int(Path("/sys/kernel/slab/ip_vs_conn/slab_size").read_text()))


def main(program: str, count: str, joined: str) -> None:
    sh("modprobe -a dummy tun; echo 1 > /sys/kernel/rcu_expedited; echo 1 > /proc/sys/kernel/printk")
    Path("/sys/kernel/mm/transparent_hugepage/enabled").write_text("never")  # khugepaged would work in between
    for module, ways in WAYS.items():
        machine.unload_modules()
        machine.load_module(module)
        for forward in ("DR", "NAT"):
            plain = conversations(program, forward, None, int(count))
            for way in ways:
                costs = conversations(program, forward, way, int(count))
                for name, cost, without in zip(("few/sender", "few/receiver", "sender", "receiver"), costs, plain):
                    result(way, f"{forward}/{name}", cost - without)
    join(program, int(joined))


if __name__ == "__main__":
    main(*sys.argv[1:])
