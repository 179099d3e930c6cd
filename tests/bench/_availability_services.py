# SPDX-License-Identifier: GPL-2.0-or-later
"""The services of the benchmark `availability`. A site offers one of them at a time, from the servers s1 and s2."""

import signal
from collections.abc import Callable
from dataclasses import dataclass, replace

from labkit.waiting import wait_for


@dataclass(frozen=True)
class Service:
    port: int
    start: Callable  # starts the programs on s1 and s2
    lvsd: str  # the last keys of the virtual service
    haproxy: str  # the check, in the section `listen`
    monitor: str  # the rule by which HAProxy makes keepalived give up the address
    request: str  # its beginning, which a client may prolong with "x"
    ending: str  # the rest of the request; the server closes after its answer
    answer: str  # the beginning of a good answer


def start_web(*nodes) -> None:
    for node in nodes:
        node.serve("web", "0.0.0.0:80")


def redis_cli(node, *words) -> str:
    return node.run(["redis-cli", "-e", *words]).stdout


def start_redis(node, primary=None) -> None:
    """It loads the data that it has saved at its last stop."""
    role = ["--replicaof", primary.address(), 6379] if primary else []
    node.start("redis", ["redis-server", "--protected-mode", "no", "--repl-diskless-sync-delay", 0, *role])
    wait_for(lambda: redis_cli(node, "ping"), 30, f"Redis on {node.name} answers", 0.1)


def wait_until_replicates(node) -> None:
    wait_for(lambda: "master_link_status:up" in redis_cli(node, "info"), 30, f"{node.name} replicates", 0.2)


def start_redis_pair(primary, replica) -> None:
    for node in (primary, replica):
        (node.directory / "dump.rdb").unlink(missing_ok=True)

    start_redis(primary)
    redis_cli(primary, "set", "x", "x")
    start_redis(replica, primary)
    wait_until_replicates(replica)


def stop_server(node, number: int = signal.SIGTERM) -> None:
    node.processes[-1].stop(number)


def role_check(role: str) -> str:
    """Without min-recv, HAProxy would wait for the text until its timeout."""
    return rf"""option tcp-check
    tcp-check send "info replication\r\n"
    tcp-check expect min-recv 1 string role:{role}"""


WEB = Service(
    port=80,
    start=start_web,
    lvsd='check = { kind = "http", path = "/healthz" }',
    haproxy="option httpchk GET /healthz",
    monitor="monitor fail if { nbsrv(service) eq 0 }",
    request="GET / HTTP/1.0\r\nPadding: ",
    ending="\r\n\r\n",
    answer="HTTP/1.1 200",
)

# lvsd's default scheduler would send all new clients to the server without the busy session, and so avoid a fault of the other one.
ROUND_ROBIN = replace(WEB, lvsd=f'scheduler = "rr"\n{WEB.lvsd}')

# No server has the role during a switch. So keepalived asks only whether HAProxy lives, and the address stays.
WRITES = Service(
    port=6379,
    start=start_redis_pair,
    lvsd='select = "one"\ncheck = { kind = "redis", role = "primary" }',
    haproxy=role_check("master") + "\n    default-server on-marked-down shutdown-sessions",
    monitor="",
    request="SET x x",
    ending="\r\nQUIT\r\n",
    answer="+OK",
)

READS = Service(
    port=6379,
    start=start_redis_pair,
    lvsd='check = { kind = "redis", role = "replica" }',
    haproxy=role_check("slave"),
    monitor="",
    request="EXISTS x x",
    ending="\r\nQUIT\r\n",
    answer=":",
)
