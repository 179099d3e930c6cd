# SPDX-License-Identifier: GPL-2.0-or-later
import os
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "kmod/vm")]

import stage  # noqa: E402 (the path comes first)
from labkit import ipvs_modules  # noqa: E402 (the path comes first)
from labkit.fixtures import *  # noqa: E402,F401,F403 (fixtures are found by name)


@pytest.fixture(scope="module", autouse=True)
def leaves_ipvs_as_it_was():
    """Files share a machine: a table or a scheduler that one leaves would hold the module for the next."""
    yield
    if Path("/proc/net/ip_vs").exists():
        subprocess.run(["ipvsadm", "-C"], check=True)
        ipvs_modules.unload_users()


@pytest.fixture(scope="module", autouse=True)
def ends_in_the_first_namespace():
    """The stage of tests/kmod/vm moves this process to a namespace of its own."""
    here = os.open("/proc/self/ns/net", os.O_RDONLY)
    yield
    stage.enter(here)
    os.close(here)
