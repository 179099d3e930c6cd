# SPDX-License-Identifier: GPL-2.0-or-later
"""The datagrams of the synchronisation daemon, version 1, as ipvs/kmod/sync/wire.h describes them."""

import ipaddress
import struct
from dataclasses import dataclass

GROUP, PORT = "224.0.0.81", 8848
TCP, UDP = 6, 17
ESTABLISHED = 1
TEMPLATE = 0x1000
FIXED = "!BBHIHHHHII"


@dataclass(frozen=True)
class Record:
    protocol: int
    client: tuple[str, int]
    virtual: tuple[str, int]
    server: tuple[str, int]
    state: int = ESTABLISHED
    flags: int = 0
    mark: int = 0
    timeout: int = 900
    options: bytes = b""

    def encode(self) -> bytes:
        addresses = [ipaddress.ip_address(address).packed for address, _ in (self.client, self.virtual, self.server)]
        body = b"".join(addresses) + self.options
        return (
            struct.pack(
                FIXED,
                len(addresses[0]) == 16,
                self.protocol,
                struct.calcsize(FIXED) + len(body),
                self.flags,
                self.state,
                self.client[1],
                self.virtual[1],
                self.server[1],
                self.mark,
                self.timeout,
            )
            + body
        )


def encode(records, syncid: int = 1) -> bytes:
    body = b""
    for record in records:
        body += b"\0" * (-len(body) % 4) + record.encode()
    return struct.pack("!BBHBBH", 0, syncid, 8 + len(body), len(records), 1, 0) + body


def _decode_one(data: bytes) -> Record:
    six, protocol, _, flags, state, cport, vport, dport, mark, timeout = struct.unpack_from(FIXED, data)
    size, start = 16 if six else 4, struct.calcsize(FIXED)
    client, virtual, server = (
        str(ipaddress.ip_address(data[start + size * n : start + size * (n + 1)])) for n in range(3)
    )
    return Record(
        protocol,
        (client, cport),
        (virtual, vport),
        (server, dport),
        state,
        flags,
        mark,
        timeout,
        data[start + 3 * size :],
    )


def decode(data: bytes) -> list[Record]:
    zero, _, size, count, version, word = struct.unpack_from("!BBHBBH", data)
    assert (zero, size, version, word) == (0, len(data), 1, 0), data.hex()
    records, at = [], 8
    for _ in range(count):
        at += -at % 4
        size = struct.unpack_from("!H", data, at + 2)[0]
        assert size < 4096 and at + size <= len(data), data.hex()
        records.append(_decode_one(data[at : at + size]))
        at += size
    assert at == len(data), data.hex()
    return records
