# SPDX-License-Identifier: GPL-2.0-or-later
"""The machine finds Python compiled (labkit/machine/bytecode.py). Otherwise every start of Python takes seconds there."""

import re
import subprocess
import sys

LAB = {"kernels": ["6.1"]}


def test_python_compiles_nothing_in_the_machine():
    """No other test imports these two modules."""
    told = subprocess.run(
        [sys.executable, "-v", "-c", "import colorsys, labkit.demo"], stderr=subprocess.PIPE, text=True, check=True
    ).stderr
    loaded = re.findall(r"^# code object from '?(.*?)'?$", told, re.M)
    assert any("colorsys" in path for path in loaded)
    assert [path for path in loaded if not path.endswith(".pyc") and "/dist-packages/" not in path] == []
