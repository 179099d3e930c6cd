# SPDX-License-Identifier: GPL-2.0-or-later
"""Debian's Ansible runs the role in etc/ansible with the files of docs/ansible.md. It reaches four containers with systemd
over SSH, and installs the real package. The tests are the steps of one story, so each needs the first one.

Stand-ins: the containers share this machine's kernel, so the service uses the TCP proxy and not IPVS. They reach no mirror, so
the root already has the libraries that the package needs. The upgrade is the same package with a higher version, in an unsigned
repository on each director. The application is lab-load.
"""

import json
import os
import re
import shutil
import socket
import subprocess
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from labkit import cleanroot, packages, releases, repository, roots
from labkit.cluster import Cluster
from labkit.machine import kernels
from labkit.guides import page
from labkit.paths import ROOT, bin_dir
from labkit.topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from labkit.waiting import wait_for
from release._containers import booted

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(1500)

FILES = page.files("ansible")
SET_UP, DEPLOY = (step.text for step in page.steps(page.text_of("ansible")) if not step.path)
AGAIN = SET_UP.splitlines()[-1]
VIP = "192.0.2.10"
NODES = {"d1": (DIRECTOR, 2), "d2": (DIRECTOR, 3), "s1": (SERVER, 11), "s2": (SERVER, 12), "control": (CLIENT, 200)}
TOPOLOGY = Topology(
    ("lan",),
    tuple(Node(name, role, (Link("lan", (f"192.0.2.{number}/24",)),)) for name, (role, number) in NODES.items()),
)

# Like many applications, it listens some time after systemd has started it.
APP = """[Service]
Environment=LD_LIBRARY_PATH=/opt/app
ExecStart=sh -c 'sleep 3; exec /opt/app/lab-load echo --listen 0.0.0.0:80 --id %H'
"""
SETTINGS = """[defaults]
host_key_checking = false
private_key_file = id
interpreter_python = /usr/bin/python3
display_skipped_hosts = false
local_tmp = tmp
[ssh_connection]
pipelining = true
ssh_args = -F /dev/null -o ControlMaster=auto -o ControlPersist=600 -o UserKnownHostsFile=/dev/null
control_path_dir = {sockets}
"""


def run(*command, **options) -> str:
    return subprocess.run(
        [str(word) for word in command], stdout=subprocess.PIPE, text=True, check=True, **options
    ).stdout


class Site:
    """The control node with its playbooks, and the machines that it manages."""

    def __init__(self, control, machines: dict):
        self.control = control
        self.folder = control.directory
        self.machines = machines
        self.directors = [machines["d1"], machines["d2"]]

    def start(self, commands: str):
        (self.folder / "ansible.log").unlink(missing_ok=True)
        return self.control.start("ansible", ["sh", "-ec", commands], env=dict(os.environ, LC_ALL="C.UTF-8"))

    def finish(self, process, succeeds: bool = True) -> str:
        assert (process.popen.wait(900) == 0) == succeeds, process.output()
        return process.output()

    def play(self, commands: str, succeeds: bool = True) -> str:
        return self.finish(self.start(commands), succeeds)

    @contextmanager
    def edited(self, old: str, new: str):
        """The template has this change for a while."""
        file = self.folder / "lvsd.toml"
        before = file.read_text()
        assert old in before
        file.write_text(before.replace(old, new))
        try:
            yield
        finally:
            file.write_text(before)

    @contextmanager
    def traffic(self):
        """Requests go through the VIP meanwhile, and none may fail."""
        (self.folder / "load.log").unlink(missing_ok=True)
        load = self.control.start(
            "load", [bin_dir() / "lab-load", "http", "--to", f"{VIP}:80", "--rate", "20", "--timeout", "10s"]
        )
        try:
            yield
        finally:
            load.stop(timeout=30)
        summary = json.loads(load.output().splitlines()[-1])
        assert summary["ok"] > 20 and summary["failed"] == 0, load.output()

    def backup_and_master(self) -> list:
        ordered = sorted(self.directors, key=role)
        assert [role(director) for director in ordered] == ["backup", "master"]
        return ordered


def status(director) -> dict:
    return json.loads(director.run("lvsctl", "status", "--json"))


def role(director) -> str:
    return status(director)["routers"][0]["instances"][0]["state"]


def server_states(director) -> list[str]:
    return [server["state"] for server in status(director)["services"][0]["servers"]]


def traces(director) -> tuple:
    """A restart, a reload, or a written file would change this."""
    daemon = status(director)["daemon"]
    files = [*(director.root / "etc/lvsd").iterdir(), director.root / "var/lib/lvsd/cluster.key"]
    return daemon["pid"], daemon["config"]["last_attempt_us"], {file.name: file.stat().st_mtime_ns for file in files}


def changes(output: str) -> dict[str, int]:
    return {host: int(count) for host, count in re.findall(r"^(\w+) +: ok=\d+ +changed=(\d+)", output, re.M)}


def app_started(server) -> int:
    return int(server.run("systemctl", "show", "--value", "-p", "ExecMainStartTimestampMonotonic", "app"))


def served_by(connection) -> str:
    with connection, connection.makefile() as response:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
        return re.search(r"\bs\d\b", response.read())[0]


@pytest.fixture(scope="module")
def package(tmp_path_factory) -> Path:
    packages.ensure("ansible")
    folder = tmp_path_factory.mktemp("apt")
    repository.run(folder, [releases.here()])
    return next(folder.glob("*/lvsd_*.deb"))


@pytest.fixture(scope="module")
def root(package, tmp_path_factory):
    with roots.overlay(cleanroot.ensure(kernels.of(releases.here())), tmp_path_factory.mktemp("managed")) as merged:
        roots.chroot(
            merged,
            "apt-get",
            "-q",
            "-y",
            "--no-install-recommends",
            "satisfy",
            "openssh-server, python3-apt, sudo",
            run("dpkg-deb", "--field", package, "Depends").strip(),
        )
        (merged / "etc/apt/sources.list").write_text("")
        (merged / "etc/systemd/system/app.service").write_text(APP)
        run("install", "-D", "-t", merged / "opt/app", bin_dir() / "lab-load", bin_dir().parent / "lib/libstdc++.so.6")
        yield merged


@pytest.fixture(scope="module")
def site(root, package, tmp_path_factory):
    with Cluster(TOPOLOGY) as cluster, ExitStack() as stack:
        folder = cluster["control"].directory
        for name, text in {**FILES, "ansible.cfg": SETTINGS.format(sockets=folder)}.items():
            (folder / name).write_text(text)
        shutil.copytree(ROOT / "etc/ansible", folder / "roles")
        (folder / "packages").mkdir()
        shutil.copy(package, folder / "packages")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "id")
        run("install", "-D", folder / "id.pub", root / "root/.ssh/authorized_keys")
        machines = {
            name: stack.enter_context(booted(cluster[name], root, tmp_path_factory.mktemp(name)))
            for name in NODES
            if name != "control"
        }
        for name in ("s1", "s2"):
            machines[name].run("systemctl", "start", "app")
        yield Site(cluster["control"], machines)


def test_the_first_run_makes_a_pair(site):
    assert changes(site.play(SET_UP.rstrip() + " --check")) == {"d1": 1, "d2": 1}
    assert not any((director.root / "usr/sbin/lvsd").exists() for director in site.directors)
    site.play(SET_UP)
    assert site.backup_and_master() == site.directors[::-1]
    for director in site.directors:
        assert (director.root / "etc/lvsd/lvsd.toml").read_text() == FILES["lvsd.toml"]
        assert (director.root / "var/lib/lvsd/cluster.key").stat().st_mode & 0o777 == 0o600
        assert director.run("systemctl", "is-enabled", "lvsd") == "enabled\n"
        assert [
            each["member"] and each["member"]["connected"] for each in status(director)["cluster"]["directors"]
        ] == [True]
        wait_for(lambda: server_states(director) == ["up", "up"], 30, "both servers are up")


def test_the_second_run_changes_nothing(site):
    before = list(map(traces, site.directors))
    assert changes(site.play(AGAIN)) == {"d1": 0, "d2": 0}
    assert list(map(traces, site.directors)) == before


def test_check_mode_shows_the_plan_and_changes_nothing(site):
    before = list(map(traces, site.directors))
    with site.edited('"1s"', '"3s"'):
        output = site.play(AGAIN + " --check --diff")
    assert changes(output) == {"d1": 1, "d2": 1} and "1s -> 3s" in output.replace('\\"', ""), output
    assert list(map(traces, site.directors)) == before


@pytest.mark.parametrize(
    "old, new, reason",
    [
        ("servers", "severs", "unknown key"),
        ('"1s"', "\"{{ '1s' if inventory_hostname == 'd2' else 'soon' }}\"", "Another director has failed the check"),
        ('"1s"', '"{{ inventory_hostname[1] }}s"', "different files"),
        ('path = "/healthz"', 'path = "/healthz", port = 81', "stop if lvsd would refuse it"),
    ],
    ids=["invalid", "invalid-on-the-master", "different", "no-server-left"],
)
def test_a_bad_file_changes_nothing(site, old, new, reason):
    before = list(map(traces, site.directors))
    with site.edited(old, new):
        output = site.play(AGAIN, succeeds=False)
    assert reason in output and changes(output) == {"d1": 0, "d2": 0}, output
    assert list(map(traces, site.directors)) == before


def test_an_unreachable_director_stops_the_run(site):
    (site.folder / "more").write_text("[directors]\nd3 ansible_host=192.0.2.4\n")
    with site.edited('"1s"', '"3s"'):
        output = site.play(AGAIN + " -i more", succeeds=False)
    assert "Another director has failed the check" in output and changes(output) == {"d1": 0, "d2": 0, "d3": 0}, output


def test_a_failure_on_the_backup_leaves_the_master_alone(site):
    backup, master = site.backup_and_master()
    before, file = traces(master), (backup.root / "etc/lvsd/lvsd.toml").read_text()
    router = '[virtual_router.other]\ninterface = "eth7"\nvrid = 52\naddresses = ["198.51.100.10/24"]\n'
    with site.traffic(), site.edited("[virtual_service.web]", router + "[virtual_service.web]"):
        output = site.play(AGAIN + " -e lvsd_ready_timeout=2", succeeds=False)
    assert "has its former file" in output and "this one stays as it is" in output, output
    assert traces(master) == before
    assert (backup.root / "etc/lvsd/lvsd.toml").read_text() == file
    assert [router["name"] for router in status(backup)["routers"]] == ["web"]


def test_a_reload_begins_with_the_backup(site):
    ordered = site.backup_and_master()
    before = [status(director)["daemon"] for director in ordered]
    (site.folder / "lvsd.toml").write_text(FILES["lvsd.toml"].replace('kind = "http"', 'kind = "http", fall = 4'))
    with site.traffic():
        site.play(AGAIN)
    after = [status(director)["daemon"] for director in ordered]
    assert (
        max(daemon["config"]["loaded_us"] for daemon in before)
        < after[0]["config"]["loaded_us"]
        < after[1]["config"]["loaded_us"]
    )
    assert [daemon["pid"] for daemon in after] == [daemon["pid"] for daemon in before]
    assert site.backup_and_master() == ordered


def test_a_rolling_deploy_waits_for_connections_and_fails_no_request(site):
    servers = [site.machines["s1"], site.machines["s2"]]
    before = list(map(app_started, servers))
    held = [site.control.in_namespace(lambda: socket.create_connection((VIP, 80), 10)) for _ in range(4)]
    with site.traffic():
        deploy = site.start(DEPLOY)
        wait_for(lambda: all(server_states(one) == ["draining", "up"] for one in site.directors), 120, "s1 drains", 0.5)
        wait_for(
            lambda: int(site.directors[0].run("ps", "-C", "lvsctl", "-o", "etimes=")) >= 3, 60, "the drain waits", 0.5
        )
        assert list(map(app_started, servers)) == before
        assert {served_by(connection) for connection in held} == {"s1", "s2"}
        assert changes(site.finish(deploy)) == {"s1": 3, "s2": 3}
    assert max(before) < app_started(servers[0]) < app_started(servers[1])
    assert list(map(server_states, site.directors)) == [["up", "up"]] * 2


@pytest.mark.parametrize("address, reason", [("192.0.2.11", "Somebody else"), ("192.0.2.12", "no other server")])
def test_a_deploy_refuses_an_unsafe_drain(site, address, reason):
    before = app_started(site.machines["s1"])
    site.directors[0].run("lvsctl", "drain", address)
    try:
        output = site.play(DEPLOY, succeeds=False)
    finally:
        site.directors[0].run("lvsctl", "enable", address)
    assert re.search(f'"msg": "[^"]*{reason}', output) and changes(output) == {"s1": 0}, output
    assert app_started(site.machines["s1"]) == before


def test_an_upgrade_from_a_repository_begins_with_the_new_backup(site, package, tmp_path):
    version = run("dpkg-deb", "--field", package, "Version").strip() + ".1"
    run("dpkg-deb", "--raw-extract", package, tmp_path / "tree")
    run("sed", "-i", f"s/^Version: .*/Version: {version}/", tmp_path / "tree/DEBIAN/control")
    (tmp_path / "repository").mkdir()
    run("dpkg-deb", "-Znone", "--build", tmp_path / "tree", tmp_path / "repository")
    (tmp_path / "repository/Packages").write_text(run("dpkg-scanpackages", ".", cwd=tmp_path / "repository"))
    for director in site.directors:
        shutil.copytree(tmp_path / "repository", director.root / "srv/lvsd")
    ordered = site.backup_and_master()[::-1]
    ordered[0].run("lvsctl", "switchover")
    # The package restarts lvsd on the master. On the backup a policy forbids that, so the role must do it.
    with packages.no_services(ordered[0].root), site.traffic():
        before = max(status(director)["daemon"]["started_us"] for director in ordered)
        variables = {
            "lvsd_debs": [],
            "lvsd_apt_source": "deb [trusted=yes] file:/srv/lvsd ./",
            "lvsd_packages": [f"lvsd={version}"],
        }
        upgrade = f"{AGAIN} -e '{json.dumps(variables)}'"
        site.play(upgrade)
    assert before < status(ordered[0])["daemon"]["started_us"] < status(ordered[1])["daemon"]["started_us"]
    assert [director.run("dpkg-query", "-W", "-f", "${Version}", "lvsd") for director in ordered] == [version] * 2
    assert site.backup_and_master() == ordered
    assert changes(site.play(upgrade)) == {"d1": 0, "d2": 0}
