# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd on a node of a cluster: its configuration, its process, its state."""

import collections
import json
import os
import re
import select
import shlex
import signal
import time
from contextlib import closing
from pathlib import Path

from .dbus_peer import DESCRIBE, Peer
from .waiting import wait_for

REUSE = 0.12  # seconds; a small site answers with its last snapshot for less than this


class Director:
    def __init__(self, node, config: str):
        self.node = node
        self.socket = node.directory / "lvsd.sock"
        self.config = node.directory / "lvsd.toml"
        self.config.write_text(config)
        self.state = node.directory / "state"
        self.hosts = node.directory / "hosts"
        self.resolv_conf = node.directory / "resolv.conf"
        self.process = None

    def start(
        self, *options, hosts: str | None = None, resolv_conf: str | None = None, machine_id: str | None = None
    ) -> "Director":
        """With `hosts`, lvsd gets its own /etc/hosts with that text. The test can change it in the file self.hosts.
        `resolv_conf` and `machine_id` do the same for /etc/resolv.conf and /etc/machine-id."""
        command = ["lvsd", "--config", self.config, "--socket", self.socket, "--state-dir", self.state, *options]
        files = {self.hosts: hosts, self.resolv_conf: resolv_conf, self.hosts.with_name("machine-id"): machine_id}
        for file, text in files.items():
            if text is not None:
                file.write_text(text)
                command = [
                    "unshare",
                    "--mount",
                    "sh",
                    "-c",
                    f'mount --bind "$0" /etc/{file.name} && exec "$@"',
                    file,
                    *command,
                ]
        self.process = self.node.start("lvsd", command)
        return self

    def stop(self) -> int:
        return self.process.stop(signal.SIGTERM)

    def kill(self) -> None:
        """The daemon alone, as a crash would. Its warden keeps the addresses for the lease."""
        self.process.stop(signal.SIGKILL)

    def die(self) -> None:
        """The daemon and its warden, as a loss of power would."""
        self.process.send(signal.SIGSTOP)
        wardens = [os.pidfd_open(pid) for name in ("lvsd-warden", "exe") for pid in self.children(name)]
        for warden in wardens:
            signal.pidfd_send_signal(warden, signal.SIGKILL)
            select.select([warden], [], [])
            os.close(warden)
        self.kill()

    def restart(self) -> "Director":
        """As `systemctl restart` does it."""
        assert self.process.stop(signal.SIGUSR2) == 0
        return self.start()

    def reload(self, config: str) -> None:
        """Puts a new file in place and asks for it; returns when lvsd has answered, well or not."""
        before = wait_for(self.status, 20, "lvsd answers")["daemon"]["config"]["last_attempt_us"]
        self.config.write_text(config)
        self.process.send(signal.SIGHUP)
        wait_for(lambda: self.status()["daemon"]["config"]["last_attempt_us"] > before, 20, "the reload was tried")

    def accept(self, config: str) -> None:
        """reload() of a configuration that lvsd must take."""
        self.reload(config)
        told = self.status()["daemon"]["config"]
        assert told["last_ok"], told["last_error"]

    def children(self, name: str) -> list[int]:
        """The processes of that name which lvsd started, the oldest first."""
        found = []
        for entry in Path("/proc").iterdir():
            try:
                text = (entry / "stat").read_text() if entry.name.isdigit() else ""
            except OSError:
                continue
            head, _, rest = text.rpartition(")")
            if head.endswith(f"({name}") and int(rest.split()[1]) == self.process.pid:
                found.append((int(rest.split()[19]), int(entry.name)))
        return [pid for _, pid in sorted(found)]

    def memory_kib(self) -> int:
        """The resident memory of lvsd, its workers and its warden, as the sum of their PSS. So a shared page counts once."""
        total = 0
        for pid in self.node.pids():
            if Path(f"/proc/{pid}/comm").read_text().startswith("lvsd"):
                memory = Path(f"/proc/{pid}/smaps_rollup").read_text()
                total += int(re.search(r"^Pss:\s+(\d+)", memory, re.MULTILINE)[1])
        return total

    def status(self) -> dict:
        """Empty while lvsd does not answer."""
        if Path("/proc/net/ip_vs").exists():  # lvsctl waits until lvsd has read the kernel's counters
            done = self.node.run(["lvsctl", "--socket", self.socket, "status", "--json"], check=False)
            return json.loads(done.stdout) if done.returncode == 0 else {}
        try:
            with closing(Peer(self.socket, timeout=25)) as lvsd:
                asked = time.time()
                while (state := json.loads(lvsd.call(*DESCRIBE)))[
                    "taken_us"
                ] < asked * 1e6 and time.time() < asked + REUSE:
                    time.sleep(0.01)
                return state
        except (OSError, ValueError):
            return {}

    def screen(self, *words) -> str:
        """`lvsctl status` for people. Lines that it broke are joined."""
        shown = self.node.run(["lvsctl", "--socket", self.socket, "status", *words], check=False).stdout
        assert max(map(len, shown.splitlines()), default=0) <= 80, shown
        return re.sub(r"\n +", " ", shown)

    def log(self) -> str:
        return self.process.output()

    # The usual questions, for wait_for(): falsy while lvsd does not answer.

    def routers(self) -> dict:
        """State by (router, family)."""
        return {
            (router["name"], instance["family"]): instance["state"]
            for router in self.status().get("routers", [])
            for instance in router["instances"]
        }

    def servers(self, service: str) -> dict:
        return {
            server["address"]: server["state"]
            for each in self.status().get("services", [])
            if each["name"] == service
            for server in each["servers"]
        }

    def own_alerts(self) -> list[dict]:
        """Without those that only other members have."""
        cluster = self.status().get("cluster", {})
        return next((each["alerts"] for each in cluster.get("reports", []) if each["director"] == cluster["name"]), [])

    def alerts(self) -> list[str]:
        assert self.status(), "lvsd does not answer"
        return [f"{each['kind']}: {each['summary']}" for each in self.own_alerts()]

    def evidence(self, kind: str) -> str:
        """The evidence of this director's alerts of that kind."""
        return "\n".join(each["detail"] for each in self.own_alerts() if each["kind"] == kind)

    def wait_routers(self, state: str, timeout: float = 20) -> None:
        wait_for(
            lambda: set(self.routers().values()) == {state}, timeout, f"all routers of {self.node.name} are {state}"
        )

    def wait_servers(self, service: str, states: dict, timeout: float = 20) -> None:
        wait_for(lambda: self.servers(service) == states, timeout, f"the servers of {service} are {states}")


def wardens(node) -> list[int]:
    return sorted(
        set(node.pids()) & set(map(int, node.run(["pgrep", "-x", "lvsd-warden"], check=False).stdout.split()))
    )


def memory_by_program(nodes) -> collections.Counter:
    """The KB of anonymous memory that the processes of these nodes have in RAM."""
    memory = collections.Counter()
    for status in (Path(f"/proc/{pid}/status").read_text() for node in nodes for pid in node.pids()):
        memory[status.split()[1]] += int(re.search(r"RssAnon:\s*(\d+)", status)[1])
    return memory


class Member(Director):
    """A director of a cluster with a key. It has the name of its node."""

    def start(self, *options, **files) -> "Member":
        super().start("--name", self.node.name, *options, **files)
        wait_for(lambda: self.status().get("cluster", {}).get("history"), 20, f"{self.node.name} takes commands")
        return self

    def lvsctl(self, *words, check=True):
        return self.node.run(["lvsctl", "--socket", self.socket, *words], check=check)

    def json(self, *words):
        return json.loads(self.lvsctl(*words, "--json").stdout)

    def refusal(self, *words) -> str:
        done = self.lvsctl(*words, check=False)
        assert done.returncode == 1, done.stdout + done.stderr
        return done.stderr

    def invitation(self) -> tuple[str, str]:
        """The address and the token that `lvsctl cluster init` prints."""
        done = self.lvsctl("cluster", "init")
        return shlex.split(re.search(r"cluster join (.*)", done.stderr)[1])[0], done.stdout

    def join(self, invitation, *options, status=0) -> str:
        """Returns all that `lvsctl cluster join` prints."""
        address, token = invitation
        done = self.node.run(
            ["lvsctl", "--socket", self.socket, "cluster", "join", address, *options], check=False, input=token
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def connected(self) -> list[str]:
        return [each["name"] for each in self.json("cluster")["members"] if each["connected"]]


def make_members(nodes, config: str) -> list[Member]:
    """The first one has `config`; the others start without one, and join it."""
    first, *others = nodes
    return add_members(Member(first, config).start(), others)


def add_members(first: Member, nodes) -> list[Member]:
    members = [first, *(Member(node, "").start() for node in nodes)]
    for member in members[1:]:
        member.join(first.invitation())
    wait_connected(members)
    return members


def wait_connected(members) -> None:
    for member in members:
        wait_for(lambda: len(member.connected()) == len(members) - 1, 20, f"{member.node.name} is connected to all")
