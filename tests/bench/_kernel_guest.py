#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The guest's half of `tests/lab bench kernel`: measures one IPVS module after the other in one machine.

    pktgen --pg0--in0-- director --dummy0
    load -----tap0-----
    load --eth0--eth1-- director --eth2      the whole machine, with virtio-net

The machine counts instructions (one is one nanosecond of its clock), so a duration is a number of instructions and
does not depend on what the host does meanwhile. Each result is a line of JSON: module, name, value. Every
measurement checks that all its packets have come out at dummy0 (or have been dropped where they should be).
"""

import argparse
import contextlib
import ctypes
import fcntl
import json
import os
import re
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import firewalls
from bench import _kernel_whole
from bench._kernel_whole import PACKETS, Connections, busy
from kmod.vm.siege import besiege
from labkit import ipvs_modules
from labkit.waiting import wait_for

GENERATOR, DIRECTOR = "pg0", "director"
VIP, VIP6 = "172.16.0.0", "2001:db8:f::1"
SERVER, SERVER6 = "10.2.0.1", "2001:db8:2::1"
CLIENT, CLIENT6 = "10.4.0.1", "2001:db8:4::1"
SCHEDULERS = "rr wrr lc wlc sed nq lblc lblcr dh sh mh fo ovf twos".split()
METHODS = {"NAT": 0, "DR": 3, "TUN": 2}
OPTION = {"NAT": "-m", "DR": "-g", "TUN": "-i"}
FLOWS = 64
TUNING = "conn_tab_bits=20"  # Debian gives the kernel's module only 4,096 buckets


LIBC = ctypes.CDLL(None, use_errno=True)


def enter(namespace: int) -> None:
    if LIBC.setns(namespace, 0):
        raise OSError(ctypes.get_errno(), "setns")


class Bench:
    def __init__(self, load: str, module: str, scale: int, some: list[str]):
        self.load, self.module, self.scale, self.some = load, module, scale, some
        self.here = os.open("/proc/self/ns/net", os.O_RDONLY)

    def result(self, name: str, value: float) -> None:
        print(json.dumps({"module": self.module, "name": name, "value": value}), flush=True)

    # The machine

    @contextlib.contextmanager
    def inside(self, namespace: int = 0):
        """In the director's namespace, by hand: every program started costs as much as thousands of packets."""
        enter(namespace or self.there)
        try:
            yield
        finally:
            enter(self.here)

    def in_namespace(self, call):
        with self.inside():
            return call()

    def sh(self, script: str, inside: bool = False) -> None:
        with self.inside() if inside else contextlib.nullcontext():
            done = subprocess.run(["sh", "-ec", script], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        if done.returncode:
            raise SystemExit(f"{script}\n{done.stderr}")

    def tool(self, *words, inside: bool = True, keep: tuple[int, ...] = ()) -> int:
        with self.inside() if inside else contextlib.nullcontext():
            done = subprocess.run(
                [self.load, *map(str, words)], stdout=subprocess.PIPE, text=True, check=True, pass_fds=keep
            )
        return int(done.stdout.split()[-1])

    @contextlib.contextmanager
    def director(self, many: bool = True):
        """A fresh director. This waits until its remains are gone: the next measurement must not pay for it.

        `many` virtual addresses are a route, not addresses. With such a route the kernel checks the source of every
        packet in full, which is a quarter of the cost of forwarding.
        """
        virtual = (
            ("route add local 172.16.0.0/12 dev lo", "route add local 2001:db8:f::/64 dev lo")
            if many
            else (f"addr add {VIP}/32 dev dummy0", f"addr add {VIP6}/128 dev dummy0 nodad")
        )
        self.sh(
            f"""
            ip netns add {DIRECTOR}
            ip link add {GENERATOR} type veth peer name in0 netns {DIRECTOR}
            ip link set {GENERATOR} up
            ip -n {DIRECTOR} -batch - <<END
link set lo up
link set in0 address 02:00:00:00:00:01 up
link add dummy0 type dummy
link set dummy0 address 02:00:00:00:00:02 up
tuntap add dev tap0 mode tap
link set tap0 address 02:00:00:00:00:01 up
addr add 10.0.0.1/16 dev in0
addr add 10.1.0.1/24 dev dummy0
neigh add 10.1.0.2 lladdr 02:00:00:00:00:03 dev dummy0 nud permanent
route add 10.2.0.0/16 via 10.1.0.2 dev dummy0
route add blackhole 10.3.0.0/16
route add 10.4.0.0/16 via 10.1.0.2 dev dummy0
{virtual[0]}
addr add 2001:db8:c::1/64 dev in0 nodad
addr add 2001:db8:1::1/64 dev dummy0 nodad
neigh add 2001:db8:1::2 lladdr 02:00:00:00:00:03 dev dummy0 nud permanent
route add 2001:db8:2::/64 via 2001:db8:1::2 dev dummy0
route add 2001:db8:4::/64 via 2001:db8:1::2 dev dummy0
{virtual[1]}
END
            """
        )
        self.there = os.open(f"/run/netns/{DIRECTOR}", os.O_RDONLY)
        self.sh(
            """
            echo 1 > /proc/sys/net/ipv4/ip_forward
            echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
            echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter
            echo 0 > /proc/sys/net/ipv4/conf/in0/rp_filter
            echo 0 > /proc/sys/net/ipv4/conf/tap0/rp_filter
            """,
            inside=True,
        )
        try:
            yield
        finally:
            os.close(self.there)
            self.sh(f"ip link del {GENERATOR}; ip netns del {DIRECTOR}")
            self.wait_for_the_end()

    def wait_for_the_end(self) -> None:
        """A namespace is taken down behind its deletion. A module that registers something for all namespaces, as bonding
        does, waits for that."""
        time.sleep(0.5)
        self.sh("modprobe bonding max_bonds=0; rmmod bonding")
        time.sleep(0.5)

    def sent(self, device: str = "dummy0") -> int:
        with self.inside():
            lines = Path("/proc/thread-self/net/dev").read_text().splitlines()
        return next(int(line.split()[10]) for line in lines if line.split()[0] == f"{device}:")

    # Packets

    def pktgen(
        self,
        packets: int,
        target: str,
        flows: int = FLOWS,
        source: str = "10.0.1.1",
        sources: int = 1,
        first_port: int = 1024,
        out: bool = True,
    ) -> float:
        """Instructions per packet of UDP packets of `flows` consecutive source ports; all must come out, or none."""
        six = ":" in target
        lines = ["rem_device_all", f"add_device {GENERATOR}"]
        for line in lines:
            Path("/proc/net/pktgen/kpktgend_0").write_text(line + "\n")
        device = Path(f"/proc/net/pktgen/{GENERATOR}")
        base = sum(int(part) << shift for part, shift in zip(source.split("."), (24, 16, 8, 0))) if not six else 0
        last = ".".join(str((base + sources - 1) >> shift & 255) for shift in (24, 16, 8, 0))
        addresses = (
            [f"src6 {source}", f"dst6 {target}"]
            if six
            else [f"src_min {source}", f"src_max {last}", f"dst_min {target}", f"dst_max {target}"]
        )
        for line in (
            f"count {packets}",
            "clone_skb 0",
            f"pkt_size {78 if six else 60}",
            "delay 0",
            "dst_mac 02:00:00:00:00:01",
            *addresses,
            "udp_dst_min 80",
            "udp_dst_max 80",
            f"udp_src_min {first_port}",
            f"udp_src_max {first_port + flows}",
        ):
            device.write_text(line + "\n")
        before = self.sent()
        Path("/proc/net/pktgen/pgctrl").write_text("start\n")
        self.check(self.sent() - before, packets if out else 0)
        done = re.search(r"Result: OK: (\d+)\(", device.read_text())
        return int(done[1]) * 1000 / packets

    def check(self, came_out: int, expected: int) -> None:
        if came_out != expected:
            raise SystemExit(f"{self.module}: {came_out} packets came out instead of {expected}")

    def tcp(self, packets: int, target: str, out: bool = True) -> float:
        source = CLIENT6 if ":" in target else CLIENT
        before = self.sent()
        spent = self.tool("tcp", "tap0", "02:00:00:00:00:01", source, target, FLOWS, packets)
        self.check(self.sent() - before, packets + 2 * FLOWS if out else 0)
        return spent / packets

    def openings(self, first: int, packets: int) -> float:
        """SYNs to a service, each from an address of its own."""
        return (
            self.tool("syn", GENERATOR, "02:00:00:00:00:01", "11.0.0.0", VIP, first, packets, "clients", inside=False)
            / packets
        )

    def quiet(self) -> None:
        """Lets connections of a second's timeout run out; idle time costs nothing here."""
        time.sleep(4)

    # The cost of one more packet: a run has costs of its own, so two lengths are compared. The median of three,
    # for now and then the kernel does something else meanwhile.

    def slope(self, run, packets: int) -> float:
        costs = sorted((3 * packets * run(3 * packets) - packets * run(packets)) / (2 * packets) for _ in range(3))
        return costs[1]

    def udp(
        self, packets: int, target: str, source: str, flows: int = FLOWS, out: bool = True, what: str = "requests"
    ) -> float:
        """Datagrams that nobody else holds: of what pktgen keeps, the kernel copies the head before it changes it."""
        before = self.sent()
        spent = self.tool("udp", "tap0", "02:00:00:00:00:01", source, target, flows, packets, what)
        self.check(self.sent() - before, packets + flows if out else 0)
        return spent / packets

    def steady(self, target: str, source: str = CLIENT, flows: int = FLOWS, **more) -> float:
        """Established UDP flows."""
        self.udp(flows, target, source, flows, **more)
        time.sleep(0.1)  # the fast path asks for its hooks with the first packets
        return self.slope(lambda count: self.udp(count, target, source, flows, **more), 1600 // self.scale)

    def fresh(self, packets: int, target: str = VIP, out: bool = True) -> float:
        """New connections, every run with ports that were not used before."""
        self.port = 10000

        def run(count: int) -> float:
            self.port += count
            return self.pktgen(count, target, count, first_port=self.port - count, out=out)

        return self.slope(run, packets // self.scale)

    def segments(self, target: str, out: bool = True) -> float:
        """Established TCP flows; setting up is not part of what is counted."""
        return sorted(self.tcp(3200 // self.scale, target, out) for _ in range(3))[1]

    @contextlib.contextmanager
    def generator_alone(self):
        """A tap device that is down frees each packet just before it would enter the stack."""
        self.sh("ip link set tap0 down", inside=True)
        yield
        self.sh("ip link set tap0 up", inside=True)

    # The measurements

    def whole_machine(self) -> None:
        """The receiving driver counts, like the sending one. Only the generator is subtracted."""
        name = "TCP, 10 packets"
        with self.with_cards(napi_tx=1):
            connections = Connections(self, VIP, True, "eth0", "eth2", SERVER)
            spent = connections.cost(PACKETS[name])

            # The generator now sends into the card that is wired to nothing.
            self.sh("ip link set eth2 netns 1", inside=True)
            self.sh("ip link set eth2 up; sleep 2")
            connections.source = "eth2"
            connections.sink = "dummy0"
            self.result(f"whole {name}, NAT/virtio", spent - connections.cost(PACKETS[name], out=False))

    def baseline(self) -> None:
        with self.director(many=False):
            for device in ("in0", "tap0"):
                self.sh(
                    f"tc qdisc add dev {device} clsact; tc filter add dev {device} ingress matchall action drop",
                    inside=True,
                )
            self.plain("drop", False)
            self.result("drop/syn4", self.openings(1, 10_000 // self.scale))
            self.result("drop/pktgen", self.fresh(1000, out=False))
            with self.generator_alone():
                self.result("generator/udp4", self.steady(SERVER, out=False))
            self.sh("tc qdisc del dev in0 clsact; tc qdisc del dev tap0 clsact", inside=True)
            self.plain("forward", True)
            self.flowtable("tap0, dummy0")
            self.result("forward by nftables' flowtable/udp4", self.steady(SERVER))

    def flowtable(self, devices: str) -> None:
        self.sh(
            f"nft 'table ip t {{ flowtable f {{ hook ingress priority 0; devices = {{ {devices} }}; }}; "
            "chain c { type filter hook forward priority 0; meta l4proto udp flow add @f; }; }'",
            inside=True,
        )

    def through_cards(self, name: str, target: str, out: bool = True) -> None:
        def run(count: int) -> float:
            return self.tool("paced", "eth0", "02:00:00:00:00:01", CLIENT, target, FLOWS, count, inside=False) / count

        run(4 * FLOWS)
        time.sleep(0.1)
        before, packets = self.sent("eth2"), 1600 // self.scale
        self.result(f"{name}/{self.cards}", self.slope(run, packets))
        # The driver counts a packet when it takes the buffer back, which can be with the next one.
        self.check(round((self.sent("eth2") - before) / 12), packets if out else 0)

    def machine(self) -> None:
        """Everything counts: the driver, GRO, the queue and the interrupts. Only a drop in the driver is subtracted.

        "virtio" has an interrupt for each packet that has left, too. "virtio, no tx irq" takes those buffers back with the
        next packet (napi_tx=0), which is nearer to a card that coalesces interrupts.
        """
        for self.cards, napi_tx in (("virtio", 1), ("virtio, no tx irq", 0)):
            with self.with_cards(napi_tx):
                self.packets_through_cards()

    def xdp(self, device: str, program: str) -> None:
        self.sh(
            f"ip -force link set {device} xdpdrv object {Path(self.load).with_name('xdp.o')} program {program}",
            inside=True,
        )

    @contextlib.contextmanager
    def with_cards(self, napi_tx: int):
        self.sh(f"modprobe virtio_net napi_tx={napi_tx}")
        with self.director(many=False):
            self.sh(f"ip link set eth0 up; ip link set eth1 netns {DIRECTOR}; ip link set eth2 netns {DIRECTOR}")
            self.sh(
                f"""
                echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6
                echo 0 > /proc/sys/net/ipv4/conf/eth1/rp_filter
                ip link set eth1 address 02:00:00:00:00:01 up
                ip link set eth2 up
                tc qdisc replace dev eth2 root fq_codel
                ip addr add 10.4.0.2/24 dev eth1
                ip addr add 10.2.0.2/24 dev eth2
                ip neigh add {SERVER} lladdr 02:00:00:00:00:03 dev eth2 nud permanent
                sleep 2
                """,
                inside=True,
            )
            yield
            self.sh("rmmod virtio_net")

    def packets_through_cards(self) -> None:
        self.through_cards("forward", SERVER)
        self.sh(f"ipvsadm -A -u {VIP}:80 -s rr; ipvsadm -a -u {VIP}:80 -r {SERVER}:80 -m", inside=True)
        self.through_cards("other traffic, fast path off", SERVER)  # no flow has asked for it yet
        self.through_cards("established NAT", VIP)
        self.through_cards("other traffic, fast path on", SERVER)
        self.sh("ipvsadm -C", inside=True)
        self.sh(
            "tc qdisc add dev eth1 clsact; tc filter add dev eth1 ingress matchall action mirred egress redirect dev eth2",
            inside=True,
        )
        self.through_cards("forward by a bare redirect of tc", SERVER)  # no lookup, and no byte is changed
        self.sh("tc qdisc del dev eth1 clsact", inside=True)
        self.flowtable("eth1, eth2")
        self.through_cards("forward by nftables' flowtable", SERVER)
        self.xdp("eth2", "drop")  # a card without a program takes no redirect
        self.xdp("eth1", "drop")
        self.through_cards("drop", VIP, out=False)
        self.xdp("eth1", "nat")
        self.through_cards("established NAT by native XDP", VIP)

    def plain(self, name: str, out: bool) -> None:
        for family, target, source in (("4", SERVER, CLIENT), ("6", SERVER6, CLIENT6)):
            self.result(f"{name}/udp{family}", self.steady(target, source, out=out))
            self.result(f"{name}/tcp{family}", self.segments(target, out))

    def established(self) -> None:
        for method, option in OPTION.items():
            with self.director(many=False):
                self.sh(
                    f"""
                    ipvsadm -R <<END
-A -u {VIP}:80 -s rr
-a -u {VIP}:80 -r {SERVER}:80 {option}
-A -t {VIP}:80 -s rr
-a -t {VIP}:80 -r {SERVER}:80 {option}
-A -u [{VIP6}]:80 -s rr
-a -u [{VIP6}]:80 -r [{SERVER6}]:80 {option}
-A -t [{VIP6}]:80 -s rr
-a -t [{VIP6}]:80 -r [{SERVER6}]:80 {option}
END
                    """,
                    inside=True,
                )
                for family, vip, source, server in (("4", VIP, CLIENT, SERVER), ("6", VIP6, CLIENT6, SERVER6)):
                    self.result(f"established {method}/udp{family}", self.steady(vip, source))
                    if method == "NAT":
                        self.result(f"established reply/udp{family}", self.steady(source, server, what="answers"))
                    self.result(f"established {method}/tcp{family}", self.segments(vip))
                self.result(f"new {method}/udp4", self.fresh(1000))

    def crowd(self) -> None:
        """A packet among many flows. The tap device stays open: each change of its carrier would end the ways of the fast path."""

        def cost(kind: str, pairs: int, out: bool = True) -> float:
            before = self.sent()
            spent = self.tool(
                "crowd", tap, "02:00:00:00:00:01", "11.0.0.0", VIP, SERVER, flows, pairs, kind, keep=(tap,)
            )
            self.check(self.sent() - before, 2 * pairs * out)
            return spent / (2 * pairs)

        flows, set_interface, tap_without_header = 1 << 17, 0x400454CA, 0x1002
        with self.director(many=False), self.in_namespace(lambda: open("/dev/net/tun", "r+b", 0)) as file:
            tap = file.fileno()
            self.sh(
                "sysctl -w net.ipv6.conf.all.disable_ipv6=1 net.ipv4.vs.sloppy_tcp=1; ip route add default via 10.1.0.2; "
                f"ipvsadm -A -t {VIP}:80 -s rr; ipvsadm -a -t {VIP}:80 -r {SERVER}:80 -m",
                inside=True,
            )
            fcntl.ioctl(tap, set_interface, struct.pack("16sH22x", b"tap0", tap_without_header))
            with self.generator_alone():
                generator = cost("even", 2000, out=False)
            self.quiet()
            before = available()
            cost("all", flows)
            self.quiet()
            self.result("memory/connection with NAT, all", (before - available()) / flows)
            self.result("among 131072 flows, heavy tail", cost("zipf", 60_000 // self.scale) - generator)
            self.result("among 131072 flows, all quiet", cost("even", 10_000 // self.scale) - generator)

    def firewall(self) -> None:
        """Behind the firewall of the first guide, with lvsd and its default settings. Stock needs no lvsd."""
        with self.director(many=False), tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as daemons:
            with self.inside():
                firewalls.load("guide", outside="dummy0", inside="tap0", servers="10.2.0.0/16")
            if self.module == "ours":
                daemons.enter_context(firewalls.Lvsd(Path(folder), VIP, SERVER).running(self.inside))
            else:
                self.sh(
                    "; ".join(
                        f"ipvsadm -A {kind} {VIP}:80 -s rr; ipvsadm -a {kind} {VIP}:80 -r {SERVER}:80 -m"
                        for kind in ("-t", "-u")
                    ),
                    inside=True,
                )
            self.result("established NAT behind a firewall/udp4", self.steady(VIP))
            self.result("established reply behind a firewall/udp4", self.steady(CLIENT, SERVER, what="answers"))
            self.result("established NAT behind a firewall/tcp4", self.segments(VIP))

    @contextlib.contextmanager
    def switched(self, fast_path: int):
        """A fresh director with a NAT service. Stock has no such switch."""
        switch = Path("/proc/sys/net/ipv4/vs/fast_path")
        with self.director(many=False):
            with self.inside():
                if switch.exists():
                    switch.write_text(f"{fast_path}\n")
            self.sh(f"ipvsadm -A -u {VIP}:80 -s rr; ipvsadm -a -u {VIP}:80 -r {SERVER}:80 -m", inside=True)
            yield

    def bystanders(self) -> None:
        """The cost of the fast path for packets that cannot take it. Other traffic comes by a device where flows do take it.
        It needs a director of its own: after the rare flows the hook may rest."""
        for number, word in enumerate(("off", "on") if self.module == "ours" else ("off",)):
            with self.switched(number):
                flows = 400 // self.scale
                rare = self.slope(lambda count: self.udp(count, VIP, CLIENT, flows, what="rare"), flows)
                self.result(f"a packet in two seconds, fast path {word}/udp4", rare)
            with self.switched(number):
                self.steady(VIP)
                self.result(f"other traffic, fast path {word}/udp4", self.steady(SERVER))
                if number or self.module == "stock":
                    self.result("other traffic, default settings/udp4", self.steady(SERVER))
                if number:
                    self.result("other traffic beside a thin flow/udp4", self.beside_a_thin_flow())

    def beside_a_thin_flow(self) -> float:
        """The mean over 64 seconds, in which a flow on the fast path has 2 of 100 packets. The hook comes and goes meanwhile."""
        costs = []
        for _ in range(64):
            self.udp(max(1, 40 // self.scale), VIP, CLIENT, 1)
            costs.append(self.udp(2000 // self.scale, SERVER, CLIENT))
            time.sleep(0.9)
        return sum(costs) / len(costs)

    def retry(self) -> None:
        """The cost of retries for an established packet that takes the slow path."""
        for word in ("off", "on"):
            with self.director(many=False):
                if not self.set_retry(word == "on"):
                    return
                with self.inside():
                    Path("/proc/sys/net/ipv4/vs/fast_path").write_text("0\n")
                self.sh(f"ipvsadm -A -t {VIP}:80 -s rr; ipvsadm -a -t {VIP}:80 -r {SERVER}:80 -m", inside=True)
                self.result(f"established, retry {word}/tcp4", self.segments(VIP))

    def flood(self) -> None:
        """The cost of one more SYN when there have been many, from addresses that nobody has. Stock has no limit on 6.1."""
        packets = 50_000 // self.scale
        with self.director():
            self.sh(f"ipvsadm -A -t {VIP}:80 -s rr; ipvsadm -a -t {VIP}:80 -r {SERVER} -g", inside=True)
            limit = Path("/proc/sys/net/ipv4/vs/conn_max")
            with self.inside():
                if limit.exists():
                    limit.write_text(f"{packets // 2}\n")
            self.openings(1, packets)
            time.sleep(1)
            self.result("flooded/syn4", self.openings(packets, packets))

    def siege(self) -> None:
        """Honest clients during a flood; tests/kmod/vm/siege.py says how. These results are no instructions."""
        for times in (0, 10):
            seen = besiege(self.load, 20_000, times)
            self.wait_for_the_end()
            for name, value in (
                ("SYNs a second", seen.syns / seen.seconds),
                ("established, packets lost", seen.lost),
                ("new clients served, %", seen.served()),
                ("their longest wait, ms", 1000 * max(seen.waits, default=0)),
                ("connections at the end", seen.connections),
            ):
                self.result(f"flood x {times}: {name}", value)

    def schedulers(self) -> None:
        for servers in (4, 64, 1024, 4096):
            with self.director():
                self.sh("ipvsadm --set 900 120 1", inside=True)
                self.tool("services", 0, 1)
                before = available()
                spent = self.tool("dests", 0, servers, METHODS["DR"], 0x0A020001)
                if servers == 4096:
                    self.result("memory/server", (before - available()) / servers)
                    self.result("netlink add server/4096", spent / servers)
                # Every server's route is looked up once, which is not what is asked here. A link that comes up voids the routes.
                self.quiet()
                self.pktgen(4096, VIP, flows=4096, source="10.0.3.1")
                self.quiet()
                for name in self.some:
                    if not self.switch(name):
                        continue
                    self.pktgen(32, VIP, flows=32, source="10.0.3.1")
                    self.result(f"new {name}/{servers}", self.fresh(256))
                    self.quiet()
                    if servers in (4, 4096) and name in ("rr", "wlc"):
                        self.result(
                            f"new {name}, busy/{servers}", self.pktgen(32768, VIP, flows=32768, source="10.0.3.2")
                        )
                        self.quiet()
                if self.switch("wlc") and self.set_retry(False):
                    self.result(f"new wlc, retry off/{servers}", self.fresh(256))

    def set_retry(self, is_on: bool) -> bool:
        """False: this module has no retries."""
        setting = Path("/proc/sys/net/ipv4/vs/conn_retry")
        with self.inside():
            return setting.exists() and setting.write_text(f"{is_on:d}\n") > 0

    def switch(self, name: str) -> bool:
        """False: this scheduler does not take so many servers (mh, with a table that is too small)."""
        with self.inside():
            return (
                subprocess.run(
                    [self.load, "scheduler", "0", name], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
                ).returncode
                == 0
            )

    def connections(self, most: int) -> None:
        """Established DR flows of one service beside many connections of another, whose server is a black hole."""
        with self.director():
            self.sh(
                f"""
                ipvsadm -A -u {VIP}:80 -s rr; ipvsadm -a -u {VIP}:80 -r {SERVER} -g
                ipvsadm -A -u 172.17.0.0:80 -s rr; ipvsadm -a -u 172.17.0.0:80 -r 10.3.0.1 -g
                ipvsadm --set 900 120 3000
                """,
                inside=True,
            )
            flows, before, begun = 1000, available(), busy()
            for step, total in enumerate((1000, 100_000, 1_000_000)):
                if total > most:
                    break
                self.grow(step, total)
                if total == 100_000:
                    self.result("memory/connection, all", (before - available()) / total)
                    self.result(
                        "memory/connection, slab", int(Path("/sys/kernel/slab/ip_vs_conn/slab_size").read_text())
                    )
                self.pktgen(flows, VIP, flows=flows)
                self.result(f"lookup connections/{total}", self.steady(VIP, flows=flows))
            self.result("connections", total)
            begun = busy()
        self.result(f"remove connection/{total}", (busy() - begun) / total)
        self.returned(f"memory kept/connection of {total}", before, total)

    def grow(self, step: int, total: int) -> None:
        """More connections, from addresses and ports that had none yet, until there are `total`."""
        missing = total - self.entries()
        self.pktgen(missing, "172.17.0.0", flows=60000, source=f"10.0.{step + 2}.1", sources=17, out=False)
        if self.entries() != total:
            raise SystemExit(f"{self.module}: {self.entries()} connections instead of {total}")

    def returned(self, name: str, before: int, count: int) -> None:
        """The memory that `count` removed things still use, in bytes for each; the last frees come late."""
        time.sleep(3)
        self.result(name, (before - available()) / count)

    def entries(self) -> int:
        """Connections there are, by what the server of the black hole has."""
        with self.inside():
            text = Path("/proc/thread-self/net/ip_vs").read_text()
        return sum(int(line.split()[-1]) + int(line.split()[-2]) for line in text.splitlines() if "0A030001" in line)

    def services(self, most: int) -> None:
        """New connections to the oldest of many services, and what adding a thousand more costs."""
        with self.director():
            self.sh("ipvsadm --set 900 120 1", inside=True)
            before = available()
            self.tool("services", 0, 1)
            self.tool("dests", 0, 4, METHODS["DR"], 0x0A020001)
            there = 1
            for total in (1, 10_000, 100_000):
                if total > most:
                    break
                if total > there:
                    self.tool("services", there, total - there)
                    there = total
                self.pktgen(32, VIP, flows=32, source="10.0.3.1")
                self.result(f"new of services/{total}", self.fresh(500))
                self.result(f"add service/{total}", self.tool("services", there, 1000) / 1000)
                there += 1000
                self.quiet()
            begun = busy()
            self.sh("ipvsadm -C", inside=True)
            self.returned(f"memory kept/service of {there}", before, there)
            self.result(f"remove service/{there}", (busy() - begun) / there)

    def netlink(self, count: int) -> None:
        with self.director():
            before = available()
            self.result(f"netlink fill {count} x 5", self.tool("fill", count, 5))
            self.result("memory/service with 5 servers", (before - available()) / count)
            self.result(f"netlink dump {count} x 5", self.tool("dump", count))

    def totals(self) -> None:
        """The files that any user may read, with a thousand services of five servers."""
        with self.director():
            self.tool("fill", 1000, 5)
            with self.inside():
                for name in ("ip_vs_stats", "ip_vs_stats_percpu"):
                    self.result(f"read {name}/1000 x 5", cost_of_reading(f"/proc/thread-self/net/{name}"))


def available() -> int:
    """Bytes not used by the kernel's objects, as well as they are known."""
    fields = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text().splitlines())
    return -1024 * sum(int(fields[name]) for name in ("Slab:", "Percpu:", "VmallocUsed:"))


def cost_of_reading(path: str) -> float:
    """The median of some readings."""
    file, costs = os.open(path, os.O_RDONLY), []
    for _ in range(21):
        begun = time.monotonic_ns()
        os.pread(file, 4096, 0)
        costs.append(time.monotonic_ns() - begun)
    os.close(file)
    return sorted(costs)[10]


def load_module(which: str, *tuning: str) -> None:
    """`stock` is the kernel's own file whatever modprobe would prefer. It gets the parameters `tuning`."""
    subprocess.run(
        ["modprobe", "-a", "nf_conntrack", "nf_defrag_ipv6", "libcrc32c", "ip_tunnel", "udp_tunnel", "ip6_udp_tunnel"],
        check=False,
    )
    if which == "ours":
        subprocess.run(["modprobe", "ip_vs"], check=True)
        return
    folder = Path(f"/lib/modules/{os.uname().release}/kernel/net/netfilter/ipvs")
    for name in ("ip_vs", *(f"ip_vs_{scheduler}" for scheduler in SCHEDULERS)):
        for file in folder.glob(f"{name}.ko*"):
            subprocess.run(["insmod", file, *(tuning if name == "ip_vs" else ())], check=True)


def unload_modules() -> None:
    wait_for(ipvs_modules.unload, 60, "the module is unloaded", interval=0.2)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("load")
    parser.add_argument("modules", nargs="+", choices=("stock", "ours"))
    parser.add_argument("--only", action="append", default=[])
    parser.add_argument("--scheduler", action="append", choices=SCHEDULERS, help="only these")
    parser.add_argument("--scale", type=int, default=1)
    parser.add_argument("--connections", type=int, default=1_000_000)
    parser.add_argument("--services", type=int, default=100_000)
    options = parser.parse_args()
    subprocess.run(
        ["modprobe", "-a", "pktgen", "veth", "dummy", "sch_ingress", "cls_matchall", "act_gact", "tun"], check=True
    )
    Path("/sys/kernel/rcu_expedited").write_text("1\n")
    Path("/proc/sys/kernel/printk").write_text("1\n")
    parts = {
        "baseline": Bench.baseline,
        "established": Bench.established,
        "bystanders": Bench.bystanders,
        "retry": Bench.retry,
        "whole": lambda bench: _kernel_whole.plain(bench, VIP, VIP6),
        "hosts": lambda bench: _kernel_whole.hosts(bench, VIP),
        "crowd": Bench.crowd,
        "firewall": Bench.firewall,
        "whole-machine": Bench.whole_machine,
        "machine": Bench.machine,
        "flood": Bench.flood,
        "siege": Bench.siege,
        "schedulers": Bench.schedulers,
        "netlink": lambda bench: bench.netlink(10_000 // options.scale),
        "totals": Bench.totals,
        "services": lambda bench: bench.services(options.services),
        "connections": lambda bench: bench.connections(options.connections),
    }
    if unknown := set(options.only) - set(parts):
        parser.error(f"no such part: {' '.join(sorted(unknown))}")
    for module in options.modules:
        unload_modules()
        load_module(module, TUNING)
        bench = Bench(options.load, module, options.scale, options.scheduler or SCHEDULERS)
        for name, part in parts.items():
            if not options.only or name in ("baseline", *options.only):
                begun = time.monotonic()
                part(bench)
                print(f"{module} {name}: {time.monotonic() - begun:.1f} G instructions", file=sys.stderr, flush=True)
    unload_modules()
    return 0


if __name__ == "__main__":
    sys.exit(main())
