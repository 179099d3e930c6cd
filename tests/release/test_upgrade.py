# SPDX-License-Identifier: GPL-2.0-or-later
"""A pair is upgraded from the release before this one under traffic: first the packages, then the kernel modules. Each director
needs a kernel of its own for that, so two machines run upgrade_story.py. The first run compiles the former release."""

import subprocess
from pathlib import Path

import pytest

from labkit import build, packages
from labkit.machine import kernels
from labkit.paths import BUILD
from release import _former

LAB = {"size": "long"}

HERE = Path(__file__).resolve().parent


@pytest.mark.timeout(4000)
def test_no_connection_breaks_and_overrides_stay(tmp_path):
    def machine(name: str, other: str) -> subprocess.Popen:
        return subprocess.Popen(
            [
                HERE.parent / "lab",
                "run",
                "--ipvs",
                "bundled",
                "--systemd",
                "--cpus",
                "1",
                "--timeout",
                "1800",
                "--rw",
                tmp_path,
                "--cable",
                tmp_path / name,
                tmp_path / other,
                "--",
                "/usr/bin/python3",
                "-Bu",
                HERE / "upgrade_story.py",
                name,
                tmp_path,
            ],
            stdin=subprocess.DEVNULL,
        )

    packages.ensure("package")
    build.build("release", "package")
    (tmp_path / "new.deb").symlink_to(
        max(BUILD.glob("release/packages/lvsd_*.deb"), key=lambda file: file.stat().st_mtime)
    )
    (tmp_path / "old.deb").symlink_to(_former.package())
    (tmp_path / "old.ko").symlink_to(_former.module(kernels.ensure("6.1")))
    first, second = machine("d1", "d2"), machine("d2", "d1")
    status = second.wait()
    first.terminate()  # it only takes commands
    first.wait()
    assert status == 0
