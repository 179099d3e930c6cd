# SPDX-License-Identifier: GPL-2.0-or-later
"""The guest's half of `tests/lab bench clients`. The connections come by synchronisation. It prints a line of JSON for each module."""

import json
import resource
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from bench._sync_guest import Pair, inside, machine, sh, wait_for

HEAVY = "11.0.0.0"
BY_HAND = "ipvsadm -Lnc | awk '{ print $4 }' | cut -d: -f1 | LC_ALL=C sort | uniq -c | LC_ALL=C sort -rn | head"


def timed(command: str, daemon: int) -> tuple[int, str]:
    """Processor time, with that of lvsd. The machine's clock would also count its waits for the host's files."""

    def used():
        process_clock = ~daemon << 3 | 2  # clock_getcpuclockid(3)
        return round(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) * 1e9) + time.clock_gettime_ns(process_clock)

    before = used()
    output = subprocess.check_output(command, shell=True, text=True)
    return used() - before, output


def measure(program: str, lvsd: str, lvsctl: str, count: int, stack: ExitStack) -> dict:
    pair, folder = Pair(program, "DR", stack), Path(stack.enter_context(tempfile.TemporaryDirectory()))
    servers = json.dumps([f"10.2.0.{n}" for n in range(1, 11)])
    (folder / "lvsd.toml").write_text(
        f'[virtual_service.web]\naddress = "{machine.VIP}:80"\nforward = "dr"\nservers = {servers}\n'
    )
    stack.enter_context(inside("sender"))
    sh("ipvsadm -C")
    daemon = stack.enter_context(
        subprocess.Popen(
            [
                lvsd,
                "--config",
                folder / "lvsd.toml",
                "--socket",
                folder / "socket",
                "--state-dir",
                folder,
                "--log-level",
                "error",
            ]
        )
    )
    stack.callback(daemon.terminate)
    wait_for(lambda: subprocess.getoutput("ipvsadm -Sn").count("-a ") == 10, 60, "lvsd has made the service")
    commands = f"{lvsctl} --socket {folder}/socket clients --json", BY_HAND
    for command in commands:  # their files are in memory afterwards
        timed(command, daemon.pid)
    sh("ipvsadm --start-daemon backup --mcast-interface cable --syncid 1")
    pair.load("crowd", 0, count)
    time.sleep(1)
    (ours, text), (theirs, lines) = (timed(command, daemon.pid) for command in commands)
    answer = json.loads(text)
    assert lines.split()[:2] == [str(count // 100), HEAVY] and answer["heaviest"][0]["client"] == HEAVY, (lines, answer)
    return {
        "connections": count,
        "entries read": answer["ipvs_entries"],
        "of the heaviest": answer["heaviest"][0]["open"],
        "lvsctl": ours,
        "ipvsadm": theirs,
    }


def main(program: str, lvsd: str, lvsctl: str, count: str, *modules: str) -> None:
    sh("modprobe -a dummy tun")
    for module in modules:
        machine.unload_modules()
        machine.load_module(module, "conn_tab_bits=20")
        with ExitStack() as stack:
            print(json.dumps({"module": module, **measure(program, lvsd, lvsctl, int(count), stack)}), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
