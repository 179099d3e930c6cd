# SPDX-License-Identifier: GPL-2.0-or-later
"""test_packages.py for the release that this machine is not: built there, and tried in a clean root of it."""

import pytest

from lab_tests.test_packages import *  # noqa: F403 (its tests and fixtures)
from labkit import releases

LAB = {"when": "long"}
pytestmark = pytest.mark.limit(4000)


@pytest.fixture(scope="module")
def release() -> str:
    return next(name for name in releases.SUITES if name != releases.here())


def test_the_programs_work_with_the_servers_of_that_release(release, packages):
    folder = BUILD / f"release-{release}"
    files = " ".join(f"tests/net/test_{name}.py" for name in ("check_servers", "checks", "proxy", "routers", "import", "peers", "control"))
    script = (f"cd {ROOT} && PYTHONPATH=tests PATH={folder}/bin:$PATH "
              f"/usr/bin/python3 -B -m pytest -p labkit.pytest_lab -p no:cacheprovider --import-mode importlib -q {files}")
    run(*workshop.command(release, ("cluster", "test", "servers"), "sh", "-c", script, shared=(ROOT,)), timeout=1800)
