# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench sampling`: the instructions that the samples of real flows add to a busy director.

A machine that counts instructions runs lvsd under whole TCP connections, for one sample and the pause after it. A second lvsd lacks
the right to a packet socket, and so takes no sample. Direct routing is the worst case, because each packet is a client's. The
generator is subtracted, and no driver is counted: a card makes the share smaller.
"""

import json
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from bench import kernel
from bench._kernel_guest import TUNING, VIP, Bench, load_module, unload_modules
from bench._kernel_whole import MAC, PACKETS, SERVERS, SHORT, busy
from labkit.waiting import wait_for

HELP = "instructions for a packet of a busy director, with and without the samples of real flows"
CYCLE = 18  # seconds of a sample and its pause
BATCH = 10_000  # connections
# The generator pauses after each reply of a server. So the same packets come faster if the list has no replies.
SLOW = PACKETS[SHORT].split()
FAST = [packet for packet in SLOW if packet.startswith(">")]


def run(ctx) -> list[dict]:
    with ctx.temporary() as folder:
        load = Path(folder, "kernel-load")
        subprocess.run([*kernel.COMPILE, "-o", load, kernel.HERE / "_kernel_load.cpp"], check=True)
        command = ["/usr/bin/python3", Path(__file__).resolve(), load]
        text = ctx.vm(command, "--icount", "--memory", "3072", "--timeout", "1800", "--ipvs", "bundled")
    return [json.loads(line) for line in text.splitlines()]


@contextmanager
def running_lvsd(bench: Bench, may_sample: bool):
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "lvsd.toml")
        config.write_text(f'[virtual_service.web]\naddress = "{VIP}:80"\nforward = "dr"\nservers = {SERVERS}\n')
        rights = [] if may_sample else ["setpriv", "--bounding-set=-net_raw"]
        command = [
            *rights,
            "lvsd",
            "--config",
            config,
            "--socket",
            f"{folder}/socket",
            "--state-dir",
            f"{folder}/state",
        ]

        with bench.inside():
            lvsd = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            wait_for(
                lambda: Path(f"/proc/{lvsd.pid}/net/ip_vs").read_text().count("Route") == len(SERVERS), 60, "the table"
            )
            yield
        finally:
            lvsd.terminate()
            lvsd.wait()


def traffic(bench: Bench, steps: list[str], network: int, seconds: float) -> tuple[float, float]:
    """Returns the instructions of the machine for each packet, and the packets in a second."""
    begun, spent, packets = time.monotonic(), busy(), 0
    first_client = 0
    while time.monotonic() - begun < seconds:
        clients = f"{network}.{first_client >> 16}.{first_client >> 8 & 255}.{first_client & 255}"
        packets += bench.tool("whole", "tap0", MAC, clients, VIP, "-", BATCH, *steps)
        first_client += BATCH
    return (busy() - spent) / packets, packets / (time.monotonic() - begun)


def measure(bench: Bench, steps: list[str], may_sample: bool) -> tuple[float, float]:
    with bench.director(many=False):
        bench.sh("ip route add default via 10.1.0.2", inside=True)
        with running_lvsd(bench, may_sample):
            with bench.generator_alone():
                generator, _ = traffic(bench, steps, 11, 1)

            traffic(bench, steps, 12, 4)  # lvsd learns that the director is busy
            before = bench.sent()
            spent, rate = traffic(bench, steps, 13, CYCLE)
            if bench.sent() - before < rate * CYCLE:
                raise SystemExit(f"{bench.module}: packets are lost")
    return spent - generator, rate


def compare(bench: Bench, steps: list[str]) -> dict:
    plain, rate = measure(bench, steps, may_sample=False)
    sampled, _ = measure(bench, steps, may_sample=True)
    more = 100 * (sampled - plain) / plain

    row = {"module": bench.module, "packets/s": round(rate), "without": round(plain), "with": round(sampled)}
    return row | {"more_percent": round(more, 1), "wanted": "at most 1", "met": more <= 1}


def main(load: str) -> None:
    subprocess.run(["modprobe", "-a", "veth", "dummy", "tun"], check=True)
    for module in ("stock", "ours"):
        unload_modules()
        load_module(module, TUNING)
        bench = Bench(load, module, 1, [])
        for steps in (SLOW, FAST):
            print(json.dumps(compare(bench, steps)), flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
