# SPDX-License-Identifier: GPL-2.0-or-later
"""The machine of test_image.py runs the two files of docs/containers.md as one cluster: the Compose file under Debian's Docker,
and the container of the pod under crun. The tests share that pair, and each begins when it is well."""

import json
import os
from pathlib import Path

import pytest
import yaml

from labkit import topology
from labkit.cluster import Cluster
from labkit.guides.page import steps, text_of
from labkit.routers import Changes, holds
from labkit.waiting import wait_for

FILES = {step.path.rpartition("/")[2]: step.text for step in steps(text_of("containers"))}
IMAGE = Path(os.environ["LVSD_IMAGE"])
SETTINGS = json.loads((IMAGE / "settings.json").read_text())
VIP = "192.0.2.10"


class Pod:
    """The container of the static pod, with its capabilities, folders and probes."""

    def __init__(self, node, config: str):
        (container,) = yaml.safe_load(FILES["lvsd.yaml"])["spec"]["containers"]
        self.node = node
        self.probes = [container[probe]["exec"]["command"] for probe in ("readinessProbe", "livenessProbe")]
        self.probes.append(SETTINGS["Healthcheck"]["Test"][1:])
        self.crun = ["crun", f"--root={node.directory}/crun"]

        self._write_bundle(container)
        self.config = node.directory / "etc/lvsd/lvsd.toml"
        self.config.write_text(config)
        self.process = node.start("lvsd", [*self.crun, "run", "lvsd"])

    def _write_bundle(self, container: dict) -> None:
        home = self.node.directory
        self.node.run([*self.crun, "spec"], cwd=home)
        spec = json.loads((home / "config.json").read_text())

        capabilities = [f"CAP_{each}" for each in container["securityContext"]["capabilities"]["add"]]
        spec["root"]["path"], spec["hostname"] = str((IMAGE / "root").resolve()), self.node.name
        spec["process"] |= {
            "terminal": False,
            "args": SETTINGS["Entrypoint"],
            "rlimits": [],
            "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), capabilities),
        }
        spec["linux"]["namespaces"] = [{"type": kind} for kind in ("pid", "ipc", "uts", "mount")]

        folders = [each["mountPath"] for each in container["volumeMounts"]]
        for folder in (*folders, "/run"):  # the root is read-only
            (home / folder[1:]).mkdir(parents=True)
            mount = {"destination": folder, "source": f"{home}{folder}", "type": "bind", "options": ["bind"]}
            spec["mounts"].append(mount)

        (home / "config.json").write_text(json.dumps(spec))

    def run(self, *command, **options):
        return self.node.run([*self.crun, "exec", "lvsd", *command], **options)

    def is_healthy(self) -> bool:
        return all(self.run(*probe, check=False).returncode == 0 for probe in self.probes)

    def log(self) -> str:
        return self.process.output()


class Compose:
    """The service of the Compose file. Its Docker engine runs in the node, so that is the host's network."""

    def __init__(self, node, config: str):
        self.node = node
        self.file = node.directory / "compose.yaml"
        self.file.write_text(FILES["compose.yaml"])
        Path("/etc/lvsd").mkdir(exist_ok=True)
        Path("/etc/lvsd/lvsd.toml").write_text(config)

        # The machine's root is an overlay, and Docker cannot stack its own on that.
        node.run(["mount", "--mkdir", "-t", "tmpfs", "docker", "/var/lib/docker"])
        engine = node.start("dockerd", ["/usr/sbin/dockerd", "--bridge=none", "--iptables=false"])
        wait_for(lambda: "API listen on" in engine.output(), 120, f"Docker runs on {node.name}")

        self.docker("load", "--input", IMAGE / "lvsd.tar")
        self.up()

    def docker(self, *words, **options):
        return self.node.run(["/usr/bin/docker", *words], **options)

    def compose(self, *words):
        return self.node.run(["/usr/bin/docker-compose", "--file", self.file, *words])

    def up(self, *options) -> None:
        self.compose("up", "-d", *options)
        self.id = self.docker("ps", "--quiet").stdout.strip()

    def run(self, *command, **options):
        """`docker compose exec` does the same, but takes seconds to start in the emulator."""
        return self.docker("exec", self.id, *command, **options)

    def state(self) -> dict:
        return json.loads(self.docker("inspect", self.id).stdout)[0]["State"]

    def is_healthy(self) -> bool:
        return self.state()["Health"]["Status"] == "healthy"

    def log(self) -> str:
        return self.compose("logs", "lvsd").stdout


class Pair:
    """A cluster of a Compose service on d1 and a pod on d2, before one server."""

    def __init__(self, cluster):
        self.client = cluster["c1"]
        self.client.run(["ip", "route", "add", VIP, "dev", "eth0"])
        server = f"{cluster['s1'].address()}:80"
        cluster["s1"].serve("web", server)

        service = f'address = "{VIP}:80"\nforward = "proxy"\nservers = ["{server}"]\ncheck = {{ kind = "tcp" }}\n'
        self.compose = Compose(cluster["d1"], f'{FILES["lvsd.toml"]}[virtual_service.web]\n{service}')
        self.wait_served()

        self.pod = Pod(cluster["d2"], "")
        wait_for(self.pod.is_healthy, 60, "the probes of the pod pass")
        token = self.compose.run("lvsctl", "cluster", "init").stdout
        self.pod.run("lvsctl", "cluster", "join", cluster["d1"].address(), input=token)

    def wait_served(self) -> None:
        command = ["curl", "--noproxy", "*", "-im2", f"http://{VIP}/"]
        wait_for(lambda: "s1" in self.client.run(command, check=False).stdout, 60, "the client gets an answer")

    def wait_well(self) -> None:
        for each in (self.compose, self.pod):
            wait_for(each.is_healthy, 60, f"the container on {each.node.name} is healthy")
            wait_for(lambda: has_no_alert(each), 60, f"{each.node.name} has no alert")
        self.wait_served()

    def make_master(self, container) -> None:
        other = self.pod if container is self.compose else self.compose
        other.run("lvsctl", "switchover")
        other.run("lvsctl", "enable", "--director")  # their priorities are equal, so the address stays
        assert holds(container.node, VIP)


def has_no_alert(container) -> bool:
    status = json.loads(container.run("lvsctl", "status", "--json").stdout)
    assert status["daemon"]["alerts"] == []  # wait_for() shows them
    return True


@pytest.fixture(scope="module")
def shared_pair():
    with Cluster(topology.dr(directors=2, servers=1, clients=1)) as cluster:
        yield Pair(cluster)


@pytest.fixture
def pair(shared_pair):
    shared_pair.wait_well()
    return shared_pair


def test_the_capabilities_suffice_and_a_restart_of_lvsd_moves_no_address(pair):
    for container in (pair.compose, pair.pod):
        assert "capability" not in container.log()
        assert container.run("ps", "-o", "user:20=", "-C", "lvsd-checker").stdout.strip() == "lvsd-check"

        pair.make_master(container)
        changes = Changes(container.node)
        for words in (("-KILL", "-x", "lvsd"), ("-USR2", "-x", "lvsd-init")):
            former = container.run("pgrep", "-x", "lvsd").stdout
            container.run("pkill", *words)
            wait_for(lambda: container.run("pgrep", "-x", "lvsd", check=False).stdout not in ("", former), 60, "lvsd")
            pair.wait_well()
        assert changes.removed() == []


def test_a_new_container_is_the_same_member(pair):
    pair.make_master(pair.compose)

    pair.compose.compose("stop")
    assert pair.compose.state()["ExitCode"] == 0
    assert not holds(pair.compose.node, VIP)
    pair.wait_served()

    pair.compose.up("--force-recreate")
    pair.wait_well()


def test_the_address_of_a_killed_container_expires(pair):
    pair.make_master(pair.compose)

    pair.compose.compose("kill")

    wait_for(lambda: not holds(pair.compose.node, VIP), 30, "the kernel has removed the address")
    pair.wait_served()

    pair.compose.up()


def test_a_container_whose_lvsd_cannot_start_ends_without_the_address(pair):
    pair.make_master(pair.pod)

    pair.pod.config.write_text("wrong")
    pair.pod.run("pkill", "-KILL", "-x", "lvsd", check=False)

    assert pair.pod.process.popen.wait(60) == 1
    assert not holds(pair.pod.node, VIP)
    pair.wait_served()
