# SPDX-License-Identifier: GPL-2.0-or-later
"""An imported haproxy.cfg follows the primary of real Patroni and of real Sentinels, and a healthy cluster has no alert."""

from pathlib import Path

import pytest

import _databases
from labkit import topology
from labkit.director import Director
from labkit.loading import load
from labkit.waiting import wait_for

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
def test_sentinels_with_a_login_and_a_second_condition(folder, nodes):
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
        + dialogue(
            ("AUTH watcher hidden", "OK"),
            ("info replication", "role:master"),
            ("info replication", "connected_slaves:[1-9]"),
        )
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
    s1.kill_all()
    wait_for(lambda: set(director.servers("redis").values()) == {"down"}, 60, "a primary without a replica is down")
