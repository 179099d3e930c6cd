# SPDX-License-Identifier: GPL-2.0-or-later
"""How far a build is, and how long the rest will take: estimated from the sizes of the files that are compiled, and
corrected by how fast it has gone so far."""

import math
import re
from pathlib import Path

# Processor seconds, roughly, in the preset dev: an object, each kilobyte of its source, any other step.
PER_OBJECT, PER_KILOBYTE, PER_STEP = 1.0, 0.07, 0.1
# After so many of them the measured speed counts as much as the expected one.
TRUST = 30.0


class Estimate:
    """Pure. `costs`: the steps to do, as ninja describes them, and what each is expected to cost."""

    def __init__(self, costs: dict[str, float], processors: int):
        self.costs = dict(costs)
        self.processors = processors
        self.total = sum(costs.values())

    def finish(self, step: str) -> None:
        self.costs.pop(step, None)

    @property
    def done(self) -> float:
        """From 0 to 1."""
        return 1 - sum(self.costs.values()) / self.total if self.total else 1.0

    def seconds_left(self, elapsed: float) -> float:
        left = sum(self.costs.values())
        speed = (self.total - left + TRUST) / (elapsed + TRUST / self.processors)
        return left / speed


def in_words(seconds: float) -> str:
    return "less than a minute left" if seconds < 60 else f"about {math.ceil(seconds / 60)} min left"


def steps(listing: str) -> list[str]:
    """The steps that `ninja -n` lists."""
    return re.findall(r"^\[\d+/\d+\] (.*\S)", listing, re.M)


def cost(step: str, root: Path, build: Path) -> float:
    """`Building CXX object vrrp/CMakeFiles/lvs_vrrp.dir/machine.cpp.o` is vrrp/machine.cpp; a joined one, which CMake
    has put into `build`, includes its files."""
    found = re.match(r"Building C\w* object ((.*?)CMakeFiles/[^/]+\.dir/(.*))\.o$", step)
    if not found:
        return PER_STEP
    joined = build / found[1]
    sources = [root / found[2] / found[3]]
    if joined.is_file():
        sources = [Path(name) for name in re.findall(r'#include "(.+)"', joined.read_text())]
    return PER_OBJECT + PER_KILOBYTE * sum(source.stat().st_size for source in sources if source.is_file()) / 1000
