# SPDX-License-Identifier: GPL-2.0-or-later
"""Whatever users without rights ask, they leave most of the main loop to lvsd, and root gets through."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from _bus import NAME, bus, directory, start_demo  # noqa: F401
from _callers import DBUS, DESCRIBE, LIST_OBJECTS, NO_REPLY_EXPECTED, PING, Call, Caller, string
from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for

FIXTURES = [bus, directory, start_demo]

ROOT_USER, NOBODY = 0, 65534
READERS = [1, 2, NOBODY]  # dbus-daemon accepts only users that exist


def loop_seconds(demo) -> float:
    """The processor time of the main thread."""
    return int(Path(f"/proc/{demo.process.pid}/schedstat").read_text().split()[0]) / 1e9


@pytest.mark.parametrize("is_bus", [False, True], ids=["socket", "bus"])
def test_no_method_fills_the_loop(start_demo, bus, is_bus):
    demo = start_demo("--services", "20", "--servers", "5")
    callers = [Caller(bus.socket if is_bus else demo.socket, user, is_bus) for user in READERS * 2]
    methods = callers[0].all_methods()
    assert {PING, DESCRIBE, LIST_OBJECTS} < set(methods)

    def ask_twice(caller, method):
        caller.send(method, times=2)
        caller.receive()
        caller.receive()
        assert not caller.ask(PING).is_error  # it waits for the pause after the last call

    for method in methods:
        begin, worked_before = time.monotonic(), loop_seconds(demo)
        with ThreadPoolExecutor(len(callers)) as pool:
            list(pool.map(ask_twice, callers, [method] * len(callers)))
        worked = loop_seconds(demo) - worked_before
        # The margin is for reading the calls. A busy machine only lowers the share.
        assert worked < (time.monotonic() - begin) / 3 + 0.05, method.member


def test_root_overtakes_the_calls_that_wait_on_the_bus(start_demo, bus):
    demo = start_demo()
    reader, root = (Caller(bus.socket, user, is_bus=True) for user in (NOBODY, ROOT_USER))

    demo.process.send_signal(signal.SIGSTOP)
    for caller, times in (reader, 40), (root, 1):
        caller.send(DESCRIBE, times)
        caller.ask(PING._replace(destination=DBUS))  # the bus has passed the calls on
    demo.process.send_signal(signal.SIGCONT)

    of_root = root.receive()
    of_reader = [reader.receive() for _ in range(40)]
    assert not any(answer.is_error for answer in (of_root, *of_reader))
    assert of_root.serial < of_reader[-1].serial


def test_large_calls_of_readers_are_not_stored(start_demo, bus):
    start_demo()
    large = Call(f"{NAME}.Manager", "Trend", "s", string("x" * 70_000))
    assert b"too large" in Caller(bus.socket, NOBODY, is_bus=True).ask(large).body
    assert not Caller(bus.socket, ROOT_USER, is_bus=True).ask(large).is_error


def test_a_large_site_builds_no_list_of_objects_even_if_no_reply_is_expected(start_demo):
    demo = start_demo("--services", "2000", "--servers", "5")
    reader = Caller(demo.socket, NOBODY)
    for_the_start = loop_seconds(demo)

    reader.send(LIST_OBJECTS._replace(flags=NO_REPLY_EXPECTED))
    assert b"call Describe()" in reader.ask(LIST_OBJECTS).body[:100]
    assert loop_seconds(demo) - for_the_start < for_the_start


def test_the_plans_of_readers_leave_room_for_root(directory, make_cluster):
    director = Member(make_cluster(topology.dr(directors=1, servers=0, clients=1))["d1"], "")
    director.socket = directory / "lvsd.sock"
    director.start()
    wait_for(lambda: director.lvsctl("plan", check=False).returncode == 0, 30, "lvsd runs")
    plan = Call(f"{NAME}.Manager", "Plan", "s", string(""))
    readers = [Caller(director.socket, user) for user in READERS * 4]
    root = Caller(director.socket, ROOT_USER)

    director.config.write_text("# This file takes a while to read.\n" * 20_000)
    for reader in readers:
        reader.send(plan, times=100)
    readers[-1].receive()

    for _ in range(3):
        answer = root.ask(plan)
        assert not answer.is_error, answer.body
