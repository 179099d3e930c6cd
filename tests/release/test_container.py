# SPDX-License-Identifier: GPL-2.0-or-later
"""The README's two commands in a Debian as small as its container image, with the capabilities that Docker gives by default."""

import re
import shutil
import subprocess

import pytest

from labkit import packages, releases, roots, toolchain
from labkit.paths import LOGS, ROOT

LAB = {"size": "long"}
CAPABILITIES = (
    "chown",
    "dac_override",
    "fowner",
    "fsetid",
    "kill",
    "setgid",
    "setuid",
    "setpcap",
    "net_bind_service",
    "net_raw",
    "sys_chroot",
    "mknod",
    "audit_write",
    "setfcap",
)
DAEMONS = ("systemd", "dbus", "dbus-daemon", "polkitd", *packages.SERVICES)


@pytest.fixture
def root(tmp_path):
    """It has the other release, because every run tries this machine's."""
    made = tmp_path / releases.other()
    roots.bootstrap(releases.other(), (), made)
    toolchain.lend(made)
    shutil.rmtree(made / "var/lib/apt/lists")
    (made / "etc/hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    shutil.copytree(
        ROOT, made / "lvsd", symlinks=True, ignore=lambda folder, _: ["build"] if folder == str(ROOT) else []
    )
    yield made
    shutil.rmtree(made)


def lab(root, command: str) -> str:
    confined = [
        "setpriv",
        "--inh-caps=-all",
        "--bounding-set=-all,+" + ",+".join(CAPABILITIES),
        "env",
        "-i",
        "-C",
        "/lvsd",
        "HOME=/root",
        f"PATH={toolchain.PATH}",
    ]
    log = LOGS / f"container-{root.name}-{command}.log"
    with log.open("w") as output:
        done = subprocess.run(
            roots.inside(root, *confined, "tests/lab", command), stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    assert done.returncode == 0, log.read_text()[-5000:]
    return log.read_text()


@pytest.mark.timeout(5400)
def test_both_commands_pass_and_install_no_daemon(root):
    lab(root, "demo")
    said = lab(root, "test")
    assert re.search(r"(?m)^ok +our module: ", said) and re.search(r"(?m)^ok +health checks", said)
    assert re.search(r"(?m)^\d+ skipped \(netns/\*\): making namespaces needs CAP_SYS_ADMIN$", said)
    assert len(said.splitlines()) <= 150
    assert packages.missing(DAEMONS, root) == sorted(DAEMONS)
