# SPDX-License-Identifier: GPL-2.0-or-later
"""mail-notify: the mail that it writes, its two ways to send, and its failures."""

import email
import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from labkit import topology
from labkit.director import Director
from labkit.paths import ROOT
from labkit.routers import STEADY
from labkit.waiting import wait_for

PROGRAM = ROOT / "lvsd/base/runner/mail-notify"
ALONE = topology.dr(directors=1, servers=0, clients=1)
EVENT = {
    "EVENT": "server-state",
    "SUBJECT": "server",
    "OBJECT": "web 10.0.0.1:80",
    "SERVICE": "web",
    "SERVER": "10.0.0.1:80",
    "FROM": "up",
    "TO": "down",
    "MESSAGE": "10.0.0.1:80 is down",
    "REASON": "got 503",
    "SEQUENCE": "7",
    "TIME_US": "1700000000000000",
}

# It prints each mail as a line of JSON, and refuses the recipient "gone".
SMTP_SERVER = r"""
import json, socket
listener = socket.create_server(("::1", 2525), family=socket.AF_INET6)
print("ready", flush=True)
while True:
    with listener.accept()[0] as client:
        lines, commands = client.makefile("rb"), []
        client.sendall(b"220-two\r\n220 lines\r\n")
        while (command := lines.readline().decode()) not in ("", "QUIT\r\n"):
            commands.append(command)
            if command == "DATA\r\n":
                client.sendall(b"354 go on\r\n")
                print(json.dumps([commands, b"".join(iter(lines.readline, b".\r\n")).decode()]), flush=True)
            client.sendall(b"550 no such user\r\n" if "<gone>" in command else b"250 ok\r\n")
"""


@pytest.fixture
def send(tmp_path):
    """Runs the program with a sendmail that prints its arguments and its input."""
    (tmp_path / "sendmail").write_text('#!/bin/sh\necho "$@"; cat; exit $LVSD_STATUS\n')
    (tmp_path / "sendmail").chmod(0o755)

    def run(*arguments, **changed):
        environment = {f"LVSD_{name}": value for name, value in (EVENT | changed).items()}
        return subprocess.run(
            [PROGRAM, *arguments],
            env=environment | {"PATH": f"{tmp_path}:/usr/bin:/bin", "TZ": "UTC"},
            capture_output=True,
            timeout=30,
            check=False,
        )

    return run


def test_sendmail_gets_the_mail(send):
    done = send("--from", "lb@example.org", "a@example.org", "root")
    arguments, _, text = done.stdout.decode().partition("\n")
    assert (done.returncode, arguments) == (0, "-i -f lb@example.org -- a@example.org root")
    mail = email.message_from_string(text)
    assert mail["Subject"] == f"[lvsd {os.uname().nodename}] web: 10.0.0.1:80 is down"
    assert (mail["To"].split(), mail["Date"]) == (["a@example.org,", "root"], "Tue, 14 Nov 2023 22:13:20 +0000")
    assert "Reason:   got 503\n" in mail.get_payload()
    failed = send("root", STATUS="75")
    assert failed.returncode == 1 and b"sendmail failed" in failed.stderr


def test_the_text_of_an_event_makes_no_header_and_no_line(send):
    hostile = "x\r\nBcc: thief@example.org\n\n.\r\nQUIT\x1b\u00e4$(echo run)" + "y" * 2000
    usual, text = (
        send("root").stdout,
        send("root", MESSAGE=hostile, REASON=hostile, FROM=hostile, SERVICE=hostile).stdout,
    )
    assert [line.split(b":")[0] for line in text.split(b"\n")] == [line.split(b":")[0] for line in usual.split(b"\n")]
    assert all(len(line) < 998 and line.decode("ascii").isprintable() for line in text.split(b"\n"))
    assert b"$(echo run)" in text
    for address in ("a\nBcc: b", "-oQ/tmp", "a>b"):
        done = send("root", address)
        assert (done.returncode, done.stdout) == (1, b"")


def test_only_selected_events_and_news_are_sent(send):
    for only in ("server-state", "reload,server-state/web", "server-state/web/10.0.0.1:80,stop"):
        assert send("--only", only, "root").stdout, only
    for done in [
        send("--only", only, "root") for only in ("vrrp-state/web", "server-state/we", "server-state/web/10.0.0.1:8080")
    ]:
        assert (done.returncode, done.stdout) == (0, b"")
    assert not send("root", FROM="starting", TO="up").stdout
    assert send("root", FROM="starting", TO="down").stdout


@pytest.fixture
def readable_program():
    with tempfile.TemporaryDirectory(prefix="lvsd-mail.") as folder:
        os.chmod(folder, 0o755)
        yield shutil.copy(PROGRAM, Path(folder))


def test_lvsd_sends_by_smtp_and_logs_a_failure(make_cluster, readable_program):
    node = make_cluster(ALONE)["d1"]
    server = node.start("smtp", ["python3", "-c", SMTP_SERVER])
    wait_for(lambda: "ready" in server.output(), 30, "the SMTP server listens")
    notify = (ROOT / "docs/mail.md").read_text().split("```")[1].partition("\n")[2]
    notify = notify.replace("/usr/libexec/lvsd/mail-notify", str(readable_program))
    notify = notify.replace('"127.0.0.1"', '"[::1]:2525", "--helo", "lb"').replace('"admin@', '"gone", "admin@')
    director = Director(
        node,
        notify
        + f"""
[virtual_router.web]
interface = "eth0"
vrid = 51
advert_interval = "50ms"
addresses = ["{ALONE.vip}/24"]

[virtual_service.shop]
address = "{ALONE.vip}:80"
forward = "nat"
servers = ["127.0.0.1:9", {{ address = "127.0.0.1:10", checks = [] }}]
check = {{ kind = "tcp", interval = "200ms", timeout = "10s", fall = 1 }}
notify = ["{readable_program}", "--server", "127.0.0.1", "root"]
""",
    ).start()
    for subject in ("web is master", "shop: 127.0.0.1:9 is down"):
        wait_for(lambda: f"] {subject}\\r\\n" in server.output(), 30, f"a mail says: {subject}")
    assert "127.0.0.1:10" not in server.output()
    commands, text = json.loads(server.output().splitlines()[1])
    assert commands == [
        f"{each}\r\n" for each in ("EHLO lb", "MAIL FROM:<lvsd@example.org>", "RCPT TO:<admin@example.org>", "DATA")
    ]
    assert "\n" not in text.replace("\r\n", "")
    for reason in ("did not take the mail to gone: curl: (55) RCPT failed: 550", "127.0.0.1 did not take the mail"):
        wait_for(lambda: reason in director.log(), 30, f"the log says: {reason}")


def test_a_restart_of_a_healthy_director_sends_no_mail(make_cluster, readable_program):
    node = make_cluster(ALONE)["d1"]
    server = node.start("smtp", ["python3", "-c", SMTP_SERVER])
    wait_for(lambda: "ready" in server.output(), 30, "the SMTP server listens")
    web = node.serve("web", "0.0.0.0:80")
    director = Director(
        node,
        f"""
global.proxy_restart_lease = "10s"
notify.events = ["vrrp-state", "service-state"]
notify.command = ["{readable_program}", "--server", "[::1]:2525", "root"]
virtual_router.web = {{ interface = "eth0", vrid = 51, advert_interval = "{STEADY}", addresses = ["{ALONE.vip}/24"] }}
[virtual_service.shop]
address = "{ALONE.vip}:81"
forward = "proxy"
servers = ["127.0.0.1:80", "127.0.0.2:80"]
check = {{ kind = "tcp", interval = "200ms", timeout = "5s", fall = 1 }}
""",
    ).start()
    wait_for(
        lambda: "web is master" in server.output() and "service shop is up" in director.log(), 30, "lvsd has started"
    )
    director.restart()
    wait_for(
        lambda: director.log().count("service shop is up") == director.log().count("web is master") == 2,
        30,
        "lvsd has resumed",
    )
    web.stop()  # the mails about one object keep their order
    wait_for(lambda: "] service shop is down" in server.output(), 30, "a mail reports the outage")
    assert "] service shop is up" not in server.output() and server.output().count("] web is master") == 1
