# SPDX-License-Identifier: GPL-2.0-or-later
"""A newcomer's way on a clean Debian 12 and 13: packaging/install, a second director, `lvsd run`, a failover and a purge.

The directors are containers with only systemd. They share this machine's kernel, so lvsd uses its proxy if that has no IPVS.
On Debian 13 the first one has Node.js, so it also builds the page.
"""

import json
import re
import shutil
import signal
import subprocess
import textwrap
from contextlib import ExitStack
from pathlib import Path

import pytest

from labkit import packages, releases, roots, toolchain
from labkit.cluster import Cluster
from labkit.guides.page import text_of
from labkit.paths import ROOT
from labkit.topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from labkit.waiting import wait_for
from release._containers import booted

LAB = {"size": "long"}
pytestmark = pytest.mark.timeout(5400)

VIP = "192.0.2.10"
LOCAL_LINE = "lvsd run :8080 localhost:8001 localhost:8002"
PAIR_LINE = "lvsd run --vip 192.0.2.10/24 :80 10.0.0.11:80 10.0.0.12:80"
TOPOLOGY = Topology(
    ("outside", "inside"),
    (
        Node("d1", DIRECTOR, (Link("outside", ("192.0.2.2/24",)), Link("inside", ("10.0.0.2/24",)))),
        Node("d2", DIRECTOR, (Link("outside", ("192.0.2.3/24",)), Link("inside", ("10.0.0.3/24",)))),
        Node("s1", SERVER, (Link("inside", ("10.0.0.11/24",)),)),
        Node("s2", SERVER, (Link("inside", ("10.0.0.12/24",)),)),
        Node("c1", CLIENT, (Link("outside", ("192.0.2.200/24",)),)),
    ),
)
PREPARE = """apt-get -q update
apt-get -q -y --no-install-recommends install systemd-sysv libatomic1
rm -r /var/lib/apt/lists/*
: > /etc/machine-id
echo 127.0.0.1 localhost > /etc/hosts
echo 'APT::Get::Assume-Yes "true";' > /etc/apt/apt.conf.d/yes
"""


def as_root(director, *command: str) -> list[str]:
    """The command line that runs the command in /root of the director, with the network of its caller."""
    return [
        "nsenter",
        "--target",
        str(director.init),
        "--mount",
        "--pid",
        "--uts",
        "--ipc",
        "env",
        "--default-signal",
        "-i",
        "-C",
        "/root",
        f"PATH={toolchain.PATH}",
        "DEBIAN_FRONTEND=noninteractive",
        *command,
    ]


def sh(director, script: str) -> str:
    """Runs the script with this machine's network, where apt finds its mirror."""
    done = subprocess.run(
        as_root(director, "sh", "-ec", script),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    assert done.returncode == 0, f"{director.node.name}: {script}\n{done.stdout}"
    return done.stdout


def documented(commands: str) -> str:
    """Returns the commands, which the guide must have in these words."""
    assert commands in text_of("install")
    return commands


def start(director, line: str):
    return director.node.start("lvsd", as_root(director, *line.split()))


def press_ctrl_c(process) -> None:
    subprocess.run(
        ["pkill", "--signal", signal.SIGINT.name, "--parent", str(process.pid)], check=True
    )  # nsenter has forked
    assert process.popen.wait(60) == 0, process.output()


def answers(client, address: str) -> set[str]:
    """The names of the servers that answer ten requests."""
    return set(
        client.run(
            ["curl", "-s", "-m", "2", "--fail-early", "-w", " ", f"http://{address}/?[1-10]"], check=False
        ).stdout.split()
    )


def copy_sources(tree: Path) -> None:
    """The copy compiles without optimisation, which is much faster. test_packages.py has the optimised programs."""
    shutil.copytree(
        ROOT, tree, symlinks=True, ignore=lambda folder, _: ["build", ".git"] if folder == str(ROOT) else []
    )
    project = tree / "CMakeLists.txt"
    project.write_text(project.read_text().replace("-O2 -DNDEBUG", "-O0 -DNDEBUG"))


def install_from_sources(director, has_node: bool) -> str:
    tree = director.root / "root/lvsd"
    copy_sources(tree)
    toolchain.lend(director.root)
    if has_node:
        toolchain.lend_node(director.root)

    output = sh(director, "lvsd/packaging/install")
    assert any(tree.glob("build/packages/cockpit-lvsd_*.deb")) == has_node
    assert ("cockpit-lvsd will not be built" in output) != has_node

    unwanted = ["cmake", "exim4-base", "g++", "git", "python3"]
    assert packages.missing(unwanted, director.root) == unwanted
    assert director.run("systemctl", "is-active", "lvsd", check=False) == "inactive\n"
    return output


def install_as_advised(output: str, first, second) -> None:
    files, commands = re.search(r"copy:\n(.*)\nand run there:\n((?:.+\n)+)", output).groups()
    for file in files.split():
        shutil.copy(first.root / file.lstrip("/"), second.root / "root")
    sh(second, documented(re.sub(r"lvsd_\S+", "lvsd_*.deb", textwrap.dedent(commands))))


def balance_local_servers(director) -> None:
    director.node.serve("web", "127.0.0.1:8001", "127.0.0.1:8002")
    lvsd = start(director, LOCAL_LINE)
    wait_for(lambda: answers(director.node, "127.0.0.1:8080") == {director.node.name}, 60, "the local servers answer")
    press_ctrl_c(lvsd)


def fail_over_under_traffic(cluster, d1, d2) -> None:
    client = cluster["c1"]
    for server in cluster.with_role(SERVER):
        server.serve("web", f"{server.address()}:80")

    master = start(d1, PAIR_LINE)
    wait_for(lambda: answers(client, VIP) == {"s1", "s2"}, 60, "d1 balances")
    backup = start(d2, PAIR_LINE)
    wait_for(lambda: "backup, ready" in d1.run("lvsctl", "status", check=False), 60, "they are a pair")
    load = client.start("load", ["lab-load", "http", "--to", f"{VIP}:80", "--rate", "20", "--timeout", "1s"])
    wait_for(load.output, 60, "the clients have begun")
    assert VIP not in d2.node.addresses()

    cluster.unplug("d1")
    wait_for(lambda: answers(client, VIP) == {"s1", "s2"}, 60, "d2 balances")

    load.stop()
    summary = json.loads(load.output().splitlines()[-1])
    print(f"the failover: {summary}")
    assert summary["ok"] > 0
    assert summary["failed"] <= 5 * 20, "the backup takes over within 4 s"

    press_ctrl_c(master)
    press_ctrl_c(backup)


def keep_the_pair_as_a_service(cluster, d1, d2) -> None:
    cluster.plug("d1")
    commands = documented(f"{PAIR_LINE} --print > /etc/lvsd/lvsd.toml\nsystemctl enable --now lvsd")
    for director in (d1, d2):
        director.node.run(as_root(director, "sh", "-ec", commands))
    wait_for(lambda: answers(cluster["c1"], VIP) == {"s1", "s2"}, 60, "the service balances")


def purge(director) -> None:
    sh(director, documented("apt purge --autoremove lvsd"))

    assert VIP not in director.node.addresses()
    assert sh(director, "find /etc /usr /var /run /tmp -iname '*lvsd*' -o -name '*lvsctl*'") == ""
    assert "lvsd" not in sh(director, "cat /etc/passwd /etc/group; systemctl list-units --all")
    assert director.run("nft", "list", "ruleset") == ""
    wait_for(lambda: "lvsd" not in sh(director, "cat /proc/[0-9]*/comm"), 60, "no process of lvsd is left")


@pytest.fixture
def debian(release, tmp_path):
    with roots.overlay(roots.smallest(release), tmp_path / "debian") as root:
        roots.chroot(root, "sh", "-ec", PREPARE)
        yield root


@pytest.mark.parametrize("release", releases.SUITES)
def test_from_the_sources_to_a_pair_and_back(release, debian, tmp_path):
    with Cluster(TOPOLOGY) as cluster, ExitStack() as stack:
        d1, d2 = (stack.enter_context(booted(cluster[name], debian, tmp_path / name)) for name in ("d1", "d2"))

        output = install_from_sources(d1, has_node=release == "trixie")
        assert LOCAL_LINE in output and PAIR_LINE in output
        install_as_advised(output, d1, d2)

        balance_local_servers(d1)
        fail_over_under_traffic(cluster, d1, d2)
        keep_the_pair_as_a_service(cluster, d1, d2)

        purge(d1)
        purge(d2)
