# SPDX-License-Identifier: GPL-2.0-or-later
"""The first seconds of a command: can it work here, what will it install, and how long will it take?

tests/lab has checked the distribution already, because another one may lack a Python that can read this.
"""

import math

from . import build, host, packages, releases, toolchain
from .paths import CACHE
from .say import say

# Seconds on one fast processor: the first build of each preset, and the packages, the kernel and the module.
FIRST_BUILD = {"dev": 260, "release": 750, "asan": 800, "coverage": 600}
FIRST_USE = 200
SLOW = 2  # the factor for a slow processor


def begin(presets: list[str], groups: list[str], seconds: float) -> None:
    """Checks the host, says the plan, and installs the packages of the presets and the groups.

    `seconds` is the time of the command when everything is built; 0 if it is not known."""
    cold = [preset for preset in presets if not build.is_built(preset)]
    is_first = not (CACHE / "qemu").exists()
    host.check(disk=(1 + 2 * len(cold) + 3 * is_first) * host.GIB)
    toolchain.check()
    say(f"Debian {releases.here()}; processors: {host.processors()}; memory: {host.memory() / host.GIB:.0f} GiB")
    if seconds:
        seconds += (sum(FIRST_BUILD[preset] for preset in cold) + FIRST_USE * is_first) / min(host.compilers(), 6)
        minutes = math.ceil(seconds / 60)
        say(f"this takes {minutes} to {SLOW * minutes} minutes" + (", with the first build" if cold else ""))
    if is_first:
        say(f"QEMU, kernels and servers are only unpacked, in {CACHE}")
    packages.ensure(*build.groups(*presets), *groups)
