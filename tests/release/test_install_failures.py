# SPDX-License-Identifier: GPL-2.0-or-later
"""packaging/install leaves a machine as it was, wherever it fails or is interrupted.

apt and dpkg are real, in a minimal Debian without python3, git, package lists, a terminal or systemd. The mirror is a folder
of empty packages, and a stand-in for chroot(8) plays the build. test_install.py has the real build.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from labkit import packages, releases, roots
from labkit.paths import ROOT
from labkit.waiting import wait_for

LAB = {"beside": True}

MIRRORED = (
    "compiler",
    "dpkg-dev",
    "file",
    "library",
    "ca-certificates",
    "dbus",
    "iproute2",
    "ipvsadm",
    "logrotate",
    "nftables",
    "uacme",
)
CONFIG = "etc/lvsd/lvsd.toml"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "LC_ALL": "C"}

# A test puts its fault into the file /srv/at/PROGRAM.
CHROOT = """#!/bin/sh -e
for word; do
    if [ -f "/srv/at/$word" ]; then . "/srv/at/$word"; fi
    if [ "$word" = cpack ]; then cp -r /srv/built "$1/packages"; fi
done
"""
LVSD_FILES = {
    "DEBIAN/conffiles": f"/{CONFIG}\n",
    "DEBIAN/postinst": "#!/bin/sh -e\nif [ -f /srv/at/postinst ]; then . /srv/at/postinst; fi\n",
    "DEBIAN/postrm": (ROOT / "packaging/lvsd.postrm").read_text(),
}
PAUSE = "echo $$ > /srv/paused; until [ -e /srv/resume ]; do sleep 0.1; done"


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)


def make_package(folder: Path, name: str, files: dict[str, str], fields: str = "") -> None:
    control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: a stand-in\n{fields}"
    write(folder / name, files | {"DEBIAN/control": control})
    subprocess.run(["dpkg-deb", "-Znone", "--build", folder / name, folder], check=True)
    shutil.rmtree(folder / name)


class Machine:
    def __init__(self, root: Path):
        self.root = root

    def set_build(self, build: str, depends: str = "library") -> None:
        """Chooses the packages that the next build gives. Their files contain the word `build`."""
        built = self.root / "srv/built"
        make_package(built, "lvsd", LVSD_FILES | {"usr/sbin/lvsd": build, CONFIG: build}, f"Depends: {depends}\n")
        for name in ("lvsd-snmp", "lvsd-ipvs-dkms"):
            make_package(built, name, {f"usr/sbin/{name}": build})

    def start(self, *wrapper: str) -> subprocess.Popen:
        command = roots.inside(self.root, "env", "--default-signal", *wrapper, "/srv/my tree/packaging/install")
        return subprocess.Popen(
            command,
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )

    def install(self, *wrapper: str, status: int = 0) -> str:
        return finish(self.start(*wrapper), status)

    def wait_until_paused(self) -> int:
        """Returns the id of the process that runs PAUSE."""
        file = self.root / "srv/paused"
        return int(wait_for(lambda: file.exists() and file.read_text(), 120, "the step has begun"))

    def state(self) -> list[str]:
        """The packages with their marks, the names of the files, and the content of /etc."""
        script = """dpkg --list; apt-mark showauto
                    find /etc /usr /tmp /var/tmp /var/lib/apt/lists /var/cache/apt/archives; find /etc -type f -exec md5sum {} +"""
        return sorted(roots.chroot(self.root, "sh", "-ec", script).splitlines())


def finish(process: subprocess.Popen, status: int) -> str:
    output, _ = process.communicate(timeout=300)
    assert process.returncode == status, output
    return output


@pytest.fixture(scope="module")
def mirror(tmp_path_factory) -> Path:
    packages.ensure("package")
    folder = tmp_path_factory.mktemp("mirror")
    make_package(folder, "shell", {}, "Essential: yes\n")
    make_package(folder, "mail-server", {})
    for name in MIRRORED:
        make_package(
            folder,
            name,
            {f"etc/{name}.conf": "", "DEBIAN/conffiles": f"/etc/{name}.conf\n"},
            "Recommends: mail-server\n",
        )

    (folder / "Packages").write_bytes(subprocess.check_output(["apt-ftparchive", "packages", "."], cwd=folder))
    return folder


@pytest.fixture(params=releases.SUITES)
def machine(request, mirror, tmp_path):
    with roots.overlay(roots.smallest(request.param), tmp_path) as root:
        shutil.copytree(mirror, root / "srv/mirror")
        write(
            root,
            {
                "etc/apt/sources.list": "deb [trusted=yes] file:/srv/mirror ./\n",
                "usr/local/bin/chroot": CHROOT,
                "srv/my tree/packaging/install": (ROOT / "packaging/install").read_text(),
                "srv/my tree/packaging/toolchain": "#!/bin/sh\n",
                "srv/my tree/etc/cockpit/build": (ROOT / "etc/cockpit/build").read_text(),
                "srv/my tree/packaging/build-depends": "compiler\n",
            },
        )
        roots.chroot(root, "sh", "-ec", "rm -r /var/lib/apt/lists/*; apt-mark auto libc6")

        made = Machine(root)
        made.set_build("first")
        yield made


@pytest.mark.parametrize(
    "file, text, reason",
    [
        ("usr/lib/os-release", "ID=ubuntu PRETTY_NAME=Ubuntu", "docs/distributions.md"),
        ("srv/my tree/packaging/toolchain", (ROOT / "packaging/toolchain").read_text(), "needs GCC 16"),
        ("usr/local/bin/df", "echo 100", "TMPDIR"),
        ("etc/apt/sources.list", "deb file:/gone ./", "/gone"),
        ("srv/at/ninja", "echo out of memory; exit 1", "out of memory"),
        ("srv/at/cpack", "echo the disk is full; exit 1", "the disk is full"),
        ("srv/at/cpack", "rm /srv/mirror/library_*", "library_"),
        ("srv/at/postinst", "echo no such user; exit 1", "no such user"),
    ],
    ids=["ubuntu", "toolchain", "disk", "mirror", "compiler", "cpack", "dependency", "postinst"],
)
def test_a_failure_shows_its_reason_and_changes_nothing(machine, file, text, reason):
    write(machine.root, {file: text})
    before = machine.state()

    assert reason in machine.install(status=1)
    assert machine.state() == before


def test_a_normal_user_is_told_to_use_sudo(machine):
    assert "sudo" in machine.install("setpriv", "--reuid=nobody", status=1)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP], ids=lambda number: number.name)
def test_a_signal_ends_the_compiler_and_changes_nothing(machine, number):
    write(machine.root, {"srv/at/ninja": PAUSE})
    before = machine.state()
    process = machine.start()
    compiler = machine.wait_until_paused()

    os.killpg(process.pid, number)

    assert "as it was" in finish(process, status=130)
    assert not Path(f"/proc/{compiler}").exists()
    assert machine.state() == before


def test_ctrl_c_does_not_interrupt_dpkg(machine):
    write(machine.root, {"srv/at/postinst": PAUSE})
    process = machine.start()
    machine.wait_until_paused()

    os.killpg(process.pid, signal.SIGINT)
    write(machine.root, {"srv/resume": ""})

    assert "lvsd run" in finish(process, status=0)
    assert packages.missing(["compiler", "lvsd", "mail-server", "nftables"], machine.root) == [
        "compiler",
        "mail-server",
    ]


def test_a_failure_keeps_a_configuration_that_was_there_before_the_package(machine):
    write(machine.root, {CONFIG: "mine", "srv/at/postinst": "exit 1"})

    machine.install(status=1)

    assert not (machine.root / "usr/sbin/lvsd").exists()
    assert (machine.root / CONFIG).read_text() == "mine"


def test_a_second_run_replaces_the_installed_packages_and_keeps_the_configuration(machine):
    machine.install()
    roots.chroot(machine.root, "dpkg", "--install", "/srv/built/lvsd-snmp_1_all.deb")
    write(machine.root, {CONFIG: "mine"})
    machine.set_build("second", depends="library, file")

    machine.install()

    programs = {file.name: file.read_text() for file in machine.root.glob("usr/sbin/lvsd*")}
    assert programs == {"lvsd": "second", "lvsd-snmp": "second"}
    assert (machine.root / CONFIG).read_text() == "mine"
