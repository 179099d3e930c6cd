# SPDX-License-Identifier: GPL-2.0-or-later
"""The pytest plugin between a test run and the lab's runner: it tells on stdout what is collected, begun and ended,
one JSON object per line after a marker, so that a run that is cut off (a kernel that panics) still says where.

It reports the size that a mark gives each test. The runner names the tests that must not run with --leave-out.
"""

import json
import os
import signal
import sys
from pathlib import Path

import pytest

from .suites import MARK


def _tell(**message) -> None:
    # Written to the descriptor pytest started with: capturing replaces descriptor 1 while a test runs.
    # In a worker of xdist it leads nowhere; the controller gets each report, and tells it.
    os.write(_channel, (MARK + json.dumps(message) + "\n").encode())


_channel = os.dup(1)


def pytest_addoption(parser):
    parser.addoption("--leave-out", type=Path, metavar="FILE", help="do not run the tests in this JSON list")


def pytest_configure(config):
    config.addinivalue_line(
        "markers", "short(only): the test runs in the machine of the short run; or only these variants do"
    )
    config.addinivalue_line("markers", "full: the test needs the host for itself, and `lab test --full` runs it")
    config.addinivalue_line(
        "markers", "long(unless): only `lab test --long` runs the test; the variants in `unless` always run"
    )
    # A shell gives what it runs in the background SIGINT ignored, and everybody started from there inherits it: a test
    # that interrupts somebody would wait in vain.
    signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection_modifyitems(config, items):
    if file := config.getoption("--leave-out"):
        others = set(json.loads(file.read_text()))
        items[:] = [item for item in items if item.nodeid not in others]


def pytest_collection_finish(session):
    tests = {item.nodeid: _size(item) for item in session.items}
    _tell(kind="collected", tests=tests)
    if session.config.getoption("--collect-only"):
        for item in session.items:
            if unknown := (_variants(item, "long", "unless") | _variants(item, "short", "only")) - tests.keys():
                raise pytest.UsageError(f"a mark names a variant that does not exist: {min(unknown)}")


def _variants(item, name: str, key: str) -> set[str]:
    """The ids that an argument of a mark names."""
    mark = item.get_closest_marker(name)
    return {f"{item.nodeid.partition('[')[0]}[{variant}]" for variant in (mark.kwargs.get(key, ()) if mark else ())}


def _size(item) -> str:
    """Empty if the test has the size of its file."""
    if item.get_closest_marker("long") and item.nodeid not in _variants(item, "long", "unless"):
        return "long"
    if item.get_closest_marker("short") and item.nodeid in (_variants(item, "short", "only") or {item.nodeid}):
        return "short"
    return "full" if item.get_closest_marker("full") else ""


def pytest_collectreport(report):
    if report.failed:
        _tell(kind="ended", id=report.nodeid or "collection", outcome="failed", seconds=0.0, text=str(report.longrepr))


def pytest_timeout_set_timer(item, settings):
    _tell(kind="begun", id=item.nodeid, limit=settings.timeout)


_phases: dict[str, list] = {}


def pytest_runtest_logreport(report):
    """One test has up to three reports: setup, call, teardown. The worst counts."""
    phases = _phases.setdefault(report.nodeid, [])
    phases.append(report)
    if report.when in ("setup", "call"):  # xdist reports a dead worker in place of the teardown
        return
    del _phases[report.nodeid]
    worst = next((phase for phase in phases if phase.failed), None) or next(
        (phase for phase in phases if phase.skipped), None
    )
    outcome = "passed" if worst is None else worst.outcome
    _tell(
        kind="ended",
        id=report.nodeid,
        outcome=outcome,
        seconds=sum(phase.duration for phase in phases),
        text=_text(worst, report.sections),
    )


def _text(report, sections) -> str:
    """`sections` are those of the teardown, which adds the logs of the cluster."""
    if report is None:
        return ""
    if report.skipped:
        return str(report.longrepr[2]) if isinstance(report.longrepr, tuple) else str(report.longrepr)
    parts = [report.longreprtext] + [f"--- {name}\n{content}" for name, content in sections]
    return "\n".join(parts)


def pytest_sessionfinish(session):
    sys.stdout.flush()
