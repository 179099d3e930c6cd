# SPDX-License-Identifier: GPL-2.0-or-later
"""The interfaces that docs/stability.md promises. tests/stable has a line for each fact of them. A test fails if a fact is no
longer true, and passes if there are more. With LVSD_RECORD=1 it adds the new facts to its file; do that for a release."""

import json
import os
import re
import subprocess
import xml.etree.ElementTree as xml
from collections import defaultdict

import pytest

from labkit import topology
from labkit.director import Member, wait_connected
from labkit.paths import ROOT, TESTS
from labkit.waiting import wait_for
from netns._tls import self_signed
from netns.status.test_json import commands

NETWORK = topology.dr(directors=2, servers=1, clients=0)
SERVER = "10.77.0.11:80"
CONFIG = f"""
metrics.listen = "127.0.0.1:9107"
tracker.link.interface = "lo"
[virtual_router.web]
interface = "eth0"
vrid = 51
advert_interval = "250ms"
addresses = ["{NETWORK.vip}/24"]
preferred = "d1"
track = ["link"]
[virtual_service.web]
address = "{NETWORK.vip}:443"
certificates = ["CERTIFICATE"]
routes = [{{ host = "example.org", path = "/", servers = ["{SERVER}", "10.77.0.11:9"] }}]
upper_threshold = 100
check = {{ kind = "http", interval = "200ms", timeout = "10s" }}
"""


def output(*command) -> str:
    return subprocess.run(command, text=True, capture_output=True, check=True).stdout


def lost(name: str, facts: set[str]) -> list[str]:
    """The recorded facts that are not among these. A line can have several: "subject: a | b" is "subject: a" and "subject: b"."""
    file = TESTS / "stable" / f"{name}.txt"
    lines = [line.split(": ", 1) for line in file.read_text().splitlines()]
    recorded = {f"{subject}: {each}" for subject, rest in lines for each in rest.split(" | ")}
    if os.environ.get("LVSD_RECORD"):
        subjects = defaultdict(list)
        for subject, fact in sorted(each.split(": ", 1) for each in recorded | facts):
            subjects[subject].append(fact)
        file.write_text("".join(f"{subject}: {' | '.join(each)}\n" for subject, each in subjects.items()))
    return sorted(recorded - facts)


def facts_of_schema(node: dict, path: str):
    if "$ref" in node:
        yield f"{path}: a {node['$ref'].rpartition('/')[2]}"
    types = node.get("type", [])
    yield from (f"{path}: {each}" for each in ([types] if isinstance(types, str) else types))
    if "default" in node:
        yield f"{path}: default {json.dumps(node['default'])}"
    yield from (f"{path}: {json.dumps(choice)}" for choice in node.get("enum", []))
    for each in [*node.get("anyOf", []), *(form["then"] for form in [node, *node.get("allOf", [])] if "then" in form)]:
        kinds = each.get("properties", {}).get("kind", {}).get("enum", [])
        yield from facts_of_schema(each, f"{path}({kinds[0]})" if kinds else path)
    if "items" in node:
        yield from facts_of_schema(node["items"], f"{path}[]")
    if isinstance(node.get("additionalProperties"), dict):
        yield from facts_of_schema(node["additionalProperties"], f"{path}.NAME")
    for key, each in node.get("properties", {}).items():
        yield from facts_of_schema(each, f"{path}.{key}")


def test_keys_keep_their_types_values_and_defaults():
    schema = json.loads(output("lvsd", "--print-schema"))
    tables = [*schema["properties"].items(), *((f"a {name}", each) for name, each in schema["$defs"].items())]
    assert lost("keys", {fact for name, each in tables for fact in facts_of_schema(each, name)}) == []


def test_commands_keep_their_options():
    facts = set()
    for command in ("lvsd", "lvsctl", *(f"lvsctl {name}" for name in commands())):
        for names in re.findall(r"^  (-[\w,-]+)", output(*command.split(), "--help"), re.MULTILINE):
            facts |= {f"{command}: {name}" for name in names.split(",")}
    assert lost("commands", facts) == []


def test_dbus_keeps_its_members():
    facts = set()
    for name in ("Manager", "VirtualRouter", "VirtualService", "RealServer", "Check"):
        for member in xml.fromstring(
            output("lvsd", "--print-dbus-interface", f"org.linuxvirtualserver.Lvsd1.{name}")
        ).find("interface"):
            types = [f"{each.get('direction', 'out')} {each.get('type')}" for each in member.iter("arg")] or [
                member.get("type", "")
            ]
            facts.add(f"{name}.{member.get('name')}: {member.tag}({', '.join(types)})")
    assert lost("dbus", facts) == []


def test_events_keep_their_names_and_ids():
    """tests/lint/messages.py compares this page with the code."""
    events = re.findall(r"^## (\S+)\n\n`MESSAGE_ID=(\w+)`", (ROOT / "etc/messages.md").read_text(), re.MULTILINE)
    assert lost("events", {f"{name}: {number}" for name, number in events}) == []


def scrape(director) -> str:
    return director.node.run(["curl", "-sf", "http://127.0.0.1:9107/metrics"]).stdout


@pytest.fixture
def pair(make_cluster):
    """Its state has an entry in most lists."""
    cluster = make_cluster(NETWORK)
    cluster["s1"].serve("web", SERVER)
    certificate = self_signed(cluster["d1"].directory / "site.pem", "DNS:example.org")
    first, second = (
        Member(cluster["d1"], CONFIG.replace("CERTIFICATE", str(certificate))).start(),
        Member(cluster["d2"], "").start(),
    )
    second.join(first.invitation())
    wait_connected([first, second])
    first.wait_routers("master")
    first.wait_servers("web", {SERVER: "up", "10.77.0.11:9": "down"})
    first.lvsctl("weight", f"web/{SERVER}", "5")
    return first, second


def facts_of_json(value, path: str):
    if isinstance(value, dict):
        for name, each in [] if path.endswith((".ignored", ".details")) else value.items():  # these names are data
            yield from facts_of_json(each, f"{path}.{name}")
    elif isinstance(value, list):
        yield f"{path}: array"
        for each in value:
            yield from facts_of_json(each, f"{path}[]")
    else:
        yield f"{path}: " + {bool: "boolean", int: "number", float: "number", str: "string", type(None): "present"}[
            type(value)
        ]
    yield f"{path}: present"


def facts_of_metrics(text: str):
    yield from (f"{name}: {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE))
    for name, labels in re.findall(r"^(lvsd_\w+)(\{.*\})? ", text, re.MULTILINE):
        yield f"{name}: labels({', '.join(sorted(re.findall(r'[{,]([a-z_]+)=', labels)))})"


def test_json_and_metrics_keep_their_members(pair):
    first, second = pair
    members, metrics = set(), set()

    def ask(director, line: str) -> None:
        document = json.loads(director.lvsctl(*line.split(), "--json", check=False).stdout)
        members.update(facts_of_json(document, line.split()[0]))

    def has_all() -> bool:
        # `recent_rates` is empty below one connection a second.
        first.node.run(
            [
                "curl",
                "-sfk",
                "--http1.0",
                "--no-alpn",
                "--resolve",
                f"example.org:443:{NETWORK.vip}",
                "https://example.org/?[1-20]",
            ]
        )
        for line in (
            "servers",
            "routers",
            "certificates",
            "history",
            "cluster",
            "version",
            "doctor",
            "health --live",
            "events --last 1",
            "plan",
        ):
            ask(first, line)
        for director in pair:
            ask(director, "status")
            metrics.update(facts_of_metrics(scrape(director)))
        return not lost("json", members) + lost("metrics", metrics)

    for line in (
        "drain web/10.77.0.11:9 --wait",
        "enable web/10.77.0.11:9 --timeout 100ms",
        f"undrain web/{SERVER}",
        "enable nothing",
        "hold",
        "release",
    ):
        ask(second, line)
    first.config.write_text(first.config.read_text().replace('path = "/"', 'path = "/", name = "site"'))
    try:
        wait_for(has_all, 60, "every recorded member and metric has appeared", 0.5)
    finally:
        assert lost("json", members) + lost("metrics", metrics) == []
