# SPDX-License-Identifier: GPL-2.0-or-later
"""`_calls_guest.py lvsd|keepalived` measures the rows of calls.py in the machine, and prints them as JSON."""

import json
import re
import resource
import select
import signal
import socket
import sys
import time
from collections import Counter
from contextlib import contextmanager

from bench._scale_balancers import Balancer
from labkit import topology
from labkit.cluster import Cluster
from labkit.director import make_members
from labkit.waiting import wait_for

NETWORK = topology.nat(directors=2, servers=2)
VIP = NETWORK.vip
PHONES = "10.99.0.0/16"
CALLS = 200
SIP_PORT, FIRST_RTP_PORT = 5060, 16384
ANY_RTP = f"match ip protocol 17 0xff match ip dport {FIRST_RTP_PORT} 0xf000".split()  # for tc-u32(8)
SYNC_TIME = 4  # seconds; the kernel's module sends a batch after 2


class Lvsd:
    def __init__(self, cluster):
        self.servers = [cluster[name].address() for name in ("s1", "s2")]
        self.master, _ = make_members([cluster["d1"], cluster["d2"]], self.config())

    def config(self) -> str:
        return f"""
[virtual_router.site]
interface = "eth0"
vrid = 51
addresses = ["{VIP}/24", "{NETWORK.gateway}/24 dev eth1"]
{self.service("voice", str(SIP_PORT), "10000-20000")}"""

    def service(self, name: str, *ports: str) -> str:
        return f"""
[virtual_service.{name}]
addresses = {[f"{VIP}:{each}" for each in ports]}
protocol = "udp"
forward = "nat"
persistence = "5m"
servers = {self.servers}
"""

    def drain(self) -> None:
        self.master.lvsctl("drain", self.servers[0])

    def switch_over(self) -> None:
        self.master.lvsctl("switchover")

    def cost_of_adding(self, ports: str) -> float:
        """The milliseconds of an apply that adds a service with these ports."""
        meter, file = Balancer(self.master.node, None), self.master.config.with_name("next.toml")

        def apply(text: str) -> float:
            file.write_text(text)
            return meter.cost(lambda: meter.run("lvsctl", "--socket", self.master.socket, "apply", "--force", file))

        cost = apply(self.config() + self.service("more", ports))
        apply(self.config())
        return cost


class Keepalived:
    MARK = f"ip daddr {VIP} udp dport {{ {SIP_PORT}, 10000-20000 }} meta mark set 1"

    def __init__(self, cluster):
        self.servers = [cluster[name].address() for name in ("s1", "s2")]
        self.processes = {}
        for node in cluster["d1"], cluster["d2"]:
            node.run(
                [
                    "nft",
                    f"table ip voice {{ chain marks {{ type filter hook prerouting priority mangle; {self.MARK}; }}; }}",
                ]
            )
            self.write_config(node, first_weight=1)
            pids = [word for option in "prc" for word in (f"-{option}", node.directory / f"{option}.pid")]
            self.processes[node] = node.start("keepalived", ["keepalived", "-nl", "-f", node.directory / "conf", *pids])

    def write_config(self, node, first_weight: int) -> None:
        text = f"""
global_defs {{
    lvs_sync_daemon eth1 inst site
}}
vrrp_instance site {{
    interface eth0
    virtual_router_id 51
    priority {150 if node.name == "d1" else 100}
    virtual_ipaddress {{
        {VIP}/24
        {NETWORK.gateway}/24 dev eth1
    }}
}}
virtual_server fwmark 1 {{
    lvs_sched wrr
    lvs_method NAT
    protocol UDP
    persistence_timeout 300
"""
        for server, weight in zip(self.servers, (first_weight, 1)):
            text += f"    real_server {server} 0 {{\n        weight {weight}\n    }}\n"
        (node.directory / "conf").write_text(text + "}\n")

    def drain(self) -> None:
        for node, process in self.processes.items():
            self.write_config(node, first_weight=0)
            process.send(signal.SIGHUP)

    def switch_over(self) -> None:
        next(iter(self.processes.values())).stop()


class Site:
    """Phone N has an address of its own, and calls use its pair of ports for RTP and RTCP."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.phones = {}  # by the phone's number and the port of the service
        self.servers = {}  # by the server's name and its port
        self.contacts = {}  # by a phone's number: its server, and its address there

        cluster["c1"].run(["ip", "route", "add", "local", PHONES, "dev", "lo"])
        for name in "d1", "d2":
            cluster[name].run(["ip", "route", "add", PHONES, "via", cluster["c1"].address()])

        ports = [SIP_PORT, *range(FIRST_RTP_PORT, FIRST_RTP_PORT + 2 * CALLS)]
        for name in "s1", "s2":
            self.servers |= cluster[name].in_namespace(lambda: {(name, port): bound("", port) for port in ports})

    def phone(self, number: int, port: int) -> socket.socket:
        if (number, port) not in self.phones:
            address = f"10.99.{number // 250}.{1 + number % 250}"
            self.phones[number, port] = self.cluster["c1"].in_namespace(lambda: bound(address, port))
        return self.phones[number, port]

    def ask(self, number: int, port: int) -> str | None:
        """Sends a datagram, and returns the server that has answered it from the VIP."""
        phone = self.phone(number, port)
        phone.sendto(b"?", (VIP, port))

        listeners = {self.servers[name, port]: name for name in ("s1", "s2")}
        if not (listener := first_readable(*listeners)):
            return None
        _, sender = listener.recvfrom(100)
        listener.sendto(b"!", sender)
        if port == SIP_PORT:
            self.contacts[number] = listener, sender
        return listeners[listener] if hears_vip(phone) else None

    def make_calls(self) -> list[str | None]:
        """Returns the server of each call."""
        servers = [self.ask(number, SIP_PORT) for number in range(CALLS)]
        for _ in range(5):
            assert [self.ask(number, rtp_port(number)) for number in range(CALLS)] == servers
        return servers

    def count_lost(self, servers: list) -> int:
        """A call goes on if its server gets the audio, a new flow of RTCP, and the BYE."""
        return sum(
            any(self.ask(number, port) != server for port in (rtp_port(number), rtp_port(number) + 1, SIP_PORT))
            for number, server in enumerate(servers)
        )

    def rings(self, number: int) -> bool:
        listener, address = self.contacts[number]
        listener.sendto(b"INVITE", address)
        return hears_vip(self.phone(number, SIP_PORT))

    def wait_for_master(self, name: str) -> None:
        wait_for(lambda: VIP in self.cluster[name].addresses(), 60, f"{name} is master")
        wait_for(lambda: self.ask(2 * CALLS, SIP_PORT), 60, "it serves")

    def instructions_until(self, device: str, direction: str, target: str, seconds: int) -> float:
        """The mean cost of a packet of audio that d1 drops there. Each call sends about 50 in a second."""
        director = self.cluster["d1"]
        director.run(["tc", "qdisc", "add", "dev", device, "clsact"])
        director.run(["tc", "filter", "add", "dev", device, direction, "u32", *ANY_RTP, "action", "drop"])
        packets = [(self.phone(number, rtp_port(number)), (target, rtp_port(number))) for number in range(CALLS)]
        audio = bytes(172)  # 20 ms of G.711

        spent = sent = 0
        for _ in range(50 * seconds):
            began = time.thread_time_ns()
            for phone, to in packets:
                phone.sendto(audio, to)
            spent += time.thread_time_ns() - began
            sent += len(packets)
            time.sleep(0.02)

        counts = director.run(["tc", "-s", "filter", "show", "dev", device, direction]).stdout
        assert int(re.search(r"dropped (\d+)", counts)[1]) == sent, counts
        director.run(["tc", "qdisc", "del", "dev", device, "clsact"])
        return spent / sent

    def close(self) -> None:
        for each in *self.phones.values(), *self.servers.values():
            each.close()


def rtp_port(number: int) -> int:
    return FIRST_RTP_PORT + 2 * number


def bound(address: str, port: int) -> socket.socket:
    made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    made.bind((address, port))
    return made


def first_readable(*sockets) -> socket.socket | None:
    poll = select.poll()
    for each in sockets:
        poll.register(each, select.POLLIN)
    ready = dict(poll.poll(100))
    return next((each for each in sockets if each.fileno() in ready), None)


def hears_vip(phone) -> bool:
    return bool(first_readable(phone)) and phone.recvfrom(100)[1][0] == VIP


@contextmanager
def new_site(kind):
    with Cluster(NETWORK) as cluster:
        site, balancer = Site(cluster), kind(cluster)
        site.wait_for_master("d1")
        yield site, balancer
        site.close()


def cost_of_sending() -> float:
    """The instructions that bring a packet to the ingress of a director without a balancer."""
    with Cluster(NETWORK) as cluster:
        site, target = Site(cluster), cluster["d1"].address()
        cluster["c1"].run(["ping", "-c", "1", target])
        cost = site.instructions_until("eth0", "ingress", target, seconds=2)
        site.close()
    return cost


def measure(kind) -> dict:
    figures = {}
    sending = cost_of_sending()
    with new_site(kind) as (site, balancer):
        servers = site.make_calls()
        figures["share of the busier server, %"] = 100 * max(Counter(servers).values()) / CALLS
        whole = site.instructions_until("eth1", "egress", VIP, seconds=30)  # lvsd samples packets now and then
        figures["instructions for an RTP packet"] = round(whole - sending)
        if kind is Lvsd:
            one, many = (min(balancer.cost_of_adding(ports) for _ in range(3)) for ports in ("30000", "30000-40000"))
            figures["an apply of 10,001 ports, to one of one port"] = round(many / one, 2)

        balancer.drain()
        time.sleep(SYNC_TIME)
        assert {site.ask(CALLS + number, SIP_PORT) for number in range(4)} == {"s2"}
        figures["calls lost in a drain"] = site.count_lost(servers)

    with new_site(kind) as (site, balancer):
        servers = site.make_calls()
        time.sleep(SYNC_TIME)
        balancer.switch_over()
        site.wait_for_master("d2")
        figures["calls lost in a switchover"] = site.count_lost(servers)

    with new_site(kind) as (site, _):
        servers = site.make_calls()
        registered = range(CALLS, CALLS + 100)
        assert all(site.ask(number, SIP_PORT) for number in registered)
        time.sleep(SYNC_TIME)

        site.cluster.isolate("d1")
        site.wait_for_master("d2")
        figures["registered phones that ring after it, %"] = sum(map(site.rings, registered))
        figures["calls lost in a power cut"] = site.count_lost(servers)
    return figures


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    print(json.dumps(measure({"lvsd": Lvsd, "keepalived": Keepalived}[sys.argv[1]])))
