# SPDX-License-Identifier: GPL-2.0-or-later
"""The network and the balancers of databases.py.

    s1, s2, s3   the servers           d1, d2   a pair of lvsd with `forward = "proxy"`
    c1           the clients           h1, h2   HAProxy
    vm           a bridge to the lab's machine, where one lvsd does full NAT on our module; nothing else is emulated
"""

import json
import sys
import time
import tomllib
from contextlib import closing, contextmanager, suppress

from bench._databases_clients import BROKEN, PASSWORD, Writers
from labkit.cluster import Cluster
from labkit.director import make_members
from labkit.guides.networks import lan
from labkit.guides.page import BLOCK, text_of
from labkit.paths import TESTS
from labkit.say import say
from labkit.topology import Link, Node, Topology
from labkit.waiting import NotInTime, wait_for

HOSTS = {"d1": 2, "d2": 3, "h1": 5, "h2": 6, "s1": 11, "s2": 12, "s3": 13, "c1": 200}
NETWORK = Topology(
    ("lan",),
    (*(Node(name, name[0], (lan(number),)) for name, number in HOSTS.items()), Node("vm", "d", (Link("lan", ()),))),
)
MACHINE, FULLNAT_VIP, PROXY_VIP = "192.0.2.4", "192.0.2.9", "192.0.2.10"
SESSIONS = 4
RECOVERY, AFTERMATH = 20, 4  # seconds: the most that an event waits for writes, and the time that it lasts after them
HAPROXY_DEFAULTS = "defaults\n mode tcp\n retries 2\n timeout connect 4s\n timeout check 5s\n timeout client 30m\n timeout server 30m\n"


def checks_in(guide: str, marker: str) -> list[dict]:
    """The checks of the first service in the first block of TOML that has `marker`."""
    table = tomllib.loads(
        next(block for language, block in BLOCK.findall(text_of(guide)) if language == "toml" and marker in block)
    )
    service = next(iter(table["virtual_service"].values())) if "virtual_service" in table else table
    return service.get("checks") or [service["check"]]


def inline_table(table: dict) -> str:
    return "{ " + ", ".join(f"{key} = {json.dumps(value)}" for key, value in table.items()) + " }"


class Site:
    def __init__(self, cluster: Cluster):
        self.cluster, self.client, self.folder = cluster, cluster["c1"], cluster.directory
        self.servers = [cluster[name] for name in ("s1", "s2", "s3")]
        self.paths: dict[str, list[str]] = {}  # for each balancer, the address of each session
        self.session_type = None
        self.rows: list[dict] = []

    def start_lvsd(self, session_type, servers: list, checks: list[dict], keys: str = 'select = "one"') -> None:
        self.session_type = session_type
        password = self.cluster["vm"].directory / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        tables = ", ".join(map(inline_table, checks)).replace("/etc/lvsd/check.password", str(password))

        def config(method: str, vip: str, vrid: int) -> str:
            return (
                f'[virtual_router.db]\ninterface = "eth0"\nvrid = {vrid}\naddresses = ["{vip}/24"]\n'
                f'[virtual_service.db]\naddress = "{vip}:{session_type.PORT}"\nforward = "{method}"\n{keys}\n'
                f"servers = {[each.address() for each in servers]}\nchecks = [{tables}]\n"
            )

        self._start_machine(config("fullnat", FULLNAT_VIP, 52))
        make_members([self.cluster["d1"], self.cluster["d2"]], config("proxy", PROXY_VIP, 51))
        self.paths["lvsd, proxy"] = [PROXY_VIP] * SESSIONS

    def _start_machine(self, config: str) -> None:
        node = self.cluster["vm"]
        inner, outer, file = (node.directory / name for name in ("inner", "outer", "lvsd.toml"))
        file.write_text(config)
        node.run(
            [
                "sh",
                "-ec",
                "ip link add br0 up type bridge; ip tuntap add tap0 mode tap; ip link set tap0 up master br0;"
                "ip link set eth0 master br0",
            ]
        )
        script = (
            f"modprobe virtio_net; ip link set eth0 up; ip address add {MACHINE}/24 dev eth0; sysctl -q net.ipv4.ip_forward=1;"
            f"echo booted; exec lvsd --config {file} --socket /run/lvsd.sock --state-dir /run/lvsd-state"
        )
        machine = node.start(
            "lvsd",
            [
                TESTS / "lab",
                "run",
                "--ipvs",
                "bundled",
                "--cpus",
                "1",
                "--cable",
                inner,
                outer,
                "--rw",
                node.directory,
                "--",
                "sh",
                "-ec",
                script,
            ],
        )
        wait_for(lambda: "booted" in machine.output(), 180, "the machine has booted", interval=0.1)
        node.start(
            "cable", ["socat", "TUN,tun-name=tap0,tun-type=tap,iff-no-pi,iff-up", f"UNIX-SENDTO:{inner},bind={outer}"]
        )
        self.paths["lvsd, full NAT"] = [FULLNAT_VIP] * SESSIONS

    def start_haproxy(self, lines: str, name: str = "HAProxy", host: str = "h1") -> None:
        """`lines` continue a section `listen`."""
        node = self.cluster[host]
        (node.directory / "haproxy.cfg").write_text(
            f"{HAPROXY_DEFAULTS}listen db\n bind :{self.session_type.PORT}\n{lines}\n"
        )
        node.start("haproxy", ["haproxy", "-db", "-f", "haproxy.cfg"])
        self.paths[name] = [node.address()] * SESSIONS
        time.sleep(AFTERMATH)  # HAProxy uses every server until its first check

    def connect(self, address: str):
        return self.client.in_namespace(lambda: self.session_type(address))

    @contextmanager
    def event(self, name: str, primary):
        """Adds a row for each balancer, about the time of the block and the recovery. primary() is the node that has the data afterwards."""
        writers = {path: Writers(self.client, self.session_type, addresses) for path, addresses in self.paths.items()}
        for path, each in writers.items():
            wait_for(each.work, 120, f"the sessions through {path} work")
        say(name)
        begin = time.monotonic()
        yield
        with suppress(NotInTime):
            wait_for(lambda: all(each.work() for each in writers.values()), RECOVERY, "all sessions work again")
        time.sleep(AFTERMATH)
        end = time.monotonic()
        for each in writers.values():
            each.stopped.set()
        time.sleep(1)  # the last writes reach the other nodes
        with closing(self.connect(primary().address())) as session:
            kept = session.numbers()
        self.rows += [
            {"event": name, "through": path, **each.figures(begin, end, kept)} for path, each in writers.items()
        ]

    def fill(self, addresses: list[str], seconds: float) -> None:
        """Takes every connection that is free or becomes free, for that long after the server was first full."""
        held, end = [], None
        while end is None or time.monotonic() < end:
            for address in addresses:
                try:
                    held.append(self.connect(address))
                except BROKEN:
                    end = end or time.monotonic() + seconds
                    time.sleep(0.1)
        for session in held:
            session.close()

    def cut_off(self, server) -> None:
        """The packets between it and the other servers vanish. The balancers still reach it."""
        for other in set(self.servers) - {server}:
            for sender, receiver in ((server, other), (other, server)):
                sender.run(
                    ["ip", "neighbour", "replace", receiver.address(), "lladdr", "02:00:00:00:00:99", "dev", "eth0"]
                )


@contextmanager
def open_site():
    with Cluster(NETWORK) as cluster:
        try:
            yield Site(cluster)
        except Exception:
            print(cluster.logs(), file=sys.stderr)
            raise
