# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl events: one timeline for the cluster, whatever happens to a director or its disk."""

import json
import shutil
import sqlite3
import tarfile
from contextlib import closing

import pytest

from labkit import topology
from labkit.director import Member, make_members
from labkit.waiting import wait_for

NETWORK = topology.one_armed(directors=2, servers=0, clients=0)
SITE = """[virtual_service.site]
address = "127.0.0.1:80"
routes = [{ name = "web", servers = [{ name = "web-1", address = "127.0.0.1:8001" }, "127.0.0.1:8002"] }]
"""
ROUTER = f'virtual_router.main = {{ interface = "eth0", vrid = 51, addresses = ["{NETWORK.vip}/24"] }}\n'


@pytest.fixture
def nodes(make_cluster):
    return make_cluster(NETWORK).with_role(topology.DIRECTOR)


def events(member, *options):
    return [
        json.loads(line) for line in member.lvsctl("events", "--json", "--since", "1h", *options).stdout.splitlines()
    ]


def mark(member, reason):
    member.lvsctl("drain", "web-1", "--local", "--reason", reason)


def marks(member):
    return [
        (each["director"], each["reason"])
        for each in events(member, "--event", "override-changed", "--object", "web-1")
    ]


def test_the_events_of_a_dead_director_stay_and_return_to_its_new_disk(nodes):
    first, second = make_members(nodes, ROUTER + SITE)
    mark(first, "one")
    mark(second, "two")
    both = [("d1", "one"), ("d2", "two")]
    wait_for(lambda: marks(first) == marks(second) == both, 20, "both have both events")
    second.die()
    first.restart()
    shown = wait_for(
        lambda: (done := first.lvsctl("events", "--since", "yesterday")).stderr and done, 20, "d1 misses d2"
    )
    print(shown.stdout)
    assert "d2 is not connected" in shown.stderr and "web-1 127.0.0.1:8001" in shown.stdout
    assert marks(first) == both
    watched = first.lvsctl("events", "--local", "--last", "1000").stdout
    assert "reason=one" in watched and "reason=two" not in watched and "stopping for a restart" in watched
    shutil.rmtree(second.state)
    second.start().join(first.invitation(), "--force")
    wait_for(lambda: marks(second) == both, 20, "d2 has its past again")


def test_one_command_is_one_line_with_its_user(nodes):
    first, second = make_members(nodes, ROUTER + SITE)

    def lines(*options):
        return [
            (each["director"], each["details"]["override"], "user" in each["details"])
            for each in events(second, "--event", "override-changed", *options)
        ]

    commands = [("drain", "web-1"), ("enable", "web-1"), ("block", "203.0.113.7"), ("unblock", "203.0.113.7")]
    for words in commands:
        first.lvsctl(*words)
    wait_for(lambda: ("d1", "unblock", True) in lines(), 20, "d2 has the events of d1")
    assert lines() == [("d1", verb, True) for verb, _ in commands]
    assert ("d2", "drain", True) in lines("--all")


def test_root_reads_the_timeline_after_a_crash_in_a_transaction(nodes, tmp_path):
    alone = Member(nodes[0], SITE).start()
    mark(alone, "last words")
    before = events(alone, "--event", "override-changed")
    alone.die()
    with closing(sqlite3.connect(alone.state / "events.db", 20)) as database:
        database.executescript("PRAGMA cache_size = 1; BEGIN; UPDATE events SET json = zeroblob(100000);")
        state = shutil.copytree(alone.state, tmp_path / "crashed")
    alone.lvsctl("report", tmp_path / "report.tgz", "--config", alone.config, "--state-dir", state)
    with tarfile.open(tmp_path / "report.tgz") as report:
        text = report.extractfile("lvsd-report/timeline.txt").read().decode()
    assert "last words" in text and "lvsd does not answer" in text
    assert events(alone, "--event", "override-changed", "--state-dir", state) == before
    assert "cannot reach lvsd" in alone.refusal("events"), "the usual file belongs to the usual socket"
    assert "cannot read" in alone.refusal("events", "--state-dir", tmp_path) and not (tmp_path / "events.db").exists()
    (tmp_path / "events.db").write_text("damaged" * 1000)
    assert "not a database" in alone.refusal("events", "--state-dir", tmp_path) and (tmp_path / "events.db").exists()


@pytest.mark.full
def test_a_flood_of_one_account_pushes_out_no_other_on_any_member(nodes):
    services = "".join(
        f'virtual_service.s{port} = {{ address = "127.0.0.1:{port}", forward = "proxy", may_drain = ["nobody"], '
        'servers = ["127.0.0.2:1", "127.0.0.3:1"] }\n'
        for port in range(100, 150)
    )
    first, second = make_members(nodes, ROUTER + services + SITE)
    mark(first, "before")

    def reasons(member):
        return {each["reason"].rstrip("\a") for each in events(member, "--event", "override-changed")}

    # JSON has six bytes for each bell, so these commands make more than 8 MiB of events.
    for number in range(30):
        first.node.run(
            [
                "setpriv",
                "--reuid",
                "65534",
                "--regid",
                "65534",
                "--clear-groups",
                "env",
                f"SUDO_USER=person{number}",
                "lvsctl",
                "--socket",
                first.socket,
                "drain",
                "127.0.0.2:1",
                "--reason",
                str(number) + "\a" * 990,
            ]
        )

    for member in (first, second):
        wait_for(
            lambda: reasons(member) & {"0", "29"} == {"29"}, 60, "the end of the flood has pushed out its beginning"
        )
        assert marks(member) == [("d1", "before")]
        assert "\a" not in member.log()


def test_a_damaged_or_locked_file_stops_nothing(nodes):
    alone = Member(nodes[0], SITE)
    alone.state.mkdir()
    (alone.state / "events.db").write_text("damaged" * 1000)
    mark(alone.start(), "one")
    assert marks(alone) == [("d1", "one")]
    assert "damaged" in alone.lvsctl("events").stderr and (alone.state / "events.db.damaged").exists()
    assert (alone.state / "events.db").stat().st_mode & 0o077 == 0, "a reader could lock it"
    with closing(sqlite3.connect(alone.state / "events.db", 20)) as database:
        database.execute("BEGIN IMMEDIATE")
        mark(alone, "two")
        wait_for(lambda: "locked" in alone.evidence("state-file"), 20, "lvsd has the alert")
    wait_for(lambda: not alone.alerts(), 20, "the alert has ended")
    assert marks(alone) == [("d1", "one"), ("d1", "two")]


def test_a_file_with_other_tables_counts_as_damaged(nodes):
    alone = Member(nodes[0], SITE)
    alone.state.mkdir()
    with closing(sqlite3.connect(alone.state / "events.db")) as database:
        database.execute("CREATE TABLE events (other)")
    mark(alone.start(), "one")
    assert marks(alone) == [("d1", "one")] and (alone.state / "events.db.damaged").exists()


def test_a_long_timeline_is_whole_and_times_narrow_it(nodes):
    alone = Member(nodes[0], SITE).start()
    time = wait_for(lambda: events(alone), 20, "lvsd has started")[0]["time_us"]
    alone.stop()
    with closing(
        sqlite3.connect(alone.state / "events.db", 20)
    ) as database, database:  # more than one answer, all at the same time
        database.executemany(
            "INSERT INTO events (run, sequence, director, time, json) VALUES (1, ?, 'd9', ?, ?)",
            [(n, time, json.dumps({"event": "claim", "sequence": n})) for n in range(2100)],
        )
    assert [each["sequence"] for each in events(alone.start(), "--event", "claim")] == list(range(2100))
    assert len(events(alone, "--last", "3")) == 3
    assert events(alone, "--until", "30 minutes ago") == []
    refused = alone.lvsctl("events", "--since", "teatime", check=False)
    assert refused.returncode == 2 and "3am" in refused.stderr


@pytest.mark.full
@pytest.mark.parametrize("routes", [0, 101])
def test_an_alert_begins_while_nobody_asks_and_ends_after_a_restart(nodes, routes):
    more = "".join(f'{{ path = "/{n}/", respond = 503 }}, ' for n in range(routes))
    alone = Member(nodes[0], SITE.replace("routes = [", "routes = [" + more)).start()
    wait_for(
        lambda: alone.node.run(["curl", "-s", "127.0.0.1/?[1-10]"], check=False) and "to=firing" in alone.log(),
        30,
        "it fires",
        0.5,
    )
    assert alone.status()["services"][0]["state"] == "failing"
    alone.restart()
    wait_for(lambda: "to=resolved" in alone.log(), 30, "the next lvsd ends it")
    begin, end = events(alone, "--event", "alert")
    assert (
        begin["details"] == end["details"] and begin["details"]["kind"] == "route-failing" and begin["object"] == "site"
    )
