# SPDX-License-Identifier: GPL-2.0-or-later
import os
import subprocess
from pathlib import Path

import pytest

from kmod.vm import stage
from labkit import ipvs_modules
from labkit.fixtures import make_cluster  # noqa: F401 (a fixture)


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
