# SPDX-License-Identifier: GPL-2.0-or-later
"""Compiles Python files on the host. The virtual machine compiles them ten times more slowly, and keeps no file.

tests/lab points PYTHONPYCACHEPREFIX at the cache, so that the tree stays clean. With that variable Python also ignores
the compiled standard library that Debian installs, so the cache needs its own copy.
"""

import compileall
import re
import sys
import sysconfig

from ..paths import TESTS

UNUSED = re.compile(r"/(test|lib2to3|distutils|pydoc_data)/")  # large parts of the standard library


def prepare() -> None:
    """Compiles the files that are new or have changed."""
    if sys.pycache_prefix:
        compileall.compile_dir(sysconfig.get_path("stdlib"), rx=UNUSED, quiet=2)
        compileall.compile_dir(TESTS, quiet=2)
