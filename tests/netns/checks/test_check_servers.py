# SPDX-License-Identifier: GPL-2.0-or-later
"""The kinds of checks that greet a server and say goodbye, against Debian's servers: each is healthy, and none logs a
warning or an error because of the checks."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

import _servers
from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"size": "full"}

ONE_OF_EACH = topology.dr(directors=1, servers=1, clients=0)
RUNS = 5  # each check runs so often before the logs are read
SAYS = {
    "ssh": "greeted",
    "mysql": "logged in",
    "postgres": "logged in",
    "redis": "answered PING",
    "memcached": "answered version",
    "ldap": "answered a bind",
    "mqtt": "accepted the connection",
    "imap": "greeted",
    "pop3": "greeted",
    "ftp": "greeted",
    "smtp": "greeted and answered EHLO",
}
TROUBLE = re.compile(r"warning|error|fatal|aborted connection|not connected|reset|lost connection", re.I)


@pytest.fixture
def folder():
    """The servers run as users of their own, who may not enter pytest's folders."""
    path = Path(tempfile.mkdtemp(prefix="lvsd-servers-", dir="/var/tmp"))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


def check(name, kind, port, address, more=""):
    return (
        f'[virtual_service.{name}]\naddress = "198.51.100.1:{port}"\nforward = "nat"\nservers = ["{address}:{port}"]\n'
        f'check = {{ kind = "{kind}", interval = "1s", timeout = "1s"{more} }}\n'
    )


def checks(director):
    return {service["name"]: service["servers"][0]["checks"][0] for service in director.status().get("services", [])}


def log_of(folder, process, since=(0, 0)):
    """The text that a server wrote, to its output and to a file, behind so many characters of each."""
    file = folder / f"{process.name}.log"
    return process.output()[since[0] :] + (file.read_text(errors="replace")[since[1] :] if file.exists() else "")


def length_of(folder, process):
    file = folder / f"{process.name}.log"
    return len(process.output()), len(file.read_text(errors="replace")) if file.exists() else 0


@pytest.mark.timeout(300)
def test_servers_are_healthy_and_have_nothing_to_complain_of(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    server = cluster["s1"]
    running = {name: start(server, folder) for name, start in _servers.SERVERS.items()}
    text = "".join(check(kind, kind, port, server.address()) for kind, port in _servers.PORTS.items())
    director = Director(cluster["d1"], text).start()

    def all_run():
        shown = checks(director)
        left = {kind: seen for kind, seen in shown.items() if seen["reason"] != SAYS[kind] or seen["state"] != "up"}
        assert shown.keys() == SAYS.keys() and not left, left
        return True

    wait_for(all_run, 120, "every server is healthy")
    started = "ready for connections"  # mysqld answers before it has logged its own warnings
    wait_for(lambda: started in log_of(folder, running["mysql"]), 60, "mysqld has started")
    before = {name: length_of(folder, process) for name, process in running.items()}
    runs = {kind: seen["runs"] for kind, seen in checks(director).items()}
    wait_for(lambda: all(seen["runs"] >= runs[kind] + RUNS for kind, seen in checks(director).items()), 60, "more runs")
    for name, process in running.items():
        log = log_of(folder, process, before[name])
        assert not TROUBLE.search(log), (name, log)
    assert "disconnect from" in log_of(folder, running["smtp"]) and "[preauth]" in log_of(folder, running["ssh"])
    for process in running.values():
        process.stop(timeout=60)


def has_penalties():
    """OpenSSH refuses frequent clients since 9.8."""
    version = re.match(r"OpenSSH_(\d+)\.(\d+)", subprocess.run(["ssh", "-V"], stderr=subprocess.PIPE, text=True).stderr)
    return (int(version[1]), int(version[2])) >= (9, 8)


@pytest.mark.timeout(200)
def test_openssh_refuses_only_the_checks_that_are_warned_of(folder, make_cluster):
    cluster = make_cluster(topology.dr(directors=1, servers=3, clients=0))
    node = cluster["d1"]
    exempt = f"PerSourcePenaltyExemptList {node.address()}\n" if has_penalties() else ""
    cases = {"gentle": ("s1", "2s", ""), "fast": ("s2", "100ms", ""), "exempt": ("s3", "100ms", exempt)}
    text, running = "", {}
    for port, (name, (server, interval, settings)) in enumerate(cases.items(), 1):
        (folder / name).mkdir()
        running[name] = _servers.ssh(cluster[server], folder / name, settings)
        text += (
            f'[virtual_service.{name}]\naddress = "198.51.100.1:{port}"\nforward = "nat"\nservers = ["{cluster[server].address()}:22"]\n'
            f'check = {{ kind = "ssh", interval = "{interval}", timeout = "10s" }}\n'
        )
    wait_for(lambda: all("Server listening" in process.output() for process in running.values()), 30, "sshd listens")
    director = Director(node, text)
    warned = node.run(["lvsd", "--check", "--config", director.config]).stderr
    assert re.findall(r"the checks of (\S+) connect to its ssh", warned) == [
        cluster[name].address() for name in ("s2", "s3")
    ]

    director.start()
    if has_penalties():
        wait_for(lambda: checks(director).get("fast", {}).get("state") == "down", 90, "the refused server is down")
        wait_for(lambda: "'Not allowed at this time'" in checks(director)["fast"]["reason"], 30, "the refusal is told")
    # A penalty is 1 s for each connection, and sshd refuses above 15 s.
    enough = {"gentle": 20 if has_penalties() else 2, "exempt": 40}
    wait_for(
        lambda: all(checks(director).get(name, {}).get("runs", 0) >= runs for name, runs in enough.items()),
        90,
        "more runs",
    )
    for name in enough:
        assert checks(director)[name]["reason"] == "greeted" and "drop connection" not in running[name].output()
    assert ("drop connection" in running["fast"].output()) == has_penalties()


@pytest.mark.timeout(200)
def test_a_missing_account_is_told(folder, make_cluster):
    cluster = make_cluster(ONE_OF_EACH)
    server = cluster["s1"]
    process = _servers.mysql(server, folder)
    text = check("db", "mysql", 3306, server.address(), ', user = "nobody"')
    director = Director(cluster["d1"], text).start()
    refused = "error 1045 Access denied for user 'nobody'"
    wait_for(lambda: refused in checks(director).get("db", {}).get("reason", ""), 90, "the refusal is told")
    process.stop(timeout=60)
