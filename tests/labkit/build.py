# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the tree with CMake's presets, showing progress and, on failure, what the compiler said."""

import os
import re
import subprocess
import sys
import time
from collections import deque
from pathlib import Path

from . import host, packages, paths
from .child import reading
from .locking import one_at_a_time
from .paths import BUILD, ROOT, bin_dir
from .progress import Estimate, cost, in_words, steps
from .say import LabError, say

# The daemon, its worker and lvsctl; the lab's own program: what runs in a machine.
WHAT_RUNS = ("lvsd-all", "lab-load")
# With these variables, copies of the tree share objects in ccache. Unity sources and precompiled headers contain the
# tree's path, so what is built from them is not shared.
SHARED_CACHE = {"CCACHE_BASEDIR": str(ROOT), "CCACHE_NOHASHDIR": "1"}
# The packages that a preset needs beside the group "build".
COMPILERS = {
    "dev": ("clang",),
    "asan": ("clang", "sanitized"),
    "coverage": ("clang", "sanitized", "coverage"),
    "tidy": ("tidy",),
}


def use(preset: str) -> None:
    """From now on this lab, its tests and its machines run the programs of that preset."""
    os.environ["LVSD_PRESET"] = preset


def groups(*presets: str) -> list[str]:
    """The groups of packages that these builds need."""
    return ["build", *(group for preset in presets for group in COMPILERS.get(preset, ()))]


def is_built(preset: str) -> bool:
    return (BUILD / preset / "bin/lvsd").exists()


def ensure_runnable() -> None:
    """The programs that `lab run` puts in PATH. Builds only when one is missing: starting must stay fast."""
    if not all(
        (bin_dir() / name).exists() for name in ("lvsd", "lvsd-import", "lvsd-backup")
    ):  # the demo builds no importer
        build(paths.preset(), *WHAT_RUNS)


def build(preset: str, *targets: str) -> None:
    """Brings the targets (none: everything) of build/PRESET up to date."""
    packages.ensure(*groups(preset))
    # Two that begin in a new tree would configure it both at once.
    with one_at_a_time(BUILD / f"{preset}.lock", f"building build/{preset}"):
        _build(preset, targets)


def _is_configured(folder: Path) -> bool:
    """CMake remembers the path of the tree. A copy would build the original, and a container has another path than its host."""
    return (folder / "build.ninja").exists() and f"CMAKE_HOME_DIRECTORY:INTERNAL={ROOT}\n" in (
        folder / "CMakeCache.txt"
    ).read_text()


def _build(preset: str, targets: tuple) -> None:
    environment = dict(
        os.environ | SHARED_CACHE, NINJA_STATUS="[%f/%t] ", GLIBC_TUNABLES="glibc.malloc.hugetlb=1"
    )  # transparent huge pages make clang faster
    if not _is_configured(BUILD / preset):
        say(f"configuring build/{preset}")
        _run(["cmake", "--fresh", "--preset", preset, "-S", str(ROOT)], environment, preset)
    say(f"building build/{preset}" + (f": {' '.join(targets)}" if targets else ""))
    ninja = ["ninja", "-C", str(BUILD / preset), "-j", str(host.compilers())]
    _run([*ninja, "build.ninja"], environment, preset)  # configures again, if need be: then the steps are known
    estimate = _estimate(BUILD / preset, targets, environment)
    _run([*ninja, *targets], environment, preset, estimate)


def _estimate(folder: Path, targets: tuple, environment) -> Estimate:
    # A dry run of build.ninja itself ends where CMake checks its globs, because ninja expects a new file then.
    (folder / "dry-run.ninja").write_text("include build.ninja\n")
    dry_run = ["ninja", "-C", folder, "-f", "dry-run.ninja", "-n", *targets]
    listing = subprocess.run(dry_run, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return Estimate({step: cost(step, ROOT, folder) for step in steps(listing.stdout)}, host.compilers())


def _run(command: list[str], environment, preset: str, estimate: Estimate | None = None) -> None:
    progress = _Progress(estimate or Estimate({}, 1), one_line=sys.stderr.isatty())
    last = deque(maxlen=60)
    with reading(command, env=environment, cwd=ROOT) as running:
        for line in running.stdout:
            last.append(line)
            progress.show(line)
    progress.end()
    if running.returncode != 0:
        raise LabError(
            f"{command[0]} failed in build/{preset}; the end of its output:\n"
            + "".join("    " + line for line in last).rstrip()
        )


class _Progress:
    """At a terminal one line that changes; elsewhere a line for every tenth part."""

    def __init__(self, estimate: Estimate, one_line: bool):
        self.estimate = estimate
        self.begin = time.monotonic()
        self.one_line = one_line
        self.shown = 0
        self.open_line = False

    def show(self, line: str) -> None:
        step = re.match(r"\[\d+/(\d+)\] (.*\S)", line)
        if not step:
            return
        self.estimate.finish(step[2])
        done = self.estimate.done
        left = in_words(self.estimate.seconds_left(time.monotonic() - self.begin))
        so_far = f"{done:.0%}, {left}" if self.estimate.total else "first"  # configures again
        if self.one_line:
            sys.stderr.write(f"\r\x1b[Klab:   {so_far}: {step[2][:70]}")
            sys.stderr.flush()
            self.open_line = True
        elif int(step[1]) >= 10 and int(done * 10) > self.shown:
            self.shown = int(done * 10)
            say(f"  {so_far}")

    def end(self) -> None:
        if self.open_line:
            sys.stderr.write("\r\x1b[K")
