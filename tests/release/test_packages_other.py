# SPDX-License-Identifier: GPL-2.0-or-later
"""test_packages.py for the release that this machine is not: built there, and tried in a clean root of it."""

import pytest

from release.test_packages import *  # noqa: F401,F403 (its tests and fixtures)
from labkit import releases

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(4000)


@pytest.fixture(scope="module")
def release() -> str:
    return releases.other()
