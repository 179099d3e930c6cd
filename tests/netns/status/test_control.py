# SPDX-License-Identifier: GPL-2.0-or-later
"""Plan, apply and overrides on a running daemon; what needs no IPVS in the kernel."""

import json

import pytest

from labkit import topology
from labkit.director import Director
from labkit.routers import router
from labkit.waiting import wait_for

ONE = topology.dr(directors=1, servers=0, clients=0)


def config(servers, weight=1, extra=""):
    listed = ", ".join(f'{{ address = "10.0.0.{number}:80", weight = {weight} }}' for number in servers)
    return f"""
[virtual_service.web]
address = "192.0.2.10:80"
forward = "nat"
servers = [{listed}]
{extra}"""


@pytest.fixture
def node(make_cluster):
    return make_cluster(ONE)["d1"]


@pytest.fixture
def director(node):
    return started(Director(node, config(range(1, 6))))


def started(director):
    director.start()
    wait_for(lambda: director.status().get("services"), 20, "lvsd answers")
    return director


def ctl(director, *words, check=True):
    done = director.node.run(["lvsctl", "--socket", director.socket, *words], check=False)
    if check:
        assert done.returncode == 0, done.stderr
    return done


def servers(director):
    return {server["address"]: server for server in director.status()["services"][0]["servers"]}


def test_a_plan_tells_and_an_apply_does(director, tmp_path):
    assert ctl(director, "plan").stdout == "Nothing would change.\n"
    next_file = tmp_path / "next.toml"
    next_file.write_text(config((1, 2, 3, 4, 6)))
    plan = ctl(director, "plan", str(next_file), check=False)
    assert plan.returncode == 2
    assert "+ server 10.0.0.6:80 of web" in plan.stdout and "- server 10.0.0.5:80 of web" in plan.stdout
    assert "10.0.0.6:80" not in servers(director)
    as_json = json.loads(ctl(director, "plan", "--json", str(next_file), check=False).stdout)
    assert as_json["changes"] and as_json["servers_removed"] == 1
    ctl(director, "apply", str(next_file))
    assert "10.0.0.6:80" in servers(director)
    assert ctl(director, "plan", str(next_file)).returncode == 0


def test_an_invalid_file_changes_nothing(director, tmp_path):
    generation = director.status()["daemon"]["config"]["generation"]
    broken = tmp_path / "broken.toml"
    broken.write_text(config(range(1, 6))[:-30])
    for command in ("plan", "apply"):
        done = ctl(director, command, str(broken), check=False)
        assert done.returncode == 1 and "broken.toml:" in done.stderr
    assert director.status()["daemon"]["config"]["generation"] == generation
    broken.write_text(config((1,)).replace("weight = 1", "weigth = 1") + "nonsense = 1\n")
    for command in ("plan", "apply"):
        told = ctl(director, command, str(broken), check=False).stderr.splitlines()
        assert len(told) == 2 and all("broken.toml:" in line for line in told), "one line for each error"
    director.reload(broken.read_text())
    wait_for(lambda: director.log().count("nothing was changed") == 3, 20, "the log has the third refusal")
    logged = [line for line in director.log().splitlines() if "lvsd.toml:" in line]
    assert [line.count("lvsd.toml:") for line in logged] == [1, 1], "one entry for each error"


def test_lvsctl_asks_no_other_lvsd(director):
    """Over the system bus another one could answer."""
    done = director.node.run(["lvsctl", "status"], check=False)
    assert done.returncode == 1 and "; system bus" not in done.stderr and "lvsctl --system" in done.stderr, done.stderr


def test_the_guard_waits_for_force(director, tmp_path):
    few = tmp_path / "few.toml"
    few.write_text(config((1,)))
    plan = ctl(director, "plan", str(few), check=False)
    assert plan.returncode == 2 and "--force" in plan.stdout
    done = ctl(director, "apply", str(few), check=False)
    assert done.returncode == 1 and "max_removed_percent" in done.stderr
    assert len(servers(director)) == 5
    assert director.status()["daemon"]["config"]["last_ok"], "lvsd's own file was not refused"
    assert "--force" not in ctl(director, "apply", "--force", str(few)).stdout, "it was done"
    wait_for(lambda: servers(director)["10.0.0.1:80"]["state"] == "up", 30, "the one that stays is up")


def test_overrides_hold_over_a_kill_and_expire(director, node):
    ctl(director, "drain", "--now", "web/10.0.0.1:80", "--reason", "broken disk")
    ctl(director, "weight", "10.0.0.2", "7")
    ctl(director, "drain", "10.0.0.3:80", "--timeout", "1h")
    assert servers(director)["10.0.0.1:80"]["reason"] == "broken disk"
    assert servers(director)["10.0.0.2:80"]["effective_weight"] == 7
    director.kill()
    started(director)
    assert servers(director)["10.0.0.1:80"]["reason"] == "broken disk"
    assert servers(director)["10.0.0.2:80"]["effective_weight"] == 7
    assert servers(director)["10.0.0.3:80"]["state"] in ("draining", "drained")
    ctl(director, "enable", "10.0.0.1")
    ctl(director, "weight", "web/10.0.0.2:80", "reset")
    assert servers(director)["10.0.0.1:80"]["state"] == "up"
    assert servers(director)["10.0.0.2:80"]["effective_weight"] == 1
    ctl(director, "drain", "--now", "10.0.0.4", "--for", "300ms")
    wait_for(lambda: servers(director)["10.0.0.4:80"]["state"] == "up", 20, "the override expired")
    wait_for(lambda: "the override of" in director.log(), 20, "the log says so")


ROUTERS = (
    "".join(
        router(name, vrid, [f"192.0.2.{vrid - 31}/24"])
        for name, vrid in (("outside", 51), ("inside", 52), ("other", 53))
    )
    + """
[sync_group.both]
routers = ["outside", "inside"]
"""
)


def roles(director):
    return {name: role for (name, _family), role in director.routers().items()}


def test_a_hold_is_kept_over_restarts_until_it_is_taken_back(node):
    director = Director(node, ROUTERS)
    director.start()
    masters = dict.fromkeys(("outside", "inside", "other"), "master")
    held = masters | {"outside": "backup", "inside": "backup"}
    wait_for(lambda: roles(director) == masters, 20, "the only director is master of all")
    assert ctl(director, "hold", "outside").stdout == "hold: outside\n"
    wait_for(lambda: roles(director) == held, 20, "a group is held as one")
    director.kill()
    told = len(director.log())
    director.start()
    wait_for(lambda: roles(director) == held, 20, "it is held again, and the other one is not")
    wait_for(lambda: "other is master" in director.log()[told:], 20, "the log has caught up")
    log = director.log()[told:]
    assert "outside: hold" in log and "inside: hold" in log and "other: hold" not in log
    assert "outside is master" not in log and "inside is master" not in log
    assert ctl(director, "release", "inside").returncode == 0
    wait_for(lambda: roles(director) == masters, 20, "released as one")
    director.kill()
    director.start()
    wait_for(lambda: roles(director) == masters, 20, "nothing is held any more")
    done = ctl(director, "release", "nobody", check=False)
    assert done.returncode == 1 and "there is no virtual router nobody" in done.stderr


def test_without_services_ipvs_is_not_missed(node):
    director = Director(node, ROUTERS).start()
    wait_for(lambda: "master" in director.routers().values(), 20, "it runs")
    assert "IPVS: not used" in ctl(director, "status").stdout


def test_a_quorum_of_0_means_1_as_in_keepalived(node):
    service = (
        '[virtual_service.q{0}]\naddress = "192.0.2.1:8{0}"\nforward = "nat"\nquorum = {0}\nservers = ["{1}:8{0}"]\ncheck = "tcp"\n'
        'sorry_server = "10.0.0.99:8{0}"\n'
    )
    director = started(Director(node, "".join(service.format(quorum, node.address()) for quorum in (0, 1))))
    wait_for(
        lambda: {
            service["name"]: sorted(server["state"] for server in service["servers"])
            for service in director.status()["services"]
        }
        == {"q0": ["down", "sorry"], "q1": ["down", "sorry"]},
        20,
        "both services use their sorry servers",
    )


def test_what_is_wrong_is_said(director):
    done = ctl(director, "drain", "10.9.9.9", check=False)
    assert done.returncode == 1 and "there is no server 10.9.9.9" in done.stderr
    assert ctl(director, "weight", "10.0.0.1", "70000", check=False).returncode == 2
    assert ctl(director, "drain", "10.0.0.1", "--timeout", "soon", check=False).returncode == 2
    for option in ("--timeout", "--for"):
        done = ctl(director, "drain", "10.0.0.1", option, "0s", check=False)
        assert done.returncode == 2 and "above 0" in done.stderr
