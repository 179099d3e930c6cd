# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of sessions.py that runs in the machine. Its argument is an archive with a data folder of PostgreSQL. Prints one line of JSON."""

import json
import socket
import sys
from pathlib import Path

from labkit import topology
from labkit.cluster import Cluster
from labkit.director import Director
from labkit.keepalived import Keepalived
from labkit.loading import load
from labkit.say import say
from labkit.waiting import NotInTime, wait_for

TESTS = Path(__file__).resolve().parents[1]

host = load(TESTS / "bench/sessions.py")
VIP, S1, S2 = "192.0.2.10", "192.0.2.11", "192.0.2.12"
SESSIONS = 4  # for each database; they are opened before each event
NODES = {"d1": 2, "d2": 3, "s1": 11, "s2": 12, "c1": 200}
LAN = topology.Topology(
    ("lan",),
    tuple(
        topology.Node(name, name[0], (topology.Link("lan", (f"192.0.2.{number}/24",)),))
        for name, number in NODES.items()
    ),
)

# Port 8008 answers on the primary, as Patroni does. So the former primary still takes writes, which is the harder case.
LVSD = f"""
virtual_router.db = {{ interface = "eth0", vrid = 51, priority = PRIORITY, advert_interval = "1s", addresses = ["{VIP}/24"] }}
service_defaults = {{ forward = "fullnat", select = "one" }}
[virtual_service.pg]
address = "{VIP}:5432"
servers = ["{S1}", "{S2}"]
check = {{ kind = "http", port = 8008, path = "/primary", interval = "1s", timeout = "3s", fall = 2 }}
[virtual_service.redis]
address = "{VIP}:6379"
servers = ["{S1}", "{S2}"]
check = {{ kind = "redis", role = "primary", interval = "1s", timeout = "3s", fall = 2 }}
"""
KEEPALIVED = f"vrrp_instance db {{\ninterface eth0\nvirtual_router_id 51\npriority PRIORITY\nvirtual_ipaddress {{\n{VIP}/24\n}}\n}}\n"
HAPROXY = f"""
defaults
    mode tcp
    timeout connect 3s
    timeout check 3s
    timeout client 1h
    timeout server 1h
    default-server check inter 1s fall 2 rise 2 on-marked-down shutdown-sessions
listen pg
    bind :5432
    option httpchk GET /primary
    server s1 {S1}:5432 port 8008
    server s2 {S2}:5432 port 8008
listen redis
    bind :6379
    option tcp-check
    tcp-check send role\\r\\nquit\\r\\n
    tcp-check expect string master
    server s1 {S1}:6379
    server s2 {S2}:6379
"""


def start_lvsd(node, priority: int) -> None:
    Director(node, LVSD.replace("PRIORITY", str(priority))).start()


def start_haproxy(node, priority: int) -> None:
    (node.directory / "haproxy.cfg").write_text(HAPROXY)
    node.start("haproxy", ["haproxy", "-db", "-f", node.directory / "haproxy.cfg"])
    Keepalived(node, KEEPALIVED.replace("PRIORITY", str(priority))).start()


class Story:
    def __init__(self, cluster, data: str):
        self.cluster, self.client = cluster, cluster["c1"]
        self.batches = 0
        cluster.directory.chmod(0o755)
        for name in ("s1", "s2"):
            node = cluster[name]
            own = node.directory / "data"
            node.run(["tar", "-C", node.directory, "-xf", data], timeout=300)
            if name == "s2":
                (own / "standby.signal").touch()
            node.start(
                "postgres",
                [
                    *host.AS_POSTGRES,
                    host.programs() / "postgres",
                    "-D",
                    own,
                    "-k",
                    "",
                    "-h",
                    "*",
                    "-F",
                    "-B",
                    "8MB",
                    "-c",
                    f"primary_conninfo=host={S1}",
                    "-c",
                    "autovacuum=off",
                ],
            )
            node.start(
                "redis",
                [
                    "redis-server",
                    "--protected-mode",
                    "no",
                    "--save",
                    "",
                    *(["--replicaof", S1, "6379"] if name == "s2" else []),
                ],
            )
        self.agent = cluster["s1"].serve("agent", "0.0.0.0:8008")

    def sql(self, address: str, query: str) -> str:
        return self.client.run(
            [host.programs() / "psql", f"host={address} user=postgres connect_timeout=10", "-Atc", query]
        ).stdout.strip()

    def redis(self, address: str) -> socket.socket:
        return self.client.in_namespace(lambda: socket.create_connection((address, 6379), 15))

    @staticmethod
    def writes(session: socket.socket) -> bytes:
        """The first byte of the reply to a write: ":" for done, "-" for an error, none from a broken session."""
        try:
            session.sendall(b"incr counter\r\n")
            return session.recv(200)[:1]
        except OSError:
            return b""

    def wait_served(self, by: str) -> None:
        wait_for(
            lambda: self.sql(VIP, "select inet_server_addr()") == by
            and all(self.writes(self.redis(VIP)) == b":" for _ in range(SESSIONS)),
            120,
            f"only {by} serves",
            0.5,
        )

    def open_sessions(self, server: str = S1):
        """Returns a function that counts the broken ones."""
        self.batches += 1
        name = f"batch{self.batches}"
        self.client.start(
            name,
            [
                host.programs() / "pgbench",
                "-n",
                "-N",
                "-c",
                SESSIONS,
                "-R",
                "4",
                "-T",
                "900",
                f"host={VIP} user=postgres application_name={name}",
            ],
        )

        def busy(since: str) -> int:
            return int(
                self.sql(
                    server,
                    f"select count(*) from pg_stat_activity where application_name = '{name}' "
                    f"and query ilike 'end%' and query_start > '{since}'",
                )
            )

        wait_for(lambda: busy("epoch") == SESSIONS, 60, "pgbench runs", 0.5)
        idle = [self.redis(VIP) for _ in range(SESSIONS)]
        assert all(self.writes(session) == b":" for session in idle)

        def broken() -> tuple[int, int]:
            now = self.sql(server, "select now()")
            try:
                wait_for(lambda: busy(now) == SESSIONS, 15, "each session commits", 0.5)
                working = SESSIONS
            except NotInTime:
                working = busy(now)
            return SESSIONS - working, sum(self.writes(session) == b"" for session in idle)

        return broken

    def wait_master(self, name: str, other: str) -> None:
        wait_for(
            lambda: VIP in self.cluster[name].addresses() - self.cluster[other].addresses(),
            90,
            f"{name} is master",
            0.3,
        )

    def lose_power(self) -> None:
        node = self.cluster["d1"]
        self.cluster.unplug("d1")
        node.kill_all()
        node.run(
            [
                "sh",
                "-c",
                f"ip address del {VIP}/24 dev eth0; ipvsadm --stop-daemon master; ipvsadm --stop-daemon backup; ipvsadm -C",
            ],
            check=False,
        )
        wait_for(lambda: "TCP" not in node.run(["ipvsadm", "-Lnc"]).stdout, 30, "d1 has forgotten its connections", 0.3)

    def run(self, start) -> dict:
        out = {}

        def note(event: str, broken) -> None:
            for database, count in zip(("PostgreSQL", "Redis"), broken()):
                out[f"{event}: broken sessions of {database}"] = f"{count} of {SESSIONS}"
            say(f"{event}: done")

        start(self.cluster["d1"], 150)
        self.wait_master("d1", "d2")
        start(self.cluster["d2"], 100)
        self.wait_served(S1)
        broken = self.open_sessions()
        self.lose_power()
        self.wait_master("d2", "d1")
        note("the master loses power", broken)
        broken = self.open_sessions()
        self.cluster.plug("d1")
        start(self.cluster["d1"], 150)
        self.wait_master("d1", "d2")
        note("it returns and preempts", broken)

        broken = self.open_sessions()
        self.agent.stop()
        self.sql(S2, "select pg_promote()")
        self.cluster["s2"].serve("agent", "0.0.0.0:8008")
        self.cluster["s1"].run(["redis-cli", "replicaof", S2, "6379"])
        self.cluster["s2"].run(["redis-cli", "replicaof", "no", "one"])
        self.wait_served(S2)
        history = "select count(*) from pgbench_history"
        before = int(self.sql(S1, history))
        self.open_sessions(S2)
        note("the primary is switched", broken)
        out["writes on the former primary after the switch"] = int(self.sql(S1, history)) - before
        return out


def main() -> None:
    results = {}
    for name, start in (("lvsd", start_lvsd), ("HAProxy with keepalived", start_haproxy)):
        say(name)
        with Cluster(LAN) as cluster:
            try:
                results[name] = Story(cluster, sys.argv[1]).run(start)
            except Exception:
                print(cluster.logs(), file=sys.stderr)
                raise
    print(json.dumps(results))


main()
