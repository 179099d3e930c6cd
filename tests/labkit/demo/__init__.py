# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab demo`: a cluster loses a director and servers, and goes on.

    __init__.py   the host's part: build, boot a machine, run the rest of this package in it
    __main__.py   the machine's part: build the cluster, tell the story, sum up
    directors.py  what runs on the directors, and how its state is read (the only place that knows lvsctl's JSON)
    load.py       the client's load and what it reports
    streams.py    downloads and sessions that last
    story.py      what happens, and what must be seen
    summary.py    the last screen, and its picture
    display.py    what is shown meanwhile
"""

import sys
from pathlib import Path

from .. import build, layer, preflight
from ..child import side_by_side
from ..machine import vm
from ..say import LabError, say

TIMEOUT = 1200.0
PROGRAMS = ("lvsd", "lvsd-checker", "lab-load")


def run(
    kernel: str, ipvs: str, forward: str | None, icount: bool, keep: bool, compare: bool, picture: Path | None
) -> int:
    terminal = sys.stdin.isatty() and sys.stdout.isatty()
    if keep and not terminal:
        raise LabError("--keep leaves you in a shell and so needs a terminal")
    if ipvs == "stock" and forward == "fullnat":
        raise LabError(
            "with the kernel's module, connections of full NAT do not survive a failover; use --forward dr or nat"
        )
    if picture and not picture.parent.is_dir():
        raise LabError(f"--picture: there is no directory {picture.parent}")
    preset = "release" if compare else "dev"
    build.use(preset)
    preflight.begin([preset], ["vm", "cluster", "module"], seconds=200 if compare else 80)

    def prepare() -> None:
        layer.ensure("ipvs", "demo", *(["demo-peers"] if compare else []))
        vm.prepare(kernel, ipvs)

    programs = build.WHAT_RUNS if keep else PROGRAMS  # in the shell, the user may try any feature
    side_by_side(lambda: build.build(preset, *programs), prepare)
    say(f"booting the cluster in a virtual machine (Linux {kernel}, {ipvs} IPVS)")
    options = vm.Options(
        kernel=kernel,
        ipvs=ipvs,
        terminal=terminal,
        icount=icount,
        timeout=TIMEOUT if not keep else 1e8,
        shared=[picture.resolve().parent] if picture else [],
    )
    return vm.run(
        options,
        [
            "/usr/bin/python3",
            "-P",
            "-m",
            "labkit.demo",
            ipvs,
            forward or ("fullnat" if ipvs == "bundled" else "dr"),
            str(picture.resolve()) if picture else "",
            *(["--keep"] if keep else []),
            *(["--compare"] if compare else []),
        ],
    )
