# SPDX-License-Identifier: GPL-2.0-or-later
"""The image, built by buildah from the Containerfile, under crun with the settings of the guide. A small Debian of the lab takes
the place of the base image, and the package of this build that of the stage that compiles."""

import json
import subprocess

import pytest

from labkit import build, paths, releases, roots, topology
from labkit.guides.page import steps, text_of
from labkit.routers import Changes, holds
from labkit.waiting import wait_for

pytestmark = pytest.mark.timeout(1500)
FILES = {step.path.rpartition("/")[2]: step.text for step in steps(text_of("containers"))}
VIP = "192.0.2.10"
# crun refuses a host that has both versions of cgroups, even if it uses none.
CRUN = 'mount -t cgroup2 none /sys/fs/cgroup || true; exec crun --cgroup-manager=disabled --root "$0" "$@"'


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    """Its root, and its settings."""
    work = tmp_path_factory.mktemp("image")

    def buildah(*words) -> str:
        command = ["buildah", "--root", work / "store", "--runroot", work / "run", "--storage-driver", "vfs", *words]
        return subprocess.check_output(command, text=True).strip()

    build.build(paths.preset(), "lvsd-all")
    subprocess.run(["cpack", "-B", work / "packages"], cwd=paths.BUILD / paths.preset(), check=True)
    base = buildah("from", "scratch")
    buildah("add", base, roots.smallest(releases.here()), "/")
    buildah("commit", "--rm", base, "localhost/base")
    buildah(
        "build",
        "--isolation",
        "chroot",
        "--format",
        "docker",
        "--build-arg",
        "BASE=localhost/base",
        "-f",
        paths.ROOT / "Containerfile",
        "-t",
        "localhost/lvsd",
        work / "packages",
    )
    yield buildah("mount", buildah("from", "localhost/lvsd")), json.loads(buildah("inspect", "localhost/lvsd"))[
        "Docker"
    ]["config"]
    buildah("rm", "--all")
    buildah("rmi", "--all")


def settings_of(file: str) -> tuple[list, list, list]:
    """The capabilities, the folders and the probes in a file of the guide."""
    import yaml  # the lab installs it only after it has collected the tests

    told = yaml.safe_load(FILES[file])
    if "services" in told:
        service = told["services"]["lvsd"]
        return (
            service["cap_add"],
            [each.split(":")[1] for each in service["volumes"]],
            [service["healthcheck"]["test"][1:]],
        )
    (pod,) = told["spec"]["containers"]
    return (
        pod["securityContext"]["capabilities"]["add"],
        [each["mountPath"] for each in pod["volumeMounts"]],
        [pod[probe]["exec"]["command"] for probe in ("readinessProbe", "livenessProbe")],
    )


class Container:
    def __init__(self, node, image, file: str, config: str):
        root, settings = image
        capabilities, folders, self.probes = settings_of(file)
        self.probes.append(settings["Healthcheck"]["Test"][1:])
        self.node, home = node, node.directory
        self.crun = ["unshare", "--mount", "sh", "-c", CRUN, home / "crun"]
        node.run([*self.crun, "spec"], cwd=home)
        spec = json.loads((home / "config.json").read_text())
        spec["root"]["path"], spec["hostname"] = root, node.name
        spec["process"] |= {
            "terminal": False,
            "args": settings["Entrypoint"],
            "rlimits": [],
            "capabilities": dict.fromkeys(
                ("bounding", "effective", "permitted"), [f"CAP_{each}" for each in capabilities]
            ),
        }
        spec["linux"]["namespaces"] = [{"type": kind} for kind in ("pid", "ipc", "uts", "mount")]
        spec["mounts"] = [each for each in spec["mounts"] if each["type"] != "cgroup"]
        for folder in (*folders, "/run"):  # two containers share the root, so it is read-only
            (home / folder[1:]).mkdir(parents=True)
            spec["mounts"].append(
                {"destination": folder, "source": f"{home}{folder}", "type": "bind", "options": ["bind"]}
            )
        (home / "config.json").write_text(json.dumps(spec))
        self.config = home / "etc/lvsd/lvsd.toml"
        self.config.write_text(config)
        self.process = node.start("lvsd", [*self.crun, "run", "lvsd"])

    def run(self, *command, **options):
        return self.node.run([*self.crun, "exec", "lvsd", *command], **options)

    def wait_healthy(self) -> None:
        wait_for(
            lambda: all(self.run(*probe, check=False).returncode == 0 for probe in self.probes), 60, "the probes pass"
        )


def test_a_pair_of_containers(image, make_cluster):
    cluster = make_cluster(topology.dr(directors=2, servers=1, clients=1))
    server = f"{cluster['s1'].address()}:80"
    cluster["s1"].serve("web", server)
    cluster["c1"].run(["ip", "route", "add", VIP, "dev", "eth0"])
    config = FILES["lvsd.toml"] + (
        f'[virtual_service.web]\naddress = "{VIP}:80"\nforward = "proxy"\nservers = ["{server}"]\n'
        'check = { kind = "tcp" }\n'
    )

    def wait_served() -> None:
        wait_for(
            lambda: "s1" in cluster["c1"].run(["curl", "--noproxy", "*", "-im2", f"http://{VIP}/"], check=False).stdout,
            60,
            "an answer",
        )

    first = Container(cluster["d1"], image, "compose.yaml", config)
    wait_served()
    second = Container(cluster["d2"], image, "lvsd.yaml", "")
    second.wait_healthy()
    second.run(
        "lvsctl", "cluster", "join", cluster["d1"].address(), input=first.run("lvsctl", "cluster", "init").stdout
    )
    for each in (first, second):
        each.wait_healthy()
        wait_for(
            lambda: json.loads(each.run("lvsctl", "status", "--json").stdout)["daemon"]["alerts"] == [], 60, "no alert"
        )
        assert "capability" not in each.process.output()
    assert first.run("ps", "-o", "user:20=", "-C", "lvsd-checker").stdout.strip() == "lvsd-check"

    master, backup = (first, second) if holds(first.node, VIP) else (second, first)
    changes = Changes(master.node)
    for words in (("-KILL", "-x", "lvsd"), ("-USR2", "-x", "lvsd-init")):
        former = master.run("pgrep", "-x", "lvsd").stdout
        master.run("pkill", *words)
        wait_for(
            lambda: master.run("pgrep", "-x", "lvsd", check=False).stdout not in ("", former), 60, "another lvsd runs"
        )
        master.wait_healthy()
        wait_served()
    assert changes.removed() == []

    master.config.write_text("wrong")
    master.run("pkill", "-KILL", "-x", "lvsd", check=False)
    assert master.process.popen.wait(60) == 1 and not holds(master.node, VIP)
    wait_served()
    backup.wait_healthy()
    assert backup.process.stop() == 0 and not holds(backup.node, VIP)
