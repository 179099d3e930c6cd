# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian packages the lab uses, and their installation.

The demo and the tests install only compilers, libraries and tools; layer.py unpacks their servers. Benchmarks install their
peers. Such a service is kept from starting during the installation, and is not enabled after it.
Nothing is asked of apt while nothing is missing.
"""

import functools
import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from . import releases
from .child import reading
from .paths import ROOT
from .say import LabError, say, tail


def _read_build_depends() -> dict[str, str]:
    """Returns the packages that compile lvsd: for each name on Debian 12, the name on Debian 13."""
    lines = (ROOT / "packaging/build-depends").read_text().splitlines()
    rows = [line.split() for line in lines if line and not line.startswith("#")]
    return {row[0]: row[-1] for row in rows}


BUILD_DEPENDS = _read_build_depends()

# The servers and clients that the tests of tests/features.toml run.
FOR_FEATURES = (
    "ipvsadm",
    "keepalived",
    "nginx-light",
    "tcpdump",
    "dbus",
    "iputils-arping",
    "bird2",
    "unbound",
    "haproxy",
    "python3-aiosmtpd",
    "python3-grpcio",
    "systemd",
    "python3-dbus",
    "conntrack",
    "nghttp2-client",
    "python3-websockets",
    "snmp",
    "snmpd",
    "snmptrapd",
    "psmisc",
    "apache2-utils",
    "etcd-server",
    "etcd-client",
    "frr",
    "prometheus",
    "libglib2.0-bin",
)

# The packages for each purpose.
GROUPS = {
    "build": (
        *BUILD_DEPENDS,
        "make",
        "python3",
        "ccache",
        "libgtest-dev",
        "libgmock-dev",
    ),  # lvsd, its tests and the lab's tools
    "clang": ("clang-22", "lld-22"),
    "sanitized": ("libclang-rt-22-dev",),
    "coverage": ("llvm-22",),
    "vm": ("binutils", "libc6-dev", "kmod", "zstd"),
    "cluster": ("iproute2", "iputils-ping", "procps", "netbase"),
    "module": ("perl", "make", "gcc", "gcc-12", "kmod", "xz-utils", "libelf-dev"),
    "debug-kernel": ("make", "gcc-12", "bison", "flex", "bc", "libelf-dev", "libssl-dev", "kmod", "xz-utils", "perl"),
    "sparse": ("sparse",),
    "ipvs": ("ipvsadm", "nftables"),
    "systemd": ("systemd", "dbus"),
    "demo": ("redis-server",),
    "demo-peers": ("keepalived", "haproxy"),
    "root": ("mmdebstrap",),
    "package": ("file", "dpkg-dev", "fakeroot", "apt-utils", "rpm"),
    "check-package": ("lintian", "mandoc", "rpmlint", "buildah", "crun", "python3-yaml"),
    "docker": ("docker.io", "docker-cli", "docker-compose"),  # release/test_image.py
    "compare": ("keepalived", "apache2-utils", "nghttp2-server", "python3-cryptography"),
    "peers": (
        "haproxy",
        "nginx-light",
        "libnginx-mod-stream",
        "libnghttp2-14",
    ),  # bench/layer7.py needs them in each release
    "browser": ("chromium", "cockpit-bridge", "cockpit-ws", "cockpit-system", "sudo"),
    "site": ("mkdocs", "mkdocs-material"),
    "clients": (
        "chromium",
        "firefox-esr",
        "default-jre-headless",
    ),  # for test_late_binding_clients.py and test_moves.py
    "ansible": ("ansible-core", "openssh-client"),  # release/test_ansible.py
    "arm64": ("g++-aarch64-linux-gnu", "qemu-user", "python3"),  # for the module, and the machine's init
    "xdp": ("clang", "libbpf-dev"),
    "pytest": (  # the modules that the tests import, and the tools of the tests that run outside the layer
        "python3-pytest",
        "python3-pytest-xdist",
        "python3-pytest-timeout",
        "python3-jsonschema",
        "python3-pyte",
        "python3-h2",
        "python3-websocket",
        "git",
        "curl",
        "openssl",
        "ca-certificates",
        "iptables",
        "nftables",
    ),
    "lint": ("clang-format-14", "black", "flake8", "shellcheck", "git", "perl", "xz-utils"),
    "tidy": ("clang-tidy-22",),
    "features": FOR_FEATURES,
    "test": (
        *FOR_FEATURES,
        "cpio",
        "mandoc",
        "zsh",
        "fish",
        "pre-commit",
        "polkitd",
        "exabgp",
        "wrk",
        "certbot",
        "pebble",
        "apache2-bin",
        "nghttp2-server",
        "acl",
    ),
    "servers": (  # only for the full and the long tests
        "openssh-server",
        "mariadb-server",
        "postgresql",
        "redis-server",
        "memcached",
        "slapd",
        "mosquitto",
        "dovecot-imapd",
        "dovecot-pop3d",
        "vsftpd",
        "galera-4",
        "lftp",
        "tnftp",
        "sip-tester",
        "uacme",
        "logrotate",
        "gunicorn",
        "bind9-dnsutils",
        "tinyproxy-bin",
        "patroni",
        "python3-etcd",
    ),
    "databases": (
        "haproxy",
        "mariadb-backup",
        "python3-psycopg2",
        "python3-pymysql",
        "python3-cryptography",
        "socat",
    ),  # bench/databases.py
    "host-programs": ("radvd", "dnsmasq-base", "ntpsec"),  # netns/vrrp/test_host_programs.py, test_gateways.py
    "media": (  # netns/checks/test_check_media.py, vm/docs/test_workloads.py
        "kamailio",
        "coturn",
        "freeradius",
        "caddy",
        "gir1.2-gst-rtsp-server-1.0",
        "python3-gi",
        "gstreamer1.0-tools",
        "gstreamer1.0-plugins-good",
        "ngtcp2-client",
    ),
    "proftpd": ("proftpd-core",),  # it conflicts with vsftpd
    "postfix": (
        "postfix",
    ),  # it is installed, because it does not start without the files that its maintainer scripts make
}

# Packages of GROUPS that have another name in a release, or are not there.
OTHER_NAMES = {
    "bookworm": {"docker-cli": None},
    "trixie": {**BUILD_DEPENDS, "clang-format-14": None, "black": None},
}

# Packages that bring a service, and the services.
SERVICES = {
    "nginx-light": ("nginx",),
    "frr": ("frr",),
    "bird2": ("bird",),
    "keepalived": ("keepalived",),
    "ipvsadm": ("ipvsadm",),
    "exabgp": ("exabgp",),
    "patroni": ("patroni",),
    "etcd-server": ("etcd",),
    "snmpd": ("snmpd",),
    "prometheus": ("prometheus",),
    "unbound": ("unbound",),
    "haproxy": ("haproxy",),
    "openssh-server": ("ssh",),
    "mariadb-server": ("mariadb",),
    "postgresql": ("postgresql",),
    "redis-server": ("redis-server",),
    "memcached": ("memcached",),
    "slapd": ("slapd",),
    "mosquitto": ("mosquitto",),
    "dovecot-imapd": ("dovecot",),
    "vsftpd": ("vsftpd",),
    "postfix": ("postfix",),
    "cockpit-ws": ("cockpit.socket",),
    "certbot": ("certbot.timer",),
}

# Two of ours that Debian cannot install beside another version of theirs.
RIVALS = {"libboost1.81-dev": "libboost1.74-dev"}

POLICY = "usr/sbin/policy-rc.d"
POLICY_TEXT = "#!/bin/sh\n# Put here by lvsd's tests/lab for the time of one installation.\nexit 101\n"


def names(groups, release: str) -> list[str]:
    """The packages of the groups, as that release calls them."""
    other = OTHER_NAMES.get(release, {})
    return [other.get(name, name) for group in groups for name in GROUPS[group] if other.get(name, name)]


def missing(names, root: Path = Path("/")) -> list[str]:
    """The packages that are not installed in `root`."""
    asked = sorted(set(names))
    shown = subprocess.run(
        ["dpkg-query", "--admindir", root / "var/lib/dpkg", "-W", "-f", "${Package} ${db:Status-Status}\n", *asked],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    installed = {line.split()[0] for line in shown.stdout.splitlines() if line.endswith(" installed")}
    return [name for name in asked if name not in installed]


@dataclass
class Plan:
    """The packages that apt would add, and those that it would upgrade for them."""

    new: list[str]
    upgraded: list[str]

    @classmethod
    def of(cls, simulation: str) -> "Plan":
        """From the output of `apt-get --simulate`, which has the installed version in brackets."""
        return cls(re.findall(r"(?m)^Inst (\S+) \(", simulation), re.findall(r"(?m)^Inst (\S+) \[", simulation))


def plan(wanted: list[str]) -> Plan:
    update()
    return Plan.of(_apt_get("--simulate", "--no-install-recommends", "install", *wanted))


def download(wanted: list[str], where: Path) -> list[Path]:
    _apt_get("-o", "APT::Sandbox::User=root", "download", *wanted, cwd=where)
    return sorted(where.glob("*.deb"))


def ensure(*groups: str) -> None:
    """Installs what the groups need and this machine lacks. It removes nothing, and names each upgrade first."""
    wanted = missing(names(groups, releases.here()))
    if not wanted:
        return
    _refuse_rivals(wanted)
    say(f"installing these Debian packages and what they need: {' '.join(wanted)}")
    if upgraded := plan(wanted).upgraded:
        say(f"apt must upgrade these for them: {' '.join(upgraded)}")
    with no_services():
        if _install(wanted) != 0:
            raise LabError("apt-get could not install these packages; its words are above")
    _disable_services(wanted)


@functools.cache
def update() -> None:
    """Old lists name packages that the mirror no longer has. A source that fails may be one that the lab does not need."""
    try:
        _apt_get("--error-on=any", "update")
    except LabError as error:
        say(str(error))


def _apt_get(*arguments: str, cwd: Path | None = None) -> str:
    with reading(["apt-get", "-q", *arguments], cwd=cwd, env=dict(os.environ, LC_ALL="C")) as apt:
        said = apt.stdout.read()
    if apt.returncode != 0:
        raise LabError(f"apt-get failed; check this machine's network and apt's sources:\n{tail(said, 10)}")
    return said


def _refuse_rivals(wanted) -> None:
    for ours, theirs in RIVALS.items():
        if ours in wanted and not missing([theirs]):
            raise LabError(
                f"{ours} is needed, but {theirs} is installed and Debian allows only one of them.\n"
                f"     If nothing of yours needs it: apt-get remove {theirs}  — then start this again."
            )


def _install(names) -> int:
    environment = dict(os.environ, DEBIAN_FRONTEND="noninteractive", LC_ALL="C")
    command = [
        "apt-get",
        "-q",
        "-y",
        "-o",
        "DPkg::Lock::Timeout=300",
        "-o",
        "Dpkg::Use-Pty=0",
        "-o",
        "Dpkg::Progress-Fancy=0",
        "--no-install-recommends",
        "--no-remove",
        "install",
        *names,
    ]
    kept, unpacked = [], 0
    with reading(command, env=environment) as apt:
        for line in apt.stdout:
            kept.append(line)
            if line.startswith(("Need to get", "Fetched", "After this", "E:")):
                say("  " + line.rstrip())
            if line.startswith("Unpacking"):
                unpacked += 1
                if unpacked % 40 == 0:
                    say(f"  {unpacked} packages are unpacked")
    if apt.returncode != 0:
        say("the end of apt-get's output:\n" + "".join("    " + line for line in kept[-15:]).rstrip())
    return apt.returncode


@contextmanager
def no_services(root: Path = Path("/")):
    """invoke-rc.d asks policy-rc.d whether a service may start; ours says no. A policy that is there is put back."""
    policy = root / POLICY
    kept = policy.with_name("policy-rc.d.before-lvsd-lab")
    if policy.exists() and policy.read_text(errors="replace") != POLICY_TEXT:
        policy.rename(kept)
    policy.write_text(POLICY_TEXT)
    policy.chmod(0o755)
    try:
        yield
    finally:
        policy.unlink(missing_ok=True)
        if kept.exists():
            kept.rename(policy)


def _disable_services(installed) -> None:
    for package in installed if shutil.which("systemctl") else ():
        for service in SERVICES.get(package, ()):
            subprocess.run(
                ["systemctl", "--no-reload", "disable", service],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
