# SPDX-License-Identifier: GPL-2.0-or-later
"""The module builds for every kernel without a word from the compiler (W=1) or from sparse. Whatever the lab builds has no
warnings either (labkit/machine/modules.py): what takes its time here is sparse.

Only our files count: sparse also warns about the kernel's own headers. Linux 7.3 refuses Debian's sparse 0.6.4, so there
only the compiler is judged, and the test ends as skipped.
"""

import re
import subprocess
from pathlib import Path

import pytest

from labkit.machine import kernels, modules
from labkit.machine.kernels import Kernel

SAID = re.compile(r"(warning|error): ")
NOT_OURS = re.compile(r"^\S*/linux-headers-\S+:\d+:|pahole")
NO_SPARSE = "sparse is not available or not up to date"

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(600)


def build(kernel: Kernel, folder: Path) -> str:
    done = modules.make(
        kernel,
        "-C",
        modules.SOURCE,
        f"BUILD={folder}",
        "-j2",
        "W=1",
        "C=1",
        groups=("sparse",),
        shared=(modules.SOURCE, folder),
    )
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.mark.parametrize("name", kernels.RELEASED)
def test_no_warnings(name, tmp_path):
    text = build(kernels.ensure(name), tmp_path)
    complaints = [line for line in text.splitlines() if SAID.search(line) and not NOT_OURS.search(line)]
    assert not complaints, "\n".join(complaints)
    assert (tmp_path / "ip_vs.ko").exists() and (tmp_path / "stubs/ip_vs_rr.ko").exists()
    if name == "new" and NO_SPARSE in text:
        pytest.skip("the compiler has no warnings; this kernel refuses Debian's sparse")
    assert text.count("  CHECK ") > 50, "sparse has seen every file"


def test_a_warning_would_be_seen(tmp_path):
    """A mistake that only sparse can see, put into a copy of one file."""
    copy = tmp_path / "kmod"
    subprocess.run(["cp", "-r", modules.SOURCE, copy], check=True)
    with open(copy / "lib/estimator.c", "a") as file:
        file.write("\nu32 lvs_wrong(__be16 port);\nu32 lvs_wrong(__be16 port)\n{\n\treturn port + 1;\n}\n")
    kernel = kernels.ensure("6.1")

    def make(*words):
        return modules.make(kernel, *words, groups=("sparse",), shared=(tmp_path,))

    prepared = make("-C", copy, f"BUILD={tmp_path}/out", f"{tmp_path}/out/lvs_config.h")
    assert prepared.returncode == 0, prepared.stdout
    done = make("-C", kernels.ensure_headers(kernel), f"M={tmp_path}/out", "C=1", "lib/estimator.o")
    assert any(
        "restricted __be16" in line and not NOT_OURS.search(line) for line in done.stdout.splitlines()
    ), done.stdout
