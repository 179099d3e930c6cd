# SPDX-License-Identifier: GPL-2.0-or-later
"""The two machines of test_upgrade.py. Each is a director under systemd. d2 also has the servers and the client, and leads the
story; d1 runs the commands that d2 sends over the cable."""

import json
import re
import socket
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from labkit import topology
from labkit.cluster import Cluster
from labkit.demo import streams
from labkit.paths import ROOT
from labkit.waiting import wait_for
from release._former import VERSION as OLD

NEW = re.search(r"set\(LVSD_VERSION (\S+)\)", (ROOT / "CMakeLists.txt").read_text())[1]
# One wire carries both networks. s1 and s2 use direct routing, and s3 and s4 are behind NAT.
DR_VIP, NAT_VIP, GATEWAY = "10.77.0.100", "10.77.0.101", "10.78.0.1"
DIRECT = topology.dr(directors=0, servers=2)
NETWORK = replace(
    DIRECT,
    nodes=DIRECT.nodes
    + tuple(
        topology.Node(
            f"s{n}", topology.SERVER, (topology.Link("lan", (f"10.78.0.1{n}/24",)),), routes=(f"default via {GATEWAY}",)
        )
        for n in (3, 4)
    ),
)
HOSTS = {"d1": 2, "d2": 3}
COMMANDS = ("10.77.0.2", 7000)
IPVS_ENDS, ROUTE_END = [f"{DR_VIP}:80", f"{NAT_VIP}:80"], f"{DR_VIP}:8080"
PATIENCE_S = 180
# Under emulation a restart takes longer than the default leases.
CONFIG = f"""
global = {{ restart_lease = "60s", proxy_restart_lease = "50s", max_removed_percent = 60, track_self_check = true }}
cluster.key_file = "/etc/lvsd/cluster.key"
[virtual_router.web]
interface = "eth0"
vrid = 51
advert_interval = "2s"
preempt = false
addresses = ["{DR_VIP}/24", "{NAT_VIP}/24", "{GATEWAY}/24"]
[virtual_service.dr]
address = "{DR_VIP}:80"
forward = "dr"
servers = ["10.77.0.11", "10.77.0.12"]
check = {{ kind = "http", interval = "5s", timeout = "4s" }}
[virtual_service.nat]
address = "{NAT_VIP}:80"
forward = "nat"
passive_check = true
servers = ["10.78.0.13", "10.78.0.14"]
check = {{ kind = "tcp", interval = "5s", timeout = "4s" }}
[virtual_service.long-dr]
address = "{DR_VIP}:{streams.PORT}"
forward = "dr"
servers = ["10.77.0.11", "10.77.0.12"]
[virtual_service.long-nat]
address = "{NAT_VIP}:{streams.PORT}"
forward = "nat"
servers = ["10.78.0.13", "10.78.0.14"]
[virtual_service.site]
address = "{ROUTE_END}"
connect_timeout = "10s"
header_timeout = "30s"
routes = [{{ path = "/", servers = ["10.78.0.13:80", "10.78.0.14:80"] }}]
check = {{ kind = "http", interval = "5s", timeout = "4s" }}
"""
COMMANDS_OF_THE_OPERATOR = """lvsctl drain --now dr/10.77.0.12:80 --reason repair; lvsctl drain site/10.78.0.14:80
                              lvsctl weight nat/10.78.0.13:80 7"""
OVERRIDES = {
    ("dr", "10.77.0.12:80", "draining", 0),
    ("site", "10.78.0.14:80", "draining", 0),
    ("nat", "10.78.0.13:80", "weight", 7),
}
ANSWERING = {IPVS_ENDS[0]: {"s1"}, IPVS_ENDS[1]: {"s3", "s4"}, ROUTE_END: {"s3"}}


def run_here(script: str) -> tuple[int, str]:
    """This PATH has the installed programs, not those of the build."""
    done = subprocess.run(
        ["sh", "-ec", script],
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    return done.returncode, done.stdout + (done.stderr if done.returncode != 0 else "")


def run_on_d1(script: str) -> tuple[int, str]:
    with socket.create_connection(COMMANDS) as link:
        link.sendall(json.dumps(script).encode() + b"\n")
        return json.load(link.makefile())


def has_no_open_request(load, since: float) -> bool:
    """Whether a report after this time has found every request ended."""
    pending = 0
    for report in map(json.loads, load.output().split("\n")[:-1]):
        pending += report.get("sent", 0) - report.get("ok", 0) - report.get("failed", 0)
        if pending == 0 and report["t"] > since:
            return True
    return False


class Machine:
    def __init__(self, name: str, folder: Path, run=run_here):
        self.name, self.folder, self.run = name, folder, run
        self.takeovers = 0  # that the story has asked for

    def sh(self, script: str) -> str:
        status, output = self.run(script)
        assert status == 0, f"{self.name}: {script}: status {status}\n{output}"
        return output

    def install_former(self) -> None:
        host = HOSTS[self.name]
        self.sh(
            f"""hostname {self.name}; rm -f /usr/sbin/policy-rc.d; dpkg --no-triggers -i {self.folder}/old.deb
                    install {ROOT}/ipvs/lvsd-ipvs /usr/sbin; modprobe ip_vs; rmmod ip_vs; insmod {self.folder}/old.ko
                    sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
                    ip link set eth0 address 02:00:00:00:00:0{host} up
                    ip address add 10.77.0.{host}/24 dev eth0; ip address add 10.78.0.{host}/24 dev eth0
                    ip -o monitor address > /run/addresses 2>&1 &
                    umask 077; echo {"0123456789abcdef" * 4} > /etc/lvsd/cluster.key"""
        )
        Path("/etc/lvsd/lvsd.toml").write_text(CONFIG)

    def status(self) -> dict:
        return json.loads(self.sh("lvsctl status --json"))

    def address_changes(self) -> str:
        """A plus for each time that the machine got the virtual address, and a minus for each time that it lost it."""
        lines = [line for line in self.sh("cat /run/addresses").splitlines() if f" {DR_VIP}/" in line]
        return re.sub(r"\++", "+", "".join("-" if line.startswith("Deleted") else "+" for line in lines))

    def is_in_order(self) -> bool:
        status = self.status()
        peers = [(peer["state"], peer["ready"], peer["same_config"]) for peer in status["cluster"]["directors"]]
        return peers == [("present", True, True)] and not any(alert["urgent"] for alert in status["daemon"]["alerts"])

    def overrides(self) -> set:
        return {
            (service["name"], server["address"], each["kind"], each["weight"])
            for service in self.status()["services"]
            for server in service["servers"]
            for each in server["overrides"]
        }


class Story:
    def __init__(self, cluster: Cluster, d1: Machine, d2: Machine):
        self.client, self.d1, self.d2 = cluster["c1"], d1, d2
        self.master = d1
        d1.takeovers = 1
        servers = cluster.with_role(topology.SERVER)
        for server in servers:
            server.serve("web", "0.0.0.0:80")
        d1.sh("systemctl start lvsd")
        wait_for(d1.address_changes, PATIENCE_S, "d1 is master", 1)
        d2.sh("systemctl start lvsd")
        self.wait_for_order()
        for director in (d1, d2):
            director.sh(COMMANDS_OF_THE_OPERATOR)
        self.long = [
            streams.Streams(self.client, servers[:2], DR_VIP),
            streams.Streams(self.client, servers[2:], NAT_VIP),
        ]

    def wait_for_order(self) -> None:
        for director in (self.d1, self.d2):
            wait_for(
                director.is_in_order,
                PATIENCE_S,
                f"{director.name} has no urgent alert, and its peer is ready and agrees",
                2,
            )

    def other(self, director: Machine) -> Machine:
        return self.d2 if director is self.d1 else self.d1

    @contextmanager
    def step(self, title: str, moves: bool = False):
        """Short requests run during the step. A failover breaks those in lvsd-proxy, so the route then gets them afterwards."""
        print(f"--- {title}")
        loads = {end: self.start_load(end) for end in IPVS_ENDS + ([] if moves else [ROUTE_END])}
        for each in self.long:
            each.open_pair()
        yield
        if moves:
            self.master = self.other(self.master)
            self.master.takeovers += 1
            wait_for(
                lambda: self.master.address_changes().endswith("+"), PATIENCE_S, f"{self.master.name} is master", 1
            )
        self.wait_for_order()
        if moves:
            loads[ROUTE_END] = self.start_load(ROUTE_END)
        self.check(loads)

    def start_load(self, end: str):
        (self.client.directory / f"{end}.log").unlink(missing_ok=True)
        load = self.client.start(
            end,
            [
                "lab-load",
                "http",
                "--to",
                end,
                "--rate",
                "2",
                "--concurrency",
                "200",
                "--timeout",
                "60s",
                "--report",
                "1100ms",
            ],
        )
        wait_for(lambda: re.search(r'"ok": [1-9]', load.output()), PATIENCE_S, f"{end} answers", 0.5)
        return load

    def check(self, loads: dict) -> None:
        now = time.time()
        for each in self.long:
            wait_for(lambda: each.are_decided(now + 2), PATIENCE_S, "each long connection works or is broken", 1)
            assert [stream.broken for stream in each.broken()] == []
        for end, load in loads.items():
            wait_for(lambda: has_no_open_request(load, now), PATIENCE_S, f"all requests to {end} have ended", 1)
            load.stop(timeout=PATIENCE_S)
            summary = json.loads(load.output().splitlines()[-1])
            print(f"{end}: {summary['ok']} requests, the longest gap was {summary['gap_ms'] / 1000:.1f} s")
            assert summary["failed"] == 0, load.output()
            assert summary["servers"].keys() <= ANSWERING[end], summary
        for director in (self.d1, self.d2):
            assert director.overrides() == OVERRIDES
            changes = "+-" * director.takeovers
            assert director.address_changes() == (
                changes[:-1] if director is self.master else changes
            ), "no other takeover"

    def upgrade(self, director: Machine) -> None:
        with self.step(f"{director.name} gets the package"):
            assert director.status()["daemon"]["version"] == OLD
            director.sh(f"dpkg --no-triggers --force-confold -i {director.folder}/new.deb")
            assert director.status()["daemon"]["version"] == NEW

    def exchange_module(self, director: Machine) -> None:
        with self.step(f"{director.name} gets the module", moves=director is self.master):
            assert director.sh("cat /sys/module/ip_vs/version") == f"lvsd-{OLD}\n"
            director.sh("lvsd-ipvs reload")
            assert director.sh("cat /sys/module/ip_vs/version") == f"lvsd-{NEW}\n"

    def fail_over_and_back(self) -> None:
        for _ in range(2):
            with self.step(f"{self.master.name} hands over", moves=True):
                self.master.sh("lvsctl switchover")

    def play(self) -> None:
        self.upgrade(self.d2)
        self.fail_over_and_back()
        self.upgrade(self.d1)
        self.exchange_module(self.d2)
        self.fail_over_and_back()
        self.exchange_module(self.d1)
        with self.step("d2 hands over", moves=True):
            self.d2.sh("lvsctl switchover")
        self.d1.sh("lvsctl enable dr/10.77.0.12:80")
        wait_for(
            lambda: len(self.d2.overrides()) == len(OVERRIDES) - 1,
            PATIENCE_S,
            "one command ends an old override on both",
            1,
        )
        for director in (self.d1, self.d2):
            assert (
                director.sh("journalctl -q -u lvsd LVSD_EVENT=two-masters; dmesg | grep -E 'WARNING:|BUG:' || true")
                == ""
            )
        print(
            f"none of {sum(len(each.streams) for each in self.long)} long connections broke; the longest pause was "
            f"{max(each.longest_pause_s for each in self.long):.1f} s"
        )


def first(folder: Path) -> None:
    d1 = Machine("d1", folder)
    d1.sh("modprobe virtio_net")
    d1.install_former()
    with socket.create_server(COMMANDS) as listener:
        (folder / "d1-listens").touch()
        while True:
            with listener.accept()[0] as link:
                link.sendall(json.dumps(run_here(json.loads(link.makefile().readline()))).encode())


def second(folder: Path) -> None:
    d1, d2 = Machine("d1", folder, run_on_d1), Machine("d2", folder)
    with Cluster(NETWORK) as cluster:
        bridge = cluster.namespaces[0]
        d2.sh(
            f"""modprobe virtio_net; ip link set eth0 netns {bridge}; ip link add eth0 type veth peer name d2 netns {bridge}
                  for port in eth0 d2; do ip -n {bridge} link set $port master br0 up; done"""
        )
        d2.install_former()
        wait_for((folder / "d1-listens").exists, 600, "d1 takes commands", 1)
        try:
            Story(cluster, d1, d2).play()
        except BaseException:
            for director in (d1, d2):
                print(
                    director.run(
                        "journalctl -u lvsd -o short-precise | tail -n 120; lvsctl status; ipvsadm -Lnc | grep :81"
                    )[1]
                )
            raise


if __name__ == "__main__":
    {"d1": first, "d2": second}[sys.argv[1]](Path(sys.argv[2]))
