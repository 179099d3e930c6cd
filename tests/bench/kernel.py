# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench kernel`: the cost of IPVS in instructions, the kernel's own module beside ours.

Both are measured in one boot of a machine that counts instructions; tests/bench/_kernel_guest.py is what runs there
and says how. A packet counts from its entry into the stack to the device that sends it; only the rows "virtio" have a driver.
Without a module of ours in the tree only the kernel's is measured. LVSD_BENCH_SCALE=4 divides the packet counts,
LVSD_BENCH_PARTS="whole schedulers" leaves out the other parts and LVSD_BENCH_SCHEDULERS="lc twos" the other schedulers.
LVSD_BENCH_KERNEL=new boots another kernel than 6.1, and names it in each row.
"""

import json
import os
import subprocess
from pathlib import Path

from labkit import packages

HELP = "instructions per connection, packet and request, memory per connection: the kernel's IPVS beside ours"
HERE = Path(__file__).resolve().parent
COMPILE = (
    "g++",
    "-std=c++23",
    "-O2",
    "-static",
    "-Wall",
    "-Wextra",
    "-Wpedantic",
    "-Wshadow",
    "-Wconversion",
    "-Werror",
)


def run(ctx) -> list[dict]:
    scale = os.environ.get("LVSD_BENCH_SCALE", "1")
    kernel = os.environ.get("LVSD_BENCH_KERNEL", "6.1")
    parts = [*_chosen("LVSD_BENCH_PARTS", "--only"), *_chosen("LVSD_BENCH_SCHEDULERS", "--scheduler")]
    ours = (ctx.root / "ipvs/kmod/Kbuild").exists()
    with ctx.temporary() as folder:
        load = Path(folder, "kernel-load")
        subprocess.run([*COMPILE, "-o", load, HERE / "_kernel_load.cpp"], check=True)
        packages.ensure("xdp")
        subprocess.run(
            [
                "clang",
                "-target",
                "bpf",
                "-O2",
                "-g",
                f"-I/usr/include/{os.uname().machine}-linux-gnu",
                "-c",
                HERE / "_kernel_xdp.c",
                "-o",
                load.with_name("xdp.o"),
            ],
            check=True,
        )
        command = [
            "/usr/bin/python3",
            HERE / "_kernel_guest.py",
            load,
            "stock",
            *(["ours"] if ours else []),
            "--scale",
            scale,
            *parts,
        ]
        text = ctx.vm(
            command,
            "--icount",
            "--cards",
            "--memory",
            "3072",
            "--timeout",
            "3600",
            "--kernel",
            kernel,
            "--ipvs",
            "bundled" if ours else "none",
        )
    found = rows([json.loads(line) for line in text.splitlines() if line.startswith("{")])
    return found if kernel == "6.1" else [row | {"what": f"{row['what']}, Linux {kernel}"} for row in found]


def _chosen(variable: str, option: str) -> list[str]:
    return [word for name in os.environ.get(variable, "").split() for word in (option, name)]


# Two measurements of one module that should be nearly the same, and by how much the first may be more.
FLAT = {
    "new {}: 4096 servers to 4": ("new {}/4096", "new {}/4", 1.05),
    "new {}, 32768 at full speed: 4096 servers to 4": ("new {}, busy/4096", "new {}, busy/4", 1.05),
    "new wlc, retry off: 4096 servers to 4": ("new wlc, retry off/4096", "new wlc, retry off/4", 1.05),
    "lookup: 1000000 connections to 1000": ("lookup connections/1000000", "lookup connections/1000", 1.15),
    "new of 100000 services to 1": ("new of services/100000", "new of services/1", 1.05),
    "add a service to 100000 to the first": ("add service/100000", "add service/1", 1.05),
    "established: retry on to off": ("established, retry on/tcp4", "established, retry off/tcp4", 1.01),
    "other traffic: fast path on to off": (
        "other traffic, fast path on/udp4",
        "other traffic, fast path off/udp4",
        1.03,
    ),
    "the same, beside a thin flow": (
        "other traffic beside a thin flow/udp4",
        "other traffic, fast path off/udp4",
        1.03,
    ),
    "the same, whole machine": ("other traffic, fast path on/virtio", "other traffic, fast path off/virtio", 1.03),
    "NAT to plain forwarding, whole machine": ("established NAT/virtio", "forward/virtio", 0.8),
    "the same, no tx irq": ("established NAT/virtio, no tx irq", "forward/virtio, no tx irq", 0.8),
    "a packet in two seconds: fast path on to off": (
        "a packet in two seconds, fast path on/udp4",
        "a packet in two seconds, fast path off/udp4",
        1.03,
    ),
}
# Rows with a bound of their own.
WANTED = {
    "memory/connection, slab": "128",
    "flooded/syn4": "ratio 0.5",
    "read ip_vs_stats/1000 x 5": "ratio 1",
    "read ip_vs_stats_percpu/1000 x 5": "ratio 1",
    "established NAT/udp4": "ratio 0.38",
    "established DR/udp4": "ratio 0.37",
    "established reply/udp4": "ratio 0.34",
    "established NAT/tcp4": "ratio 0.4",
    "established NAT/udp6": "ratio 0.4",
    "established TUN/udp4": "ratio 0.47",
    "established NAT/virtio": "ratio 0.55",
    "established NAT/virtio, no tx irq": "ratio 0.55",
    "flood x 10: established, packets lost": "0",
    "established NAT behind a firewall/udp4": "ratio 0.25",
    "established NAT behind a firewall/tcp4": "ratio 0.25",
    "whole TCP, 10 packets, NAT": "ratio 0.5",
    "whole TCP, 10 packets, NAT, sync": "ratio 0.58",
    "whole TCP, 10 packets, NAT, firewall": "ratio 0.45",
    "whole TCP, 10 packets, full NAT": "ratio 0.32",
    "whole UDP, 2 packets, NAT": "ratio 0.7",
    "whole SYN flood, NAT": "ratio 0.8",
    "among 131072 flows, heavy tail": "ratio 0.35",
    "among 131072 flows, all quiet": "ratio 0.36",
    "flood x 10: new clients served, %": "at least 90",
}
SCHEDULERS = "rr wrr lc wlc sed nq lblc lblcr dh sh mh fo ovf twos".split()


def rows(results: list[dict]) -> list[dict]:
    """One line per measurement: both modules, net of the generator where packets are counted, and the ratio."""
    values: dict[str, dict[str, float]] = {}
    for result in results:
        values.setdefault(result["name"], {})[result["module"]] = result["value"]
    out = []
    for name, measured in values.items():
        net = {module: value - _generator(values, module, name) for module, value in measured.items()}
        out.append(_row(name, net, WANTED.get(name, "")))
    return out + _flat(values)


def _flat(values: dict) -> list[dict]:
    out = []
    for title, (many, few, most) in FLAT.items():
        for scheduler in SCHEDULERS if "{}" in title else [""]:
            above, below = values.get(many.format(scheduler), {}), values.get(few.format(scheduler), {})
            found = {
                module: round(_net(values, module, many, above[module]) / _net(values, module, few, below[module]), 3)
                for module in above
                if module in below
            }
            if found:
                out.append(
                    {
                        "what": title.format(scheduler),
                        "stock": found.get("stock", "-"),
                        "ours": found.get("ours", "-"),
                        "ours/stock": "-",
                        "at most": f"{most}",
                    }
                )
    return out


def _net(values: dict, module: str, name: str, value: float) -> float:
    return value - _generator(values, module, name)


def _kind(name: str) -> str:
    return name.rpartition("/")[2]


def _generator(values: dict, module: str, name: str) -> float:
    """The cost of generating the packet, if this is about packets."""
    if not name.startswith(("forward", "established", "new", "lookup", "flooded", "other traffic", "a packet in")):
        return 0.0
    kind = "pktgen" if name.startswith("new") else "udp4" if name.startswith("lookup") else _kind(name)
    dropped = values[f"drop/{kind}"][module]
    if kind.startswith("virtio"):
        return dropped
    # A packet that tc drops has entered the stack. That part is the director's work.
    return dropped - (values["drop/udp4"][module] - values["generator/udp4"][module])


def _row(name: str, measured: dict[str, float], wanted: str) -> dict:
    stock, ours = measured.get("stock"), measured.get("ours")
    ratio = round(ours / stock, 3) if stock and ours is not None else "-"
    return {
        "what": name,
        "stock": "-" if stock is None else round(stock),
        "ours": "-" if ours is None else round(ours),
        "ours/stock": ratio,
        "at most": wanted,
    }
