# SPDX-License-Identifier: GPL-2.0-or-later
"""The kinds of test programs, each run so that every single test is counted."""

import json
import os
import re
import signal
import subprocess
import threading
from pathlib import Path
from xml.etree import ElementTree

from .. import host, toolchain
from ..child import reading, side_by_side
from ..paths import LOGS, ROOT, bin_dir
from . import gtest
from .plan import SIZES, Job, Selection, short_name
from .tally import Result

MARK = "@lab "  # begins a message of pytest_lab.py, which this module must not import: pytest may not be there yet
TIMEOUT = 600  # seconds, of a test without @pytest.mark.timeout; it only ends a test that hangs
PYTEST = (
    "env",
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1",
    "/usr/bin/python3",
    "-m",
    "pytest",
    "-p",
    "pytest_timeout",
    f"--timeout={TIMEOUT}",
    "-p",
    "labkit.runner.pytest_lab",
    "-p",
    "no:cacheprovider",
    "--import-mode",
    "importlib",
    "-q",
)
GRACE = 120  # seconds after the limit of a test, until its machine counts as hung
MAX_PATTERN = 60_000  # bytes in one command line argument; the kernel's limit is 128 KiB


def _result(suite: str, name: str, outcome: str, seconds: float, text: str = ""):
    return Result(f"{suite}/{name}", outcome, seconds, text)


def _size(test: dict) -> str:
    labels = next((item["value"] for item in test.get("properties", ()) if item["name"] == "LABELS"), ())
    return next((size for size in SIZES if size in labels), "short")


def ctest_suite(suite: str, directory: Path, tally, selection: Selection) -> None:
    """Runs each GoogleTest program as a whole, and the other tests with ctest. A label gives the size of a test."""
    if not (directory / "CTestTestfile.cmake").exists():
        return
    listed = subprocess.run(
        ["ctest", "--test-dir", directory, "-C", "slow", "--show-only=json-v1"],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    meant = []
    for test in json.loads(listed.stdout)["tests"]:
        name = f"{suite}/{test['name']}"
        if not selection.includes(_size(test)):
            tally.leave_out(name, _size(test))
        elif selection.matches(name):
            meant.append(test)

    def programs() -> None:
        gtest.run([test for test in meant if gtest.filter_of(test)], lambda *result: tally.add(_result(suite, *result)))

    def others() -> None:
        for chunk in _chunks([test["name"] for test in meant if not gtest.filter_of(test)]):
            _ctest_run(suite, directory, tally, ["-R", "^(" + "|".join(map(_escape, chunk)) + ")$"], len(chunk))

    side_by_side(programs, others)  # the slowest programs mostly wait, and the others compute


def _escape(name: str) -> str:
    """For CMake's regular expressions, which know fewer escapes than Python's."""
    return re.sub(r"([][^$.|?*+()\\])", r"\\\1", name)


def _chunks(names: list[str]):
    chunk, size = [], 0
    for name in names:
        if chunk and size + len(name) * 2 > MAX_PATTERN:
            yield chunk
            chunk, size = [], 0
        chunk.append(name)
        size += len(name) * 2
    if chunk:
        yield chunk


ENDED = re.compile(
    r"\s*\d+/\d+ Test\s+#\d+: (.*?) \.*\s*(\*\*\*)?(Passed|Failed|Skipped|Timeout|Not Run|Exception: \S+"
    r"|[A-Z]\S*)\s.*?([\d.]+) sec"
)


def _ctest_run(suite: str, directory: Path, tally, arguments: list[str], expected: int) -> None:
    junit = LOGS / f"{suite}-{len(tally.results)}.xml"
    command = [
        "ctest",
        "--test-dir",
        str(directory),
        "-j",
        str(host.processors()),
        "--output-junit",
        str(junit),
        "-C",
        "slow",
        "--timeout",
        str(TIMEOUT),
        *arguments,
    ]
    missing = expected
    with open(LOGS / f"{suite}.log", "a") as log, reading(command) as running:
        failed = []
        for line in running.stdout:
            log.write(line)
            ended = ENDED.match(line)
            if ended and ended[3] == "Passed":
                tally.add(_result(suite, ended[1], "passed", float(ended[4])))
                missing -= 1
            elif ended:
                failed.append(ended[1])
    for case in ElementTree.parse(junit).getroot().iter("testcase") if junit.exists() else ():
        if case.get("name") in failed:
            _add_unpassed(suite, tally, case)
            missing -= 1
    if missing:
        tally.add(
            _result(
                suite,
                "ctest",
                "failed",
                0.0,
                f"{missing} of {expected} tests did not report; see " f"{LOGS}/{suite}.log",
            )
        )


def _add_unpassed(suite: str, tally, case) -> None:
    """ctest calls a test skipped also when its program is missing; only those that asked for it are."""
    text = (case.findtext("system-out") or "").strip()
    skipped = case.find("skipped")
    message = skipped.get("message", "") if skipped is not None else ""
    asked = message.startswith("SKIP_") or message == "Disabled"
    if asked:
        text = text.splitlines()[-1] if text else "no reason given"
    tally.add(
        _result(
            suite, case.get("name"), "skipped" if asked else "failed", float(case.get("time") or 0), text or message
        )
    )


class PytestRun:
    """Turns the plugin's messages into results, and what never came into failures."""

    def __init__(self, suite: str, tally):
        self.suite = suite
        self.tally = tally
        self.open: dict[str, str] = {}  # the tests that are collected and have not ended, with their marks
        self.running = ""
        self.limit = 0.0  # seconds, of the running test
        self.output: list[str] = []

    def take(self, line: str) -> None:
        _, mark, rest = line.partition(MARK)  # pytest's own dots may stand before it
        if not mark:
            self.output.append(line)
            return
        message = json.loads(rest)
        if message["kind"] == "collected":
            self.open |= message["tests"]
        elif message["kind"] == "begun":
            self.running, self.limit = message["id"], message["limit"]
        elif message["kind"] == "ended":
            self.open.pop(message["id"], None)
            self.running = ""
            self._add(message["id"], message["outcome"], message["seconds"], message["text"])

    def finish(self, file: str, status: int) -> None:
        said = "".join(self.output)
        for name in self.open:
            why = "the run was cut off in this test" if name == self.running else "did not run: the run was cut off"
            self._add(name, "failed", 0.0, f"{said}\n{why} (status {status})")
        # 0 all passed, 1 some failed, 5 nothing selected: those speak for themselves.
        if status not in (0, 1, 5) and not self.open:
            self._add(file, "failed", 0.0, f"{said}\nthe run ended with status {status}")

    def _add(self, name: str, outcome: str, seconds: float, text: str) -> None:
        self.tally.add(_result(self.suite, short_name(name), outcome, seconds, text))


class Watchdog:
    """A kernel that hangs cannot end its test. This sends SIGALRM to `lab run`, which then prints the console."""

    def __init__(self, machine: subprocess.Popen):
        self.machine = machine
        self.timer = None

    def watch(self, seconds: float) -> None:
        self.cancel()
        self.timer = threading.Timer(seconds, self.machine.send_signal, [signal.SIGALRM])
        self.timer.daemon = True
        self.timer.start()

    def cancel(self) -> None:
        if self.timer:
            self.timer.cancel()


def environment() -> dict[str, str]:
    path = f"{bin_dir()}:{toolchain.commands()}:/usr/sbin:/usr/bin:/sbin:/bin:{os.environ.get('PATH', '')}"
    return dict(os.environ, PATH=path, TMPDIR="/tmp")  # other users may not enter root's own TMPDIR


def collect(suite: str, files: list[Path], tally) -> dict[Path, dict[str, str]]:
    """The tests of each file, with their marks. A file that cannot be collected is a failed test.

    This also compiles the test files for the machines; see bytecode.py."""
    run = PytestRun(suite, tally)
    with reading([*PYTEST, "--rootdir", ROOT, "--collect-only", *files], cwd=ROOT, env=environment()) as running:
        for line in running.stdout:
            run.take(line)
    if running.returncode != 0:
        tally.add(_result(suite, "collection", "failed", 0.0, "".join(run.output)))
    collected: dict[Path, dict[str, str]] = {}
    for test, mark in run.open.items():
        collected.setdefault(ROOT / test.partition("::")[0], {})[test] = mark
    return collected


def pytest_suite(job: Job, tally, prefix: list) -> None:
    """Runs the job. `prefix` begins the command line; it may boot a machine."""
    names = [str(file.relative_to(ROOT)) for file in job.tests]
    log_path = LOGS / f"{job.suite}-{job.lane}-{short_name(names[0]).removesuffix('.py').replace('/', '-')}.log"
    others = log_path.with_suffix(f".{os.getpid()}.json")
    others.write_text(json.dumps(job.others))
    run = PytestRun(job.suite, tally)
    command = [*prefix, *PYTEST, "--rootdir", ROOT, f"--leave-out={others}", *names]
    run.open = dict.fromkeys(job.ids, "")
    if job.lane == "pool" and len(names) > 1:
        workers = min(5 * host.processors(), 16, 2 * host.memory() // host.GIB, len(names))  # the tests mostly wait
        command += ["-p", "xdist.plugin", "--numprocesses", workers, "--dist", "loadfile", "--max-worker-restart", 0]
    has_real_clock = job.machine and ("icount", True) not in job.machine
    with open(log_path, "a") as log, reading(command, cwd=ROOT, env=environment()) as running:
        watchdog = Watchdog(running)
        for line in running.stdout:
            log.write(line)
            log.flush()
            run.take(line)
            if has_real_clock and run.running:
                watchdog.watch(run.limit + GRACE)
        watchdog.cancel()
    others.unlink()
    run.finish(names[0], running.returncode)
