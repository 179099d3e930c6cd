# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab test`: every test of the tree, with a line for each as it ends, and one line to sum up.

    unit   ctest in build/asan: units, simulation, fuzz corpora
    lint   the executable files of tests/lint
    net    pytest in tests/netns: real programs in namespaces of this machine, no IPVS
    vm     pytest in tests/vm, inside virtual machines. A file may say what it needs, as a literal:
           LAB = {"kernels": ["6.1"], "systemd": True, "ipvs": "bundled", "cpus": 1, "memory": 2048, "icount": True,
           "timeout": 900}; "new" is the newest kernel of Debian's backports, and files that do not name kernels run on 6.1
           and 6.12; 6.12 is booted with --long or a pattern only; files that need the same share a machine, and
           its time is the sum of theirs. Files for {"kernels": ["debug"]} come last
    lab    pytest in tests/release and tests/labkit/selftest: tests that boot machines

A file of pytest that says LAB = {"when": "long"} takes many minutes and is run with --long only; one of net that says
"when": "whole" takes more than some seconds and waits for the whole run, and one that says "alone": True as well is not
run beside the units: it measures times. A file of lab that says "beside": True measures no time. It runs beside the
other machines, and so does a machine that counts instructions. A single test waits for --long with
@pytest.mark.long, or with the label "long" in ctest. A run names everything that it leaves out.

A test's id is SUITE/NAME; the pattern is searched in it. Logs are kept in build/test-logs.
"""

import ast
import os
import re
import shutil
import subprocess
import threading
import time
from collections import Counter
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from .. import build, packages
from ..child import GIVES_WAY, side_by_side
from ..machine import debug_kernel, kernels
from ..paths import BUILD, CACHE, LOGS, ROOT, TESTS, bin_dir
from ..say import LabError, tail
from . import ahead
from .suites import WHEN, ctest_suite, lint_suite, pytest_suite

SLOWEST = 12  # files that the summary names
EXPLAINED = 5  # failures: with no more than these, the summary repeats their last lines
TIMEOUT = 300  # seconds, of a file that does not say
QUICK = ("unit", "lint", "netns")
SUITES = (*QUICK, "vm", "release", "selftest")
# The groups of packages of a run with machines. Without machines, a test that needs servers or a browser installs them.
FOR_ALL = ("vm", "module", "root", "package", "check-package", "debug-kernel", "servers", "browser")


@dataclass
class Result:
    id: str
    outcome: str  # passed, failed, skipped
    seconds: float
    text: str = ""  # why it was skipped, or what it said when it failed


class Tally:
    """Prints each result and keeps the count."""

    def __init__(self):
        self.results: list[Result] = []
        self.left_out: set[str] = set()
        self.lock = threading.Lock()

    def admits(self, name: str, waits_for: str, when: str) -> bool:
        """Whether a run of the kind `when` includes this test or file. If not, it is named as left out."""
        if WHEN.index(waits_for) <= WHEN.index(when):
            return True
        self.leave_out(name, waits_for)
        return False

    def leave_out(self, name: str, waits_for: str) -> None:
        with self.lock:
            if name not in self.left_out:
                self.left_out.add(name)
                print(f"left out  {name}: tests/lab test{' --long' if waits_for == 'long' else ''}", flush=True)

    def add(self, result: Result) -> None:
        with self.lock:
            self._add(result)

    def _add(self, result: Result) -> None:
        self.results.append(result)
        word = {"passed": "ok", "failed": "FAILED", "skipped": "skipped"}[result.outcome]
        why = f"  ({result.text.strip().splitlines()[-1]})" if result.outcome == "skipped" and result.text else ""
        print(f"{word:8}{result.seconds:8.2f} s  {result.id}{why}", flush=True)
        if result.outcome == "failed":
            log = LOGS / (re.sub(r"[^\w.\[\]-]+", "_", result.id)[:150] + ".log")
            log.write_text(result.text + "\n")
            print(tail(result.text) + f"\n    (all of it: {log})", flush=True)

    def told(self, suite: str) -> int:
        """How many results there are of the suite; others may come at the same time."""
        return sum(result.id.startswith(f"{suite}/") for result in self.results)

    def count(self, outcome: str) -> int:
        return sum(result.outcome == outcome for result in self.results)

    def finish(self, seconds: float) -> int:
        failed = [result for result in self.results if result.outcome == "failed"]
        files = Counter()
        for result in self.results:
            files[result.id.partition("::")[0]] += result.seconds
        slowest = ", ".join(f"{name} {spent:.0f} s" for name, spent in files.most_common(SLOWEST) if spent >= 60)
        print(f"\nin {seconds:.0f} s" + (f"; the slowest: {slowest}" if slowest else ""))
        if self.left_out:
            print(f"{len(self.left_out)} files and tests were left out; tests/lab test --long runs them")
        for result in failed:
            print(f"FAILED  {result.id}")
            if len(failed) <= EXPLAINED:
                print(tail(result.text))
        if not self.results:
            print("no test matches")
        skipped = f", {self.count('skipped')} skipped" if self.count("skipped") else ""
        print(f"{self.count('passed')} passed, {len(failed)} failed{skipped}", flush=True)
        return 1 if failed or not self.results else 0


def run(quick: bool, long: bool, pattern: str) -> int:
    try:
        wanted = re.compile(pattern)
    except re.error as error:
        raise LabError(f"the pattern is not a regular expression: {error}") from None
    started = time.monotonic()
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    tally = Tally()
    when = "quick" if quick else "long" if long or pattern.startswith("vm-debug") else "whole"
    suites = [suite for suite in (QUICK if quick else (*SUITES, "debug")) if _may_match(pattern, suite)]
    _prepare("sanitized", "cluster", "test", *(FOR_ALL if set(suites) - set(QUICK) else ()),
             *(["clients"] if long and "vm" in suites else ()))
    with ahead.making(_environment(), long) if not quick and not pattern else nullcontext() as ahead_of_it:

        def work_off(*some: str, **options) -> None:
            for suite in some:
                if suite in suites:
                    RUNNERS[suite](tally, wanted, when, **options)

        units = _Units(lambda: work_off("unit"))
        net_is_over = threading.Event()

        def first_lane() -> None:
            try:
                work_off("lint", "netns")
            finally:
                net_is_over.set()
            if not quick:
                units.begin_no_more()
                work_off("vm", "release", "selftest")

        def second_lane() -> None:
            if "unit" in suites:
                units.compile_and_run()
            net_is_over.wait()
            work_off("vm", "release", "selftest", beside=True)

        # The second lane gives way to the first, which seldom needs more than one processor.
        side_by_side(second_lane, first_lane)
        units.run()
        if not quick:
            if "netns" in suites:
                _net_alone(tally, wanted, when)
            if "debug" in suites:
                _debug(tally, wanted, when, ahead_of_it)
    return tally.finish(time.monotonic() - started)


def _prepare(*groups: str) -> None:
    """Builds the release while apt installs the packages of the groups."""
    def compile_release() -> None:
        if build.has_sources():
            build.build("release", *build.WHAT_RUNS, "lvsd-test-tools")

    packages.ensure("build")
    side_by_side(compile_release, lambda: packages.ensure(*groups))


def _may_match(pattern: str, suite: str) -> bool:
    """A pattern that begins with the name of a suite spares the others, above all building what they need; so does each
    side of a bar."""
    groups = 1
    while groups:  # a bar inside parentheses makes no side
        pattern, groups = re.subn(r"(?<!\\)\([^()]*\)", "_", pattern)
    named = [re.match(r"(unit|lint|netns|vm|release|selftest)[-/]", side) for side in pattern.split("|")]
    return None in named or {"debug": "vm"}.get(suite, suite) in {match[1] for match in named}


class _Units:
    """Beside the machines the units are compiled and not run: there they would get too little time for their
    deadlines. Units that are not compiled before the machines wait until these have ended."""

    def __init__(self, work_off):
        self.work_off = work_off
        self.left = True
        self.mine = threading.Lock()
        self.may_begin = True

    def compile_and_run(self) -> None:
        if build.has_sources():
            build.build("asan", beside=True)
        with self.mine:
            if self.may_begin:
                self.run()

    def run(self) -> None:
        if self.left:
            self.left = False
            self.work_off()

    def begin_no_more(self) -> None:
        """Returns when those that have begun have ended."""
        with self.mine:
            self.may_begin = False


def _unit(tally: Tally, wanted, when: str) -> None:
    ctest_suite("unit", BUILD / "asan", tally, wanted, when)


def _lint(tally: Tally, wanted, _) -> None:
    lint_suite("lint", TESTS / "lint", tally, wanted)


def _net(tally: Tally, wanted, when: str) -> None:
    _natively("netns", [file for file in _files("netns", when, tally) if not needs_of(file).get("alone")], tally, wanted, when)


def _net_alone(tally: Tally, wanted, when: str) -> None:
    _natively("netns", [file for file in _files("netns", when, tally) if needs_of(file).get("alone")], tally, wanted, when)


def _lab(suite: str, folder: str, tally: Tally, wanted, when: str, beside: bool = False) -> None:
    files = _files(folder, when, tally)
    _natively(suite, [file for file in files if _runs_beside(file) == beside], tally, wanted, when)


def _runs_beside(file: Path) -> bool:
    return any(needs_of(file).get(key) for key in ("beside", "icount"))


def _priority(file: Path) -> tuple:
    return GIVES_WAY if _runs_beside(file) else ()


def _natively(suite: str, files: list[Path], tally: Tally, wanted, when: str) -> None:
    for file in files:
        pytest_suite(suite, [file], tally, wanted, when, lambda arguments: [*_priority(file), *_python_command(arguments)],
                     _environment())


def _vm(tally: Tally, wanted, when: str, beside: bool = False) -> None:
    booted = [kernel for kernel in kernels.RELEASED
              if kernel in kernels.ALWAYS or wanted.pattern or tally.admits(f"tests/vm on {kernel}", "long", when)]
    chosen = [file for file in _files("vm", when, tally) if _runs_beside(file) == beside]
    for machine, files in machines(chosen, booted).items():
        _in_machine(tally, wanted, when, machine, files)


def _debug(tally: Tally, wanted, when: str, ahead_of_it) -> None:
    """The kernel that watches comes last: a fresh machine builds it meanwhile. A run of chosen tests builds it only
    where nothing else is asked for, and says what it leaves out."""
    for machine, files in machines(_files("vm", when, tally), ("debug",)).items():
        if ahead_of_it:
            ahead.wait(ahead_of_it)
        if debug_kernel.is_current(CACHE / "debug") or ahead_of_it or wanted.pattern.startswith("vm-debug"):
            _in_machine(tally, wanted, when, machine, files)
        elif wanted.search(f"vm-debug/module/{files[0].name}"):
            tally.add(Result(f"vm-debug/module/{files[0].name}", "skipped", 0.0, "the debug kernel is not built; "
                             "`tests/lab test vm-debug` builds it, in 13 minutes of two processors"))


def _in_machine(tally: Tally, wanted, when: str, machine: tuple, files: list[Path]) -> None:
    # pytest keeps its own compiled form of the test files; see bytecode.py.
    subprocess.run(_python_command(["--collect-only", *files]), cwd=ROOT, env=_environment(), stdout=subprocess.DEVNULL)
    timeout = sum(needs_of(file).get("timeout", TIMEOUT) for file in files)
    options = ["--kernel", machine[0], *_machine_options(dict(machine[1:])), "--timeout", str(timeout)]
    pytest_suite(f"vm-{kernels.series(machine[0])}", files, tally, wanted, when,
                 lambda arguments: [*_priority(files[0]), str(TESTS / "lab"), "run", *options, "--", *_python_command(arguments)],
                 _environment())


def machines(files: list[Path], names) -> dict[tuple, list[Path]]:
    """The options of each machine, and the files that run in it. To boot one costs as much as a file of tests."""
    out: dict[tuple, list[Path]] = {}
    for kernel in names:
        for file in files:
            needs = needs_of(file)
            if kernel in needs.get("kernels", kernels.DEBIAN):
                wants = sorted(item for item in needs.items() if item[0] not in ("kernels", "when", "timeout"))
                out.setdefault((kernel, *wants), []).append(file)
    return out


RUNNERS = {"unit": _unit, "lint": _lint, "netns": _net, "vm": _vm, "release": partial(_lab, "release", "release"),
           "selftest": partial(_lab, "selftest", "labkit/selftest")}


def needs_of(file: Path) -> dict:
    """The file's LAB literal; read without running the file, which may only make sense inside the machine."""
    for statement in ast.parse(file.read_text()).body:
        if isinstance(statement, ast.Assign) and getattr(statement.targets[0], "id", "") == "LAB" and \
                isinstance(statement.value, ast.Dict):
            return ast.literal_eval(statement.value)
    return {}


def _machine_options(needs: dict) -> list[str]:
    options = []
    for key, value in needs.items():
        if value is True:
            options.append(f"--{key}")
        elif value is not False:
            options += [f"--{key}", str(value)]
    return options


def _files(directory: str, when: str, tally: Tally) -> list[Path]:
    """The files of the run. The tally names the others."""
    usual = "quick" if directory == "netns" else "whole"
    return [file for file in sorted((TESTS / directory).rglob("test_*.py"))
            if tally.admits(str(file.relative_to(ROOT)), needs_of(file).get("when", usual), when)]


def _python_command(arguments: list[str]) -> list[str]:
    return ["/usr/bin/python3", "-m", "pytest", "-p", "labkit.runner.pytest_lab", "-p", "no:cacheprovider",
            "--rootdir", str(ROOT), "--import-mode", "importlib", "-q", *arguments]


def _environment() -> dict[str, str]:
    path = f"{bin_dir()}:/usr/sbin:/usr/bin:/sbin:/bin:{os.environ.get('PATH', '')}"
    return dict(os.environ, PYTHONPATH=str(TESTS), PATH=path)
