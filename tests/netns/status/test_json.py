# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl --json: one document, `error` in every failure, and `changed` (lvsd/api/dbus/api.md, "The JSON of lvsctl")."""

import json
import re
import signal
import subprocess

import pytest

from labkit import topology
from labkit.director import Member, wait_connected
from labkit.routers import STEADY
from labkit.waiting import wait_for

NETWORK = topology.dr(directors=2, servers=0, clients=0)
SERVER, ADDED = "web/127.0.0.1:9", "web/127.0.0.1:11"
CONFIG = f"""
[virtual_router.web]
interface = "eth0"
vrid = 51
advert_interval = "{STEADY}"
addresses = ["{NETWORK.vip}/24"]
preferred = "d1"
[announce]
table = 100
leave_timeout = "1s"
[virtual_service.web]
address = "{NETWORK.vip}:80"
routes = [{{ servers = ["127.0.0.1:9", "127.0.0.1:10"] }}]
"""
# Every command, with its arguments.
READS = {
    "status": "",
    "top": "",
    "servers": "",
    "routers": "",
    "certificates": "",
    "version": "",
    "trace": "http://example.org/",
    "doctor": "",
    "health": "--live",
    "plan": "",
    "history": "",
    "cluster": "",
    "config check": "lvsd.toml",
    "import": "table",
    "events": "--last 1",
    "clients": "",
}
CHANGES = {
    "certificates renew": "",
    "block": "203.0.113.7",
    "unblock": "203.0.113.7",
    "report": "",
    "apply": "",
    "confirm": "",
    "rollback": "",
    "drain": SERVER,
    "undrain": SERVER,
    "enable": SERVER,
    "weight": f"{SERVER} 5",
    "server add": ADDED,
    "server set": ADDED.partition("/")[0] + " -",
    "server remove": ADDED,
    "failover": "",
    "hold": "",
    "release": "",
    "leave": "--force",
    "return": "",
    "switchover": "",
    "cluster init": "",
    "cluster join": "none",
    "cluster remove": "none",
    "cluster rekey": "",
    "reload": "",
    "takeover": "--force",
    "backup": "a.tgz",
    "restore": "a.tgz",
}
FAILS = {"run-check": f"{SERVER} --config lvsd.toml"}
WITHOUT_LVSD = {"run-check", "version", "doctor", "config check", "import", "backup", "restore", "report"}


def commands(*group) -> set[str]:
    """The commands that --help lists. A group counts if it has options of its own."""
    shown = subprocess.run(["lvsctl", *group, "--help"], text=True, capture_output=True, check=True).stdout
    names = re.findall(r"^  ([a-z][a-z-]*) ", shown.partition("Options:")[2], re.MULTILINE)
    own = {" ".join(group)} if group and (not names or "--json" in shown) else set()
    return own.union(*(commands(*group, name) for name in names))


def run(director, line, answers=""):
    """The exit status and the only document."""
    done = subprocess.run(
        ["lvsctl", "--socket", director.socket, *line.split(), "--json"],
        input=answers,
        text=True,
        capture_output=True,
        cwd=director.node.directory,
        timeout=60,
    )
    assert done.stdout.count("\n") == 1, (line, done.stdout, done.stderr)
    return done.returncode, json.loads(done.stdout)


def failure(director, line, status=1) -> str:
    got, document = run(director, line, "token" if line.startswith("cluster join") else "")
    assert got == status and document["changed"] is False, (line, got, document)
    return document["error"]


def changed(director, line, answers="") -> bool:
    status, document = run(director, line, answers)
    assert status == 0 and "error" not in document, (line, document)
    return document["changed"]


def assert_changes_once(director, *lines):
    for line in lines:
        assert [changed(director, line), changed(director, line)] == [True, False], line


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(NETWORK)


@pytest.fixture
def director(cluster):
    director = Member(cluster["d1"], CONFIG).start()
    director.wait_routers("master")
    return director


def test_every_command_prints_one_document(director):
    assert commands() == READS.keys() | CHANGES.keys() | FAILS.keys()
    (director.node.directory / "table").write_text(
        "-A -t 192.0.2.1:80 -s rr\n-a -t 192.0.2.1:80 -r 10.0.0.1:80 -m -w 1\n"
    )
    for name, arguments in READS.items():
        status, document = run(director, f"{name} {arguments}")
        assert status in (0, 2) and "error" not in document and "changed" not in document, (name, document)
    assert "10.0.0.1" in run(director, "import table")[1]["toml"]
    for name, arguments in (CHANGES | FAILS).items():
        status, document = run(director, f"{name} {arguments}")
        assert isinstance(document["changed"], bool) and ("error" in document) == (status != 0), (name, document)


def test_a_frozen_lvsd_is_a_timeout(director):
    director.process.send(signal.SIGSTOP)
    done = director.node.run(
        ["env", "SYSTEMD_BUS_TIMEOUT=100ms", "lvsctl", "--socket", director.socket, "status", "--json"],
        check=False,
        timeout=30,
    )
    assert done.returncode == 1 and "timed out" in json.loads(done.stdout)["error"]


def test_every_command_reports_wrong_usage_and_a_missing_lvsd(cluster):
    stopped = Member(cluster["d1"], CONFIG)
    for name in commands():
        line = f"{name} {(READS | CHANGES | FAILS)[name]}"
        assert "--wrong" in failure(stopped, f"{line} --wrong", 2)
        assert name in WITHOUT_LVSD or "cannot reach lvsd" in failure(stopped, line)
    assert "there is no command drian" in failure(stopped, "drian", 2)
    assert "SERVER is required" in failure(stopped, "drain", 2)
    assert "invalid WEIGHT" in failure(stopped, f"weight {SERVER} heavy", 2)
    assert "is no client" in failure(stopped, "trace nobody", 2)
    assert "missing.conf" in failure(stopped, "import missing.conf")
    assert "missing.toml" in failure(stopped, "config check missing.toml")


def test_a_refusal_has_its_reason(director):
    for line in (
        "status nix",
        "drain nix",
        "hold nix",
        "trace 192.0.2.200 nix",
        "plan nix",
        "server add nix/127.0.0.1:9",
    ):
        assert "nix" in failure(director, line)
    assert "no other director is known" in failure(director, "switchover", 3)
    director.config.write_text(CONFIG.replace("51", "300"))
    assert "lvsd.toml:4:" in failure(director, "apply")
    assert "lvsd.toml:4:" in failure(director, "reload")
    assert "lvsd.toml:4:" in failure(director, "config check lvsd.toml")


def test_the_last_line_of_a_stream_has_the_error(director):
    with subprocess.Popen(
        ["lvsctl", "--socket", director.socket, "events", "-f", "--json"], stdout=subprocess.PIPE, text=True
    ) as watch:
        assert "sequence" in json.loads(watch.stdout.readline())
        director.stop()
        assert "lvsd" in [json.loads(line) for line in watch.stdout][-1]["error"]
    assert watch.returncode == 1


def test_a_repeated_command_changes_nothing(director):
    assert_changes_once(director, f"drain {SERVER} --wait --timeout 1h")
    assert not changed(director, f"drain {SERVER} --timeout 2h"), "it is drained"
    assert_changes_once(
        director,
        f"drain {SERVER} --reason deploy",
        f"undrain {SERVER}",
        "drain 127.0.0.1 --force",
        f"enable {SERVER}",
        "enable 127.0.0.1",
        f"weight {SERVER} 5",
        f"weight {SERVER} 6",
        f"weight {SERVER} reset",
        f"server add {ADDED}",
        f"server add {ADDED} --weight 3",
        "leave --force",
        "return",
        "hold",
        "release",
    )
    assert changed(director, f"drain --now {SERVER} --for 1h") and changed(director, f"drain --now {SERVER} --for 2h")
    assert changed(director, f"server remove {ADDED}")
    assert "there is no server" in failure(director, f"server remove {ADDED}")
    director.config.write_text(CONFIG.replace(":10", ":12"))
    assert_changes_once(director, "apply", "rollback 1")


def test_a_repeated_command_changes_nothing_in_a_cluster(cluster, director):
    other = Member(cluster["d2"], "").start()
    invitation = director.json("cluster", "init")
    assert invitation["changed"] and changed(other, f"cluster join {invitation['address']}", invitation["token"])
    wait_connected([director, other])
    assert_changes_once(director, f"drain {SERVER} --local", f"drain {SERVER}")
    assert not changed(other, f"drain {SERVER}")
    assert_changes_once(other, f"undrain {SERVER}")
    director.config.write_text(CONFIG + "# only the files change\n")
    assert_changes_once(director, "apply")
    assert changed(director, "apply --confirm 1h") and changed(director, "confirm")
    assert "no configuration waits" in failure(director, "confirm")
    director.config.write_text(CONFIG.replace(":10", ":12"))
    assert_changes_once(director, "reload")
    assert "127.0.0.1:12" in director.servers("web") and "127.0.0.1:12" not in other.servers("web")
    wait_for(lambda: any(peer["ready"] for peer in director.status()["cluster"]["directors"]), 20, "d2 can take over")
    assert_changes_once(director, "switchover", "release")
    director.wait_routers("master")
    assert_changes_once(director, "failover")
    assert changed(director, "cluster rekey") and changed(director, "cluster remove d2")
    assert "no other member" in failure(director, "cluster remove d2")


def test_a_second_address_is_shown_and_traced(cluster):
    addresses = ["127.0.0.1:8080", "127.0.0.2:8081"]
    text = (
        f'[virtual_service.web]\naddresses = {json.dumps(addresses)}\nroutes = [{{ servers = ["127.0.0.1:9001"] }}]\n'
    )
    director = Member(cluster["d1"], text).start()
    director.wait_servers("web", {"127.0.0.1:9001": "up"})
    assert "127.0.0.1:9001" in director.lvsctl("trace", "http://example.org:8081/").stdout
    assert director.status()["services"][0]["addresses"] == addresses
    assert " ".join(addresses) in director.lvsctl("status", addresses[1]).stdout
    assert addresses[1] in director.lvsctl("trace", "203.0.113.7", addresses[1]).stdout
