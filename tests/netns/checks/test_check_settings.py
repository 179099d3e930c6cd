# SPDX-License-Identifier: GPL-2.0-or-later
"""The settings of every kind of check, seen from outside: where packets come from, how often, by whom; and the checks
that are programs and files of the operator's."""

import json
import os
import re
import signal
import time
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.waiting import wait_for

SMALL = topology.dr(directors=1, servers=1, clients=0)
PEERS = Path(__file__).parents[1] / "_peers.py"


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(SMALL)


@pytest.fixture
def listener(cluster):
    """A server that notes when connections come, and from where."""
    process = cluster["s1"].start("listener", ["/usr/bin/python3", "-u", PEERS, "listen", "7000"])
    wait_for(lambda: "ready" in process.output(), 30, "the server listens")

    def seen(pattern=r"(\d+\.\d+) (\S+)"):
        return [(float(when), peer) for when, peer in re.findall(pattern, process.output())]

    return seen


DEFAULTS = {"interval": '"1s"', "timeout": '"1s"', "rise": "1", "fall": "1"}


def service(name, number, check, address):
    """`check` says what differs from DEFAULTS."""
    keys = "".join(f"{key} = {value}, " for key, value in DEFAULTS.items() if not re.search(rf"\b{key} =", check))
    return f"""
[virtual_service.{name}]
address = "198.51.100.1:{number}"
forward = "nat"
servers = [{{ address = "{address}:7000", weight = 100 }}]
check = {{ {keys}{check} }}
"""


def server_of(director, name):
    for each in director.status().get("services", []):
        if each["name"] == name:
            return each["servers"][0]
    return {}


def check_of(director, name):
    return server_of(director, name)["checks"][0]


# ---- where packets come from ----------------------------------------------------------------------------------


def test_packets_carry_source_mark_and_interface(cluster, listener):
    """The mark is seen by a rule that routes what carries it with another source address; the interface by its own
    counter of packets, since nobody answers there."""
    node, target = cluster["d1"], cluster["s1"].address()
    own = node.address()
    for command in (
        "ip addr add 10.99.0.2/32 dev lo",
        "ip addr add 10.99.0.3/32 dev lo",
        "ip rule add fwmark 7 table 100",
        f"ip route add {target} dev eth0 src 10.99.0.3 table 100",
        "ip link add elsewhere type veth peer name beyond",
        "ip addr add 10.98.0.1/24 dev elsewhere",
        "ip link set elsewhere up",
        "ip link set beyond up",
    ):
        node.run(command.split())
    cluster["s1"].run(["ip", "route", "add", "10.99.0.0/24", "via", own])
    director = Director(
        node,
        "".join(
            (
                service("plain", 1, 'kind = "tcp"', target),
                service("source", 2, 'kind = "tcp", source = "10.99.0.2"', target),
                service("mark", 3, 'kind = "tcp", fwmark = 7', target),
                service("device", 4, 'kind = "tcp", interface = "elsewhere"', target),
                service("here", 5, 'kind = "icmp", interface = "eth0", source = "10.99.0.2"', target),
                service("missing", 6, 'kind = "tcp", interface = "nonesuch0"', target),
                service("foreign", 7, 'kind = "tcp", source = "203.0.113.77"', target),
            )
        ),
    ).start()
    wait_for(
        lambda: {peer for _, peer in listener()} >= {own, "10.99.0.2", "10.99.0.3"},
        30,
        "connections with every source arrive",
    )
    assert {peer for _, peer in listener()} == {own, "10.99.0.2", "10.99.0.3"}
    for name in ("plain", "source", "mark", "here"):
        wait_for(lambda name=name: check_of(director, name)["state"] == "up", 20, f"{name} passes")
    wait_for(lambda: check_of(director, "device")["state"] == "down", 20, "nobody answers on the other interface")
    counted = json.loads(node.run(["ip", "-s", "-j", "link", "show", "dev", "elsewhere"]).stdout)[0]["stats64"]
    assert counted["tx"]["packets"] > 0
    wait_for(lambda: "there is no such interface" in check_of(director, "missing")["reason"], 20, "it is said")
    wait_for(lambda: "cannot bind to the source" in check_of(director, "foreign")["reason"], 20, "it is said")
    # A fault on our side changes no health.
    assert check_of(director, "missing")["state"] == check_of(director, "foreign")["state"] == "starting"
    # The interface comes later.
    node.run(["ip", "link", "add", "nonesuch0", "type", "veth", "peer", "name", "nonesuch1"])
    wait_for(
        lambda: "no such interface" not in check_of(director, "missing")["reason"], 20, "it is used once it is there"
    )


# ---- how often, and from what state ---------------------------------------------------------------------------


def test_checks_come_faster_while_a_server_is_on_its_way(cluster, listener):
    """An interval of an hour: what comes sooner comes because of fast_interval."""
    target = cluster["s1"].address()
    keys = 'kind = "tcp", interval = "1h", fast_interval = "100ms", rise = 5'
    text = f"""
[virtual_service.slow]
address = "198.51.100.1:1"
forward = "nat"
servers = ["{target}:7000"]
check = {{ {keys}, start = "down" }}
[virtual_service.assumed]
address = "198.51.100.1:2"
forward = "nat"
servers = ["{target}:7001"]
check = {{ kind = "tcp", interval = "1h", fast_interval = "100ms", fall = 3, start = "up" }}
"""
    director = Director(cluster["d1"], text).start()
    wait_for(lambda: check_of(director, "slow")["state"] == "up", 30, "five successes were soon there")
    wait_for(lambda: len(listener()) == 5, 20, "the server has seen five connections")
    history = check_of(director, "slow")["history"]
    assert [(each["state"], each["reason"]) for each in history] == [("up", "connected")]
    wait_for(lambda: check_of(director, "assumed")["state"] == "down", 30, "three failures were soon there")
    assert server_of(director, "assumed")["state"] == "down"


@pytest.mark.full
def test_identical_checks_run_once_and_a_reload_leaves_them_alone(cluster, listener):
    """Twenty services with one server and one check: the packets of one."""
    target = cluster["s1"].address()

    def text(extra=""):
        return (
            "".join(
                service(f"s{number}", number, 'kind = "tcp", interval = "500ms", timeout = "500ms", fall = 9', target)
                for number in range(1, 21)
            )
            + extra
        )

    director = Director(cluster["d1"], text()).start()
    wait_for(
        lambda: {check_of(director, f"s{number}")["state"] for number in range(1, 21)} == {"up"},
        30,
        "the one check serves all",
    )
    wait_for(lambda: len(listener()) >= 6, 30, "it goes on")
    phases = [when % 0.5 for when, _ in listener()][1:]  # the first run waits for nothing
    director.reload(text(service("new", 21, 'kind = "tcp", port = 7009', target)))
    runs = check_of(director, "s1")["runs"]
    wait_for(lambda: check_of(director, "s1")["runs"] > runs, 20, "it counts on")
    before = len(listener())
    wait_for(lambda: len(listener()) >= before + 5, 30, "it goes on after the reload")
    times = [when for when, _ in listener()]
    gaps = sorted(later - earlier for earlier, later in zip(times[1:], times[2:]))
    assert gaps[len(gaps) // 2] > 0.4, gaps  # one run for an interval, not twenty

    def apart(phase):
        """The distance of the runs after the reload from this phase: the median, since single runs are late on a busy machine."""
        distances = sorted(min(abs(when % 0.5 - phase), 0.5 - abs(when % 0.5 - phase)) for when in times[before:])
        return distances[len(distances) // 2]

    assert min(apart(phase) for phase in phases) < 0.05, (phases, times[before:])
    wait_for(lambda: check_of(director, "s1")["runs"] >= len(times), 20, "all runs are counted")


# ---- several workers ------------------------------------------------------------------------------------------


@pytest.mark.full
def test_workers_share_the_checks_and_one_may_die(cluster, listener):
    target = cluster["s1"].address()

    def text(workers):
        return f"[global]\nchecker_workers = {workers}\n" + "".join(
            service(f"s{number}", number, f'kind = "tcp", interval = "{1000 + number}ms", fall = 3', target)
            for number in range(1, 9)
        )

    def worker():
        return director.status()["daemon"]["checker"]

    def all_up():
        return {check_of(director, f"s{number}")["state"] for number in range(1, 9)} == {"up"}

    director = Director(cluster["d1"], text(2)).start()
    wait_for(all_up, 30, "all checks pass")
    wait_for(lambda: worker()["running"] == 2, 20, "two processes run")
    assert worker()["configured"] == 2 and worker()["memory"] > 1_000_000 and worker()["state"] == "running"
    pids = director.children("lvsd-checker")
    assert len(pids) == 2

    def replaced(number, what):
        """Ends or stops the second process, and tells how long it took until that was noticed, and until there was another."""
        victim, restarts = director.children("lvsd-checker")[1], worker()["restarts"]
        os.kill(victim, number)
        begun = time.monotonic()
        wait_for(lambda: worker()["restarts"] > restarts, 30, f"its end was noticed ({what})")
        noticed = time.monotonic() - begun
        wait_for(lambda: worker()["running"] == 2, 20, f"it was replaced ({what})")
        assert victim not in director.children("lvsd-checker")
        return noticed, time.monotonic() - begun

    # On a busy machine one try may take longer for reasons of its own: the best of three counts.
    took = min(replaced(signal.SIGKILL, "killed")[1] for _ in range(3))
    assert took < 1.0
    # After each silent process lvsd waits longer for the next: only the first tells the limit, 3 s.
    silent = replaced(signal.SIGSTOP, "stopped")[0]
    print(f"killed: replaced after {took:.2f} s; stopped: noticed after {silent:.2f} s")
    assert 1.0 < silent < 10.0
    assert pids[0] in director.children("lvsd-checker") and len(director.children("lvsd-checker")) == 2
    restarts = worker()["restarts"]

    # Health stood all the time: one change for each check, the first.
    for number in range(1, 9):
        assert len(check_of(director, f"s{number}")["history"]) == 1
    runs = {number: check_of(director, f"s{number}")["last_run_us"] for number in range(1, 9)}
    wait_for(
        lambda: all(check_of(director, f"s{number}")["last_run_us"] > runs[number] for number in range(1, 9)),
        30,
        "every check runs again",
    )

    director.reload(text(3))
    wait_for(
        lambda: worker()["running"] == 3 and len(director.children("lvsd-checker")) == 3, 20, "now there are three"
    )
    assert all_up()
    assert worker()["restarts"] == restarts


# ---- programs and files ---------------------------------------------------------------------------------------


def script(name, number, words, address, keys=""):
    command = ", ".join(f'"{word}"' for word in ["/bin/sh", "-c", words])
    times = 'timeout = "20s", ' if "timeout" not in keys else ""
    return service(name, number, f'{times}kind = "script", command = [{command}]{keys}', address)


def test_scripts_judge(cluster, tmp_path):
    target = cluster["s1"].address()
    director = Director(
        cluster["d1"],
        "".join(
            (
                script("good", 1, "echo all is well", target),
                script("bad", 2, "echo no such table >&2; exit 3", target),
                script("exit", 3, "exit 52", target, ', weight = "exit"'),
                script("output", 4, "echo 25%", target, ', weight = "output"'),
                script("who", 5, "echo $(id -un) $LVSD_CHECK_ADDRESS $LVSD_CHECK_PORT", target, ', user = "daemon"'),
                script(
                    "hangs",
                    6,
                    f"sleep 1000 & echo $! > {tmp_path}/child; sleep 1000",
                    target,
                    ', user = "root", timeout = "500ms"',
                ),
                service("missing", 7, 'kind = "script", command = ["/nonexistent/check"]', target),
            )
        ),
    ).start()
    for name, state, reason in (
        ("good", "up", "the script succeeded: 'all is well'"),
        ("bad", "down", "exited with status 3: 'no such table'"),
        ("exit", "up", "the script asks for 50 % of the weight"),
        ("output", "up", "25"),
        ("who", "up", f"daemon {target} 7000"),
        ("hangs", "down", "was killed after"),
        ("missing", "starting", "could not be started: No such file or directory"),
    ):
        wait_for(
            lambda name=name, state=state, reason=reason: check_of(director, name)["state"] == state
            and reason in check_of(director, name)["reason"],
            40,
            f"{name} is {state}: {reason}",
        )
    assert server_of(director, "exit")["effective_weight"] == 50
    assert server_of(director, "output")["effective_weight"] == 25
    assert check_of(director, "output")["weight_percent"] == 25
    assert check_of(director, "bad")["output"] == "no such table\n"
    assert server_of(director, "bad")["state"] == "down" and "status 3" in server_of(director, "bad")["reason"]
    shown = cluster["d1"].run(["lvsctl", "--socket", director.socket, "status", "bad/*"]).stdout
    assert "no such table" in shown and "wrote" in shown
    # The children of the script died with it, and none is a zombie.
    (runner,) = director.children("lvsd-runner")
    child = wait_for(lambda: int((tmp_path / "child").read_text()), 20, "a script has started its child")
    wait_for(
        lambda: not Path(f"/proc/{child}").exists() or (tmp_path / "child").read_text() != f"{child}\n",
        20,
        "the child of a script was killed, too",
    )
    zombies = [entry for entry in Path("/proc").glob("[0-9]*/stat") if _is_zombie_of(entry, runner)]
    wait_for(lambda: not [entry for entry in zombies if _is_zombie_of(entry, runner)], 20, "no zombie is left")

    os.kill(runner, signal.SIGKILL)
    wait_for(lambda: director.children("lvsd-runner") not in ([], [runner]), 20, "the runner was replaced")
    runs = check_of(director, "good")["runs"]
    wait_for(lambda: check_of(director, "good")["runs"] > runs + 1, 30, "scripts run again")
    assert check_of(director, "good")["state"] == "up" and len(check_of(director, "good")["history"]) == 1


def _is_zombie_of(path, parent):
    try:
        rest = path.read_text().rpartition(")")[2].split()
    except OSError:
        return False
    return rest[0] == "Z" and int(rest[1]) == parent


def test_a_file_holds_a_state_or_a_weight(cluster, tmp_path):
    target = cluster["s1"].address()
    state = tmp_path / "state"
    director = Director(
        cluster["d1"], service("web", 1, f'kind = "file", path = "{state}", interval = "1h"', target)
    ).start()

    def becomes(text, state_wanted, weight, reason):
        if text is None:
            state.unlink()
        else:
            (tmp_path / "new").write_text(text)
            (tmp_path / "new").rename(state)
        began = time.monotonic()
        wait_for(
            lambda: (server := server_of(director, "web"))["state"] == state_wanted
            and server["effective_weight"] == weight
            and reason in server["checks"][0]["reason"],
            20,
            f"{text!r} is seen as {state_wanted}, {weight}",
        )
        return time.monotonic() - began

    wait_for(lambda: server_of(director, "web").get("state") == "down", 20, "there is no file yet")
    assert check_of(director, "web")["reason"] == "there is no such file"
    took = [
        becomes("up\n", "up", 100, ""),
        becomes("40%\n", "up", 40, "40"),
        becomes("down # work\n", "down", 0, ""),
        becomes("75%\n", "up", 75, "75"),
        becomes("drain\n", "up", 0, "drain"),
        becomes("ready\n", "up", 100, ""),
        becomes(None, "down", 0, "there is no such file"),
        becomes("up\n", "up", 100, ""),
    ]
    print("changes seen after", " ".join(f"{each:.2f}" for each in took), "s")
    becomes("perhaps\n", "up", 100, "expected up, down, drain, maint, a number or a percentage in the first line")
    becomes("0\n", "down", 0, "the file says 0")
    assert check_of(director, "web")["history"][-1]["state"] == "down"
