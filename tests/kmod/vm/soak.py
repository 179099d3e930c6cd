#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Everything at once, for long: a flood, clients, changes, reloads of lvsd, listings by an ordinary user, links and
namespaces that go.

    tests/lab run --ipvs bundled --memory 2048 --timeout 4500 -- tests/kmod/vm/soak.py --seconds 3600

The module is loaded once, and the flooded director lives all the time. There are at least three rounds of at most five
minutes. No chain of the table may get long in a round. After each one, the flood's connections must go, the table must be
as it was at the start, and the kernel's memory is weighed: it may not grow. In the end the module must unload. The
kernel's log has no complaint at any time.
"""

import argparse
import math
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from kmod.vm import churn, stage
from kmod.vm.attacks import Field
from kmod.vm.case import PERSISTENT, VIP
from kmod.vm.stage import SERVERS

NOBODY = 65534
FILES = ("ip_vs", "ip_vs_conn", "ip_vs_conn_sync", "ip_vs_stats", "ip_vs_stats_percpu")
ROOM = 20000
LONGEST_CHAIN = (
    32  # a table that has yet to grow has four entries in a bucket, and more while the resize waits for its turn
)


def status(field: Field) -> str:
    """The lines of ip_vs_status about the table of connections."""
    with field.director.inside():
        return Path("/proc/thread-self/net/ip_vs_status").read_text(encoding="ascii").split("Services")[0]


def floods(field: Field, source, end: float) -> None:
    syns = longest = 0
    while time.monotonic() < end:
        field.measure_syns("clients", source.randrange(1 << 20), 2000)
        field.measure_syns("ports", source.randrange(1, 60000), 2000)
        syns += 4000
        field.sysctl("drop_entry", source.choice((0, 0, 0, 3)))
        most = field.limits()["connections"]
        assert most <= ROOM, most
        longest = max([longest, *map(int, re.findall(r"len-(\d+)", status(field)))])
        assert longest <= LONGEST_CHAIN, status(field)
        field.records.clear()
    print(f"  {syns} SYNs, longest chain {longest}", flush=True)


def reloads(source, end: float) -> None:
    """lvsd has a director of its own. After each reload the kernel must have the servers of the file."""
    director = stage.Director(stage.World())
    stage.enter(director.namespace)
    folder = Path(tempfile.mkdtemp())
    config, control = folder / "lvsd.toml", ["--socket", folder / "lvsd.sock"]

    def write() -> int:
        servers = source.sample(SERVERS, source.randrange(5, 8))
        config.write_text(
            f'[virtual_service.web]\naddress = "{VIP}:80"\nscheduler = "{source.choice(("rr", "wlc", "mh"))}"\n'
            f'forward = "nat"\nservers = {[f"{server}:80" for server in servers]}\n',
            encoding="ascii",
        )
        return len(servers)

    def has(servers: int) -> bool:
        return Path("/proc/thread-self/net/ip_vs").read_text(encoding="ascii").count("Masq") == servers

    servers, count = write(), 0
    with open(folder / "log", "wb") as log, subprocess.Popen(
        ["lvsd", "--config", config, "--state-dir", folder / "state", *control], stderr=log
    ) as daemon:
        try:
            while True:
                assert stage.wait_until(lambda: has(servers), 120, 0.5), (folder / "log").read_text()
                if time.monotonic() >= end:
                    break
                servers, count = write(), count + 1
                daemon.send_signal(signal.SIGHUP)
                time.sleep(1)  # the pace of the reloads
        finally:
            daemon.terminate()
    assert daemon.returncode == 0, (folder / "log").read_text()
    shutil.rmtree(folder)
    print(f"  {count} reloads", flush=True)


def reads(field: Field, end: float) -> None:
    stage.enter(field.director.namespace)
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    while time.monotonic() < end:
        for name in FILES:
            Path("/proc/thread-self/net", name).read_bytes()


def flaps(field: Field, end: float) -> None:
    stage.enter(field.director.namespace)
    while time.monotonic() < end:
        for state in ("down", "up"):
            subprocess.run(["ip", "link", "set", "sb", state], check=True)
            time.sleep(0.5)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3600)
    parser.add_argument("--round", type=float, default=300, help="the most seconds of a round")
    parser.add_argument("--load", default=shutil.which("kernel-load"), help="the program that makes the packets")
    options = parser.parse_args()
    Path("/sys/kernel/rcu_expedited").write_text("1\n", encoding="ascii")
    churn.load_modules()
    field = Field("flood", stage.World(), options.load)
    field.cluster(("tcp", VIP, 80), SERVERS[:3])
    field.cluster(("tcp", VIP, 0), SERVERS[:3], flags=PERSISTENT, timeout=1)
    field.sysctl("conn_max", ROOM)
    at_first = status(field)
    workers = (
        lambda source, end: floods(field, source, end),
        lambda _, end: reads(field, end),
        lambda _, end: flaps(field, end),
        reloads,
        churn.traffic,
        churn.namespaces,
    )
    rounds, slabs = max(churn.LEAST_ROUNDS, math.ceil(options.seconds / options.round)), []
    for number in range(1, rounds + 1):
        print(f"round {number} of {rounds}", flush=True)
        failure = churn.one_round(options.seconds / rounds, 10 * number, workers)
        field.sysctl("drop_entry", 3)
        if not failure and not stage.wait_until(lambda: status(field) == at_first, 300, 1):
            failure = f"the table is not as at the start:\n{status(field)}"
        complaints = churn.kernel_complaints()
        if failure or complaints:
            print("\n".join([failure or "the kernel complained:", *complaints]))
            return 1
        slabs.append(churn.kernel_memory())
        print(f"  the table is as at the start, the kernel has {slabs[-1]} KiB", flush=True)
    field.director.close()
    churn.take_down()
    complaints = churn.kernel_complaints()
    print(*complaints, sep="\n")
    return 1 if complaints else churn.verdict(slabs)


if __name__ == "__main__":
    sys.exit(main())
