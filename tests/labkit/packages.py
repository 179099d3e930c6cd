# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian packages the lab uses, and their installation.

Nothing is asked of apt while nothing is missing. Services that come with a package are kept from starting during
the installation and are not enabled after it: the lab wants nginx's program, not a web server on this machine.
"""

import os
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from . import releases
from .child import reading
from .paths import CACHE
from .say import LabError, say

# The packages for each purpose.
GROUPS = {
    "build": (  # lvsd, lvsctl and the lab's tools
        "g++", "cmake", "ninja-build", "ccache", "pkg-config", "libnl-3-dev", "libnl-route-3-dev",
        "libnl-genl-3-dev", "libboost1.81-dev", "libboost-json1.81-dev", "libtomlplusplus-dev", "libsystemd-dev",
        "libssl-dev", "libfmt-dev", "libcli11-dev", "libgtest-dev", "libgmock-dev", "libcap-dev", "libseccomp-dev",
        "libnghttp2-dev", "libpcre2-dev", "libncurses-dev", "libc-ares-dev",
    ),
    "sanitized": ("clang-19", "libclang-rt-19-dev", "lld-19"),
    "vm": ("g++", "kmod", "zstd"),
    "cluster": ("iproute2", "iputils-ping", "procps"),
    "module": ("make", "gcc", "kmod", "xz-utils", "libelf-dev"),
    "debug-kernel": ("make", "gcc-12", "bison", "flex", "bc", "libelf-dev", "libssl-dev", "kmod", "xz-utils", "perl"),
    "sparse": ("sparse",),
    "demo": ("ipvsadm", "keepalived", "haproxy", "redis-server"),
    "root": ("mmdebstrap",),
    "package": ("file", "dpkg-dev", "fakeroot", "apt-utils"),
    "check-package": ("lintian", "mandoc"),
    "compare": ("keepalived", "apache2-utils", "nghttp2-server", "python3-cryptography"),
    "peers": ("haproxy", "nginx-light"),  # bench/layer7.py needs them in each release
    "browser": ("chromium", "cockpit-bridge", "cockpit-ws", "python3-websocket"),
    "clients": ("chromium", "firefox-esr", "default-jre-headless", "prometheus", "curl"),  # TLS clients, for vm/module/test_late_binding_clients.py
    "ansible": ("ansible-core", "openssh-client"),  # release/test_ansible.py
    "arm64": ("g++-aarch64-linux-gnu", "qemu-user", "python3"),  # machine/arm64.py
    "xdp": ("clang", "libbpf-dev"),
    "test": (
        "python3-pytest", "cpio", "ipvsadm", "keepalived", "nginx-light", "curl", "tcpdump", "dbus", "iputils-arping",
        "nftables", "iptables", "frr", "bird2", "unbound", "haproxy", "python3-aiosmtpd", "python3-grpcio",
        "clang-format-14", "openssl", "systemd", "prometheus", "mandoc", "zsh", "fish", "python3-jsonschema",
        "pre-commit", "git", "libglib2.0-bin", "python3-dbus", "polkitd", "vsftpd", "lftp", "tnftp", "sip-tester", "conntrack",
        "libhiredis0.14", "libmemcachedutil2", "libpcre2-posix3", "python3-pyte", "nghttp2-client",
        "exabgp", "wrk", "python3-websockets", "certbot", "pebble", "uacme", "psmisc", "python3-h2", "gunicorn",
        "apache2-bin", "nodejs", "bind9-dnsutils",
    ),
    "servers": (  # netns/checks/test_check_servers.py checks these
        "openssh-server", "mariadb-server", "postgresql", "redis-server", "memcached", "slapd", "mosquitto", "dovecot-imapd",
        "dovecot-pop3d", "vsftpd", "postfix", "galera-4",
    ),
}

# Packages of "test" that Debian does not install beside others of them. They are unpacked in the cache.
UNPACKED = ("proftpd-core",)

# Packages of GROUPS that have another name after Debian 12, or are not there.
OTHER_NAMES = {
    "trixie": {"libhiredis0.14": "libhiredis1.1.0", "libmemcachedutil2": "libmemcachedutil2t64", "libboost1.81-dev": "libboost-dev", "libboost-json1.81-dev": "libboost-json-dev", "clang-format-14": None},
}

# Packages that bring a service, and the services.
SERVICES = {"nginx-light": ("nginx",), "frr": ("frr",), "bird2": ("bird",), "keepalived": ("keepalived",), "ipvsadm": ("ipvsadm",),
            "exabgp": ("exabgp",),
            "prometheus": ("prometheus",), "unbound": ("unbound",), "haproxy": ("haproxy",), "openssh-server": ("ssh",),
            "mariadb-server": ("mariadb",), "postgresql": ("postgresql",), "redis-server": ("redis-server",),
            "memcached": ("memcached",), "slapd": ("slapd",), "mosquitto": ("mosquitto",), "dovecot-imapd": ("dovecot",),
            "vsftpd": ("vsftpd",), "postfix": ("postfix",), "cockpit-ws": ("cockpit.socket",), "certbot": ("certbot.timer",)}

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
    shown = subprocess.run(["dpkg-query", "--admindir", root / "var/lib/dpkg", "-W", "-f",
                            "${Package} ${db:Status-Status}\n", *asked],
                           stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    installed = {line.split()[0] for line in shown.stdout.splitlines() if line.endswith(" installed")}
    return [name for name in asked if name not in installed]


def ensure(*groups: str) -> None:
    """Installs what the groups need and this machine lacks."""
    if "test" in groups:
        for package in UNPACKED:
            _unpack(package)
    wanted = missing(names(groups, releases.here()))
    if not wanted:
        return
    _refuse_rivals(wanted)
    say(f"installing {len(wanted)} Debian packages: {' '.join(wanted)}")
    with no_services():
        if _install(wanted) != 0:
            say("trying again with fresh package lists")
            update()
            if _install(wanted) != 0:
                raise LabError("apt-get could not install these packages; its words are above")
    _disable_services(wanted)


def unpacked(package: str) -> Path:
    """The root of the package's files."""
    return CACHE / "unpacked" / releases.here() / package


def _unpack(package: str) -> None:
    place = unpacked(package)
    if place.exists():
        return
    place.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=place.parent) as work:
        archive = releases.download(releases.here(), [package], Path(work))[0]
        subprocess.run(["dpkg", "-x", archive, Path(work, "root")], check=True)
        if not place.exists():
            Path(work, "root").rename(place)


def update() -> None:
    say("apt-get update")
    done = subprocess.run(["apt-get", "-q", "-q", "update"], stdin=subprocess.DEVNULL, stdout=2)
    if done.returncode != 0:
        raise LabError("apt-get update failed; check this machine's network and /etc/apt/sources.list")


def _refuse_rivals(wanted) -> None:
    for ours, theirs in RIVALS.items():
        if ours in wanted and not missing([theirs]):
            raise LabError(f"{ours} is needed, but {theirs} is installed and Debian allows only one of them.\n"
                           f"     If nothing of yours needs it: apt-get remove {theirs}  — then start this again.")


def _install(names) -> int:
    environment = dict(os.environ, DEBIAN_FRONTEND="noninteractive")
    command = ["apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=300", "-o", "Dpkg::Use-Pty=0", "-o", "Dpkg::Progress-Fancy=0",
               "--no-install-recommends", "install", *names]
    kept = []
    with reading(command, env=environment) as apt:
        for line in apt.stdout:
            kept.append(line)
            if line.startswith(("Need to get", "Fetched", "After this", "Setting up", "E:")):
                say("  " + line.rstrip())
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
    for package in installed:
        for service in SERVICES.get(package, ()):
            subprocess.run(["systemctl", "--no-reload", "disable", service], stdin=subprocess.DEVNULL,
                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
