# SPDX-License-Identifier: GPL-2.0-or-later
"""The packages for Ubuntu 24.04 and RHEL 9, as far as Debian can test them."""

import functools
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from labkit import build, paths, releases, repository, roots
from labkit.locking import one_at_a_time

LAB = {"beside": True}
pytestmark = [
    pytest.mark.timeout(1500),
    pytest.mark.skipif(releases.here() != repository.PORTABLE_FROM, reason="they are built on Debian 12"),
]

# The libraries that both systems have: Debian's package, and a version that RHEL 9 has at least.
LIBRARIES = {
    "libc.so.6 libm.so.6 libresolv.so.2 ld-linux-x86-64.so.2 ld-linux-aarch64.so.1": ("libc6", "2.34"),
    "libgcc_s.so.1": ("libgcc-s1", "11"),
    "libstdc++.so.6": ("libstdc++6", "11"),
    "libarchive.so.13": ("libarchive13", "3.5.3"),
    "libcares.so.2": ("libc-ares2", "1.17.1"),
    "libcrypt.so.1": ("libcrypt1", "1:4.4.18"),
    "libcrypto.so.3 libssl.so.3": ("libssl3", "3.0.1"),
    "libmariadb.so.3": ("libmariadb3", "3.2.6"),
    "libnghttp2.so.14": ("libnghttp2-14", "1.43.0"),
    "libnl-3.so.200": ("libnl-3-200", "3.5.0"),
    "libnl-route-3.so.200": ("libnl-route-3-200", "3.5.0"),
    "libpcre2-8.so.0": ("libpcre2-8-0", "10.37"),
    "libpq.so.5": ("libpq5", "13"),
    "libseccomp.so.2": ("libseccomp2", "2.5.2"),
    "libsqlite3.so.0": ("libsqlite3-0", "3.34.1"),
    "libsystemd.so.0": ("libsystemd0", "252"),
    "libz.so.1": ("zlib1g", "1:1.2.11.dfsg"),
}
SYMBOL_VERSIONS = {
    "GLIBC": "2.34",
    "GLIBCXX": "3.4.29",
    "CXXABI": "1.3.13",
    "GCC": "7.0.0",
    "OPENSSL": "3.0.0",
    "LIBSYSTEMD": "252",
    "ZLIB": "1.2.9",
    "XCRYPT": "4.4",
    "libmariadb": "3",
    "libmysqlclient": "18",
}
# A publisher adds the signature, and systemd makes the folder.
ACCEPTED_ERRORS = {"no-signature", "logrotate-log-dir-not-packaged /var/log/lvsd"}


def run(*command) -> str:
    return subprocess.check_output(command, text=True)


@functools.cache
def is_at_most(version: str, limit: str) -> bool:
    return subprocess.run(["dpkg", "--compare-versions", version, "le", limit]).returncode == 0


@pytest.fixture(scope="module")
def made(tmp_path_factory) -> Path:
    folder, tree = tmp_path_factory.mktemp("portable"), paths.BUILD / paths.preset()
    with one_at_a_time(tree.with_suffix(".lock"), "building the packages"):
        subprocess.run(
            ["cmake", "--build", tree, "--target", "portable-packages"], env=os.environ | build.SHARED_CACHE, check=True
        )
        for package in tree.glob("packages/portable/*.*"):
            shutil.copy(package, folder)
    return folder


@pytest.fixture(scope="module")
def programs(made, tmp_path_factory) -> list[Path]:
    folder = tmp_path_factory.mktemp("programs")
    for package in made.glob("*.deb"):
        run("dpkg-deb", "-x", package, folder)
    found = [file for file in folder.rglob("*") if file.is_file() and file.read_bytes().startswith(b"\x7fELF")]
    assert len(found) >= 13
    return found


def test_the_programs_need_only_what_both_systems_have(programs):
    for program in programs:
        headers = run("objdump", "-p", program)
        assert set(re.findall(r"NEEDED +(\S+)", headers)) <= set(" ".join(LIBRARIES).split()), program
        assert "RUNPATH" not in headers and "RPATH" not in headers
        versions = re.findall(r"(?m)^ +0x\w+ 0x\w+ \d+ (\S+)_(\S+)$", headers)
        assert (
            versions
            and [(name, number) for name, number in versions if not is_at_most(number, SYMBOL_VERSIONS[name])] == []
        ), program


def test_no_function_is_newer_than_its_library_there(programs):
    """Debian knows the first version of each function, also for libraries without symbol versions."""
    needed = {
        name if "@" in name else name + "@Base" for name in re.findall(r" U (\S+)", run("nm", "-D", *programs))
    }  # not the weak ones
    firsts = [
        (name, version, limit)
        for package, limit in LIBRARIES.values()
        for name, version in re.findall(r"(?m)^ (\S+) (\S+)", run("dpkg-query", "--control-show", package, "symbols"))
        if name in needed
    ]
    assert len(firsts) > 500 and [name for name, version, limit in firsts if not is_at_most(version, limit)] == []


def test_each_rpm_has_the_files_of_its_deb(made):
    for deb in made.glob("*.deb"):
        (rpm,) = made.glob(deb.name.split("_")[0] + "-[0-9]*.rpm")
        wanted = re.findall(
            r"(?m)^-.* \.(/.*)", run("dpkg-deb", "-c", deb).replace("zsh/vendor-completions", "zsh/site-functions")
        )
        listing = run("rpm", "-qplv", rpm)
        assert sorted(re.findall(r"(?m)^-.* (/.*)", listing)) == sorted(wanted)
        assert [folder for folder in re.findall(r"(?m)^d.* (/.*)", listing) if "lvsd" not in folder] == []
        assert set(run("rpm", "-qpc", rpm).split()) == {file for file in wanted if file.startswith("/etc/")}


def test_rpmlint_finds_no_error(made):
    said = subprocess.run(["rpmlint", *made.glob("*.rpm")], text=True, stdout=subprocess.PIPE).stdout
    assert re.search(r"[1-9] packages and 0 specfiles checked", said), said
    assert [error for error in re.findall(r": E: (.*)", said) if error.strip() not in ACCEPTED_ERRORS] == []


def test_the_deb_runs_on_debian_13(made, tmp_path):
    """Its libraries have the package names of Ubuntu 24.04, such as libssl3t64."""
    with roots.overlay(roots.smallest("trixie"), tmp_path) as root:
        shutil.copy(*made.glob("lvsd_*.deb"), root / "lvsd.deb")
        roots.chroot(root, "sh", "-ec", "apt-get -q update; apt-get -qy --no-install-recommends install /lvsd.deb")
        assert not re.search(
            "not found|undefined|no version",
            roots.chroot(root, "sh", "-c", "ldd -r /usr/*bin/lvs* /usr/libexec/lvsd/lvsd-*"),
        )
        assert ": valid" in roots.chroot(root, "lvsctl", "config", "check")


def test_the_rpm_from_installation_to_removal(made, tmp_path):
    """Stand-ins for systemctl and dkms record their calls. rpm does not know the libraries of Debian, so it gets --nodeps."""
    with roots.overlay(roots.smallest("bookworm"), tmp_path) as root:

        def calls_of(words: str) -> str:
            said = roots.chroot(root, "sh", "-ec", f": > /calls; rpm --force-debian --nodeps {words}")
            assert "scriptlet failed" not in said
            return (root / "calls").read_text()

        shutil.copytree(made, root / "made")
        roots.chroot(root, "apt-get", "-q", "update")
        needs = run("dpkg-deb", "-f", *made.glob("lvsd_*.deb"), "Depends").strip()
        roots.chroot(root, "apt-get", "-qy", "--no-install-recommends", "satisfy", "rpm", needs)
        for folder in ("run/systemd/system", "usr/lib/modules/5.14/build"):
            (root / folder).mkdir(parents=True)
        for name in ("systemctl", "dkms"):
            (root / "usr/bin" / name).write_text(f'#!/bin/sh\necho {name} "$*" >> /calls\n')
            (root / "usr/bin" / name).chmod(0o755)
        calls = calls_of("-i /made/*.rpm")
        assert (
            "dkms install" in calls
            and "start lvsd.service" not in calls
            and "lvsd-proxy" in (root / "etc/passwd").read_text()
        )
        (root / "etc/lvsd/lvsd.toml").write_text("# mine\n")
        calls = calls_of("--reinstall /made/*.rpm")
        assert (
            "try-restart lvsd.service" in calls
            and "stop" not in calls
            and calls.index("dkms install") > calls.index("dkms remove")
        )
        assert (root / "etc/lvsd/lvsd.toml").read_text() == "# mine\n"
        calls = calls_of("-e $(rpm -qa)")
        assert "stop lvsd.service" in calls and "dkms remove" in calls and not (root / "usr/libexec/lvsd").exists()
        assert (root / "etc/lvsd/lvsd.toml.rpmsave").exists()
