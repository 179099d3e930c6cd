# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks of roles against Debian's databases, the PROXY header of checks, and the commands that alerts suggest."""

import json
import socket
import threading
from pathlib import Path

import pytest

import _databases
from labkit import topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

LAB = {"size": "full"}

folder = load(Path(__file__).with_name("test_check_servers.py")).folder
SECRET, NEXT_SECRET = "first pa$$,word", "second-password"


@pytest.fixture
def cluster(make_cluster):
    made = make_cluster(topology.dr(directors=1, servers=2, clients=0))
    made["d1"].run(["ip", "-batch", "-"], input="".join(f"address add 198.51.100.{n} dev lo\n" for n in range(1, 10)))
    return made


def services(port: int, checks: dict[str, str], more: str = "") -> str:
    """A name that begins with "one" has `select = "one"`. They use the proxy, because this kernel may lack IPVS."""
    return "".join(
        f'[virtual_service.{name}]\naddress = "198.51.100.{number}:{port}"\nservers = ["10.77.0.11", "10.77.0.12"]\n'
        f'forward = "proxy"\nselect = "{"one" if name.startswith("one") else "all"}"\n'
        f'check = {{ {check}, interval = "300ms", timeout = "10s", fall = 2{more} }}\n'
        for number, (name, check) in enumerate(checks.items(), 1)
    )


def wait_states(director, **wanted) -> None:
    """By service: its state and the states of its servers, as in "up: up standby"."""

    def has_them():
        shown = {each["name"]: each for each in director.status()["services"] if each["name"] in wanted}
        states = {
            name: f'{each["state"]}: ' + " ".join(server["state"] for server in each["servers"])
            for name, each in shown.items()
        }
        assert states == wanted, (states, [server["reason"] for each in shown.values() for server in each["servers"]])
        return True

    wait_for(has_them, 30, f"the states are {wanted}", interval=0.1)


def alerts(director, *kinds) -> list[dict]:
    return [each for each in director.status()["daemon"]["alerts"] if each["kind"] in kinds]


def repeat(director, server: str):
    """Runs the command that the alert of this server suggests."""
    command = next(each["command"] for each in alerts(director, "server-down") if server in each["summary"])
    return command, director.node.run(["sh", "-c", command], check=False)


def password_in(node, password: str) -> str:
    (path := node.directory / "check.password").write_text(password + "\n")
    return f', password_file = "{path}"'


def test_postgres_and_a_promotion(folder, cluster):
    s1, s2, node = cluster["s1"], cluster["s2"], cluster["d1"]
    primary, _ = _databases.postgres(folder, s1, s2, "host all old all md5\nhost all trusted all trust\n")
    _databases.psql(
        s1,
        f"create role lvsd login password '{SECRET}'; create role trusted login; "
        f"set password_encryption = md5; create role old login password '{SECRET}'",
    )
    login = 'kind = "postgres", role = "{}", user = "{}"'.format
    text = services(
        5432,
        {"one": login("primary", "lvsd"), "md5": login("primary", "old"), "replicas": login("replica", "trusted")},
        password_in(node, SECRET) + ", reveal_password = true",
    )
    director = Director(node, text).start()
    wait_states(director, one="up: up standby", md5="up: up standby", replicas="up: standby up")
    assert not alerts(director, "server-down", "service-down", "two-primaries")

    _databases.psql(s1, f"alter role lvsd password '{NEXT_SECRET}'")
    wait_for(
        lambda: "a new login got error 28P01" in json.dumps(director.status()), 30, "the refusal is shown", interval=0.3
    )
    wait_states(director, one="up: up standby")
    command = f"lvsctl --socket {director.socket} run-check one/10.77.0.11:5432"
    done = node.run(["sh", "-c", command], check=False)
    assert done.returncode == 1 and "password authentication failed" in done.stderr, done
    password_in(node, NEXT_SECRET)
    assert node.run(["sh", "-c", command]).stdout == "postgres check of 10.77.0.11:5432 passed: is primary\n"
    lvsctl = ["lvsctl", "--socket", director.socket]
    shown = [
        node.run(words, check=False).stdout
        for words in (
            [*lvsctl, "plan"],
            [*lvsctl, "plan", "--json"],
            [*lvsctl, "status", "--all"],
            ["lvsd", "--print-effective", "--config", director.config],
        )
    ]
    assert all(shown)
    node.run([*lvsctl, "apply", "--force"])  # the account for md5 still has the old password
    wait_states(director, one="up: up standby")
    shown += [json.dumps(director.status()), director.log(), (director.state / "handoff").read_text("latin-1")]
    assert not [each for each in shown if SECRET in each or NEXT_SECRET in each]

    _databases.psql(s2, "select pg_promote()")
    assert "of one" in wait_for(lambda: alerts(director, "two-primaries"), 30, "both are primary")[0]["summary"]
    wait_states(director, one="degraded: up standby")
    primary.stop(timeout=60)
    wait_states(director, one="degraded: down up")
    assert not alerts(director, "two-primaries")


def test_redis_and_replicaof(folder, cluster):
    s1, s2, node = cluster["s1"], cluster["s2"], cluster["d1"]
    _databases.redis(folder, s1, s2, SECRET)
    cli = ["redis-cli", "-a", SECRET]
    for server in (s1, s2):
        server.run([*cli, "acl", "setuser", "lvsd", "on", f">{SECRET}", "+ping", "+role"])
    role, password = 'kind = "redis", role = "primary"', password_in(node, SECRET)
    director = Director(
        node, services(6379, {"one": role + password, "one_user": f'{role}, user = "lvsd"{password}', "without": role})
    ).start()
    wait_states(director, one="up: up standby", one_user="up: up standby", without="down: down down")
    assert "add `password_file`" in repeat(director, "10.77.0.11:6379 of without")[1].stderr
    s1.run([*cli, "replicaof", s2.address(), "6379"])
    s2.run([*cli, "replicaof", "no", "one"])
    wait_states(director, one="up: standby up", one_user="up: standby up")
    assert not [
        line
        for line in director.log().splitlines()
        if " is down" in line and "service=one " in line and "server=" in line
    ]


@pytest.mark.long
def test_mariadb_and_galera(folder, cluster):
    s1, s2, node = cluster["s1"], cluster["s2"], cluster["d1"]
    _databases.galera(folder, [s1, s2])
    _databases.mariadb(folder, s1, f"create user lvsd identified by '{SECRET}'")
    _databases.mariadb(folder, s1, "set global read_only = on")
    checks = {"one_role": 'kind = "mysql", role = "primary"', "one": 'kind = "mysql", galera = true'}
    director = Director(node, services(3306, checks, password_in(node, SECRET))).start()
    wait_states(director, one_role="up: standby up", one="up: up standby")
    _databases.mariadb(folder, s1, "set global wsrep_desync = on")
    wait_states(director, one="degraded: down up")
    assert "wsrep_local_state is 2" in repeat(director, "10.77.0.11:3306 of one")[1].stderr
    _databases.mariadb(folder, s1, "set global wsrep_desync = off")
    wait_states(director, one="up: standby up")


def first_segments(node, port: int) -> list:
    """A server that answers 404. The list gets the client and the first segment of each connection."""
    listener, seen = node.in_namespace(lambda: socket.create_server(("0.0.0.0", port))), []

    def serve():
        while True:
            peer, client = listener.accept()
            with peer:
                try:
                    seen.append((client, peer.recv(4096)))
                    peer.sendall(b"HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n")
                except OSError:
                    pass

    threading.Thread(target=serve, daemon=True).start()
    return seen


LOCAL = b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0"


def test_checks_and_suggested_commands_send_the_same(cluster):
    """Each check runs once, so later connections are those of the command."""
    checks = {
        81: 'kind = "http", path = "/a?b=\'c\'&d", host = "example.org"',
        82: 'kind = "http", path = "/a", headers = ["Authorization: token"], proxy_protocol = "v1"',
        83: 'kind = "tcp", send = "token", expect = "other", proxy_protocol = "v2"',
        84: 'kind = "tls", server_name = "example.org", proxy_protocol = "v2"',
    }
    seen = {port: first_segments(cluster["s1"], port) for port in (*checks, 85, 86)}
    text = "".join(
        f'[virtual_service.s{port}]\naddress = "198.51.100.1:{port}"\nforward = "nat"\nservers = ["10.77.0.11"]\n'
        f'check = {{ {check}, interval = "1d", timeout = "10s" }}\n'
        for port, check in checks.items()
    )
    text += (
        '[virtual_service.routes]\naddress = "10.77.0.2:85"\nproxy_protocol = "v2"\nroutes = [{ servers = ["10.77.0.11"] }]\n'
        'checks = [{ kind = "tcp", close = "fin" }, { kind = "http", port = 86, status = 404 }]\n'
    )
    director = Director(cluster["d1"], text).start()
    wait_for(
        lambda: len(alerts(director, "server-down")) == len(checks) and seen[85] and seen[86], 30, "all checks have run"
    )
    for port in checks:
        command, done = repeat(director, f"10.77.0.11:{port}")
        assert "token" not in command and len(seen[port]) >= 2, (command, done)
    for _, request in seen[81]:
        assert request.startswith(b"GET /a?b='c'&d HTTP/1.1\r\n") and b"Host: example.org\r\n" in request
    for (_, port), request in seen[82][:2]:
        assert (
            request.startswith(b"PROXY TCP4 10.77.0.2 10.77.0.11 %d 82\r\nGET /a " % port)
            and b"Authorization: token" in request
        )
    assert {segment for _, segment in seen[83] if segment} == {LOCAL + b"token"}
    assert all(hello.startswith(LOCAL + b"\x16\3") and b"example.org" in hello for _, hello in seen[84][:2])
    assert seen[85][0][1] == LOCAL and seen[86][0][1].startswith(b"GET / ")


@pytest.mark.parametrize(
    "keys, complaint",
    [
        ("failback = true", "`failback` has no effect without"),
        ('select = "one"\npanic_threshold = 50', "`panic_threshold` would use several servers"),
        ('select = "one"\nroutes = [{ servers = ["10.0.0.1"] }]', "and `routes` cannot be used together"),
        ('select = "one"\n[global]\nexpire_nodest_conn = false', "cannot close sessions"),
        ('check = { kind = "udp", proxy_protocol = "v1" }', "needs a check that speaks TCP"),
        ('check = { kind = "redis", password_file = "/etc/passwd" }', "password_file must have one line"),
    ],
)
def test_contradictions_are_refused(cluster, keys, complaint):
    director = Director(cluster["d1"], f'[virtual_service.db]\naddress = "198.51.100.1:1"\n{keys}\n')
    done = director.node.run(["lvsd", "--check", "--config", director.config], check=False)
    assert done.returncode == 1 and complaint in done.stderr, done.stderr
