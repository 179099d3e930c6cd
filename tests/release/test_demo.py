# SPDX-License-Identifier: GPL-2.0-or-later
"""The demo, as somebody who types the command sees it."""

import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

LAB = Path(__file__).resolve().parents[1] / "lab"

pytestmark = pytest.mark.timeout(900)


def demo(*options) -> subprocess.CompletedProcess:
    done = subprocess.run([LAB, "demo", *options], text=True, stdin=subprocess.DEVNULL, capture_output=True)
    print(done.stdout)  # for the report of a failure
    return done


def rows(text: str) -> dict[str, list[int]]:
    """For each event: requests, downloads, sessions and pause of lvsd, and the same of the peer."""
    return {
        what: list(map(int, numbers.split()))
        for what, numbers in re.findall(r"^([a-z][a-z ]*?)((?: +\d+){8})$", text, re.M)
    }


@pytest.mark.parametrize("options", [[], ["--icount"]], ids=["real-time", "icount"])
def test_the_story_begins_with_the_master_and_lvsd_keeps_its_promises(options):
    """In real time it fails on cores so slow that the emulated machine is never idle."""
    done = demo(*options)
    assert done.returncode == 0, done.stderr
    headings = re.findall(r"^\d/8  (.*)", done.stdout, re.M)
    assert len(headings) == 8 and headings[0] == "The master, d1, loses power."
    assert "lvsd has kept all 8 promises" in done.stdout and "For comparison" not in done.stdout
    lines = done.stdout.splitlines()
    assert len(lines) <= 80 and max(map(len, lines)) <= 80 and "\x1b" not in done.stdout


def test_lvsd_keeps_its_promises_beside_haproxy(tmp_path):
    done = demo("--compare", "--picture", tmp_path / "demo.svg")
    assert done.returncode == 0, done.stderr
    screen = done.stdout[done.stdout.rindex("lvsd with its own IPVS module") :].splitlines()
    assert len(screen) <= 24 and max(map(len, screen)) <= 80
    assert screen[-1].startswith("lvsd has kept all 8 promises")
    table = rows(done.stdout)
    assert len(table) == 9 and table["in all"][1:3] == [0, 0]
    # The clients do notice broken connections, and HAProxy is not set up to fail.
    assert table["the master loses power"][5:7] == [5, 5] and "HAProxy holds each connection" in done.stdout
    assert table["its configuration is reloaded"][5:7] == table["its balancer is upgraded"][5:7] == [0, 0]
    drawn = ElementTree.parse(tmp_path / "demo.svg").iter("{http://www.w3.org/2000/svg}text")
    assert ["".join(line.itertext()).rstrip() for line in drawn] == [line for line in screen if line]


@pytest.mark.parametrize(
    "options, told",
    [
        (["--keep"], "needs a terminal"),
        (["--ipvs", "stock", "--forward", "fullnat"], "use --forward dr or nat"),
        (["--picture", "/nowhere/demo.svg"], "no directory /nowhere"),
    ],
    ids=["keep", "fullnat", "picture"],
)
def test_a_demo_that_cannot_work_does_not_begin(options, told):
    done = demo(*options)
    assert done.returncode == 125 and told in done.stderr
