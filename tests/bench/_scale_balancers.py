# SPDX-License-Identifier: GPL-2.0-or-later
"""A large site, and lvsd, keepalived and HAProxy for it. Each of them has a node to itself."""

import ipaddress
import json
import re
import resource
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from labkit.director import Director, Member, add_members
from labkit.waiting import wait_for

SERVER_NETWORK = "10.64.0.0/10"
SERVICE_NETWORK = "198.18.0.0/15"
PATIENCE = 600  # seconds
QUIET = 0.3  # a balancer is idle if it has used at most 2 % of this many seconds


@dataclass
class Server:
    address: str
    port: int = 80
    weight: int = 1

    def __str__(self):
        return f"{self.address}:{self.port}"


@dataclass
class Service:
    name: str
    address: str
    servers: list[Server]
    interval: int  # seconds between two checks
    list_file: Path | None = None  # lvsd reads the servers from it


@dataclass
class Site:
    services: list[Service] = field(default_factory=list)
    routers: int = 0  # half of them on each of two interfaces, in groups of two

    @staticmethod
    def with_servers(count: int, interval: int = 3600) -> "Site":
        """Each service has ten servers."""
        first_server, first_service = (ipaddress.ip_network(each)[1] for each in (SERVER_NETWORK, SERVICE_NETWORK))
        site = Site()
        for n in range(count // 10):
            servers = [Server(str(first_server + 10 * n + i)) for i in range(10)]
            site.services.append(Service(f"s{n}", str(first_service + n), servers, interval))
        return site

    def servers(self) -> list[Server]:
        return [server for service in self.services for server in service.servers]

    def virtual_routers(self):
        """Yields the name, the interface, the VRID and the address of each."""
        for n in range(self.routers):
            link, vrid = divmod(n, self.routers // 2)
            yield f"r{n}", f"eth{link}", vrid + 1, f"100.64.{link}.{vrid + 1}"

    def write_list(self, file: Path) -> None:
        groups = [
            {"labels": {"job": service.name}, "targets": [str(server) for server in service.servers]}
            for service in self.services
            if service.list_file == file
        ]
        file.with_suffix(".new").write_text(json.dumps(groups))
        file.with_suffix(".new").replace(file)


class Balancer:
    def __init__(self, node, site: Site):
        self.node = node
        self.site = site
        self._times = {}  # milliseconds by process; those that have ended stay
        self._commands = 0.0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.node.kill_all()
        self.node.run(["ipvsadm", "-C"])
        for link in "eth0", "eth1":
            self.node.run(["ip", "address", "flush", "dev", link, "to", "100.64.0.0/16"])

    def run(self, *command) -> str:
        """Runs a command whose time counts as the balancer's."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        output = self.node.run(command, timeout=PATIENCE).stdout
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        self._commands += 1000 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)
        return output

    def milliseconds(self) -> float:
        for pid in self.node.pids():
            with suppress(OSError):
                clock = (~pid << 3) | 2  # clock_getcpuclockid(3)
                self._times[pid] = 1000 * time.clock_gettime(clock)
        return sum(self._times.values()) + self._commands

    def megabytes(self) -> float:
        """The proportional share of memory, without files."""
        text = "".join(Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in self.node.pids())
        return sum(map(int, re.findall(r"(?m)^Pss_(?:Anon|Shmem): +(\d+)", text))) / 1024

    def wait_until_idle(self) -> None:
        def is_idle():
            before = self.milliseconds()
            time.sleep(QUIET)
            return self.milliseconds() - before <= 0.02 * 1000 * QUIET

        wait_for(is_idle, PATIENCE, "the balancer is idle", 0)

    def cost(self, action) -> float:
        before = self.milliseconds()
        action()
        self.wait_until_idle()
        return self.milliseconds() - before

    def weights(self, service: Service | None = None) -> list[int]:
        """The weights in the kernel's table, of one service or of all."""
        which = ["-t", f"{service.address}:80"] if service else []
        table = self.node.run(["ipvsadm", "-Ln", *which]).stdout
        return [int(weight) for weight in re.findall(r"-> \d\S+ +Masq +(\d+)", table)]

    def wait_for_servers(self, count: int, service: Service | None = None) -> None:
        """Waits until exactly so many servers get clients."""
        pause = 0.05 if service else 0.5
        wait_for(lambda: sum(map(bool, self.weights(service))) == count, PATIENCE, f"{count} servers are used", pause)

    def addresses(self) -> int:
        return sum(each.startswith("100.64.") for each in self.node.addresses())


class Lvsd(Balancer):
    def config(self) -> str:
        text = ""
        for name, interface, vrid, address in self.site.virtual_routers():
            text += f'[virtual_router.{name}]\ninterface = "{interface}"\nvrid = {vrid}\npreferred = "d1"\n'
            text += f'advert_interval = "1s"\naddresses = ["{address}/32"]\n'
        for n in range(0, self.site.routers, 2):
            text += f'[sync_group.g{n}]\nrouters = ["r{n}", "r{n + 1}"]\n'

        for file in {service.list_file for service in self.site.services} - {None}:
            text += f'[provider.{file.stem}]\nkind = "file"\npath = "{file}"\nnetworks = ["{SERVER_NETWORK}"]\n'
        for service in self.site.services:
            servers = [f'"{each}"' if each.weight == 1 else self._table_of(each) for each in service.servers]
            if service.list_file:
                servers = [f'{{ from = "{service.list_file.stem}", name = "{service.name}" }}']
            text += f'[virtual_service.{service.name}]\naddress = "{service.address}:80"\nforward = "nat"\n'
            text += f'servers = [{", ".join(servers)}]\n'
            text += f'check = {{ kind = "tcp", interval = "{service.interval}s", rise = 1, fall = 1, '
            text += f'timeout = "{min(service.interval, 30)}s" }}\n'
        return text

    @staticmethod
    def _table_of(server: Server) -> str:
        return f'{{ address = "{server}", weight = {server.weight} }}'

    def start(self) -> None:
        self.member = Member(self.node, self.config())
        self.node.run(["rm", "-rf", self.member.state])
        Director.start(self.member, "--name", self.node.name)  # Member.start() would ask for the whole status
        self.wait_for_servers(len(self.site.servers()))

    def start_partner(self, node) -> None:
        add_members(self.member, [node])

    def lvsctl(self, *words) -> str:
        return self.run("lvsctl", "--socket", self.member.socket, *words)

    def watch(self) -> None:
        """Starts a client of D-Bus that subscribes to the signals. Its own time counts, too."""
        self.node.start("watcher", ["lvsctl", "--socket", self.member.socket, "events", "--follow"])

    def reload(self) -> None:
        self.member.config.write_text(self.config())
        self.lvsctl("apply")


class Keepalived(Balancer):
    def config(self, priority: int) -> str:
        text = "global_defs {\n vrrp_version 3\n}\n"
        for name, interface, vrid, address in self.site.virtual_routers():
            text += f"vrrp_instance {name} {{\n interface {interface}\n virtual_router_id {vrid}\n"
            text += f" priority {priority}\n virtual_ipaddress {{\n  {address}/32\n }}\n}}\n"
        for n in range(0, self.site.routers, 2):
            text += f"vrrp_sync_group g{n} {{\n group {{\n  r{n}\n  r{n + 1}\n }}\n}}\n"

        for service in self.site.services:
            text += f"virtual_server {service.address} 80 {{\n lvs_sched wlc\n lvs_method NAT\n protocol TCP\n"
            text += f" inhibit_on_failure\n delay_loop {service.interval}\n connect_timeout {service.interval}\n"
            for server in service.servers:
                text += f" real_server {server.address} {server.port} {{\n  TCP_CHECK {{\n   retry 0\n  }}\n }}\n"
            text += "}\n"
        return text

    def start(self) -> None:
        self._start_on(self.node, priority=150)
        self.wait_for_servers(len(self.site.servers()))

    def start_partner(self, node) -> None:
        self._start_on(node, priority=100)

    def _start_on(self, node, priority: int) -> None:
        (node.directory / "keepalived.conf").write_text(self.config(priority))
        files = {"-f": "keepalived.conf", "-p": "main.pid", "-r": "vrrp.pid", "-c": "checkers.pid"}
        options = [word for option, name in files.items() for word in (option, node.directory / name)]
        node.start("keepalived", ["keepalived", "-nlG", *options])


class HAProxy(Balancer):
    def config(self, is_first: bool) -> str:
        """As lvsd does, it checks all servers at its start, and none because of a reload."""
        text = "global\n nbthread 1\n maxconn 500\n no strict-limits\n" + " max-spread-checks 5s\n" * is_first
        text += "defaults\n timeout connect 30s\n timeout client 99s\n timeout server 99s\n balance leastconn\n"
        for service in self.site.services:
            text += f"listen {service.name}\n bind {service.address}:80\n"
            for server in service.servers:
                text += f" server {server.address} {server} weight {server.weight} check inter {service.interval}s\n"
        return text

    def start(self) -> None:
        self._start(is_first=True)
        time.sleep(6)

    def reload(self) -> None:
        former = self.process
        self._start(False, "-sf", former.pid)
        wait_for(lambda: self.milliseconds() and not former.alive(), PATIENCE, "the former process has ended")

    def _start(self, is_first: bool, *options) -> None:
        file = self.node.directory / "haproxy.cfg"
        file.write_text(self.config(is_first))
        self.process = self.node.start("haproxy", ["haproxy", "-db", "-f", file, *options])
