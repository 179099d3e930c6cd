# SPDX-License-Identifier: GPL-2.0-or-later
"""The warden stands in for lvsd. If no lvsd comes back within the lease, the other director takes over."""

import os
import signal
import time
from pathlib import Path

from netns.daemon.test_restart import cluster, either_end, hears_adverts, lease

from labkit.director import Director, wardens
from labkit.routers import VIP, config, holds, instance, start_steady, steady_pair, wait_master, wait_resumed
from labkit.waiting import wait_for

FIXTURES = [cluster]


def test_during_the_lease_both_say_that_a_takeover_is_pending(cluster):
    first, second = steady_pair(cluster, lambda priority: lease("1m") + config(priority))
    wait_for(lambda: "ready" in second.screen(), 10, "the directors hear each other")
    first.kill()
    assert first.node.run(["lvsd", "--clean-up", "--socket", first.socket]).returncode == 0 and holds(first.node)
    asked = first.node.run(["lvsctl", "--socket", first.socket, "status"], check=False)
    assert (
        asked.returncode == 1
        and "a takeover is pending" in asked.stderr
        and "the other director takes over in" in asked.stderr
    )
    wait_for(lambda: "a takeover is pending" in second.screen(), 20, "the other director says so, too")


def test_without_a_new_lvsd_the_other_takes_over_after_the_lease(cluster):
    first, second = steady_pair(cluster, lambda priority: lease("2s") + config(priority))
    killed = time.monotonic()
    first.kill()
    wait_master(second.node, first.node)
    assert time.monotonic() - killed >= 2
    wait_for(lambda: instance(second)["reason"] == "priority-zero", 20, "the first has said goodbye")
    wait_for(lambda: "the warden gives up the virtual addresses" in first.log(), 20, "the warden logs it")
    wait_for(lambda: not first.node.pids(), 10, "the warden has ended")


@either_end
def test_without_a_lease_the_other_takes_over_at_once(cluster, end):
    first, second = steady_pair(cluster, lambda priority: lease("0s") + config(priority))
    end(first)
    wait_master(second.node, first.node)
    wait_for(lambda: instance(second)["reason"] == "priority-zero", 20, "the first has said goodbye")


def test_the_warden_of_a_backup_takes_over_and_gives_way(cluster):
    first, second = steady_pair(cluster, lambda priority: lease("1m") + config(priority))
    second.kill()
    first.stop()
    wait_master(second.node, first.node)
    Director(first.node, config(150)).start()
    wait_master(first.node, second.node)
    wait_for(
        lambda: "while lvsd is away, virtual router web is backup: gave way" in second.log(), 10, "the warden logs it"
    )


def test_the_warden_stays_while_the_new_lvsd_prepares(cluster):
    first, second = steady_pair(cluster, lambda priority: lease("5s") + config(priority))
    gate = first.node.directory / "gate"
    first.config.write_text(
        first.config.read_text()
        + f"""[virtual_service.site]
address = "{VIP}:80"
routes = [{{ servers = ["{second.node.address()}:80"] }}]
check = {{ kind = "script", command = ["/bin/sh", "-c", "until [ -e {gate} ]; do sleep 0.05; done"], user = "root", \
interval = "1s", timeout = "30s" }}
"""
    )
    first.restart()
    wait_for(lambda: "a takeover is pending" in first.screen(), 10, "the new lvsd says that it waits")
    hears_adverts(second, 5)  # beyond the lease
    gate.touch()
    wait_resumed(first)
    assert instance(second)["transitions"] == 0 and "a takeover is pending" not in first.screen()


def test_a_signal_does_not_make_a_new_lvsd_miss_the_warden(cluster):
    def waits_and_takes_signals():
        status = dict(
            line.split(":\t") for line in Path(f"/proc/{director.process.pid}/status").read_text().splitlines()
        )
        return (
            status["State"][0] in "SZ"
            and int(status["SigCgt"], 16) >> (signal.SIGUSR2 - 1) & 1
            and not int(status["ShdPnd"], 16)
        )

    director = start_steady(Director(cluster["d1"], lease("1m") + config(150)))
    assert director.process.stop(signal.SIGUSR2) == 0
    wait_for(lambda: "its warden keeps" in director.log(), 20, "the warden runs the router")
    (warden,) = wardens(director.node)
    os.kill(warden, signal.SIGSTOP)
    director.start()
    wait_for(waits_and_takes_signals, 20, "lvsd waits for the warden")
    director.process.send(signal.SIGHUP)
    wait_for(lambda: director.process.popen.poll() or waits_and_takes_signals(), 20, "lvsd has taken the signal")
    os.kill(warden, signal.SIGCONT)
    director.wait_routers("master")


def test_a_killed_warden_is_replaced(cluster):
    first, second = steady_pair(cluster, lambda priority: lease("1m") + config(priority))
    (old,) = wait_for(lambda: first.children("lvsd-warden"), 10, "there is a warden")
    first.node.run(["kill", "-KILL", old])
    wait_for(lambda: set(first.children("lvsd-warden")) - {old}, 10, "there is another warden")
    hears_adverts(second, 2)
    first.kill()
    hears_adverts(second, 5)
    wait_resumed(first.start())


def test_checks_of_servers_with_host_names_have_a_warden(cluster):
    first = Director(
        cluster["d1"],
        f'[virtual_service.s]\naddress = "{VIP}:80"\nforward = "nat"\nresolve = "start"\n'
        'servers = ["localhost:9"]\ncheck = "tcp"\n',
    ).start()
    first.wait_servers("s", {"127.0.0.1:9": "down"})
    wait_for(lambda: first.children("lvsd-warden"), 10, "there is a warden")
