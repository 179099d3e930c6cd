# SPDX-License-Identifier: GPL-2.0-or-later
"""The access log as under systemd: its own file, the shipped rule for logrotate, and the lines that reach the journal."""

import gzip
import json
import re
import time
from datetime import datetime

import pytest

from labkit import topology
from labkit.director import Member
from labkit.paths import ROOT
from labkit.waiting import wait_for

CONFIG = "global.workers = 1\n" + "".join(
    f'[virtual_service.{style}]\naddress = "127.0.0.1:{port}"\naccess_log = "{style}"\nroutes = [{{ respond = 200 }}]\n'
    for style, port in (("text", 80), ("json", 81))
)


@pytest.fixture
def director(make_cluster, monkeypatch):
    director = Member(make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"], CONFIG)
    director.logs = director.node.directory / "logs"
    director.logs.mkdir(mode=0o750)
    monkeypatch.setenv("LOGS_DIRECTORY", str(director.logs))
    return director


def request(director, url):
    return director.node.run(["curl", "-sf", f"127.0.0.1{url}"], check=False).returncode == 0


def test_rotation_loses_no_line(director):
    log, rule = director.start().logs / "access.log", director.node.directory / "rule"
    rule.write_text((ROOT / "systemd/lvsd.logrotate").read_text().replace("/var/log/lvsd", str(director.logs)))
    rule.chmod(0o644)
    text = wait_for(lambda: request(director, "/") and log.read_text(), 20, "the file has a line")
    lines = wait_for(
        lambda: request(director, ":81/") and (director.logs / "access-json.log").read_text(), 20, "so has the other"
    )
    for written in (text.split()[0], json.loads(lines.splitlines()[0])["time"]):
        assert abs(datetime.fromisoformat(written).timestamp() - time.time()) < 120
    for _ in range(2):
        director.node.run(["logrotate", "--force", "--state", "/dev/null", rule])
        assert request(director, "/counted[1-50]")
        wait_for(lambda: request(director, "/last") and "/last" in log.read_text(), 20, "a new file has the lines")
    whole = (
        gzip.decompress(log.with_suffix(".log.2.gz").read_bytes()).decode()
        + log.with_suffix(".log.1").read_text()
        + log.read_text()
    )
    assert whole.count("/counted") == 100 and "/counted" not in director.log()


def test_a_full_disk_sends_the_journal_only_lines_that_suppress_no_event(director):
    script = (
        'mount -t tmpfs -o size=4k none "$LOGS_DIRECTORY" && echo > "$LOGS_DIRECTORY/other" && '
        'JOURNAL_STREAM=$(stat -L -c %d:%i /proc/self/fd/2) exec "$@"'
    )
    director.process = director.node.start(
        "lvsd",
        [
            "unshare",
            "--mount",
            "sh",
            "-c",
            script,
            "sh",
            "lvsd",
            "--config",
            director.config,
            "--socket",
            director.socket,
            "--state-dir",
            director.state,
        ],
    )
    wait_for(
        lambda: request(director, "/[1-600]") and "slow or full" in director.evidence("proxy"),
        60,
        "lost lines are an alert",
    )
    assert set(re.findall(r"(?m)^(...).*text: ", director.log())) == {"<7>"}
