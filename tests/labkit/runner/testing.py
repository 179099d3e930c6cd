# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab test`: builds, and runs the steps of a test run one after another.

    build       the release build; meanwhile apt, the kernel and our module
    namespaces  tests/netns, several files side by side
    machines    tests/vm, tests/release and tests/labkit/selftest, in two lanes
    units       ctest in build/asan: units, simulators, fuzz corpora, lints
    timing      the tests of tests/netns that need the host for themselves
    debug       the machine with the debug kernel

build/asan is compiled at a low priority during the first three steps. A test's id is SUITE/NAME; the pattern is searched
in it. Logs are kept in build/test-logs.
"""

import os
import re
import threading
import time
from collections import Counter, deque
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .. import build, packages, priority
from ..child import GIVES_WAY, side_by_side
from ..machine import bytecode, debug_kernel, kernels, modules, qemu
from ..paths import BUILD, CACHE, LOGS, TESTS
from ..progress import in_words
from ..say import LabError, say
from . import ahead, plan, suites
from .plan import Job, Selection
from .tally import Result, Tally, read_durations, write_durations

TIMEOUT = 300  # seconds, of a file that does not say
POOL = min(3 * os.cpu_count(), 8)  # files of tests/netns at a time; they mostly wait
REPORT_INTERVAL = 30  # seconds

# The groups of packages that each size adds.
PACKAGES = {"quick": ("sanitized", "cluster", "test"), "short": ("vm", "module"),
            "full": ("root", "package", "check-package", "servers", "browser"), "long": ("debug-kernel", "clients", "ansible")}

# Rough seconds of each step on two processors, until a run has recorded its own; and what empty caches add.
EXPECTED = {
    "quick": {"build": 10, "namespaces": 60, "units": 140},
    "short": {"build": 10, "namespaces": 200, "machines": 170, "units": 140},
    "full": {"build": 70, "machines": 1600, "units": 30, "timing": 240},
    "long": {"build": 100, "namespaces": 240, "machines": 12000, "units": 1200, "timing": 240, "debug": 3000},
}
COLD = {"build": ("release", 450), "units": ("asan", 200)}


def run(name: str, pattern: str) -> int:
    """`name` is one of plan.RUNS."""
    try:
        re.compile(pattern)
    except re.error as error:
        raise LabError(f"the pattern is not a regular expression: {error}") from None
    LOGS.mkdir(parents=True, exist_ok=True)
    if name != "full":  # that run continues the short one
        for log in (*LOGS.glob("*.log"), *LOGS.glob("*.xml")):
            log.unlink()
    return _Run(Selection("long" if pattern.startswith("vm-debug") else name, pattern)).run()


class _Run:
    def __init__(self, selection: Selection):
        self.selection = selection
        self.tally = Tally()
        self.record = LOGS / f"durations-{selection.run}.txt"
        self.recorded = read_durations(self.record)
        self.cold = {step: more for step, (preset, more) in COLD.items() if not (BUILD / preset / "build.ninja").exists()}
        self.steps = Counter()  # the seconds of the steps that have ended
        self.current = ("build", time.monotonic())
        self.jobs: list[Job] = []
        self.ahead = None
        self.has_units = False
        self.installed, self.compiled, self.ended = threading.Event(), threading.Event(), threading.Event()

    def run(self) -> int:
        started = time.monotonic()
        threading.Thread(target=self._report_progress, daemon=True).start()
        packages.ensure("build")
        side_by_side(self._compile_units, self._run_steps)
        (LOGS / "left-out.txt").write_text("".join(f"{size} {name}\n" for name, size in self.tally.left_out.items()))
        if not self.selection.pattern:
            warm = Counter({f"step {step}": seconds for step, seconds in self.steps.items() if not self.cold})
            write_durations(self.record, self.tally.durations() + warm)
        return self.tally.finish(time.monotonic() - started)

    def _run_steps(self) -> None:
        with ExitStack() as stack:
            stack.callback(self.ended.set)
            with self._step("build"):
                side_by_side(lambda: build.build("release", *build.WHAT_RUNS, "lvsd-test-tools"), self._prepare)
            if self.selection.run in ("full", "long") and not self.selection.pattern:
                self.ahead = stack.enter_context(ahead.making(suites.environment(), self.selection.run == "long"))
            with self._step("namespaces"):
                pool = self._longest_first("pool")
                side_by_side(*[lambda: self._work_off(pool)] * POOL)
            with self._step("machines"):
                main, beside = deque(self._of_lane("main")), self._longest_first("beside")
                side_by_side(lambda: self._work_off(main, beside), lambda: self._work_off(beside))
            with self._step("units"):
                self._units()
            with self._step("timing"):
                self._work_off(deque(self._of_lane("alone")))
            with self._step("debug"):
                self._debug()

    @contextmanager
    def _step(self, name: str):
        self.current = (name, time.monotonic())
        yield
        self.steps[name] = time.monotonic() - self.current[1]

    def _report_progress(self) -> None:
        expected = {step: self.recorded.get(f"step {step}", seconds) + self.cold.get(step, 0)
                    for step, seconds in EXPECTED[self.selection.run].items()}
        while not self.ended.wait(REPORT_INTERVAL):
            step, begun = self.current
            left = sum(max(0, seconds - (time.monotonic() - begun)) if name == step else seconds
                       for name, seconds in expected.items() if name not in self.steps)
            say(f"{step}: {len(self.tally.results)} tests done, {self.tally.count('failed')} failed" +
                ("" if self.selection.pattern else f"; {in_words(left)} in all"))

    def _prepare(self) -> None:
        """Everything that the tests need except the programs."""
        selection = self.selection
        has_machines = any(map(selection.may_match, ("vm", "release", "selftest")))
        largest = max(index for index, size in enumerate(plan.SIZES) if selection.includes(size)) if has_machines else 0
        packages.ensure(*(group for size in plan.SIZES[:largest + 1] for group in PACKAGES[size]))
        self.installed.set()
        for suite in filter(selection.may_match, plan.FOLDERS):
            self.jobs += self._plan(suite)
        if any(job.machine[:1] == ("6.1",) for job in self.jobs):
            modules.bundled(kernels.ensure("6.1"))
            qemu.ensure()
            bytecode.prepare()

    def _plan(self, suite: str) -> list[Job]:
        files = sorted((TESTS / plan.FOLDERS[suite]).rglob("test_*.py"))
        return plan.jobs(suite, suites.collect(suite, files, self.tally), self.selection, self.tally.leave_out)

    def _compile_units(self) -> None:
        try:
            while not self.installed.wait(1):
                if self.ended.is_set():
                    return
            if self.selection.may_match("unit"):
                build.build("asan", beside=True)
                self.has_units = True
        finally:
            self.compiled.set()

    def _units(self) -> None:
        while not self.compiled.wait(1):
            priority.end_giving_way()  # other busy programs would starve the compiler
        if self.has_units:
            suites.ctest_suite("unit", BUILD / "asan", self.tally, self.selection)

    def _of_lane(self, lane: str) -> list[Job]:
        return [job for job in self.jobs if job.lane == lane and job.suite != "vm-debug"]

    def _longest_first(self, lane: str) -> deque[Job]:
        """Without a record, a large file counts as a slow one."""
        def seconds(job: Job, file: Path) -> float:
            name = plan.short_name(job.tests[file][0].partition("::")[0])
            return self.recorded.get(f"{job.suite}/{name}", file.stat().st_size / 300)

        return deque(sorted(self._of_lane(lane), key=lambda job: -sum(seconds(job, file) for file in job.tests)))

    def _work_off(self, *queues: deque[Job]) -> None:
        """Several threads can share a queue."""
        for queue in queues:
            while True:
                try:
                    job = queue.popleft()
                except IndexError:
                    break
                self._run_job(job)

    def _run_job(self, job: Job) -> None:
        prefix = [*GIVES_WAY] if job.lane == "beside" else []
        if job.machine:
            timeout = sum(plan.needs_of(file).get("timeout", TIMEOUT) for file in job.tests)
            prefix += [TESTS / "lab", "run", *plan.machine_options(job.machine), "--timeout", timeout, "--"]
        suites.pytest_suite(job, self.tally, prefix)

    def _debug(self) -> None:
        """The debug kernel comes last, because a fresh machine builds it meanwhile. A run with a pattern builds it only
        if the pattern asks for nothing else."""
        for job in (job for job in self.jobs if job.suite == "vm-debug"):
            if self.ahead:
                ahead.wait(self.ahead)
            if debug_kernel.is_current(CACHE / "debug") or self.ahead or self.selection.pattern.startswith("vm-debug"):
                self._run_job(job)
                continue
            for test in (test for tests in job.tests.values() for test in tests):
                self.tally.add(Result(f"vm-debug/{plan.short_name(test)}", "skipped", 0.0, "the debug kernel is not built; "
                                      "`tests/lab test vm-debug` builds it, in 13 minutes of two processors"))
