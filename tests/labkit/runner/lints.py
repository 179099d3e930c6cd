# SPDX-License-Identifier: GPL-2.0-or-later
"""The quick lints: the standard tools, and our own checks in tests/lint. None of them needs a build.

`tests/lab lint` runs them, and so does `tests/lab test` as its suite "lint".
"""

import os
import re
import sys
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from lint.common import CPP, files

from .. import host, packages, releases
from ..child import in_lanes, reading
from ..paths import CACHE, LOGS, ROOT
from ..say import say
from . import tidy
from .plan import Selection
from .tally import Result, Tally

# The modules of tests/lint. With --self-test, each proves that it finds planted mistakes.
OWN = ("checkpatch", "includes", "kmod", "messages", "style", "clauses", "maps", "differences", "guides", "paths")
MODULE = (sys.executable, "-P", "-m")
FORMATTING_RELEASE = "bookworm"  # the formatters of other releases format otherwise
SHELL_SCRIPT = re.compile(rb"#!\S*(/env +|/)(ba)?sh\b")


@dataclass(frozen=True)
class Lint:
    """A command that exits with 0 if it finds nothing. It runs at the top of the tree."""

    name: str
    command: list

    @property
    def id(self) -> str:
        return f"lint/{self.name}"


def run(pattern: str, fix: bool, tidy_scope: tidy.Scope | None) -> int:
    """Carries out `tests/lab lint`, and returns its exit status."""
    selection = Selection("short", pattern)
    selection.check_pattern()
    host.check(disk=host.GIB)
    packages.ensure("lint")
    LOGS.mkdir(exist_ok=True)

    tally = Tally()
    begun = time.monotonic()
    run_suite(tally, selection, fix)
    if tidy_scope:
        tidy.run_suite(tally, selection, tidy_scope)
    return tally.finish(Counter(lints=time.monotonic() - begun))


def run_suite(tally: Tally, selection: Selection, fix: bool = False) -> None:
    """Runs the selected lints. The formatters come first, because with `fix` they change the files that the others read."""
    sources = files(ROOT)
    formatters = [lint for lint in _formatters(sources, fix) if selection.matches(lint.id)]
    checkers = [lint for lint in _checkers(sources) if selection.matches(lint.id)]

    if releases.here() == FORMATTING_RELEASE:
        _run_all(formatters, tally)
    else:
        for lint in formatters:
            tally.add(Result(lint.id, "skipped", 0.0, "only the formatters of Debian 12 give the layout of this tree"))

    _run_all(checkers, tally)


def _formatters(sources: list[Path], fix: bool) -> list[Lint]:
    python = [path for path in sources if path.suffix == ".py"]
    cpp = [path for path in sources if path.suffix in CPP]
    black_mode = [] if fix else ["--check"]
    clang_mode = ["-i"] if fix else ["--dry-run", "--Werror", "--ferror-limit=1"]

    return [
        Lint("black", [*MODULE, "black", "--workers", host.processors(), *black_mode, *python]),
        Lint("clang-format", ["clang-format-14", *clang_mode, *cpp]),
    ]


def _checkers(sources: list[Path]) -> list[Lint]:
    # The scripts in findings reproduce the faults of other programs, and keep their own style.
    ours = [path for path in sources if not path.is_relative_to("findings")]
    python = [path for path in ours if path.suffix == ".py"]
    shell = [path for path in ours if is_shell_script(ROOT / path)]

    return [
        Lint("flake8", [*MODULE, "flake8", "--jobs", host.processors(), *python]),
        Lint("shellcheck", ["shellcheck", "--external-sources", "--format=gcc", *shell]),
        *(Lint(name, [*MODULE, f"lint.{name}"]) for name in OWN),
        *(Lint(f"{name}.self_test", [*MODULE, f"lint.{name}", "--self-test"]) for name in OWN),
        Lint("mutant_table", [*MODULE, "lint.mutants", "--check"]),
        Lint("mutant_table.self_test", [*MODULE, "lint.mutants", "--self-test"]),
        Lint("cluster_mutant_table", [*MODULE, "sim.cluster.mutants", "--check"]),
        Lint("witness_mutant_table", [*MODULE, "sim.cluster.mutants", "--check", "--simulator", "witness"]),
        Lint("availability_mutant_table", [*MODULE, "sim.cluster.mutants", "--check", "--simulator", "availability"]),
    ]


def is_shell_script(file: Path) -> bool:
    """Most scripts are installed as programs and have no suffix, so their first line decides."""
    with open(file, "rb") as content:
        first_line = content.readline(100)
    return file.suffix in (".sh", ".bash") or bool(SHELL_SCRIPT.match(first_line))


def _run_all(lints: list[Lint], tally: Tally) -> None:
    if lints and tally.is_verbose:
        say("running " + ", ".join(lint.name for lint in lints if not lint.name.endswith(".self_test")))
    in_lanes(host.processors(), lambda lint: tally.add(result_of(lint)), lints)


def result_of(lint: Lint) -> Result:
    """Runs the lint. With its cache, black reads only the files that have changed since they last passed."""
    environment = dict(os.environ, BLACK_CACHE_DIR=str(CACHE / "black"))
    begun = time.monotonic()
    with reading(lint.command, cwd=ROOT, env=environment) as running:
        output = running.stdout.read()

    outcome = "passed" if running.returncode == 0 else "failed"
    return Result(lint.id, outcome, time.monotonic() - begun, output)
