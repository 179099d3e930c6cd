# SPDX-License-Identifier: GPL-2.0-or-later
"""The kernels in the cache are enough to build a module against and to load it, with a compiler that fits."""

import subprocess
from pathlib import Path

import pytest

from labkit.machine import kernels, modules

LAB = {"size": "long", "beside": True}
COMMAND = Path(__file__).resolve().parents[2] / "lab"
MODULE = """
#include <linux/module.h>
MODULE_LICENSE("GPL");
static int __init lab_hello_init(void) { return 0; }
static void __exit lab_hello_exit(void) {}
module_init(lab_hello_init);
module_exit(lab_hello_exit);
"""

pytestmark = pytest.mark.timeout(600)


@pytest.mark.parametrize("name", kernels.RELEASED)
def test_an_external_module_is_built_and_loaded(name, tmp_path):
    (tmp_path / "lab_hello.c").write_text(MODULE)
    (tmp_path / "Kbuild").write_text("obj-m := lab_hello.o\n")
    kernel = kernels.ensure(name)
    made = modules.make(kernel, "-C", kernels.ensure_headers(kernel), f"M={tmp_path}", "modules", shared=(tmp_path,))
    assert made.returncode == 0, made.stdout
    loaded = subprocess.run(
        [
            COMMAND,
            "run",
            "--kernel",
            name,
            "--ipvs",
            "none",
            "--",
            "sh",
            "-c",
            f"insmod {tmp_path}/lab_hello.ko && test -d /sys/module/lab_hello && rmmod lab_hello",
        ],
        stderr=subprocess.PIPE,
        text=True,
    )
    assert loaded.returncode == 0, loaded.stderr


def test_a_compiler_that_does_not_fit_is_told(tmp_path):
    """Every probe of ours fails with it; that must not pass for a kernel that has nothing."""
    made = modules.make(kernels.ensure("6.1"), "-C", modules.SOURCE, f"BUILD={tmp_path}", "CC=/bin/false")
    assert made.returncode != 0
    assert "The compiler does not fit the headers" in made.stdout, made.stdout
    assert not (tmp_path / "lvs_config.h").exists()
