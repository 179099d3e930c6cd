# SPDX-License-Identifier: GPL-2.0-or-later
"""`tests/lab bench databases`: real database clusters fail and change their primary, while clients write numbered rows.

All balancers stand before the same cluster at the same time, each with four sessions. lvsd has the checks of the guides.

    _databases_site.py      the network and the balancers
    _databases_clients.py   the sessions, and the figures of a row
    _databases_stories.py   the clusters, HAProxy's settings and the events

Debian has neither MySQL nor kube-apiserver. They come from conda-forge if micromamba is installed; otherwise their rows are left out.
LVSD_BENCH_ONLY=REGEX chooses among the stories: postgres, patroni, sentinel, galera, group_replication and kubernetes.
"""

import json
import os
import re
import sys
from pathlib import Path

from labkit import packages
from labkit.child import reading
from labkit.conda import from_conda
from labkit.paths import TESTS
from labkit.say import LabError

HELP = "lost writes and cut sessions before Patroni, Sentinel, Galera and Group Replication, beside HAProxy"
STORIES = ("postgres", "patroni", "sentinel", "galera", "group_replication", "kubernetes")
FROM_CONDA = {
    "group_replication": ("mysql-server=9.6", "mysqld"),
    "kubernetes": ("kubernetes-server=1.34.3", "kube-apiserver"),
}


def run_story(name: str, programs: list[Path]) -> list[dict]:
    """Runs the story in a process of its own. It uses the helpers of tests/netns, which import each other by bare names."""
    command = [sys.executable, TESTS / "bench/_databases_stories.py", name, *programs]
    environment = dict(os.environ, PYTHONPATH=f"{TESTS}:{TESTS / 'netns'}")
    with reading(command, env=environment, stderr=None) as story:
        output = story.stdout.read()

    if story.returncode != 0:
        raise LabError(f"the story {name} has failed; the reason is above")
    return json.loads(output.splitlines()[-1])


def run(ctx) -> list[dict]:
    packages.ensure("servers", "databases")
    ctx.vm(["true"], "--ipvs", "bundled")  # later machines start in a namespace, where the lab can download nothing
    rows = []
    for name in STORIES:
        if not re.search(os.environ.get("LVSD_BENCH_ONLY", ""), name):
            continue
        programs = [from_conda(*FROM_CONDA[name])] if name in FROM_CONDA else []
        if None in programs:
            ctx.say(f"{name} is left out: it needs micromamba, and {FROM_CONDA[name][0]} of conda-forge")
            continue
        rows += [{"cluster": name, **row} for row in run_story(name, programs)]
    return rows
