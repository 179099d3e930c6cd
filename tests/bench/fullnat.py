# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench fullnat`: the cost of full NAT in our module, in one machine that counts instructions.

The rows "packet" compare it with the kernel's IPVS, conntrack and a masquerade rule. They are the cost of a packet beyond being
generated, on the director of the benchmark `kernel`. The next rows compare it with HAProxy in TCP mode. They are the cost of
client, director and server together, as in the rows "late" of the benchmark `layer7`. Both send the PROXY header of
version 2 to nginx. LVSD_BENCH_SCALE=4 divides the numbers of packets and requests.
"""

import fcntl
import json
import os
import re
import struct
import subprocess
import time
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace

from kmod.vm import wire
from labkit import fullnat, packages, topology
from labkit.cluster import Cluster
from labkit.loading import load
from labkit.paths import TESTS
from labkit.waiting import wait_for

HELP = "instructions and memory of full NAT, beside the kernel's IPVS with masquerade and beside HAProxy"
SCALE = int(os.environ.get("LVSD_BENCH_SCALE", "1"))
NAT = topology.nat(directors=1, servers=1, clients=1)
DIRECTOR, SOURCE, SERVER = NAT.named("d1").address(), NAT.named("d1").address(link=1), NAT.named("s1").address()
FLOWS, OWN = 64, {4: "10.1.0.1", 6: "2001:db8:1::1"}  # the director's addresses towards the server

NGINX = """
daemon off; master_process off; pid {folder}/nginx.pid; events {{ }}
http {{
    access_log off; keepalive_requests 1000000;
    server {{ listen 80; listen 180 proxy_protocol; return 200 "{body}"; }}
    server {{ listen 81; listen 181 proxy_protocol; keepalive_timeout 0; location / {{ return 200 "{body}"; }} }}
}}
"""
HAPROXY = (
    "global\n nbthread 1\n maxconn 100\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 30s\n timeout server 30s\n"
    + "".join(f"listen port{port}\n bind :{port}\n server one {SERVER}:1{port} send-proxy-v2\n" for port in (80, 81))
)
# The port and the number of requests.
REQUESTS = {"a request on an open connection": (80, 4000), "a connection with one request": (81, 2000)}


def row(name: str, peer: str, theirs: float, ours: float, aim) -> dict:
    return {
        "what": name,
        "peer": peer,
        "theirs": round(theirs),
        "ours": round(ours),
        "ratio": round(ours / theirs, 3),
        "at most": aim,
    }


class Packets:
    """Established flows through the director of `bench`."""

    def __init__(self, bench, guest):
        self.bench = bench
        self.write = guest.LIBC.write  # os.write() would spend instructions on an exception while the device is down
        self.ends = {4: (guest.CLIENT, guest.VIP, guest.SERVER), 6: (guest.CLIENT6, guest.VIP6, guest.SERVER6)}
        with bench.inside():
            self.tap = os.open("/dev/net/tun", os.O_RDWR)
            fcntl.ioctl(
                self.tap, 0x400454CA, struct.pack("16sH22x", b"tap0", 0x1002)
            )  # TUNSETIFF: a tap without packet information

    def close(self) -> None:
        os.close(self.tap)

    def frames(self, source: str, target: str, ports, flags: int) -> list[bytes]:
        """`flags`: those of TCP, or 0 for UDP."""
        head = bytes.fromhex("020000000001 020000000009" + ("86dd" if ":" in source else "0800"))
        numbers = (1000, 1001 * bool(flags & wire.ACK)) if flags & wire.SYN else (1001, 1001)
        return [
            head + wire.ip(source, target, wire.tcp(*pair, flags, *numbers) if flags else wire.udp(*pair, bytes(18)))
            for pair in ports
        ]

    def send(self, frames: list[bytes], out: bool = True) -> float:
        before, begun = self.bench.sent(), time.monotonic_ns()
        for frame in frames:
            self.write(self.tap, frame, len(frame))
        spent = time.monotonic_ns() - begun
        self.bench.check(self.bench.sent() - before, len(frames) * out)
        return spent / len(frames)

    def costs(self, source_ports, out: bool = True) -> dict[str, float]:
        """source_ports(protocol, version) returns the ports that the server sees."""
        found, syn, ack = {}, wire.SYN, wire.ACK
        for version, protocol in ((4, "TCP"), (4, "UDP"), (6, "TCP")):
            (client, vip, server), is_tcp = self.ends[version], protocol == "TCP"
            there = [(2000 + flow, 80) for flow in range(FLOWS)]
            self.send(self.frames(client, vip, there, syn * is_tcp), out)
            back = [(80, port) for port in source_ports(protocol, version)]
            self.send(self.frames(server, OWN[version], back, (syn | ack) * is_tcp), out)
            for name, frames in (
                ("request", self.frames(client, vip, there, ack * is_tcp)),
                ("reply", self.frames(server, OWN[version], back, ack * is_tcp)),
            ):
                self.send(frames * 2, out)
                time.sleep(0.1)  # the fast path asks for its hooks with the first packets
                found[f"packet: {protocol} {name}, IPv{version}"] = self.bench.slope(
                    lambda count: self.send(frames * (count // FLOWS), out), FLOWS * (24 // SCALE)
                )
        return found


def same_ports(*_) -> range:
    return range(2000, 2000 + FLOWS)


def measure_packets(guest) -> list[dict]:
    guest.load_module("stock", guest.TUNING)
    bench = guest.Bench("", "stock", SCALE, [])
    with bench.director(many=False), closing(Packets(bench, guest)) as packets:
        with bench.generator_alone():
            generator = packets.costs(same_ports, out=False)
        services = (
            (f"-t {guest.VIP}", guest.SERVER),
            (f"-u {guest.VIP}", guest.SERVER),
            (f"-t [{guest.VIP6}]", f"[{guest.SERVER6}]"),
        )
        bench.sh(
            "echo 1 > /proc/sys/net/ipv4/vs/conntrack\n"
            "nft 'table inet t { chain c { type nat hook postrouting priority 100; masquerade; }; }'\n"
            + "".join(
                f"ipvsadm -A {service}:80 -s rr; ipvsadm -a {service}:80 -r {server}:80 -m\n"
                for service, server in services
            ),
            inside=True,
        )
        theirs = packets.costs(same_ports)
    guest.unload_modules()
    guest.load_module("ours")

    def in_namespace(function):
        with bench.inside():
            return function()

    bench.module = "ours"
    with bench.director(many=False), closing(Packets(bench, guest)) as packets, closing(
        fullnat.Table(SimpleNamespace(in_namespace=in_namespace))
    ) as table:
        for version, protocol in ((4, fullnat.TCP), (4, fullnat.UDP), (6, fullnat.TCP)):
            table.add(packets.ends[version][1], 80, [(packets.ends[version][2], 80)], protocol, sources=[OWN[version]])
        ours = packets.costs(
            lambda protocol, version: [
                each.source[1]
                for each in table.connections()
                if (each.protocol, each.source[0]) == (protocol, OWN[version])
            ]
        )
    return [row(name, "masquerade", theirs[name] - generator[name], ours[name] - generator[name], 0.2) for name in ours]


def measure_requests(cluster) -> list[dict]:
    client, node, folder = cluster["c1"], cluster["d1"], cluster.directory

    def spent(url: str, count: int) -> float:
        told = client.run(["ab", "-k", "-c8", f"-n{count}", url]).stdout
        assert re.search(r"Failed requests: *0\n", told) and "Non-2xx" not in told, told
        return count * 1e9 / float(re.search(r"Requests per second: *([\d.]+)", told)[1])

    def each(url: str, count: int) -> float:
        wait_for(lambda: spent(url, 16), 20, f"{url} answers")
        return (spent(url, 32 + count) - spent(url, 32)) / count

    def costs(address: str) -> dict:
        return {name: each(f"http://{address}:{port}/", count // SCALE) for name, (port, count) in REQUESTS.items()}

    (folder / "nginx.conf").write_text(NGINX.format(folder=folder, body="x" * 100))
    (folder / "haproxy.cfg").write_text(HAPROXY)
    cluster["s1"].start("nginx", ["nginx", "-c", folder / "nginx.conf"])
    node.run(["ip", "address", "add", f"{NAT.gateway}/24", "dev", "eth1"])
    client.run(["ip", "route", "replace", SERVER, "via", DIRECTOR])
    routed = costs(SERVER)
    with ExitStack() as stack:
        stack.callback(node.start("haproxy", ["haproxy", "-f", folder / "haproxy.cfg"]).stop)
        theirs = costs(DIRECTOR)
    with closing(fullnat.Table(node)) as table:
        for port, _ in REQUESTS.values():
            table.add(DIRECTOR, port, [(SERVER, 100 + port)], sources=[SOURCE], proxy=2)
        ours = costs(DIRECTOR)
    return [
        row(name, peer, found[name], ours[name], "-")
        for peer, found in (("HAProxy", theirs), ("plain routing", routed))
        for name in REQUESTS
    ]


def measure_memory() -> list[dict]:
    def size(cache: str) -> int:
        return int(Path("/sys/kernel/slab", cache, "slab_size").read_text())

    return [
        row(
            f"bytes of a connection, IPv{version}",
            "our NAT",
            size(f"ip_vs_conn{end}"),
            size(f"ip_vs_fullnat{end}"),
            "216 bytes",
        )
        for version, end in ((4, ""), (6, "6"))
    ]


def run(ctx) -> list[dict]:
    packages.ensure("test", "compare")
    return json.loads(
        ctx.vm(
            ["/usr/bin/python3", __file__],
            "--icount",
            "--ipvs",
            "bundled",
            "--memory",
            "2048",
            "--timeout",
            "1200",
        )
    )


def main() -> None:
    guest = load(TESTS / "bench/_kernel_guest.py")
    subprocess.run(["modprobe", "-a", "veth", "dummy", "tun"], check=True)
    guest.unload_modules()
    rows = measure_packets(guest)
    with Cluster(NAT) as cluster:
        print(json.dumps([*rows, *measure_requests(cluster), *measure_memory()]))


if __name__ == "__main__":
    main()
