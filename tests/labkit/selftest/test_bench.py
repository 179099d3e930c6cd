# SPDX-License-Identifier: GPL-2.0-or-later
"""Each benchmark, for a moment, in a copy of the tree in which nothing is built."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from labkit.paths import ROOT, TESTS

LAB = {"size": "long"}

# The first test also builds the copy.
pytestmark = pytest.mark.timeout(3000)

# The variables that make each benchmark short; a benchmark without an entry fails the last test here.
SHORT = {
    "active": {},
    "active_fullnat": {},
    "active_moves": {},
    "availability": {"LVSD_BENCH_ROUNDS": "1", "LVSD_BENCH_STALLS": "1"},
    "calls": {},
    "checks": {"LVSD_BENCH_PARTS": "native", "LVSD_BENCH_SECONDS": "1"},
    "cluster": {},
    "control": {"LVSD_BENCH_SERVICES": "100", "LVSD_BENCH_SKIP": "vm"},
    "dead_server": {},
    "failures": {},
    "fullnat": {"LVSD_BENCH_SCALE": "20"},
    "kernel": {"LVSD_BENCH_SCALE": "50"},
    "reloads": {"LVSD_RELOADS": "10"},
    "layer7": {"LVSD_BENCH_SCALE": "10"},
    "scale": {"LVSD_BENCH_SERVERS": "200", "LVSD_BENCH_PARTS": "servers"},
    "screens": {},
    "sessions": {},
    "soak": {"LVSD_SOAK_SECONDS": "60"},
    "sync": {"LVSD_BENCH_SCALE": "20"},
    "tcp_proxy": {"LVSD_BENCH_SCALE": "10"},
    "compression": {"LVSD_BENCH_SCALE": "12"},
    "tls_sessions": {},
    "verdicts": {},
    "vrrp": {"LVSD_BENCH_ROUNDS": "1"},
    "vrrp_scale": {"LVSD_BENCH_SECONDS": "1"},
    "vrrp_soak": {"LVSD_SOAK_SECONDS": "1"},
}


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    tree = tmp_path_factory.mktemp("clean") / "lvsd"
    shutil.copytree(
        ROOT,
        tree,
        symlinks=True,
        ignore=lambda folder, names: {"build", ".git", "__pycache__"} & set(names)
        if Path(folder) == ROOT
        else {"__pycache__"} & set(names),
    )
    return tree


@pytest.mark.parametrize("name", SHORT)
def test_it_runs_in_a_clean_tree(tree, name):
    done = subprocess.run(
        [tree / "tests/lab", "bench", name, "--json"],
        cwd=tree,
        env=os.environ | SHORT[name],
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    assert done.returncode == 0, done.stderr[-4000:]
    assert json.loads(done.stdout)["results"][name]


def test_none_is_left_out():
    assert set(SHORT) == {path.stem for path in (TESTS / "bench").glob("*.py") if not path.stem.startswith("_")}
