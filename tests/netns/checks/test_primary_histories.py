# SPDX-License-Identifier: GPL-2.0-or-later
"""Random histories of three real PostgreSQL or Redis servers behind lvsd, with HAProxy beside it.

The test knows which server has every write. Clients of lvsd never reach another primary, and they reach that one within 5 s.
Where the servers cannot show which one it is, an alert must name the remedy. That is so if a director starts before two
primaries of one history, and if the disk of Redis moves to a host that is deposed.
Each history prints where HAProxy has sent its clients."""

import random
import re
import shutil
import signal
from collections import Counter
from pathlib import Path

import pytest

from _databases import AS_POSTGRES
from _servers import own
from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"size": "full"}

EVENTS = 5
LVSD, HAPROXY = "10.77.0.2", "10.77.0.3"


class Server:
    """One host. `role` is "primary", "replica", or None while it does not run."""

    def __init__(self, node, folder: Path):
        self.node, self.address = node, node.address()
        self.data = folder / node.name
        self.process, self.role = None, None

    def stop(self, how) -> None:
        if self.role:
            self.process.stop(how)
        self.role = None

    def erase(self) -> None:
        self.stop(self.CRASH)
        shutil.rmtree(self.data, ignore_errors=True)


class Postgres(Server):
    PORT, SHUTDOWN, CRASH = 5432, signal.SIGINT, signal.SIGQUIT
    CHECK = 'kind = "postgres", user = "postgres"'
    # The start of a session, a query for the role, and the row "f".
    HAPROXY_CHECK = (
        "tcp-check send-binary " + b"\0\0\0\x17\0\3\0\0user\0postgres\0\0".hex(),
        "tcp-check send-binary " + b"Q\0\0\0\x1fselect pg_is_in_recovery()\0X\0\0\0\4".hex(),
        "tcp-check expect binary 00010000000166",
    )

    @staticmethod
    def program(name: str) -> list:
        return [*AS_POSTGRES, max(Path("/usr/lib/postgresql").glob("*/bin")) / name]

    @staticmethod
    def ask(node, address: str, sql: str = "select inet_server_addr()") -> str:
        return node.run(["psql", "-h", address, "-U", "postgres", "-Atc", sql], check=False).stdout.strip()

    def sql(self, text: str) -> str:
        return self.ask(self.node, self.address, text)

    def start(self, role: str = "primary") -> None:
        settings = ["-h", "*", "-k", "", "-F", "-c", "shared_buffers=1MB", "-c", "wal_retrieve_retry_interval=100"]
        self.process = self.node.start("postgres", [*self.program("postgres"), "-D", self.data, *settings])
        self.role = role
        wait_for(lambda: self.sql("select 1"), 60, f"{self.node.name} answers", interval=0.1)

    def install(self) -> None:
        self.erase()
        own(self.data, "postgres").chmod(0o700)
        self.node.run([*self.program("initdb"), "-N", "--locale=C", "--wal-segsize=1", "-D", self.data], cwd="/")
        (self.data / "pg_hba.conf").write_text("host all,replication all all trust\n")
        self.start()

    def follow(self, primary) -> None:
        self.erase()
        own(self.data, "postgres").chmod(0o700)
        copy = ["-h", primary.address, "-D", self.data, "-R", "-N", "-c", "fast"]
        self.node.run([*self.program("pg_basebackup"), *copy], cwd="/")
        self.start("replica")

    def promote(self) -> None:
        self.sql("select pg_promote()")
        self.role = "primary"

    def write(self, number: int) -> None:
        assert self.sql(f"create table t{number} ()") == "CREATE TABLE"

    def has(self, number: int) -> bool:
        return self.sql(f"select count(*) from t{number}") == "0"


class Redis(Server):
    PORT, SHUTDOWN, CRASH = 6379, signal.SIGTERM, signal.SIGKILL
    CHECK = 'kind = "redis"'
    HAPROXY_CHECK = ("tcp-check send info\\ replication\\r\\n", "tcp-check expect string role:master")

    @staticmethod
    def ask(node, address: str) -> str:
        found = re.search(
            r"laddr=([\d.]+)", node.run(["redis-cli", "-h", address, "client", "info"], check=False).stdout
        )
        return found[1] if found else ""

    def command(self, *words) -> str:
        return self.node.run(["redis-cli", *words], check=False).stdout.strip()

    def start(self, role: str = "primary", *more) -> None:
        self.data.mkdir(exist_ok=True)
        settings = ["--protected-mode", "no", "--appendonly", "yes", "--repl-diskless-sync-delay", "0"]
        self.process = self.node.start("redis", ["redis-server", "--dir", self.data, *settings, *more])
        self.role = role
        wait_for(lambda: self.command("ping") == "PONG", 60, f"{self.node.name} answers", interval=0.05)

    def install(self) -> None:
        self.erase()
        self.start()

    def follow(self, primary) -> None:
        self.erase()
        self.start("replica", "--replicaof", primary.address, "6379")

        # Redis writes its log anew after the first copy, and cannot stop or restart on its data until that is done.
        ready = ("master_link_status:up", "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")
        wait_for(lambda: all(each in self.command("info") for each in ready), 60, "the copy is whole", interval=0.1)

    def promote(self) -> None:
        self.command("replicaof", "no", "one")
        self.role = "primary"

    def write(self, number: int) -> None:
        assert self.command("set", f"t{number}", "1") == "OK"

    def has(self, number: int) -> bool:
        return self.command("get", f"t{number}") == "1"


class History:
    def __init__(self, cluster, kind, seed: int):
        self.dice, self.kind, self.client = random.Random(seed), kind, cluster["c1"]
        folder = cluster["s1"].directory.parent
        self.servers = [kind(cluster[name], folder) for name in ("s1", "s2", "s3")]
        self.primary = self.dice.choice(self.servers)
        self.writes = 0
        self.of_haproxy = Counter()

        self.primary.install()
        self.write()
        self.director = Director(cluster["d1"], self.lvsd_config()).start()
        (folder / "haproxy.cfg").write_text(self.haproxy_config())
        cluster["d2"].start("haproxy", ["haproxy", "-db", "-f", folder / "haproxy.cfg"])

    def lvsd_config(self) -> str:
        return (
            f'[virtual_service.db]\naddress = "{LVSD}:{self.kind.PORT}"\nforward = "proxy"\nselect = "one"\n'
            f'queue_timeout = "1s"\nservers = {[each.address for each in self.servers]}\n'
            f'check = {{ {self.kind.CHECK}, role = "primary", interval = "200ms", timeout = "10s", fall = 2 }}\n'
        )

    def haproxy_config(self) -> str:
        timeouts = [f"timeout {each} 10s" for each in ("connect", "client", "server", "check")]
        servers = [f"server {each.node.name} {each.address}:{self.kind.PORT} backup" for each in self.servers]
        lines = ["listen db", f"bind :{self.kind.PORT}", "retries 0", "option tcp-check", *self.kind.HAPROXY_CHECK]
        return "\n".join([*lines, *timeouts, "default-server check inter 200ms fall 2 rise 1", *servers, ""])

    # ---- the rules ----

    def write(self) -> None:
        self.writes += 1
        self.primary.write(self.writes)

    def reaches_primary(self) -> bool:
        """A former primary can return as a replica before a check has missed it. That one takes no write."""
        server = self.kind.ask(self.client, LVSD)
        wrong = [each.address for each in self.servers if each.role == "primary" and each is not self.primary]
        if server in wrong:
            pytest.fail(f"a client has reached {server}, and the primary is {self.primary.address}")
        return server == self.primary.address

    def wait_for_checks(self) -> None:
        """Waits until lvsd knows which servers run and which say that they are the primary."""

        def states() -> list:
            servers = self.director.status()["services"][0]["servers"]
            return [(each["state"] != "down", each["checks"][0]["state"] == "up") for each in servers]

        expected = [(each.role is not None, each.role == "primary") for each in self.servers]
        wait_for(lambda: states() == expected, 30, "lvsd has checked all servers", interval=0.1)
        self.reaches_primary()

    def assert_served(self) -> None:
        wait_for(self.reaches_primary, 5, "a client reaches the primary", interval=0.1)
        self.wait_for_checks()
        assert self.primary.has(self.writes)
        assert not self.alerts("data-loss")

        server = wait_for(lambda: self.kind.ask(self.client, HAPROXY), 30, "HAProxy has a server", interval=0.1)
        self.of_haproxy["right" if server == self.primary.address else "wrong"] += 1

    def alerts(self, kind: str) -> list:
        return [each for each in self.director.status()["daemon"]["alerts"] if each["kind"] == kind]

    # ---- the events ----

    def other(self) -> Server:
        return self.dice.choice([each for each in self.servers if each is not self.primary])

    def new_replica(self) -> Server:
        replica = self.other()
        replica.follow(self.primary)
        self.write()
        wait_for(lambda: replica.has(self.writes), 60, "the replica has the write", interval=0.1)
        return replica

    def hand_over(self, successor: Server, how) -> Server:
        """Returns the former primary."""
        former = self.primary
        former.stop(how)
        self.primary = successor
        successor.promote()
        return former

    def switch_over(self) -> None:
        self.hand_over(self.new_replica(), self.kind.SHUTDOWN).follow(self.primary)

    def fail_over(self) -> None:
        former = self.hand_over(self.new_replica(), self.kind.CRASH)
        self.assert_served()
        self.write()
        former.start()

    def restart(self) -> None:
        self.primary.stop(self.dice.choice([self.kind.SHUTDOWN, self.kind.CRASH]))
        self.wait_for_checks()
        self.primary.start()

    def reinstall(self) -> None:
        self.other().install()
        self.restart()

    def move_disk(self) -> None:
        former, successor = self.primary, self.other()
        successor.erase()
        self.wait_for_checks()

        former.stop(self.kind.SHUTDOWN)
        former.data.rename(successor.data)
        self.primary = successor
        successor.start()
        self.wait_for_checks()

        if self.kind is Redis and any(successor.address in each["command"] for each in self.alerts("deposed")):
            reinstate = ["enable", "--reinstate", f"db/{successor.address}:{Redis.PORT}"]
            self.director.node.run(["lvsctl", "--socket", self.director.socket, *reinstate])

    def switch_over_unwatched(self) -> None:
        self.director.stop()
        self.switch_over()
        self.director.start()

    def fail_over_unwatched(self) -> None:
        """Redis takes a new ID when its first replica comes, so lvsd must have seen that one."""
        if self.kind is Redis:
            successor = self.new_replica()
            self.wait_for_checks()
            self.director.stop()
        else:
            self.director.stop()
            successor = self.new_replica()

        former = self.hand_over(successor, self.kind.CRASH)
        former.start()
        self.director.start()
        self.wait_for_checks()

        assert self.alerts("two-primaries")
        former.stop(self.kind.SHUTDOWN)

    def run(self) -> None:
        events = [self.switch_over, self.fail_over, self.restart, self.reinstall, self.move_disk]
        events += [self.switch_over_unwatched, self.fail_over_unwatched]
        self.assert_served()
        for event in self.dice.choices(events, k=EVENTS):
            print(event.__name__, "from", self.primary.node.name)
            event()
            self.assert_served()
            self.write()
        print("HAProxy:", dict(self.of_haproxy))


@pytest.mark.timeout(300)
@pytest.mark.parametrize("kind", [Postgres, Redis])
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 20))])
def test_clients_reach_the_server_that_has_every_write(make_cluster, kind, seed):
    History(make_cluster(topology.dr(directors=2, servers=3, clients=1)), kind, seed).run()
