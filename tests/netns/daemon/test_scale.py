# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd with 10,000 servers is asked for everything at once: nothing else is late for it."""

import json
import re
import time

import pytest

from _bus import BASE, NAME, bus, directory, start_demo  # noqa: F401
from _callers import Caller
from labkit import topology
from labkit.director import Director
from labkit.terminal import Terminal
from labkit.waiting import wait_for

FIXTURES = [bus, directory, start_demo]
LAB = {"size": "full"}

ALONE = topology.dr(directors=1, servers=0, clients=1)
SERVICES, SERVERS = 2000, 5
INTERVAL_MS = 200


def config(metrics) -> str:
    lines = [
        f"""
[metrics]
listen = "{metrics}"
[virtual_router.web]
interface = "eth0"
vrid = 51
priority = 150
advert_interval = "{INTERVAL_MS}ms"
addresses = ["{ALONE.vip}/24"]
"""
    ]
    for number in range(SERVICES):
        servers = ", ".join(f'"10.{number // 250}.{number % 250}.{host}:80"' for host in range(1, SERVERS + 1))
        lines.append(
            f'[virtual_service.s{number}]\naddress = "{ALONE.vip}:{1000 + number}"\nforward = "nat"\nservers = [{servers}]\n'
        )
    return "".join(lines)


@pytest.fixture
def director(make_cluster, bus, monkeypatch):
    monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", bus.address)
    node = make_cluster(ALONE)["d1"]
    director = Director(node, config(node.directory / "metrics.sock")).start()
    director.wait_routers("master", 60)
    yield director
    director.stop()


def scrape(director) -> str:
    return director.node.run(
        [
            "curl",
            "-sS",
            "--fail",
            "--max-time",
            "60",
            "--unix-socket",
            director.node.directory / "metrics.sock",
            "http://lvsd/metrics",
        ]
    ).stdout


def vrrp(director) -> dict:
    return director.status()["routers"][0]["instances"][0]


def loop_delays(text: str) -> tuple:
    """How often a timer of the main loop was looked at, and how often it was more than a second late."""
    count = int(re.search(r"^lvsd_loop_delay_seconds_count (\d+)$", text, re.M)[1])
    return count, count - int(re.search(r'^lvsd_loop_delay_seconds_bucket\{le="1"\} (\d+)$', text, re.M)[1])


def expect_in_time(director, before: dict) -> None:
    after = vrrp(director)
    assert after["state"] == "master" and after["transitions"] == before["transitions"]
    assert after["adverts_sent"] > before["adverts_sent"]
    # Another director takes over after three intervals: half of one is as late as nobody notices.
    assert after["worst_lateness_us"] < INTERVAL_MS * 1000 / 2, after


@pytest.mark.timeout(240)
def test_adverts_and_the_loop_are_in_time_whatever_is_asked(director, bus):
    before = vrrp(director)
    counted, late = loop_delays(scrape(director))
    for _ in range(5):
        text = scrape(director)
        director.node.run(
            ["busctl", "--system", "--quiet", "--timeout=60", "call", NAME, BASE, f"{NAME}.Manager", "Describe"]
        )
    readers = [Caller(bus.socket, user, is_bus=True) for user in (1, 2, 65534)]
    for method in readers[0].all_methods():
        for reader in readers:
            reader.send(method, times=4)
        for reader in readers * 4:
            reader.receive()
    assert len(re.findall(r"^lvsd_server_up\{", text, re.M)) == SERVICES * SERVERS
    wait_for(lambda: loop_delays(scrape(director))[0] > counted + 3, 60, "the loop was looked at meanwhile")
    assert loop_delays(scrape(director))[1] == late, "the main loop stood still for a second"
    expect_in_time(director, before)
    rows = director.node.run(["lvsctl", "--socket", director.socket, "servers", "--limit", "3"]).stdout.splitlines()
    assert len(rows) == 1 + 3 + 1 and rows[-1] == f"... and {SERVICES * SERVERS - 3} more"


def times(status: dict) -> dict:
    """When each server came into its state."""
    return {
        (service["name"], server["address"]): server["since_us"]
        for service in status["services"]
        for server in service["servers"]
    }


@pytest.mark.timeout(240)
def test_a_time_is_the_same_whenever_it_is_asked_for(director):
    """Two clocks are behind it. If it differed a little each time, every object would tell of a change each time."""
    first = times(director.status())
    assert len(first) == SERVICES * SERVERS and all(first.values())
    for _ in range(5):
        assert times(director.status()) == first


@pytest.mark.timeout(240)
def test_the_beginning_of_every_service_is_told_once_and_in_order(director):
    """Most of it between other work, some after the last word on the start."""
    expected = [f"s{number}" for number in range(SERVICES)]

    def told() -> list:
        lines = director.node.run(
            [
                "lvsctl",
                "--socket",
                director.socket,
                "events",
                "--local",
                "--last",
                "8192",
                "--json",
                "--event",
                "service-state",
            ]
        ).stdout.splitlines()
        return [json.loads(line)["object"] for line in lines]

    wait_for(lambda: len(told()) >= SERVICES, 60, "all of it is told")
    assert told() == expected


@pytest.mark.timeout(240)
def test_top_finds_a_server_among_ten_thousand_and_drains_it(director):
    with Terminal(["lvsctl", "--socket", director.socket, "top"]) as top:
        top.shows("is master", "10000 of 10000 servers are up", "\ns0 ", "q quit")
        top.type("/s1234\r")
        top.shows("1 match s1234", "q quit")
        top.type("\r\x1b[Bd")
        top.shows("drain s1234/10.4.234.2:80? y/n")
        top.type("n")
        top.shows("d drain")
        assert set(director.servers("s1234").values()) == {"up"}
        top.type("dy")
        wait_for(
            lambda: director.servers("s1234")["10.4.234.2:80"] == "drained",
            60,
            "it has no connections, so its drain ends",
        )
        assert [server for server, state in director.servers("s1234").items() if state != "up"] == ["10.4.234.2:80"]
        top.resize(120, 40)
        top.shows("drained")
        top.shows("by lvsctl top")
        director.stop()
        top.shows("lvsd does not answer", "10.4.234.2:80")
        top.type("q")
        assert top.process.wait(20) == 0


def test_ten_thousand_servers_through_the_bus(start_demo):
    demo = start_demo("--services", "2000", "--servers", "5")
    took, worked = [], []
    for _ in range(5):  # the machine does other things, too: the best counts
        begin, worked_before = time.monotonic(), demo.worked()
        done = demo.run(
            "busctl", "--system", "--quiet", "--timeout=60", "call", NAME, BASE, f"{NAME}.Manager", "Describe"
        )
        took.append(time.monotonic() - begin)
        worked.append(demo.worked() - worked_before)
        assert done.returncode == 0, done.stderr
    print(
        f"Describe of 10,000 servers and their checks through dbus-daemon: {1000 * min(took):.0f} ms with "
        f"busctl's start and end, {1000 * min(worked):.0f} ms of the server's processor time"
    )
    assert min(worked) < 1, worked
    table = demo.lvsctl("--system", "status", "--all")
    assert table.returncode == 0, table.stderr
    assert len([line for line in table.stdout.splitlines() if line.startswith("  server")]) == 10_000
