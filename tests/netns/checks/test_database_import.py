# SPDX-License-Identifier: GPL-2.0-or-later
"""An imported haproxy.cfg follows the primary of real Patroni and of real Sentinels, and a healthy cluster has no alert.
Its checks pass the real servers that pass those of HAProxy."""

import csv
import socket
import sys
from pathlib import Path

import pytest

import _databases
import _servers
from labkit import topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for
from netns._tls import self_signed

LAB = {"size": "full"}

folder = load(Path(__file__).with_name("test_check_servers.py")).folder


@pytest.fixture
def nodes(make_cluster):
    cluster = make_cluster(topology.one_armed(directors=1, clients=0))
    return [cluster[name] for name in ("d1", "s1", "s2", "s3")]


def imported(node, text: str):
    file = node.directory / "haproxy.cfg"
    file.write_text(
        f"defaults\n mode tcp\n timeout connect 4s\n timeout check 5s\n default-server check inter 500\n{text}"
    )
    node.run(["haproxy", "-c", "-f", file])
    return node.run(["lvsctl", "import", file], check=False)


def servers(port: int, *nodes) -> str:
    return "".join(f" server {node.name} {node.address()}:{port}\n" for node in nodes)


def wait_roles(director, service: str, port: int, up, standby) -> None:
    director.wait_servers(service, {f"{up.address()}:{port}": "up", f"{standby.address()}:{port}": "standby"}, 90)
    wait_for(lambda: director.status()["daemon"]["alerts"] == [], 90, "there is no alert")


@pytest.mark.timeout(300)
def test_patroni(folder, nodes):
    d1, s1, s2, s3 = nodes
    _databases.etcd(s3)
    _databases.patroni(folder, [s1, s2], s3)
    result = imported(
        d1,
        "".join(
            f"listen {name}\n bind :{port}\n option httpchk {path}\n default-server port 8008\n{servers(5432, s1, s2)}"
            for name, port, path in (("write", 5432, ""), ("read", 5433, "/async"))
        ),
    )
    assert result.returncode == 0, result.stderr
    director = Director(d1, result.stdout).start()
    wait_roles(director, "write", 5432, s1, s2)
    _databases.switchover(s1, s2)
    wait_roles(director, "write", 5432, s2, s1)
    wait_roles(director, "read", 5432, s1, s2)
    assert _databases.psql(d1, "select inet_server_addr()") == s2.address()


@pytest.mark.timeout(300)
def test_sentinels_with_a_login(folder, nodes):
    d1, s1, s2, s3 = nodes
    _databases.redis(folder, s1, s2)
    _databases.sentinels([s1, s2, s3], s1)

    def dialogue(*steps) -> str:
        return " option tcp-check\n" + "".join(
            f' tcp-check send "{sent}\\r\\n"\n tcp-check expect rstring {got}\n' for sent, got in steps
        )

    text = (
        "listen redis\n bind :6379\n"
        + servers(6379, s1, s2)
        + dialogue(("AUTH watcher hidden", "OK"), ("info replication", "role:master"))
    )
    for node in (s1, s2):
        node.run(["redis-cli", "acl", "setuser", "watcher", "on", ">hidden", "+ping", "+role"])
        node.run(["redis-cli", "acl", "setuser", "default", "-role"])
        text += f" use-server {node.name} if {{ nbsrv(names_{node.name}) ge 2 }}\n"
    for node in (s1, s2):
        text += (
            f"backend names_{node.name}\n"
            + dialogue(("SENTINEL master main", node.address()))
            + servers(26379, s1, s2, s3)
        )
    result = imported(d1, text)
    assert result.returncode == 2 and "into /etc/lvsd/redis.password" in result.stderr
    assert "hidden" not in result.stdout + result.stderr
    (d1.directory / "redis.password").touch(0o600)
    (d1.directory / "redis.password").write_text("hidden\n")
    director = Director(d1, result.stdout.replace("/etc/lvsd", str(d1.directory))).start()
    wait_roles(director, "redis", 6379, s1, s2)
    wait_for(
        lambda: s3.run(["redis-cli", "-p", "26379", "sentinel", "failover", "main"]).stdout == "OK\n",
        60,
        "the failover begins",
        0.5,
    )
    wait_roles(director, "redis", 6379, s2, s1)
    assert d1.run(["redis-cli", "set", "a", "b"]).stdout == "OK\n"


def passes_in_haproxy(stats: Path, backend: str) -> bool | None:
    """Returns the result of the last check of the backend's only server, or None before the first one."""
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(str(stats))
        link.sendall(f"show stat {backend} 4 -1\n".encode())
        result = next(csv.DictReader(link.makefile()))["check_status"]
    return None if "INI" in result else result.endswith("OK")


# An `option`, the port of its check, and whether the server passes.
OPTIONS = (
    ("pgsql-check user watcher", 5432, True),
    ("pgsql-check user trusted", 5432, True),
    ("pgsql-check user stranger", 5432, False),
    ("mysql-check", 3306, True),
    ("mysql-check user haproxy", 3306, True),
    ("mysql-check user stranger", 3306, False),
    ("mysql-check", 6379, False),
    ("redis-check", 6379, True),
    ("redis-check", 3306, False),
    ("ldap-check", 389, True),
    ("smtpchk", 2525, True),
    ("smtpchk EHLO example.org", 2525, True),
    ("ssl-hello-chk", 8443, True),
    ("ssl-hello-chk", 6379, False),
)


@pytest.mark.timeout(300)
def test_each_option_passes_the_servers_that_it_passes_in_haproxy(folder, nodes):
    """No user has the database postgres, MariaDB has no account lvsd, and the TLS server wants a client certificate."""
    d1, s1, s2, _ = nodes
    for start in (_servers.mysql, _servers.postgres, _servers.redis, _servers.ldap):
        start(s1, folder)
    s1.start("smtp", [sys.executable, "-m", "aiosmtpd", "-n", "-l", "0.0.0.0:2525"])
    certificate = self_signed(folder / "server.pem", "DNS:example.org")
    s1.start("tls", f"openssl s_server -accept 8443 -www -tls1_2 -Verify 1 -cert {certificate}".split())

    rename = ["mariadb", "--no-defaults", f"--socket={folder}/mysql/socket", "-e", "rename user lvsd to haproxy"]
    wait_for(lambda: s1.run(rename), 90, "MariaDB has the account", interval=0.3)
    psql = ["psql", "-h", folder / "postgres", "-U", "postgres", "-c"]
    wait_for(lambda: s1.run([*psql, "select 1"]), 90, "PostgreSQL answers", interval=0.3)
    (folder / "postgres/pg_hba.conf").write_text(
        "host watcher watcher all scram-sha-256\nhost sameuser trusted all trust\n"
    )
    s1.run(["pkill", "-HUP", "-F", folder / "postgres/postmaster.pid"])

    text = "".join(
        f"listen l{number}\n bind :{number}\n option {option}\n{servers(port, s1)}"
        for number, (option, port, _) in enumerate(OPTIONS, 2000)
    )
    result = imported(d1, f"{text}global\n stats socket {folder}/stats\n")
    s2.start("haproxy", ["haproxy", "-db", "-f", d1.directory / "haproxy.cfg"])
    director = Director(d1, result.stdout).start()

    for number, (option, port, passes) in enumerate(OPTIONS, 2000):
        wait_for(lambda: passes_in_haproxy(folder / "stats", f"l{number}") == passes, 60, f"HAProxy judges {option}")
        director.wait_servers(f"l{number}", {f"{s1.address()}:{port}": "up" if passes else "down"}, 30)
    assert result.returncode == 0, result.stderr
