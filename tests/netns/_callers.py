# SPDX-License-Identifier: GPL-2.0-or-later
"""A D-Bus client of any user that sends many calls before it reads an answer (D-Bus specification, "Message Protocol")."""

import os
import socket
import struct
from typing import NamedTuple
from xml.etree import ElementTree

from _bus import BASE, NAME

METHOD_CALL, ERROR, SIGNAL = 1, 3, 4
NO_REPLY_EXPECTED = 1
DBUS = "org.freedesktop.DBus"


class Call(NamedTuple):
    interface: str
    member: str
    signature: str = ""
    body: bytes = b""
    path: str = BASE
    destination: str = NAME
    flags: int = 0


class Answer(NamedTuple):
    is_error: bool
    serial: int  # the sender numbers its messages on each connection
    body: bytes


PING = Call(f"{DBUS}.Peer", "Ping")
DESCRIBE = Call(f"{NAME}.Manager", "Describe")
LIST_OBJECTS = Call(f"{DBUS}.ObjectManager", "GetManagedObjects")


def padded(data: bytes, alignment: int) -> bytes:
    return data + bytes(-len(data) % alignment)


def string(text: str) -> bytes:
    return struct.pack("<I", len(text)) + text.encode() + b"\0"


def greedy_body(arguments: list) -> bytes:
    """Arguments that ask for as much as possible: empty filters and large counts. `arguments` come from the introspection."""
    words = {"order": "name", "action": "drain", "target": "10.0.0.1"}
    body = b""
    for argument in arguments:
        name, kind = argument.get("name"), argument.get("type")
        if kind == "s":
            body = padded(body, 4) + string(words.get(name, ""))
        elif kind in ("u", "b"):
            body = padded(body, 4) + struct.pack(
                "<I", {"count": 100_000, "max": 100_000, "with_servers": 1}.get(name, 0)
            )
        elif kind == "t":
            body = padded(body, 8) + bytes(8)
        elif kind == "v":
            body += b"\1y\0\0"
        else:
            assert kind == "a{sv}", kind
            body = padded(padded(body, 4) + bytes(4), 8)
    return body


class Caller:
    """A connection of `user` to the socket at `path`, which is that of lvsd or, with `is_bus`, that of a bus."""

    def __init__(self, path, user: int, is_bus: bool = False):
        self._serial = 0
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(120)
        os.seteuid(user)
        try:
            self._socket.connect(str(path))
        finally:
            os.seteuid(0)

        self._input = self._socket.makefile("rb")
        self._socket.sendall(b"\0AUTH EXTERNAL\r\nDATA\r\n")
        assert any(line.startswith(b"OK") for line in self._input)
        self._socket.sendall(b"BEGIN\r\n")
        if is_bus:
            self.ask(Call(DBUS, "Hello", path="/org/freedesktop/DBus", destination=DBUS))

    def send(self, call: Call, times: int = 1) -> None:
        fields = b"\x08\1g\0" + bytes([len(call.signature)]) + call.signature.encode() + b"\0"
        for code, kind, text in (
            (1, b"o", call.path),
            (2, b"s", call.interface),
            (3, b"s", call.member),
            (6, b"s", call.destination),
        ):
            fields = padded(fields, 8) + struct.pack("<BBcx", code, 1, kind) + string(text)

        messages = []
        for _ in range(times):
            self._serial += 1
            fixed = struct.pack("<cBBBIII", b"l", METHOD_CALL, call.flags, 1, len(call.body), self._serial, len(fields))
            messages.append(fixed + padded(fields, 8) + call.body)
        self._socket.sendall(b"".join(messages))

    def receive(self) -> Answer:
        while True:
            kind, body_size, serial, fields_size = struct.unpack("<xBxxIII", self._input.read(16))
            self._input.read(fields_size + -fields_size % 8)
            body = self._input.read(body_size)
            if kind != SIGNAL:
                return Answer(kind == ERROR, serial, body)

    def ask(self, call: Call) -> Answer:
        self.send(call)
        return self.receive()

    def all_methods(self) -> list[Call]:
        """One call of each method of the manager."""
        xml = self.ask(Call(f"{DBUS}.Introspectable", "Introspect")).body[4:-1]
        calls = []
        for interface in ElementTree.fromstring(xml).findall("interface"):
            for method in interface.findall("method"):
                arguments = method.findall("arg[@direction='in']")
                signature = "".join(each.get("type") for each in arguments)
                calls.append(Call(interface.get("name"), method.get("name"), signature, greedy_body(arguments)))
        return calls
