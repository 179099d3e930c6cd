# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes the steps of a guide. The nodes share one file system except for PRIVATE, and have a stand-in for systemd."""

import re
import shlex
import shutil
import uuid
from functools import partial
from pathlib import Path

from ..health import assert_healthy
from ..paths import ROOT
from ..topology import DIRECTOR, SERVER
from ..waiting import wait_for
from .page import Step, steps

CONFIG = "/etc/lvsd/lvsd.toml"
PRIVATE = (
    "/etc/lvsd",
    "/run/lvsd",
    "/var/lib/lvsd",
    "/var/log/lvsd",
    "/var/lib/acme",
    "/etc/sysctl.d",
    "/etc/haproxy",
    "/var/backups",
)
HOSTS = "127.0.0.1 localhost\n192.0.2.10 www.example.org shop.example.org\n"
# release/test_packages.py installs and switches the module, and netns/proxy/test_proxy_settings.py runs certbot.
RUN_ELSEWHERE = ("apt install ", "lvsd-ipvs ", "certbot ")

SYSTEMCTL = """#!/bin/bash
set -e
pause() { read -rt 0.1 <> <(:) || :; }
case "$*" in
"enable --now lvsd" | "start lvsd")
    lvsd --check >>/var/lib/lvsd/journal 2>&1
    setsid lvsd --config /etc/lvsd/lvsd.toml >>/var/lib/lvsd/journal 2>&1 &
    echo $! > /run/lvsd/pid
    until [[ -S /run/lvsd/lvsd.sock && $(lvsctl history --json 2>&1) == *number* ]]; do pause; done ;;
"stop lvsd") read -r pid < /run/lvsd/pid; kill $pid; while [ -e /proc/$pid/exe ]; do pause; done ;;
"restart haproxy") haproxy -D -f /etc/haproxy/haproxy.cfg ;;
"restart postfix") postfix start ;;
"restart kamailio") kamailio -f /etc/kamailio/kamailio.cfg -Y "$PWD" -P "$PWD/kamailio.pid" >kamailio.log 2>&1 ;;
"restart coturn") setsid turnserver -c /etc/turnserver.conf --db turn.db --pidfile turn.pid -l stdout >coturn.log 2>&1 & ;;
"restart caddy") HOME=$PWD setsid caddy run --config /etc/caddy/Caddyfile >caddy.log 2>&1 & ;;
"restart unbound") unbound -p -c /etc/unbound/unbound.conf.d/lvs.conf ;;
"stop unbound") pkill --ns $$ --nslist net -x unbound ;;
*) echo "this stand-in does not know: systemctl $*" >&2; exit 1 ;;
esac
"""
JOURNALCTL = "#!/bin/sh\ncat /var/lib/lvsd/journal\n"


def take(step: Step, run) -> None:
    """`run` runs the commands of the step, with their errors in their output."""

    def attempt() -> bool:
        done = run()
        has_changes = step.text == "lvsctl plan" and done.returncode == 2  # the output shows them
        assert (done.returncode == 0 or has_changes) and step.shows(
            done.stdout
        ), f"on {step.node}: {step.text}\nstatus {done.returncode}, output:\n{done.stdout}{done.stderr}\nthe guide shows:\n{step.output}"
        return True

    if step.waits:
        wait_for(attempt, 60, "the step succeeds", interval=0.5)
    else:
        attempt()


class Reader:
    """Somebody who does what a guide says. The directors begin with the package's file, and the servers serve HTTP."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.token = ""  # as `lvsctl cluster init` has printed it last
        self._machines = {}
        for node in cluster.with_role(DIRECTOR):
            self._install(node)
        for server in cluster.with_role(SERVER):
            server.serve("web", "0.0.0.0:80", "[::]:80")

    def _install(self, node) -> None:
        self.write(node.name, CONFIG, (ROOT / "etc/start.toml").read_text())
        (journal := node.directory / "journal.log").touch()
        self.at(node.name, "/var/lib/lvsd").mkdir(parents=True)
        self.at(node.name, "/var/lib/lvsd/journal").symlink_to(journal)

    def replace(self, name: str) -> None:
        """The director loses its power. A new machine with only the package takes its place."""
        self.cluster.rebuild(name)
        del self._machines[name]
        node = self.cluster[name]
        shutil.rmtree(node.directory / "own")
        self._install(node)
        (node.directory / "machine-id").write_text(uuid.uuid4().hex)
        self.type(name, "[ ! -e /etc/machine-id ] || mount --bind machine-id /etc/machine-id")

    def follow(self, text: str) -> None:
        for step in steps(text):
            if step.path:
                self.write(step.node, step.path, step.text)
            else:
                take(step, partial(self.type, step.node, f"exec 2>&1\n{step.text}", check=False))

    def assert_healthy(self) -> None:
        assert_healthy(
            {
                node: (self.at(node.name, CONFIG), partial(self.lvsctl, node.name))
                for node in self.cluster.with_role(DIRECTOR)
            }
        )

    def at(self, name: str, path: str) -> Path:
        """Where a file of the node is for us."""
        return self.cluster[name].directory / "own" / path[1:] if path.startswith(PRIVATE) else Path(path)

    def write(self, name: str, path: str, text: str) -> None:
        self.at(name, path).parent.mkdir(parents=True, exist_ok=True)
        self.at(name, path).write_text(text)

    def add_program(self, name: str, program: str, script: str) -> None:
        path = self.cluster[name].directory / "bin" / program
        path.parent.mkdir(exist_ok=True)
        path.write_text(script)
        path.chmod(0o755)

    def type(self, name: str, text: str, check: bool = True):
        node = self.cluster[name]
        lines = "\n".join(line for line in text.splitlines() if not line.startswith(RUN_ELSEWHERE))
        done = node.run(
            [*self._enter(name), "sh", "-ec", f"cd {node.directory}; PATH=$PWD/bin:$PATH\n{lines}"],
            check=check,
            input=self.token if "cluster join" in text else None,
        )
        if printed := re.search(r"^[0-9a-f]{32}$", done.stdout, re.M):
            self.token = printed[0]
        return done

    def lvsctl(self, name: str, *words):
        return self.type(name, shlex.join(["lvsctl", *words]), check=False)

    def _enter(self, name: str) -> list:
        if name not in self._machines:
            self._machines[name] = self._start_machine(self.cluster[name])
        return ["nsenter", "--mount", "--uts", "--target", self._machines[name].pid]

    def _start_machine(self, node):
        """A process that holds the node's host name and mounts."""
        self.add_program(node.name, "systemctl", SYSTEMCTL)
        self.add_program(node.name, "journalctl", JOURNALCTL)
        (node.directory / "hosts").write_text(HOSTS)
        mounts = f"{node.directory}/hosts /etc/hosts none bind\n"
        for place in PRIVATE:
            self.at(node.name, place).mkdir(parents=True, exist_ok=True)
            mounts += f"{self.at(node.name, place)} {place} none bind,X-mount.mkdir\n"
        (node.directory / "fstab").write_text(mounts)
        (node.directory / "machine.log").unlink(missing_ok=True)  # a replaced machine has said "ready" there
        machine = node.start(
            "machine",
            [
                "unshare",
                "--mount",
                "--uts",
                "sh",
                "-ec",
                f"hostname {node.name}; mount --all --fstab fstab; echo ready; exec sleep infinity",
            ],
        )
        wait_for(lambda: "ready" in machine.output(), 60, f"{node.name} has its own files")
        return machine
