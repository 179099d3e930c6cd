# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsctl reads no sentence of lvsd: behind a relay that replaces each one by its hash, every command has the same exit status."""

import hashlib
import re
import select
import socket
import socketserver
import struct
import threading
from types import SimpleNamespace

import pytest

from labkit.director import Member
from labkit.waiting import wait_for
from netns.status.test_json import CHANGES, CONFIG, NETWORK, READS, WITHOUT_LVSD, run


def hashed(text: re.Match) -> bytes:
    """A text with a blank is a sentence. Its hash is as long, so the message stays valid."""
    if b" " not in text[0]:
        return text[0]
    quote = b'"' if text[0].startswith(b'"') else b""
    size = len(text[0]) - 2 * len(quote)
    return quote + hashlib.shake_128(text[0]).hexdigest(size)[:size].encode() + quote


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.socket(socket.AF_UNIX) as lvsd:
            lvsd.connect(self.server.lvsd)
            while True:
                if self.request in select.select([self.request, lvsd], [], [])[0]:
                    if not (request := self.request.recv(65536)):
                        return
                    lvsd.sendall(request)
                else:
                    self.request.sendall(self.answer(lvsd))

    @staticmethod
    def answer(lvsd) -> bytes:
        """One line of the authentication, or one message."""
        if not (first := lvsd.recv(4096, socket.MSG_PEEK)).startswith(b"l"):
            return lvsd.recv(first.index(b"\n") + 1)
        head = lvsd.recv(16, socket.MSG_WAITALL)
        size, _, fields = struct.unpack("<4xIII", head)
        rest = lvsd.recv(-(-fields // 8) * 8 + size, socket.MSG_WAITALL)
        head, body = head + rest[: len(rest) - size], rest[len(rest) - size :]
        if body[4:6] == b'{"':
            return head + body[:4] + re.sub(rb'"(?:\\.|[^"\\])*"', hashed, body[4:])
        return head + re.sub(rb"(?<=\0\0)[ -~]{9,}(?=\0)", hashed, body)  # the texts of errors and events


@pytest.fixture
def twins(make_cluster):
    """Two directors that do not know each other. The second is behind the relay."""
    cluster = make_cluster(NETWORK)
    directors = []
    for number, name in enumerate(("d1", "d2")):
        text = (
            CONFIG.replace("51", f"6{number}")
            .replace(str(NETWORK.vip), f"10.77.0.20{number}")
            .replace('"d1"', f'"{name}"')
        )
        directors.append(Member(cluster[name], text + 'check = { kind = "tcp", interval = "100ms" }\n').start())
    for each in directors:
        each.wait_routers("master")
        wait_for(lambda: each.evidence("service-down"), 20, "the checks have failed")
    path = f"{directors[1].socket}2"
    with socketserver.ThreadingUnixStreamServer(path, Relay) as relay:
        relay.lvsd = str(directors[1].socket)
        threading.Thread(target=relay.serve_forever, args=(0.05,)).start()
        yield directors[0], SimpleNamespace(socket=path, node=directors[1].node)
        relay.shutdown()


def test_hashed_sentences_change_no_exit_status(twins):
    plain, relayed = (run(each, "status")[1]["daemon"]["alerts"] for each in twins)
    assert [each["kind"] for each in plain] == [each["kind"] for each in relayed]
    assert " " in plain[0]["summary"] and " " not in relayed[0]["summary"]
    assert " " not in run(twins[1], "enable nothing")[1]["error"]
    seen = set()
    for name, arguments in ({"switchover": ""} | READS | CHANGES).items():  # a switchover needs the master
        if name not in WITHOUT_LVSD - {"doctor"}:
            statuses = [run(each, f"{name} {arguments}", "token")[0] for each in twins]
            assert statuses[0] == statuses[1], name
            seen.add(statuses[0])
    assert seen == {0, 1, 2, 3}
