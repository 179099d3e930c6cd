# SPDX-License-Identifier: GPL-2.0-or-later
"""The programs on the directors: lvsd, or its peers. Each kind writes the configuration, starts the programs and reads their
state; the story knows neither."""

import csv
import json
import os
import re
import signal
import socket
import threading
import time
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from ..dbus_peer import DESCRIBE, MANAGER, Peer
from ..paths import ROOT
from ..topology import SERVER
from ..waiting import wait_for
from . import streams

README_FILE = ROOT / "docs/first.toml"

# That file leaves all timers at the defaults of lvsd. The peers get the same values.
ADVERT_MS = 1000
CHECK_INTERVAL_S = 2.0
CHECK_TIMEOUT_S = 1.0
RISE = 2
FALL = 3

PORT = 80
STEADY = "s1"  # has the downloads and the database, and never fails
LASTING = {"files": streams.PORT, "database": streams.DATABASE_PORT}


@dataclass(frozen=True)
class View:
    """The state of one director."""

    role: str = "dead"  # master, backup, or what else it says; dead: it says nothing
    servers: dict = field(default_factory=dict)  # name of the server: "up", "down"...


class Director:
    """The common part. A kind has start, reload, upgrade, crash, recover, leave, stop and view."""

    name = ""
    why_broken = ""  # the summary says this if long connections broke

    def __init__(self, cluster, node, priority: int, forward: str):
        self.cluster, self.node, self.priority, self.forward = cluster, node, priority, forward
        self.vip, self.gateway = cluster.topology.vip, cluster.topology.gateway
        self.steady = cluster[STEADY].address()
        self.by_address = {f"{server.address()}:{PORT}": server.name for server in cluster.with_role(SERVER)}
        self.weight = 1  # all web servers have it; a reload changes it

    def is_synchronised(self, ports: set[int]) -> bool:
        """Whether IPVS here has the connections from these ports of the client."""
        return ports <= {int(row[2], 16) for row in self._ipvs_rows("ip_vs_conn") if "ESTABLISHED" in row}

    def weight_of(self, server: str) -> int:
        """In the kernel's table; 0 if the web server is not there."""
        address = f"{socket.inet_aton(self.cluster[server].address()).hex().upper()}:{PORT:04X}"
        return sum(int(row[3]) for row in self._ipvs_rows("ip_vs") if row[1] == address)

    def connection_counts(self) -> dict[str, int]:
        """How many connections IPVS has given each web server."""
        rows = map(str.split, self.node.run(["ipvsadm", "-Ln", "--exact", "--stats"]).stdout.splitlines())
        return {self.by_address[row[1]]: int(row[2]) for row in rows if row[1] in self.by_address}

    def _ipvs_rows(self, name: str) -> list[list[str]]:
        return [
            line.split() for line in self.node.in_namespace(Path("/proc/thread-self/net", name).read_text).splitlines()
        ]

    def _write(self, name: str, text: str) -> Path:
        (self.node.directory / name).write_text(text)
        return self.node.directory / name

    def _version(self, program: str) -> str:
        done = self.node.run([program, "-v"])
        return program + " " + re.search(r"\d+\.\d+\.\d+", done.stdout + done.stderr)[0]


class Lvsd(Director):
    name = "lvsd"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.socket = self.node.directory / "lvsd.sock"
        self.peer: Peer | None = None
        self.process = None

    def _configure(self) -> Path:
        """Writes the README's file with the addresses of this cluster, and adds the services of the long connections."""
        inside = f', {{ address = "{self.gateway}/24", dev = "eth1" }}' if self.gateway else ""
        servers = ", ".join(f'{{ address = "{address}", weight = {self.weight} }}' for address in self.by_address)

        text = README_FILE.read_text()
        text = re.sub(r'address = ".*?"', f'address = "{self.vip}:{PORT}"', text)
        text = re.sub(r"addresses = \[.*?]", f'addresses = ["{self.vip}/24"{inside}]', text)
        text = re.sub(r"servers = \[.*?]", f"servers = [{servers}]", text)

        for name, port in LASTING.items():
            text += f'\n[virtual_service.{name}]\naddress = "{self.vip}:{port}"\nservers = ["{self.steady}:{port}"]\n'
        if self.forward != "fullnat":
            text += f'\n[service_defaults]\nforward = "{self.forward}"\n'
        return self._write("lvsd.toml", text)

    def _command(self, method: str, *arguments: str) -> None:
        """Calls lvsd on a new connection, because `peer` belongs to the thread of the Watcher."""
        with closing(Peer(self.socket, timeout=60)) as peer:
            peer.call(*MANAGER, method, *arguments)

    def start(self) -> None:
        state = self.node.directory / "state"
        state.mkdir(exist_ok=True)

        # Both directors have the same file, in which `preferred` is a host name.
        with_host_name = [
            "unshare",
            "--uts",
            "sh",
            "-ec",
            'echo "$0" > /proc/sys/kernel/hostname; exec "$@"',
            self.node.name,
        ]
        self.process = self.node.start(
            "lvsd",
            [*with_host_name, "lvsd", "--config", self._configure(), "--socket", self.socket, "--state-dir", state],
        )

    recover = start

    def reload(self) -> None:
        self.weight += 1
        self._configure()
        self._command("Reload")
        wait_for(lambda: self.weight_of(STEADY) == self.weight, 30, "IPVS has the new weights", 0.1)

    def upgrade(self) -> None:
        """Its package restarts it with this signal."""
        self.process.stop(signal.SIGUSR2)
        self.start()

    def crash(self) -> None:
        self.process.stop(signal.SIGKILL)

    def leave(self) -> None:
        """As lvsd-ipvs(8) does before it unloads the module."""
        self._command("OverrideRouter", "web", "switchover")
        wait_for(lambda: self.vip in self.cluster["d2"].addresses(), 30, "d2 has the virtual address", 0.1)
        self.stop()

    def stop(self) -> None:
        for process in self.node.processes:
            if process.alive():
                process.stop(signal.SIGTERM)

    def view(self) -> View:
        try:
            if self.peer is None:
                self.peer = Peer(self.socket)
            return self.parse(self.peer.call(*DESCRIBE))
        except OSError:  # it is not there, or went away
            self.peer = None
            return View()

    def parse(self, text: str) -> View:
        """The state, as `lvsctl status --json` shows it. The members used are those of lvsd/api/dbus/api.md, "The JSON of Describe()"."""
        state = json.loads(text)
        roles = [instance["state"] for router in state["routers"] for instance in router["instances"]]
        servers = {
            self.by_address.get(server["address"], server["address"]): server["state"]
            for service in state["services"]
            for server in service["servers"]
            if not server["sorry"]
        }
        return View(roles[0] if roles else "unknown", servers)


class Keepalived(Director):
    """keepalived with IPVS and its synchronisation. It has no status to ask for, so the kernel is asked."""

    name = "keepalived"
    why_broken = (
        "keepalived removes its IPVS services when it ends, and the backup learns of connections only at " "intervals."
    )

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.process = None

    def versions(self) -> str:
        return self._version("keepalived")

    def _router(self, settings: str = "", tracker: str = "") -> str:
        inside = f"\n    {self.gateway}/24 dev eth1" if self.gateway else ""
        return f"""\
global_defs {{
  vrrp_version 3
  {settings}
}}
vrrp_instance web {{
  interface eth0
  virtual_router_id 51
  priority {self.priority}
  advert_int {ADVERT_MS / 1000:g}
  virtual_ipaddress {{
    {self.vip}/24{inside}
  }}
  {tracker}
}}
"""

    def _config(self) -> str:
        def service(port: int, servers: str) -> str:
            return (
                f"virtual_server {self.vip} {port} {{\n  delay_loop {CHECK_INTERVAL_S:g}\n  lb_algo rr\n"
                f"  lb_kind {self.forward.upper()}\n  protocol TCP\n  inhibit_on_failure\n{servers}}}\n"
            )

        web = "".join(
            f"""  real_server {address.replace(':', ' ')} {{
    weight {self.weight}
    HTTP_GET {{
      url {{
        path /healthz
        status_code 200
      }}
      connect_timeout {CHECK_TIMEOUT_S:g}
      retry {FALL - 1}
      delay_before_retry {CHECK_INTERVAL_S:g}
    }}
  }}
"""
            for address in self.by_address
        )
        lasting = "".join(service(port, f"  real_server {self.steady} {port} {{\n  }}\n") for port in LASTING.values())
        return self._router("lvs_sync_daemon eth0 id 51") + service(PORT, web) + lasting

    def start(self) -> None:
        pids = [word for option in ("-p", "-r", "-c") for word in (option, self.node.directory / f"pid{option}")]
        for pid in pids[1::2]:
            pid.unlink(missing_ok=True)
        config = self._write("keepalived.conf", self._config())
        self.process = self.node.start("keepalived", ["keepalived", "-n", "-l", "-f", config, *pids])

    recover = start

    def reload(self) -> None:
        self.weight += 1
        self._write("keepalived.conf", self._config())
        self.process.send(signal.SIGHUP)

    def upgrade(self) -> None:
        """Its package restarts it."""
        self.stop()
        self.start()

    def crash(self) -> None:
        self.node.kill_all()

    def leave(self) -> None:
        self.stop()

    def stop(self) -> None:
        if self.process and self.process.alive():
            self.process.stop(signal.SIGTERM, 30)

    def view(self) -> View:
        if not (self.process and self.process.alive()):
            return View()
        return View("master" if self.vip in self.node.addresses() else "backup", self._servers())

    def _servers(self) -> dict:
        rows = (line.split() for line in self.node.run(["ipvsadm", "-Sn"]).stdout.splitlines())
        return {
            self.by_address[row[row.index("-r") + 1]]: "up" if int(row[row.index("-w") + 1]) > 0 else "down"
            for row in rows
            if row[0] == "-a" and row[2].endswith(f":{PORT}")
        }


class Haproxy(Keepalived):
    """HAProxy as its management guide has it: master and worker, seamless reloads, and retries on another server.
    keepalived moves the address, also when HAProxy has gone."""

    name = "keepalived + HAProxy"
    why_broken = (
        "HAProxy holds each connection in sockets of one process. No other director or process can take them "
        "over; only a reload lets them finish."
    )

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.proxy = None
        self.stats = self.node.directory / "stats.sock"

    def versions(self) -> str:
        return f"{super().versions()} with {self._version('haproxy')}"

    def is_synchronised(self, ports: set[int]) -> bool:
        return True  # it has nothing to wait for

    def _config(self) -> str:
        """track_process gets no events in a network namespace. A file is as fast: a unit's ExecStopPost can write it."""
        return f"vrrp_track_file balancer {{\n  file {self.node.directory}/gone\n  weight 0\n}}\n" + self._router(
            tracker="track_file {\n    balancer\n  }"
        )

    def _configure_proxy(self) -> Path:
        web = "".join(
            f"    server {name} {address} weight {self.weight} check\n" for address, name in self.by_address.items()
        )
        lasting = "".join(
            f"listen {name}\n    bind {self.vip}:{port}\n    server {STEADY} {self.steady}:{port}\n"
            for name, port in LASTING.items()
        )
        return self._write(
            "haproxy.cfg",
            f"""\
global
    maxconn 2000
    stats socket {self.stats} level admin expose-fd listeners
defaults
    timeout connect {CHECK_TIMEOUT_S * 1000:g}ms
    timeout check {CHECK_TIMEOUT_S * 1000:g}ms
    timeout client 1h
    timeout server 1h
    retries 3
    option redispatch 1
listen web
    bind {self.vip}:{PORT}
    mode http
    balance roundrobin
    timeout server 2s
    retry-on all-retryable-errors
    option httpchk GET /healthz
    default-server inter {CHECK_INTERVAL_S:g}s rise {RISE} fall {FALL}
{web}{lasting}""",
        )

    def start(self) -> None:
        self.node.sysctl({"net.ipv4.ip_nonlocal_bind": 1})
        self.recover()
        super().start()

    def recover(self) -> None:
        self.proxy = self.node.start("haproxy", ["haproxy", "-W", "-db", "-f", self._configure_proxy()])
        wait_for(self._servers, 30, "HAProxy runs", 0.1)
        self._write("gone", "0")

    def reload(self) -> None:
        self.weight += 1
        self._configure_proxy()
        self.upgrade()

    def upgrade(self) -> None:
        """Its package reloads it, which starts the new program."""
        worker = self._ask("show info").partition("Pid:")[2].split()[0]
        wait_for(self._catches_reloads, 30, "HAProxy's master is ready for a reload", 0.1)
        self.proxy.send(signal.SIGUSR2)
        wait_for(lambda: self._ask("show info").partition("Pid:")[2].split()[0] != worker, 30, "a new worker runs", 0.1)

    def crash(self) -> None:
        os.killpg(self.proxy.popen.pid, signal.SIGKILL)
        self._write("gone", "1")
        self.proxy.popen.wait()

    def stop(self) -> None:
        super().stop()
        if self.proxy and self.proxy.alive():
            self.proxy.stop(signal.SIGTERM)

    def _catches_reloads(self) -> bool:
        """The master of HAProxy 2.6 still ignores SIGUSR2 for a moment after its new worker has begun to answer."""
        status = Path(f"/proc/{self.proxy.popen.pid}/status").read_text()
        caught = int(re.search(r"SigCgt:\t(\w+)", status)[1], 16)
        return bool(caught & (1 << (signal.SIGUSR2 - 1)))

    def _ask(self, command: str) -> str:
        with socket.socket(socket.AF_UNIX) as stats:
            stats.settimeout(5)
            stats.connect(str(self.stats))
            stats.sendall(command.encode() + b"\n")
            return stats.makefile().read()

    def _servers(self) -> dict:
        rows = csv.DictReader(self._ask("show stat web 4 -1").splitlines())  # 4: only the servers
        return {row["svname"]: row["status"].split()[0].lower() for row in rows}


class Watcher:
    """Asks all directors for their state a few times a second, in a thread: asking costs time under emulation."""

    PERIOD_S = 0.3

    def __init__(self, directors):
        self.directors = directors
        self.views = {director.node.name: View() for director in directors}
        self.asked = 0.0  # when the round began that gave `views`
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    def masters(self) -> list[str]:
        return [name for name, view in self.views.items() if view.role == "master"]

    def _watch(self) -> None:
        while not self._stopped.is_set():
            begun = time.time()
            for director in self.directors:
                try:
                    self.views[director.node.name] = director.view()
                except (OSError, ValueError, KeyError, AssertionError):
                    self.views[director.node.name] = View(role="unknown")
            self.asked = begun
            time.sleep(self.PERIOD_S)
