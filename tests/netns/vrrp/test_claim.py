# SPDX-License-Identifier: GPL-2.0-or-later
"""`claim` in the whole daemon, and the recipes of cloud.md against a stand-in."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from labkit.director import Director
from labkit.guides.page import files, text_of
from labkit.keepalived import effective, run_import
from labkit.routers import DIRECTORS, VIP, config, wait_follows, wait_holds, wait_master
from labkit.waiting import wait_for
from netns.vrrp._site import site, web

FIXTURES = [site]


@pytest.fixture
def cloud():
    with tempfile.TemporaryDirectory(prefix="lvsd-cloud.") as folder:
        os.chmod(folder, 0o777)
        yield Path(folder)


def claiming(node, cloud, priority, before=":", more=""):
    body = f"cd {cloud}; {before}; echo {node.name} $LVSD_REASON $LVSD_ROUTER $LVSD_ADDRESSES >> claims"
    return Director(
        node, config(priority, extra=f'claim = ["/bin/sh", "-c", "{body}"]\nclaim_refresh = "0s"', more=more)
    ).start()


def lines(path):
    return path.read_text().splitlines() if path.exists() else []


def wait_claimed(cloud, name):
    wait_for(lambda: "".join(lines(cloud / "claims")[-1:]).startswith(name), 30, f"{name} is the last to claim")


def test_the_master_claims_again_after_a_split(make_cluster, cloud):
    cluster = make_cluster(DIRECTORS)
    d1, d2 = cluster["d1"], cluster["d2"]
    claiming(d1, cloud, 150)
    wait_claimed(cloud, "d1")
    assert lines(cloud / "claims")[0] == f"d1 master web {VIP}"
    wait_follows(claiming(d2, cloud, 100))
    cluster.isolate("d2")
    wait_for(lambda: f"d2 master web {VIP}" in lines(cloud / "claims"), 30, "d2 claims")
    cluster.plug("d2")
    wait_master(d1, d2)
    wait_claimed(cloud, "d1")


@pytest.mark.full
def test_a_master_that_has_restarted_during_a_split_claims_again_after_it(site, cloud):
    claim = f'claim = ["/bin/sh", "-c", "echo $LVSD_REASON >> {cloud}/claims"]\nclaim_refresh = "0s"\n'
    d1, d2 = site.start(web() + claim)
    for network in (0, 1):
        site.separate(f"d1.{network}", f"d2.{network}", network=network)
    wait_for(lambda: site.holders() == ["d1", "d2"], 20, "two masters")
    d1.restart()
    d2.lvsctl("drain", "--director", "--force")
    site.wait_master(d1)

    (cloud / "claims").unlink()
    site.repair()
    wait_for(lambda: "other-master" in lines(cloud / "claims"), 10, "d1 claims again")


def test_a_failed_claim_is_an_alert_and_outlives_a_restart(make_cluster, cloud):
    director = claiming(make_cluster(DIRECTORS)["d1"], cloud, 150, "[ -e works ] || { echo bad token >&2; exit 7; }")
    wait_for(lambda: "status 7" in director.evidence("claim"), 30, "the alert")
    events = director.node.run(["lvsctl", "--socket", director.socket, "events", "--local", "--last", "99"]).stdout
    assert "bad token" in director.log() and "status 7" in events and "bad token" not in events + str(director.status())
    director.restart()
    wait_for(lambda: "status 7" in director.evidence("claim"), 30, "the next lvsd tries, too")
    (cloud / "works").touch()
    wait_claimed(cloud, "d1")
    wait_for(lambda: not director.evidence("claim"), 30, "the alert ends")


@pytest.mark.full
def test_a_switchover_waits_for_the_claim(make_cluster, cloud):
    def switchover(director, *words):
        wait_for(lambda: "backup, ready" in director.screen(), 30, "the other one is ready")
        return director.node.run(["lvsctl", "--socket", director.socket, "switchover", *words], check=False)

    cluster = make_cluster(DIRECTORS)
    first = claiming(cluster["d1"], cloud, 150, "sleep 1")
    wait_claimed(cloud, "d1")
    wait_follows(second := claiming(cluster["d2"], cloud, 100, "exit 7"))
    done = switchover(first, "--timeout", "5s")
    assert done.returncode == 1 and "its claim has not succeeded" in done.stderr
    (cloud / "claims").unlink()
    assert switchover(second).returncode == 0 and lines(cloud / "claims")


@pytest.mark.parametrize("end", ["hold", "timeout", "crash"])
def test_a_claim_that_hangs_is_killed(make_cluster, cloud, end):
    node = make_cluster(DIRECTORS)["d1"]
    more = f'[notify]\ntimeout = "{"1s" if end == "timeout" else "10m"}"'
    director = claiming(node, cloud, 150, "sleep 1000 & echo $! >> pids; wait", more)
    wait_holds(node)
    pid = int(wait_for(lambda: lines(cloud / "pids"), 30, "it runs")[0])
    if end == "hold":
        node.run(["lvsctl", "--socket", director.socket, "hold", "web"])
    if end == "crash":
        director.kill()
    wait_for(lambda: pid not in node.pids(), 30, "it is killed")


@pytest.mark.parametrize("on_master", ["/bin/echo claim", "/bin/echo other"])
def test_the_import_makes_a_claim(tmp_path, on_master):
    done = run_import(
        tmp_path / "keepalived.conf",
        "vrrp_instance V {\ninterface eth0\nvirtual_router_id 51\n"
        f'notify_master "{on_master}"\nnotify_master_rx_lower_pri "/bin/echo claim"\n'
        "virtual_ipaddress {\n192.0.2.10\n}\n}\n",
    )
    router = effective(tmp_path / "lvsd.toml", done.stdout)["virtual_router"]["V"]
    reasons = [
        each
        for each in ("master", "other-master")
        if subprocess.check_output(router["claim"], env={"LVSD_REASON": each})
    ]
    assert (reasons, "notify" in router) == (
        (["master", "other-master"], False) if "claim" in on_master else (["other-master"], True)
    )


def test_the_file_of_the_guide_is_valid(tmp_path):
    assert (
        effective(tmp_path / "lvsd.toml", files("cloud")["/etc/lvsd/lvsd.toml"])["virtual_router"]["web"][
            "claim_refresh"
        ]
        == "1m"
    )


STAND_IN = """#!/bin/sh -e
[ "$TOKEN" = good ]
case "$*" in
*describe* | *show*) tail -n 1 holders ;;
*assign*" here"* | *"set --port here"*) echo here >> holders ;;
*) exit 2 ;;
esac
"""


@pytest.mark.parametrize("command", ["aws", "hcloud", "openstack"])
def test_a_recipe_moves_the_address_once_and_reports_a_failure(tmp_path, command):
    (recipe,) = (each for each in re.findall(r"```text\n(#!.*?)```", text_of("cloud"), re.S) if command in each)
    for name, text in (command, STAND_IN), ("claim", recipe.replace("/etc/", "./")):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    (tmp_path / "holders").write_text("there\n")
    for token, status, holders in ("bad", 1, ["there"]), ("good", 0, ["there", "here"]), ("good", 0, ["there", "here"]):
        (tmp_path / "claim-address.env").write_text(f"TOKEN={token}\nENI=here\nSERVER=here\nPORT=here\nFLOATING_IP=7\n")
        done = subprocess.run("./claim", cwd=tmp_path, env={"PATH": f"{tmp_path}:/usr/bin", "LVSD_ADDRESSES": VIP})
        assert (done.returncode, lines(tmp_path / "holders")) == (status, holders)
