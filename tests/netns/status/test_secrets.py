# SPDX-License-Identifier: GPL-2.0-or-later
"""No secret of the configuration reaches a user without rights. The keys come from the JSON schema, so a new key is tested, too."""

import contextlib
import functools
import json
import os
import re
import shutil
import socket
import socketserver
import tarfile
import threading

import pytest

from _bus import BASE, DEADLINE, NAME, bus, directory  # noqa: F401
from _keys import ECHO, PROGRAMS, file_with, text_keys
from labkit import topology
from labkit.director import Member, make_members
from labkit.waiting import wait_for

FIXTURES = [bus, directory]

MARK = "zqxj"
AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
# Valid values of secret keys, where the marker alone is none. The kernel would show the arguments of a program that runs.
FORMS = {
    "path": "/@?token=@",
    "header": "X-@: @",
    "query": "@=@",
    "redirect": "https://example.org/@",
    "rewrite": "/@/",
    "error_pages": "503: @",
    "url": "http://127.0.0.1:8001/@?token=@",
    "proxy": "http://@.example.org:3128",
    "basic_auth_users": "@:$6$@$" + 86 * "x",
    **dict.fromkeys(["replace_headers", "replace_response_headers"], "X-Key ~ @ => @"),
    **dict.fromkeys(
        ["headers", "set_headers", "add_headers", "set_response_headers", "add_response_headers"], "X-Key: @"
    ),
}


def valid_secrets(generation: str) -> list:
    found = []
    for place, key, about in text_keys():
        if about.get("writeOnly") and not place.endswith(
            ("_defaults", "_settings")
        ):  # these repeat the rows of other tables
            text = FORMS.get(key, "@").replace("@", f"{MARK}{generation}{len(found)}")
            if key.endswith("_hex"):
                text = text.encode().hex()
            found.append(
                (place, key, ["/absent", text] if key in PROGRAMS else [text] if about.get("type") == "array" else text)
            )
    return found


class Echo(socketserver.BaseRequestHandler):
    """Repeats a request from its secret on."""

    def handle(self):
        if isinstance(self.request, tuple):
            self.request[1].sendto(self.request[0], self.client_address)
            return
        with contextlib.suppress(OSError):
            request = self.request.recv(4096)
            head = b"HTTP/1.0 200 OK\r\n\r\n" if b"HTTP/1.1" in request else b""
            self.request.sendall(head + request[max(request.find(MARK.encode()), 0) :])


class Onlooker:
    """A director, and all that the user nobody or a host on its network can learn from it."""

    def __init__(self, node, folder, stack):
        self.node, self.folder = node, folder
        self.program = shutil.copy(shutil.which("lvsctl"), folder)
        self.director = Member(node, file_with())
        self.director.config.chmod(0o600)
        self.director.socket, self.director.state = folder / "run/lvsd.sock", folder / "state"
        for kind in (socketserver.ThreadingTCPServer, socketserver.UDPServer):
            server = stack.enter_context(node.in_namespace(lambda: kind(("127.0.0.1", 8001), Echo)))
            server.daemon_threads = True
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
        self.wire = stack.enter_context(node.in_namespace(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)))
        self.wire.bind(("eth0", 3))  # ETH_P_ALL
        self.wire.setblocking(False)
        self.monitor = node.start("monitor", ["dbus-monitor", "--system", "type=signal"])
        self.director.start()

    def run(self, *command) -> str:
        done = self.node.run([*AS_NOBODY, *command], check=False, errors="replace")
        return done.stdout + done.stderr

    def lvsctl(self, *words) -> str:
        return self.run(self.program, "--socket", self.director.socket, *words)

    def cluster_link(self) -> str:
        found = b""
        with contextlib.suppress(BlockingIOError):
            while packet := self.wire.recv(65536):
                if (8849).to_bytes(2, "big") in (packet[22:24], packet[42:44]):
                    found += packet
        return found.decode("latin-1")

    def processes(self) -> str:
        return self.run("cat", *(f"/proc/{pid}/{file}" for pid in self.node.pids() for file in ("cmdline", "environ")))

    def report(self) -> dict:
        """The files of `lvsctl report`, which root makes for strangers."""
        path = self.folder / "report.tar.gz"
        path.unlink(missing_ok=True)
        self.director.lvsctl(
            "report",
            path,
            *(() if self.director.status() else ("--config", self.director.config, "--state-dir", self.director.state)),
        )
        with tarfile.open(path) as archive:
            return {os.path.basename(each.name): archive.extractfile(each).read().decode() for each in archive}

    def assert_no_secret(self, *commands):
        call = functools.partial(self.run, "busctl", "--system", "call", NAME, BASE)
        sources = {  # each with a word that shows that it has answered
            "status --json": (self.lvsctl("status", "--json"), "routers"),
            "plan --json": (self.lvsctl("plan", "--json"), "{"),
            "properties": (call("org.freedesktop.DBus.ObjectManager", "GetManagedObjects"), "VirtualRouter"),
            "events": (call(f"{NAME}.Manager", "ReadEvents", "tu", "0", "8192"), "start"),
            "the method for admins": (
                call(f"{NAME}.Manager", "TraceRequest", "sssa{sv}", "s0", "a", "/", "0"),
                "Access denied",
            ),
            "signals": (
                wait_for(lambda: "member=Event" in (text := self.monitor.output()) and text, DEADLINE, "a signal"),
                "",
            ),
            "metrics": (self.run("curl", "-s", "http://127.0.0.1:9650/metrics"), "lvsd_"),
            "page": (
                self.run(
                    "curl",
                    "-s",
                    "http://127.0.0.1:9650/overview.json?order=name&first=0",
                    "http://127.0.0.1:9650/service.json?name=s[0-199]",
                ),
                '"routers"',
            ),
            "timeline": (self.lvsctl("events", "--json"), '"director"'),
            "files": (
                self.run(
                    "find",
                    self.folder / "run",
                    self.folder / "state",
                    "-print",
                    "-type",
                    "f",
                    "-exec",
                    "cat",
                    "{}",
                    "+",
                ),
                "lvsd.sock",
            ),
            "report": ("".join(self.report().values()), "vrid = 51"),
            "processes": (self.processes(), "--state-dir"),
            "cluster link": (self.cluster_link(), ""),
            **{command: (self.lvsctl(*command.split()), "\n") for command in commands},
        }
        assert not {name: text for name, (text, word) in sources.items() if word not in text}
        leaks = [
            f"{name}: {text[max(at - 80, 0):at + 20]!r}"
            for name, (text, _) in sources.items()
            if (at := text.lower().find(MARK)) >= 0
        ]
        assert not leaks, "\n".join(leaks)


@pytest.fixture
def onlooker(make_cluster, directory, bus, monkeypatch):
    cluster = make_cluster(topology.dr(directors=2, servers=0, clients=1))
    stranger = Member(cluster["d2"], file_with()).start()  # a director that is alone sends only hellos
    monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", bus.address)
    with contextlib.ExitStack() as stack:
        stack.callback(os.umask, os.umask(0o022))
        found = Onlooker(cluster["d1"], directory, stack)
        wait_for(
            lambda: any(each["state"] == "present" for each in stranger.status()["cluster"]["directors"]),
            DEADLINE,
            "the director reports on the cluster link",
        )
        yield found


def test_valid_secrets_stay_hidden(onlooker):
    director, secrets = onlooker.director, valid_secrets("a")
    assert {key for _, key, _ in secrets} >= {*FORMS, *PROGRAMS, "password", "send", "expect", "body", "cookie"}
    director.config.write_text(file_with(secrets))
    added = onlooker.lvsctl("plan")
    director.lvsctl("apply", "--force")
    wait_for(
        lambda: all(
            check["reason"]
            for service in director.status()["services"]
            for server in service["servers"]
            for check in server["checks"]
        ),
        DEADLINE,
        "every check has run",
    )
    director.config.write_text(file_with(valid_secrets("b")))
    traces = [
        f"trace http://example.org:{9000 + number}/"
        for number, (place, _, _) in enumerate(secrets)
        if place == "http_route"
    ]
    onlooker.assert_no_secret(
        "status",
        "status *",
        "status */*",
        "servers",
        "routers",
        "certificates",
        "cluster",
        "history",
        "doctor",
        "plan",
        *traces,
    )
    assert MARK not in wait_for(onlooker.cluster_link, DEADLINE, "a message on the cluster link")
    assert "(hidden)" in added and MARK not in added
    wait_for(
        lambda: {
            check["kind"]
            for service in director.status()["services"]
            for server in service["servers"]
            for check in server["checks"]
            if "***" in check["reason"]
        }
        == {"tcp", "udp", "http", "agent"},
        DEADLINE,
        "the checks hide the echoes",
    )
    for_root = director.lvsctl("plan", check=False).stdout
    assert f'path: "/{MARK}a' in for_root and "password: (hidden) -> (hidden)" in for_root


def test_a_user_without_rights_neither_lists_nor_blocks_clients(onlooker):
    for words in (["clients"], ["block", "203.0.113.7"], ["unblock", "203.0.113.7"]):
        assert "root" in onlooker.lvsctl(*words)
    assert not onlooker.director.json("clients")["blocked"]


def test_a_report_needs_no_lvsd_and_has_no_key(onlooker):
    director = onlooker.director
    director.accept(file_with(valid_secrets("a")))
    token = director.invitation()[1].strip()
    running = onlooker.report()
    assert (
        json.loads(running["status.json"])["routers"]
        and "reload" in running["events.txt"]
        and "eth0" in running["network.txt"]
    )
    director.stop()
    director.config.write_text(f"password = t{MARK}")
    stopped = onlooker.report()
    assert (
        "password = (hidden)" in stopped["config.txt"]
        and "lvsd.toml:1:" in stopped["check.txt"]
        and "cannot reach" in stopped["status.txt"]
    )
    whole = "".join([*running.values(), *stopped.values()])
    assert not [
        secret for secret in (MARK, token, (director.state / "cluster.key").read_text().strip()) if secret in whole
    ]
    assert "exists" in director.refusal("report", director.config)


def test_errors_quote_no_value(onlooker):
    director, wrong = onlooker.director, f"{MARK} (${{\x01"
    parts = [text_keys()[first::4] for first in range(4)]  # a busy host must read each file within lvsd's limit of 20 s
    files = [file_with((place, key, value) for place, key, _ in part) for part in parts for value in (wrong, [wrong])]
    files += [
        file_with([("virtual_service", "set_headers", [f"Authorization {MARK}"])]),
        file_with([("virtual_service", "routes", [f"/ header X-Key: {MARK}"])]),
    ]
    files += [
        file_with() + line
        for line in (
            f"password = t{MARK}",
            f'password = "{MARK}',
            f'pasword = "{MARK}"\n{MARK} = 1',
            f"{MARK} = 1\n{MARK} = 2",
        )
    ]
    for text in files:
        director.reload(text)
        wait_for(lambda: director.status()["daemon"]["config"]["changed_error"], DEADLINE, "lvsd has seen the file")
        for shown in (onlooker.lvsctl("plan"), onlooker.lvsctl("status", "--json")):
            assert re.search(r"lvsd\.toml:\d+:\d+: ", shown) and MARK not in shown
    onlooker.assert_no_secret("doctor", "status")  # the signals have the errors of all files
    assert MARK in director.lvsctl("plan", check=False).stderr and MARK in director.log()
    director.config.write_text(file_with())
    assert MARK not in wait_for(
        lambda: "reload refused" in (sent := onlooker.cluster_link()) and sent, DEADLINE, "the alert is sent"
    )


def test_routes_that_differ_only_in_secrets_get_numbers(onlooker):
    director = onlooker.director
    routes = [
        {"header": f"X-Key: {MARK}1", "servers": [ECHO]},
        {"header": f"X-Key: {MARK}2", "respond": 202},
        {"respond": 403},
    ]
    director.accept(file_with([("virtual_service", "routes", routes)]))
    wait_for(
        lambda: " 202 " in onlooker.run("curl", "-si", "-H", f"X-Key: {MARK}2", "http://127.0.0.1:9000/"),
        DEADLINE,
        "it serves",
    )
    wait_for(
        lambda: {route["name"]: route["requests"]["2xx"] for route in director.status()["services"][0]["routes"]}
        == {"* with header #1": 0, "* with header #2": 1, "*": 0},
        DEADLINE,
        "each route has its own count",
    )
    trace = ("trace", "http://example.org:9000/", "--header")
    assert "The response is 202" in director.lvsctl(*trace, f"X-Key: {MARK}2").stdout
    guess = onlooker.lvsctl(*trace, f"X-Key: {MARK}2")
    assert guess == onlooker.lvsctl(*trace, "X-Key: wrong") and "The response" not in guess
    assert "give it a `name`" in director.refusal("server", "add", "s0/127.0.0.2:8001", "--route", "* with header #1")
    director.config.write_text(file_with([("virtual_service", "routes", [*routes, routes[1]])]))
    assert "is for the same requests" in director.refusal("apply")


def test_the_refusal_of_another_director_is_not_in_the_events(make_cluster):
    cluster = make_cluster(topology.dr(directors=2, servers=0, clients=1))
    first, second = make_members([cluster["d1"], cluster["d2"]], file_with())
    watch = first.node.start("watch", ["lvsctl", "--socket", first.socket, "events", "-f", "--json"])
    wait_for(lambda: first.lvsctl("reload") and watch.output(), DEADLINE, "it watches")
    second.config.write_text(file_with() + "# by hand\n")
    first.config.write_text(file_with() + "priority = 120\n")
    assert "edited by hand" in first.refusal("apply")
    wait_for(
        lambda: "reload-refused" in watch.output() and "edited by hand" in first.log(),
        DEADLINE,
        "the event and the log",
    )
    assert "edited by hand" not in watch.output()
