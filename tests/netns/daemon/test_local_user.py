# SPDX-License-Identifier: GPL-2.0-or-later
"""While lvsd is stopped, a user without rights takes every name, lock and port that it had."""

import json
import shutil
import socket
import tempfile
from pathlib import Path

import pytest

from labkit.director import Member, wardens
from labkit.routers import DIRECTORS, Changes, config, holds, wait_resumed
from labkit.waiting import wait_for

ANNOUNCED = "198.51.100.10"
CONFIG = (
    config(150)
    + f"""
[global]
restart_lease = "1m"
[metrics]
listen = "127.0.0.1:9165"
[announce]
table = 112
hold_down = "1s"
leave_timeout = "0s"
[virtual_service.site]
address = "{ANNOUNCED}:80"
announce = "all"
routes = [{{ respond = 200 }}]
"""
)

SQUATTER = """
import contextlib, fcntl, json, os, signal, socket, sys
sockets, paths = json.loads(sys.argv[1])
held = []
for family, kind, address in sockets:
    held.append(socket.socket(family, kind))
    held[-1].bind(address if family == socket.AF_UNIX else tuple(address))
    if kind != socket.SOCK_DGRAM:
        held[-1].listen()
for path in paths:
    with contextlib.suppress(OSError):
        file = os.open(path, os.O_RDONLY)
        fcntl.flock(file, fcntl.LOCK_EX)
        fcntl.lockf(file, fcntl.LOCK_SH)
print("ready", flush=True)
signal.pause()
"""


def abstract_names(node) -> list:
    rows = [line.split() for line in node.run(["cat", "/proc/net/unix"]).stdout.splitlines()]
    return list({(socket.AF_UNIX, int(row[4]), "\0" + row[-1][1:]) for row in rows if row[-1].startswith("@")})


def high_ports(node) -> list:
    rows = [line.split() for line in node.run(["ss", "-Hlntu4"]).stdout.splitlines()]
    ports = {
        (socket.SOCK_STREAM if row[0] == "tcp" else socket.SOCK_DGRAM, int(row[4].rpartition(":")[2])) for row in rows
    }
    return [(socket.AF_INET, kind, ("", port)) for kind, port in ports if port > 1023]


def squat(node, sockets=(), paths=()):
    process = node.start(
        "squatter",
        [
            "setpriv",
            "--reuid=65534",
            "--regid=65534",
            "--clear-groups",
            "/usr/bin/python3",
            "-I",
            "-c",
            SQUATTER,
            json.dumps([sockets, paths], default=str),
        ],
    )
    wait_for(lambda: "ready" in process.output(), 20, "the user has taken them")
    return process


def is_announced(node) -> bool:
    return ANNOUNCED in node.run(["ip", "route", "show", "table", "112"], check=False).stdout


def wait_serves(director) -> None:
    node = director.node
    wait_for(lambda: holds(node) and is_announced(node) and wardens(node), 20, "lvsd has its addresses and its warden")
    node.run(["curl", "-sf", "--noproxy", "*", f"http://{ANNOUNCED}/"])


@pytest.fixture
def director(make_cluster):
    node = make_cluster(DIRECTORS)["d1"]
    node.run(["ip", "route", "add", "local", ANNOUNCED, "dev", "lo"])
    director = Member(node, CONFIG)
    director.state = Path(tempfile.mkdtemp())  # The user can reach this folder.
    director.state.chmod(0o755)
    wait_serves(director.start())
    yield director
    director.stop()
    shutil.rmtree(director.state)


def test_names(director):
    node = director.node
    names = abstract_names(node)
    assert len(names) >= 3
    director.stop()
    squatter = squat(node, names + [(family, kind, name + "/1") for family, kind, name in names])
    wait_serves(director.start())

    changes = Changes(node)
    wait_resumed(director.restart())
    wait_for(lambda: len(wardens(node)) == 1, 20, "the old warden has ended")
    assert changes.removed() == []

    director.die()
    node.run(["lvsd", "--clean-up", "--config", director.config, "--socket", director.socket])
    assert not holds(node) and not is_announced(node)

    # A second lvsd shares no file with the first. It must find the first one, whether or not the plain names are free.
    wait_serves(director.start())
    second = [
        "lvsd",
        "--config",
        director.config,
        "--socket",
        node.directory / "second.sock",
        "--state-dir",
        node.directory / "second",
    ]
    assert "another lvsd runs" in node.run(second, check=False).stderr
    squatter.stop()
    assert "another lvsd runs" in node.run(second, check=False).stderr


def test_locks(director):
    director.stop()
    squat(director.node, paths=[director.state, *director.state.rglob("*")])
    wait_serves(director.start())
    assert "stored" not in director.screen()


def test_ports(director):
    node = director.node
    director.invitation()
    wait_for(lambda: len(high_ports(node)) == 3, 20, "both links of the cluster and the metrics listen")
    ports = high_ports(node)
    director.stop()
    squatter = squat(node, ports)
    wait_serves(director.start())

    def alerts():
        return json.dumps(director.status()["daemon"]["alerts"])

    for port in ("UDP port 8849", "TCP port 8849", ":9165"):
        wait_for(lambda: port in alerts(), 20, f"an alert names {port}")

    squatter.stop()
    wait_for(lambda: "8849" not in alerts(), 30, "the cluster has its ports again")
