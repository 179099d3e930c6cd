# SPDX-License-Identifier: GPL-2.0-or-later
"""Two directors, three servers with nginx, a client, and a node with etcd, Redis and a slow server.

Directors and servers are on two networks: direct routing uses the outer one.
"""

import contextlib
import dataclasses
import json
import re
import shutil
import socket
import uuid
from pathlib import Path

from .. import topology
from ..dbus_peer import DESCRIBE, Peer
from ..etcd import Etcd
from ..machine.units import Unit, shell
from ..waiting import wait_for
from ..split_brain import AddressTrace
from .database import Database

HOST = "www.example.org"
PORTS = {
    "NAT": 81,
    "full NAT": 82,
    "DR": 80,
    "UDP": 53,
    "HTTPS": 443,
    "HTTP/2": 443,
    "POST": 443,
    "Redis": 6379,
    "slow": 83,
}
TTL_S = 12  # The lease of the witness. A restart must fit into it, and the emulated machine starts lvsd slowly
PATIENCE_S = 120  # the operator waits so long
NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { log_format write $arg_write; access_log writes.log write if=$arg_write;
       keepalive_timeout 1d; keepalive_requests 1000000; server { listen 80; return 200 "NAME\\n"; } }"""
SLOW_NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; limit_req_zone all zone=all:32k rate=4r/s; server { listen 80; root .; limit_req zone=all burst=100; } }"""


def network() -> topology.Topology:
    nat, dr = topology.nat(clients=2), topology.dr()
    inside = (f"default via {nat.gateway} table 78", "10.78.0.0/24 dev eth1 table 78")
    return dataclasses.replace(
        nat,
        nodes=tuple(
            dataclasses.replace(
                dr.named(node.name),
                routes=inside,
                links=(topology.Link("outside", dr.named(node.name).links[0].addresses), *node.links),
            )
            if node.role == topology.SERVER
            else node
            for node in nat.nodes
        ),
    )


class Director(Unit):
    """It sees its own folder as /etc/lvsd, so both can have the same file. It has a boot of its own, too."""

    def __init__(self, node):
        self.boot_id = node.directory / "boot_id"
        self.boot_id.write_text(f"{uuid.uuid4()}\n")
        super().__init__(
            node, f"BindReadOnlyPaths=/etc/lvsd-{node.name}:/etc/lvsd {self.boot_id}:/proc/sys/kernel/random/boot_id"
        )

    def status(self) -> dict:
        """Without lvsctl, because the start of a program is slow under emulation."""
        with contextlib.closing(Peer(Path(f"/run/{self.name}/lvsd.sock"))) as peer:
            return json.loads(peer.call(*DESCRIBE))

    def has(self, address: str) -> bool:
        def bind() -> bool:
            with socket.socket(type=socket.SOCK_DGRAM) as probe, contextlib.suppress(OSError):
                return probe.bind((address, 0)) is None
            return False

        return self.node.in_namespace(bind)

    def processes(self) -> dict[int, str]:
        """The names of lvsd and of its children, by pid. lvsd is the first."""
        main = self.status()["daemon"]["pid"]
        children = "".join(file.read_text() for file in Path(f"/proc/{main}/task").glob("*/children"))
        return {pid: Path(f"/proc/{pid}/comm").read_text().strip() for pid in (main, *map(int, children.split()))}

    def take_snapshot(self) -> None:
        """The disk, while lvsd runs."""
        self.systemctl("kill --signal STOP")
        shell(
            f"tar -C / -cf {self.node.directory}/snapshot.tar etc/{self.name} var/lib/{self.name}; systemctl kill --signal CONT {self.name}"
        )

    def restore_snapshot(self) -> None:
        shell(f"rm -r /etc/{self.name} /var/lib/{self.name} && tar -C / -xf {self.node.directory}/snapshot.tar")

    def lose_power(self) -> None:
        """The disk stays as it is now, although systemd runs `lvsd --clean-up`."""
        state = f"/var/lib/{self.name}"
        self.systemctl("kill --signal STOP")
        shell(f"cp -a {state} {state}.kept; systemctl kill --signal KILL {self.name}; systemctl stop {self.name}")
        self.node.kill_all()
        shutil.rmtree(state)
        shutil.move(f"{state}.kept", state)
        shutil.rmtree(f"/run/{self.name}", ignore_errors=True)
        self.boot_id.write_text(f"{uuid.uuid4()}\n")


class Site:
    def __init__(self, cluster):
        self.cluster, self.vip = cluster, cluster.topology.vip
        self.directors = [Director(node) for node in cluster.with_role(topology.DIRECTOR)]
        self.servers = cluster.with_role(topology.SERVER)
        self.authority, self.serial = cluster.directory / "ca.pem", 0
        self.dead, self.drained = "", ""  # names of servers
        self.third = cluster["c2"]
        self.etcd, self.database, self.trace = Etcd(self.third), Database(self.third), AddressTrace(cluster)

    def start(self) -> None:
        self._openssl(f"-subj /CN=authority -keyout ca.key -out {self.authority}")
        for server in self.servers:
            server.run(["ip", "rule", "add", "from", "10.78.0.0/24", "table", "78"])
            self.start_server(server)
        self.etcd.start().wait()
        self.database.start()
        (self.third.directory / "index.html").write_text("s0\n")
        self.start_nginx(self.third, SLOW_NGINX)
        shell("systemctl daemon-reload")
        self.renew_certificate(*self.directors)
        for director in self.directors:
            shell(f"umask 077; echo {'5a' * 32} > {director.file.with_name('key')}")
            director.file.write_text(self.configuration("rr", [1, 1, 1]))
            director.systemctl("start")
        self.wait_until_well()

    @staticmethod
    def start_nginx(node, text: str) -> None:
        (node.directory / "nginx.conf").write_text(text)
        node.start("nginx", ["nginx", "-p", node.directory, "-c", "nginx.conf"])

    def start_server(self, server) -> None:
        self.start_nginx(server, NGINX.replace("NAME", server.name))
        server.serve("udp", f"{server.address(link=1)}:53")

    def _openssl(self, options: str) -> None:
        shell(
            f"cd {self.cluster.directory}; umask 077; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 {options}"
        )

    def renew_certificate(self, *directors: Director) -> None:
        self.serial += 1
        self._openssl(
            f"-subj /CN={HOST} -addext subjectAltName=DNS:{HOST} -CA ca.pem -CAkey ca.key -set_serial {self.serial} -keyout - > new.pem"
        )
        self.install_certificate(*directors)

    def install_certificate(self, *directors: Director) -> None:
        for director in directors:
            shutil.copy(self.cluster.directory / "new.pem", director.file.with_name("new")).rename(
                director.file.with_name("site.pem")
            )

    def configuration(self, scheduler: str, weights: list[int]) -> str:
        def servers(link: int, port: int) -> str:
            return (
                "servers = ["
                + ", ".join(
                    f'{{ address = "{server.address(link=link)}:{port}", weight = {weight} }}'
                    for server, weight in zip(self.servers, weights)
                )
                + "]"
            )

        def service(kind: str) -> str:
            return f'virtual_service.{re.sub(" ", "", kind.lower())} = {{ address = "{self.vip}:{PORTS[kind]}"'

        third = self.third.address()
        return f"""\
global = {{ restart_lease = "30s", proxy_restart_lease = "25s" }}  # the emulated machine starts lvsd slowly
cluster.key_file = "/etc/lvsd/key"
cluster.witness = {{ etcd = ["{self.etcd.url}"], ttl = "{TTL_S}s" }}
virtual_router.web = {{ interface = "eth0", vrid = 51, preempt = false, addresses = ["{self.vip}/24", "{self.cluster.topology.gateway}/24 dev eth1"] }}
service_defaults = {{ scheduler = "{scheduler}", check = {{ kind = "http", port = 80, interval = "2s", timeout = "2s" }} }}
{service("NAT")}, forward = "nat", {servers(1, 80)} }}
{service("full NAT")}, forward = "fullnat", {servers(1, 80)} }}
{service("DR")}, forward = "dr", check = {{ kind = "http", interval = "2s", timeout = "2s", watch = true }}, {servers(0, 80)} }}
{service("UDP")}, protocol = "udp", forward = "fullnat", {servers(1, 53)} }}
{service("HTTPS")}, certificates = ["/etc/lvsd/site.pem"], routes = [{{ {servers(1, 80)} }}] }}
{service("slow")}, queue_timeout = "2s", check = {{ kind = "tcp" }}, routes = [{{ servers = [{{ address = "{third}:80", upper_threshold = 2 }}] }}] }}
[virtual_service.redis]
address = "{self.vip}:{PORTS["Redis"]}"
forward = "fullnat"
select = "one"
servers = ["{third}:6379", "{third}:6380"]
check = {{ kind = "redis", role = "primary", interval = "2s", timeout = "2s" }}
"""

    def stored_writes(self) -> dict[str, list[str]]:
        """By kind of traffic."""
        posts = [write for server in self.servers for write in (server.directory / "writes.log").read_text().split()]
        return {"POST": posts, "Redis": self.database.stored()}

    def log_connections(self) -> None:
        """Writes the open IPVS connections of each director to the journal."""
        for director in self.directors:
            director.node.run(
                [
                    "systemd-cat",
                    "-t",
                    director.node.name,
                    "grep",
                    "-E",
                    "SYN[_A]|ESTABLISHED",
                    "/proc/net/ip_vs_conn_sync",
                ],
                check=False,
            )

    def master(self) -> Director:
        (holder,) = (director for director in self.directors if director.has(self.vip))
        return holder

    def wait_until_well(self) -> None:
        wait_for(self._is_well, PATIENCE_S, "the directors are well", 1)

    def _is_well(self) -> bool:
        """There is one master, each director could take over, and both know the true state of every server."""
        name_of = {server.address(link=link): server.name for server in self.servers for link in (0, 1)}
        roles = []
        for director in self.directors:
            status = director.status()
            roles += [instance["state"] for instance in status["routers"][0]["instances"]]
            cluster, alerts = status["cluster"], status["daemon"]["alerts"]
            assert [(peer["ready"], peer["same_config"]) for peer in cluster["directors"]] == [(True, True)], cluster[
                "directors"
            ]
            assert [each["member"] and each["member"]["connected"] for each in cluster["directors"]] == [True], cluster[
                "directors"
            ]
            alerts = [
                alert for alert in alerts if not re.search(r"(of|service) slow\b", alert["summary"])
            ]  # they outlast an overload
            assert all(self.dead and alert["kind"] == "server-down" for alert in alerts), alerts
            assert cluster["witness"]["reachable"], cluster["witness"]
            services = {service["name"]: service for service in status["services"] if service["name"] != "slow"}
            chosen = [server["address"] for server in services.pop("redis")["servers"] if server["state"] == "up"]
            assert chosen == [f"{self.third.address()}:{self.database.primary}"], chosen
            for server in (server for service in services.values() for server in service["servers"]):
                name = name_of[server["address"].partition(":")[0]]
                assert (server["state"] == "up") == (name not in (self.dead, self.drained)), server
                assert bool(server["overrides"]) == (name == self.drained), server
        assert sorted(roles) == ["backup", "master"], roles
        return True
