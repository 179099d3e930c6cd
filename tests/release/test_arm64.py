# SPDX-License-Identifier: GPL-2.0-or-later
"""The programs and the module build for arm64, and their tests pass in an arm64 machine.

The unit tests run in the machine, too: qemu-user has no seccomp, and cannot start the programs that they start.
"""

import re
import subprocess

import pytest

from labkit import workshop
from labkit.build import WHAT_RUNS
from labkit.machine import arm64, kernels
from labkit.paths import BUILD, LOGS, ROOT, TESTS
from labkit.runner import plan, suites

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(7200)

UNITS = sorted(
    name
    for file in TESTS.glob("unit/**/CMakeLists.txt")
    for name in re.findall(r"^lvs_test\((\w+)", file.read_text(), re.MULTILINE)
)


def run(name: str, command: list) -> str:
    """Returns the output of a command that must succeed. The logs keep it."""
    log = LOGS / f"arm64-{name}.log"
    LOGS.mkdir(parents=True, exist_ok=True)
    with open(log, "w") as file:
        done = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT)
    output = log.read_text(errors="replace")
    assert done.returncode == 0, f"the end of {log}:\n{output[-8000:]}"
    return output


def in_machine(*words) -> list:
    return [TESTS / "lab", "run", "--kernel", arm64.NAME, "--memory", "2048", "--timeout", "3600", *words]


def test_the_programs_build_and_start():
    run("build", arm64.building(*WHAT_RUNS))
    script = "uname -m; lvsd --check --config docs/first.toml; lvsctl --help"
    output = run("start", in_machine("--", "sh", "-ec", script))
    assert "aarch64" in output and "Usage: " in output


@pytest.mark.parametrize("program", UNITS)
def test_unit_tests(program):
    run("build", arm64.building(program))
    output = run(program, in_machine("--ipvs", "none", "--", program))
    assert re.search(r"^\[  PASSED  \] [1-9]", output, re.MULTILINE)
    assert "[  SKIPPED ]" not in output


def test_unit_tests_of_the_module():
    """They only compute, so qemu-user runs them. UBSan checks the alignment; LeakSanitizer cannot run there."""
    arm64.ensure()
    out = BUILD / arm64.NAME / "kmod"
    (workshop.build_folder(arm64.RELEASE) / out.relative_to(BUILD)).mkdir(parents=True, exist_ok=True)
    run(
        "kmod",
        workshop.in_tree(
            arm64.RELEASE,
            (arm64.NAME,),
            "make",
            "-C",
            "tests/kmod/unit",
            "check",
            f"OUT={out}",
            f"CC={arm64.TRIPLET}-gcc",
            "SANITIZE=undefined",
            f"EMULATOR=qemu-aarch64 -L {arm64.SYSROOT}",
        ),
    )


def test_the_short_suite_of_the_module():
    run("build", arm64.building(*WHAT_RUNS))
    pytest_command = [*suites.PYTEST, "--rootdir", ROOT]
    files = [
        file
        for file in sorted(TESTS.glob("vm/module/test_*.py"))
        if "6.1" in plan.needs_of(file).get("kernels", kernels.DEBIAN)
    ]
    collection = suites.PytestRun("vm", tally=None)
    for line in run("listing", [*pytest_command, "--collect-only", *files]).splitlines():
        collection.take(line)
    short = [test for test, size in collection.open.items() if size == "short"]
    assert short
    output = run("module", in_machine("--ipvs", "bundled", "--", *pytest_command, *short))
    assert re.search(rf"^{len(short)} passed\b", output, re.MULTILINE), output[-8000:]
