# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd serves the clients that HAProxy serves, or the import has a LOOK.

Each generated site has a port and an import of its own. Debian's HAProxy and one lvsd run all sites without a LOOK, before
the same three machines. Each machine has a web server for the clients. The checks ask its Redis, or an agent that reports the
role of that Redis. After each event of a random history, both balancers get a crowd of clients, which fills the servers that
have a limit."""

import csv
import http.client
import json
import random
import selectors
import signal
import socket
from contextlib import ExitStack, suppress
from dataclasses import dataclass

import pytest

from labkit.director import Director
from labkit.waiting import wait_for
from netns import _mirror as mirror
from netns.proxy.test_from_haproxy import HAPROXY, LVSD, NETWORK, Site

LAB = {"size": "full"}

CROWD = 8  # clients; more than the limits of a site admit at once
DEFAULTS = "defaults\n" + "".join(f"timeout {each} 10m\n" for each in ("client", "server")) + "timeout connect 10s\n"


class Machine:
    def __init__(self, site, name: str):
        self.name, self.node = name, site.cluster[name]
        self.certificate = site.folder / "site.pem"
        self.dump = self.node.directory / "dump.rdb"
        self.is_primary = name == "s1"
        self.is_running, self.is_healthy, self.can_save = True, True, True
        self.processes = [site.mirrors[name], self.start_redis()]
        self.apply()

    def start_redis(self):
        process = self.node.start("redis", ["redis-server", "--protected-mode", "no", "--save", "86400 1"])
        wait_for(lambda: "PONG" in self.redis("ping"), 30, f"Redis on {self.name} answers")
        return process

    def redis(self, *words) -> str:
        return self.node.run(["redis-cli", *words]).stdout

    def apply(self) -> None:
        """Makes the agent and Redis agree with the members."""
        if not self.is_running:
            return

        passing = {"/health": self.is_healthy, "/primary": self.is_primary, "/replica": not self.is_primary}
        mirror.set_statuses(self.node, {path: 200 if passes else 503 for path, passes in passing.items()})
        self.redis("replicaof", *(("no", "one") if self.is_primary else ("127.0.0.1", "1")))

    def fail_or_return(self) -> None:
        self.is_running = not self.is_running
        if self.is_running:
            self.processes = [mirror.start(self.node, self.certificate), self.start_redis()]
            self.apply()
            return

        if not self.can_save:
            self.fill_or_free_disk()
        for process in self.processes:
            process.stop(signal.SIGKILL)

    def sicken_or_recover(self) -> None:
        self.is_healthy = not self.is_healthy
        self.apply()

    def fill_or_free_disk(self) -> None:
        """A Redis that cannot save refuses writes and PING, but answers reads."""
        self.can_save = not self.can_save
        if self.can_save:
            self.dump.rmdir()
        else:
            self.dump.unlink(missing_ok=True)
            self.dump.mkdir()

        self.redis("bgsave")
        status = "rdb_last_bgsave_status:" + ("ok" if self.can_save else "err")
        wait_for(lambda: status in self.redis("info", "persistence"), 30, f"Redis on {self.name} has {status}")


def dialogue(*steps: tuple[str, str]) -> str:
    return "option tcp-check\n" + "".join(
        f'tcp-check send "{sent}\\r\\n"\ntcp-check expect string {expected}\n' for sent, expected in steps
    )


PING, QUIT = ("PING", "+PONG"), ("QUIT", "+OK")
IS_MASTER, IS_SLAVE = ("info replication", "role:master"), ("info replication", "role:slave")

# The lines of a check, its port, and whether a running machine passes it.
CHECKS = (
    ("", 8008, lambda machine: True),
    ("option httpchk GET /health", 8008, lambda machine: machine.is_healthy),
    ("option httpchk GET /primary\nhttp-check expect status 200", 8008, lambda machine: machine.is_primary),
    ("option httpchk /primary", 8008, lambda machine: machine.is_primary),
    ("option httpchk /replica", 8008, lambda machine: not machine.is_primary),
    ("option redis-check", 6379, lambda machine: machine.can_save),
    (dialogue(IS_MASTER), 6379, lambda machine: machine.is_primary),
    (dialogue(IS_SLAVE), 6379, lambda machine: not machine.is_primary),
    (dialogue(PING, IS_MASTER, QUIT), 6379, lambda machine: machine.is_primary and machine.can_save),
)
STICKY = ("balance source", "stick-table type ip size 1\nstick on dst")


@dataclass
class Listener:
    port: int
    text: str
    passes: callable

    @property
    def name(self) -> str:
        return f"postgres{self.port}"

    @property
    def is_sticky(self) -> bool:
        return any(each in self.text for each in STICKY)

    @property
    def has_sessions(self) -> bool:
        """An open session would take the place of a client if the servers had a limit."""
        return "mode tcp" in self.text and "maxconn" not in self.text


def random_listener(dice, port: int) -> Listener:
    check, check_port, passes = dice.choice(CHECKS)
    options = ("maxconn 2", "on-marked-down shutdown-sessions", "downinter 500ms")
    lines = [
        f"listen postgres{port}",
        f"bind :{port}",
        dice.choice(("mode tcp", "mode tcp", "mode tcp", "mode http")),
        dice.choice(("", "", "", "balance first", *STICKY)),
        dice.choice(("", "option allbackups")),
        check,
        "timeout queue 1m",
        f"default-server check port {check_port} inter 500ms rise {dice.randint(1, 2)} fall {dice.randint(1, 2)} "
        + " ".join(each for each in options if dice.random() < 0.3),
    ]

    # A second port of a machine is a second way to the same database, such as the one around PgBouncer.
    first_backup = dice.randint(1, 4)
    servers = [(number, server_port) for server_port in dice.choice(([8080], [8080, 8081])) for number in (1, 2, 3)]
    for index, (number, server_port) in enumerate(servers):
        backup = "backup" if index >= first_backup else ""
        lines.append(f"server s{number}-{server_port} 192.0.2.1{number}:{server_port} {backup}")
    return Listener(port, "\n".join(lines) + "\n", passes)


def random_event(dice, machines: list[Machine]) -> str:
    """Lets something happen, and describes it. The primary is the likeliest victim."""
    primary = next(each for each in machines if each.is_primary)
    machine = dice.choice([primary, *machines])
    event = dice.choice(("fail_or_return", "sicken_or_recover", "fill_or_free_disk", "switch", "switch"))
    if not machine.is_running:
        event = "fail_or_return"
    if event != "switch":
        getattr(machine, event)()
        return f"{event} {machine.name}"

    successor = dice.choice([each for each in machines if each is not primary])
    for each in (primary, successor):
        each.is_primary = each is successor
        each.apply()
    return f"switch to {successor.name}"


def send_request(link) -> None:
    with suppress(ConnectionError):
        link.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")


def server_of(link) -> str | None:
    """Reads a response. Returns the name of its server, or None if no server has answered."""
    try:
        response = http.client.HTTPResponse(link)
        response.begin()
        body = response.read()
    except (OSError, http.client.HTTPException):
        return None
    return "{server}-{port}".format(**json.loads(body)) if response.status == 200 else None


class Balancers(Site):
    def start(self, listeners: list[Listener]) -> None:
        """Runs the listeners whose import has no LOOK."""
        imports = [(each, self.translate(DEFAULTS + each.text)) for each in listeners]
        assert {imported.returncode for _, imported in imports} <= {0, 2}
        self.listeners = [each for each, imported in imports if imported.returncode == 0]
        assert len(self.listeners) >= len(listeners) // 2, "too many imports have a LOOK"

        text = "".join(each.text for each in self.listeners)
        self.director = Director(self.cluster["d1"], self.translate(DEFAULTS + text).stdout).start()
        (self.folder / "all.cfg").write_text(
            f"global\nmaxconn 1000\nstats socket {self.folder}/stats\n{DEFAULTS}{text}"
        )
        self.cluster["d2"].start("haproxy", ["haproxy", "-db", "-f", self.folder / "all.cfg"])
        self.sessions = {}  # by balancer, port and server

    def haproxy_has_noticed(self, machines: list[Machine]) -> bool:
        with socket.socket(socket.AF_UNIX) as link:
            link.connect(str(self.folder / "stats"))
            link.sendall(b"show stat\n")
            states = {(row["# pxname"], row["svname"]): row["status"] for row in csv.DictReader(link.makefile())}

        for listener in self.listeners:
            for machine in machines:
                expected = "UP" if machine.is_running and listener.passes(machine) else "DOWN"
                for port in (8080, 8081):
                    assert states.get((listener.name, f"{machine.name}-{port}"), expected) == expected, listener.text
        return True

    def crowd(self, to: str, port: int) -> set:
        """Returns the servers of simultaneous clients. None stands for a client that was not served."""
        with ExitStack() as stack:
            try:
                links = [stack.enter_context(mirror.connect(self.cluster["c1"], to, port)) for _ in range(CROWD)]
            except ConnectionError:
                return {None}

            waiting = stack.enter_context(selectors.DefaultSelector())
            for link in links:
                send_request(link)
                waiting.register(link, selectors.EVENT_READ)

            # A client leaves as soon as it has its response, which makes room for one in the queue.
            servers = set()
            while waiting.get_map():
                ready = waiting.select(20)
                assert ready, f"{to} lets a client wait"
                for key, _ in ready:
                    waiting.unregister(key.fileobj)
                    servers.add(server_of(key.fileobj))
                    key.fileobj.close()
            return servers

    def has_no_server(self, listener: Listener) -> bool:
        """The clients of lvsd then wait for one, so they show nothing."""
        [service] = [each for each in self.director.status()["services"] if each["name"] == listener.name]
        return not any(each["effective_weight"] for each in service["servers"])

    def compare_new_clients(self, listener: Listener) -> None:
        """The two hash differently, so a sticky client may have another server."""

        def agree() -> bool:
            theirs = self.crowd(HAPROXY, listener.port)
            if theirs == {None}:
                return self.has_no_server(listener)

            ours = self.crowd(LVSD, listener.port)
            is_served = None not in ours and len(ours) == len(theirs)
            assert ours == theirs or (listener.is_sticky and is_served and None not in theirs), f"{ours}, not {theirs}"
            return True

        wait_for(agree, 20, f"lvsd uses the servers that HAProxy uses for\n{listener.text}", interval=0.2)

    def compare_sessions(self, listener: Listener) -> None:
        """Tries the open sessions, and then opens one to each server that gets clients."""
        lost = {HAPROXY: set(), LVSD: set()}
        for (to, port, server), link in list(self.sessions.items()):
            if port != listener.port:
                continue
            send_request(link)
            if server_of(link) is None:
                lost[to].add(server)
                self.sessions.pop((to, port, server)).close()

        cut = [server for server in lost[LVSD] if (HAPROXY, listener.port, server) in self.sessions]
        assert not cut, f"only lvsd has closed the sessions on {cut} of\n{listener.text}"

        if self.has_no_server(listener):
            return
        for to in (HAPROXY, LVSD) * CROWD:
            with suppress(ConnectionError):
                link = mirror.connect(self.cluster["c1"], to, listener.port)
                send_request(link)
                server = server_of(link)
                if server is None or self.sessions.setdefault((to, listener.port, server), link) is not link:
                    link.close()


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 12))])
def test_lvsd_serves_the_clients_that_haproxy_serves(make_cluster, seed):
    dice = random.Random(seed)
    balancers = Balancers(make_cluster(NETWORK))
    machines = [Machine(balancers, name) for name in ("s1", "s2", "s3")]
    balancers.start([random_listener(dice, port) for port in range(2000, 2020)])

    history = ["start"]
    for _ in range(16):
        print(f"seed {seed}: {', '.join(history)}")
        wait_for(lambda: balancers.haproxy_has_noticed(machines), 60, "HAProxy has noticed the event", interval=0.2)
        for listener in balancers.listeners:
            balancers.compare_new_clients(listener)
            if listener.has_sessions:
                balancers.compare_sessions(listener)
        history.append(random_event(dice, machines))
