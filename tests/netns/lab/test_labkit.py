# SPDX-License-Identifier: GPL-2.0-or-later
"""The parts of the lab that decide without a machine: what counts as a failure, which kernel is the newest."""

import contextlib
import json
import os
import re
import subprocess
import sys
import threading
from collections import Counter

import pytest

from labkit import bench, build, child, locking, packages, progress
from labkit.machine import initramfs, kernels, vm
from labkit.runner import features, gtest, plan, suites, tally as tallies
from labkit.runner.plan import Selection
from labkit.demo.display import Display
from labkit.demo.load import Failure, Interval, Load
from labkit.demo.directors import Lvsd, View
from labkit.paths import ROOT, TESTS
from labkit.say import LabError
from labkit.runner.suites import MARK


class Tally:
    def __init__(self):
        self.results = []
        self.texts = {}

    def add(self, result):
        self.results.append((result.id, result.outcome))
        self.texts[result.id] = result.text


def pytest_run(*messages, status: int) -> list[tuple[str, str]]:
    tally = Tally()
    run = suites.PytestRun("vm-6.1", tally)
    for message in messages:
        run.take(message if isinstance(message, str) else "..." + MARK + json.dumps(message) + "\n")
    run.finish("tests/vm/test_x.py", status)
    return tally.results


COLLECTED = {"kind": "collected", "tests": {"tests/vm/test_x.py::a": "", "tests/vm/test_x.py::b": ""}}


def ended(name: str, outcome: str = "passed") -> dict:
    return {"kind": "ended", "id": f"tests/vm/test_x.py::{name}", "outcome": outcome, "seconds": 1.0, "text": "said"}


def test_each_test_of_a_run_is_counted():
    assert pytest_run(COLLECTED, ended("a"), ended("b", "skipped"), status=0) == [
        ("vm-6.1/test_x.py::a", "passed"),
        ("vm-6.1/test_x.py::b", "skipped"),
    ]


def test_a_run_that_is_cut_off_fails_every_test_it_owes():
    assert pytest_run(
        COLLECTED,
        ended("a"),
        {"kind": "begun", "id": "tests/vm/test_x.py::b", "limit": 120},
        "lab: panic\n",
        status=125,
    ) == [("vm-6.1/test_x.py::a", "passed"), ("vm-6.1/test_x.py::b", "failed")]


def test_a_run_that_reports_nothing_is_a_failure():
    assert pytest_run("lab: no machine\n", status=125) == [("vm-6.1/test_x.py", "failed")]


def test_a_machine_that_dies_after_its_last_test_is_a_failure():
    assert pytest_run(COLLECTED, ended("a"), ended("b"), status=125)[-1] == ("vm-6.1/test_x.py", "failed")


def test_what_ctest_prints_is_understood():
    lines = {
        " 12/340 Test  #12: unit_vrrp.Machine.Starts ......................   Passed    0.02 sec": "Passed",
        " 13/340 Test  #13: unit_vrrp.Machine.Stops .......................***Failed    0.12 sec": "Failed",
        "  1/1 Test #1: sim ...............................................***Timeout  60.01 sec": "Timeout",
        "  2/9 Test #2: unit.X .............................................***Skipped   0.01 sec": "Skipped",
        "  3/9 Test #3: unit.Y .............................................***Exception: SegFault  0.10 sec": "Exception: SegFault",
    }
    for line, outcome in lines.items():
        assert suites.ENDED.match(line)[3] == outcome, line
    assert suites.ENDED.match(next(iter(lines)))[1] == "unit_vrrp.Machine.Starts"


def test_a_summary_fails_when_nothing_ran(capsys):
    assert tallies.Tally().finish(Counter()) == 1
    assert capsys.readouterr().out.endswith("0 passed, 0 failed\n")


EVERY = {"unit", "netns", "vm", "release", "selftest"}


@pytest.mark.parametrize(
    "pattern, suites",
    [
        ("", EVERY),
        ("vrrp", EVERY),
        ("netns/daemon", {"netns"}),
        ("vm-6.1/", {"vm"}),
        ("selftest/test_run|netns/daemon", {"selftest", "netns"}),
        ("netns/a_(b|(c|d))|unit/e", {"netns", "unit"}),
        ("(netns/a|vm-6.1/b)", EVERY),
        ("netns/a|vrrp", EVERY),
    ],
)
def test_a_pattern_leaves_out_what_it_cannot_match_and_nothing_else(pattern, suites):
    assert set(filter(Selection("short", pattern).may_match, EVERY)) == suites


def test_the_durations_of_files_are_recorded(tmp_path):
    tally = tallies.Tally()
    for name in ("netns/test_a.py::x", "netns/test_a.py::y", "unit/unit_b.Suite.Test"):
        tally.add(tallies.Result(name, "passed", 1.5))
    tallies.write_durations(tmp_path / "durations", tally.durations())
    assert tallies.read_durations(tmp_path / "durations") == {"netns/test_a.py": 3.0, "unit/unit_b": 1.5}


def test_the_last_line_counts_what_was_skipped(capsys):
    tally = tallies.Tally()
    tally.add(tallies.Result("unit/a", "passed", 0.1))
    tally.add(tallies.Result("unit/b", "skipped", 0.0, "needs the moon"))
    assert tally.finish(Counter()) == 0
    out = capsys.readouterr().out
    assert "needs the moon" in out
    assert out.splitlines()[-1] == "1 passed, 0 failed, 1 skipped"


def test_a_quiet_run_prints_its_failures_and_counts_every_test(capsys, tmp_path, monkeypatch):
    monkeypatch.setattr(tallies, "LOGS", tmp_path)
    tally = tallies.Tally(is_verbose=False)
    tally.add(tallies.Result("unit/a.good", "passed", 0.1))
    assert capsys.readouterr().out == ""

    tally.add(tallies.Result("unit/a.bad", "failed", 0.1, "expected 1, got 2"))
    assert "expected 1, got 2" in capsys.readouterr().out

    tally.print_group("a feature", ["unit/a."])
    assert capsys.readouterr().out == "FAILED  a feature (1 passed, 1 failed)\n"


def test_an_entry_of_the_features_without_a_test_is_noticed():
    unmatched = features.unmatched(["unit/unit_vrrp.Machine.Starts"])
    assert "unit/unit_vrrp." not in unmatched
    assert "unit/unit_proxy." in unmatched


def test_what_a_file_needs_is_read_without_running_it(tmp_path):
    file = tmp_path / "test_x.py"
    file.write_text('import no_such_module\nLAB = {"kernels": ["6.12"], "systemd": True, "cpus": 1}\n')
    assert plan.needs_of(file) == {"kernels": ["6.12"], "systemd": True, "cpus": 1}
    assert plan.machine_options(("6.1", ("systemd", True), ("cpus", 1))) == [
        "--kernel",
        "6.1",
        "--systemd",
        "--cpus",
        "1",
    ]


def test_files_that_need_the_same_share_a_machine(tmp_path):
    files = []
    for name, needs in (
        ("a", "{}"),
        ("b", '{"ipvs": "bundled"}'),
        ("c", '{"kernels": ["6.1"], "timeout": 900}'),
        ("d", '{"kernels": ["debug"], "ipvs": "bundled"}'),
    ):
        files.append(tmp_path / f"test_{name}.py")
        files[-1].write_text(f"LAB = {needs}\n")
    a, b, c, d = files
    jobs = plan.jobs("vm", {file: {file.name: ""} for file in files}, Selection("long"), None)
    assert {job.machine: list(job.tests) for job in jobs} == {
        ("6.1",): [a, c],
        ("6.1", ("ipvs", "bundled")): [b],
        ("6.12",): [a],
        ("6.12", ("ipvs", "bundled")): [b],
        ("debug", ("ipvs", "bundled")): [d],
    }


@pytest.mark.parametrize("suite", plan.FOLDERS)
def test_the_short_and_the_full_run_repeat_nothing_and_the_long_run_has_everything(suite, monkeypatch):
    monkeypatch.setattr(kernels, "series", lambda name: name)
    tally = Tally()
    collected = suites.collect(suite, sorted((TESTS / plan.FOLDERS[suite]).rglob("test_*.py")), tally)
    assert collected and not tally.results
    jobs = {run: plan.jobs(suite, collected, Selection(run), lambda *_: None) for run in plan.RUNS}
    ran = {
        run: {(job.suite, test) for job in jobs[run] for tests in job.tests.values() for test in tests} for run in jobs
    }
    assert not ran["short"] & ran["full"]
    assert not ran["plain"] & ran["rest"]
    assert ran["plain"] | ran["rest"] == ran["short"]
    assert ran["short"] | ran["full"] <= ran["long"]
    assert {test for _, test in ran["long"]} == {test for tests in collected.values() for test in tests}
    if suite == "vm":
        assert [job.machine for job in jobs["short"]] == [
            ("6.1", ("ipvs", "bundled"), ("jiffies", True), ("memory", 2048))
        ]
        assert {("vm-6.12", test) for _, test in ran["short"]} <= ran["full"]
        [other] = plan.jobs(suite, collected, Selection("short", kernel="6.12"), lambda *_: None)
        assert (other.suite, other.ids) == ("vm-6.12", jobs["short"][0].ids)


def test_the_newest_kernel_is_chosen_by_number_and_signed():
    images = [
        "linux-image-6.1.0-9-amd64",
        "linux-image-6.1.0-56-amd64-unsigned",
        "linux-image-6.1.0-56-amd64",
        "linux-image-6.1.0-10-amd64",
    ]
    assert max(images, key=kernels._image_order) == "linux-image-6.1.0-56-amd64"
    assert all(re.fullmatch(kernels.IMAGES["6.1"][1], image) for image in images)
    for other in (
        "linux-image-6.12.9+deb12-cloud-amd64",
        "linux-image-6.12.9+deb12-rt-amd64",
        "linux-image-6.12.9+deb12-amd64-dbg",
    ):
        assert not re.fullmatch(kernels.IMAGES["6.12"][1], other)
    assert (
        max(["linux-image-6.12.9+deb12-amd64", "linux-image-6.12.117+deb12-amd64"], key=kernels._image_order)
        == "linux-image-6.12.117+deb12-amd64"
    )
    assert (
        max(
            ["linux-image-7.3.4+deb13-amd64", "linux-image-6.12.121+deb13-amd64", "linux-image-7.2.12+deb13-amd64"],
            key=kernels._image_order,
        )
        == "linux-image-7.3.4+deb13-amd64"
    )


def test_packages_have_the_names_of_their_release():
    assert "libboost1.81-dev" in packages.names(("build",), "bookworm")
    later = packages.names(("build", "lint"), "trixie")
    assert "libboost-dev" in later and not [name for name in later if "1.81" in name or name == "clang-format-14"]


def test_what_runs_side_by_side_ends_together(monkeypatch):
    monkeypatch.setattr(child, "_is_over", False)
    begun = threading.Event()

    def long_work():
        with child.reading(["sh", "-c", "echo begun; exec sleep 1000"]) as running:
            running.stdout.readline()
            begun.set()
            running.stdout.read()
        with child.reading(["true"]):
            pass

    def broken_work():
        assert begun.wait(60)
        raise LabError("broken")

    with pytest.raises(LabError, match="broken"):
        child.side_by_side(long_work, broken_work)
    with pytest.raises(LabError, match="interrupted"), child.reading(["true"]):
        pass


def test_a_test_ends_in_time_whatever_it_takes_for_not_yet(tmp_path):
    (tmp_path / "test_x.py").write_text(
        """
import os
import pytest

@pytest.mark.timeout(0.2)
def test_x():
    never, always = os.pipe()
    while True:
        try:
            os.read(never, 1)
        except OSError:
            pass
"""
    )
    done = subprocess.run(
        [*suites.PYTEST, "--rootdir", tmp_path, tmp_path / "test_x.py"],
        cwd=tmp_path,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=60,
    )
    assert done.returncode == 1
    assert re.search(r"Timeout \(?>0.2s", done.stdout)


def test_a_build_tells_how_long_it_will_take():
    estimate = progress.Estimate({"big": 300.0, "small": 60.0, "link": 40.0}, processors=2)
    assert estimate.done == 0 and estimate.seconds_left(0) == 200  # as expected of two processors
    estimate.finish("big")
    estimate.finish("never heard of")
    assert estimate.done == pytest.approx(0.75)
    assert estimate.seconds_left(150) == pytest.approx(50)  # as fast as expected
    assert 75 < estimate.seconds_left(300) < 100  # half as fast, so nearly twice as long
    assert 5 < estimate.seconds_left(15) < 25  # ten times as fast
    estimate.finish("small")
    estimate.finish("link")
    assert estimate.done == 1 and estimate.seconds_left(400) == 0
    assert progress.Estimate({}, processors=2).done == 1
    assert progress.in_words(59) == "less than a minute left" and progress.in_words(61) == "about 2 min left"


def test_what_is_large_takes_longer(tmp_path):
    (tmp_path / "vrrp").mkdir()
    (tmp_path / "vrrp/machine.cpp").write_text("x" * 10_000)
    joined = tmp_path / "build/vrrp/CMakeFiles/lvs_vrrp.dir/Unity/unity_0_cxx.cxx"
    joined.parent.mkdir(parents=True)
    joined.write_text(
        f'/* by CMake */\n#include "{tmp_path}/vrrp/machine.cpp"\n#include "{tmp_path}/vrrp/machine.cpp"\n'
    )
    listing = (
        "ninja: Entering directory `build'\n[1/3] Building CXX object vrrp/CMakeFiles/lvs_vrrp.dir/machine.cpp.o\n"
        "[2/3] Building CXX object vrrp/CMakeFiles/lvs_vrrp.dir/Unity/unity_0_cxx.cxx.o\n"
        "[3/3] Linking CXX static library vrrp/liblvs_vrrp.a\n"
    )
    costs = [progress.cost(step, tmp_path, tmp_path / "build") for step in progress.steps(listing)]
    assert costs == [
        progress.PER_OBJECT + 10 * progress.PER_KILOBYTE,
        progress.PER_OBJECT + 20 * progress.PER_KILOBYTE,
        progress.PER_STEP,
    ]


def test_the_estimate_has_every_step_although_cmake_watches_a_folder(tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\n"
        "project(page NONE)\n"
        "file(GLOB sources CONFIGURE_DEPENDS *.ts)\n"
        'add_custom_target(page COMMAND true COMMENT "Building the page")\n'
    )
    subprocess.run(["cmake", "-G", "Ninja", "-S", tmp_path, "-B", tmp_path / "build"], check=True)

    assert list(build._estimate(tmp_path / "build", ("page",), os.environ).costs) == ["Building the page"]


def test_two_labs_do_not_build_at_once(tmp_path, monkeypatch):
    monkeypatch.setattr(build, "BUILD", tmp_path)
    monkeypatch.setattr(build.packages, "ensure", lambda *_: None)
    inside, most, both = [], [], threading.Barrier(2)

    def compile_it(*_):
        inside.append(1)
        most.append(len(inside))
        with contextlib.suppress(threading.BrokenBarrierError):
            both.wait(0.3)  # where the other comes in as well, it does so at once
        inside.pop()

    monkeypatch.setattr(build, "_build", compile_it)
    child.side_by_side(lambda: build.build("release"), lambda: build.build("release"))
    assert most == [1, 1]


def test_the_lock_of_the_cache_is_not_taken_twice(tmp_path, monkeypatch):
    monkeypatch.setattr(kernels, "CACHE", tmp_path)
    with kernels.cache_lock():
        with pytest.raises(AssertionError, match="by its owner"), kernels.cache_lock():
            pass
    with kernels.cache_lock():
        pass


def test_whoever_has_a_lock_hurries_while_somebody_waits(tmp_path):
    """Work with the least priority must not hold up a test that needs the same thing."""
    holder = """
import os, sys
from pathlib import Path
from labkit import priority
from labkit.locking import one_at_a_time
priority.lower()
with one_at_a_time(Path("lock"), "being slow"):
    print("holds", flush=True)
    while os.sched_getscheduler(0) == os.SCHED_IDLE:
        pass
print(os.sched_getscheduler(0) == os.SCHED_IDLE, flush=True)
"""
    with subprocess.Popen(
        [sys.executable, "-c", holder],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
        env={**os.environ, "PYTHONPATH": str(ROOT / "tests")},
    ) as process:
        assert process.stdout.readline() == "holds\n"
        with locking.one_at_a_time(tmp_path / "lock", "being slow"):
            pass
        assert process.stdout.readline() == "True\n", "afterwards it has the least priority again"


def test_the_archive_is_what_cpio_reads(tmp_path):
    archive = initramfs.archive([("a", 0o040755, b""), ("a/one", 0o100644, b"12345"), ("a/two", 0o100600, b"")])
    assert len(archive) % 4 == 0
    cpio = subprocess.run(["cpio", "-id", "--quiet"], input=archive, cwd=tmp_path, stderr=subprocess.PIPE)
    assert cpio.returncode == 0, cpio.stderr
    assert (tmp_path / "a/one").read_bytes() == b"12345"
    assert (tmp_path / "a/two").read_bytes() == b""


def test_the_callers_session_stays_outside_the_machine():
    given = {
        "FOO": "bar",
        "DBUS_SESSION_BUS_ADDRESS": "x",
        "XDG_RUNTIME_DIR": "x",
        "PATH": "/opt/bin",
        "PWD": "/",
        "HOME": "/home/me",
    }
    kept = vm._environment(given, "release")
    assert kept["FOO"] == "bar" and kept["HOME"] == "/root"
    assert not {"DBUS_SESSION_BUS_ADDRESS", "XDG_RUNTIME_DIR", "PWD"} & set(kept)
    first, second, *_ = kept["PATH"].split(":")
    assert first.endswith("build/release/bin") and second == "/opt/bin"


def test_missing_packages_are_told_apart():
    assert packages.missing(["dpkg", "no-such-package-of-lvsd"]) == ["no-such-package-of-lvsd"]


def test_contributors_install_what_the_lab_builds_with():
    line = re.search(r"^apt install ((?:.*\\\n)*.*)$", (ROOT / "CONTRIBUTING.md").read_text(), re.MULTILINE)[1]
    assert sorted(line.replace("\\", " ").split()) == sorted(packages.GROUPS["build"])


STATE = {
    "routers": [{"name": "web", "instances": [{"family": "ipv4", "state": "master"}]}],
    "services": [
        {
            "servers": [
                {"address": "10.77.0.11:80", "sorry": False, "state": "up"},
                {"address": "10.77.0.12:80", "sorry": False, "state": "down"},
                {"address": "10.77.0.9:80", "sorry": True, "state": "standby"},
            ]
        }
    ],
}


def test_the_demo_reads_lvsctls_json():
    lvsd = Lvsd.__new__(Lvsd)
    lvsd.by_address = {"10.77.0.11:80": "s1", "10.77.0.12:80": "s2"}
    assert lvsd.parse(json.dumps(STATE)) == View("master", {"s1": "up", "s2": "down"})


def load_of(*intervals) -> Load:
    load = Load.__new__(Load)
    load.intervals, load.failures = list(intervals), [Failure(10.5, "refused", False), Failure(11.0, "refused", False)]
    return load


def test_a_gap_counts_where_it_was_open():
    load = load_of(Interval(10.1, 5, 5, 0, 20.0, 10.0, {"s1": 5}), Interval(11.6, 5, 5, 0, 1400.0, 10.1, {"s2": 5}))
    assert load.longest_gap_ms(10.0, 10.05) == 20.0
    assert load.longest_gap_ms(10.3, 10.4) == 1400.0
    assert load.longest_gap_ms(12.0, 13.0) == 0.0
    assert load.failed_between(10.5, 11.0) == 1
    assert load.ok_since(11.0, "s2") == 5 and load.ok_since(11.0, "s1") == 0


def test_a_table_of_rows(capsys):
    bench.print_table("x", [{"name": "a", "gap_ms": 1.5}, {"name": "bb", "gap_ms": 12}])
    assert capsys.readouterr().out == "\nx\n  name  gap_ms\n     a   1.500\n    bb      12\n"


def test_the_server_is_shown_as_the_master_sees_it():
    views = {"d1": View("backup", {"s1": "up"}), "d2": View("master", {"s1": "down"})}
    assert Display._state(views, "s1") == "down"
    assert Display._state(views, "s9") == "-"


CTEST = """
add_test(suite.passes "true")
add_test(suite.fails "sh" "-c" "echo what went wrong; exit 3")
add_test(suite.skips "sh" "-c" "echo needs the moon; exit 77")
set_tests_properties(suite.skips PROPERTIES SKIP_RETURN_CODE 77)
add_test(suite.hangs "sleep" "1000")
set_tests_properties(suite.hangs PROPERTIES TIMEOUT 1)
add_test(suite.dies "sh" "-c" "kill -SEGV $$")
add_test(suite.missing "/no/such/program")
add_test([=[suite/odd.name+[x]*(1)]=] "true")
"""
OUTCOMES = {
    "suite.passes": "passed",
    "suite.fails": "failed",
    "suite.skips": "skipped",
    "suite.hangs": "failed",
    "suite.dies": "failed",
    "suite.missing": "failed",
    "suite/odd.name+[x]*(1)": "passed",
}


@pytest.fixture
def ctest_folder(tmp_path, monkeypatch):
    (tmp_path / "CTestTestfile.cmake").write_text(CTEST)
    monkeypatch.setattr(suites, "LOGS", tmp_path)
    return tmp_path


def test_every_test_of_ctest_is_counted_as_what_it_is(ctest_folder):
    tally = Tally()
    suites.ctest_suite("unit", ctest_folder, tally, Selection("short"))
    assert dict(tally.results) == {f"unit/{name}": outcome for name, outcome in OUTCOMES.items()}
    assert len(tally.results) == len(OUTCOMES)
    assert "needs the moon" in tally.texts["unit/suite.skips"]
    assert "what went wrong" in tally.texts["unit/suite.fails"]


@pytest.mark.parametrize(
    "pattern, names",
    [
        ("passes", ["suite.passes"]),
        (r"unit/suite/odd", ["suite/odd.name+[x]*(1)"]),
        ("fails|skips", ["suite.fails", "suite.skips"]),
        ("no such test", []),
    ],
)
def test_a_pattern_selects_tests_of_ctest(ctest_folder, pattern, names):
    tally = Tally()
    suites.ctest_suite("unit", ctest_folder, tally, Selection("short", pattern))
    assert sorted(name for name, _ in tally.results) == sorted(f"unit/{name}" for name in names)


GTEST = """#!/usr/bin/python3
import json, sys
report = next(word for word in sys.argv if word.startswith("--gtest_output=json:")).partition(":")[2]
case = lambda name, **more: dict(name=name, classname="Suite", time="0.5s", result="COMPLETED", **more)
cases = [case("Good"), case("Bad", failures=[dict(failure="a.cpp:1 expected 1, got 2")])]
with open(report, "w") as file:
    json.dump(dict(testsuites=[dict(testsuite=cases)]), file)
print("last words")
sys.exit({status})
"""


def run_gtest(folder, status: int, *names: str) -> dict:
    program = folder / "program"
    program.write_text(GTEST.replace("{status}", str(status)))
    program.chmod(0o755)
    told = {}
    gtest.run(
        [{"name": f"program.{name}", "command": [str(program), f"--gtest_filter=Suite.{name}"]} for name in names],
        lambda name, outcome, seconds, text: told.update({name: (outcome, text)}),
    )
    return told


def test_a_program_of_googletest_is_told_test_by_test(tmp_path):
    told = run_gtest(tmp_path, 1, "Good", "Bad", "Gone")
    assert told["program.Good"] == ("passed", "")
    assert told["program.Bad"] == ("failed", "a.cpp:1 expected 1, got 2")
    assert told["program.Gone"][0] == "failed" and "last words" in told["program.Gone"][1]


def test_a_program_that_fails_at_its_end_has_failed(tmp_path):
    told = run_gtest(tmp_path, 23, "Good")
    assert told["program.Good"][0] == "passed"
    assert told["program"][0] == "failed" and "status 23" in told["program"][1]


def test_a_kernels_trouble_is_shown_from_its_beginning():
    stack = "\n".join(f" ? function_{number}+0x1/0x2" for number in range(80))
    text = "booted\nKernel panic - not syncing: sysrq triggered crash\n" + stack
    assert vm._lines_since_trouble(text) >= 82
    assert vm._lines_since_trouble("booted\nready") < 40


LONG = """
import pytest

@pytest.mark.long
def test_alone():
    pass

@pytest.mark.parametrize("name", ["a", "b"])
@pytest.mark.long(unless=["KEPT"])
def test_variants(name):
    pass
"""
MARKED = ("::test_alone", "::test_variants[a]", "::test_variants[b]")


@pytest.fixture
def marked_file(tmp_path, monkeypatch):
    for name in ("ROOT", "LOGS"):
        monkeypatch.setattr(suites, name, tmp_path)
    return tmp_path / "test_x.py"


@pytest.mark.parametrize(
    "selection, ran, left_out",
    [
        (Selection("short"), MARKED[2:], MARKED[:2]),
        (Selection("full"), (), MARKED),
        (Selection("long"), MARKED, ()),
        (Selection("short", "alone"), MARKED[:1], ()),
    ],
)
def test_long_tests_are_named_and_not_counted(marked_file, selection, ran, left_out):
    marked_file.write_text(LONG.replace("KEPT", "b"))
    tally = tallies.Tally()
    for job in plan.jobs("netns", suites.collect("netns", [marked_file], tally), selection, tally.leave_out):
        suites.pytest_suite(job, tally, [])
    assert {result.id.removeprefix("netns/test_x.py"): result.outcome for result in tally.results} == dict.fromkeys(
        ran, "passed"
    )
    assert {name.removeprefix("netns/test_x.py") for name in tally.left_out} == set(left_out)


def test_the_tests_of_a_worker_that_dies_have_failed(marked_file):
    marked_file.write_text("import os\ndef test_dies(): os._exit(0)\ndef test_next(): pass\n")
    other = marked_file.with_name("test_y.py")
    other.write_text("def test_fails(): assert False\n")
    tally = Tally()
    [job] = plan.jobs("netns", suites.collect("netns", [marked_file, other], tally), Selection("short"), None)
    suites.pytest_suite(job, tally, [])
    assert sorted(tally.results) == [(f"netns/{name}", "failed") for name in job.ids]


@pytest.mark.parametrize("text", [LONG.replace("KEPT", "misspelt"), "import no_such_module"], ids=["variant", "import"])
def test_a_file_that_cannot_be_collected_is_a_failure(marked_file, text):
    marked_file.write_text(text)
    tally = Tally()
    suites.collect("netns", [marked_file], tally)
    assert ("netns/collection", "failed") in tally.results


@pytest.mark.parametrize(
    "selection, ran",
    [
        (Selection("rest"), "a"),
        (Selection("short"), "a"),
        (Selection("full"), "b"),
        (Selection("long"), "abc"),
        (Selection("short", "unit/"), "ab"),
    ],
)
def test_a_label_of_ctest_names_the_run(ctest_folder, selection, ran):
    (ctest_folder / "CTestTestfile.cmake").write_text(
        'add_test(a "true")\nadd_test(b "true")\nadd_test(c "true")\n'
        "set_tests_properties(b PROPERTIES LABELS full)\nset_tests_properties(c PROPERTIES LABELS long)\n"
    )
    tally = tallies.Tally()
    suites.ctest_suite("unit", ctest_folder, tally, selection)
    assert sorted(result.id for result in tally.results) == [f"unit/{name}" for name in ran]
    assert sorted(tally.left_out) == [f"unit/{name}" for name in "abc" if name not in ran]
