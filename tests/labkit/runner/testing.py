# SPDX-License-Identifier: GPL-2.0-or-later
"""`lab test`: builds, and runs the steps of a test run one after another.

    build       the programs; meanwhile the servers, the kernel and our module. No test runs beside these compilers.
    together    the tests that do not depend on speed, side by side: ctest, the lints, tests/netns, and the short tests of tests/vm
    machines    the rest of tests/vm, tests/release and tests/labkit/selftest, in two lanes
    timing      the tests of tests/netns that need the host for themselves
    debug       the machine with the debug kernel

A test's id is SUITE/NAME; the pattern is searched in it. Logs are kept in build/test-logs.
"""

import threading
import time
from collections import Counter, deque
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .. import build, host, layer, packages, paths, preflight
from ..child import GIVES_WAY, side_by_side
from ..machine import debug_kernel, kernels, vm
from ..paths import BUILD, CACHE, LOGS, TESTS
from ..progress import in_words
from ..say import say
from . import ahead, features, lints, plan, suites
from .plan import Job, Selection
from .tally import Result, Tally, read_durations, write_durations

TIMEOUT = 300  # seconds, of a file that does not say
PROGRAMS = (*build.WHAT_RUNS, "lvsd-test-tools")  # the tests of pytest run these
# The tests of the plain command run only these.
PLAIN_PROGRAMS = (*build.WHAT_RUNS, "dbus_demo", "vrrp_node", "provider_client")
REPORT_INTERVAL = 30  # seconds


def run(selection: Selection) -> int:
    selection.check_pattern()
    return _Run(selection).run()


class _Run:
    def __init__(self, selection: Selection):
        self.selection = selection
        self.is_plain = selection.run == "plain"
        self.kind = plan.RUNS[selection.run]
        self.suites = list(filter(selection.may_match, plan.FOLDERS))  # pytest runs these
        self.unit_presets = self.kind.units if selection.may_match("unit") else ()
        self.has_lints = selection.may_match("lint") and selection.includes("short")
        self.tally = Tally(is_verbose=bool(selection.pattern))
        self.record = LOGS / f"durations-{selection.run}.txt"
        self.recorded = read_durations(self.record)
        self.expected = self.recorded.get("all tests", self.kind.seconds) if selection.is_whole else 0
        self.steps = Counter()  # the seconds of each step
        self.jobs: list[Job] = []
        self.ahead = None

    def run(self) -> int:
        with self._step("packages"):
            self._begin()
        with self._step("build"):
            self._build()
        started = time.monotonic()
        with ExitStack() as stack:
            ended = threading.Event()
            stack.callback(ended.set)
            threading.Thread(target=self._report_progress, args=(ended,), daemon=True).start()
            with self._step("together"):
                self._together()
            if "full" in self.kind.sizes and self.selection.is_whole:
                self.ahead = stack.enter_context(ahead.making(suites.environment(), "long" in self.kind.sizes))
            with self._step("machines"):
                main, beside = self._of_lane("main"), self._of_lane("beside")
                side_by_side(lambda: self._work_off(main, beside), lambda: self._work_off(beside))
            with self._step("timing"):
                self._work_off(self._of_lane("alone"))
            with self._step("debug"):
                self._debug()

        if self.is_plain:
            self._report_features()
        else:
            self._report_left_out()
        (LOGS / f"results-{self.selection.run}.txt").write_text(
            "".join(f"{result.line()}\n" for result in self.tally.results)
        )
        if self.selection.is_whole:
            write_durations(self.record, self.tally.durations() + Counter({"all tests": time.monotonic() - started}))
        return self.tally.finish(self.steps)

    def _report_features(self) -> None:
        # A test that gets another name or size must not leave the plain command unnoticed.
        for entry in features.unmatched([result.id for result in self.tally.results]):
            self.tally.add(
                Result(entry, "failed", 0.0, f"{features.FILE} has this entry, but no such short test has run")
            )

        print()
        for feature, entries in features.FEATURES.items():
            self.tally.print_group(feature, entries)
        print(f"\nEach test is in {LOGS}/results-plain.txt. `tests/lab test --rest` runs the other short tests.")

    def _report_left_out(self) -> None:
        left_out = self.tally.left_out
        (LOGS / "left-out.txt").write_text("".join(f"{size} {name}\n" for name, size in left_out.items()))
        if left_out:
            sizes = ", ".join(f"{count} {size}" for size, count in Counter(left_out.values()).items())
            print(f"\nleft to other runs: {sizes}; see left-out.txt in {LOGS}")

    @contextmanager
    def _step(self, name: str):
        begun = time.monotonic()
        yield
        self.steps[name] = time.monotonic() - begun

    def _report_progress(self, ended: threading.Event) -> None:
        end = time.monotonic() + self.expected
        while not ended.wait(REPORT_INTERVAL):
            left = end - time.monotonic()
            say(
                f"{len(self.tally.results)} tests done, {self.tally.count('failed')} failed"
                + (f"; {in_words(left)}" if left > 0 else "")
            )

    def _begin(self) -> None:
        if "netns" in self.suites and (reason := host.why_no_namespaces(has_ip=False)):
            say(f"the tests in namespaces will be skipped: {reason}. A container gets them with --privileged.")
        groups = ["cluster", "pytest", *(("vm", "module") if "vm" in self.suites else ())]
        if self.has_lints:
            groups.append("lint")
        preflight.begin(sorted({self.kind.preset, *self.unit_presets}), groups, self.expected)
        LOGS.mkdir(exist_ok=True)
        if (
            self.selection.run in ("plain", "short", "long") and self.selection.is_whole
        ):  # the others continue a plain run
            for log in (*LOGS.glob("*.log"), *LOGS.glob("*.xml")):
                log.unlink()

    def _build(self) -> None:
        build.use(self.kind.preset)
        side_by_side(self._compile, self._prepare)
        if self._has_slow_tests() and self.kind.preset != "release":
            say(
                "the pattern matches slower tests too, so this run uses the optimised programs; --short leaves them out"
            )
            preflight.begin(["release"], [], seconds=0)
            build.use("release")
            build.build("release", *PROGRAMS)
        if any(plan.needs_of(file).get("page") for job in self.jobs for file in job.tests):
            build.build(paths.preset(), "page")
        if any(job.suite == "netns" and "long" in job.sizes for job in self.jobs):
            build.build(
                "release", "cluster_sim", "witness_sim", "availability_sim"
            )  # a long test plants faults in them

    def _has_slow_tests(self) -> bool:
        return any(job.sizes & {"full", "long"} for job in self.jobs)

    def _plan(self, suite: str) -> None:
        files = sorted((TESTS / plan.FOLDERS[suite]).rglob("test_*.py"), key=lambda file: -self._seconds(suite, file))
        if self.is_plain:
            files = [file for file in files if features.has_file(str(file.relative_to(TESTS)))]
        for job in plan.jobs(suite, suites.collect(suite, files, self.tally), self.selection, self.tally.leave_out):
            if suite == "netns" and host.why_no_namespaces():
                self._skip(job, host.why_no_namespaces())
            else:
                self.jobs.append(job)

    def _seconds(self, suite: str, file: Path) -> float:
        """The slow files of a pool must begin first. Without a record, a large file counts as a slow one."""
        if suite != "netns":
            return 0
        return self.recorded.get(str(file.relative_to(TESTS)), file.stat().st_size / 300)

    def _compile(self) -> None:
        if self.is_plain:
            build.build(self.kind.preset, *PLAIN_PROGRAMS, *features.unit_programs())
            return

        targets = {each: ["all", "lvsd-simulators"] for each in self.unit_presets}
        if self.suites:
            targets.setdefault(self.kind.preset, []).extend(PROGRAMS)
        for each, names in targets.items():
            build.build(each, *names)

    def _prepare(self) -> None:
        """Everything that the tests need except our programs."""
        for suite in self.suites:
            self._plan(suite)
        if any(job.suite in ("release", "selftest") for job in self.jobs):
            packages.ensure("root", "package", "check-package")
        if self.jobs and "long" in self.kind.sizes:
            packages.ensure("debug-kernel", "clients", "ansible")
        if self._has_slow_tests():
            packages.ensure("postfix")
        if self.is_plain:
            layer.ensure("features", "ipvs")
        elif self.jobs:
            slow = ("servers", "media", "proftpd", "browser", "site", "host-programs") if self._has_slow_tests() else ()
            layer.ensure("test", "ipvs", *slow)
        for kernel, *options in {job.machine for job in self.jobs if job.machine}:
            if kernel in kernels.DEBIAN:
                vm.prepare(kernel, dict(options).get("ipvs", "stock"))

    def _together(self) -> None:
        def units() -> None:
            for preset in self.unit_presets:
                suites.ctest_suite("unit", BUILD / preset, self.tally, self.selection)

        def namespaces_then_units() -> None:
            self._work_off(self._of_lane("pool"))
            units()
            if self.has_lints:
                lints.run_suite(self.tally, self.selection)

        side_by_side(namespaces_then_units, lambda: self._work_off(self._of_lane("short")))

    def _of_lane(self, lane: str) -> deque[Job]:
        return deque(job for job in self.jobs if job.lane == lane and job.suite != "vm-debug")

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
        # A machine takes a high priority unless it is started with nice(1). It would starve the tests beside it.
        prefix = {"beside": [*GIVES_WAY], "short": ["nice", "-n", "1"]}.get(job.lane, [])
        if (
            job.machine or job.suite == "netns"
        ) and "long" not in job.sizes:  # these download nothing, and reach no HTTP proxy
            prefix += ["env", "no_proxy=*"]
        if job.machine:
            timeout = sum(plan.needs_of(file).get("timeout", TIMEOUT) for file in job.tests)
            prefix += [TESTS / "lab", "run", *plan.machine_options(job.machine), "--timeout", timeout, "--"]
        elif job.suite == "netns":
            prefix += layer.enter()
        suites.pytest_suite(job, self.tally, prefix)

    def _skip(self, job: Job, reason: str) -> None:
        for test in job.ids:
            self.tally.add(Result(f"{job.suite}/{plan.short_name(test)}", "skipped", 0.0, reason))

    def _debug(self) -> None:
        """The debug kernel comes last, because a fresh machine builds it meanwhile. A run with a pattern builds it only
        if the pattern asks for nothing else."""
        for job in (job for job in self.jobs if job.suite == "vm-debug"):
            if self.ahead:
                ahead.wait(self.ahead)
            if debug_kernel.is_current(CACHE / "debug") or self.ahead or self.selection.pattern.startswith("vm-debug"):
                self._run_job(job)
            else:
                self._skip(
                    job,
                    "the debug kernel is not built; `tests/lab test vm-debug` builds it, in 13 minutes of two processors",
                )
