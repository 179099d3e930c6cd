# SPDX-License-Identifier: GPL-2.0-or-later
"""Which tests a run includes, and which of them share a process or a machine. tests/README.md explains the sizes.

A file of pytest says what it needs in a literal at top level, for example LAB = {"size": "long", "ipvs": "bundled"}:

    size      short, full or long. The default is short in tests/netns, and full elsewhere.
    kernels   the kernels that a file of tests/vm runs on; the default is 6.1 and 6.12
    timeout   the seconds that the file adds to the time limit of its machine
    beside    the file measures no time, so it can run beside a machine
    page      the file needs lvsd's web page, whose build needs Node.js
    the rest  options of `tests/lab run`
"""

import ast
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from ..machine import kernels
from ..say import LabError
from . import features

SIZES = ("short", "full", "long")
FOLDERS = {"netns": "netns", "vm": "vm", "release": "release", "selftest": "labkit/selftest"}  # below tests/


@dataclass(frozen=True)
class Run:
    """A kind of run."""

    sizes: tuple[str, ...]
    suites: tuple[str, ...]
    preset: str  # the programs of the tests of pytest; a full or a long test among them makes it release
    units: tuple[str, ...]  # the presets in which ctest runs
    seconds: int  # its tests take this long on two fast processors, until a run has recorded its own
    has_test: Callable[[str], bool] = lambda test_id: True  # chooses among the tests of these sizes


ALL = ("lint", "unit", *FOLDERS)
RUNS = {
    "plain": Run(("short",), ("unit", "netns", "vm"), "dev", ("dev",), 130, features.has_test),
    "rest": Run(("short",), ALL, "dev", ("dev",), 300, lambda test_id: not features.has_test(test_id)),
    "short": Run(("short",), ALL, "dev", ("dev",), 360),
    "full": Run(("full",), ALL, "release", ("release",), 2100),  # it repeats nothing of the short run
    "long": Run(SIZES, ALL, "release", ("asan", "release"), 17000),
    "sanitize": Run(("short",), ("unit",), "asan", ("asan",), 140),
    "coverage": Run(("short",), ("unit", "netns"), "coverage", ("coverage",), 300),
}


@dataclass(frozen=True)
class Selection:
    """The tests that the command line asks for."""

    run: str
    pattern: str = ""
    kernel: str | None = None  # only the tests of tests/vm, on this kernel in place of 6.1
    is_strict: bool = False  # a pattern finds no test beyond the sizes of the run

    @property
    def is_whole(self) -> bool:
        return not self.pattern and not self.kernel

    @property
    def looks_further(self) -> bool:
        return bool(self.pattern) and self.run == "short" and not self.is_strict

    def check_pattern(self) -> None:
        try:
            re.compile(self.pattern)
        except re.error as error:
            raise LabError(f"the pattern is not a regular expression: {error}") from None

    def matches(self, name: str) -> bool:
        return RUNS[self.run].has_test(name) and bool(re.search(self.pattern, name))

    def includes(self, size: str) -> bool:
        """For a file, or a test of ctest. A pattern without an option also looks in the full size."""
        return size in RUNS[self.run].sizes or (size == "full" and self.looks_further)

    def includes_test(self, size: str, file_size: str) -> bool:
        """For a test of pytest. A pattern without an option finds every test of a file that is included."""
        return self.includes(size) or (self.looks_further and self.includes(file_size))

    def may_match(self, suite: str) -> bool:
        """A pattern that begins with the name of a suite excludes the others. So does each side of a bar."""
        if suite not in (("vm",) if self.kernel else RUNS[self.run].suites):
            return False
        pattern, groups = self.pattern, 1
        while groups:  # a bar inside parentheses makes no side
            pattern, groups = re.subn(r"(?<!\\)\([^()]*\)", "_", pattern)
        named = [re.match(rf"({'|'.join(ALL)})[-/]", side) for side in pattern.split("|")]
        return None in named or suite in {match[1] for match in named}


@dataclass
class Job:
    """One process of pytest."""

    suite: str
    machine: tuple = ()  # the kernel, then pairs of option and value; empty on the host
    # "pool": its files run side by side; "short": beside the pool; "beside": beside the main lane; "alone": while nothing else runs
    lane: str = "main"
    tests: dict[Path, list[str]] = field(default_factory=dict)
    others: list[str] = field(default_factory=list)  # the tests of these files that the job does not run
    sizes: set[str] = field(default_factory=set)

    @property
    def ids(self) -> list[str]:
        return [test for tests in self.tests.values() for test in tests]


def needs_of(file: Path) -> dict:
    """The file's LAB literal. The file is not run, because that may only work inside the machine."""
    for statement in ast.parse(file.read_text()).body:
        if (
            isinstance(statement, ast.Assign)
            and getattr(statement.targets[0], "id", "") == "LAB"
            and isinstance(statement.value, ast.Dict)
        ):
            return ast.literal_eval(statement.value)
    return {}


def file_size(suite: str, needs: dict) -> str:
    return needs.get("size", "short" if suite == "netns" else "full")


def size_of(suite: str, needs: dict, mark: str, kernel: str | None) -> str:
    """The size of one test on one kernel. Linux 6.12 repeats the short tests, and the files that name it."""
    size = file_size(suite, needs)
    if "long" in (size, mark):
        return "long"
    if kernel in (None, "6.1"):
        return mark or size
    return "full" if kernel == "6.12" and (mark == "short" or kernel in needs.get("kernels", ())) else "long"


def short_name(test: str) -> str:
    """The suite names the folder already."""
    return re.sub(r"^tests/(labkit/)?\w+/", "", test)


def jobs(suite: str, collected: dict[Path, dict[str, str]], selection: Selection, leave_out) -> list[Job]:
    """`collected` has the tests of each file with their marks. Calls leave_out(id, size) for tests of other runs."""
    made: dict[tuple, Job] = {}
    booted = [selection.kernel] if selection.kernel else kernels.NAMES
    files = [(file, needs_of(file), marks) for file, marks in collected.items()]
    for kernel in booted if suite == "vm" else (None,):
        listed = "6.1" if selection.kernel else kernel  # the kernel whose tests it runs
        for file, needs, marks in files:
            if kernel and listed not in needs.get("kernels", kernels.DEBIAN):
                continue
            for test, mark in marks.items():
                size = size_of(suite, needs, mark, listed)
                if not selection.includes_test(size, file_size(suite, needs)):
                    leave_out(f"{suite}{'-' + kernel if kernel else ''}/{short_name(test)}", size)
                    continue
                name = f"vm-{kernels.series(kernel)}" if kernel else suite
                if selection.matches(f"{name}/{short_name(test)}"):
                    # A short test measures no time. So all share one machine, whose clock stops when the host stalls it.
                    wants = needs | {"icount": False, "jiffies": True} if mark == "short" else needs
                    machine, lane = _machine(kernel, wants), _lane(suite, wants, mark)
                    job = made.setdefault(
                        (machine or (suite if lane == "pool" else file), lane), Job(name, machine, lane)
                    )
                    job.sizes.add(size)
                    job.tests.setdefault(file, []).append(test)
    for job in made.values():
        job.others = [test for file, tests in job.tests.items() for test in collected[file] if test not in tests]
    return list(made.values())


def _machine(kernel: str | None, needs: dict) -> tuple:
    """Files with the same options share a machine, because a boot costs as much as a file of tests."""
    options = (item for item in needs.items() if item[1] and item[0] not in ("kernels", "size", "timeout", "beside"))
    return (kernel, *sorted(options)) if kernel else ()


def _lane(suite: str, needs: dict, mark: str) -> str:
    if suite == "netns":
        return "pool" if size_of(suite, needs, mark, None) == "short" else "alone"
    if mark == "short":
        return "short"
    return "beside" if needs.get("beside") or needs.get("icount") else "main"


def machine_options(machine: tuple) -> list[str]:
    options = ["--kernel", machine[0]]
    for key, value in machine[1:]:
        options += [f"--{key}"] if value is True else [f"--{key}", str(value)]
    return options
