# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of lvsctl: the examples of --help, typing errors, and the names of servers, events and users."""

import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Member
from labkit.waiting import wait_for

ROOT = Path(__file__).resolve().parents[3]
CONFIG = """
[virtual_service.shop]
address = "127.0.0.1:8080"
forward = "proxy"
check = "tcp"
servers = [{ name = "apple", address = "127.0.0.2:8000" }, { name = "cherry", address = "127.0.0.3:9" }]
"""


def lvsctl(*words):
    return subprocess.run(["lvsctl", *words], text=True, capture_output=True, timeout=60)


def is_accepted(*words) -> bool:
    """lvsctl refuses an empty --host after it has parsed the whole line, so no command runs."""
    return "--host is empty" in lvsctl("--host", "", *words).stderr


def helps(*command):
    """The words and the help of this command, and of each one below it."""
    text = lvsctl(*command, "--help").stdout
    yield list(command), text
    for name in re.findall(r"^  ([a-z][a-z-]*) ", text.partition("Options:")[2], re.MULTILINE):
        yield from helps(*command, name)


@pytest.fixture
def director(make_cluster):
    node = make_cluster(topology.dr(directors=1, servers=0, clients=0))["d1"]
    node.start("apple", ["python3", "-m", "http.server", "8000"])
    director = Member(node, CONFIG).start()
    wait_for(lambda: sorted(director.servers("shop").values()) == ["down", "up"], 60, "both servers are checked")
    return director


def test_each_help_has_an_example_that_parses():
    assert not is_accepted("drain") and not is_accepted("status", "--wrong")
    for command, text in helps():
        assert lvsctl("help", *command).stdout == text
        examples = re.findall(r"^    lvsctl ([^<>\n]*)", text, re.MULTILINE)
        assert examples, command
        for words in map(shlex.split, examples):
            assert words[: len(command)] == command and is_accepted(*words), (command, words)


@pytest.mark.parametrize(
    "line, hint",
    [
        ("staus", "`status`"),
        ("help staus", "`status`"),
        ("cluster jion", "`join`"),
        ("server ad x", "`add`"),
        ("drain x --wiat", "`--wait`"),
        ("--sockte=x status", "`--socket`"),
        ("cluster join --froce x", "`--force`"),
        ("events --event vrrp-stat", "`vrrp-state`"),
        ("events -f --event drain", "override-changed"),
        ("watch --last 5", "events --follow"),
        ("services", "lvsctl status"),
        ("checks --help", "lvsctl status"),
        ("disable x", "drain --now"),
        ("maintenance x", "lvsctl drain"),
        ("reinstate x", "lvsctl enable"),
        ("config new", "lvsd run --print"),
    ],
)
def test_a_wrong_word_gets_a_hint(line, hint):
    done = lvsctl(*line.split())
    assert done.returncode == 2 and hint in done.stderr, done


def test_every_event_can_be_asked_for():
    names = re.findall(r'EventId \w+\{"([^"]+)"', (ROOT / "lvsd/base/messages.hpp").read_text())
    assert names and is_accepted("events", "--event", *names), "ev::kAll lacks an event"


def test_a_server_is_known_by_each_of_its_names(director):
    for name in ("cherry", "shop/cherry", "127.0.0.3", "127.0.0.3:9", "shop/127.0.0.3:9"):
        shown = director.lvsctl("status", name).stdout
        assert (
            re.search(r"cherry.* tcp .* down .*refused", shown) and "LAST EVENTS" in shown and "apple" not in shown
        ), shown
        (service,) = director.json("status", name)["services"]
        assert [server["name"] for server in service["servers"]] == ["cherry"]
        assert "tcp check of 127.0.0.3:9 failed" in director.refusal("run-check", name)

    assert "passed" in director.json("run-check", "apple")["result"]
    for wrong in ([""], ["apple", "--nth", "2"], ["plum"]):
        assert director.lvsctl("run-check", *wrong, check=False).returncode == 2
    assert re.search(r"apple.* tcp .* up ", director.screen("shop"))

    for line, meant in {
        "status shpo": "shop",
        "status chery": "cherry",
        "drain aple": "apple",
        "drain shpo/apple": "shop/apple",
        "run-check aple": "apple",
        "clients shpo": "shop",
        "trace 192.0.2.7 shpo": "shop",
        "server add shpo/127.0.0.4:9": "shop",
    }.items():
        assert f"did you mean `{meant}`?" in director.lvsctl(*line.split(), check=False).stderr, line


def test_the_timeline_and_the_stream_have_the_same_filters(director):
    for user, server in (("alice", "apple"), ("bob", "cherry")):
        director.node.run(["env", f"SUDO_USER={user}", "lvsctl", "--socket", director.socket, "weight", server, "5"])

    def users(*words) -> list[str]:
        lines = director.lvsctl("events", "--json", "--event", "override-*", *words).stdout.splitlines()
        return [json.loads(line)["details"]["user"] for line in lines]

    wait_for(lambda: users() == ["alice", "bob"], 20, "the events are stored")
    for words, expected in {
        "--last 1": ["bob"],
        "--user alice --last 1": ["alice"],
        "--user carol": [],
        "--object cherry": ["bob"],
        "--since 1h": ["alice", "bob"],
        "--since now": [],
    }.items():
        assert users(*words.split()) == users("--local", *words.split()) == expected, words
