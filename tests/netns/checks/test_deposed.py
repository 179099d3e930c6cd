# SPDX-License-Identifier: GPL-2.0-or-later
"""A real Redis behind the TCP proxy: a former primary gets no clients, and a check that is refused ends no session."""

import json
import socket
import sys

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

LAB = {"size": "full"}

CONFIG = """
[virtual_service.db]
address = "10.77.0.2:6379"
forward = "proxy"
select = "one"
servers = ["10.77.0.11", "10.77.0.12"]
check = { kind = "redis", role = "primary", interval = "200ms", timeout = "10s", fall = 2 }
"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.dr(directors=2, servers=2, clients=0))


def redis(node, *more):
    process = node.start(
        "redis", ["redis-server", "--protected-mode", "no", "--save", "", "--dir", node.directory, *more]
    )
    wait_for(lambda: "PONG" in node.run(["redis-cli", "ping"], check=False).stdout, 30, "Redis answers")
    return process


def wait_states(director, states: str) -> None:
    wait_for(lambda: " ".join(director.servers("db").values()) == states, 30, f"the servers are {states}", interval=0.1)


def wait_alert(director, kind: str) -> dict:
    return wait_for(
        lambda: [each for each in director.status()["daemon"]["alerts"] if each["kind"] == kind], 30, kind, interval=0.1
    )[0]


def lvsctl(director, *words) -> str:
    return director.node.run(["lvsctl", "--socket", director.socket, *words]).stdout


def writes(director) -> bool:
    return "OK" in director.node.run(["redis-cli", "-h", "10.77.0.2", "set", "a", "b"], check=False).stdout


def test_a_former_primary_waits_for_the_operator(cluster):
    s1, s2 = cluster["s1"], cluster["s2"]
    first, second = redis(s1), redis(s2, "--replicaof", s1.address(), "6379")
    director = Director(cluster["d1"], CONFIG).start()
    wait_states(director, "up standby")
    first.stop()
    s2.run(["redis-cli", "replicaof", "no", "one"])
    wait_states(director, "down up")
    redis(s1)
    wait_for(lambda: "2 servers of db say that they are the primary" in director.log(), 30, "the log has the alert")
    second.stop()
    wait_for(lambda: "resolved: 2 servers of db" in director.log(), 30, "the log has its end")
    director.stop()
    director.start()
    wait_states(director, "standby down")
    assert wait_alert(director, "deposed")["command"].endswith("lvsctl enable --reinstate 'db/10.77.0.11:6379'")
    assert "the only primary is deposed" in wait_alert(director, "service-down")["detail"]
    lvsctl(director, "enable", "db/10.77.0.11:6379")
    assert not writes(director)

    assert [
        json.loads(lvsctl(director, "enable", "--reinstate", "db/10.77.0.11:6379", "--json"))["changed"]
        for _ in range(2)
    ] == [True, False]
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    assert [each["deposed"] for each in director.status()["services"][0]["servers"]] == [False, True]
    redis(s2, "--replicaof", s1.address(), "6379")
    wait_for(lambda: not director.status()["services"][0]["servers"][1]["deposed"], 30, "a replica is not deposed")


@pytest.mark.parametrize("has_choice", [True, False], ids=["old-choice", "no-choice"])
def test_a_director_that_starts_before_two_primaries_does_not_guess(cluster, has_choice):
    redis(cluster["s1"])
    director = Director(cluster["d1"], CONFIG)
    if has_choice:
        director.start()
        wait_for(lambda: writes(director), 30, "s1 takes writes")
        director.stop()
    redis(cluster["s2"])
    director.start()
    wait_alert(director, "two-primaries")
    assert not writes(director)
    assert "until only one can be the primary" in wait_alert(director, "service-down")["detail"]
    lvsctl(director, "drain", "--now", "db/10.77.0.11:6379")
    wait_for(lambda: writes(director), 30, "s2 takes writes")
    assert director.status()["services"][0]["servers"][0]["deposed"]


def test_a_director_that_knows_no_more_is_not_advised(cluster):
    redis(cluster["s1"])
    redis(cluster["s2"])
    router = (
        '[virtual_router.db]\ninterface = "eth0"\nvrid = 5\nadvert_interval = "200ms"\naddresses = ["10.77.0.100/24"]\n'
    )
    pair = [Director(cluster[name], router + CONFIG).start() for name in ("d1", "d2")]

    def has_ready_backup(director):
        return any(
            peer["ready"] and (peer["masters"], peer["servers_up"]) == (0, 2)
            for peer in director.status()["cluster"]["directors"]
        )

    master = wait_for(lambda: next(filter(has_ready_backup, pair), None), 30, "the backup reports both servers")
    wait_alert(master, "two-primaries")
    assert "switchover" not in wait_alert(master, "service-down")["command"]


def test_the_loser_is_deposed_also_if_the_old_choice_wins(cluster):
    redis(cluster["s1"])
    director = Director(cluster["d1"], CONFIG).start()
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    director.stop()
    other = redis(cluster["s2"])
    wait_alert(director.start(), "two-primaries")
    other.stop()
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    assert [each["deposed"] for each in director.status()["services"][0]["servers"]] == [False, True]


def test_a_rival_is_deposed_also_if_lvsd_restarts_during_the_doubt(cluster):
    redis(cluster["s1"])
    second = redis(cluster["s2"])
    director = Director(cluster["d1"], CONFIG).start()
    wait_alert(director, "two-primaries")
    director.stop()

    second.stop()
    director.start()
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    assert [each["deposed"] for each in director.status()["services"][0]["servers"]] == [False, True]


def test_a_new_service_does_not_guess_after_its_checks_were_tried(cluster):
    redis(cluster["s1"])
    redis(cluster["s2"])
    router = '[virtual_router.db]\ninterface = "eth0"\nvrid = 5\naddresses = ["10.77.0.100/24"]\n'
    director = Director(cluster["d1"], router).start()
    director.wait_routers("master")
    director.accept(
        f'{router}track = ["t"]\n[tracker.t]\ninterface = "lo"\n{CONFIG}'
    )  # a new tracker makes it try the checks
    wait_alert(director, "two-primaries")
    assert list(director.servers("db").values()) == ["standby", "standby"]


def test_a_full_primary_keeps_its_sessions_and_its_role(cluster):
    redis(cluster["s1"])
    director = Director(cluster["d1"], CONFIG).start()
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    with director.node.in_namespace(lambda: socket.create_connection(("10.77.0.2", 6379), 30)) as session:
        session.sendall(b"CONFIG SET maxclients 1\r\n")
        assert session.recv(99) == b"+OK\r\n"
        wait_for(lambda: "lives, but cannot be checked" in director.log(), 30, "the log has the alert")
        session.sendall(b"PING\r\n")
        assert session.recv(99) == b"+PONG\r\n"
        session.sendall(b"CONFIG SET maxclients 99 requirepass other\r\n")
        assert session.recv(99) == b"+OK\r\n"
    director.stop()
    director.start()
    wait_alert(director, "check-refused")
    wait_states(director, "up down")


def test_a_new_service_knows_the_deposed_servers_of_its_cluster(cluster):
    first = redis(cluster["s1"])
    director = Director(cluster["d1"], CONFIG).start()
    wait_for(lambda: writes(director), 30, "s1 takes writes")
    first.stop()
    redis(cluster["s2"])
    wait_states(director, "down up")
    redis(cluster["s1"])
    wait_states(director, "standby up")
    director.config.write_text(
        CONFIG
        + CONFIG.replace(".db", ".more")
        .replace(":6379", ":7000")
        .replace('1", "10.77.0.12', '1:6379", "10.77.0.12:6379')
    )
    lvsctl(director, "apply")
    wait_for(lambda: "up" in director.servers("more").values(), 30, "the new service has chosen")
    assert list(director.servers("more").values()) == ["standby", "up"]


@pytest.mark.parametrize("is_believed", [True, False])
def test_an_agent_brings_a_former_primary_back_unless_it_is_no_cluster_manager(cluster, is_believed):
    def agent(node):
        (node.directory / "master").write_text("I take writes")
        return node.start("agent", [sys.executable, "-m", "http.server", "-d", node.directory, "8008"])

    first = agent(cluster["s1"])
    check = '"http", port = 8008, path = "/master"' + ("" if is_believed else ", cluster_manager = false")
    director = Director(cluster["d1"], CONFIG.replace('"redis", role = "primary"', check)).start()
    wait_states(director, "up down")
    first.stop()
    second = agent(cluster["s2"])
    wait_states(director, "down up")
    agent(cluster["s1"])
    wait_states(director, "standby up")
    second.stop()
    wait_states(director, "up down" if is_believed else "standby down")


@pytest.mark.parametrize("select", ["one", "all"])
def test_a_primary_without_select_one_gets_a_warning(cluster, select):
    director = Director(cluster["d1"], CONFIG.replace('"one"', f'"{select}"'))
    done = director.node.run(["lvsd", "--check", "--config", director.config])
    assert ("a former primary" in done.stderr) == (select == "all"), done.stderr


@pytest.mark.parametrize("is_promoted", [True, False], ids=["promoted", "detached"])
def test_a_drained_server_deposes_only_a_primary_that_failed_before(cluster, is_promoted):
    s1, s2 = cluster["s1"], cluster["s2"]
    first, _ = redis(s1), redis(s2, "--replicaof", s1.address(), "6379")
    director = Director(cluster["d1"], CONFIG).start()
    wait_states(director, "up standby")
    lvsctl(director, "drain", "--now", "db/10.77.0.12:6379")
    if not is_promoted:
        s2.run(["redis-cli", "replicaof", "no", "one"])
        wait_for(lambda: "2 servers of db say" in director.log(), 30, "the log has the alert")
    first.stop()
    wait_states(director, "down drained")
    s2.run(["redis-cli", "replicaof", "no", "one"])
    wait_for(
        lambda: director.status()["services"][0]["servers"][1]["checks"][0]["state"] == "up", 30, "s2 claims the role"
    )
    redis(s1)
    wait_alert(director, "two-primaries")
    assert writes(director) != is_promoted


def test_the_manager_brings_back_a_primary_that_refuses_the_login(cluster):
    s1 = cluster["s1"]
    s1.start("agent", [sys.executable, "-m", "http.server", "-d", s1.directory, "8008"])
    first = redis(s1)
    times = 'interval = "200ms", timeout = "10s"'
    checks = (
        f'checks = [{{ kind = "http", port = 8008, role = "primary", cluster_manager = true, {times} }},\n'
        f'{{ kind = "redis", user = "lvsd", password_file = "{s1.directory}/password", {times} }}]\n'
    )
    (s1.directory / "password").touch(0o600)
    (s1.directory / "password").write_text("word")
    s1.run(["redis-cli", "acl", "setuser", "lvsd", "on", ">word", "+ping"])
    director = Director(cluster["d1"], CONFIG.partition("check =")[0] + checks).start()
    wait_states(director, "up down")
    first.stop()
    wait_states(director, "down down")
    redis(s1)  # without the account
    wait_alert(director, "check-refused")
    wait_for(lambda: writes(director), 30, "s1 takes writes", interval=0.3)


def test_the_alert_tells_a_remembered_role_from_a_claim(cluster):
    redis(cluster["s1"])
    director = Director(cluster["d1"], CONFIG).start()
    wait_states(director, "up down")
    cluster["s1"].run(["redis-cli", "config", "set", "requirepass", "word"])
    wait_alert(director, "check-refused")
    redis(cluster["s2"])
    assert "10.77.0.11:6379 cannot be checked" in wait_alert(director, "two-primaries")["detail"]
