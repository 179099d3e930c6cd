# SPDX-License-Identifier: GPL-2.0-or-later
"""The master is upgraded by its package and exchanges its IPVS module, and no connection breaks. Each director needs a kernel of
its own for that, so two machines run exchange_story.py."""

import subprocess
from pathlib import Path

import pytest

from labkit import build, packages

LAB = {"size": "long"}

HERE = Path(__file__).resolve().parent


@pytest.mark.timeout(1200)
def test_no_connection_breaks(tmp_path):
    def machine(part: str, other: str, *options: str) -> subprocess.Popen:
        return subprocess.Popen(
            [
                HERE.parent / "lab",
                "run",
                "--ipvs",
                "bundled",
                "--cpus",
                "1",
                "--timeout",
                "1100",
                "--rw",
                tmp_path,
                "--cable",
                tmp_path / part,
                tmp_path / other,
                *options,
                "--",
                "/usr/bin/python3",
                "-B",
                HERE / "exchange_story.py",
                part,
                tmp_path,
            ],
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    packages.ensure("package")
    build.build("release", "package")
    machines = machine("master", "rest", "--systemd"), machine("rest", "master")
    master = machines[0].communicate()[0]
    if machines[0].returncode != 0:
        machines[1].terminate()  # it would wait for the master
    rest = machines[1].communicate()[0]
    print(master, rest)
    assert [one.returncode for one in machines] == [0, 0]
    assert "Another director is master now." in master
    assert "0 of 10 long connections broke" in rest
