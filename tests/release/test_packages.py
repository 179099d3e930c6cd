# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian packages, in a Debian that has never seen lvsd: installed, booted, upgraded, removed, purged. This file tries
them on this machine's release, test_packages_other.py on the other one."""

import re
import subprocess
from pathlib import Path

import pytest

from labkit import cleanroot, releases, roots
from labkit.machine import kernels

LAB = {"beside": True}
COMMAND = Path(__file__).resolve().parents[1] / "lab"
STORY = Path(__file__).with_name("packages_story.sh")

# The first run makes the clean root, and a machine under emulation installs slowly.
pytestmark = pytest.mark.timeout(1500)


def run(*command, timeout=600, **options) -> str:
    done = subprocess.run(
        [str(word) for word in command],
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=timeout,
        **options,
    )
    assert done.returncode == 0, f"{command}:\n{done.stdout}"
    return done.stdout


@pytest.fixture(scope="module")
def release() -> str:
    return releases.here()


@pytest.fixture(scope="module")
def repository(release, tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("apt")
    assert f"deb [trusted=yes] file:{folder / release} ./" in run(
        COMMAND, "packages", "--on", release, folder, timeout=3000
    )
    return folder / release


@pytest.fixture(scope="module")
def packages(repository) -> list[Path]:
    made = sorted(repository.glob("*.deb"))
    assert {path.name.split("_")[0] for path in made} == set(CONTENTS)
    return made


@pytest.fixture(scope="module")
def installed(release, repository, tmp_path_factory):
    """A clean root with lvsd and its module, which is built for every kernel of the lab."""
    root = cleanroot.ensure(kernels.of(release))
    with roots.overlay(root, tmp_path_factory.mktemp("installed")) as merged:
        run("cp", STORY, merged / "root/story.sh")
        run("cp", *repository.iterdir(), merged / "root")
        (merged / "etc/apt/sources.list.d/local.list").write_text("deb [trusted=yes] file:/root ./\n")
        roots.chroot(merged, "apt-get", "-q", "update")
        roots.chroot(merged, "apt-get", "-q", "-y", "--no-install-recommends", "install", "lvsd", "lvsd-ipvs-dkms")
        yield merged


def test_lvsd_recommends_the_module(repository):
    (package,) = repository.glob("lvsd_*.deb")
    assert "lvsd-ipvs-dkms" in run("dpkg-deb", "-f", package, "Recommends")
    assert f"Filename: ./{package.name}" in (repository / "Packages").read_text()


def test_lintian_finds_no_error(packages):
    run("lintian", "--fail-on", "error", "--allow-root", *packages)


# The files that each package must bring, as patterns of paths.
CONTENTS = {
    "lvsd": (
        "usr/libexec/lvsd/lvsd-dbchecker",
        "usr/sbin/lvsd",
        "usr/bin/lvsctl",
        "usr/libexec/lvsd/lvsd-checker",
        "usr/libexec/lvsd/lvsd-runner",
        "usr/libexec/lvsd/lvsd-provider",
        "usr/libexec/lvsd/lvsd-proxy",
        "usr/libexec/lvsd/lvsd-link",
        "usr/libexec/lvsd/keepalived-notify",
        "usr/libexec/lvsd/lvsd-acme",
        "usr/libexec/lvsd/lvsd-acme-preload.so",
        "usr/libexec/lvsd/mail-notify",
        "usr/libexec/lvsd/lvsd-witness",
        "usr/libexec/lvsd/lvsd-backup",
        "usr/libexec/lvsd/lvsd-metrics",
        "usr/libexec/lvsd/lvsd-sampler",
        "usr/bin/lvsd-import",
        "usr/share/man/man1/lvsd-import.1.gz",
        "(usr/)?lib/systemd/system/lvsd-scripts.socket",
        "(usr/)?lib/systemd/system/lvsd-scripts@.service",
        "(usr/)?lib/systemd/system/lvsd.service",
        "usr/lib/sysusers.d/lvsd.conf",
        "usr/lib/tmpfiles.d/lvsd.conf",
        "usr/lib/modules-load.d/lvsd.conf",
        "usr/lib/systemd/catalog/lvsd.catalog",
        r"usr/share/dbus-1/system.d/org\.linuxvirtualserver\.Lvsd1\.conf",
        "usr/share/bash-completion/completions/lvsctl",
        "usr/share/zsh/vendor-completions/_lvsctl",
        "usr/share/fish/vendor_completions.d/lvsctl.fish",
        "usr/share/man/man8/lvsd.8.gz",
        "usr/share/man/man1/lvsctl.1.gz",
        "usr/share/man/man5/lvsd.toml.5.gz",
        "etc/lvsd/lvsd.toml",
        "usr/share/doc/lvsd/examples/lvsd.toml",
        "usr/share/doc/lvsd/examples/pre-commit",
        "usr/share/doc/lvsd/examples/pre-commit-config.yaml",
        "usr/share/doc/lvsd/lvsd.json",
        "usr/share/doc/lvsd/lvsd.rules.yml",
        "usr/share/doc/lvsd/api.md",
        "usr/share/doc/lvsd/messages.md",
        "usr/share/doc/lvsd/guides/first-pair.md",
        "usr/share/doc/lvsd/guides/troubleshooting.md",
        "usr/share/lvsd/lvsd.schema.json",
        "usr/share/doc/lvsd/copyright",
        "usr/share/doc/lvsd/changelog.Debian.gz",
    ),
    "lvsd-ipvs-dkms": (
        "usr/sbin/lvsd-ipvs",
        "usr/share/man/man7/lvsd-ipvs.7.gz",
        "usr/share/man/man8/lvsd-ipvs.8.gz",
        r"usr/src/lvsd-ipvs-[^/]+/dkms.conf",
        r"usr/src/lvsd-ipvs-[^/]+/Kbuild",
        r"usr/src/lvsd-ipvs-[^/]+/main.c",
        r"usr/src/lvsd-ipvs-[^/]+/stubs/ip_vs_rr.c",
        r"usr/src/lvsd-ipvs-[^/]+/uapi/lvsd_ipvs.h",
        "(usr/)?lib/modprobe.d/zz-lvsd-ipvs.conf",
        "usr/share/doc/lvsd-ipvs-dkms/copyright",
    ),
    "lvsd-snmp": (
        "usr/sbin/lvsd-snmp",
        "(usr/)?lib/systemd/system/lvsd-snmp.service",
        "usr/share/man/man8/lvsd-snmp.8.gz",
    ),
    "cockpit-lvsd": tuple(
        f"usr/share/cockpit/lvsd/{name}"
        for name in ("index.html", "standalone.html", "manifest.json", "page.js", "page.css", "licenses.txt")
    ),
}


def test_the_packages_hold_what_they_should(packages):
    for package in packages:
        told = run("dpkg-deb", "-c", package).splitlines()
        held = [line.split(None, 5)[5].removeprefix("./").partition(" -> ")[0] for line in told]
        missing = [
            wanted
            for wanted in CONTENTS[package.name.split("_")[0]]
            if not any(re.fullmatch(wanted, path) for path in held)
        ]
        assert not missing, "\n".join([f"{package.name} lacks:", *missing, "it has:", *held])
        assert all(line.split()[1] == "root/root" for line in told)
        assert not [path for path in held if re.search(r"\.(o|ko|cmd|pyc)$|/build/", path)]


def test_the_module_is_built_for_every_kernel(release, installed):
    for name in kernels.of(release):
        version = kernels.ensure(name).version
        found = run("modinfo", "-b", installed, "-k", version, "-F", "version", "ip_vs")
        assert found.startswith("lvsd"), found
        assert list(
            (installed / "usr/lib/modules" / version / "kernel/net/netfilter/ipvs").glob("ip_vs.ko*")
        ), "the kernel's own stays"


def test_nothing_runs_that_was_not_asked_for(installed):
    assert not list((installed / "etc/systemd/system").rglob("lvsd*"))


# Its interface comes when lvsd runs already.
LATE = """
virtual_router.web = { interface = "eth7", vrid = 51, addresses = ["192.0.2.10/24"] }
"""


@pytest.fixture
def enabled(release, installed):
    """Chosen before the boot: the machine comes up with it, and with the module of the package."""
    config = installed / "etc/lvsd/lvsd.toml"
    before = config.read_text()
    config.write_text(LATE)
    roots.chroot(installed, "systemctl", "enable", "lvsd")
    # Each change of the module runs depmod for every kernel, which takes long under emulation.
    others = [installed / "usr/lib/modules" / kernels.ensure(name).version for name in kernels.of(release)[1:]]
    for folder in others:
        run("mv", folder, installed / "root")
    yield installed
    for folder in others:
        run("mv", installed / "root" / folder.name, folder)
    config.write_text(before)


def test_from_boot_to_purge(release, enabled):
    told = run(
        COMMAND,
        "run",
        "--kernel",
        kernels.of(release)[0],
        "--root",
        enabled,
        "--systemd",
        "--ipvs",
        "none",
        "--memory",
        "1024",
        "--cpus",
        "1",
        "--timeout",
        "1300",
        "--",
        "sh",
        "/root/story.sh",
        timeout=1400,
    )
    assert told.rstrip().endswith("the end"), told


def test_stock_is_back_when_the_package_of_the_module_goes(release, installed):
    """Not in the machine: DKMS starts thousands of programs for this."""
    roots.chroot(installed, "dpkg", "-P", "lvsd-ipvs-dkms", "lvsd")
    assert (
        roots.chroot(
            installed,
            "find",
            "/etc",
            "/usr/src",
            "/usr/sbin",
            "/usr/share",
            "/var/lib/dkms",
            "/usr/lib/modules",
            "-name",
            "*lvsd*",
            "-o",
            "-path",
            "*/updates/*",
            "-name",
            "ip_vs*",
        )
        == ""
    )
    for name in kernels.of(release):
        assert "/kernel/net/netfilter/ipvs/" in run(
            "modinfo", "-b", installed, "-k", kernels.ensure(name).version, "-n", "ip_vs"
        )
