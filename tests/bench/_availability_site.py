# SPDX-License-Identifier: GPL-2.0-or-later
"""The site of the benchmark `availability`, and the programs on its directors.

    outside      d1 and the host h1 on one switch; d2 and c1 on another. c1 is the gateway, and has the clients
    inside       d1, d2 and the servers s1 and s2
    management   d1, d2 and the members of etcd, from w1 on

Both kinds of director start, stop and restart their programs as the units of their packages do, but without a watchdog.
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import time

from bench._availability_services import Service
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.etcd import Etcd, witness_table
from labkit.keepalived import Keepalived
from labkit.routers import VIP, config
from labkit.split_brain import AddressTrace, both_ways, cut, key_table, signal_all
from labkit.topology import CLIENT, DIRECTOR, SERVER, Link, Node, Topology
from labkit.waiting import wait_for

PLAIN, WITNESS, PEER = PROGRAMS = ("lvsd", "lvsd with a witness", "keepalived + HAProxy")
OUTSIDE, INSIDE, MANAGEMENT = NETWORKS = range(3)
NAMES = ("outside", "inside", "management")
GATEWAY, SERVERS = "10.77.0.1", ("10.78.0.11", "10.78.0.12")

# All timers have their defaults. The proxy needs one worker here.
LVSD = """\
[global]
workers = 1
[tracker.inside]
interface = "eth1"
[tracker.light]
interface = "spare"
[virtual_service.service]
address = "{vip}:{service.port}"
forward = "proxy"
servers = [{{ address = "{servers[0]}", weight = {weight} }}, {{ address = "{servers[1]}", weight = {weight} }}]
{service.lvsd}
"""

# A script without a weight hands the address over with the priority 0, which is 3 s faster than a lower priority.
# The weight of the file "maintenance" moves the address without a gap. When two masters meet, the last two global settings
# make the winner announce the address; without them the gateway can send to the loser for half a minute.
KEEPALIVED = """\
global_defs {{
    vrrp_version 3
    script_user root
    vrrp_higher_prio_send_advert true
    vrrp_garp_master_refresh 60
}}
vrrp_script gateway {{
    script "/usr/bin/ping -c 1 -W 1 {gateway}"
    interval 2
    fall 2
    rise 2
}}
vrrp_script haproxy {{
    script "/bin/bash {folder}/ready"
    interval 1
    fall 2
    rise 2
}}
track_file maintenance {{
    file {folder}/maintenance
    weight -60
}}
vrrp_instance web {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {vip}/24
    }}
    track_interface {{
        eth1
        spare weight -5
    }}
    track_script {{
        gateway
        haproxy
    }}
    track_file {{
        maintenance
    }}
}}
"""

# It fails if HAProxy is dead or frozen, or by the rule of the service. curl would do the same, but starve so many sites.
READY = r"""exec 3<> /dev/tcp/127.0.0.1/8404 || exit
printf 'GET /ready HTTP/1.0\r\n\r\n' >&3
read -t 0.8 -u 3 _ status _ && [ "$status" = 200 ]
"""

# The checks have the timers of lvsd's. HAProxy counts an interval from the end of a check, so `fastinter` leaves out the timeout.
# That favors HAProxy when a server answers or refuses at once.
HAPROXY = """\
global
    nbthread 1
    maxconn 200
defaults
    timeout connect 1s
    timeout check 1s
    timeout client 1h
    timeout server 1h
    retries 3
    option redispatch 1
listen service
    bind :{service.port}
    balance roundrobin
    {service.haproxy}
    default-server check inter 2s fastinter 1s rise 2 fall 3 weight {weight}
    server s1 {servers[0]}
    server s2 {servers[1]}
frontend monitor
    mode http
    bind 127.0.0.1:8404
    monitor-uri /ready
    {service.monitor}
"""

# The kernel ends the pause, so a busy host does not prolong it.
PAUSE = """\
flush ruleset
table bridge pause {
    set ports { type ifname; timeout 2s; elements = { "d1.0", "d1.1", "d1.2", "d2.0", "d2.1", "d2.2" }; }
    chain forward { type filter hook forward priority 0; iifname @ports drop; oifname @ports drop; }
}
"""


class Machine:
    """A director. Its `daemon` runs VRRP, and its `proxy` carries the connections."""

    def __init__(self, node, priority: int):
        self.node, self.priority = node, priority
        self.folder = node.directory / "run"  # a loss of power empties it
        self.service = None  # install() sets it
        node.run(["ip", "link", "add", "spare", "up", "type", "veth", "peer", "name", "spare-end"])

    def halt(self) -> None:
        """Stops all processes, so that none sees the end of another."""
        signal_all(self.node, signal.SIGSTOP)

    def power_off(self) -> None:
        self.node.kill_all()
        self.node.run(["ip", "address", "flush", "to", f"{VIP}/32"])
        self.node.run(["nft", "flush", "ruleset"])
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()

    def set_light_tracker(self, state: str) -> None:
        """It follows the carrier of an interface that nothing needs."""
        self.node.run(["ip", "link", "set", "spare-end", state])

    def fill_in(self, text: str, weight: int = 1) -> str:
        servers = [f"{address}:{self.service.port}" for address in SERVERS]
        return text.format(service=self.service, servers=servers, weight=weight, vip=VIP)

    def process_named(self, name: str) -> int:
        """Returns the newest process with that name."""
        pattern = ["--newest", "--exact", name, "--ns", self.main_pid(), "--nslist", "net"]
        return int(self.node.run(["pgrep", *pattern]).stdout)


class Lvsd(Machine):
    def __init__(self, node, priority: int, cluster_tables: str):
        super().__init__(node, priority)
        self.cluster_tables = cluster_tables
        self.lvsd = Director(node, "")
        self.lvsd.socket = self.folder / "lvsd.sock"

    def configure(self, weight: int) -> None:
        more = self.fill_in(LVSD, weight) + self.cluster_tables
        track = 'track = ["inside", "light weight -5"]'
        self.lvsd.config.write_text(config(self.priority, interval="1s", extra=track, more=more))

    def install(self, service: Service) -> None:
        self.service = service
        shutil.rmtree(self.lvsd.state, ignore_errors=True)
        self.configure(weight=1)

    def is_ready(self) -> bool:
        status = self.lvsd.status()
        witness = status["cluster"]["witness"]
        has_grants = not witness["configured"] or self.node.name == "d2" or (witness["lease"] and witness["promise"])
        return has_grants and any(each["member"]["connected"] for each in status["cluster"]["directors"])

    def start(self) -> None:
        self.run_lvsd("--check", "--lenient")
        self.lvsd.start("--name", self.node.name)

    def stop(self, number: int = signal.SIGTERM) -> None:
        self.lvsd.process.stop(number)
        self.run_lvsd("--clean-up")

    def upgrade(self) -> None:
        self.stop(signal.SIGUSR2)
        self.start()

    def reload(self) -> None:
        self.configure(weight=2)
        self.lvsctl("apply", "--local")

    def crash_daemon(self) -> None:
        self.stop(signal.SIGKILL)
        time.sleep(1)  # RestartSec
        self.start()

    def crash_proxy(self) -> None:
        os.kill(self.proxy_pid(), signal.SIGKILL)

    def switch_over(self) -> None:
        self.lvsctl("switchover")

    def enable(self) -> None:
        self.lvsctl("enable", "--director")

    def main_pid(self) -> int:
        return self.lvsd.process.pid

    daemon_pid = main_pid

    def proxy_pid(self) -> int:
        return self.process_named("lvsd-proxy")

    def run_lvsd(self, *options) -> None:
        self.node.run(["lvsd", "--config", self.lvsd.config, "--socket", self.lvsd.socket, *options], check=False)

    def lvsctl(self, *words) -> None:
        self.node.run(["lvsctl", "--socket", self.lvsd.socket, *words])


class Peer(Machine):
    def __init__(self, node, priority: int):
        super().__init__(node, priority)
        text = KEEPALIVED.format(folder=self.folder, priority=priority, vip=VIP, gateway=GATEWAY)
        self.keepalived = Keepalived(node, text)
        self.haproxy, self.haproxy_file = None, node.directory / "haproxy.cfg"

    def install(self, service: Service) -> None:
        self.service = service
        self.haproxy_file.write_text(self.fill_in(HAPROXY))

    def is_ready(self) -> bool:
        return self.keepalived.process.alive()

    def start(self) -> None:
        for name, text in (("ready", READY), ("maintenance", "0")):
            (self.folder / name).write_text(text)
        self.start_haproxy()
        self.keepalived.start()

    def start_haproxy(self) -> None:
        self.haproxy = self.node.start("haproxy", ["haproxy", "-W", "-db", "-f", self.haproxy_file])

    def stop(self) -> None:
        self.keepalived.stop()
        self.haproxy.stop()

    def upgrade(self) -> None:
        """A reload of HAProxy starts its new program. keepalived needs a restart."""
        self.haproxy.send(signal.SIGUSR2)
        self.keepalived.stop()
        self.keepalived.start()

    def reload(self) -> None:
        self.haproxy_file.write_text(self.fill_in(HAPROXY, weight=2))
        self.haproxy.send(signal.SIGUSR2)
        self.keepalived.process.send(signal.SIGHUP)

    def crash_daemon(self) -> None:
        os.kill(self.daemon_pid(), signal.SIGKILL)

    def crash_proxy(self) -> None:
        """HAProxy's master ends with its worker."""
        os.kill(self.proxy_pid(), signal.SIGKILL)
        self.haproxy.popen.wait(20)
        time.sleep(0.1)  # RestartSec
        self.start_haproxy()

    def switch_over(self) -> None:
        (self.folder / "maintenance").write_text("1")

    def enable(self) -> None:
        (self.folder / "maintenance").write_text("0")

    def main_pid(self) -> int:
        return self.haproxy.pid

    def daemon_pid(self) -> int:
        """keepalived runs VRRP in a child, and replaces one that dies."""
        return int((self.node.directory / "v.pid").read_text())

    def proxy_pid(self) -> int:
        return self.process_named("haproxy")


def topology(members: int) -> Topology:
    def node(name: str, role: str, number: int, *networks: int, routes=()) -> Node:
        links = tuple(Link(NAMES[each], (f"10.{77 + each}.0.{number}/24",)) for each in networks)
        return Node(name, role, links, routes=routes)

    nodes = (
        *(node(f"d{n}", DIRECTOR, 1 + n, *NETWORKS, routes=(f"default via {GATEWAY}",)) for n in (1, 2)),
        *(node(f"s{n}", SERVER, 10 + n, INSIDE) for n in (1, 2)),
        *(node(f"w{n + 1}", SERVER, 31 + n, MANAGEMENT) for n in range(members)),
        node("h1", CLIENT, 21, OUTSIDE),
        node("c1", CLIENT, 1, OUTSIDE),
    )
    return Topology(NAMES, nodes, vip=VIP)


class Site:
    """`members` is the size of etcd. If there are several, w1 has a disk of its own."""

    def __init__(self, program: str, members: int, stack: contextlib.ExitStack):
        self.cluster = stack.enter_context(Cluster(topology(members)))
        self.trace = stack.enter_context(contextlib.closing(AddressTrace(self.cluster)))
        self.s1, self.s2 = self.servers = self.cluster["s1"], self.cluster["s2"]
        self.service = None  # reset() sets it

        nodes = [self.cluster[f"w{n + 1}"] for n in range(members)]
        self.disk = self.mount_disk(nodes[0], stack) if members > 1 else None
        self.etcd = [Etcd(node, members=nodes).start() for node in nodes]
        for member in self.etcd:
            member.wait()

        tables = key_table(self.cluster) + (witness_table(*(each.url for each in self.etcd)) if members else "")
        self.d1, self.d2 = (
            Peer(self.cluster[name], priority) if program == PEER else Lvsd(self.cluster[name], priority, tables)
            for name, priority in (("d1", 150), ("d2", 100))
        )

    @staticmethod
    def mount_disk(node, stack: contextlib.ExitStack):
        image, disk = node.directory / "image", node.directory / "etcd"
        disk.mkdir()
        node.run(["mkfs.ext4", "-q", image, "400M"])
        node.run(["mount", "-o", "loop", image, disk])
        stack.callback(subprocess.run, ["umount", "--lazy", disk])
        return disk

    def reset(self, service: Service) -> None:
        """Installs the directors and the servers anew, so that no fault inherits the damping of another. Then d1 serves."""
        self.service = service
        for director in (self.d1, self.d2):
            director.halt()
            director.power_off()
            director.set_light_tracker("up")
            director.install(service)
            for log in director.node.directory.glob("*.log"):
                log.unlink()
        for member in self.etcd[:1]:
            member.wait().ctl("del", "--prefix", "/lvsd/")

        for server in self.servers:
            server.kill_all()
        service.start(*self.servers)

        self.d1.start()
        self.d2.start()
        wait_for(lambda: self.serves("d1") and self.d1.is_ready() and self.d2.is_ready(), 60, "d1 serves", 0.5)

    def connect(self, timeout: float) -> socket.socket:
        """Returns a new connection of a client, on which a request has begun."""
        address = (VIP, self.service.port)
        connection = self.cluster["c1"].in_namespace(lambda: socket.create_connection(address, timeout))
        connection.sendall(self.service.request.encode())
        return connection

    def is_answered(self, connection: socket.socket) -> bool:
        """Completes the request, and closes the connection."""
        with connection, contextlib.suppress(OSError):
            connection.sendall(self.service.ending.encode())
            return connection.recv(100).startswith(self.service.answer.encode())
        return False

    def start_clients(self, rate: int):
        """Each makes a new connection with one request, and waits 1 s for the answer."""
        service = self.service
        dialogue = ["--send", service.request + service.ending, "--expect", service.answer]
        command = ["lab-load", "http", "--to", f"{VIP}:{service.port}", "--rate", rate, "--timeout", "1s", *dialogue]
        return self.cluster["c1"].start("clients", command)

    def serves(self, name: str) -> bool:
        """Returns whether that director alone has the address, and a client is served."""
        return self.trace.holders(VIP) == {name} and self.is_answered(self.connect(timeout=1))

    def all_ways_of(self, name: str) -> list:
        return both_ways(name, *self.cluster.nodes)

    def pause(self) -> None:
        for namespace in self.cluster.namespaces[: len(NETWORKS)]:
            subprocess.run(["ip", "netns", "exec", namespace, "nft", "-f", "-"], input=PAUSE, text=True, check=True)
        time.sleep(2)

    @contextlib.contextmanager
    def cut(self, ways: list, *networks: int):
        """Meanwhile these networks drop the frames on these ways. All ports keep their carrier."""
        for network in networks:
            cut(self.cluster, *ways, link=network)
        yield
        for network in networks:
            cut(self.cluster, link=network)
